#include "sim/workload/commands/large_commands.h"

#include "sim/world/draw.h"
#include "sim/world/world.h"

#define BATCHES      90
#define ELEMENTS     8
#define ELEMENT_SIZE 400
#define REPEATS_MAX  600

enum step { STEP_FILL, STEP_STORE, STEP_COUNT_STORED, STEP_COPY, STEP_COUNT_COPY };

/* Each round uses new keys, so that a write with unknown outcome cannot disturb a later round. */
static void send_fill(struct actor *actor, struct large_commands *state)
{
    struct buf elements = {0};
    for (unsigned i = 0; i < ELEMENTS; i++) {
        buf_append_format(&elements, " %0*u", ELEMENT_SIZE, i);
    }
    for (uint32_t old = state->deleted_to; old <= state->round; old++) {
        actor_send(actor, "DEL {large}source%u {large}stored%u {large}copy%u", old, old, old);
    }
    state->round++;
    actor_send(actor, "RPUSH {large}source%u%.*s", state->round, (int)buf_size(&elements),
               (const char *)elements.data);
    buf_deinit(&elements);
}

static void send_store(struct actor *actor, struct large_commands *state)
{
    const uint64_t filling = actor->world->options.command_memory / ELEMENTS / ELEMENT_SIZE + 8;
    const uint64_t drawn = draw_log_uniform(&actor->prng, filling / 8, 2 * filling);
    const uint64_t repeats = drawn < REPEATS_MAX ? drawn : REPEATS_MAX;
    struct buf gets = {0};
    for (uint64_t i = 0; i < repeats; i++) {
        buf_append_text(&gets, " GET #");
    }
    state->length = (int64_t)(repeats * ELEMENTS);
    actor_send(actor, "SORT {large}source%u%.*s STORE {large}stored%u", state->round,
               (int)buf_size(&gets), (const char *)gets.data, state->round);
    buf_deinit(&gets);
}

static void send_copy(struct actor *actor, uint32_t round)
{
    const uint64_t way = prng_below(&actor->prng, 3);
    if (way == 0) {
        actor_send(actor, "MULTI");
    }
    actor_send(actor, "%s {large}stored%u {large}copy%u",
               way == 1 ? "EVAL return(redis.call('COPY',KEYS[1],KEYS[2])) 2" : "COPY", round,
               round);
    if (way == 0) {
        actor_send(actor, "EXEC");
    }
}

/* SORT_RO is a large read with a small reply. Pipelined between two writes, the read is served when
 * the second write is applied. */
static void send_count(struct actor *actor, uint32_t round)
{
    const bool is_between_writes = prng_chance(&actor->prng, 1, 2);
    if (is_between_writes) {
        actor_send(actor, "DEL {large}none");
    }
    actor_send(actor, "SORT_RO {large}stored%u ALPHA LIMIT 0 1", round);
    if (is_between_writes) {
        actor_send(actor, "DEL {large}none");
    }
    actor_send(actor, "LLEN {large}stored%u", round);
}

static void fill_batch(struct actor *actor)
{
    struct large_commands *state = &actor->world->large_commands;
    switch ((enum step)state->step) {
    case STEP_FILL: send_fill(actor, state); return;
    case STEP_STORE: send_store(actor, state); return;
    case STEP_COUNT_STORED: send_count(actor, state->round); return;
    case STEP_COPY: send_copy(actor, state->round); return;
    case STEP_COUNT_COPY: actor_send(actor, "LLEN {large}copy%u", state->round); return;
    }
}

static void on_disconnect(struct actor *actor)
{
    actor->world->large_commands.step = STEP_FILL;
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct large_commands *state = &actor->world->large_commands;
    const bool writes = state->step == STEP_STORE || state->step == STEP_COPY;
    if (at + 1 < actor->reply_count) {
        const uint32_t deleted = state->round + 1 + at - actor->reply_count;
        state->deleted_to +=
            state->step == STEP_FILL && reply->kind == RESP_INTEGER && deleted == state->deleted_to;
        return;
    }
    if (reply->kind == RESP_ERROR && !(writes && resp_is_error(reply, "TOOBIG "))) {
        on_disconnect(actor);
    } else if (writes || state->step == STEP_FILL) {
        state->expected = reply->kind == RESP_ERROR ? 0 : state->length;
        state->step++;
    } else if (reply->integer == state->expected) {
        const bool copies = state->step == STEP_COUNT_STORED && state->expected > 0;
        state->step = copies ? STEP_COPY : STEP_FILL;
    } else {
        violation_report(&actor->world->violation, "memory",
                         "a list of round %u has %lld elements, and its command's reply says %lld",
                         state->round, (long long)reply->integer, (long long)state->expected);
    }
}

void large_commands_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "large commands",
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect};
    if (world->options.command_memory > 0) {
        actors_add(world, &ROLE, 0, BATCHES);
    }
}
