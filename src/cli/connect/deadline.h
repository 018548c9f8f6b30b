/* The pause of a loop that polls for something until a deadline. */
#ifndef Q_CLI_CONNECT_DEADLINE_H
#define Q_CLI_CONNECT_DEADLINE_H

#include "base/os/clock.h"

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>

/* Returns false if clock_monotonic_ms has reached `until_ms`. Otherwise sleeps for `pause_ms`, or
 * until a signal arrives, and returns true: the caller's last attempt may follow the deadline. */
static inline bool deadline_pause(uint64_t until_ms, int pause_ms)
{
    if (clock_monotonic_ms() >= until_ms) {
        return false;
    }
    (void)poll(NULL, 0, pause_ms);
    return true;
}

#endif
