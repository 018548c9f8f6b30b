/* core/raft/progress: the window never exceeds its limits and is exact when it is small. */
#include "base/prng.h"
#include "core/raft/progress.h"
#include "core/raft/raft.h"
#include "harness/test.h"

#include <string.h>

static struct raft_progress progress;

static void fill(const struct raft_window *window, size_t bytes)
{
    memset(&progress, 0, sizeof progress);
    for (raft_index i = 1; !raft_window_is_full(&progress, window); i++) {
        raft_window_add(&progress, window, i, bytes);
    }
}

TEST(a_small_window_frees_message_by_message)
{
    const struct raft_window window = {.messages_max = RAFT_WINDOW_RECORDS, .bytes_max = 100000};
    fill(&window, 10);
    EXPECT(progress.inflight_count == RAFT_WINDOW_RECORDS);
    for (raft_index i = 1; i <= RAFT_WINDOW_RECORDS; i++) {
        raft_window_free_to(&progress, i);
        EXPECT(progress.inflight_count == RAFT_WINDOW_RECORDS - i);
        EXPECT(progress.inflight_bytes == 10 * (RAFT_WINDOW_RECORDS - i));
    }
}

/* Limits: all messages of a window fit into its records, and so do all bytes. */
TEST(a_large_window_frees_in_eighths)
{
    const struct raft_window window = {.messages_max = INFLIGHT_MESSAGES_MAX,
                                       .bytes_max = INFLIGHT_BYTES_MAX};
    fill(&window, 100);
    EXPECT(progress.inflight_count == INFLIGHT_MESSAGES_MAX);
    const raft_index run = INFLIGHT_MESSAGES_MAX / RAFT_WINDOW_RECORDS;
    raft_window_free_to(&progress, run - 1);
    EXPECT(raft_window_is_full(&progress, &window));
    raft_window_free_to(&progress, run);
    EXPECT(progress.inflight_count == INFLIGHT_MESSAGES_MAX - run);
    /* Messages as large as they come: one record each. */
    fill(&window, APPEND_SIZE_MAX);
    EXPECT(progress.inflight_count == 8 && progress.flight_count == 8);
    raft_window_free_to(&progress, 1);
    EXPECT(progress.inflight_count == 7 && !raft_window_is_full(&progress, &window));
}

/* Any mixture, against a list of all messages. */
TEST(what_is_freed_is_acknowledged_and_what_is_acknowledged_is_soon_free)
{
    struct prng prng;
    prng_init(&prng, 11);
    const struct raft_window window = {.messages_max = 200, .bytes_max = 50000};
    static size_t sizes[20000];
    memset(&progress, 0, sizeof progress);
    raft_index sent = 0;
    raft_index acked = 0;
    for (int step = 0; step < 30000 && sent + 1 < 20000; step++) {
        if (prng_chance(&prng, 3, 5) && !raft_window_is_full(&progress, &window)) {
            sent++;
            sizes[sent] = prng_chance(&prng, 1, 20) ? 9000 : prng_below(&prng, 400);
            raft_window_add(&progress, &window, sent, sizes[sent]);
        } else if (acked < sent) {
            acked = prng_between(&prng, acked, sent);
            raft_window_free_to(&progress, acked);
        }
        size_t bytes = 0;
        for (raft_index i = acked + 1; i <= sent; i++) {
            bytes += sizes[i];
        }
        EXPECT(progress.inflight_count >= sent - acked && progress.inflight_bytes >= bytes);
        EXPECT(progress.inflight_count <= 200 && progress.inflight_bytes < 50000 + 9000);
        EXPECT(acked < sent || (progress.inflight_count == 0 && progress.inflight_bytes == 0));
    }
    EXPECT(sent > 5000);
}

/* A thousand idle groups must cost a few megabytes, not tens. */
TEST(a_replica_is_small)
{
    EXPECT(sizeof(struct raft) <= 8192);
    (void)fprintf(stderr, "# struct raft %zu bytes, of which %zu progress\n", sizeof(struct raft),
                  sizeof(struct raft_progress) * REPLICAS_MAX);
}
