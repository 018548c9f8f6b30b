/* Reads the keys that a reshard is about to delete on a follower, so that applying its OP_CLEAN
 * entries finds them in the kernel's page cache. The leader has just read them for the copy. */
#ifndef Q_NODE_ROUTER_CLEAN_AHEAD_H
#define Q_NODE_ROUTER_CLEAN_AHEAD_H

struct clean_ahead;
struct replica;

/* Call it when a replica that knows of a reshard has logged entries. */
void clean_ahead_follow(struct replica *replica);
void clean_ahead_free(struct clean_ahead *ahead);

#endif
