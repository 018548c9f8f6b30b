/* Of two nodes one goes on without the other. It is interrupted at every call to its disk: each
 * time the next start finds one cluster or the other, whole, and nothing is missing.
 */
#include "base/err.h"
#include "compat/common/node/force_single_node.h"
#include "harness/fault_run.h"
#include "harness/fault_world.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"
#include "node/context/causal.h"
#include "node/control/health/local_status.h"

/* Of the interrupted ones so many are looked at by running the node. */
#define STRIDE 12

static struct fault_world f;
static node_id left; /* The one that has no vote on the cluster map. */
static uint64_t former_id;
static struct fault_files saved_disk;
static struct engine *saved_engine;

static struct world_place *place(void)
{
    return &f.world.places[left];
}

static void open_world(size_t count)
{
    fault_world_prepare(&f, count);
    f.world.options.goes_on_alone = true;
    fault_world_start_all(&f);
    fault_world_settle(&f);
}

/* Two nodes that are down after they have taken something. */
static void open_case(void)
{
    open_world(2);
    const struct cluster_map *map = node_map(f.world.places[1].node->ctx);
    left = map->root.replicas.nodes[0] == 1 ? 2 : 1;
    former_id = map->cluster_id;
    pledge_make_all_kinds(&f, 6);
    fault_world_run(&f, 1000);
    fault_world_power_cut(&f);
    fault_clone(&saved_disk, &f.disks[left]);
    saved_engine = memory_engine_branch(place()->engine);
}

static void close_case(void)
{
    fault_files_deinit(&saved_disk);
    saved_engine->ops->close(saved_engine);
    fault_world_close(&f);
}

static void restore(void)
{
    fault_files_deinit(&f.disks[left]);
    fault_clone(&f.disks[left], &saved_disk);
    place()->engine->ops->close(place()->engine);
    place()->engine = memory_engine_branch(saved_engine);
    fault_engine_init(&f.engines[left], place()->engine);
}

static int finish(void)
{
    const struct recover_disk disk = rescue_disk_of(place());
    char error[512] = "";
    const int err = force_single_node_finish(&disk, error, sizeof error);
    REQUIRE((err == Q_OK) || error[0] != '\0');
    return err;
}

/* As the server does it. */
static int go_on(void)
{
    struct recover_disk disk = rescue_disk_of(place());
    char error[512] = "";
    disk.engine = memory_engine_branch(place()->engine);
    const int err = force_single_node_decide(&disk, error, sizeof error);
    disk.engine->ops->close(disk.engine);
    return err == Q_OK ? finish() : err;
}

/* Returns whether the node that starts now is alone. */
static bool starts_alone(void)
{
    REQUIRE(finish() == Q_OK);
    fault_world_start(&f, left);
    const struct node *node = place()->node;
    const struct cluster_map *map = node_map(node->ctx);
    const bool is_alone = map->cluster_id != former_id;
    REQUIRE(node_cluster_id(node->ctx) == map->cluster_id &&
            map->node_count == (is_alone ? 1U : 2U));
    REQUIRE(((map->cluster_id ^ former_id) & CAUSAL_LINEAGE_BITS) == 0);
    REQUIRE(causal_descends_from(map->cluster_id, former_id) == is_alone);
    REQUIRE(!causal_descends_from(former_id, map->cluster_id));
    REQUIRE(node_former_cluster(node->control) == (is_alone ? former_id : 0));
    fault_world_kill(&f, left, 0);
    return is_alone;
}

TEST(a_power_failure_at_any_call_to_the_disk_leaves_one_cluster)
{
    struct prng prng;
    open_case();
    prng_init(&prng, 22);
    uint64_t call = 0;
    uint64_t undecided = 0;
    bool is_interrupted = true;
    while (is_interrupted) {
        call++;
        restore();
        f.disks[left].crash_at = call;
        const int err = go_on();
        is_interrupted = f.disks[left].is_dead;
        EXPECT(is_interrupted || err == Q_OK);
        const enum fault_crash_mode mode = (enum fault_crash_mode)(call % FAULT_MODES);
        fault_crash(&f.disks[left], is_interrupted ? mode : FAULT_LOSE_ALL, &prng);
        memory_engine_crash(place()->engine, prng_below(&prng, 3));
        const bool is_alone = starts_alone();
        EXPECT(is_alone || is_interrupted);
        undecided += !is_alone;
        if (is_alone && (!is_interrupted || fault_run_takes(call, STRIDE))) {
            fault_world_start(&f, left);
            fault_world_run(&f, 3000);
            pledges_check(&f);
            fault_world_kill(&f, left, 0);
        }
    }
    print_message("# interrupted at %llu calls, %llu before it was decided\n",
                  (unsigned long long)call - 1, (unsigned long long)undecided);
    EXPECT(call > 30 && undecided > 0 && undecided < call / 2);
    close_case();
}

TEST(only_who_is_left_of_two_without_the_one_vote_may_do_it)
{
    open_world(2);
    const node_id voter = node_map(f.world.places[1].node->ctx)->root.replicas.nodes[0];
    const node_id other = voter == 1 ? 2 : 1;
    EXPECT(node_can_force_single(f.world.places[other].node->ctx, voter));
    EXPECT(!node_can_force_single(f.world.places[voter].node->ctx, other));
    EXPECT(!node_can_force_single(f.world.places[other].node->ctx, other));
    f.world.places[other].node->ctx->options.goes_on_alone = false;
    EXPECT(!node_can_force_single(f.world.places[other].node->ctx, voter));
    fault_world_close(&f);
    open_world(3);
    for (node_id id = 2; id <= 3; id++) {
        EXPECT(!node_can_force_single(f.world.places[1].node->ctx, id));
    }
    fault_world_close(&f);
}
