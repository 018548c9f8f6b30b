/* core/leaderless/lifecycle/replica_life: reshards, empty restarts and rollbacks, which the search
 * in replica_life_search_test.c does not model. */
#include "core/leaderless/lifecycle/replica_life.h"
#include "harness/test.h"

static struct leaderless core;
static struct cluster_shard shard;
static struct life_view view;
static struct replica_life life;

/* Node 1 of the replicas {1,2}, with both streams up to the time 10. */
static void begin(bool has_state)
{
    leaderless_init(&core, 1);
    core.self = 1;
    shard = (struct cluster_shard){.changed = 1, .replicas = {2, {1, 2}}, .target = {2, {1, 2}}};
    view = (struct life_view){
        .core = &core, .shard = &shard, .holders = {.map_version = 1, .count = 2}};
    for (node_id id = 1; id <= 2; id++) {
        REQUIRE(leaderless_add_origin(&core, id, 10) != NULL);
        view.holders.members[id - 1] =
            (struct holder){.node = id, .origin = id, .is_now = true, .is_live = true};
    }
    leaderless_set_peers(&core, &view.holders, 1);
    replica_life_init(&life, has_state, false, 0);
}

static struct life_effects step(struct life_event event)
{
    const struct life_effects effects = replica_life_step(&life, &view, &event);
    leaderless_check(&core);
    replica_life_check(&life, &core, &shard);
    return effects;
}

/* Node 2 reports that it is done, with those times of origins 1 and 2. */
static struct life_effects report(uint64_t map_version, hlc_time first, hlc_time second)
{
    const struct leaderless_message message = {
        .map_version = map_version,
        .is_done = true,
        .applied = {.count = 2, .entries = {{first, 1}, {second, 2}}}};
    return step((struct life_event){.kind = LIFE_REPORTED, .peer = 2, .report = &message});
}

TEST(a_successor_fetches_from_no_peer_and_takes_over_once)
{
    begin(false);
    view.is_successor = true;
    EXPECT(replica_life_must_fetch(&life, &view, NULL) == 0);
    EXPECT(step((struct life_event){.kind = LIFE_FILLED, .seal = 5}).saves && life.filled == 5);
    const struct life_event resharded = {.kind = LIFE_RESHARDED, .time = 70};
    const struct life_effects effects = step(resharded);
    EXPECT(effects.logs_floor && effects.floor == 70 && !step(resharded).logs_floor);
    EXPECT(life.phase == LIFE_ACTIVATING && !replica_life_may_purge(&life, &view));
    step((struct life_event){.kind = LIFE_VECTOR_ADOPTED});
    EXPECT(life.phase == LIFE_ACTIVE && replica_life_may_purge(&life, &view));
}

TEST(a_sealed_replica_has_all_writes_once_it_covers_every_end_under_that_seal)
{
    begin(true);
    EXPECT(!replica_life_is_done(&life, &core, true, true));
    step((struct life_event){.kind = LIFE_SEAL_CHANGED, .seal = 5});
    EXPECT(replica_life_is_done(&life, &core, true, true));
    EXPECT(!replica_life_is_done(&life, &core, false, true));
    report(4, 10, 10);
    report(5, 10, 20);
    EXPECT(!replica_life_has_all_writes(&life, &core, &view.holders));
    leaderless_jump(&core, &(struct vector){.count = 1, .entries = {{20, 2}}});
    EXPECT(replica_life_has_all_writes(&life, &core, &view.holders));
    step((struct life_event){.kind = LIFE_SEAL_CHANGED, .seal = 7});
    EXPECT(!replica_life_has_all_writes(&life, &core, &view.holders));
}

TEST(a_shard_restarts_empty_only_if_all_replicas_are_lost_and_that_is_allowed)
{
    begin(false);
    shard.replicas = (struct cluster_members){1, {2}};
    const struct life_event idle = {.kind = LIFE_CAN_FETCH, .peer = NODE_NONE};
    view.gives_up_lost = true;
    EXPECT(!step(idle).logs_floor);
    view.gives_up_lost = false;
    view.lost = 1U << 1;
    EXPECT(!step(idle).logs_floor);
    view.gives_up_lost = true;
    EXPECT(step(idle).is_data_lost && life.phase == LIFE_ACTIVATING);
    EXPECT(!step(idle).logs_floor);
}

static bool proves_rollback(hlc_time written)
{
    const struct leaderless_message message = {
        .map_version = 1, .written = written, .applied = {.count = 1, .entries = {{10, 2}}}};
    return step((struct life_event){.kind = LIFE_REPORTED, .peer = 2, .report = &message})
        .is_rolled_back;
}

TEST(only_writes_from_after_an_empty_restart_prove_a_rollback)
{
    begin(false);
    shard.replicas = (struct cluster_members){1, {2}};
    view.lost = 1U << 1;
    view.gives_up_lost = true;
    REQUIRE(step((struct life_event){.kind = LIFE_CAN_FETCH, .peer = NODE_NONE}).is_data_lost);
    step((struct life_event){.kind = LIFE_VECTOR_ADOPTED});
    life.start.earlier_until = 20;
    EXPECT(!proves_rollback(20) && proves_rollback(21));
    life.rollback = rollback_baseline(&core);
    EXPECT(!proves_rollback(20) && proves_rollback(21));
}

/* Node 3 is the lost replica, and node 2 is leaving. */
static struct life_effects restart_after_report(struct vector applied)
{
    static struct move_step move;
    begin(false);
    shard.replicas = (struct cluster_members){1, {3}};
    shard.target = (struct cluster_members){1, {1}};
    shard.abandoned = (struct cluster_members){1, {2}};
    view.holders.members[0].is_now = view.holders.members[1].is_now = false;
    view.holders.members[view.holders.count++] =
        (struct holder){.node = 3, .origin = 3, .is_now = true};
    view.lost = 1U << 2;
    view.gives_up_lost = view.awaits_lost = true;
    move = (struct move_step){.version = 1};
    life.move = &move;
    const struct life_event idle = {.kind = LIFE_CAN_FETCH, .peer = NODE_NONE};
    for (int i = 0; i < 100; i++) {
        const struct life_effects waiting = step(idle);
        REQUIRE(!waiting.logs_floor && waiting.fetch_from == NODE_NONE);
    }
    const struct leaderless_message message = {.map_version = 1, .applied = applied};
    step((struct life_event){.kind = LIFE_REPORTED, .peer = 2, .report = &message});
    return step(idle);
}

TEST(a_lost_shard_restarts_from_a_leaving_replica_if_that_has_a_state)
{
    const struct life_effects effects =
        restart_after_report((struct vector){.count = 1, .entries = {{10, 1}}});
    EXPECT(effects.fetch_from == 2 && !effects.is_data_lost);
    EXPECT(restart_after_report((struct vector){0}).is_data_lost);
}

TEST(the_replicas_that_a_restart_passes_over_are_remembered_until_the_fill_ends)
{
    const struct life_event tick = {.kind = LIFE_TICK};
    const struct cluster_members *nodes = &life.start.passed_over;
    (void)restart_after_report((struct vector){0});
    view.lost = 0;
    *life.move = (struct move_step){.version = ++shard.changed};
    EXPECT(!step(tick).saves && nodes->count == 1 && nodes->nodes[0] == 3);
    shard.replicas = shard.target;
    EXPECT(step(tick).saves && nodes->count == 0);
}

TEST(a_lost_shard_restarts_although_new_replicas_without_a_state_send_no_report)
{
    const struct life_event idle = {.kind = LIFE_CAN_FETCH, .peer = NODE_NONE};
    (void)restart_after_report((struct vector){.count = 1, .entries = {{10, 1}}});
    life.move->count = 0;
    view.holders.members[1].is_next = true;
    EXPECT(step(idle).is_data_lost);
}

TEST(a_listed_replica_without_a_state_does_not_wait_for_itself)
{
    begin(false);
    const struct life_event idle = {.kind = LIFE_CAN_FETCH, .peer = NODE_NONE};
    view.gives_up_lost = true;
    EXPECT(!step(idle).is_data_lost);
    view.lost = 1U << 1;
    EXPECT(step(idle).is_data_lost);
}

TEST(a_rollback_is_found_even_after_new_heartbeats)
{
    begin(true);
    life.rollback = rollback_baseline(&core);
    EXPECT(!report(1, 10, 10).is_rolled_back && report(1, 11, 10).is_rolled_back);
    view.first_stamp = 30;
    leaderless_heartbeat(&core, 30);
    EXPECT(!report(1, 30, 10).is_rolled_back && report(1, 29, 10).is_rolled_back);
}

TEST(a_fetched_vector_with_an_own_heartbeat_leaves_no_write_pending)
{
    begin(true);
    static struct origin_operation ring[2];
    REQUIRE(origin_stream_grow(leaderless_stream(&core, 1), ring, 2) == NULL);
    leaderless_write(&core, &(struct origin_operation){.hlc = 20});
    EXPECT(!leaderless_has_applied_own(&core));
    leaderless_applied(&core, (struct dot){20, 1});
    leaderless_heartbeat(&core, 30);
    leaderless_jump(&core, &(struct vector){.count = 1, .entries = {{30, 1}}});
    step((struct life_event){.kind = LIFE_VECTOR_ADOPTED});
    EXPECT(leaderless_own(&core)->logged == 30 && leaderless_has_applied_own(&core));
}

TEST(a_scan_that_began_before_a_loss_does_not_count_for_the_resync)
{
    begin(true);
    const struct life_event fetched = {.kind = LIFE_FETCHED, .peer = 2};
    const struct life_event idle = {.kind = LIFE_CAN_FETCH, .peer = 2};
    EXPECT(step((struct life_event){.kind = LIFE_PEER_LOST}).saves);
    step(fetched);
    EXPECT(step(idle).fetch_from == 2 && !replica_life_may_purge(&life, &view));
    step(fetched);
    EXPECT(step(idle).saves && replica_life_may_purge(&life, &view));
}

/* Node 2 may have writes after the time 10, and may return before a move replaces it. */
TEST(a_floor_passes_no_silent_replica_unless_its_directory_is_lost)
{
    begin(true);
    struct move_step move = {.version = 1, .count = 1, .has_goal = true};
    move.reports[0] = (struct move_report){
        .node = 1, .map_version = 1, .applied = {.count = 2, .entries = {{50, 1}, {10, 2}}}};
    view.lost = 1U << 1;
    EXPECT(move_step_shared_time(&move, &view) == 10);
    view.wiped = 1U << 1;
    EXPECT(move_step_shared_time(&move, &view) == 50);
}
