/* For tests that advance the clock only while a session's client waits. */
#ifndef Q_TESTS_HARNESS_SESSION_WAITS_H
#define Q_TESTS_HARNESS_SESSION_WAITS_H

#include "front/http/long_poll.h"
#include "front/resp/commands/pause.h"
#include "front/resp/session.h"
#include "front/session/session.h"

/* Whether the session still owes a reply, or has input that it cannot take yet. */
static inline bool client_waits(const struct session *session)
{
    return !session_wants_close(session) &&
           (session_is_full(session) || (session->resp != NULL && session->resp->slot_count > 0));
}

/* Ends the waits whose length the client chooses: a pause, and long polls. Returns whether there
 * was a pause; a long poll ends only with the next answer of the node. */
static inline bool end_chosen_waits(struct session *session)
{
    const bool is_paused = session->front->pause.until_ms != 0;
    if (is_paused) {
        pause_end(session->front);
    }
    long_polls_end(session);
    session_resume(session);
    return is_paused;
}

#endif
