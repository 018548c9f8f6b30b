/* sim/audit/key_count: a run that ends with the right keys in the right shards, and some that do
 * not.
 */
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/world/world.h"

#include <string.h>

/* A calm run of three nodes, at the time at which the closing reads are over. */
static struct world *run(uint64_t seed)
{
    struct sim_options options = {0};
    log_configure(LOG_OFF, false);
    sim_options_plain(&options, seed);
    options.node_count = 3;
    options.operation_count = 150;
    options.duration_us = 5 * SECOND;
    struct world *world = world_new(&options);
    while (world->closing_done < workload_key_count(&world->workload)) {
        world_run_until(world, world->now_us + MILLISECOND);
        REQUIRE(!world->violation.found && world->phase <= PHASE_CLOSING);
    }
    return world;
}

static bool is_reported(const struct world *world)
{
    return world->violation.found && strcmp(world->violation.checker, "tally") == 0;
}

static struct operation *draw(struct world *world)
{
    static struct operation operation;
    key_audit_draw(world, &operation);
    return &operation;
}

static void answer(struct world *world, struct resp_reply reply)
{
    key_audit_answered(world, draw(world), &reply);
}

TEST(a_run_counts_its_keys_before_it_ends)
{
    struct world *world = run(1);
    EXPECT(!key_audit_is_done(world));
    world_run_until(world, UINT64_MAX);
    EXPECT(!world->violation.found && world->phase == PHASE_OVER && key_audit_is_done(world));
    EXPECT(world->tally.count > 0);
    world_free(world);
}

TEST(a_number_of_keys_that_is_not_that_of_the_engines_is_reported)
{
    struct world *world = run(2);
    EXPECT(draw(world)->tally == KEY_AUDIT_SIZE);
    answer(world, (struct resp_reply){.kind = RESP_INTEGER, .integer = 1000});
    EXPECT(is_reported(world));
    world_free(world);
}

TEST(other_keys_of_the_same_number_are_reported)
{
    struct world *world = run(3);
    (void)draw(world);
    world->tally.next = KEY_AUDIT_SCAN;
    struct buf text = {0};
    buf_append_text(&text, "0");
    for (uint64_t i = 0; i < world->tally.keys.count; i++) {
        buf_append_format(&text, ",x%llu", (unsigned long long)i);
    }
    EXPECT(world->tally.keys.count > 0 && world->tally.keys.fading == 0);
    answer(world, (struct resp_reply){.kind = RESP_ARRAY, .text = buf_bytes(&text)});
    EXPECT(is_reported(world) && strstr(world->violation.reason, "not these") != NULL);
    buf_deinit(&text);
    world_free(world);
}

TEST(keys_that_change_meanwhile_begin_the_count_anew)
{
    struct world *world = run(4);
    (void)draw(world);
    const struct key_audit_keys keys = world->tally.keys;
    world->tally.keys.hash++;
    answer(world, (struct resp_reply){.kind = RESP_INTEGER, .integer = 1000});
    EXPECT(!world->violation.found && world->tally.next == KEY_AUDIT_SIZE);
    EXPECT(world->tally.keys.hash == keys.hash);
    world_free(world);
}

TEST(keys_that_expire_may_be_counted_or_not)
{
    struct world *world = run(5);
    (void)draw(world);
    const int64_t stay = (int64_t)world->tally.keys.count;
    for (int64_t more = 0; more <= 3; more++) {
        world->tally.next = KEY_AUDIT_SIZE;
        world->tally.keys.fading = 2;
        answer(world, (struct resp_reply){.kind = RESP_INTEGER, .integer = stay + more});
        EXPECT(is_reported(world) == (more == 3));
    }
    world_free(world);
}
