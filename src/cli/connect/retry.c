#include "cli/connect/retry.h"

#include "base/os/clock.h"

#include <poll.h>

#define PAUSE_MS 50
/* Longer than an election. A node that still fails may be cut off from the others. */
#define STALL_MS 2000

struct retry retry_begin(struct locator *locator, int timeout_ms)
{
    const uint64_t now_ms = clock_monotonic_ms();
    return (struct retry){.locator = locator,
                          .timeout_ms = timeout_ms,
                          .until_ms = now_ms + (uint64_t)timeout_ms,
                          .moved_at_ms = now_ms};
}

bool retry_fail_over(struct retry *retry)
{
    const int stall_ms = retry->timeout_ms < STALL_MS ? retry->timeout_ms : STALL_MS;
    if (clock_monotonic_ms() < retry->moved_at_ms + (uint64_t)stall_ms) {
        return false;
    }
    const bool has_moved = locator_fail_over(retry->locator);
    retry->moved_at_ms = clock_monotonic_ms();
    return has_moved;
}

bool retry_again(struct retry *retry)
{
    (void)poll(NULL, 0, PAUSE_MS);
    if (retry_fail_over(retry) && !retry->is_deadline_final) {
        retry->until_ms = retry->moved_at_ms + (uint64_t)retry->timeout_ms;
        retry->is_deadline_final = true;
    }
    return clock_monotonic_ms() < retry->until_ms;
}
