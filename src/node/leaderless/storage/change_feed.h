/* A replica's recent changes, for clients that watch keys (docs/decisions/0034).
 *
 * A watcher needs a position to resume from, but replicas have no common order of writes. So each
 * replica numbers the changes of its own state, and a position names that replica as its source.
 * Any node forwards a request to the source. If the source has restarted, moved or is unreachable,
 * another replica answers with its own position, which tells the watcher that it has missed
 * changes.
 *
 * A replica records no changes before its first watcher.
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_CHANGE_FEED_H
#define Q_NODE_LEADERLESS_STORAGE_CHANGE_FEED_H

#include "core/leaderless/record.h"
#include "node/groups/changes.h"

struct leaderless_replica;
struct node_request;

struct leaderless_feed {
    struct changes changes; /* Has no source before the first watcher. */
    struct list waiting;    /* Requests, for the next change. */
};

void leaderless_feed_init(struct leaderless_replica *replica);
/* Waiting requests end at their deadline. */
void leaderless_feed_deinit(struct leaderless_replica *replica);

/* The key was `before`, has taken in `news`, and is `after`. V does not cover the entry yet. */
void leaderless_feed_note(struct leaderless_replica *replica,
                          const struct version *before,
                          const struct leaderless_record *news,
                          const struct version *after);
/* For stored_purge.tell; the context is the replica. */
void leaderless_feed_note_purged(void *context, const struct leaderless_record *record);
/* Answers the waiting requests for which there are changes. */
void leaderless_feed_wake(struct leaderless_replica *replica);

/* Sends OP_CHANGES on to its source. False: that is here, or of no use; any replica is to answer.
 */
bool leaderless_feed_forward(struct leaderless_shards *shards, struct node_request *request);
/* Answers OP_CHANGES, at once or when there is something. */
void leaderless_feed_read(struct leaderless_replica *replica, struct node_request *request);

#endif
