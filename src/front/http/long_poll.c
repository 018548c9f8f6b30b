#include "front/http/long_poll.h"

#include "front/session/session_private.h"

void long_poll_start(struct session *session, struct feed *feed)
{
    if (session->ends_long_polls) {
        feed->wait_ms = 0;
    }
    if (feed->wait_ms > 0) {
        list_append(&session->long_polls, &feed->poll_link);
    }
    feed_start(feed);
}

void long_polls_end(struct session *session)
{
    session->ends_long_polls = true;
    while (!list_is_empty(&session->long_polls)) {
        struct feed *feed = LIST_ITEM(list_first(&session->long_polls), struct feed, poll_link);
        list_remove(&feed->poll_link);
        feed_stop_waiting(feed);
    }
}
