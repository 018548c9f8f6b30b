/* The tools' one rule for repeating a request: when to pause, to change the node, and to give up.
 */
#ifndef Q_CLI_CONNECT_RETRY_H
#define Q_CLI_CONNECT_RETRY_H

#include "cli/connect/locator.h"

struct retry {
    struct locator *locator; /* Borrowed; NULL = there is no other node. */
    int timeout_ms;
    uint64_t until_ms;
    uint64_t moved_at_ms;
    /* A node that hangs uses up all the time. Unless this is set, the next one gets it once more.
     */
    bool is_deadline_final;
};

/* Call it before the first attempt, and again after any progress. */
struct retry retry_begin(struct locator *locator, int timeout_ms);
/* Moves to another node if this one has made no progress for a while. True if it did. */
bool retry_fail_over(struct retry *retry);
/* After a failed attempt: retry_fail_over and a pause. False: the time is up. */
bool retry_again(struct retry *retry);

#endif
