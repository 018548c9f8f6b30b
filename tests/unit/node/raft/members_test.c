/* Members of a group on their way through log, state, snapshots and restarts. */
#include "base/err.h"
#include "base/os/heap.h"
#include "core/raft/raft_private.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "node/groups/disk_space.h"
#include "node/groups/follower_lag.h"

#define VALUE_SIZE ((size_t)20 * 1024)

static struct world world;

static void write_keys(node_id at, int count)
{
    struct answer answer = {0};
    char *value = heap_alloc_raw(VALUE_SIZE + 1);
    memset(value, 'v', VALUE_SIZE);
    value[VALUE_SIZE] = '\0';
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        answer_set(&world, at, &answer, key, value);
        answer_wait(&world, &answer);
        REQUIRE(answer.item.kind == REPLY_STATUS);
    }
    heap_free(value);
    answer_deinit(&answer);
}

static const struct raft *raft_at(node_id id)
{
    return node_raft(world.places[id].node->groups, GROUP_FIRST);
}

static const struct raft_configuration *members_in_state(node_id id)
{
    return &groups_replica(world.places[id].node->groups, GROUP_FIRST)->machine.meta.members;
}

/* `first` and `second` vote, `learner` learns. */
static struct raft_configuration two_and_learner(node_id first, node_id second, node_id learner)
{
    return (struct raft_configuration){
        .voter_count = 2,
        .voters = {first < second ? first : second, first < second ? second : first},
        .learner_count = 1,
        .learners = {learner},
    };
}

static void change(node_id leader, const struct raft_configuration *target)
{
    raft_index index = 0;
    struct replica *replica = groups_replica(world.places[leader].node->groups, GROUP_FIRST);
    REQUIRE(replica_change_members(replica, target, &index) == Q_OK);
    REQUIRE(index == replica->raft.log.last_index);
}

static void expect_members(node_id id, const struct raft_configuration *members)
{
    REQUIRE(raft_configuration_equal(&raft_at(id)->configuration, members));
    REQUIRE(raft_configuration_equal(members_in_state(id), members));
    raft_check(raft_at(id));
}

static void open_small_logs(void)
{
    world_open(&world, 3);
    for (node_id id = 1; id <= 3; id++) {
        world.places[id].node->ctx->options.log_keep_bytes = (uint64_t)64 * 1024;
    }
    world.options.log_keep_bytes = (uint64_t)64 * 1024;
}

TEST(members_are_changed_applied_and_survive_a_restart)
{
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const node_id third = world_other(&world, leader, leader);
    const node_id second = world_other(&world, leader, third);
    const struct raft_configuration target = two_and_learner(leader, second, third);
    struct raft_configuration first;
    raft_configuration_first(&first, 3);
    expect_members(second, &first);
    change(leader, &target);
    world_run_for(&world, 300);
    for (node_id id = 1; id <= 3; id++) {
        expect_members(id, &target);
    }
    const uint64_t hash = node_state_hash(world.places[leader].node->groups, GROUP_FIRST);
    EXPECT(node_state_hash(world.places[third].node->groups, GROUP_FIRST) == hash);
    for (node_id id = 1; id <= 3; id++) {
        world_crash(&world, id, 0);
    }
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
        EXPECT(raft_configuration_equal(&raft_at(id)->configuration, &target)); /* From the log. */
        EXPECT(raft_configuration_equal(&raft_at(id)->base, &first));
    }
    EXPECT(world_settle(&world) != third);
    world_close(&world);
}

TEST(an_empty_voter_is_no_successor_and_its_space_admits_no_writes)
{
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const node_id empty = world_other(&world, leader, leader);
    const node_id low = world_other(&world, leader, empty);
    write_keys(leader, 1);
    world_run_for(&world, 300);
    struct groups *groups = world.places[leader].node->groups;
    struct replica *replica = groups_replica(groups, GROUP_FIRST);
    struct reader report = reader_of(bytes_of(&(uint8_t){DISK_LOW}, 1));
    disk_space_receive(groups, low, &report);
    struct raft_configuration target = replica->raft.configuration;
    target.learners[target.learner_count++] = 4;
    change(leader, &target);
    raft_progress_mutable(&replica->raft, empty)->state = RAFT_PROBE;
    char why[DISK_REFUSAL_SIZE];
    EXPECT(follower_best(replica) == empty);
    EXPECT(!disk_space_is_short(groups, GROUP_FIRST, 1, why));

    const struct raft_message none_applied = {
        .from = empty, .term = replica->raft.hard.term, .index = 1};
    follower_lag_note_reply(replica, &none_applied);
    EXPECT(follower_best(replica) == low);
    EXPECT(disk_space_is_short(groups, GROUP_FIRST, 1, why));
    world_close(&world);
}

TEST(members_refused_leave_nothing_behind)
{
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const node_id other = world_other(&world, leader, leader);
    struct replica *replica = groups_replica(world.places[leader].node->groups, GROUP_FIRST);
    struct raft_configuration first;
    raft_configuration_first(&first, 3);
    raft_index index = 7;
    const raft_index last = replica->raft.log.last_index;
    EXPECT(replica_change_members(replica, &first, &index) == Q_EEXIST);
    EXPECT(replica_change_members(groups_replica(world.places[other].node->groups, GROUP_FIRST),
                                  &first, &index) == Q_ENOTLEADER);
    EXPECT(index == 7 && replica->raft.log.last_index == last);
    world_close(&world); /* Whoever lost the payload would be told by the sanitizer. */
}

TEST(a_compacted_log_starts_with_the_members_of_its_start)
{
    open_small_logs();
    const node_id leader = world_settle(&world);
    const node_id third = world_other(&world, leader, leader);
    const node_id second = world_other(&world, leader, third);
    const struct raft_configuration target = two_and_learner(leader, second, third);
    change(leader, &target);
    write_keys(leader, 30);
    world_run_for(&world, 500);
    EXPECT(raft_at(second)->log.start_index > raft_at(second)->configuration_index);
    EXPECT(raft_configuration_equal(&raft_at(second)->base, &target));
    world_crash(&world, second, 0);
    world_start(&world, second);
    EXPECT(raft_configuration_equal(&raft_at(second)->base, &target));
    expect_members(second, &target);
    world_settle(&world);
    world_close(&world);
}

/* Runs until the snapshot is staged and nothing of it is installed yet. */
static void run_to_installation(node_id id)
{
    for (int i = 0; i < 10000; i++) {
        world.now_ms++;
        world_deliver(&world);
        if (groups_any_is_installing(world.places[id].node->groups)) {
            return;
        }
        world_turns(&world);
    }
    test_failed("an installation begins", __FILE__, __LINE__);
}

/* While it is down it becomes a learner, and the log is compacted: only a snapshot can say so. */
static struct raft_configuration demote_in_absence(node_id *out_third)
{
    open_small_logs();
    const node_id leader = world_settle(&world);
    const node_id third = world_other(&world, leader, leader);
    const node_id second = world_other(&world, leader, third);
    const struct raft_configuration target = two_and_learner(leader, second, third);
    world_crash(&world, third, 0);
    change(leader, &target);
    write_keys(leader, 30);
    world_run_for(&world, 500);
    REQUIRE(raft_at(leader)->log.start_index > raft_at(leader)->configuration_index);
    world_start(&world, third);
    REQUIRE(raft_at(third)->configuration.voter_count == 3);
    *out_third = third;
    return target;
}

TEST(a_snapshot_brings_its_members)
{
    node_id third = NODE_NONE;
    const struct raft_configuration target = demote_in_absence(&third);
    run_to_installation(third);
    world_run_for(&world, 1000);
    expect_members(third, &target);
    EXPECT(raft_configuration_equal(&raft_at(third)->base, &target));
    world_crash(&world, third, 0);
    world_start(&world, third);
    expect_members(third, &target);
    world_close(&world);
}

TEST(when_the_log_is_discarded_the_state_says_who_the_members_are)
{
    node_id third = NODE_NONE;
    const struct raft_configuration target = demote_in_absence(&third);
    run_to_installation(third);
    world.places[third].disk_holds = true;
    for (int i = 0; i < 1000 && groups_any_is_installing(world.places[third].node->groups); i++) {
        world_step(&world);
    }
    world_crash(&world, third, 0);
    world.places[third].disk_holds = false;
    world_start(&world, third);
    EXPECT(raft_at(third)->log.start_index == raft_at(third)->applied_index);
    expect_members(third, &target);
    EXPECT(raft_configuration_equal(&raft_at(third)->base, &target));
    world_close(&world);
}

TEST(a_state_record_of_any_version_is_read_whole_or_not_at_all)
{
    struct group_state state = {
        .hard = {.term = 7, .vote = 2},
        .start_index = 30,
        .start_term = 6,
        .fenced_at = 41,
        .promised_term = 5,
        .promised_index = 99,
        .knows_members = true,
        .committed = 77,
    };
    state.members = two_and_learner(1, 2, 3);
    uint8_t bytes[GROUP_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    group_state_write(&w, &state);
    size_t size = writer_size(&w);
    struct group_state back;
    EXPECT(!w.failed && group_state_read(bytes_of(bytes, size), &back));
    EXPECT(back.hard.term == 7 && back.hard.vote == 2 && back.start_index == 30);
    EXPECT(back.start_term == 6 && back.fenced_at == 41 && back.knows_members);
    EXPECT(back.promised_term == 5 && back.promised_index == 99 && !back.is_retired);
    EXPECT(back.committed == 77);
    EXPECT(raft_configuration_equal(&back.members, &state.members));
    for (size_t cut = 0; cut < size; cut++) {
        EXPECT(!group_state_read(bytes_of(bytes, cut), &back));
    }
    bytes[0] = 6;
    EXPECT(!group_state_read(bytes_of(bytes, size), &back));
    /* Version 4 had no commit index. */
    bytes[0] = 4;
    EXPECT(!group_state_read(bytes_of(bytes, size), &back));
    size -= 8;
    EXPECT(group_state_read(bytes_of(bytes, size), &back) && back.committed == 0);
    bytes[53] = 1; /* One that is retired has no members. */
    EXPECT(group_state_read(bytes_of(bytes, size), &back) && back.is_retired);
    EXPECT(!back.knows_members);
    bytes[53] = 2;
    EXPECT(!group_state_read(bytes_of(bytes, size), &back));
    /* Version 3 had no promise. */
    const size_t size_3 = size - 17;
    bytes[0] = 3;
    memmove(bytes + 37, bytes + 54, size - 54);
    EXPECT(!group_state_read(bytes_of(bytes, size), &back));
    EXPECT(group_state_read(bytes_of(bytes, size_3), &back) && back.knows_members);
    EXPECT(back.fenced_at == 41 && back.promised_term == 0 && !back.is_retired);
    EXPECT(raft_configuration_equal(&back.members, &state.members));
    bytes[0] = 1;
    EXPECT(!group_state_read(bytes_of(bytes, size), &back));
    EXPECT(group_state_read(bytes_of(bytes, 29), &back) && !back.knows_members);
    EXPECT(back.start_index == 30 && raft_configuration_is_none(&back.members));
    /* Version 2 had no fence. */
    bytes[0] = 2;
    memmove(bytes + 29, bytes + 37, size_3 - 37);
    EXPECT(!group_state_read(bytes_of(bytes, size_3), &back));
    EXPECT(group_state_read(bytes_of(bytes, size_3 - 8), &back) && back.knows_members);
    EXPECT(back.fenced_at == 0 && raft_configuration_equal(&back.members, &state.members));
}
