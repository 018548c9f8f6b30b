/* Declares the parts that a node consists of, from the lowest up (docs/internals/node.md).
 *
 * Each part owns its state and has pointers only to the parts below it. A function takes the part
 * that it works on, or the context alone if it needs no more.
 */
#ifndef Q_NODE_PARTS_H
#define Q_NODE_PARTS_H

struct node_context;      /* Options, clock, storage, identity and the cached cluster map. */
struct links;             /* Peers, their health, and cluster time. */
struct groups;            /* Raft shards. */
struct router;            /* Requests, from admission to reply. */
struct leaderless_shards; /* Leaderless shards. */
struct control;           /* The cluster map, membership, rebalancing, backup and recovery. */
struct node;              /* Holds all of the parts (node/node.h). */

struct peer;

#endif
