/* Tracks which writes of one origin (writing replica) may be stranded on a replica, and which peers
 * have received them. A write is stranded if it arrived outside its origin's stream and the version
 * vector does not cover it yet (stranded.h). */
#ifndef Q_NODE_LEADERLESS_REPAIR_STRANDED_LIST_H
#define Q_NODE_LEADERLESS_REPAIR_STRANDED_LIST_H

#include "base/os/buf.h"
#include "node/leaderless/repair/stranded.h"

struct stranded_item {
    hlc_time time;
    raft_index index; /* Index of the write's entry in the replica's log. */
    node_id source;   /* A peer that has the write; NODE_NONE = none is known. */
    struct bytes key;
};

/* The delivery to one peer. */
struct stranded_peer {
    node_id node;
    bool has_scanned;
    uint64_t scan_place;
    hlc_time covered; /* The origin's time in the peer's last reported version vector. */
    uint64_t offset;  /* List offset before which items are delivered or in the batch. */
    /* The batch in flight. Its keys have consecutive request numbers. */
    struct buf keys;    /* Owned. Each key is prefixed with its size. */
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
    hlc_time newest;   /* Timestamp of the newest write that was noted. */
    hlc_time covered;  /* The origin's time in the local version vector. */
    uint64_t since_ms; /* When `covered` last changed; 0 = not checked yet. */
    /* Writes up to this time may be missing from `items`, and need a scan. UINT64_MAX stands for
     * all writes before the node's start. */
    hlc_time unlisted;
    uint64_t move_version; /* The `changed` of the shard when `move_time` was set. */
    hlc_time move_time;    /* The shard's move waits for the writes up to this time. */
    struct buf items;      /* Owned; in the order of the log. */
    uint64_t offset;       /* Offset of the first item: the bytes dropped so far. */
    size_t peer_count;
    struct stranded_peer peers[REPLICAS_MAX];
};

/* Returns a reader of the items from `offset` on, or of all items if `offset` is before the
 * first. */
struct reader stranded_list_read(const struct stranded_list *list, uint64_t offset);
struct stranded_item stranded_item_read(struct reader *r);
/* Returns the timestamp of the origin's newest write in a record; 0 = it has none. */
hlc_time stranded_time_in(const struct leaderless_record *record, origin_id origin);
/* NULL if the list is not delivered to that node. */
struct stranded_peer *stranded_list_peer(struct stranded_list *list, node_id node);
/* Returns the time up to which the peer has the origin's writes, or can get them from this
 * replica's stream. */
hlc_time stranded_peer_covered(const struct stranded_list *list, const struct stranded_peer *peer);
bool stranded_peer_is_done(const struct stranded_list *list, const struct stranded_peer *peer);
/* Updates the list from the version vector and the shard's replicas. Frees the list and returns
 * false when no peer needs it. */
bool stranded_list_update(struct stranded_list *list);

#endif
