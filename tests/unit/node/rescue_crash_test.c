/* A recovery is interrupted at every one of its calls to the disk and to the engine. Each time the
 * directory is as before, or no node starts on it; and applying the same plan again ends well.
 */
#include "base/err.h"
#include "harness/fault_run.h"
#include "harness/fault_world.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"

#include <string.h>

#define VICTIM 1
/* Of the interrupted recoveries so many are looked at by running the node. */
#define STRIDE 12

static struct fault_world f;
static struct rescue_case rescue;
/* The victim as it was before the recovery. */
static struct fault_files saved_disk;
static struct engine *saved_engine;

/* Three nodes, of which one is left, with the plan for it. */
static void open_case(bool has_small_log)
{
    fault_world_prepare(&f, 3);
    if (has_small_log) {
        fault_world_small_log(&f.world.options);
    }
    fault_world_start_all(&f);
    fault_world_settle(&f);
    pledge_make_all_kinds(&f, 6);
    fault_world_run(&f, 1000);
    fault_world_power_cut(&f);
    const node_id left[] = {VICTIM};
    rescue_case_open(&rescue, &f.world, left, 1);
    fault_clone(&saved_disk, &f.disks[VICTIM]);
    saved_engine = memory_engine_branch(f.world.places[VICTIM].engine);
}

static void close_case(void)
{
    rescue_case_close(&rescue);
    fault_files_deinit(&saved_disk);
    saved_engine->ops->close(saved_engine);
    fault_world_close(&f);
}

static void restore(void)
{
    struct world_place *place = &f.world.places[VICTIM];
    fault_files_deinit(&f.disks[VICTIM]);
    fault_clone(&f.disks[VICTIM], &saved_disk);
    place->engine->ops->close(place->engine);
    place->engine = memory_engine_branch(saved_engine);
    fault_engine_init(&f.engines[VICTIM], place->engine);
}

static int apply(void)
{
    const struct recover_disk disk = rescue_disk_of(&f.world.places[VICTIM]);
    char error[512] = "";
    const int err = recover_apply(&disk, &rescue.plan, error, sizeof error);
    REQUIRE((err == Q_OK) == (error[0] == '\0'));
    return err;
}

/* A node that starts now belongs to the one cluster or to the other, whole; or it is refused. */
static void expect_whole_or_refused(void)
{
    char error[512] = "";
    const struct node *const *node = (const struct node *const *)&f.world.places[VICTIM].node;
    if (world_try_start(&f.world, VICTIM, error, sizeof error) != Q_OK) {
        REQUIRE(strstr(error, "run quorate recover apply again") != NULL);
        return;
    }
    const uint64_t cluster = node_cluster_id((*node)->ctx);
    REQUIRE(cluster == rescue.plan.former_id || cluster == rescue.plan.map->cluster_id);
    REQUIRE(node_map((*node)->ctx)->cluster_id == cluster);
    for (size_t i = 0; i < node_group_count((*node)->groups); i++) {
        const struct raft *raft = node_raft((*node)->groups, node_group_at((*node)->groups, i));
        REQUIRE((raft->configuration.voter_count == 1) == (cluster != rescue.plan.former_id));
    }
    fault_world_kill(&f, VICTIM, 0);
}

static void expect_pledges(void)
{
    fault_world_start(&f, VICTIM);
    fault_world_settle(&f);
    fault_world_run(&f, 500);
    pledges_check(&f);
    fault_world_kill(&f, VICTIM, 0);
}

static void interrupt_at_each_file_call(bool has_small_log)
{
    open_case(has_small_log);
    struct prng prng;
    prng_init(&prng, 21);
    uint64_t call = 0;
    bool is_interrupted = true;
    while (is_interrupted) {
        call++;
        restore();
        f.disks[VICTIM].crash_at = call;
        const int err = apply();
        is_interrupted = f.disks[VICTIM].is_dead;
        REQUIRE(err != Q_OK || !is_interrupted || call > 1);
        const enum fault_crash_mode mode = (enum fault_crash_mode)(call % FAULT_MODES);
        fault_crash(&f.disks[VICTIM], is_interrupted ? mode : FAULT_LOSE_ALL, &prng);
        memory_engine_crash(f.world.places[VICTIM].engine, prng_below(&prng, 3));
        expect_whole_or_refused();
        REQUIRE(apply() == Q_OK);
        REQUIRE(apply() == Q_OK);
        if (!is_interrupted || fault_run_takes(call, STRIDE)) {
            expect_pledges();
        }
    }
    print_message("# interrupted at %llu calls\n", (unsigned long long)call - 1);
    REQUIRE(call > 30);
    close_case();
}

TEST(a_power_failure_at_any_call_to_the_disk_is_survived)
{
    (void)state_;
    interrupt_at_each_file_call(false);
}

TEST(so_it_is_with_a_log_of_several_segments)
{
    (void)state_;
    interrupt_at_each_file_call(true);
}

TEST(a_failure_of_any_call_to_the_engine_is_survived)
{
    open_case(false);
    uint64_t call = 0;
    uint64_t failures = 0;
    bool is_reached = true;
    while (is_reached) {
        call++;
        restore();
        f.engines[VICTIM].fail_at = call;
        f.engines[VICTIM].fail_err = Q_EIO;
        const int err = apply();
        is_reached = f.engines[VICTIM].operations >= call;
        failures += err != Q_OK;
        f.engines[VICTIM].fail_at = 0;
        memory_engine_crash(f.world.places[VICTIM].engine, call % 3);
        expect_whole_or_refused();
        EXPECT(apply() == Q_OK);
        if (fault_run_takes(call, STRIDE)) {
            expect_pledges();
        }
    }
    print_message("# failed %llu times\n", (unsigned long long)failures);
    EXPECT(failures > 3);
    close_case();
}
