#include "db/reply.h"
#include "db/reply_outcome.h"
#include "harness/test.h"

static enum reply_outcome outcome_of_item(enum reply_kind kind, const char *text)
{
    struct buf reply = {0};
    reply_write(&reply, (struct reply_item){.kind = kind, .bytes = bytes_of_text(text)});
    const enum reply_outcome outcome = reply_outcome_of(buf_bytes(&reply));
    buf_deinit(&reply);
    return outcome;
}

TEST(an_error_is_judged_by_its_whole_first_word)
{
    EXPECT(outcome_of_item(REPLY_ERROR, "OUTCOMEUNKNOWN - text") == REPLY_OUTCOME_IN_DOUBT);
    EXPECT(outcome_of_item(REPLY_ERROR, "BUSY text") == REPLY_OUTCOME_BUSY);
    EXPECT(outcome_of_item(REPLY_ERROR, "NOREPLICAS text") == REPLY_OUTCOME_REFUSED);
    EXPECT(outcome_of_item(REPLY_ERROR, "BUSYKEY text") == REPLY_OUTCOME_FAILED);
    EXPECT(outcome_of_item(REPLY_ERROR, "ERR TRYAGAIN text") == REPLY_OUTCOME_FAILED);
    EXPECT(outcome_of_item(REPLY_ERROR, "") == REPLY_OUTCOME_FAILED);
}

TEST(a_value_or_the_error_of_a_script_cannot_ask_for_a_retry)
{
    EXPECT(outcome_of_item(REPLY_BULK, "TRYAGAIN text") == REPLY_OUTCOME_DONE);
    EXPECT(outcome_of_item(REPLY_SCRIPT_ERROR, "TRYAGAIN text") == REPLY_OUTCOME_DONE);
}

TEST(only_errors_that_may_pass_are_transient)
{
    static const char *const transient[] = {"OUTCOMEUNKNOWN -", "CLUSTERDOWN -", "TRYAGAIN -",
                                            "BUSY -",           "NOREPLICAS -",  "CAUSAL -",
                                            "MOVED -"};
    for (size_t i = 0; i < sizeof transient / sizeof transient[0]; i++) {
        EXPECT(reply_outcome_is_transient(outcome_of_item(REPLY_ERROR, transient[i])));
    }
    EXPECT(!reply_outcome_is_transient(outcome_of_item(REPLY_ERROR, "REQIDEXPIRED -")));
    EXPECT(!reply_outcome_is_transient(outcome_of_item(REPLY_ERROR, "NOSPACE -")));
    EXPECT(!reply_outcome_is_transient(outcome_of_item(REPLY_STATUS, "OK")));
}
