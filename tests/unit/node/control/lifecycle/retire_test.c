/* Replicas that come and go at run time: what a retired one leaves behind, whatever crashes. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define NODES  3
#define GROUPS 2

static struct world world;

/* A group, the two nodes that it begins on, and the one that it does not. */
static group_id group;
static node_id first;
static node_id second;
static node_id third;

static struct node *node_at(node_id id)
{
    return world.places[id].node;
}

static struct replica *replica_at(node_id id)
{
    return groups_replica(node_at(id)->groups, group);
}

static const struct raft *raft_at(node_id id)
{
    return node_raft(node_at(id)->groups, group);
}

/* What the engine of a node holds of the group. */
static size_t rows_at(node_id id)
{
    struct engine *engine = world.places[id].engine;
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    struct engine_iterator *iterator =
        engine->ops->iterator_new(engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t count = 0;
    while (engine->ops->iterator_next(iterator)) {
        count++;
    }
    engine->ops->iterator_free(iterator);
    return count;
}

/* Opens three nodes; the group begins on two of them, the first one leads. */
static void open_world(uint32_t group_count)
{
    world_prepare(&world, NODES);
    world.options.shard_count = group_count;
    world.options.replication = 2;
    root_open(&world);
    world_run_for(&world, 2000);
    group = GROUP_FIRST;
    for (node_id id = 1; id <= NODES; id++) {
        if (replica_at(id) == NULL) {
            third = id;
        } else if (raft_at(id)->role == RAFT_LEADER) {
            first = id;
        } else {
            second = id;
        }
    }
    REQUIRE(first + second + third == 6 && raft_at(first)->role == RAFT_LEADER);
}

/* The n-th key of the group. */
static void key_of(unsigned n, char *out, size_t size)
{
    for (unsigned i = 0;; i++) {
        (void)snprintf(out, size, "key-%u", i);
        if (node_group_of_key(node_at(first)->ctx, KEYSPACE_NONE, bytes_of_text(out)) == group &&
            n-- == 0) {
            return;
        }
    }
}

static void write_keys(unsigned from, unsigned count)
{
    for (unsigned i = from; i < from + count; i++) {
        struct answer answer = {0};
        char key[32];
        key_of(i, key, sizeof key);
        answer_set(&world, first, &answer, key, key);
        answer_wait(&world, &answer);
        REQUIRE(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
}

static struct raft_configuration voters(node_id a, node_id b)
{
    return (struct raft_configuration){.voter_count = 2, .voters = {a < b ? a : b, a < b ? b : a}};
}

/* The group moves to another node, and everybody knows; the leader stays. */
static void move_to(node_id to)
{
    const node_id nodes[] = {first, to};
    const struct cluster_command command = root_target(&world, group, nodes, 2);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    const node_id from = to == second ? third : second;
    for (int i = 0; i < 20000; i++) {
        const struct cluster_shard *shard = cluster_map_shard(root_map(&world), group);
        if (!cluster_shard_is_moving(shard) && cluster_members_have(&shard->replicas, to) &&
            !groups_keeps_replica(node_at(from)->ctx, group)) {
            return;
        }
        world_step(&world);
    }
    test_failed("the group moves", __FILE__, __LINE__);
}

static void wait_until_retired(node_id id)
{
    for (int i = 0; i < 5000 && (replica_at(id) != NULL || rows_at(id) > 0); i++) {
        world_step(&world);
    }
    REQUIRE(replica_at(id) == NULL && rows_at(id) == 0);
}

static void expect_equal_states(node_id a, node_id b)
{
    world_run_for(&world, 1000);
    REQUIRE(raft_at(a)->applied_index == raft_at(b)->applied_index);
    const uint64_t hash = node_state_hash(node_at(a)->groups, group);
    REQUIRE(hash != 0 && hash == node_state_hash(node_at(b)->groups, group));
    raft_check(raft_at(a));
    raft_check(raft_at(b));
}

TEST(a_group_moves_to_a_node_that_had_no_replica_of_it_and_back)
{
    open_world(GROUPS);
    write_keys(0, 20);
    move_to(third);
    wait_until_retired(second);
    write_keys(20, 20);
    expect_equal_states(first, third);
    const raft_term term = raft_at(third)->hard.term;
    move_to(second);
    EXPECT(raft_at(second)->hard.term >= term);
    wait_until_retired(third);
    write_keys(40, 20);
    expect_equal_states(first, second);
    world_close(&world);
}

TEST(checksums_of_replicas_that_came_later_agree)
{
    open_world(GROUPS);
    for (node_id id = 1; id <= NODES; id++) {
        node_at(id)->ctx->options.checksum_every_ms = 100;
    }
    write_keys(0, 20);
    move_to(third);
    wait_until_retired(second);
    for (unsigned i = 0; i < 10; i++) {
        write_keys(20 + i, 1);
        world_run_for(&world, 200);
    }
    expect_equal_states(first, third);
    struct node_status status;
    node_status(node_at(first), &status);
    EXPECT(status.checksums > 0 && status.divergences == 0 && status.splits == 0);
    world_close(&world);
}

TEST(a_replica_that_is_started_again_is_bound_by_what_it_promised)
{
    open_world(GROUPS);
    write_keys(0, 20);
    const struct raft_hard_state hard = raft_at(second)->hard;
    const raft_index last = raft_at(second)->log.last_index;
    const raft_term last_term = raft_log_last_term(&raft_at(second)->log);
    move_to(third);
    wait_until_retired(second);
    world_cut(&world, third, second, true); /* Nobody tells it anything. */
    world_cut(&world, first, second, true);
    world_run_for(&world, 200); /* Until its rows are gone for good. */
    REQUIRE(lifecycle_ensure_replica(node_at(second)->control, group) == Q_OK);
    const struct raft *raft = raft_at(second);
    REQUIRE(replica_at(second) != NULL && raft->log.last_index == 0);
    EXPECT(raft->hard.term >= hard.term);
    EXPECT(raft->hard.term > hard.term || raft->hard.vote == hard.vote);
    EXPECT(raft->promised_term >= last_term && raft->promised_index >= last);
    const struct raft_configuration began = voters(first, second);
    EXPECT(raft_configuration_equal(&raft->configuration, &began));
    /* It is a voter by all it knows, and does not stand. */
    world_run_for(&world, 3000);
    EXPECT(raft_at(second)->role == RAFT_FOLLOWER && raft_at(second)->hard.term == hard.term);
    world_close(&world);
}

TEST(a_replica_that_a_leader_speaks_to_is_not_retired)
{
    open_world(GROUPS);
    retire_replica(node_at(second)->control, replica_at(second));
    world_run_for(&world, 5000);
    EXPECT(replica_at(second) != NULL);
    /* And stays when it is wanted again. */
    REQUIRE(lifecycle_ensure_replica(node_at(second)->control, group) == Q_OK);
    world_cut(&world, first, second, true);
    world_run_for(&world, 5000);
    EXPECT(replica_at(second) != NULL && node_at(second)->control->lifecycle->leaving_count == 0);
    world_close(&world);
}

/* By the map of its start the third node has no replica of the group: what a crash left is seen. */
TEST(whatever_a_crash_leaves_of_a_retirement_a_start_finishes_it)
{
    for (int when = 0; when < 3; when++) {
        open_world(GROUPS);
        write_keys(0, 20);
        move_to(third);
        const raft_index last = raft_at(third)->log.last_index;
        const raft_term last_term = raft_log_last_term(&raft_at(third)->log);
        const int err = world.places[third].engine->ops->flush(world.places[third].engine, true);
        REQUIRE(err == Q_OK);
        move_to(second);
        if (when > 0) {
            wait_until_retired(third);
        }
        if (when == 2) {
            world_run_for(&world, 100);
        }
        /* The rows were not deleted yet, or the log said so first. */
        world_crash(&world, third, 0);
        root_start(&world, third);
        EXPECT(rows_at(third) > 0 || when > 0);
        EXPECT((replica_at(third) != NULL) == (when == 0));
        wait_until_retired(third);
        world_crash(&world, third, 1000);
        root_start(&world, third);
        world_run_for(&world, 100);
        EXPECT(replica_at(third) == NULL && rows_at(third) == 0);
        REQUIRE(lifecycle_ensure_replica(node_at(third)->control, group) == Q_OK);
        REQUIRE(replica_at(third) != NULL);
        EXPECT(raft_at(third)->promised_term >= last_term);
        EXPECT(raft_at(third)->promised_index >= last);
        /* From now on it is there, also for a start. */
        world_run_for(&world, 100);
        world_crash(&world, third, 0);
        root_start(&world, third);
        EXPECT(replica_at(third) != NULL && raft_at(third)->promised_index >= last);
        world_close(&world);
    }
}

/* No row of the replica was persistent, which was taken for their deletion being so. An engine that
 * flushed the older batches then brought them back under the next replica. */
TEST(rows_that_were_never_flushed_do_not_come_back_after_a_retirement)
{
    open_world(1); /* Another group would move here, and its snapshot be flushed. */
    write_keys(0, 20);
    struct engine *engine = world.places[second].engine;
    const size_t with_rows = memory_engine_unflushed(engine);
    move_to(third);
    wait_until_retired(second);
    world_run_for(&world, 100);
    EXPECT(node_at(second)->control->lifecycle->unclean_count == 0);
    world_crash(&world, second, with_rows);
    EXPECT(rows_at(second) == 0);
    world_close(&world);
}

TEST(a_replica_that_comes_back_goes_on_after_a_restart)
{
    open_world(GROUPS);
    write_keys(0, 20);
    move_to(third);
    wait_until_retired(second);
    move_to(second);
    wait_until_retired(third);
    write_keys(20, 5);
    expect_equal_states(first, second);
    world_crash(&world, second, 0);
    root_start(&world, second);
    world_run_for(&world, 3000);
    write_keys(25, 5);
    expect_equal_states(first, second);
    EXPECT(raft_at(second)->promised_term == 0); /* Kept by what it holds now. */
    world_close(&world);
}

TEST(of_a_group_that_is_gone_nothing_is_left)
{
    open_world(GROUPS);
    write_keys(0, 20);
    REQUIRE(rows_at(second) > 0);
    retire_forget_group(node_at(second)->control, group);
    EXPECT(replica_at(second) == NULL);
    wait_until_retired(second);
    EXPECT(node_at(second)->control->lifecycle->retired_count == 0);
    world_close(&world);
}

static bool is_placed(const node_id *nodes, uint8_t count)
{
    struct cluster_members members = {.count = count};
    memcpy(members.nodes, nodes, count * sizeof *nodes);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), group);
    return !cluster_shard_is_moving(shard) && cluster_members_same(&shard->replicas, &members);
}

/* The members that its log names have handed the group on while it was away. */
TEST(who_comes_back_asks_those_who_have_the_group_now)
{
    world_prepare(&world, 5);
    world.options.replication = 3;
    root_open(&world);
    world_run_for(&world, 2000);
    group = GROUP_FIRST;
    const struct cluster_members old = cluster_map_shard(root_map(&world), group)->replicas;
    const node_id away = old.nodes[2];
    node_id now[3] = {away};
    for (node_id id = 1, i = 1; id <= 5; id++) {
        if (!cluster_members_have(&old, id)) {
            now[i++] = id;
        }
    }
    world_crash(&world, away, 0);
    const struct cluster_command command = root_target(&world, group, now, 3);
    REQUIRE(root_change(&world, now[1], &command) == Q_OK);
    for (int i = 0; i < 20000 && (!is_placed(now, 3) || replica_at(old.nodes[0]) != NULL ||
                                  replica_at(old.nodes[1]) != NULL);
         i++) {
        world_step(&world);
    }
    REQUIRE(is_placed(now, 3));
    root_start(&world, away);
    REQUIRE(!replica_at(away)->rollback_check.is_done);
    world_run_for(&world, 3000);
    EXPECT(replica_at(away)->rollback_check.is_done);
    expect_equal_states(away, now[1]);
    world_close(&world);
}
