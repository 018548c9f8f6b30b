/* store/rocks/full_compaction_backoff: how often a node that stays short of space compacts all
 * keys. */
#include "harness/test.h"
#include "store/rocks/full_compaction_backoff.h"

#define SIZE    ((uint64_t)100 << 30)
#define TOOK_MS ((uint64_t)60000)
#define BASE_MS (FULL_COMPACTION_BACKOFF_FACTOR * TOOK_MS)

static bool lasts(const struct full_compaction_backoff *pause, uint64_t ms)
{
    return !full_compaction_backoff_is_over(pause, pause->began_ms + ms - 1) &&
           full_compaction_backoff_is_over(pause, pause->began_ms + ms);
}

static void run_pass(struct full_compaction_backoff *pause, uint64_t took_ms, uint64_t size_after)
{
    full_compaction_backoff_begin(pause, pause->began_ms + FULL_COMPACTION_BACKOFF_MAX_MS, took_ms);
    full_compaction_backoff_note_sizes(pause, SIZE, size_after);
}

TEST(the_pause_doubles_up_to_its_limit_while_passes_free_next_to_nothing)
{
    struct full_compaction_backoff pause = {0};
    EXPECT(full_compaction_backoff_is_over(&pause, 0));
    for (unsigned i = 1; i < 20; i++) {
        run_pass(&pause, TOOK_MS, i % 2 == 0 ? SIZE - SIZE / 1000 : SIZE + 1);
        EXPECT(lasts(&pause, min_u64(BASE_MS << i, FULL_COMPACTION_BACKOFF_MAX_MS)));
    }
}

TEST(freed_space_and_the_end_of_the_shortage_reset_the_pause)
{
    struct full_compaction_backoff pause = {0};
    run_pass(&pause, TOOK_MS, SIZE);
    run_pass(&pause, TOOK_MS, SIZE - SIZE / 50);
    EXPECT(lasts(&pause, BASE_MS));
    run_pass(&pause, TOOK_MS, SIZE);
    EXPECT(lasts(&pause, 2 * BASE_MS));
    full_compaction_backoff_reset(&pause);
    EXPECT(lasts(&pause, BASE_MS));
}

TEST(very_short_passes_back_off_and_very_long_ones_keep_their_share_of_the_time)
{
    struct full_compaction_backoff pause = {0};
    run_pass(&pause, 0, SIZE);
    run_pass(&pause, 0, SIZE);
    EXPECT(lasts(&pause, 4 * FULL_COMPACTION_BACKOFF_MIN_MS));
    run_pass(&pause, FULL_COMPACTION_BACKOFF_MAX_MS, SIZE);
    EXPECT(lasts(&pause, FULL_COMPACTION_BACKOFF_FACTOR * FULL_COMPACTION_BACKOFF_MAX_MS));
}
