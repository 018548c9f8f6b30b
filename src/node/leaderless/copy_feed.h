/* What has changed in a copy, for those who watch keys (docs/decisions/0034).
 *
 * Copies have no common order of writes, so each numbers the changes of its own state, and a
 * position names the copy whose numbers it has: its source. Any node passes a question on to the
 * source. When that has restarted, moved or cannot be reached, another copy answers with its own
 * name and its present place, and by that the watcher knows that it has missed something.
 *
 * Nothing is remembered before somebody has asked: there is no position to come from.
 */
#ifndef Q_NODE_LEADERLESS_COPY_FEED_H
#define Q_NODE_LEADERLESS_COPY_FEED_H

#include "core/leaderless/record.h"
#include "node/raft/changes.h"

struct copy;
struct node_request;

struct copy_feed {
    struct changes changes; /* Without a source: nobody has asked yet. */
    struct list waiting;    /* Requests, for the next change. */
};

void copy_feed_init(struct copy *copy);
/* Those who wait end at their deadline. */
void copy_feed_deinit(struct copy *copy);

/* The key was `before`, has taken in `news`, and is `after`. V does not cover the entry yet. */
void copy_feed_note(struct copy *copy,
                    const struct version *before,
                    const struct leaderless_record *news,
                    const struct version *after);
/* A stored_forget_fn; the context is the copy. */
void copy_feed_note_purged(void *context, const struct leaderless_record *record);
/* Answers those who wait, if there is something for them. */
void copy_feed_wake(struct copy *copy);

/* Sends OP_CHANGES on to its source. False: that is here, or of no use; any copy is to answer. */
bool copy_feed_forward(struct copies *copies, struct node_request *request);
/* Answers OP_CHANGES, at once or when there is something. */
void copy_feed_read(struct copy *copy, struct node_request *request);

#endif
