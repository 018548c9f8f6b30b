/* base/resources/disk_allowance: how the share follows the log's sync times. */
#include "base/resources/disk_allowance.h"
#include "harness/test.h"

struct scene {
    struct disk_allowance allowance;
    uint64_t now_ms;
};

/* Syncs back to back for `for_ms`, and returns the share. */
static unsigned sync_for(struct scene *scene, uint64_t for_ms, uint64_t each_ms)
{
    for (const uint64_t end_ms = scene->now_ms + for_ms; scene->now_ms < end_ms;) {
        scene->now_ms += each_ms;
        disk_allowance_note_sync(&scene->allowance, scene->now_ms, each_ms * 1000);
    }
    return disk_allowance_percent(&scene->allowance, scene->now_ms);
}

TEST(a_disk_with_steady_syncs_is_not_limited_however_slow_it_is)
{
    for (uint64_t each_ms = 1; each_ms <= 1000; each_ms *= 10) {
        struct scene scene = {0};
        EXPECT(sync_for(&scene, 3000, each_ms) == 100);
    }
}

TEST(a_stray_slow_sync_changes_nothing)
{
    struct scene scene = {0};
    EXPECT(sync_for(&scene, 1000, 1) == 100);
    EXPECT(sync_for(&scene, 30, 30) == 100);
    EXPECT(sync_for(&scene, 200, 1) == 100);
}

TEST(slow_syncs_halve_the_share_down_to_its_minimum_and_it_recovers_with_or_without_syncs)
{
    struct scene scene = {0};
    EXPECT(sync_for(&scene, 1000, 1) == 100);
    EXPECT(sync_for(&scene, 200, 50) == 50);
    EXPECT(sync_for(&scene, 2000, 50) == DISK_ALLOWANCE_PERCENT_MIN);
    EXPECT(disk_allowance_percent(&scene.allowance, scene.now_ms + 4000) == 100);
    EXPECT(sync_for(&scene, 2000, 1) == 60);
    EXPECT(sync_for(&scene, 2000, 1) == 100);
}

TEST(the_share_stays_low_only_while_resting_makes_syncs_faster)
{
    struct scene scene = {0};
    for (int i = 0; i < 1000; i++) {
        (void)sync_for(&scene, 100, 1);
        EXPECT(sync_for(&scene, 100, 50) <= 50);
    }
    EXPECT(sync_for(&scene, 20000, 50) == 100);
}

TEST(work_and_rest_add_up_to_the_share)
{
    EXPECT(disk_allowance_rest(100, 300) == 0);
    EXPECT(disk_allowance_rest(20, 300) == 1200);
}
