/* client/retry_policy: nothing that could happen twice is sent twice, and doubt is never forgotten.
 */
#include "base/err.h"
#include "client/reply.h"
#include "client/retry_policy.h"
#include "harness/test.h"
#include "node/router/request/pipeline.h"

static enum retry_action judge(struct tries *tries, const char *answer)
{
    struct resp_reply_scanner scanner = {0};
    REQUIRE(resp_reply_scan(&scanner, bytes_of_text(answer)) == Q_OK);
    struct quorate_reply *reply = reply_of(bytes_of_text(answer), &scanner);
    const enum retry_action action = retry_after_reply(tries, reply);
    quorate_reply_free(reply);
    return action;
}

static const struct tries a_read = {.writes = false, .is_repeatable = true};
static const struct tries with_id = {.writes = true, .is_repeatable = true};
static const struct tries without_id = {.writes = true, .is_repeatable = false};

TEST(a_lost_answer_is_asked_for_again_where_that_is_safe)
{
    struct tries tries = a_read;
    EXPECT(retry_after_loss(&tries, true) == RETRY_AGAIN && !tries.is_in_doubt);
    tries = with_id;
    EXPECT(retry_after_loss(&tries, true) == RETRY_AGAIN && tries.is_in_doubt);
    tries = without_id;
    EXPECT(retry_after_loss(&tries, true) == RETRY_UNKNOWN);
    tries = without_id;
    EXPECT(retry_after_loss(&tries, false) == RETRY_AGAIN && !tries.is_in_doubt);
}

TEST(errors_that_say_nothing_was_done_allow_another_try)
{
    static const char *const answers[] = {"-CLUSTERDOWN x\r\n", "-TRYAGAIN x\r\n", "-BUSY x\r\n",
                                          "-NOREPLICAS x\r\n", "-CAUSAL x\r\n"};
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        struct tries tries = without_id;
        EXPECT(judge(&tries, answers[i]) == RETRY_AGAIN && !tries.is_in_doubt);
        EXPECT(retry_after_deadline(&tries, false) == RETRY_GIVE_UP);
    }
}

TEST(only_the_nodes_own_halted_error_is_retried)
{
    struct tries tries = with_id;
    EXPECT(judge(&tries, "-HALTED " PIPELINE_HALTED_TEXT "\r\n") == RETRY_HALTED);
    EXPECT(judge(&tries, "-HALTED trading is closed\r\n") == RETRY_DONE);
}

TEST(an_unknown_outcome_is_settled_by_the_same_id_only)
{
    struct tries tries = without_id;
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN 3.1.7 x\r\n") == RETRY_UNKNOWN);
    tries = with_id;
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN 3.1.7 x\r\n") == RETRY_AGAIN && tries.is_in_doubt);
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN - REQIDEXPIRED\r\n") == RETRY_UNKNOWN);
}

TEST(doubt_stays_until_an_answer_settles_it)
{
    struct tries tries = with_id;
    EXPECT(retry_after_loss(&tries, true) == RETRY_AGAIN);
    EXPECT(judge(&tries, "-CLUSTERDOWN x\r\n") == RETRY_AGAIN);
    EXPECT(retry_after_deadline(&tries, false) == RETRY_UNKNOWN);
    EXPECT(judge(&tries, "-REQIDEXPIRED x\r\n") == RETRY_UNKNOWN);
    EXPECT(judge(&tries, "-ERR the keyspace was dropped; nothing was done\r\n") == RETRY_UNKNOWN);
    EXPECT(judge(&tries, "-WRONGTYPE x\r\n") == RETRY_DONE);
    EXPECT(judge(&tries, "+OK\r\n") == RETRY_DONE);
}

TEST(a_write_that_is_out_when_the_time_is_up_is_in_doubt)
{
    EXPECT(retry_after_deadline(&with_id, true) == RETRY_UNKNOWN);
    EXPECT(retry_after_deadline(&without_id, true) == RETRY_UNKNOWN);
    EXPECT(retry_after_deadline(&a_read, true) == RETRY_GIVE_UP);
    EXPECT(retry_after_deadline(&without_id, false) == RETRY_GIVE_UP);
}

TEST(other_errors_are_answers)
{
    struct tries tries = with_id;
    EXPECT(judge(&tries, "-ERR syntax error\r\n") == RETRY_DONE);
    EXPECT(judge(&tries, "-BUSYBODY x\r\n") == RETRY_DONE);
    EXPECT(judge(&tries, "-ERR storage: x\r\n") == RETRY_DONE);
    EXPECT(judge(&tries, "-MOVED 1 a:1\r\n") == RETRY_MOVED);
    tries = a_read;
    EXPECT(judge(&tries, "-ERR storage: x\r\n") == RETRY_AGAIN);
}
