/* The hints that this node holds for others: in memory, and in a stream of the write-ahead log.
 *
 * There is one queue for each pair of a target node and a shard, in the order of the log. A hint
 * with several targets is in several queues, and is freed when it has left the last one.
 *
 * The stream has an entry for each hint and one for each acknowledged batch, so replaying it
 * rebuilds the queues. Hints for a node that stays down must not pin old segments of the log: when
 * the log wants those back, the stream is reset and all hints are written again.
 */
#ifndef Q_NODE_LEADERLESS_HINTS_HINT_STORE_H
#define Q_NODE_LEADERLESS_HINTS_HINT_STORE_H

#include "base/list.h"
#include "core/leaderless/hint.h"
#include "node/context/payload.h"
#include "store/wal/wal.h"

#define GROUP_HINTS ((group_id)UINT32_MAX - 1)
/* Bytes charged per hint in addition to its record: roughly the size of its bookkeeping. */
#define HINT_OVERHEAD 256

struct hint_queue {
    struct list link; /* In store->queues. */
    node_id target;
    group_id group;
    uint64_t map_version; /* The newest map version among the queue's hints. */
    struct list items;    /* Never empty. */

    /* Delivery state, used by hints.c; zero in a new queue. */
    uint64_t batch_id;
    size_t batch_count; /* Number of leading items in flight; 0 = none. */
    size_t batch_size;
    uint64_t sent_at_ms;
    uint64_t send_at_ms;
    uint32_t pause_ms;
};

struct hint_item {
    struct list link;         /* In queue->items. */
    struct hint_queue *queue; /* NULL once the item has left its queue. */
    struct stored_hint *hint;
};

struct stored_hint {
    struct list link;       /* In store->hints. */
    uint64_t index;         /* Index of the hint's log entry. */
    struct payload *record; /* Holds one reference. */
    size_t item_count;
    struct hint_item items[];
};

struct hint_store {
    struct list hints; /* Ordered by log index. */
    struct list queues;
    uint64_t last_index;
    size_t count; /* Number of items in all queues. */
    size_t bytes; /* Size of all hints, including HINT_OVERHEAD. */
};

void hint_store_init(struct hint_store *store);
/* Frees everything; the store is empty and usable again. Logs nothing. */
void hint_store_clear(struct hint_store *store);
/* Returns the queue for `target` and `group`, or NULL. O(queues). */
struct hint_queue *hint_store_queue(const struct hint_store *store, node_id target, group_id group);

/* Copies and logs the hint. Returns the log position at which it is durable. */
wal_lsn hint_store_add(struct hint_store *store, struct wal *wal, const struct hint *hint);
/* Removes the first `count` items of the queue, or all if it has fewer, and logs that. Frees the
 * queue with its last item. Returns how many were removed. */
size_t hint_store_remove(struct hint_store *store,
                         struct wal *wal,
                         struct hint_queue *queue,
                         size_t count);
/* Writes all hints again at the end of the log, and voids the earlier entries. */
void hint_store_rewrite(struct hint_store *store, struct wal *wal);
/* Replays a log entry of GROUP_HINTS at startup. Returns false if it is malformed. */
bool hint_store_replay(struct hint_store *store, const struct wal_entry *entry);

#endif
