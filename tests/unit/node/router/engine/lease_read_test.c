/* Reads by lease on whole nodes: what they cost, and nodes whose settings differ. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"

/* Longer than an election takes. */
#define LEASE_MS UINT64_C(2000)

static struct world world;
static node_id leader;

static const struct raft *raft_at(node_id id)
{
    return node_raft(world.places[id].node->groups, GROUP_FIRST);
}

static void set(node_id id, const char *value)
{
    struct answer answer = {0};
    answer_set(&world, id, &answer, "k", value);
    answer_wait(&world, &answer);
    REQUIRE(answer_starts(&answer, "OK"));
    answer_deinit(&answer);
}

static void open_with_lease(void)
{
    world_prepare(&world, 3);
    world.options.lease_ms = LEASE_MS;
    world.options.quiet_after_ms = 1;
    world.options.request_timeout_ms = 10000;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    leader = world_settle(&world);
    set(leader, "old");
}

static bool is_answered_at_once(enum op op)
{
    const struct bytes key = bytes_of_text("k");
    const struct request request = {.op = op, .args = &key, .arg_count = op == OP_GET};
    struct answer answer = {0};
    answer_ask(&world, leader, &answer, request, 0);
    const bool is_answered = answer.count == 1;
    REQUIRE(!is_answered || answer_starts(&answer, "old"));
    router_cancel(world.places[leader].node->router, &answer.request);
    answer_deinit(&answer);
    return is_answered;
}

TEST(steady_reads_are_all_answered_at_once_for_few_entries)
{
    open_with_lease();
    const raft_index before = raft_at(leader)->log.last_index;
    for (int i = 0; i < 100; i++) {
        EXPECT(is_answered_at_once(OP_GET));
        world_run_for(&world, LEASE_MS / 50);
    }
    EXPECT(world.places[leader].node->ctx->counters.lease_reads_total == 100);
    EXPECT(raft_at(leader)->log.last_index <= before + 5);
    EXPECT(!is_answered_at_once(OP_NOTHING));
    world_close(&world);
}

TEST(rare_reads_renew_nothing)
{
    open_with_lease();
    const raft_index before = raft_at(leader)->log.last_index;
    for (int i = 0; i < 3; i++) {
        world_run_for(&world, LEASE_MS);
        EXPECT(raft_at(leader)->quiet && !is_answered_at_once(OP_GET));
    }
    EXPECT(raft_at(leader)->log.last_index == before);
    world_close(&world);
}

TEST(a_read_waits_for_a_write_that_only_others_have_applied)
{
    open_with_lease();
    struct answer write = {0};
    struct answer read = {0};
    world.places[leader].disk_holds = true;
    answer_set(&world, leader, &write, "k", "new");
    world_run_for(&world, 20);
    REQUIRE(raft_at(leader)->commit_index > raft_at(leader)->applied_index);
    answer_get(&world, leader, &read, "k");
    world.places[leader].disk_holds = false;
    answer_wait(&world, &read);
    EXPECT(answer_starts(&read, "new") &&
           world.places[leader].node->ctx->counters.lease_reads_total == 1);
    answer_deinit(&write);
    answer_deinit(&read);
    world_close(&world);
}

TEST(nodes_that_restart_without_leases_wait_for_the_one_that_is_out)
{
    open_with_lease();
    const uint64_t expires_at_ms = raft_at(leader)->lease.expires_at_ms;
    REQUIRE(expires_at_ms > world.now_ms + LEASE_MS * 3 / 4);
    world.options.lease_ms = 0;
    for (node_id id = 1; id <= 3; id++) {
        if (id != leader) {
            world_cut(&world, leader, id, true);
            world_crash(&world, id, 0);
            world_start(&world, id);
        }
    }
    const node_id other = world_other(&world, leader, leader);
    set(other, "new");
    EXPECT(world.now_ms > expires_at_ms);
    world_run_for(&world, 20);
    EXPECT(raft_at(other)->configuration.lease_ms == 0);
    world_close(&world);
}
