/* A queue of one shard's log entries that a replay has not applied yet. The oldest may be spilled
 * to the engine, under a group id that no shard has. Functions return Q_OK or the engine's
 * error. */
#ifndef Q_NODE_OFFLINE_REPLAY_QUEUE_H
#define Q_NODE_OFFLINE_REPLAY_QUEUE_H

#include "base/os/buf.h"
#include "core/raft/log.h"
#include "store/engine.h"

struct replay_queue {
    struct engine *engine; /* Borrowed. */
    group_id group;
    raft_index first;
    raft_index first_in_memory;
    raft_index end;
    struct buf memory;
};

/* Returns an empty queue whose first entry will have index `first`. */
struct replay_queue replay_queue_of(struct engine *engine, group_id group, raft_index first);
void replay_queue_deinit(struct replay_queue *queue);

static inline bool replay_queue_is_empty(const struct replay_queue *queue)
{
    return queue->first == queue->end;
}

void replay_queue_append(struct replay_queue *queue, const struct raft_entry *entry);
/* Gets the first entry, which is valid until the queue or `room` changes. */
int replay_queue_peek(const struct replay_queue *queue,
                      struct buf *room,
                      struct raft_entry *out_entry);
/* Drops the first entry. */
int replay_queue_trim(struct replay_queue *queue);
/* Moves all entries from memory to the engine. */
int replay_queue_spill(struct replay_queue *queue);

#endif
