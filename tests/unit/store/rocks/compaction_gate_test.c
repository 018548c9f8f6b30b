/* store/rocks/compaction_gate: a thread stands for a compaction. */
#include "harness/test.h"
#include "store/rocks/compaction_gate.h"

#include <unistd.h>

#define BASE    1000
#define ROW     100
#define GROWN   (BASE + 6 * ROW)
#define UNKNOWN 5000

static struct compaction_memory set_terms(struct compaction_gate *gate,
                                          uint64_t start,
                                          uint64_t growth)
{
    return compaction_gate_update(gate, (struct compaction_terms){start, growth, true});
}

static void await_sleep(struct compaction_gate *gate, uint64_t wanted)
{
    for (int ms = 0; set_terms(gate, 0, 0).wanted != wanted; ms++) {
        REQUIRE(ms < 60000);
        (void)usleep(1000);
    }
}

static void *compact(void *gate)
{
    compaction_gate_begin(gate, BASE);
    compaction_gate_step(gate, ROW);
    compaction_gate_step(gate, 1);
    compaction_gate_end(gate);
    return NULL;
}

TEST(a_compaction_sleeps_until_it_may_begin_and_until_it_may_grow)
{
    struct compaction_gate gate;
    compaction_gate_init(&gate, UNKNOWN);
    (void)set_terms(&gate, 0, 0);
    pthread_t thread;
    REQUIRE(pthread_create(&thread, NULL, compact, &gate) == 0);
    await_sleep(&gate, BASE);
    EXPECT(set_terms(&gate, BASE - 1, UINT64_MAX).held == 0);
    EXPECT(set_terms(&gate, BASE, 0).held == BASE);
    await_sleep(&gate, GROWN);
    EXPECT(set_terms(&gate, UINT64_MAX, GROWN - 1).held == BASE);
    EXPECT(compaction_gate_exempts_flush(&gate));
    compaction_gate_drain(&gate, 0);
    const struct compaction_memory after = set_terms(&gate, 0, 0);
    EXPECT(after.held == 0 && after.wanted == 0);
    REQUIRE(pthread_join(thread, NULL) == 0);
    compaction_gate_deinit(&gate);
}

TEST(new_terms_do_not_wait_for_a_running_compaction_but_flushes_do)
{
    struct compaction_gate gate;
    compaction_gate_init(&gate, UNKNOWN);
    compaction_gate_begin(&gate, UINT64_MAX);
    EXPECT(!compaction_gate_is_closed(&gate));
    EXPECT(set_terms(&gate, 0, 0).held == UNKNOWN);
    EXPECT(compaction_gate_is_closed(&gate) && !compaction_gate_exempts_flush(&gate));
    compaction_gate_end(&gate);
    compaction_gate_deinit(&gate);
}
