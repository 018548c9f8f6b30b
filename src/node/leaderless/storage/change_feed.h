/* The feed of a leaderless replica's recent changes, for clients that watch keys
 * (docs/decisions/0097).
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
    struct list waiting;    /* Requests that wait for the next change. */
};

void leaderless_feed_init(struct leaderless_replica *replica);
/* Frees the feed, and refuses the waiting requests with TRYAGAIN. */
void leaderless_feed_deinit(struct leaderless_replica *replica);

/* Records that applying `news` changed its key from `before` to `after`. Must be called before the
 * version vector covers that write. */
void leaderless_feed_note(struct leaderless_replica *replica,
                          const struct version *before,
                          const struct leaderless_record *news,
                          const struct version *after);
/* Callback for stored_purge.tell; `context` is the replica. */
void leaderless_feed_note_purged(void *context, const struct leaderless_record *record);
/* Answers the waiting requests for which there are changes. */
void leaderless_feed_wake(struct leaderless_replica *replica);

/* Forwards an OP_CHANGES request to its source. Returns false if the source is this node or cannot
 * be used; any replica may then answer. */
bool leaderless_feed_forward(struct leaderless_shards *shards, struct node_request *request);
/* Answers an OP_CHANGES request, at once or when there is a change. */
void leaderless_feed_read(struct leaderless_replica *replica, struct node_request *request);

#endif
