/* A node that was removed while it was cut off hands its leaderless writes over when it returns. */
#include "base/err.h"
#include "base/min_max.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/context/whole_file.h"
#include "node/control/map/handover.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/map_group.h"
#include "node/control/map/private.h"
#include "node/control/state.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/private.h"

#define PATIENCE_MS 30000
#define WAIT_MS     40000

static node_id leaver;
static node_id other;

static void tweak(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->resume_alone = true;
    options->dead_after_ms = 1000;
    options->removed_wait_ms = WAIT_MS;
}

static int64_t run_integer(node_id at, enum op op, const char *key, const char *word)
{
    const struct reply_item *item = loose_run(at, op, LEVEL_ONE, key, word);
    REQUIRE(item->kind == REPLY_INTEGER);
    return item->integer;
}

static void ask(node_id at, struct request request)
{
    request.level = LEVEL_ONE;
    request.keyspace = loose;
    answer_ask(&world, at, &answer, request, 1000);
    root_run_for(&world, 200);
    REQUIRE(answer.count == 1 && answer.item.kind != REPLY_ERROR);
}

static int64_t increment(node_id at, const char *key)
{
    const struct bytes name = bytes_of_text(key);
    ask(at, (struct request){.op = OP_INCRBY, .a = 1, .args = &name, .arg_count = 1});
    return answer.item.integer;
}

static void set_expiring(node_id at, const char *key, int64_t ms)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("expiring")};
    ask(at, (struct request){
                .op = OP_SET, .flags = REQUEST_EXPIRES, .a = ms, .args = args, .arg_count = 2});
}

/* With `has_crdts` the strings are CRDT values too, because each has replaced a set. */
static void begin(bool has_crdts)
{
    loose_open_tweaked(4, 2, tweak);
    world.dials = true;
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    leaver = shard->replicas.nodes[0];
    other = shard->replicas.nodes[1];
    world.places[leaver].may_fail = true;
    static const char *const KEYS[] = {"k", "dropped", "replaced", "deleted", "expiring"};
    for (size_t i = 0; has_crdts && i < sizeof KEYS / sizeof KEYS[0]; i++) {
        REQUIRE(run_integer(other, OP_SADD, KEYS[i], "member") == 1);
        loose_set(other, LEVEL_ALL, KEYS[i], "shared");
    }
    loose_set(other, LEVEL_ALL, "k", "shared");
    loose_set(other, LEVEL_ALL, "dropped", "shared");
    if (has_crdts) {
        REQUIRE(run_integer(other, OP_SADD, "set", "shared") == 1);
        REQUIRE(increment(leaver, "count") == 1);
    }
    loose_settle();
    loose_cut_off(leaver, true);
    loose_set(leaver, LEVEL_ONE, "k", "unique");
    root_run_for(&world, 2000);
}

static void begin_removal(node_id id)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE,
                                            .made_for =
                                                cluster_map_node(root_map(&world), id)->changed,
                                            .node = {.id = id, .state = CLUSTER_NODE_REMOVING}};
    REQUIRE(root_change(&world, other, &command) == Q_OK);
}

static void remove_leaver(void)
{
    begin_removal(leaver);
    for (int i = 0; i < PATIENCE_MS && cluster_map_node_load(root_map(&world), leaver) > 0; i++) {
        root_step(&world);
    }
    REQUIRE(cluster_map_awaited(root_map(&world), loose_node(leaver)->ctx->identity.nonce) != NULL);
}

/* Afterwards the vectors' floor covers the leaver's writes. */
static void reshard(void)
{
    root_run_for(&world, 1000);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), loose);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.shard_count = 2;
    REQUIRE(root_change(&world, other, &command) == Q_OK);
    for (int i = 0;
         i < PATIENCE_MS && cluster_map_keyspace(root_map(&world), loose)->next_count > 0; i++) {
        root_step(&world);
    }
    REQUIRE(cluster_map_keyspace(root_map(&world), loose)->shard_count == 2);
    root_run_for(&world, 1000);
}

static void return_and_stop(void)
{
    const size_t awaited_before = root_map(&world)->awaited_count;
    loose_cut_off(leaver, false);
    for (int i = 0; i < PATIENCE_MS && loose_node(leaver)->ctx->failure == Q_OK; i++) {
        root_step(&world);
    }
    REQUIRE(loose_node(leaver)->ctx->failure == Q_EGONE);
    world_crash(&world, leaver, 0);
    root_run_for(&world, 2000);
    REQUIRE(root_map(&world)->awaited_count == minus_u64(awaited_before, 1));
}

static struct handover_files files_of(node_id id)
{
    struct handover_files found;
    REQUIRE(handover_file_list(world.places[id].files, &found) == Q_OK);
    return found;
}

static uint64_t count_tombstones(void)
{
    uint64_t count = 0;
    for (node_id id = 1; id <= world.count; id++) {
        struct leaderless_summary summary = {0};
        if (id != leaver) {
            node_leaderless_summary(loose_node(id)->leaderless, &summary);
        }
        count += summary.forgettable;
    }
    return count;
}

static void merge_by_stamps(bool has_crdts)
{
    begin(has_crdts);
    loose_set(leaver, LEVEL_ONE, "replaced", "early");
    loose_set(leaver, LEVEL_ONE, "deleted", "early");
    REQUIRE(run_integer(leaver, OP_DEL, "dropped", NULL) == 1);
    remove_leaver();
    loose_set(other, LEVEL_ALL, "replaced", "late");
    loose_set(other, LEVEL_ALL, "deleted", "late");
    REQUIRE(run_integer(other, OP_DEL, "deleted", NULL) == 1);
    reshard();
    root_run_for(&world, 5000);
    REQUIRE(count_tombstones() > 0);
    return_and_stop();
    REQUIRE(loose_holds(other, LEVEL_ALL, "k", "unique"));
    REQUIRE(loose_holds(other, LEVEL_ALL, "replaced", "late"));
    REQUIRE(loose_holds(other, LEVEL_ALL, "deleted", NULL));
    REQUIRE(loose_holds(other, LEVEL_ALL, "dropped", NULL));
    REQUIRE(files_of(leaver).newest == 0);
    root_run_for(&world, 3000);
}

TEST(its_plain_values_merge_by_their_stamps_after_a_reshard)
{
    merge_by_stamps(false);
    EXPECT(count_tombstones() == 0);
    loose_close();
}

TEST(its_strings_beside_crdts_merge_by_their_stamps_after_a_reshard)
{
    merge_by_stamps(true);
    EXPECT(count_tombstones() == 0);
    loose_close();
}

TEST(its_members_and_increments_merge_after_a_reshard)
{
    begin(true);
    EXPECT(run_integer(leaver, OP_SADD, "set", "unique") == 1);
    EXPECT(run_integer(leaver, OP_SADD, "set", "removed") == 1);
    EXPECT(run_integer(leaver, OP_SREM, "set", "shared") == 1);
    EXPECT(increment(leaver, "count") == 2);
    EXPECT(increment(leaver, "new count") == 1);
    remove_leaver();
    EXPECT(run_integer(other, OP_SADD, "set", "removed") == 1);
    EXPECT(run_integer(other, OP_SREM, "set", "removed") == 1);
    EXPECT(increment(other, "count") == 2);
    reshard();
    return_and_stop();
    for (node_id at = 1; at <= world.count; at++) {
        if (at != leaver) {
            EXPECT(run_integer(at, OP_SCARD, "set", NULL) == 1);
            EXPECT(run_integer(at, OP_SISMEMBER, "set", "unique") == 1);
            EXPECT(loose_holds(at, LEVEL_ONE, "count", "3"));
            EXPECT(loose_holds(at, LEVEL_ONE, "new count", "1"));
        }
    }
    loose_close();
}

/* Both nodes are cut off, and the first to return has missed the second one's last writes. */
TEST(the_later_writes_of_a_node_that_returns_second_win)
{
    loose_open_tweaked(5, 3, tweak);
    world.dials = true;
    const struct cluster_members replicas =
        cluster_map_shard(root_map(&world), loose_shard())->replicas;
    const node_id first = replicas.nodes[0];
    const node_id second = replicas.nodes[1];
    other = replicas.nodes[2];
    world.places[first].may_fail = world.places[second].may_fail = true;
    loose_settle();
    loose_cut_off(first, true);
    loose_cut_off(second, true);
    world_cut(&world, first, second, false);
    REQUIRE(run_integer(second, OP_SADD, "set", "removed") == 1);
    REQUIRE(run_integer(second, OP_SADD, "set", "kept") == 1);
    REQUIRE(increment(second, "count") == 1 && increment(second, "deleted count") == 1);
    root_run_for(&world, 500);
    REQUIRE(run_integer(first, OP_SCARD, "set", NULL) == 2);
    loose_cut_off(first, true);
    REQUIRE(run_integer(second, OP_SREM, "set", "removed") == 1);
    REQUIRE(increment(second, "count") == 2);
    REQUIRE(run_integer(second, OP_DEL, "deleted count", NULL) == 1);
    root_run_for(&world, 2000);
    begin_removal(second);
    leaver = first;
    remove_leaver();
    root_run_for(&world, 3000);
    reshard();
    return_and_stop();
    EXPECT(run_integer(other, OP_SCARD, "set", NULL) == 2);
    leaver = second;
    return_and_stop();
    EXPECT(run_integer(other, OP_SCARD, "set", NULL) == 1);
    EXPECT(loose_holds(other, LEVEL_ALL, "count", "2"));
    EXPECT(loose_holds(other, LEVEL_ALL, "deleted count", NULL));
    loose_close();
}

/* As after a node has run alone with a clock that was an hour ahead. */
static void raise_stamps(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        struct leaderless_shards *shards = loose_node(id)->leaderless;
        median_clock_raise_stamps(&shards->clock, shards->ctx->now_ms,
                                  leaderless_clock_now_ms(shards) + 3600000);
    }
    root_run_for(&world, 1000);
}

TEST(its_expiring_values_survive_while_timestamps_are_ahead_of_their_expiry)
{
    for (int has_crdts = 0; has_crdts < 2; has_crdts++) {
        begin(has_crdts);
        set_expiring(leaver, "expiring", 30000);
        set_expiring(leaver, "replaced", 30000);
        remove_leaver();
        loose_set(other, LEVEL_ALL, "replaced", "late");
        raise_stamps();
        reshard();
        return_and_stop();
        EXPECT(loose_holds(other, LEVEL_ALL, "expiring", "expiring"));
        EXPECT(loose_holds(other, LEVEL_ALL, "replaced", "late"));
        root_run_for(&world, 30000);
        EXPECT(loose_holds(other, LEVEL_ALL, "expiring", NULL));
        loose_close();
    }
}

TEST(the_writes_of_a_node_that_ran_alone_with_a_fast_clock_are_handed_over)
{
    begin(false);
    struct leaderless_shards *shards = loose_node(leaver)->leaderless;
    median_clock_raise_stamps(&shards->clock, shards->ctx->now_ms,
                              leaderless_clock_now_ms(shards) + 3600000);
    loose_set(leaver, LEVEL_ONE, "k", "ahead");
    remove_leaver();
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "ahead"));
    loose_set(other, LEVEL_ALL, "k", "later");
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "later"));
    loose_close();
}

TEST(a_late_node_sets_its_writes_aside_and_any_member_can_merge_them)
{
    begin(true);
    remove_leaver();
    root_run_for(&world, WAIT_MS + 2000);
    EXPECT(root_map(&world)->awaited_count == 0);
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "shared"));
    REQUIRE(files_of(leaver).aside_count == 1);

    char name[HANDOVER_NAME_SIZE];
    struct buf contents = {0};
    handover_file_name(files_of(leaver).newest, "", name);
    REQUIRE(whole_file_read(world.places[leaver].files, name, UINT32_MAX, &contents) == Q_OK);
    struct files *files = world.places[other].files;
    REQUIRE(whole_file_replace(files, HANDOVER_PREFIX "1" HANDOVER_PENDING, "new",
                               buf_bytes(&contents)) == Q_OK);
    handover_start(loose_node(other)->control);
    root_run_for(&world, 3000);
    EXPECT(files_of(other).aside_count == 1 && loose_holds(other, LEVEL_ALL, "k", "shared"));

    REQUIRE(files->rename(files->context, HANDOVER_PREFIX "1",
                          HANDOVER_PREFIX "1" HANDOVER_FORCED) == Q_OK);
    handover_start(loose_node(other)->control);
    root_run_for(&world, 3000);
    EXPECT(files_of(other).newest == 0 && loose_holds(other, LEVEL_ALL, "k", "unique"));

    contents.data[contents.end - 1] ^= 1;
    REQUIRE(whole_file_replace(files, HANDOVER_PREFIX "2" HANDOVER_FORCED, "new",
                               buf_bytes(&contents)) == Q_OK);
    handover_start(loose_node(other)->control);
    root_run_for(&world, 1000);
    EXPECT(files_of(other).aside_count == 1);
    buf_deinit(&contents);
    loose_close();
}

static void restart_all_but_leaver(void)
{
    for (node_id id = 1; id <= world.count; id++) {
        if (id != leaver) {
            world_crash(&world, id, 0);
            root_start(&world, id);
        }
    }
}

TEST(wall_clocks_that_step_forward_end_no_wait)
{
    begin(false);
    remove_leaver();
    root_run_for(&world, 2000);
    for (node_id id = 1; id <= world.count; id++) {
        world.places[id].wall_ahead_ms = INT64_C(10) * WAIT_MS;
    }
    root_run_for(&world, 5000);
    EXPECT(root_map(&world)->awaited_count == 1);
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "unique"));
    loose_close();
}

TEST(a_sender_whose_wall_clock_steps_forward_keeps_offering_its_file)
{
    begin(false);
    remove_leaver();
    loose_cut_off(leaver, false);
    for (int i = 0; i < PATIENCE_MS && !handover_is_pending(loose_node(leaver)->control); i++) {
        root_step(&world);
    }
    loose_cut_off(leaver, true);
    world.places[leaver].wall_ahead_ms = INT64_C(10) * WAIT_MS;
    root_run_for(&world, 2000);
    REQUIRE(files_of(leaver).sendable_count == 1);
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "unique"));
    loose_close();
}

TEST(a_wait_goes_on_where_it_was_after_all_members_restart)
{
    begin(false);
    remove_leaver();
    root_run_for(&world, 3 * WAIT_MS / 4);
    restart_all_but_leaver();
    root_run_for(&world, WAIT_MS / 8);
    EXPECT(root_map(&world)->awaited_count == 1);
    root_run_for(&world, WAIT_MS / 2);
    EXPECT(root_map(&world)->awaited_count == 0);
    loose_close();
}

/* As after 16 replacements, all later than the leaver's write, while the stable time stood still.
 */
static hlc_time add_departed_origins(void)
{
    struct leaderless_replica *replica =
        groups_leaderless(loose_node(other)->groups, loose_shard());
    loose_set(other, LEVEL_ONE, "later", "value");
    struct vector departed = {0};
    for (origin_id origin = 100; origin < 116; origin++) {
        REQUIRE(vector_add(&departed, (struct dot){replica->shards->newest, origin}));
    }
    leaderless_log_jump(replica, &departed);
    root_run_for(&world, 1000);
    return departed.entries[0].hlc;
}

TEST(a_move_raises_no_floor_over_the_writes_of_a_lost_replica_that_may_return)
{
    begin(false);
    const hlc_time departure = add_departed_origins();
    begin_removal(leaver);
    root_run_for(&world, 10000);
    EXPECT(groups_leaderless(loose_node(other)->groups, loose_shard())->core.applied.floor <
           departure);
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "unique"));
    loose_close();
}

TEST(that_move_ends_if_the_operator_awaits_nobody)
{
    begin(false);
    (void)add_departed_origins();
    begin_removal(leaver);
    root_run_for(&world, 10000);
    EXPECT(cluster_map_node(root_map(&world), leaver) != NULL);
    for (node_id id = 1; id <= world.count; id++) {
        loose_node(id)->ctx->options.removed_wait_ms = 0;
    }
    root_run_for(&world, 10000);
    EXPECT(cluster_map_node(root_map(&world), leaver) == NULL);
    loose_close();
}

static const struct cluster_shard *shard_now(void)
{
    return cluster_map_shard(root_map(&world), loose_shard());
}

static void move_to(node_id id)
{
    const struct cluster_command command = root_target(&world, loose_shard(), &id, 1);
    REQUIRE(root_change(&world, other, &command) == Q_OK);
}

static void give_up_lost(const struct world_place *place, struct node_options *options)
{
    tweak(place, options);
    options->gives_up_lost = true;
}

static void await_nobody(const struct world_place *place, struct node_options *options)
{
    give_up_lost(place, options);
    options->removed_wait_ms = 0;
}

/* Node 2, `other`, writes "k" as the only replica. */
static void begin_on_other(void (*options)(const struct world_place *, struct node_options *))
{
    loose_open_tweaked(5, 1, options);
    world.dials = true;
    other = 2;
    leaver = 5;
    world.places[leaver].may_fail = true;
    move_to(other);
    loose_settle();
    loose_set(other, LEVEL_ALL, "k", "earlier");
}

/* The shard then moves to node 5, `leaver`, which is cut off. */
static void strand_only_replica(void)
{
    begin_on_other(give_up_lost);
    move_to(leaver);
    loose_settle();
    root_run_for(&world, 200);
    REQUIRE(shard_now()->replicas.nodes[0] == leaver);
    loose_cut_off(leaver, true);
    root_run_for(&world, 3000);
}

static bool has_state(node_id id, group_id group)
{
    const struct leaderless_replica *replica = groups_leaderless(loose_node(id)->groups, group);
    return replica != NULL && leaderless_has_state(replica);
}

static void restart_on_other(void)
{
    const group_id group = loose_shard();
    move_to(other);
    begin_removal(leaver);
    for (int i = 0; i < PATIENCE_MS && !has_state(other, group); i++) {
        root_step(&world);
    }
    REQUIRE(has_state(other, group));
}

/* The lost replica returns before the fill ends, or just after that. At first it reaches only the
 * new replica, whose node may have restarted. */
static void meet_lost_replica(bool is_in_fill, bool restarts)
{
    restart_on_other();
    for (int i = 0; i < PATIENCE_MS && !is_in_fill && shard_now()->replicas.nodes[0] != other;
         i++) {
        root_step(&world);
    }
    loose_cut_off(other, true);
    world_cut(&world, other, leaver, false);
    if (restarts) {
        world_crash(&world, other, 0);
        root_start(&world, other);
    }
    root_run_for(&world, restarts ? 100 : 700);
    REQUIRE(is_in_fill == (shard_now()->replicas.nodes[0] == leaver));
    loose_cut_off(other, false);
    loose_cut_off(leaver, false);
}

/* Returns whether "k" is back. */
static bool survives_return(bool is_in_fill, bool restarts)
{
    strand_only_replica();
    meet_lost_replica(is_in_fill, restarts);
    for (int i = 0; i < PATIENCE_MS && loose_node(leaver)->ctx->failure == Q_OK; i++) {
        root_step(&world);
    }
    REQUIRE(loose_node(leaver)->ctx->failure == Q_EGONE);
    world_crash(&world, leaver, 0);
    const bool survives = loose_holds(other, LEVEL_ALL, "k", "earlier");
    loose_close();
    return survives;
}

TEST(a_lost_replica_that_returns_in_the_fill_of_a_former_one_hands_over_its_writes)
{
    EXPECT(survives_return(true, false));
}

TEST(a_lost_replica_that_returns_after_the_fill_of_a_former_one_hands_over_its_writes)
{
    EXPECT(survives_return(false, false));
}

TEST(a_lost_replica_that_returns_while_the_former_one_restarts_hands_over_its_writes)
{
    EXPECT(survives_return(true, true));
}

/* Like strand_only_replica, but the leaver gets a write in the stream of `other`. It misses the end
 * of the move, and so keeps that origin. */
static void strand_with_streamed_write(void)
{
    begin_on_other(await_nobody);
    const node_id both[] = {other, leaver};
    const struct cluster_command add = root_target(&world, loose_shard(), both, 2);
    REQUIRE(root_change(&world, other, &add) == Q_OK);
    loose_settle();
    loose_set(other, LEVEL_ALL, "k", "streamed");
    loose_cut_off(leaver, true);
    move_to(leaver);
    for (int i = 0; i < 2; i++) {
        const struct cluster_command placed = {.kind = CLUSTER_COMMAND_PLACED,
                                               .made_for = shard_now()->changed,
                                               .group = shard_now()->group,
                                               .epoch = shard_now()->epoch,
                                               .members = shard_now()->target};
        REQUIRE(root_change(&world, other, &placed) == Q_OK);
    }
    root_run_for(&world, 3000);
}

TEST(earlier_writes_on_a_lost_replica_prove_no_rollback_of_the_node_that_started_empty)
{
    for (int restarts = 0; restarts <= 1; restarts++) {
        strand_with_streamed_write();
        world.places[other].may_fail = true;
        meet_lost_replica(true, restarts);
        root_run_for(&world, 3000);
        EXPECT(loose_node(other)->ctx->failure == Q_OK);
        loose_close();
    }
}

/* Node 3 begins a replica that it cannot fill, and node 4 misses its time in the target. */
TEST(leavers_without_a_state_or_a_replica_do_not_block_the_restart_of_a_lost_shard)
{
    strand_only_replica();
    move_to(3);
    root_run_for(&world, 100);
    loose_cut_off(4, true);
    move_to(4);
    move_to(other);
    loose_cut_off(4, false);
    loose_cut_off(leaver, true);
    EXPECT(shard_now()->abandoned.count == 2);
    restart_on_other();
    loose_close();
}

/* Returns whether the leaver stops while the shard is down. Its map gives its address to a member
 * that has the shard's only replica, or none. */
static bool frees_address(bool has_only_replica)
{
    begin(false);
    for (node_id id = 1; id <= world.count; id++) {
        loose_node(id)->ctx->options.removed_wait_ms = 100 * WAIT_MS;
    }
    remove_leaver();
    root_run_for(&world, 2000);
    const group_id group = loose_shard();
    const struct cluster_members replicas = shard_now()->replicas;
    struct node *node = loose_node(leaver);
    loose_cut_off(leaver, false);
    for (size_t i = 0; i < replicas.count; i++) {
        world_cut(&world, leaver, replicas.nodes[i], true);
    }
    for (int i = 0; i < PATIENCE_MS && !node->ctx->is_leaving; i++) {
        root_step(&world);
    }
    REQUIRE(node->ctx->is_leaving);
    struct cluster_map *map = node->control->metadata->last_map;
    struct cluster_node *member = &map->nodes[cluster_map_node(map, other) - map->nodes];
    REQUIRE(cluster_address_set(&member->peer, bytes_of_text(node->ctx->options.self)) == Q_OK);
    if (has_only_replica) {
        map->shards[cluster_map_shard(map, group) - map->shards].replicas =
            (struct cluster_members){1, {other}};
    }
    for (int i = 0; i < 4 * PATIENCE_MS && handover_is_pending(node->control); i++) {
        root_step(&world);
    }
    const bool frees = files_of(leaver).aside_count == 1;
    loose_close();
    return frees;
}

TEST(writes_that_nobody_takes_are_set_aside_only_if_a_shard_needs_the_address)
{
    EXPECT(frees_address(true));
    EXPECT(!frees_address(false));
}

/* The node's first news is that its removal was cancelled after it had lost its replica. */
TEST(a_member_saves_a_dropped_replica_and_goes_on)
{
    begin(true);
    remove_leaver();
    REQUIRE(cluster_map_node(root_map(&world), leaver) != NULL);
    struct view *view = &loose_node(leaver)->ctx->view;
    view_take(view, root_map(&world));
    view->map->nodes[leaver - 1].state = CLUSTER_NODE_NORMAL;
    map_group_has_newer_map(loose_node(leaver)->control);
    REQUIRE(loose_node(leaver)->ctx->failure == Q_OK && files_of(leaver).sendable_count == 1);
    world_crash(&world, leaver, 0);
    root_start(&world, leaver);
    return_and_stop();
    EXPECT(loose_holds(other, LEVEL_ALL, "k", "unique"));
    loose_close();
}

TEST(random_messages_are_read_back_and_truncated_ones_refused)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        const struct handover_offer offer = {
            .sender = {"n:1"},
            .number = prng_next(&prng),
            .source = {prng_next(&prng), prng_next(&prng), prng_next(&prng), round % 2 == 0},
            .is_forced = round % 3 == 0,
            .is_last = round % 5 == 0,
            .goal = {prng_next(&prng), prng_next(&prng)}};
        const struct handover_answer reply = {
            .number = offer.number,
            .verdict = (enum handover_verdict)prng_between(&prng, 1, HANDOVER_COMPLETE),
            .goal = offer.goal,
            .next = round % 2 == 0 ? offer.sender : (struct cluster_address){{0}},
            .taken = bytes_of("\1\0\1", prng_below(&prng, 4))};
        struct buf bytes = {0};
        struct buf again = {0};
        struct handover_offer offer_back;
        struct handover_answer reply_back;
        handover_offer_write(&bytes, &offer);
        struct reader r = reader_of(buf_bytes(&bytes));
        REQUIRE(handover_offer_read(&r, &offer_back));
        handover_offer_write(&again, &offer_back);
        r = reader_of(bytes_of(bytes.data, prng_below(&prng, buf_size(&bytes))));
        EXPECT(!handover_offer_read(&r, &offer_back));
        EXPECT(bytes_equal(buf_bytes(&bytes), buf_bytes(&again)));
        buf_clear(&bytes);
        buf_clear(&again);
        handover_answer_write(&bytes, &reply);
        r = reader_of(buf_bytes(&bytes));
        REQUIRE(handover_answer_read(&r, &reply_back));
        handover_answer_write(&again, &reply_back);
        r = reader_of(bytes_of(bytes.data, prng_below(&prng, buf_size(&bytes))));
        EXPECT(!handover_answer_read(&r, &reply_back));
        EXPECT(bytes_equal(buf_bytes(&bytes), buf_bytes(&again)));
        buf_deinit(&bytes);
        buf_deinit(&again);
    }
}
