/* The checker `merged`: reads that find a removed member. */
#include "harness/test.h"
#include "sim/check/models/merged.h"

static struct merged merged;
static struct violation violation;

static struct merged_ask begin_request(uint32_t client, enum merged_op op, enum causal_level level)
{
    struct merged_ask ask = {.op = op, .level = level, .client = client};
    REQUIRE(merged_asks(&merged, &ask, 0));
    return ask;
}

/* Returns whether the checker accepts the reply. */
static bool accepts(struct merged_ask ask, const char *reply)
{
    violation = (struct violation){0};
    merged_answered(&merged, &ask, bytes_of_text(reply), (struct causal_version){0}, &violation);
    return !violation.found;
}

static bool may_read(uint32_t client, enum causal_level level, const char *members)
{
    return accepts(begin_request(client, MERGED_SMEMBERS, level), members);
}

/* Client 0 adds m0 at `quorum`. */
static void begin(void)
{
    merged = (struct merged){0};
    REQUIRE(accepts(begin_request(0, MERGED_SADD, CAUSAL_QUORUM), "1"));
}

TEST(a_quorum_removal_binds_the_quorum_reads_that_are_sent_after_it)
{
    begin();
    const struct merged_ask concurrent = begin_request(2, MERGED_SMEMBERS, CAUSAL_QUORUM);
    REQUIRE(accepts(begin_request(1, MERGED_SREM, CAUSAL_QUORUM), "1"));
    EXPECT(accepts(concurrent, "m0") && may_read(2, CAUSAL_CAUSAL, "m0"));
    EXPECT(!may_read(2, CAUSAL_QUORUM, "m0") && may_read(2, CAUSAL_QUORUM, ""));
}

TEST(a_weaker_removal_binds_only_its_client_and_not_at_the_level_one)
{
    begin();
    REQUIRE(accepts(begin_request(1, MERGED_SREM, CAUSAL_ONE), "1"));
    EXPECT(may_read(2, CAUSAL_QUORUM, "m0") && may_read(1, CAUSAL_ONE, "m0"));
    EXPECT(!may_read(1, CAUSAL_CAUSAL, "m0"));
}

TEST(a_removal_without_a_reply_binds_once_a_read_has_shown_it)
{
    begin();
    (void)begin_request(1, MERGED_SREM, CAUSAL_QUORUM);
    EXPECT(may_read(0, CAUSAL_CAUSAL, "m0") && may_read(0, CAUSAL_CAUSAL, ""));
    EXPECT(!may_read(0, CAUSAL_CAUSAL, "m0") && may_read(3, CAUSAL_QUORUM, "m0"));
    EXPECT(may_read(2, CAUSAL_QUORUM, "") && !may_read(3, CAUSAL_QUORUM, "m0"));
}
