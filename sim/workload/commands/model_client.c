#include "sim/workload/commands/model_client.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "sim/world/world.h"

#include <stdio.h>

#define ATTEMPTS_MAX 10
/* The first steps only read, so that a provisional keyspace can be replaced meanwhile. */
#define PROVISIONAL_STEPS 4
#define SHOWN_SIZE_MAX    200

static struct model_client *client_of(const struct actor *actor)
{
    return &actor->world->model_clients[actor->number];
}

static void take_new_key(struct model_client *client, uint32_t number, enum model_type type)
{
    char tag[24];
    (void)snprintf(tag, sizeof tag, "m%u.%u", number, client->keys++);
    value_model_init(&client->model, type, tag);
    client->attempts = 0;
}

static bool needs_select(const struct actor *actor)
{
    return actor->world->options.database != 0 && !actor->is_greeted;
}

static bool has_work(const struct actor *actor)
{
    return !client_of(actor)->is_closed;
}

static void draw_step(struct actor *actor)
{
    struct world *world = actor->world;
    struct model_client *client = client_of(actor);
    const bool is_early = world->options.database != 0 && client->steps < PROVISIONAL_STEPS;
    client->next = client->model;
    client->steps++;
    if (world->phase != PHASE_FIRE || is_early) {
        value_model_read_all(&client->next, &client->step);
    } else {
        value_model_draw(&client->next, &actor->prng, &client->step);
    }
    world->model_row_max = max_u64(world->model_row_max, client->step.row_size);
    client->request_id[0] = '\0';
    if (client->step.writes && prng_chance(&actor->prng, 7, 8)) {
        (void)snprintf(client->request_id, sizeof client->request_id, "%llu-m%u-%u",
                       (unsigned long long)(SIM_WALL_BASE_MS + world->now_us / MILLISECOND),
                       actor->number, client->steps);
    }
}

static void fill_batch(struct actor *actor)
{
    const struct model_client *client = client_of(actor);
    if (needs_select(actor)) {
        actor_send(actor, "SELECT %u", actor->world->options.database);
        return;
    }
    if (client->attempts == 0) {
        draw_step(actor);
    }
    const struct bytes command = buf_bytes(&client->step.command);
    if (client->request_id[0] == '\0') {
        actor_send(actor, "%.*s", (int)command.size, (const char *)command.data);
    } else {
        actor_send(actor, "Q.WITH REQID %s %.*s", client->request_id, (int)command.size,
                   (const char *)command.data);
    }
}

/* Handles a step that may have taken effect, or may still do so. A write that cannot be repeated
 * makes the client move to a new key. */
static void mark_unknown(struct actor *actor)
{
    struct model_client *client = client_of(actor);
    if (client->step.writes &&
        (client->request_id[0] == '\0' || ++client->attempts > ATTEMPTS_MAX)) {
        take_new_key(client, actor->number, client->model.type);
    }
}

static void on_disconnect(struct actor *actor)
{
    if (!needs_select(actor)) {
        mark_unknown(actor);
    }
}

static int shown_size(struct bytes text, size_t from)
{
    return (int)(text.size - from < SHOWN_SIZE_MAX ? text.size - from : SHOWN_SIZE_MAX);
}

/* Shows both replies from shortly before their first difference. */
static void report_mismatch(const struct actor *actor, struct bytes reply)
{
    const struct model_step *step = &client_of(actor)->step;
    const struct bytes command = buf_bytes(&step->command);
    const struct bytes expected = buf_bytes(&step->expected);
    size_t same = 0;
    while (same < reply.size && same < expected.size && reply.data[same] == expected.data[same]) {
        same++;
    }
    const size_t from = same > SHOWN_SIZE_MAX / 4 ? same - SHOWN_SIZE_MAX / 4 : 0;
    violation_report(&actor->world->violation, "values",
                     "%.*s: from byte %zu the reply is '%.*s', and the model has '%.*s'",
                     shown_size(command, 0), (const char *)command.data, from,
                     shown_size(reply, from), (const char *)reply.data + from,
                     shown_size(expected, from), (const char *)expected.data + from);
}

static void handle_step(struct actor *actor, const struct resp_reply *reply)
{
    struct model_client *client = client_of(actor);
    if (resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        mark_unknown(actor);
        return;
    }
    /* A read does not claim a provisional keyspace, so the keyspace may be replaced during the
     * read. */
    const bool was_replaced = actor->world->options.database != 0 && !client->step.writes &&
                              resp_is_error(reply, "ERR the keyspace was dropped");
    if (resp_is_refusal(reply) || resp_is_error(reply, "REQIDEXPIRED ") || was_replaced) {
        if (client->attempts > 0) {
            mark_unknown(actor);
        }
        return;
    }
    const struct bytes text = reply->kind == RESP_NIL ? bytes_of_text("(nil)") : reply->text;
    if (!value_model_accepts(&client->next, &client->step, text)) {
        report_mismatch(actor, text);
    }
    client->model = client->next;
    client->attempts = 0;
    client->is_closed = actor->world->phase == PHASE_CLOSING && !client->step.writes;
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    if (!needs_select(actor)) {
        handle_step(actor, reply);
    } else if (reply->kind == RESP_STATUS) {
        actor->is_greeted = true;
    } else if (!resp_is_refusal(reply)) {
        actor_report_reply(actor, reply);
    }
}

void model_clients_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "model client",
                                           .has_work = has_work,
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect};
    /* Any four consecutive entries include a sorted set, a stream and a hash. */
    static const enum model_type TYPES[] = {
        MODEL_SORTED_SET, MODEL_STREAM, MODEL_HASH, MODEL_BITMAP,
        MODEL_SORTED_SET, MODEL_STREAM, MODEL_HASH, MODEL_HYPERLOGLOG,
        MODEL_SORTED_SET, MODEL_STREAM, MODEL_HASH, MODEL_BITMAP,
        MODEL_SORTED_SET, MODEL_STREAM, MODEL_HASH, MODEL_GEO};
    const struct sim_options *options = &world->options;
    const uint32_t first = (uint16_t)hash_bytes_seeded(bytes_of_text("types"), options->seed);
    for (uint32_t i = 0; i < options->model_client_count; i++) {
        take_new_key(&world->model_clients[i], i,
                     TYPES[(first + i) % (sizeof TYPES / sizeof TYPES[0])]);
        actors_add(world, &ROLE, i, options->operation_count / 8);
    }
}

void model_clients_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.model_client_count; i++) {
        model_step_deinit(&world->model_clients[i].step);
    }
}
