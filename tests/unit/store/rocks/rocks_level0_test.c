/* store/rocks/rocks_level0: plans, the backlog, and the memory of a compaction. */
#include "base/prng.h"
#include "harness/test.h"
#include "store/rocks/rocks_level0.h"

#define MIB ((uint64_t)1024 * 1024)
#define GIB (1024 * MIB)

/* A letter for the backlog of each count of files up to 60, if each has `mib`. */
static bool has_backlogs(enum level0_policy policy, uint64_t mib, const char *wanted)
{
    const struct level0_size trigger = rocks_level0_default_plan(policy).trigger;
    char text[61] = {0};
    for (uint64_t i = 0; i < strlen(wanted); i++) {
        const struct level0_size level = {.files = i + 1, .mib = (i + 1) * mib};
        text[i] = ".LBF"[rocks_level0_backlog(level, trigger, 0)];
    }
    return strcmp(text, wanted) == 0;
}

TEST(the_backlog_grows_with_the_files_and_their_size_beyond_the_trigger)
{
    EXPECT(has_backlogs(LEVEL0_PROMPT, 1, "....LLBBBBBBBBBBBBBF"));
    EXPECT(has_backlogs(LEVEL0_BATCHED, 1, "............LLBBBBBF"));
    EXPECT(has_backlogs(LEVEL0_BATCHED, 32, "........LBBF"));
    EXPECT(has_backlogs(LEVEL0_DEFERRED, 1,
                        "......................................LLLLLLBBBBBBBBBBBBBBBF"));
    EXPECT(has_backlogs(LEVEL0_DEFERRED, 32, ".........................LLBBBBF"));
}

static void note_rows(struct level0_history *history, uint64_t largest_row)
{
    rocks_level0_note_file(history, (struct level0_file){.size = 1, .largest_row = largest_row});
}

TEST(level_0_is_crowded_by_the_largest_rows_of_its_own_files_once_a_compaction_is_due)
{
    static const uint64_t LIMITS[] = {0, 10, 60, 121};
    static const char *const WANTED[] = {"........", "...CCCCC", ".....CCC", "........"};
    struct level0_history history;
    for (size_t m = 0; m < 4; m++) {
        history = (struct level0_history){.row_bytes_max = LIMITS[m]};
        note_rows(&history, 1000); /* It has been compacted. */
        for (size_t i = 0; i < 8; i++) {
            note_rows(&history, 10);
            EXPECT(rocks_level0_is_crowded(&history, i + 1) == (WANTED[m][i] == 'C'));
        }
        EXPECT(rocks_level0_compaction_bytes(&history, 8) == 80 + 8 * 16 * 1024 + 2 * MIB);
        EXPECT(rocks_level0_may_batch(&history) == (LIMITS[m] == 0));
    }
    for (size_t i = 8; i < 12; i++) {
        EXPECT(!rocks_level0_may_batch(&history));
        note_rows(&history, 10);
    }
    EXPECT(rocks_level0_may_batch(&history));
}

TEST(a_file_that_was_merged_within_level_0_has_the_largest_row_of_its_inputs)
{
    struct level0_history history = {0};
    static const uint64_t ROWS[] = {9000, 700, 10, 20, 30, 40};
    for (size_t i = 0; i < 6; i++) {
        rocks_level0_note_file(&history, (struct level0_file){100 + i, ROWS[i]});
    }
    const uint64_t overhead = rocks_level0_compaction_bytes(&history, 2) - 70;
    /* The first file had left level 0 before. The last one was flushed during the compaction. */
    struct level0_history moved_down = history;
    EXPECT(rocks_level0_note_compaction(&moved_down, 5, (uint64_t[]){105, 104}, 2) == 2);
    EXPECT(rocks_level0_compaction_bytes(&moved_down, 2) == overhead + 40 + 30);
    EXPECT(rocks_level0_note_compaction(&history, 5, (uint64_t[]){105, 333}, 2) == 1);
    EXPECT(rocks_level0_compaction_bytes(&history, 2) == overhead + 40 + 700);
}

struct scene {
    struct level0_history history;
    struct rocks_layout layout;
    struct reclaim_order order;
};

static void add_flush(struct scene *scene, uint64_t size)
{
    rocks_level0_note_file(&scene->history, (struct level0_file){size, 1000});
    scene->layout.level0.files++;
    scene->layout.level0.size += size;
    scene->layout.unmerged += size;
    scene->layout.size += size;
    scene->order.need = scene->layout.size < GIB ? scene->layout.size : GIB;
    scene->order.reserve = scene->order.need + 32 * MIB;
}

static struct scene scene_of(uint64_t data, uint64_t flush_size)
{
    struct scene scene = {
        .layout = {.size = data},
        .order = {.may_batch = true, .may_defer = true, .free = 100 * GIB, .need_max = GIB}};
    add_flush(&scene, flush_size);
    return scene;
}

static struct level0_plan plan_of(const struct scene *scene)
{
    return rocks_level0_plan(&scene->history, scene->layout, scene->order);
}

/* The flushes that level 0 collects for a merge; 0 if merges are not deferred. */
static uint64_t flushes_of_merge(uint64_t data, uint64_t flush_size)
{
    struct scene scene = scene_of(data, flush_size);
    while (plan_of(&scene).policy == LEVEL0_DEFERRED) {
        if (rocks_level0_is_merge_due(plan_of(&scene), scene.layout)) {
            return scene.layout.level0.files;
        }
        add_flush(&scene, flush_size);
    }
    return 0;
}

TEST(a_merge_is_due_at_the_size_of_the_data_within_the_limits_of_files_and_reserve)
{
    EXPECT(flushes_of_merge(640 * MIB, 32 * MIB) == 20);
    EXPECT(flushes_of_merge(64 * MIB, 32 * MIB) == 4);
    EXPECT(flushes_of_merge(640 * MIB, 8 * MIB) == 36);
    EXPECT(flushes_of_merge(2304 * MIB, 32 * MIB) == 24);
    EXPECT(flushes_of_merge(2305 * MIB, 32 * MIB) == 0);
    EXPECT(flushes_of_merge(640 * MIB, 4 * MIB) == 0);
}

TEST(merges_are_deferred_only_with_permission_room_and_memory)
{
    const struct scene base = scene_of(600 * MIB, 30 * MIB);
    struct scene scene = base;
    /* Level 0 is full at 800 MiB. The output of its merge may then have 1400 MiB. */
    scene.order.free = (1056 + 770 + 1400) * MIB;
    EXPECT(plan_of(&scene).policy == LEVEL0_DEFERRED);
    scene.order.free--;
    EXPECT(plan_of(&scene).policy == LEVEL0_BATCHED);
    scene.order.reserve = 0; /* The fallback needs its space all the same. */
    scene.order.free = (1024 + 770 + 1400) * MIB - 1;
    EXPECT(plan_of(&scene).policy == LEVEL0_BATCHED);

    scene = base;
    scene.order.may_defer = false;
    EXPECT(plan_of(&scene).policy == LEVEL0_BATCHED);
    scene.order.may_batch = false;
    EXPECT(plan_of(&scene).policy == LEVEL0_PROMPT);

    scene = base;
    scene.layout.unmerged += 400 * MIB; /* Left by a fallback. */
    scene.layout.size += 400 * MIB;
    EXPECT(plan_of(&scene).policy == LEVEL0_BATCHED);

    scene = base;
    scene.history.row_bytes_max = 30000;
    for (int i = 1; i < 30; i++) {
        EXPECT(plan_of(&scene).policy == LEVEL0_DEFERRED);
        add_flush(&scene, 20 * MIB);
    }
    EXPECT(plan_of(&scene).policy == LEVEL0_BATCHED);
}

TEST(a_deferred_level_0_is_full_before_it_outgrows_the_reserve)
{
    struct prng prng;
    prng_init(&prng, 1);
    size_t deferrals = 0;
    for (int i = 0; i < 1000; i++) {
        const uint64_t flush_size = (1 + prng_below(&prng, 80)) * MIB;
        struct scene scene = scene_of(prng_below(&prng, 3000) * MIB, flush_size);
        const struct level0_plan plan = plan_of(&scene);
        deferrals += plan.policy == LEVEL0_DEFERRED;
        const struct level0_size level = {.files = GIB / flush_size, .mib = GIB / MIB};
        EXPECT(rocks_level0_backlog(level, plan.trigger, 0) == BACKLOG_FULL);
    }
    EXPECT(deferrals > 500);
}
