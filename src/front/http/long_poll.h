/* Tracks a session's long polls: the change feeds in which it waits for changes (Q.WATCH, and
 * `changes` over HTTP).
 *
 * A long poll may be answered early, with its position and no changes, and its client then asks
 * again. That frees the connection when the node stops, when the listener needs room for another
 * connection, and when the client may have gone.
 */
#ifndef Q_FRONT_HTTP_LONG_POLL_H
#define Q_FRONT_HTTP_LONG_POLL_H

#include "front/watch/feed.h"

/* Calls feed_start, and registers the feed as a long poll of the session until feed_deinit. */
void long_poll_start(struct session *session, struct feed *feed);
/* Answers the session's current and future long polls without waiting for a change. */
void long_polls_end(struct session *session);

#endif
