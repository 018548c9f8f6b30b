/* The checker `effects`, on small histories. */
#include "harness/test.h"
#include "sim/check/models/effects.h"

#include <string.h>

static struct violation violation;
static struct effects effects;

/* On one connection, write 1 is in doubt, 2 is acknowledged at that position, and 3 is refused. */
static void begin(enum effect_list list, uint32_t position)
{
    violation = (struct violation){0};
    memset(&effects, 0, sizeof effects);
    effects.violation = &violation;
    for (uint32_t write = 1; write <= 3; write++) {
        REQUIRE(effects_send(&effects, 1U << list, 1) == write);
    }
    uint32_t positions[EFFECT_LISTS] = {0};
    positions[list] = position;
    effects_acknowledged(&effects, 2, positions);
    effects_refused(&effects, 3);
}

/* Each digit is an element of the final list. NULL expects no violation. */
static bool ends_with(uint32_t list, const char *digits, const char *problem)
{
    uint32_t elements[4] = {0};
    uint32_t count = 0;
    for (; digits[count] != '\0'; count++) {
        elements[count] = (uint32_t)(digits[count] - '0');
    }
    effects_read_final(&effects, list, elements, count);
    effects_check(&effects);
    return problem != NULL ? strstr(violation.reason, problem) != NULL : !violation.found;
}

TEST(a_final_list_must_agree_with_the_replies)
{
    static const char *const ENDS[][2] = {
        {"2", NULL},     {"12", "position"},   {"21", "after a later"},  {"23", "refused"},
        {"22", "twice"}, {"24", "never sent"}, {"", "exactly its lists"}};
    for (size_t i = 0; i < sizeof ENDS / sizeof ENDS[0]; i++) {
        begin(EFFECT_LEFT, 1);
        EXPECT(ends_with(EFFECT_LEFT, ENDS[i][0], ENDS[i][1]));
    }
    begin(EFFECT_LEFT, 2);
    effects_send_again(&effects, 3);
    EXPECT(ends_with(EFFECT_LEFT, "123", NULL));
}

TEST(only_a_pop_in_doubt_may_take_a_job_without_saying_so)
{
    begin(EFFECT_JOBS, 1);
    effects_send_pop(&effects, 0);
    EXPECT(ends_with(EFFECT_LISTS, "2", NULL));
    begin(EFFECT_JOBS, 1);
    effects_send_pop(&effects, 0);
    effects_popped(&effects, 0, 0);
    EXPECT(ends_with(EFFECT_LISTS, "2", "a pop that was refused"));
}
