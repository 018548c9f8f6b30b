/* What has changed in a replica, for those who watch keys (docs/decisions/0034).
 *
 * Replicas have no common order of writes, so each numbers the changes of its own state, and a
 * position names the replica whose numbers it has: its source. Any node passes a question on to the
 * source. When that has restarted, moved or cannot be reached, another replica answers with its own
 * name and its present place, and by that the watcher knows that it has missed something.
 *
 * Nothing is remembered before somebody has asked: there is no position to come from.
 */
#ifndef Q_NODE_LEADERLESS_CHANGE_FEED_H
#define Q_NODE_LEADERLESS_CHANGE_FEED_H

#include "core/leaderless/record.h"
#include "node/raft/changes.h"

struct leaderless_replica;
struct node_request;

struct leaderless_feed {
    struct changes changes; /* Without a source: nobody has asked yet. */
    struct list waiting;    /* Requests, for the next change. */
};

void leaderless_feed_init(struct leaderless_replica *replica);
/* Those who wait end at their deadline. */
void leaderless_feed_deinit(struct leaderless_replica *replica);

/* The key was `before`, has taken in `news`, and is `after`. V does not cover the entry yet. */
void leaderless_feed_note(struct leaderless_replica *replica,
                          const struct version *before,
                          const struct leaderless_record *news,
                          const struct version *after);
/* A stored_forget_fn; the context is the replica. */
void leaderless_feed_note_purged(void *context, const struct leaderless_record *record);
/* Answers those who wait, if there is something for them. */
void leaderless_feed_wake(struct leaderless_replica *replica);

/* Sends OP_CHANGES on to its source. False: that is here, or of no use; any replica is to answer.
 */
bool leaderless_feed_forward(struct leaderless_shards *shards, struct node_request *request);
/* Answers OP_CHANGES, at once or when there is something. */
void leaderless_feed_read(struct leaderless_replica *replica, struct node_request *request);

#endif
