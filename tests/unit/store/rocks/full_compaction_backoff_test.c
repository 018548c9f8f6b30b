/* store/rocks/full_compaction_backoff: how often a node that stays short of space compacts all
 * keys. */
#include "harness/test.h"
#include "store/rocks/full_compaction_backoff.h"

#define SIZE    ((uint64_t)100 << 30)
#define TOOK_MS ((uint64_t)60000)
#define BASE_MS (THOROUGH_PAUSE_FACTOR * TOOK_MS)

static bool lasts(const struct thorough_pause *pause, uint64_t ms)
{
    return !thorough_pause_is_over(pause, pause->began_ms + ms - 1) &&
           thorough_pause_is_over(pause, pause->began_ms + ms);
}

static void run_pass(struct thorough_pause *pause, uint64_t took_ms, uint64_t size_after)
{
    thorough_pause_begin(pause, pause->began_ms + THOROUGH_PAUSE_MAX_MS, took_ms);
    thorough_pause_note_sizes(pause, SIZE, size_after);
}

TEST(the_pause_doubles_up_to_its_limit_while_passes_free_next_to_nothing)
{
    struct thorough_pause pause = {0};
    EXPECT(thorough_pause_is_over(&pause, 0));
    for (unsigned i = 1; i < 20; i++) {
        run_pass(&pause, TOOK_MS, i % 2 == 0 ? SIZE - SIZE / 1000 : SIZE + 1);
        EXPECT(lasts(&pause, min_u64(BASE_MS << i, THOROUGH_PAUSE_MAX_MS)));
    }
}

TEST(freed_space_and_the_end_of_the_shortage_reset_the_pause)
{
    struct thorough_pause pause = {0};
    run_pass(&pause, TOOK_MS, SIZE);
    run_pass(&pause, TOOK_MS, SIZE - SIZE / 50);
    EXPECT(lasts(&pause, BASE_MS));
    run_pass(&pause, TOOK_MS, SIZE);
    EXPECT(lasts(&pause, 2 * BASE_MS));
    thorough_pause_reset(&pause);
    EXPECT(lasts(&pause, BASE_MS));
}

TEST(very_short_passes_back_off_and_very_long_ones_keep_their_share_of_the_time)
{
    struct thorough_pause pause = {0};
    run_pass(&pause, 0, SIZE);
    run_pass(&pause, 0, SIZE);
    EXPECT(lasts(&pause, 4 * THOROUGH_PAUSE_MIN_MS));
    run_pass(&pause, THOROUGH_PAUSE_MAX_MS, SIZE);
    EXPECT(lasts(&pause, THOROUGH_PAUSE_FACTOR * THOROUGH_PAUSE_MAX_MS));
}

TEST_MAIN(CASE(the_pause_doubles_up_to_its_limit_while_passes_free_next_to_nothing),
          CASE(freed_space_and_the_end_of_the_shortage_reset_the_pause),
          CASE(very_short_passes_back_off_and_very_long_ones_keep_their_share_of_the_time))
