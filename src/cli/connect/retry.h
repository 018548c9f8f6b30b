/* The retry policy that all CLI tools share: when to pause, when to fail over to another node, and
 * when to give up. */
#ifndef Q_CLI_CONNECT_RETRY_H
#define Q_CLI_CONNECT_RETRY_H

#include "cli/connect/locator.h"

struct retry {
    struct locator *locator; /* Borrowed; NULL = there is no other node. */
    int timeout_ms;
    uint64_t until_ms;
    uint64_t moved_at_ms;
    /* If false, the first failover restarts the timeout, because a node that hangs may have used up
     * all of it. */
    bool is_deadline_final;
};

/* Call it before the first attempt, and again after any progress. */
struct retry retry_begin(struct locator *locator, int timeout_ms);
/* Moves to another node if the current one has made no progress for a while. Returns whether it
 * did. */
bool retry_fail_over(struct retry *retry);
/* Call it after a failed attempt: pauses, and calls retry_fail_over. Returns false if the time is
 * up. */
bool retry_again(struct retry *retry);

#endif
