/* The gate that limits how many plain commands queue for a lock. */
#include "harness/test.h"
#include "node/router/cross_shard/takeover.h"

/* Runs one takeover, and counts how many of ten waiting commands the gate admits next. */
static int admitted_after(bool has_failed)
{
    struct takeover_gate gate = {0};
    uint64_t now_ms = 10000;
    REQUIRE(takeover_gate_admit(&gate, now_ms));
    takeover_gate_enter(&gate);
    now_ms += 5000;
    if (has_failed) {
        takeover_gate_fail(&gate, now_ms);
    }
    takeover_gate_leave(&gate, now_ms);
    int admitted = 0;
    for (; admitted == 0 && now_ms < 20000; now_ms++) {
        while (admitted < 10 && takeover_gate_admit(&gate, now_ms)) {
            takeover_gate_enter(&gate);
            admitted++;
        }
    }
    return admitted;
}

TEST(commands_queue_together_for_a_key_in_constant_use)
{
    EXPECT(admitted_after(false) == 10);
}

TEST(commands_queue_singly_while_a_stall_lasts)
{
    EXPECT(admitted_after(true) == 1);
}
