/* core/leaderless/holders: how many replicas are enough. */
#include "core/leaderless/holders.h"
#include "harness/test.h"

/* `now` and `next` are sets of members, bit by bit. */
static struct holders holders_of(size_t count, uint32_t now, uint32_t next)
{
    struct holders holders = {.map_version = 1, .count = count};
    for (size_t i = 0; i < count; i++) {
        holders.members[i] = (struct holder){
            .node = (node_id)(i + 1),
            .origin = (origin_id)(i + 11),
            .is_now = (now >> i & 1) != 0,
            .is_next = (next >> i & 1) != 0,
            .is_live = i != 1,
        };
    }
    return holders;
}

TEST(a_quorum_is_more_than_half)
{
    const struct holders three = holders_of(3, 7, 0);
    EXPECT(!holders_suffice(&three, LEADERLESS_ONE, 0));
    EXPECT(holders_suffice(&three, LEADERLESS_CAUSAL, 4));
    EXPECT(!holders_suffice(&three, LEADERLESS_QUORUM, 4));
    EXPECT(holders_suffice(&three, LEADERLESS_QUORUM, 5));
    EXPECT(!holders_suffice(&three, LEADERLESS_ALL, 5));
    EXPECT(holders_suffice(&three, LEADERLESS_ALL, 7));
    const struct holders two = holders_of(2, 3, 0);
    EXPECT(!holders_suffice(&two, LEADERLESS_QUORUM, 1)); /* Half is not a majority. */
    const struct holders nobody = {0};
    EXPECT(!holders_suffice(&nobody, LEADERLESS_ALL, 0));
}

TEST(a_cut_replica_counts_toward_a_quorum_only_if_all_have_answered)
{
    struct holders three = holders_of(3, 7, 0);
    three.members[0].is_cut = true;
    EXPECT(!holders_suffice(&three, LEADERLESS_QUORUM, 1 | 2));
    EXPECT(holders_suffice(&three, LEADERLESS_QUORUM, 2 | 4));
    EXPECT(holders_suffice(&three, LEADERLESS_CAUSAL, 1));
    three.members[1].is_cut = true;
    three.members[2].is_cut = true;
    EXPECT(!holders_suffice(&three, LEADERLESS_QUORUM, 2 | 4));
    EXPECT(holders_suffice(&three, LEADERLESS_QUORUM, 7));
}

TEST(while_replicas_are_exchanged_both_sets_must_agree)
{
    const struct holders joint = holders_of(4, 7, 14);          /* 1 2 3, to be 2 3 4. */
    EXPECT(!holders_suffice(&joint, LEADERLESS_QUORUM, 1 | 2)); /* One of the next. */
    EXPECT(!holders_suffice(&joint, LEADERLESS_QUORUM, 4 | 8));
    EXPECT(holders_suffice(&joint, LEADERLESS_QUORUM, 2 | 4));
    EXPECT(!holders_suffice(&joint, LEADERLESS_ALL, 7));
    EXPECT(holders_suffice(&joint, LEADERLESS_ALL, 15));
    EXPECT(holders_suffice(&joint, LEADERLESS_ONE, 1));
    EXPECT(!holders_suffice(&joint, LEADERLESS_ONE, 8)); /* Has not got everything yet. */
}

TEST(members_are_found_by_node_and_origin)
{
    const struct holders full = holders_of(REPLICAS_MAX, UINT32_MAX, 0);
    EXPECT(holders_place(&full, REPLICAS_MAX) == REPLICAS_MAX - 1);
    EXPECT(holders_place(&full, REPLICAS_MAX + 1) == full.count);
    EXPECT(holders_has_origin(&full, 11) && !holders_has_origin(&full, 1));
    EXPECT(holders_live(&full) == ((UINT32_C(1) << REPLICAS_MAX) - 1 - 2));
}
