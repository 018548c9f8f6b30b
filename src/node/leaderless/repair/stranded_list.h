/* Which writes of one origin may be stranded on a replica, and which peers have them (stranded.h).
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_STRANDED_LIST_H
#define Q_NODE_LEADERLESS_REPAIR_STRANDED_LIST_H

#include "base/os/buf.h"
#include "node/leaderless/repair/stranded.h"

struct stranded_item {
    hlc_time time;
    raft_index index; /* Of its entry in the replica's log. */
    node_id source;   /* A peer that has the write; NODE_NONE = none is known. */
    struct bytes key;
};

/* The delivery to one peer. */
struct stranded_peer {
    node_id node;
    bool has_scanned;
    uint64_t scan_place;
    hlc_time covered; /* By the peer's V, as last reported. */
    uint64_t offset;  /* In the list: the items before it are delivered, or in the batch. */
    /* The batch in flight. Its keys have consecutive request numbers. */
    struct buf keys;    /* Owned: each with its size. */
    struct buf pending; /* Owned: a byte for each key, 1 until it is confirmed. */
    size_t pending_count;
    uint64_t batch_offset; /* `offset` before the batch. */
    uint64_t first_request;
    uint64_t sent_at_ms;
};

struct stranded_list {
    struct list link; /* In replica->stranded. */
    struct leaderless_replica *replica;
    origin_id origin;
    bool is_stalled;
    hlc_time newest;   /* Of the writes that were noted. */
    hlc_time covered;  /* By the V here, ... */
    uint64_t since_ms; /* ... which has stood still since then; 0 = it was not looked at yet. */
    /* Writes up to this time may be missing from the items. UINT64_MAX: up to the node's start. */
    hlc_time unlisted;
    struct buf items; /* Owned; in the order of the log. */
    uint64_t offset;  /* Of the first item: the bytes dropped so far. */
    size_t peer_count;
    struct stranded_peer peers[REPLICAS_MAX];
};

/* The items from `offset` on, or all if it is before the first. */
struct reader stranded_list_read(const struct stranded_list *list, uint64_t offset);
struct stranded_item stranded_item_read(struct reader *r);
/* The time of the origin's newest write in a record; 0 = it has none. */
hlc_time stranded_time_in(const struct leaderless_record *record, origin_id origin);
/* NULL if the list is not delivered to that node. */
struct stranded_peer *stranded_list_peer(struct stranded_list *list, node_id node);
/* The peer has the origin's writes up to this time, or gets them from the stream here. */
hlc_time stranded_peer_covered(const struct stranded_list *list, const struct stranded_peer *peer);
bool stranded_peer_is_done(const struct stranded_list *list, const struct stranded_peer *peer);
/* Follows V and the shard's replicas. Frees the list and returns false when no peer needs it. */
bool stranded_list_update(struct stranded_list *list);

#endif
