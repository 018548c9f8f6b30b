/* node/offline/failover: four nodes with four replicas of a shard. Nodes 1 and 2 survive, and
 * nodes 3 and 4 are the zone west. Without --span-zones the cluster map has three voters, of which
 * west has one, so only the shard loses its majority. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"
#include "harness/root_world.h"
#include "node/control/map/removal.h"
#include "node/groups/groups.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/offline/failover/coordinator.h"
#include "node/offline/failover/survivor.h"
#include "node/raft/replica.h"

#include <stdio.h>

#define NO_LIMIT 1000
#define NEWCOMER 5 /* A place in east that only one test starts. */

static struct world world;
static struct zone_failover *failover;
static uint64_t attempts;
/* The command reaches the nodes from the first to the last. */
static node_id first_reached;
static node_id last_reached;
static node_id missed; /* One between them that the command does not reach. */

static struct node *node_at(node_id place)
{
    return world.places[place].node;
}

static void set_zone(const struct world_place *place, struct node_options *options)
{
    (void)snprintf(options->zone, sizeof options->zone,
                   place->id <= 2 || place->id == NEWCOMER ? "east" : "west");
    if (place->id == NEWCOMER) {
        options->address_count = 0;
        options->contact_count = 1;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
    }
}

static bool set(node_id at, const char *key)
{
    struct answer answer = {0};
    for (int tries = 0; tries < 3 && (tries == 0 || answer.item.kind == REPLY_ERROR); tries++) {
        answer_set(&world, at, &answer, key, key);
        answer_wait(&world, &answer);
    }
    const bool is_acknowledged = answer.item.kind != REPLY_ERROR;
    answer_deinit(&answer);
    return is_acknowledged;
}

static bool has(node_id at, const char *key)
{
    struct answer answer = {0};
    answer_get(&world, at, &answer, key);
    answer_wait(&world, &answer);
    const bool is_there = answer_starts(&answer, key);
    answer_deinit(&answer);
    return is_there;
}

static void cut_zones(bool is_cut)
{
    for (node_id east = 1; east <= 2; east++) {
        world_cut(&world, east, 3, is_cut);
        world_cut(&world, east, 4, is_cut);
    }
}

static void reach(node_id first, node_id last)
{
    first_reached = first;
    last_reached = last;
    missed = NODE_NONE;
}

static void open_zones(uint32_t lease_ms)
{
    reach(1, 2);
    world_prepare(&world, NEWCOMER);
    world.listed = 4;
    world.dials = true;
    world.tweak = set_zone;
    world.options.shard_count = 1;
    world.options.replication = 4;
    world.options.lease_ms = lease_ms;
    for (node_id id = 1; id <= 4; id++) {
        world.places[id].may_fail = true;
        world_start(&world, id);
    }
    (void)world_settle(&world);
    world_run_for(&world, 4000);
    /* Of the survivors, only node 2 has this write. */
    world_cut(&world, 1, 2, true);
    world_cut(&world, 1, 3, true);
    world_cut(&world, 1, 4, true);
    REQUIRE(set(3, "last"));
    cut_zones(true);
    world_cut(&world, 1, 2, false);
}

static void close_zones(void)
{
    failover_free(failover);
    failover = NULL;
    world_close(&world);
}

static void start(node_id id)
{
    char error[512] = "";
    const struct recover_disk disk = rescue_disk_of(&world.places[id]);
    REQUIRE(failover_finish(&disk, error, sizeof error) == Q_OK);
    world_start(&world, id);
}

static int send_order(node_id id)
{
    char error[512] = "";
    const int err = failover_obey(node_at(id), buf_bytes(&failover->order), error, sizeof error);
    if (node_restarts_for_failover(node_at(id)->ctx)) {
        world_crash(&world, id, 0);
        start(id);
    }
    return err;
}

static void begin(bool cancels)
{
    failover_free(failover);
    failover = failover_new(
        &(struct failover_options){.zone = {"west"}, .attempt = ++attempts, .cancels = cancels});
}

/* Returns FAILOVER_SEND if the command is interrupted, after `order_count` orders. */
static enum failover_step proceed(size_t order_count)
{
    for (;;) {
        for (node_id id = first_reached; id <= last_reached; id++) {
            struct buf report = {0};
            if (node_at(id) != NULL && id != missed) {
                failover_report(node_at(id), &report);
                REQUIRE(failover_add_report(failover, buf_bytes(&report), ""));
            }
            buf_deinit(&report);
        }
        const enum failover_step step = failover_decide(failover, world.now_ms);
        if (step == FAILOVER_DONE || step == FAILOVER_REFUSED) {
            return step;
        }
        for (size_t i = 0; step == FAILOVER_SEND && i < failover->recipient_count; i++) {
            if (order_count-- == 0) {
                return step;
            }
            REQUIRE(send_order(failover->recipients[i]) == Q_OK);
        }
        world_run_for(&world, 100);
    }
}

static enum failover_step run(bool cancels, size_t order_count)
{
    begin(cancels);
    return proceed(order_count);
}

TEST(a_command_that_is_interrupted_after_any_order_can_be_repeated)
{
    for (size_t order_count = 0; order_count < 4; order_count++) {
        open_zones(0);
        REQUIRE(run(false, order_count) == FAILOVER_SEND);
        REQUIRE(run(false, NO_LIMIT) == FAILOVER_DONE);
        EXPECT(failover->proof.is_lossless && failover->was_planned == (order_count == 3));
        EXPECT(set(1, "new") && has(1, "last") && has(2, "new"));
        close_zones();
    }
}

TEST(stopped_survivors_acknowledge_nothing_when_the_link_heals)
{
    open_zones(0);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    cut_zones(false);
    EXPECT(!set(3, "old") && !set(1, "old"));
    REQUIRE(run(false, NO_LIMIT) == FAILOVER_DONE);
    world_run_for(&world, 3000);
    for (node_id id = 3; id <= 4; id++) {
        struct removal removal;
        EXPECT(node_at(id)->ctx->failure == Q_EGONE &&
               removal_is_pending(world.places[id].files, &removal) && removal.rejoins);
    }
    close_zones();
}

TEST(with_a_majority_again_it_is_refused_and_can_be_cancelled)
{
    open_zones(0);
    REQUIRE(run(false, 1) == FAILOVER_SEND);
    cut_zones(false);
    REQUIRE(set(3, "old"));
    EXPECT(run(false, NO_LIMIT) == FAILOVER_REFUSED &&
           strstr(failover->text, "has its majority") != NULL);
    REQUIRE(run(true, NO_LIMIT) == FAILOVER_DONE);
    EXPECT(set(1, "new") && has(1, "old"));
    close_zones();
}

TEST(the_plan_of_a_cancelled_attempt_is_refused_even_by_a_node_that_is_stopped_again)
{
    open_zones(0);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    struct zone_failover *paused = failover;
    failover = NULL;
    REQUIRE(run(true, NO_LIMIT) == FAILOVER_DONE);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    failover_free(failover);
    failover = paused;
    EXPECT(send_order(1) == Q_EINVAL && proceed(NO_LIMIT) == FAILOVER_REFUSED);
    close_zones();
}

TEST(nothing_is_cancelled_while_the_first_survivor_may_have_applied_the_plan)
{
    open_zones(0);
    REQUIRE(run(false, 3) == FAILOVER_SEND);
    world_crash(&world, 1, 0);
    EXPECT(run(true, NO_LIMIT) == FAILOVER_REFUSED && run(false, NO_LIMIT) == FAILOVER_REFUSED);
    EXPECT(strstr(failover->text, "node 1 does not answer") != NULL &&
           node_at(2)->ctx->is_stopped_for_failover);
    start(1);
    EXPECT(run(true, NO_LIMIT) == FAILOVER_REFUSED && run(false, NO_LIMIT) == FAILOVER_DONE);
    close_zones();
}

TEST(survivors_that_could_not_check_each_other_for_a_rollback_prove_nothing)
{
    open_zones(0);
    world_cut(&world, 1, 2, true);
    world_crash(&world, 2, 0);
    start(2);
    EXPECT(run(false, NO_LIMIT) == FAILOVER_REFUSED && failover->is_at_risk);
    EXPECT(!node_at(1)->ctx->is_stopped_for_failover && !node_at(2)->ctx->is_stopped_for_failover);
    close_zones();
}

TEST(a_survivor_remembers_its_peers_starts_through_the_restarts_of_a_failover)
{
    open_zones(0);
    const struct identity old = node_at(2)->ctx->identity;
    cut_zones(false);
    world_crash(&world, 2, 0);
    start(2);
    world_run_for(&world, 3000);
    cut_zones(true);
    world_crash(&world, 2, 0);
    EXPECT(run(false, NO_LIMIT) == FAILOVER_REFUSED && failover->is_at_risk);
    REQUIRE(identity_store(world.places[2].files, &old) == Q_OK);
    start(2);
    world_run_for(&world, 1000);
    EXPECT(node_at(2)->ctx->failure == Q_ESTALE);
    close_zones();
}

TEST(no_plan_is_made_before_the_leases_of_the_lost_zone_are_over)
{
    open_zones(RAFT_LEASE_MS_MAX);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    EXPECT(failover->has_plan &&
           world.now_ms >= node_at(2)->ctx->started_at_ms + RAFT_LEASE_MS_MAX);
    close_zones();
}

TEST(the_restarts_of_a_refused_command_do_not_hide_an_old_copy)
{
    open_zones(0);
    const struct identity old = node_at(2)->ctx->identity;
    cut_zones(false);
    world_crash(&world, 2, 0);
    start(2);
    world_run_for(&world, 3000);
    cut_zones(true);
    world_cut(&world, 1, 2, true);
    world_crash(&world, 2, 0);
    REQUIRE(identity_store(world.places[2].files, &old) == Q_OK);
    start(2);
    reach(2, 2);
    EXPECT(run(false, NO_LIMIT) == FAILOVER_REFUSED && failover->is_at_risk);
    world_cut(&world, 1, 2, false);
    world_run_for(&world, 1000);
    EXPECT(node_at(2)->ctx->failure == Q_ESTALE);
    close_zones();
}

TEST(a_survivor_that_an_earlier_attempt_lacked_must_answer_the_rollback_check_too)
{
    for (int is_cut = 0; is_cut < 2; is_cut++) {
        open_zones(0);
        world_cut(&world, 1, 2, true);
        world_crash(&world, 2, 0);
        start(2);
        reach(2, 2);
        REQUIRE(run(false, 1) == FAILOVER_SEND);
        reach(1, 2);
        world_cut(&world, 1, 2, is_cut);
        EXPECT(run(false, NO_LIMIT) == (is_cut ? FAILOVER_REFUSED : FAILOVER_DONE));
        EXPECT(failover->has_plan && failover->proof.is_lossless == !is_cut);
        close_zones();
    }
}

TEST(a_survey_applies_no_entry_to_the_nodes_own_state)
{
    open_zones(0);
    REQUIRE(run(false, 1) == FAILOVER_SEND);
    world_crash(&world, 1, 0);
    start(1);
    const struct replica *root = groups_replica(node_at(1)->groups, CLUSTER_GROUP_ROOT);
    const raft_index applied = root->machine.meta.applied_index;
    REQUIRE(applied < root->raft.log.last_index && run(false, 2) == FAILOVER_SEND);
    EXPECT(failover->has_plan && root->machine.meta.applied_index == applied);
    close_zones();
}

TEST(a_command_that_lacks_the_first_survivor_of_another_cannot_take_over)
{
    open_zones(0);
    world_cut(&world, 1, 2, true);
    reach(2, 2);
    REQUIRE(run(false, 0) == FAILOVER_SEND);
    struct zone_failover *paused = failover;
    failover = NULL;
    reach(1, 2);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    failover_free(failover);
    failover = paused;
    EXPECT(send_order(2) == Q_EINVAL);

    failover->attempt.kind = FAILOVER_CANCEL;
    failover->attempt.attempt = attempts;
    buf_clear(&failover->order);
    failover_order_write(&failover->attempt, &failover->order);
    EXPECT(send_order(2) == Q_EINVAL && node_at(2)->ctx->is_stopped_for_failover);
    close_zones();
}

static enum failover_step run_with_loss(const char *zone)
{
    struct failover_options options = {.attempt = ++attempts, .allows_loss = true};
    REQUIRE(cluster_name_set(&options.zone, bytes_of_text(zone)) == Q_OK);
    failover_free(failover);
    failover = failover_new(&options);
    return proceed(NO_LIMIT);
}

TEST(a_recovery_in_the_lost_zone_does_not_break_up_a_half_applied_plan)
{
    open_zones(0);
    REQUIRE(run(false, 3) == FAILOVER_SEND);
    reach(3, 4);
    REQUIRE(run_with_loss("east") == FAILOVER_DONE);
    cut_zones(false);
    world_run_for(&world, 3000);
    REQUIRE(node_at(2)->ctx->failure == Q_OK);
    reach(1, 2);
    EXPECT(run(false, NO_LIMIT) == FAILOVER_DONE && set(1, "new") && has(1, "last"));
    close_zones();
}

TEST(a_stopped_node_that_its_own_zone_has_left_behind_rejoins)
{
    open_zones(0);
    REQUIRE(run(false, 2) == FAILOVER_SEND);
    world_crash(&world, 1, 0);
    REQUIRE(run_with_loss("west") == FAILOVER_DONE);
    start(1);
    world_run_for(&world, 3000);
    EXPECT(node_at(1)->ctx->failure == Q_EGONE);
    close_zones();
}

static bool has_filled_successor(node_id at)
{
    bool has = false;
    for (size_t i = 0; i < node_leaderless_count(node_at(at)->leaderless); i++) {
        struct leaderless_status status;
        node_leaderless_status(node_at(at)->leaderless, i, &status);
        has |= status.filled != 0;
    }
    return has;
}

/* Reshards a new leaderless keyspace until a new shard on node 3 has all writes under the seal. */
static void reshard_until_filled(void)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 1)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = 4;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 2000);
    command.kind = CLUSTER_COMMAND_RESHARD;
    command.keyspace = *cluster_map_keyspace_by_number(root_map(&world), 1);
    command.made_for = command.keyspace.changed;
    command.keyspace.shard_count = 2;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    for (int ms = 0; !has_filled_successor(3); ms++) {
        REQUIRE(ms < 20000);
        world_step(&world);
    }
}

TEST(a_failover_with_loss_does_not_choose_between_the_shards_of_a_sealed_reshard)
{
    open_zones(0);
    cut_zones(false);
    world_run_for(&world, 4000);
    reshard_until_filled();
    cut_zones(true);
    world_run_for(&world, 100);
    reach(3, 4);
    EXPECT(run_with_loss("east") == FAILOVER_REFUSED);
    EXPECT(strstr(failover->text, "recover plan --reshard") != NULL);
    EXPECT(!node_at(3)->ctx->is_stopped_for_failover && !node_at(4)->ctx->is_stopped_for_failover);
    close_zones();
}

static void add_cell(const struct world_place *place, struct node_options *options)
{
    set_zone(place, options);
    if (place->id == 5) {
        (void)snprintf(options->zone, sizeof options->zone, "east");
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7002");
        options->contact_count = 1;
        options->address_count = 0;
        options->first_cell = node_at(2)->ctx->identity.nonce;
    }
}

/* Node 5 is a further cell in the process of node 2. The zone west is down. */
static void open_cells(void)
{
    reach(1, 5);
    world_prepare(&world, 5);
    world.listed = 4;
    world.dials = true;
    world.tweak = add_cell;
    world.options.shard_count = 1;
    world.options.replication = 4;
    for (node_id id = 1; id <= 5; id++) {
        world.places[id].may_fail = true;
        world_start(&world, id);
        world_run_for(&world, id >= 4 ? 4000 : 0);
    }
    REQUIRE(set(5, "last"));
    world_crash(&world, 3, 0);
    world_crash(&world, 4, 0);
}

TEST(a_repeated_command_leaves_no_stopped_cell_of_a_survivors_process_behind)
{
    for (node_id cell = 2; cell <= 5; cell += 3) {
        open_cells();
        REQUIRE(run(false, 3) == FAILOVER_SEND);
        missed = cell;
        EXPECT(run_with_loss("west") == FAILOVER_REFUSED);
        EXPECT(strstr(failover->text, "is running, but does not answer") != NULL);
        missed = NODE_NONE;
        EXPECT(run(false, NO_LIMIT) == FAILOVER_DONE && has(5, "last"));
        close_zones();
    }
}

TEST(a_first_cell_that_nobody_hears_is_not_left_behind_by_its_further_cell)
{
    open_cells();
    world_cut(&world, 2, 1, true);
    world_cut(&world, 2, 5, true);
    missed = 2;
    EXPECT(run_with_loss("west") == FAILOVER_REFUSED);
    EXPECT(strstr(failover->text, "node 2 is running") != NULL);
    close_zones();
}

TEST(a_further_cell_that_was_given_up_does_not_prevent_a_failover)
{
    open_cells();
    world_crash(&world, 5, 0);
    EXPECT(run_with_loss("west") == FAILOVER_DONE);
    close_zones();
}

TEST(a_node_whose_invitation_was_lost_with_the_zone_is_told_to_start_over)
{
    open_zones(0);
    cut_zones(false);
    world.places[NEWCOMER].may_fail = true;
    world_start(&world, NEWCOMER);
    for (int i = 0; i < 20000 && node_at(1)->ctx->view.map->node_count < NEWCOMER; i++) {
        world_step(&world);
    }
    world_crash(&world, NEWCOMER, 0);
    REQUIRE(node_at(1)->ctx->view.map->node_count == NEWCOMER);
    world_run_for(&world, 1000);
    cut_zones(true);
    REQUIRE(run(false, NO_LIMIT) == FAILOVER_DONE);
    start(NEWCOMER);
    REQUIRE(!node_at(NEWCOMER)->ctx->booted);
    world_run_for(&world, 3000);
    struct removal removal;
    EXPECT(node_at(NEWCOMER)->ctx->failure == Q_EGONE &&
           removal_is_pending(world.places[NEWCOMER].files, &removal) && removal.rejoins &&
           !removal.keeps_data);
    close_zones();
}
