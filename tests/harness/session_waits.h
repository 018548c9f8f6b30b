/* For tests whose clock stands still: ends what a session waits for by time. */
#ifndef Q_TESTS_HARNESS_SESSION_WAITS_H
#define Q_TESTS_HARNESS_SESSION_WAITS_H

#include "front/resp/commands/pause.h"
#include "front/session/session.h"
#include "front/tracking/tracking.h"

/* Ends a pause, and gives up the feeds of tracking. False when the session waits for neither. */
static inline bool end_waits(struct front *front, struct session *session)
{
    if (!session_is_full(session) || session_wants_close(session) ||
        (front->pause.until_ms == 0 && front->tracking == NULL)) {
        return false;
    }
    pause_end(front);
    if (front->tracking != NULL) {
        tracking_turn(front, tracking_deadline(front) + TRACKING_SILENCE_MS +
                                 front->env->monotonic_ms(front->env->context));
    }
    session_resume(session);
    return true;
}

#endif
