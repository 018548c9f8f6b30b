#include "sim/workload/commands/functions.h"

#include "sim/world/world.h"

#define CHANGES 12
#define CALLS   24
/* Longer than a node's lease on the function catalog lasts with the slowest clock. */
#define LEASE_US (1500 * MILLISECOND)

/* ---- changes ---- */

static void send_change(struct actor *actor)
{
    struct functions *functions = &actor->world->functions;
    if (functions->change_count == FUNCTION_CHANGES_MAX) {
        return;
    }
    const uint32_t number = functions->change_count++;
    const bool deletes = prng_chance(&actor->prng, 1, 6);
    functions->changes[number] = (struct function_change){FUNCTION_CHANGE_UNKNOWN, deletes};
    if (deletes) {
        actor_send(actor, "FUNCTION FLUSH");
    } else {
        /* The Lua source has no spaces, because actor_send splits words at spaces. With `no_ops`
         * the function may write, so a node learns only by running it that it does not. */
        actor_send(actor,
                   "FUNCTION LOAD REPLACE #!lua\tname=library\nredis.register_function{"
                   "function_name='number',flags={%s},callback=function()return(%u)end}",
                   actor->world->options.no_ops ? "" : "'no-writes'", number);
    }
    actor_wake_after(functions->caller, 0);
}

static void handle_change(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct functions *functions = &actor->world->functions;
    struct function_change *change = &functions->changes[functions->change_count - 1];
    if (reply->kind == (change->deletes ? RESP_STATUS : RESP_BULK)) {
        change->outcome = FUNCTION_CHANGE_DONE;
        functions->acknowledged = functions->change_count - 1;
        actor_wake_after(functions->caller, 0);
    } else if (resp_is_refusal(reply)) {
        change->outcome = FUNCTION_CHANGE_REFUSED;
    } else if (!resp_is_error(reply, "OUTCOMEUNKNOWN ")) {
        actor_report_reply(actor, reply);
    }
}

/* ---- calls ---- */

static void send_call(struct actor *actor)
{
    actor->world->functions.expected = actor->world->functions.acknowledged;
    const unsigned tag = (unsigned)prng_below(&actor->prng, 8);
    const bool may_write = prng_chance(&actor->prng, 1, 2) || actor->world->options.no_ops;
    actor_send(actor, "%s number 1 {f%u}", may_write ? "FCALL" : "FCALL_RO", tag);
}

static bool may_be_seen(const struct functions *functions, uint32_t number)
{
    const struct function_change *change = &functions->changes[number];
    return change->outcome == FUNCTION_CHANGE_UNKNOWN ||
           (change->outcome == FUNCTION_CHANGE_DONE && number >= functions->expected);
}

static void handle_call(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct functions *functions = &actor->world->functions;
    /* The catalog lease assumes that no monotonic clock stops (docs/decisions/0063), so a node may
     * be stale shortly after a suspension. */
    const uint64_t resumed_us = actor->world->hosts[actor->connection.host].clock.resumed_us;
    if (resumed_us != 0 && actor->sent_us < resumed_us + LEASE_US) {
        functions->expected = 0;
    }
    const bool is_missing = resp_is_error(reply, "ERR Function not found");
    if (!is_missing && reply->kind != RESP_INTEGER) {
        if (!resp_is_refusal(reply) && !resp_is_error(reply, "OUTCOMEUNKNOWN ")) {
            actor_report_reply(actor, reply);
        }
        return;
    }
    for (uint32_t i = 0; i < functions->change_count; i++) {
        const bool fits = is_missing ? functions->changes[i].deletes : reply->integer == i;
        if (fits && may_be_seen(functions, i)) {
            return;
        }
    }
    violation_report(&actor->world->violation, "functions",
                     "node %u answered a call with '%.*s' after change %u was acknowledged",
                     actor->connection.host, (int)reply->text.size, (const char *)reply->text.data,
                     functions->expected);
}

void functions_init(struct world *world)
{
    static const struct actor_role LOADER = {
        .name = "function loader", .fill_batch = send_change, .on_reply = handle_change};
    static const struct actor_role CALLER = {
        .name = "function caller", .fill_batch = send_call, .on_reply = handle_call};
    if (!world->options.functions) {
        return;
    }
    world->functions = (struct functions){.changes = {{FUNCTION_CHANGE_DONE, true}},
                                          .change_count = 1,
                                          .caller = &world->actors.all[world->actors.count]};
    actors_add(world, &CALLER, 0, CALLS);
    actors_add(world, &LOADER, 0, CHANGES);
}
