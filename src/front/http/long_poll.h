/* Long polls: the feeds in which a session waits for changes (Q.WATCH, and `changes` over HTTP).
 *
 * A long poll may be answered early, with its position and no changes; its client then asks again.
 * That frees the connection when the node stops, when the place is needed, and when the client may
 * have gone.
 */
#ifndef Q_FRONT_HTTP_LONG_POLL_H
#define Q_FRONT_HTTP_LONG_POLL_H

#include "front/watch/feed.h"

/* As feed_start. The feed is a long poll of the session until feed_deinit. */
void long_poll_start(struct session *session, struct feed *feed);
/* Answers the session's long polls without waiting for a change, and those that follow too. */
void long_polls_end(struct session *session);

#endif
