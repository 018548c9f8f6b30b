/* front/stats/metrics: which counter an error reply goes to. */
#include "db/reply.h"
#include "front/stats/metrics.h"
#include "harness/test.h"

static void judge(struct metrics *metrics, const char *code)
{
    struct buf reply = {0};
    reply_error(&reply, code, "%s", "text");
    metrics_check(metrics, buf_bytes(&reply));
    buf_deinit(&reply);
}

TEST(a_halted_request_is_counted_apart_from_other_errors)
{
    static struct metrics metrics;
    judge(&metrics, "HALTED");
    judge(&metrics, "HALTED");
    judge(&metrics, "ERR");
    EXPECT(metrics.errors[METRICS_ERRORS - 2] == 2);
    EXPECT(metrics.errors[METRICS_ERRORS - 1] == 1);
}
