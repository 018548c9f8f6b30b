/* core/raft/configuration: what is valid, who decides, what a change leads to, and the bytes. */
#include "base/err.h"
#include "base/prng.h"
#include "core/raft/configuration.h"
#include "harness/test.h"

/* Lists end with 0. */
static struct raft_configuration make(const node_id *voters,
                                      const node_id *old,
                                      const node_id *learners,
                                      const node_id *next)
{
    struct raft_configuration c = {0};
    while (voters[c.voter_count] != 0) {
        c.voters[c.voter_count] = voters[c.voter_count];
        c.voter_count++;
    }
    while (old[c.old_voter_count] != 0) {
        c.old_voters[c.old_voter_count] = old[c.old_voter_count];
        c.old_voter_count++;
    }
    while (learners[c.learner_count] != 0) {
        c.learners[c.learner_count] = learners[c.learner_count];
        c.learner_count++;
    }
    while (next[c.learner_next_count] != 0) {
        c.learners_next[c.learner_next_count] = next[c.learner_next_count];
        c.learner_next_count++;
    }
    return c;
}

#define IDS(...) ((const node_id[]){__VA_ARGS__, 0})
#define NOBODY   ((const node_id[]){0})

static struct raft_configuration simple(const node_id *voters, const node_id *learners)
{
    return make(voters, NOBODY, learners, NOBODY);
}

TEST(lists_are_sorted_distinct_and_apart)
{
    const struct raft_configuration none = {0};
    EXPECT(raft_configuration_is_valid(&none) && raft_configuration_is_none(&none));
    struct raft_configuration c = simple(IDS(1, 2, 3), IDS(4));
    EXPECT(raft_configuration_is_valid(&c) && !raft_configuration_is_joint(&c));
    c = simple(IDS(2, 1), NOBODY);
    EXPECT(!raft_configuration_is_valid(&c));
    c = simple(IDS(1, 1), NOBODY);
    EXPECT(!raft_configuration_is_valid(&c));
    c = simple(IDS(1, 2), IDS(2));
    EXPECT(!raft_configuration_is_valid(&c));
    c = simple(NOBODY, IDS(2));
    EXPECT(!raft_configuration_is_valid(&c));
    c = make(IDS(1), IDS(2), IDS(2), NOBODY);
    EXPECT(!raft_configuration_is_valid(&c));
    c = make(NOBODY, IDS(2), NOBODY, NOBODY);
    EXPECT(!raft_configuration_is_valid(&c));
    c = (struct raft_configuration){.voter_count = 1}; /* Node 0 is nobody. */
    EXPECT(!raft_configuration_is_valid(&c));
}

TEST(who_becomes_a_learner_on_leaving_is_an_old_voter_only)
{
    struct raft_configuration c = make(IDS(1, 2), IDS(1, 3), NOBODY, IDS(3));
    EXPECT(raft_configuration_is_valid(&c) && raft_configuration_is_joint(&c));
    c = make(IDS(1, 2), IDS(1, 3), NOBODY, IDS(1));
    EXPECT(!raft_configuration_is_valid(&c));
    c = make(IDS(1, 2), IDS(1, 3), NOBODY, IDS(4));
    EXPECT(!raft_configuration_is_valid(&c));
    c = make(IDS(1, 2), NOBODY, NOBODY, IDS(3));
    EXPECT(!raft_configuration_is_valid(&c));
}

/* Limits: VOTERS_MAX per half, REPLICAS_MAX members in all. */
TEST(limits_hold_and_one_more_is_refused)
{
    struct raft_configuration c = make(IDS(1, 2, 3, 4, 5, 6, 7), IDS(8, 9, 10, 11, 12, 13, 14),
                                       IDS(15, 16), IDS(8, 9, 10, 11, 12, 13, 14));
    node_id members[REPLICAS_MAX];
    EXPECT(raft_configuration_is_valid(&c));
    EXPECT(raft_configuration_members(&c, members) == REPLICAS_MAX);
    for (size_t i = 0; i < REPLICAS_MAX; i++) {
        EXPECT(members[i] == i + 1);
    }
    c.learners[c.learner_count++] = 17;
    EXPECT(!raft_configuration_is_valid(&c));
    c.voter_count = VOTERS_MAX + 1;
    EXPECT(!raft_configuration_is_valid(&c));
}

static uint64_t agreed(const struct raft_configuration *c, uint64_t values[8])
{
    struct raft_tally tallies[8];
    for (node_id id = 1; id <= 8; id++) {
        tallies[id - 1] = (struct raft_tally){.id = id, .value = values[id - 1]};
    }
    return raft_configuration_agreed(c, tallies, 8);
}

TEST(a_majority_of_the_voters_decides_and_learners_do_not_count)
{
    struct raft_configuration c = simple(IDS(1, 2, 3), IDS(4, 5));
    EXPECT(agreed(&c, (uint64_t[8]){9, 5, 1, 0, 0}) == 5);
    EXPECT(agreed(&c, (uint64_t[8]){1, 0, 0, 9, 9}) == 0);
    c = simple(IDS(1, 2, 3, 4), NOBODY);
    EXPECT(agreed(&c, (uint64_t[8]){9, 8, 1, 0}) == 1); /* Three of four. */
    c = simple(IDS(7), NOBODY);
    EXPECT(agreed(&c, (uint64_t[8]){0, 0, 0, 0, 0, 0, 3}) == 3);
    c = simple(IDS(20, 21), NOBODY);
    EXPECT(agreed(&c, (uint64_t[8]){9, 9, 9}) == 0); /* Nobody has heard of them. */
    c = (struct raft_configuration){0};
    EXPECT(agreed(&c, (uint64_t[8]){9, 9, 9}) == 0);
}

TEST(a_joint_configuration_needs_both_majorities)
{
    const struct raft_configuration c = make(IDS(1, 2, 3), IDS(4, 5, 6), IDS(7), NOBODY);
    EXPECT(agreed(&c, (uint64_t[8]){9, 9, 9, 0, 0, 0, 9}) == 0);
    EXPECT(agreed(&c, (uint64_t[8]){0, 0, 9, 9, 9, 9, 9}) == 0);
    EXPECT(agreed(&c, (uint64_t[8]){9, 9, 0, 4, 4, 0}) == 4);
    EXPECT(agreed(&c, (uint64_t[8]){3, 3, 0, 4, 4, 0}) == 3);
}

TEST(a_change_of_learners_is_one_step_and_one_of_voters_two)
{
    const struct raft_configuration from = simple(IDS(1, 2, 3), IDS(4));
    struct raft_configuration target = simple(IDS(1, 2, 3), IDS(4, 5));
    struct raft_configuration next;
    EXPECT(raft_configuration_change(&from, &target, &next) == Q_OK);
    EXPECT(raft_configuration_equal(&next, &target));
    /* Learner 4 is promoted as voter 3 becomes a learner: never fewer than three voters. */
    target = simple(IDS(1, 2, 4), IDS(3, 5));
    EXPECT(raft_configuration_change(&from, &target, &next) == Q_OK);
    const struct raft_configuration joint = make(IDS(1, 2, 4), IDS(1, 2, 3), IDS(5), IDS(3));
    EXPECT(raft_configuration_equal(&next, &joint));
    EXPECT(raft_configuration_has_voter(&next, 3) && !raft_configuration_keeps_voter(&next, 3));
    EXPECT(raft_configuration_has_member(&next, 5) && !raft_configuration_has_voter(&next, 5));
    raft_configuration_leave(&next);
    EXPECT(raft_configuration_equal(&next, &target));
    raft_configuration_leave(&next); /* Nothing to leave. */
    EXPECT(raft_configuration_equal(&next, &target));
}

TEST(a_change_that_cannot_be_is_refused)
{
    const struct raft_configuration from = simple(IDS(1, 2, 3), NOBODY);
    const struct raft_configuration none = {0};
    const struct raft_configuration joint = make(IDS(1, 2), IDS(1, 3), NOBODY, NOBODY);
    const struct raft_configuration bad = simple(IDS(3, 2), NOBODY);
    struct raft_configuration next = joint;
    EXPECT(raft_configuration_change(&from, &from, &next) == Q_EEXIST);
    EXPECT(raft_configuration_change(&from, &none, &next) == Q_EINVAL);
    EXPECT(raft_configuration_change(&from, &joint, &next) == Q_EINVAL);
    EXPECT(raft_configuration_change(&from, &bad, &next) == Q_EINVAL);
    EXPECT(raft_configuration_change(&none, &from, &next) == Q_EINVAL);
    EXPECT(raft_configuration_change(&joint, &from, &next) == Q_EINVAL);
    const struct raft_configuration wide =
        simple(IDS(11, 12), IDS(4, 5, 6, 7, 8, 9, 10, 13, 14, 15, 16, 17));
    EXPECT(raft_configuration_change(&from, &wide, &next) == Q_ETOOBIG); /* 3 + 2 + 12. */
    EXPECT(raft_configuration_equal(&next, &joint));                     /* Not touched. */
}

static size_t encode(const struct raft_configuration *c, uint8_t *bytes, size_t size)
{
    struct writer w = writer_of(bytes, size);
    raft_configuration_encode(c, &w);
    REQUIRE(!w.failed);
    return writer_size(&w);
}

TEST(bytes_come_back_and_every_cut_is_noticed)
{
    const struct raft_configuration all[] = {
        {0},
        simple(IDS(1), NOBODY),
        make(IDS(1, 2, 9), IDS(1, 2, 3), IDS(5, 70000), IDS(3)),
        make(IDS(1, 2, 3, 4, 5, 6, 7), IDS(8, 9, 10, 11, 12, 13, 14), IDS(15, 16),
             IDS(8, 9, 10, 11, 12, 13, 14)),
    };
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        uint8_t bytes[RAFT_CONFIGURATION_SIZE_MAX];
        struct raft_configuration back;
        const size_t size = encode(&all[i], bytes, sizeof bytes);
        for (size_t cut = 0; cut < size; cut++) {
            struct reader r = reader_of(bytes_of(bytes, cut));
            EXPECT(raft_configuration_decode(&r, &back) == Q_EPROTO);
        }
        struct reader r = reader_of(bytes_of(bytes, size));
        EXPECT(raft_configuration_decode(&r, &back) == Q_OK && reader_is_done(&r));
        EXPECT(raft_configuration_equal(&all[i], &back));
    }
}

/* Whatever is decoded is valid and, encoded again, the same bytes. */
TEST(garbage_is_refused_or_valid)
{
    struct prng prng;
    prng_init(&prng, 5);
    size_t accepted = 0;
    for (int round = 0; round < 200000; round++) {
        uint8_t bytes[RAFT_CONFIGURATION_SIZE_MAX] = {0};
        const size_t size = (size_t)prng_below(&prng, sizeof bytes + 1);
        for (size_t i = 0; i < size; i++) {
            const bool low = i < 4 || i % 4 == 0; /* Mostly small counts and small ids. */
            bytes[i] = low ? (uint8_t)prng_below(&prng, i < 4 ? 3 : 20)
                           : (uint8_t)(prng_chance(&prng, 1, 50) ? prng_below(&prng, 256) : 0);
        }
        struct reader r = reader_of(bytes_of(bytes, size));
        struct raft_configuration c;
        if (raft_configuration_decode(&r, &c) != Q_OK) {
            continue;
        }
        accepted++;
        EXPECT(raft_configuration_is_valid(&c));
        uint8_t again[RAFT_CONFIGURATION_SIZE_MAX];
        const size_t used = encode(&c, again, sizeof again);
        EXPECT(used == size - reader_left(&r) && memcmp(again, bytes, used) == 0);
    }
    EXPECT(accepted > 1000);
}

static bool entry_fits(enum raft_entry_kind kind, const void *data, size_t size)
{
    const struct raft_entry entry = {.term = 1, .kind = kind, .payload = bytes_of(data, size)};
    return raft_entry_is_valid(&entry);
}

TEST(kind_and_payload_of_an_entry_must_fit)
{
    uint8_t bytes[RAFT_CONFIGURATION_SIZE_MAX + 1] = {0};
    const struct raft_configuration c = simple(IDS(1, 2, 3), IDS(4));
    EXPECT(entry_fits(RAFT_ENTRY_CONFIG, bytes, 4) == false); /* An empty configuration. */
    const size_t size = encode(&c, bytes, sizeof bytes);
    EXPECT(entry_fits(RAFT_ENTRY_CONFIG, bytes, size));
    EXPECT(!entry_fits(RAFT_ENTRY_CONFIG, bytes, size - 1));
    EXPECT(!entry_fits(RAFT_ENTRY_CONFIG, bytes, size + 1));
    EXPECT(!entry_fits(RAFT_ENTRY_CONFIG, NULL, 0));
    EXPECT(entry_fits(RAFT_ENTRY_LEAVE, NULL, 0) && !entry_fits(RAFT_ENTRY_LEAVE, bytes, 1));
    EXPECT(entry_fits(RAFT_ENTRY_NOOP, NULL, 0) && !entry_fits(RAFT_ENTRY_NOOP, bytes, 1));
    EXPECT(entry_fits(RAFT_ENTRY_COMMAND, bytes, 1));
    EXPECT(!entry_fits((enum raft_entry_kind)0, NULL, 0));
    EXPECT(!entry_fits((enum raft_entry_kind)5, NULL, 0));
}
