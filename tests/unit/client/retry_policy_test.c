/* client/retry_policy: nothing that could happen twice is sent twice, and doubt is never forgotten.
 */
#include "base/err.h"
#include "client/reply.h"
#include "client/retry_policy.h"
#include "harness/test.h"
#include "node/router/pipeline.h"

static enum verdict judge(struct tries *tries, const char *answer)
{
    struct resp_reply_scanner scanner = {0};
    REQUIRE(resp_reply_scan(&scanner, bytes_of_text(answer)) == Q_OK);
    struct quorate_reply *reply = reply_of(bytes_of_text(answer), &scanner);
    const enum verdict verdict = verdict_of_reply(tries, reply);
    quorate_reply_free(reply);
    return verdict;
}

static const struct tries a_read = {.writes = false, .is_repeatable = true};
static const struct tries with_id = {.writes = true, .is_repeatable = true};
static const struct tries without_id = {.writes = true, .is_repeatable = false};

TEST(a_lost_answer_is_asked_for_again_where_that_is_safe)
{
    struct tries tries = a_read;
    EXPECT(verdict_of_loss(&tries, true) == VERDICT_AGAIN && !tries.is_in_doubt);
    tries = with_id;
    EXPECT(verdict_of_loss(&tries, true) == VERDICT_AGAIN && tries.is_in_doubt);
    tries = without_id;
    EXPECT(verdict_of_loss(&tries, true) == VERDICT_UNKNOWN);
    tries = without_id;
    EXPECT(verdict_of_loss(&tries, false) == VERDICT_AGAIN && !tries.is_in_doubt);
}

TEST(errors_that_say_nothing_was_done_allow_another_try)
{
    static const char *const answers[] = {"-CLUSTERDOWN x\r\n", "-TRYAGAIN x\r\n", "-BUSY x\r\n",
                                          "-NOREPLICAS x\r\n", "-CAUSAL x\r\n"};
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        struct tries tries = without_id;
        EXPECT(judge(&tries, answers[i]) == VERDICT_AGAIN && !tries.is_in_doubt);
        EXPECT(verdict_of_deadline(&tries, false) == VERDICT_GIVE_UP);
    }
}

TEST(only_the_nodes_own_halted_error_is_retried)
{
    struct tries tries = with_id;
    EXPECT(judge(&tries, "-HALTED " PIPELINE_HALTED_TEXT "\r\n") == VERDICT_HALTED);
    EXPECT(judge(&tries, "-HALTED trading is closed\r\n") == VERDICT_DONE);
}

TEST(an_unknown_outcome_is_settled_by_the_same_id_only)
{
    struct tries tries = without_id;
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN 3.1.7 x\r\n") == VERDICT_UNKNOWN);
    tries = with_id;
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN 3.1.7 x\r\n") == VERDICT_AGAIN && tries.is_in_doubt);
    EXPECT(judge(&tries, "-OUTCOMEUNKNOWN - REQIDEXPIRED\r\n") == VERDICT_UNKNOWN);
}

TEST(doubt_stays_until_an_answer_settles_it)
{
    struct tries tries = with_id;
    EXPECT(verdict_of_loss(&tries, true) == VERDICT_AGAIN);
    EXPECT(judge(&tries, "-CLUSTERDOWN x\r\n") == VERDICT_AGAIN);
    EXPECT(verdict_of_deadline(&tries, false) == VERDICT_UNKNOWN);
    EXPECT(judge(&tries, "-REQIDEXPIRED x\r\n") == VERDICT_UNKNOWN);
    EXPECT(judge(&tries, "-ERR the keyspace was dropped; nothing was done\r\n") == VERDICT_UNKNOWN);
    EXPECT(judge(&tries, "-WRONGTYPE x\r\n") == VERDICT_DONE);
    EXPECT(judge(&tries, "+OK\r\n") == VERDICT_DONE);
}

TEST(a_write_that_is_out_when_the_time_is_up_is_in_doubt)
{
    EXPECT(verdict_of_deadline(&with_id, true) == VERDICT_UNKNOWN);
    EXPECT(verdict_of_deadline(&without_id, true) == VERDICT_UNKNOWN);
    EXPECT(verdict_of_deadline(&a_read, true) == VERDICT_GIVE_UP);
    EXPECT(verdict_of_deadline(&without_id, false) == VERDICT_GIVE_UP);
}

TEST(other_errors_are_answers)
{
    struct tries tries = with_id;
    EXPECT(judge(&tries, "-ERR syntax error\r\n") == VERDICT_DONE);
    EXPECT(judge(&tries, "-BUSYBODY x\r\n") == VERDICT_DONE);
    EXPECT(judge(&tries, "-ERR storage: x\r\n") == VERDICT_DONE);
    EXPECT(judge(&tries, "-MOVED 1 a:1\r\n") == VERDICT_MOVED);
    tries = a_read;
    EXPECT(judge(&tries, "-ERR storage: x\r\n") == VERDICT_AGAIN);
}

TEST_MAIN(CASE(a_lost_answer_is_asked_for_again_where_that_is_safe),
          CASE(errors_that_say_nothing_was_done_allow_another_try),
          CASE(only_the_nodes_own_halted_error_is_retried),
          CASE(an_unknown_outcome_is_settled_by_the_same_id_only),
          CASE(doubt_stays_until_an_answer_settles_it),
          CASE(a_write_that_is_out_when_the_time_is_up_is_in_doubt),
          CASE(other_errors_are_answers))
