/* store/rocks/rocks_pace: how long background threads rest, and when they do not. */
#include "base/os/clock.h"
#include "harness/test.h"
#include "store/rocks/rocks_pace.h"

TEST(urgent_work_and_work_on_an_idle_node_do_not_rest)
{
    EXPECT(rocks_pace_rest_us(PACE_NOW, true, 20, 25000) == 0);
    EXPECT(rocks_pace_rest_us(PACE_ANY_TIME, false, 100, 25000) == 0);
}

TEST(beside_clients_work_takes_a_twentieth_of_a_core_or_a_sixth_if_it_is_late)
{
    EXPECT(rocks_pace_rest_us(PACE_ANY_TIME, true, 100, 300) == 5700);
    EXPECT(rocks_pace_rest_us(PACE_SOON, true, 100, 300) == 1500);
}

TEST(the_disk_allowance_stretches_a_slice_up_to_a_bound)
{
    EXPECT(rocks_pace_rest_us(PACE_SOON, false, 20, 25000) == 100000);
    EXPECT(rocks_pace_rest_us(PACE_SOON, true, 50, 300) == 1800);
    EXPECT(rocks_pace_rest_us(PACE_ANY_TIME, true, 50, 300) == 11700);
    EXPECT(rocks_pace_rest_us(PACE_ANY_TIME, true, 20, 10000000) == 400000);
}

TEST(compactions_are_urgent_while_any_engine_of_the_process_has_a_reason)
{
    atomic_uint reasons = 0;
    struct rocks_pace one = {.process_reasons = &reasons};
    struct rocks_pace other = {.process_reasons = &reasons};
    rocks_pace_set_reason(&one, PACE_FOR_SPACE, true);
    rocks_pace_set_reason(&one, PACE_FOR_SPACE, true);
    rocks_pace_set_reason(&one, PACE_FOR_WRITES, true);
    rocks_pace_set_reason(&one, PACE_FOR_WRITES, false);
    rocks_pace_set_reason(&other, PACE_FOR_SPACE, false);
    EXPECT(rocks_pace_is_urgent(&one) && rocks_pace_is_urgent(&other));
    rocks_pace_deinit(&one);
    EXPECT(!rocks_pace_is_urgent(&other));
}

static enum pace_need urgent_at_second_call(void *context)
{
    int *calls = context;
    return ++*calls < 2 ? PACE_ANY_TIME : PACE_NOW;
}

TEST(a_rest_for_the_disk_ends_when_the_job_becomes_urgent)
{
    struct rocks_pace pace = {0};
    rocks_pace_follow(&pace, (struct rocks_foreground){.disk_percent = 20});
    int calls = 0;
    struct paced_job job = {.pace = &pace,
                            .need = urgent_at_second_call,
                            .context = &calls,
                            .slice_began_us = clock_monotonic_us() - 100000};
    paced_job_step(&job, 4096);
    EXPECT(calls == 2);
}
