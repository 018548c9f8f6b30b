/* The other nodes of the cluster by id, and the connections that this node wants to have.
 *
 * Peers follow the newest cluster map; before there is one, the static list. An id that is no peer
 * is nobody: what comes from it is not heard, and nothing can be sent to it.
 */
#ifndef Q_NODE_PEERS_H
#define Q_NODE_PEERS_H

#include "base/ids.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "core/cluster/genesis.h"
#include "core/cluster/witness.h"
#include "node/about.h"
#include "node/cluster_clock.h"
#include "node/liveness.h"

struct node;

#define FORWARD_WINDOW 16384 /* Ids remembered per peer, to tell repeated FORWARDs. */
#define FORWARD_STREAMS                                                                            \
    64 /* Ordered forwards of one stream must arrive in the order of their ids. */

/* The forwards taken from one incarnation of a peer. */
struct forwards_taken {
    uint64_t id_max;
    /* A bit for each id up to the largest: it has arrived; it is a write that others may follow. */
    uint64_t seen[FORWARD_WINDOW / 64];
    uint64_t chainable[FORWARD_WINDOW / 64];
    uint64_t stream_id_max[FORWARD_STREAMS];
};

struct peer {
    node_id id;
    bool connected;
    /* Not heard since its connection broke: it may have restarted, and a FORWARD to the incarnation
     * we know would then be refused without an answer. */
    bool may_have_restarted;
    bool batch_is_mixed; /* See `batch`. */
    /* Of the leaderless shards that it shares with this node: */
    bool shares_shard;
    bool is_greeted;  /* It was told once since it connected what the copies here have. */
    bool has_wall;    /* It has said what its time is, ... */
    bool is_wall_set; /* ... and that it goes by the nodes' common time already. */
    bool is_stepping; /* Its time has stepped to cluster time, and the others are to follow. */
    struct cluster_address address;
    uint64_t incarnation; /* Largest seen; 0 = not heard from. */
    uint64_t heard_at_ms;
    uint64_t known_at_ms;   /* When it became a peer. */
    uint64_t invite_at_ms;  /* Of a reserved seat: when its address is asked next. */
    uint64_t map_version;   /* The newest that its messages have shown. */
    uint64_t resumes_at_ms; /* Its writes are not taken before (node_options.resume_delay_ms). */
    struct peer_life life;
    struct witness witness;   /* Of its starts; what it promised is with each replica. */
    struct buf batch;         /* Messages of Raft that wait for the others of this turn, ... */
    size_t batch_count;       /* ... so many of them ... */
    group_id batch_group;     /* ... the first of this group, and some of others if it is mixed. */
    struct list batch_link;   /* In node->batches. */
    uint64_t stream_after_ms; /* No snapshot is sent to it before: the last came to nothing. */
    struct buf resume_rows;   /* Questions to it that leave together (node/resume_driver). */
    struct about_peer about;
    struct peer_clock clock;
    /* The newest cluster version that it supports (node/upgrade.h); 0 = it has announced none. */
    uint16_t version_max;
    uint64_t version_incarnation; /* The process that announced it. */
    uint64_t version_heard_at_ms;
    uint64_t version_tell_at_ms; /* While it is refused: when it may be told the version again. */
    uint64_t refusal_logged_for; /* The process whose refusal has been logged. */
    /* The time of copies there is so much ahead of this node's monotonic clock. */
    int64_t wall_ahead_ms;
    uint64_t wall_heard_at_ms;
    struct buf said;            /* Messages about leaderless shards that leave together. */
    struct list said_link;      /* In node->copies.talking. */
    uint64_t stale_incarnation; /* One that asked and was found to be an old copy. */
    uint64_t asked_at_ms;       /* First FORWARD since it last answered one; 0 = it owes nothing. */
    struct forwards_taken forwards;
};

/* NULL when there is no such peer; this node is none. Good until the peers change. O(log n). */
struct peer *node_peer(const struct node *node, node_id id);
/* The peer with that address; NODE_NONE when there is none. O(n). */
node_id peers_id_at(const struct node *node, const struct cluster_address *address);
/* False while it leaves what it was asked unanswered: it may be heard and not hear, or hang. Others
 * are better asked, if there are any. */
bool peer_answers(const struct node *node, const struct peer *peer);
/* The peers are those of node->list, whose ids are places + 1; node->self is not one of them. */
void peers_follow_list(struct node *node);
/* The peers are the members of node->view.map, but for this node. Call it after each newer map. */
void peers_follow_map(struct node *node);
void peers_deinit(struct node *node);

#endif
