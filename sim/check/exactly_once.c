/* Checks request ids: a repeated request gets its first reply, and a different command that reuses
 * an id gets an error. */
#include "sim/check/checks.h"

void check_repeat(struct violation *violation,
                  struct bytes request_id,
                  struct bytes first,
                  struct bytes repeat)
{
    if (bytes_equal(first, repeat)) {
        return;
    }
    violation_report(violation, "exactly_once", "request %.*s was answered %.*s and then %.*s",
                     (int)request_id.size, (const char *)request_id.data, (int)first.size,
                     (const char *)first.data, (int)repeat.size, (const char *)repeat.data);
}

void check_reuse(struct violation *violation,
                 struct bytes request_id,
                 bool is_error,
                 struct bytes reply)
{
    if (!is_error) {
        violation_report(violation, "exactly_once",
                         "request id %.*s was used for another command, which was answered '%.*s'",
                         (int)request_id.size, (const char *)request_id.data, (int)reply.size,
                         (const char *)reply.data);
    }
}
