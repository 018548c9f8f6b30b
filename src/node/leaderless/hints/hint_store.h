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
/* What a hint counts for besides its record: about the memory that describes it. */
#define HINT_OVERHEAD 256

struct hint_queue {
    struct list link; /* In store->queues. */
    node_id target;
    group_id group;
    uint64_t map_version; /* The newest of its hints. */
    struct list items;    /* Never empty. */

    /* For the sender; zero in a new queue. */
    uint64_t batch_id;
    size_t batch_count; /* The first items, which are in flight; 0 = none. */
    size_t batch_size;
    uint64_t sent_at_ms;
    uint64_t send_at_ms;
    uint32_t pause_ms;
};

struct hint_item {
    struct list link;         /* In queue->items. */
    struct hint_queue *queue; /* NULL once it has left. */
    struct stored_hint *hint;
};

struct stored_hint {
    struct list link;       /* In store->hints. */
    uint64_t index;         /* Of its log entry. */
    struct payload *record; /* One reference. */
    size_t item_count;
    struct hint_item items[];
};

struct hint_store {
    struct list hints; /* By index. */
    struct list queues;
    uint64_t last_index;
    size_t count; /* Of items in all queues. */
    size_t bytes; /* Of all hints, with HINT_OVERHEAD. */
};

void hint_store_init(struct hint_store *store);
/* Frees everything; the store is empty and usable again. Logs nothing. */
void hint_store_clear(struct hint_store *store);
/* NULL when there is none. O(queues). */
struct hint_queue *hint_store_queue(const struct hint_store *store, node_id target, group_id group);

/* Copies and logs the hint. It is durable at the ticket. */
wal_lsn hint_store_add(struct hint_store *store, struct wal *wal, const struct hint *hint);
/* Removes the first `count` items of the queue, or all if it has fewer, and logs that. Frees the
 * queue with its last item. Returns how many were removed. */
size_t hint_store_remove(struct hint_store *store,
                         struct wal *wal,
                         struct hint_queue *queue,
                         size_t count);
/* Writes all hints again at the end of the log, and voids the earlier entries. */
void hint_store_rewrite(struct hint_store *store, struct wal *wal);
/* Takes an entry of GROUP_HINTS at start. False when it is malformed. */
bool hint_store_replay(struct hint_store *store, const struct wal_entry *entry);

#endif
