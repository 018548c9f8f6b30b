#include "sim/workload/commands/script_kill.h"

#include "sim/world/draw.h"
#include "sim/world/world.h"

#define RUNS  24
#define KILLS 12
/* Number of bits that a Lua number holds exactly. */
#define RUN_BITS 52

/* The Lua source has no spaces, because actor_send splits words at spaces. */
#define LIBRARY                                                                                    \
    "#!lua\tname=slow\nredis.register_function('slow',function(k,a)"                               \
    "local\tx=redis.call('INCRBY',k[1],a[1]);for\ti=1,a[2]+0\tdo\tend;"                            \
    "return(redis.call('INCRBY',k[2],a[1])==x)and(x)or(-1)end)"

static uint64_t last_run(const struct kill_client *killer)
{
    return UINT64_C(1) << (killer->run_count - 1);
}

static void check_victims(struct world *world)
{
    const struct kill_client *killer = &world->killer;
    for (uint32_t i = 0; i < killer->victim_count; i++) {
        if ((killer->victims[i] & ~killer->seen) == 0) {
            violation_report(&world->violation, "kill",
                             "KILL succeeded, but all runs that it could end (%llx) took effect",
                             (unsigned long long)killer->victims[i]);
        }
    }
}

static void send_run(struct actor *actor)
{
    struct kill_client *killer = &actor->world->killer;
    if (killer->run_count == RUN_BITS) {
        return;
    }
    if (!killer->is_loaded) {
        actor_send(actor, "FUNCTION LOAD REPLACE " LIBRARY);
        return;
    }
    const uint64_t slices = draw_log_uniform(&actor->prng, 4, 1000);
    killer->run_count++;
    killer->candidates |= last_run(killer);
    actor_send(actor, "FCALL slow 2 {kill}a %s %llu %llu",
               actor->world->options.crosser_count % 2 == 1 ? "kill-b" : "{kill}b",
               (unsigned long long)last_run(killer),
               (unsigned long long)slices * actor->world->options.script_slice_steps);
    if (prng_chance(&actor->prng, 1, 2)) {
        actor_wake_after(killer->actor, prng_below(&actor->prng, slices * 3 / 2 * MILLISECOND));
    }
}

static void handle_run(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct kill_client *killer = &actor->world->killer;
    if (!killer->is_loaded) {
        killer->is_loaded = reply->kind == RESP_BULK;
    } else if (reply->kind == RESP_INTEGER) {
        const uint64_t runs = (uint64_t)reply->integer;
        const uint64_t needed = killer->seen | last_run(killer);
        if (runs >> killer->run_count != 0 || (runs & needed) != needed ||
            (runs & killer->undone) != 0) {
            violation_report(&actor->world->violation, "kill",
                             "a script found the runs %llx; %llx took effect, and %llx did not",
                             (unsigned long long)runs, (unsigned long long)needed,
                             (unsigned long long)killer->undone);
        }
        killer->seen = runs;
        check_victims(actor->world);
    } else if (resp_is_error(reply, "ERR Script killed") || resp_is_refusal(reply)) {
        killer->undone |= last_run(killer);
    } else if (!resp_is_error(reply, "OUTCOMEUNKNOWN ")) {
        actor_report_reply(actor, reply);
    }
}

static void send_kill(struct actor *actor)
{
    struct kill_client *killer = &actor->world->killer;
    if (killer->victim_count < KILL_CLIENT_KILLS_MAX) {
        const uint64_t sent = (UINT64_C(1) << killer->run_count) - 1;
        killer->candidates = sent & ~(killer->seen | killer->undone);
        actor_send(actor, "FUNCTION KILL");
    }
}

static void handle_kill(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct kill_client *killer = &actor->world->killer;
    if (reply->kind == RESP_STATUS) {
        killer->victims[killer->victim_count++] = killer->candidates;
        check_victims(actor->world);
    } else if (!resp_is_error(reply, "NOTBUSY ") && !resp_is_refusal(reply)) {
        actor_report_reply(actor, reply);
    }
}

void kill_client_init(struct world *world)
{
    static const struct actor_role RUNNER = {
        .name = "long script", .fill_batch = send_run, .on_reply = handle_run};
    static const struct actor_role KILLER = {
        .name = "script killer", .fill_batch = send_kill, .on_reply = handle_kill};
    /* The workload of functions.h deletes all libraries, and expects no KILL. */
    if (world->options.script_slice_steps == 0 || world->options.functions) {
        return;
    }
    world->killer = (struct kill_client){.actor = &world->actors.all[world->actors.count]};
    actors_add(world, &KILLER, 0, KILLS);
    actors_add(world, &RUNNER, 0, RUNS);
}
