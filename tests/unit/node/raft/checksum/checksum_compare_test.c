/* node/raft/checksum/checksum_compare: who is right, by results of one entry. */
#include "harness/test.h"
#include "node/raft/checksum/checksum_compare.h"

static enum checksum_compare_answer judge(const struct checksum_compare *comparison,
                                          size_t voter_count)
{
    uint64_t hash = 0;
    struct raft_configuration configuration;
    raft_configuration_first(&configuration, voter_count);
    return checksum_compare_decide(comparison, &configuration, &hash);
}

TEST(a_majority_decides_and_the_odd_one_out_is_wrong)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 3, 10);
    EXPECT(checksum_compare_add(&comparison, 2, 7)->hash == 7);
    EXPECT(judge(&comparison, 3) == COMPARISON_OPEN);
    EXPECT(checksum_compare_add(&comparison, 1, 8)->hash == 8);
    EXPECT(judge(&comparison, 3) == COMPARISON_OPEN);
    EXPECT(checksum_compare_add(&comparison, 3, 8)->hash == 8);
    uint64_t hash = 0;
    struct raft_configuration three;
    raft_configuration_first(&three, 3);
    EXPECT(checksum_compare_decide(&comparison, &three, &hash) == COMPARISON_DECIDED);
    EXPECT(hash == 8);
    EXPECT(!checksum_compare_is_unanimous(&comparison, &three));
}

TEST(half_of_the_voters_is_no_majority)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 1);
    (void)checksum_compare_add(&comparison, 1, 8);
    (void)checksum_compare_add(&comparison, 2, 8);
    EXPECT(judge(&comparison, 4) == COMPARISON_OPEN);
    EXPECT(judge(&comparison, 3) == COMPARISON_DECIDED);
    (void)checksum_compare_add(&comparison, 3, 9);
    (void)checksum_compare_add(&comparison, 4, 9);
    EXPECT(judge(&comparison, 4) == COMPARISON_SPLIT);
}

TEST(two_that_differ_are_both_under_suspicion)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 1);
    (void)checksum_compare_add(&comparison, 1, 8);
    EXPECT(judge(&comparison, 2) == COMPARISON_OPEN);
    (void)checksum_compare_add(&comparison, 2, 9);
    EXPECT(judge(&comparison, 2) == COMPARISON_SPLIT);
}

TEST(results_of_nodes_that_do_not_vote_count_for_nothing)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 1);
    (void)checksum_compare_add(&comparison, 4, 9);
    (void)checksum_compare_add(&comparison, 5, 9);
    (void)checksum_compare_add(&comparison, 1, 8);
    EXPECT(judge(&comparison, 3) == COMPARISON_OPEN);
    (void)checksum_compare_add(&comparison, 2, 8);
    EXPECT(judge(&comparison, 3) == COMPARISON_DECIDED);
}

TEST(the_first_result_of_a_node_counts)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 1);
    (void)checksum_compare_add(&comparison, 1, 8);
    EXPECT(checksum_compare_add(&comparison, 1, 9)->hash == 8);
    EXPECT(comparison.count == 1);
}

TEST(results_of_different_entries_never_mix)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 10);
    (void)checksum_compare_add(&comparison, 1, 8);
    checksum_compare_begin(&comparison, 1, 10);
    EXPECT(comparison.count == 1);
    checksum_compare_begin(&comparison, 2, 10);
    EXPECT(comparison.count == 0);
    (void)checksum_compare_add(&comparison, 1, 8);
    checksum_compare_begin(&comparison, 2, 11);
    EXPECT(comparison.count == 0);
}

TEST(all_members_with_the_same_are_unanimous)
{
    struct checksum_compare comparison = {0};
    struct raft_configuration three;
    raft_configuration_first(&three, 3);
    three.learners[three.learner_count++] = 4;
    checksum_compare_begin(&comparison, 1, 1);
    EXPECT(!checksum_compare_is_unanimous(&comparison, &three));
    (void)checksum_compare_add(&comparison, 1, 8);
    (void)checksum_compare_add(&comparison, 2, 8);
    EXPECT(!checksum_compare_is_unanimous(&comparison, &three));
    (void)checksum_compare_add(&comparison, 3, 8);
    EXPECT(!checksum_compare_is_unanimous(&comparison, &three));
    (void)checksum_compare_add(&comparison, 4, 8);
    EXPECT(checksum_compare_is_unanimous(&comparison, &three));
}

TEST(while_members_change_both_halves_must_agree)
{
    struct raft_configuration joint;
    raft_configuration_first(&joint, 3);
    joint.old_voters[0] = 3;
    joint.old_voters[1] = 4;
    joint.old_voters[2] = 5;
    joint.old_voter_count = 3;
    struct checksum_compare comparison = {0};
    uint64_t hash = 0;
    checksum_compare_begin(&comparison, 1, 1);
    (void)checksum_compare_add(&comparison, 1, 8);
    (void)checksum_compare_add(&comparison, 2, 8);
    (void)checksum_compare_add(&comparison, 3, 9);
    EXPECT(checksum_compare_decide(&comparison, &joint, &hash) == COMPARISON_OPEN);
    (void)checksum_compare_add(&comparison, 4, 8);
    EXPECT(checksum_compare_decide(&comparison, &joint, &hash) == COMPARISON_OPEN);
    (void)checksum_compare_add(&comparison, 5, 8);
    EXPECT(checksum_compare_decide(&comparison, &joint, &hash) == COMPARISON_DECIDED);
    EXPECT(hash == 8);
}

TEST(there_is_room_for_sixteen_members)
{
    struct checksum_compare comparison = {0};
    checksum_compare_begin(&comparison, 1, 1);
    for (node_id id = 1; id <= REPLICAS_MAX; id++) {
        EXPECT(checksum_compare_add(&comparison, id, 8) != NULL);
    }
    EXPECT(checksum_compare_add(&comparison, REPLICAS_MAX + 1, 8) == NULL);
}
