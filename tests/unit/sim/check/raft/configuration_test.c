/* sim/check: quorums as sets, and what changes of members must keep to. */
#include "core/raft/raft.h"
#include "unit/sim/check/raft_fixture.h"

static struct raft_configuration voters(size_t count)
{
    struct raft_configuration configuration = {0};
    raft_configuration_first(&configuration, count);
    return configuration;
}

/* From nodes 1 to `from` to nodes 1 to `to`. */
static struct raft_configuration joint(size_t from, size_t to)
{
    struct raft_configuration configuration = voters(to);
    const struct raft_configuration old = voters(from);
    memcpy(configuration.old_voters, old.voters, sizeof configuration.old_voters);
    configuration.old_voter_count = old.voter_count;
    return configuration;
}

TEST(a_quorum_is_more_than_half_of_the_voters)
{
    const struct raft_configuration three = voters(3);
    const struct raft_configuration four = voters(4);
    const struct raft_configuration none = {0};
    EXPECT(set_is_quorum(&three, 6) && !set_is_quorum(&three, 4) && !set_is_quorum(&three, 4 | 8));
    EXPECT(set_is_quorum(&four, 7) && !set_is_quorum(&four, 3));
    EXPECT(!set_is_quorum(&none, NODES_ALL) && voters_of(&none) == 0);
    EXPECT(node_bit(NODE_NONE) == 0 && node_bit(SIM_NODES_MAX + 1) == 0);
}

TEST(a_joint_configuration_needs_a_majority_of_both_halves)
{
    const struct raft_configuration from_3_to_5 = joint(3, 5);
    EXPECT(!set_is_quorum(&from_3_to_5, 4 | 8 | 16) && !set_is_quorum(&from_3_to_5, 1 | 2));
    EXPECT(set_is_quorum(&from_3_to_5, 1 | 2 | 16));
    EXPECT(voters_of(&from_3_to_5) == 31);
}

TEST(only_a_joint_configuration_overlaps_both_its_halves)
{
    const struct raft_configuration three = voters(3);
    const struct raft_configuration five = voters(5);
    const struct raft_configuration both = joint(3, 5);
    EXPECT(!quorums_overlap(&three, &five) && !quorums_overlap(&five, &three));
    EXPECT(quorums_overlap(&three, &both) && quorums_overlap(&both, &five));
    const struct raft_configuration four = voters(4);
    EXPECT(quorums_overlap(&three, &four)); /* One voter at a time would do, too. */
}

static void append_change(struct fixture *fixture,
                          node_id id,
                          const struct raft_configuration *configuration,
                          uint8_t payload[RAFT_CONFIGURATION_SIZE_MAX])
{
    struct raft *raft = &fixture->rafts[id];
    struct writer w = writer_of(payload, RAFT_CONFIGURATION_SIZE_MAX);
    raft_configuration_encode(configuration, &w);
    const struct raft_entry entry = {
        .term = 1, .kind = RAFT_ENTRY_CONFIG, .payload = bytes_of(payload, writer_size(&w))};
    REQUIRE(!w.failed && raft_entry_is_valid(&entry));
    raft_log_append(&raft->log, &entry);
    raft->configuration = *configuration;
    raft->configuration_index = raft->log.last_index;
}

static void set_base(struct fixture *fixture, size_t count)
{
    for (node_id id = 1; id <= FIXTURE_NODES; id++) {
        fixture->rafts[id].base = voters(count);
        fixture->rafts[id].configuration = voters(count);
    }
}

TEST(a_change_without_a_joint_step_is_reported)
{
    uint8_t payloads[2][RAFT_CONFIGURATION_SIZE_MAX];
    const struct raft_configuration both = joint(3, 5);
    const struct raft_configuration five = voters(5);
    struct fixture fixture;
    fixture_setup(&fixture);
    set_base(&fixture, 3);
    append_change(&fixture, 1, &both, payloads[0]);
    check_configuration(&fixture.oracle, fixture_look(&fixture, 1), &fixture.rafts[1]);
    EXPECT(!fixture.violation.found);
    append_change(&fixture, 2, &five, payloads[1]);
    check_configuration(&fixture.oracle, fixture_look(&fixture, 2), &fixture.rafts[2]);
    EXPECT(fixture_reports(&fixture, "configuration"));
    fixture_teardown(&fixture);
}

TEST(a_second_change_must_wait_for_the_first_to_be_committed)
{
    uint8_t payloads[2][RAFT_CONFIGURATION_SIZE_MAX];
    const struct raft_configuration both = joint(3, 5);
    const struct raft_configuration five = voters(5);
    for (int i = 0; i < 2; i++) {
        struct fixture fixture;
        fixture_setup(&fixture);
        set_base(&fixture, 3);
        append_change(&fixture, 1, &both, payloads[0]);
        fixture.oracle.committed_last = i == 0 ? 1 : 0;
        append_change(&fixture, 1, &five, payloads[1]);
        check_configuration(&fixture.oracle, fixture_look(&fixture, 1), &fixture.rafts[1]);
        EXPECT(fixture.violation.found == (i == 1));
        fixture_teardown(&fixture);
    }
}

TEST(the_newest_configuration_that_is_committed_is_kept)
{
    uint8_t payload[RAFT_CONFIGURATION_SIZE_MAX];
    const struct raft_configuration both = joint(3, 5);
    struct fixture fixture;
    fixture_setup(&fixture);
    set_base(&fixture, 3);
    check_configuration(&fixture.oracle, fixture_look(&fixture, 1), &fixture.rafts[1]);
    EXPECT(voters_of(&fixture.oracle.configuration) == 7);
    append_change(&fixture, 1, &both, payload);
    check_configuration(&fixture.oracle, fixture_look(&fixture, 1), &fixture.rafts[1]);
    EXPECT(voters_of(&fixture.oracle.configuration) == 7);
    fixture.rafts[1].commit_index = 1;
    check_configuration(&fixture.oracle, fixture_look(&fixture, 1), &fixture.rafts[1]);
    EXPECT(voters_of(&fixture.oracle.configuration) == 31);
    EXPECT(fixture.oracle.configuration_index == 1 && !fixture.violation.found);
    fixture_teardown(&fixture);
}

TEST(two_clusters_of_one_list_are_reported)
{
    struct violation violation = {0};
    uint64_t known = 0;
    check_cluster(&violation, &known, 1, 77);
    check_cluster(&violation, &known, 2, 77);
    EXPECT(!violation.found && known == 77);
    check_cluster(&violation, &known, 3, 78);
    EXPECT(violation.found && strcmp(violation.checker, "cluster") == 0);
}
