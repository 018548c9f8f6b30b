/* store/compaction_gate: a thread stands for a compaction. */
#include "harness/test.h"
#include "store/compaction_gate.h"

#include <pthread.h>
#include <unistd.h>

#define PATIENT_MS 60000
#define SMALL      1000
#define LARGE      (SMALL + 1)

static struct compaction_gate patient_gate(void)
{
    return (struct compaction_gate){.wait_max_ms = PATIENT_MS, .small_max = SMALL};
}

struct compaction {
    struct compaction_gate gate;
    uint64_t size;
    atomic_bool has_memory;
    uint64_t closed_rows_max; /* It ends after so many rows beside a closed gate; 0 = never. */
    pthread_t thread;
    _Atomic size_t row_size;
    _Atomic uint64_t rows;
    atomic_bool must_end;
};

static void *compact(void *context)
{
    struct compaction *compaction = context;
    compaction_gate_begin(&compaction->gate, compaction->size);
    atomic_store(&compaction->has_memory, true);
    const uint64_t most = compaction->closed_rows_max;
    for (uint64_t closed_rows = 0;
         !atomic_load(&compaction->must_end) && (most == 0 || closed_rows < most);) {
        compaction_gate_step(&compaction->gate, atomic_load(&compaction->row_size));
        closed_rows += compaction_gate_is_closed(&compaction->gate);
        atomic_fetch_add(&compaction->rows, 1);
        (void)usleep(100);
    }
    atomic_store(&compaction->has_memory, false);
    compaction_gate_end(&compaction->gate);
    return NULL;
}

static void start(struct compaction *compaction)
{
    REQUIRE(pthread_create(&compaction->thread, NULL, compact, compaction) == 0);
}

static void require_progress(struct compaction *compaction)
{
    const uint64_t rows = atomic_load(&compaction->rows);
    for (int i = 0; i < PATIENT_MS && atomic_load(&compaction->rows) == rows; i++) {
        (void)usleep(1000);
    }
    REQUIRE(atomic_load(&compaction->rows) > rows);
}

static void require_waiting(struct compaction *compaction)
{
    for (int i = 0; i < PATIENT_MS && !atomic_load(&compaction->gate.is_waiting); i++) {
        (void)usleep(1000);
    }
    const uint64_t rows = atomic_load(&compaction->rows);
    (void)usleep(20000);
    REQUIRE(atomic_load(&compaction->rows) == rows);
}

static void finish(struct compaction *compaction)
{
    atomic_store(&compaction->must_end, true);
    REQUIRE(pthread_join(compaction->thread, NULL) == 0);
}

TEST(a_small_compaction_goes_on_until_a_row_would_make_it_large)
{
    struct compaction compaction = {.gate = patient_gate(), .size = SMALL};
    start(&compaction);
    require_progress(&compaction);
    compaction_gate_close(&compaction.gate);
    EXPECT(!atomic_load(&compaction.gate.has_outlasted));
    require_progress(&compaction);
    atomic_store(&compaction.row_size, 1);
    require_waiting(&compaction);
    compaction_gate_open(&compaction.gate);
    require_progress(&compaction);
    finish(&compaction);
}

TEST(closing_waits_until_a_large_compaction_has_freed_its_memory)
{
    struct compaction compaction = {.gate = patient_gate(), .size = LARGE, .closed_rows_max = 200};
    start(&compaction);
    require_progress(&compaction);
    compaction_gate_close(&compaction.gate);
    EXPECT(!atomic_load(&compaction.has_memory));
    finish(&compaction);
}

TEST(a_new_compaction_waits_for_the_gate_and_uses_the_shortest_opening)
{
    struct compaction compaction = {.gate = patient_gate(), .size = LARGE, .closed_rows_max = 200};
    compaction_gate_close(&compaction.gate);
    start(&compaction);
    require_waiting(&compaction);
    EXPECT(!atomic_load(&compaction.has_memory));
    compaction_gate_open(&compaction.gate);
    compaction_gate_close(&compaction.gate);
    EXPECT(atomic_load(&compaction.rows) >= 200 && !atomic_load(&compaction.has_memory));
    finish(&compaction);
}

TEST(neither_side_waits_for_ever)
{
    struct compaction_gate gate = {.wait_max_ms = 5, .small_max = SMALL};
    compaction_gate_begin(&gate, LARGE);
    compaction_gate_close(&gate);
    EXPECT(atomic_load(&gate.has_outlasted));
    compaction_gate_end(&gate);
    compaction_gate_begin(&gate, LARGE);
    EXPECT(!compaction_gate_is_closed(&gate) && !atomic_load(&gate.has_outlasted));
}

TEST_MAIN(CASE(a_small_compaction_goes_on_until_a_row_would_make_it_large),
          CASE(closing_waits_until_a_large_compaction_has_freed_its_memory),
          CASE(a_new_compaction_waits_for_the_gate_and_uses_the_shortest_opening),
          CASE(neither_side_waits_for_ever))
