/* core/leaderless/rounds/read_round: whom a read asks, what it takes, and what it writes back. */
#include "base/err.h"
#include "core/leaderless/rounds/read_round.h"
#include "harness/test.h"

#define DEADLINE 1000
#define RETRY    READ_ROUND_RETRY_MS

static const struct token no_token = {0};

static struct holders live_holders(size_t live)
{
    struct holders holders = {.map_version = 1, .count = 3};
    for (uint32_t i = 0; i < 3; i++) {
        holders.members[i] =
            (struct holder){.node = i + 1, .origin = i + 1, .is_now = true, .is_live = i < live};
    }
    return holders;
}

static struct read_round begun(enum leaderless_level level,
                               const struct token *token,
                               const struct holders *holders)
{
    struct read_round round;
    REQUIRE(read_round_begin(&round, level, 5, token, holders, DEADLINE) == Q_OK);
    return round;
}

/* Who is asked now, as digits; + behind who is to send the value, ! behind who is written to. */
static const char *asked(struct read_round *round,
                         const struct holders *holders,
                         uint64_t now_ms,
                         char out[16])
{
    struct read_ask ask;
    size_t used = 0;
    while (read_round_next(round, holders, now_ms, &ask)) {
        REQUIRE(used < 12);
        out[used++] = (char)('0' + ask.node);
        if (ask.is_writeback || ask.wants_value) {
            out[used++] = ask.is_writeback ? '!' : '+';
        }
    }
    out[used] = '\0';
    return out;
}

#define EXPECT_ASKED(round, holders, now_ms, wanted)                                               \
    do {                                                                                           \
        char said[16];                                                                             \
        EXPECT(strcmp(asked(round, holders, now_ms, said), wanted) == 0);                          \
    } while (0)

/* Answers the last question; `applied` is V of all three origins. hlc 0: it has nothing. */
static void answer(struct read_round *round, node_id node, hlc_time hlc, hlc_time applied)
{
    const struct vector vector = {.count = 3,
                                  .entries = {{applied, 1}, {applied, 2}, {applied, 3}}};
    struct read_answer answer = {
        .node = node, .map_version = 1, .applied = &vector, .has_value = node == 1};
    if (hlc != 0) {
        answer.version.dot = (struct dot){hlc, 1};
    }
    for (size_t i = 0; i < round->place_count; i++) {
        if (round->places[i].node == node) {
            answer.number = round->places[i].asked;
        }
    }
    read_round_answered(round, &answer);
}

TEST(one_asks_the_nearest_and_returns_what_that_has)
{
    const struct holders holders = live_holders(3);
    struct token token = {0};
    token_need(&token, 5, (struct dot){90, 2});
    struct read_round round = begun(LEADERLESS_ONE, &token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    answer(&round, 1, 40, 50);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
    EXPECT(round.chosen.dot.hlc == 40 && round.source == 1);
    EXPECT_ASKED(&round, &holders, 0, "");
}

TEST(a_causal_read_asks_the_others_when_something_is_missing)
{
    const struct holders holders = live_holders(3);
    struct token token = {0};
    token_need(&token, 5, (struct dot){60, 2});
    struct read_round round = begun(LEADERLESS_CAUSAL, &token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    answer(&round, 1, 40, 59);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT(round.missing.hlc == 60 && round.missing.origin == 2);
    EXPECT_ASKED(&round, &holders, 0, "2+3+");
    answer(&round, 3, 40, 59);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    answer(&round, 2, 60, 60);
    /* The value is not with it: ask for it at once. */
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "2+");
}

TEST(a_causal_read_says_what_nobody_had)
{
    const struct holders holders = live_holders(2);
    struct token token = {0};
    token_need(&token, 5, (struct dot){60, 3});
    struct read_round round = begun(LEADERLESS_CAUSAL, &token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    answer(&round, 1, 40, 50);
    EXPECT(read_round_decide(&round, &holders, DEADLINE - 1) == READ_WAITS);
    EXPECT(read_round_decide(&round, &holders, DEADLINE) == READ_UNSATISFIED);
    EXPECT(round.missing.hlc == 60 && round.missing.origin == 3);
}

TEST(a_quorum_read_writes_back_before_it_returns)
{
    const struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 50);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    answer(&round, 2, 30, 35);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "2!");
    EXPECT_ASKED(&round, &holders, RETRY - 1, "");
    EXPECT_ASKED(&round, &holders, RETRY, "2!3!"); /* The third may be faster. */
    answer(&round, 3, 30, 35);                     /* It has not taken it. */
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_WAITS);
    answer(&round, 3, 0, 35);
    EXPECT(read_round_decide(&round, &holders, DEADLINE) == READ_UNAVAILABLE);
    answer(&round, 2, 40, 35);
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_DONE);
    EXPECT(round.chosen.dot.hlc == 40 && round.source == 1);
}

TEST(replicas_that_agree_need_no_write_back)
{
    const struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_ALL, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+23");
    answer(&round, 1, 40, 50);
    answer(&round, 2, 40, 50);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    answer(&round, 3, 40, 50);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
}

TEST(what_one_has_and_another_has_purged_is_dead)
{
    const struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 45); /* Before the deletion came. */
    answer(&round, 2, 0, 60);  /* After it was forgotten. */
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
    EXPECT(!version_exists(&round.chosen) && round.source == NODE_NONE);
    /* One who lacks it because it has not come yet says nothing. */
    round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 45);
    answer(&round, 2, 0, 39);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT(round.chosen.dot.hlc == 40);
}

TEST(a_quorum_read_covers_the_token_with_all_answers_together)
{
    const struct holders holders = live_holders(3);
    struct token token = {0};
    token_need(&token, 5, (struct dot){60, 3});
    struct read_round round = begun(LEADERLESS_QUORUM, &token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 45);
    answer(&round, 2, 40, 45);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "3+");
    answer(&round, 3, 40, 60);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
}

TEST(who_does_not_answer_is_asked_again_with_the_others)
{
    const struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_CAUSAL, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    EXPECT_ASKED(&round, &holders, RETRY - 1, "");
    EXPECT_ASKED(&round, &holders, RETRY, "1+23");
    struct holders gone = live_holders(3);
    gone.members[0].is_live = false; /* While it was asked. */
    round = begun(LEADERLESS_CAUSAL, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    EXPECT_ASKED(&round, &gone, 1, "2");
    EXPECT(read_round_decide(&round, &gone, DEADLINE) == READ_UNAVAILABLE);
}

TEST(who_has_answered_is_not_asked_again_for_others)
{
    struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 50);
    EXPECT_ASKED(&round, &holders, RETRY, "23");
    holders.members[0].is_live = false;
    round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "2+3");
}

TEST(a_slow_read_gets_the_value_although_one_of_its_holders_dies)
{
    struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 40, 40);
    EXPECT_ASKED(&round, &holders, RETRY, "23");
    answer(&round, 3, 50, 50);
    answer(&round, 2, 50, 50);
    holders.members[2].is_live = false;
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, RETRY, "2+");
}

/* Node 2 reports the newest version, and is lost before it has sent the value. */
static struct read_round lose_the_source(const struct token *token, struct holders *holders)
{
    struct read_round round = begun(LEADERLESS_QUORUM, token, holders);
    char said[16];
    REQUIRE(strcmp(asked(&round, holders, 0, said), "1+2") == 0);
    answer(&round, 1, 40, 40);
    answer(&round, 2, 50, 50);
    REQUIRE(read_round_decide(&round, holders, 0) == READ_WAITS);
    REQUIRE(strcmp(asked(&round, holders, 0, said), "2+") == 0);
    holders->members[1].is_live = false;
    REQUIRE(read_round_decide(&round, holders, RETRY) == READ_WAITS);
    return round;
}

TEST(a_read_asks_another_majority_when_the_only_source_of_its_value_is_lost)
{
    struct holders holders = live_holders(3);
    struct read_round round = lose_the_source(&no_token, &holders);
    EXPECT_ASKED(&round, &holders, RETRY, "1+3");
    answer(&round, 1, 40, 40);
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_WAITS);
    answer(&round, 3, 40, 40);
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_DONE && round.chosen.dot.hlc == 40);
}

TEST(the_answer_of_a_lost_source_no_longer_covers_the_token)
{
    struct token token = {0};
    token_need(&token, 5, (struct dot){50, 1});
    struct holders holders = live_holders(3);
    struct read_round round = lose_the_source(&token, &holders);
    EXPECT_ASKED(&round, &holders, RETRY, "1+3");
    answer(&round, 1, 40, 40);
    answer(&round, 3, 40, 40);
    EXPECT(read_round_decide(&round, &holders, DEADLINE) == READ_UNSATISFIED);
}

TEST(a_read_finds_nothing_when_the_only_source_of_a_counter_is_lost)
{
    struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    answer(&round, 1, 0, 40);
    const struct vector state = {.count = 1, .entries = {{50, 2}}};
    read_round_answered(&round, &(struct read_answer){.node = 2,
                                                      .number = 1,
                                                      .map_version = 1,
                                                      .version.dot = state.entries[0],
                                                      .applied = &state,
                                                      .state = &state});
    holders.members[1].is_live = false;
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "1+3");
    answer(&round, 1, 0, 40);
    answer(&round, 3, 0, 40);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE && !version_exists(&round.chosen));
}

TEST(a_read_asks_a_second_holder_of_the_value_when_the_first_is_lost)
{
    struct holders holders = {.map_version = 1, .count = 5};
    for (uint32_t i = 0; i < 5; i++) {
        holders.members[i] =
            (struct holder){.node = i + 1, .origin = i + 1, .is_now = true, .is_live = true};
    }
    struct read_round round = begun(LEADERLESS_QUORUM, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+23");
    answer(&round, 1, 40, 40);
    answer(&round, 2, 50, 50);
    answer(&round, 3, 50, 50);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "3+");
    holders.members[2].is_live = false;
    EXPECT(read_round_decide(&round, &holders, 1) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 1, "2+");
}

/* So many replicas were exchanged during one read. */
TEST(a_read_asks_so_many_replicas_and_no_more)
{
    struct holders holders = {.map_version = 1, .count = 1};
    struct read_round round;
    for (node_id node = 1; node <= REPLICAS_MAX + 1; node++) {
        holders.members[0] = (struct holder){.node = node, .is_now = true, .is_live = true};
        if (node == 1) {
            round = begun(LEADERLESS_ONE, &no_token, &holders);
        }
        struct read_ask ask;
        EXPECT(read_round_next(&round, &holders, 0, &ask) == (node <= REPLICAS_MAX));
    }
    EXPECT(read_round_decide(&round, &holders, DEADLINE) == READ_UNAVAILABLE);
}

/* Two questions had overtaken each other: the answer to the second one, given first, took the place
 * of the newer version, while V of the other one went on vouching for it. */
TEST(an_older_answer_does_not_undo_a_newer_one)
{
    const struct holders holders = live_holders(3);
    struct token token = {0};
    token_need(&token, 5, (struct dot){60, 3});
    struct read_round round = begun(LEADERLESS_QUORUM, &token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+2");
    EXPECT_ASKED(&round, &holders, RETRY, "1+23");
    answer(&round, 2, 40, 45);
    const struct vector newer = {.count = 1, .entries = {{60, 3}}};
    const struct read_answer first = {
        .node = 1, .number = 1, .applied = &newer, .version = {.dot = {60, 3}}, .has_value = true};
    read_round_answered(&round, &first);
    answer(&round, 1, 40, 45); /* To the second question. */
    EXPECT(read_round_decide(&round, &holders, RETRY) == READ_WAITS);
    EXPECT(round.chosen.dot.hlc == 60 && round.source == 1);
}

TEST(answers_to_nothing_that_was_asked_do_not_count)
{
    const struct holders holders = live_holders(3);
    struct read_round round = begun(LEADERLESS_ONE, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    const struct vector applied = {0};
    struct read_answer wrong = {.node = 8, .number = 1, .applied = &applied};
    read_round_answered(&round, &wrong);
    wrong = (struct read_answer){.node = 1, .number = 0, .applied = &applied};
    read_round_answered(&round, &wrong);
    wrong.number = 2;
    read_round_answered(&round, &wrong);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    wrong.number = 1;
    read_round_answered(&round, &wrong);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
}

TEST(a_token_or_an_answer_from_a_newer_map_needs_that_map)
{
    struct holders holders = live_holders(3);
    struct token token = {.map_version = 2};
    struct read_round round;
    EXPECT(read_round_begin(&round, LEADERLESS_ONE, 5, &token, &holders, DEADLINE) == Q_ESTALE);
    token.map_version = 1;
    EXPECT(read_round_begin(&round, LEADERLESS_ONE, 5, &token, &holders, DEADLINE) == Q_OK);
    EXPECT_ASKED(&round, &holders, 0, "1+");
    const struct vector applied = {0};
    const struct read_answer newer = {
        .node = 1, .number = 1, .map_version = 2, .applied = &applied};
    read_round_answered(&round, &newer);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_NEEDS_MAP);
    EXPECT_ASKED(&round, &holders, RETRY, "");
    round.places[0].asked++;
    answer(&round, 1, 0, 0); /* From an older map: the newest counts. */
    EXPECT(read_round_decide(&round, &holders, 0) == READ_NEEDS_MAP);
    EXPECT(read_round_decide(&round, &holders, DEADLINE) == READ_UNAVAILABLE);
    holders.map_version = 2;
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
}

TEST(too_few_live_replicas_refuse_a_read)
{
    const struct holders holders = live_holders(1);
    struct read_round round;
    EXPECT(read_round_begin(&round, LEADERLESS_QUORUM, 5, &no_token, &holders, DEADLINE) ==
           Q_EUNAVAILABLE);
    EXPECT(read_round_begin(&round, LEADERLESS_ONE, 5, &no_token, &holders, DEADLINE) == Q_OK);
}

/* Answers the last question with a value, from a replica whose V covers nothing. */
static void answer_row(struct read_round *round, node_id node, struct dot dot, bool is_merged)
{
    const struct vector state = {.count = 1, .entries = {dot}};
    const struct read_answer answer = {.node = node,
                                       .number = round->places[node - 1].asked,
                                       .map_version = 1,
                                       .applied = &(struct vector){0},
                                       .version.dot = dot,
                                       .state = is_merged ? &state : NULL,
                                       .has_value = true};
    read_round_answered(round, &answer);
}

/* Merging the older plain version into the newer one would change nothing, however often. */
TEST(a_plain_version_includes_an_older_one_beside_a_crdt)
{
    const struct holders holders = live_holders(3);
    const struct dot newest = {50, 1};
    struct read_round round = begun(LEADERLESS_ALL, &no_token, &holders);
    EXPECT_ASKED(&round, &holders, 0, "1+23");
    answer_row(&round, 1, newest, false);
    answer_row(&round, 2, (struct dot){20, 2}, false);
    answer_row(&round, 3, (struct dot){30, 1}, true);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_WAITS);
    EXPECT_ASKED(&round, &holders, 0, "2!3!");
    answer_row(&round, 2, newest, false);
    answer_row(&round, 3, newest, true);
    EXPECT(read_round_decide(&round, &holders, 0) == READ_DONE);
    EXPECT(round.chosen.dot.hlc == 50 && round.source == 1);
}
