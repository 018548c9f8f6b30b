#include "sim/workload/actor.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/budget.h"
#include "sim/workload/http_reader.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdarg.h>
#include <stdio.h>

#define POLL_US (100 * MILLISECOND)
/* Added to the request timeout, because PUBLISH waits 2 s for a silent node. */
#define PATIENCE_US      (3 * SECOND)
#define COMMAND_SIZE_MAX 8192
#define SHOWN_SIZE_MAX   160

void actor_wake_after(struct actor *actor, uint64_t delay_us)
{
    events_push(&actor->world->events, (struct event){.at_us = actor->world->now_us + delay_us,
                                                      .kind = EVENT_ACTOR,
                                                      .a = actor->place,
                                                      .b = ++actor->wake_number});
}

void actors_add(struct world *world,
                const struct actor_role *role,
                uint32_t number,
                uint32_t batches)
{
    const struct sim_options *options = &world->options;
    Q_CHECK(world->actors.count < ACTORS_MAX);
    struct actor *actor = &world->actors.all[world->actors.count];
    *actor = (struct actor){.world = world,
                            .role = role,
                            .connection = {.world = world},
                            .gap_mean_us = options->duration_us / (batches + 1) + 1,
                            .place = world->actors.count++,
                            .number = number};
    prng_init(&actor->prng, hash_bytes_seeded(bytes_of_text(role->name), options->seed) ^
                                (uint64_t)options->variation << 40 ^ number);
    world->operations_left -= batches < world->operations_left ? batches : 0;
    actor_wake_after(actor, actor->place);
}

void actors_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->actors.count; i++) {
        connection_deinit(&world->actors.all[i].connection);
    }
    buf_deinit(&world->actors.joined);
}

static bool has_work(const struct actor *actor)
{
    return actor->role->has_work != NULL && actor->role->has_work(actor);
}

bool actors_are_closed(const struct world *world)
{
    for (uint32_t i = 0; i < world->actors.count; i++) {
        const struct actor *actor = &world->actors.all[i];
        if (actor->replies_due > 0 || has_work(actor)) {
            return false;
        }
    }
    return true;
}

static void disconnect(struct actor *actor)
{
    connection_hang_up(&actor->connection);
    if (actor->replies_due > 0 && actor->role->on_disconnect != NULL) {
        actor->role->on_disconnect(actor);
    }
    actor->replies_due = 0;
    actor->is_greeted = false;
}

void actors_disconnect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->actors.count; i++) {
        if (world->actors.all[i].connection.host == host) {
            disconnect(&world->actors.all[i]);
        }
    }
}

/* ---- commands ---- */

void actor_send(struct actor *actor, const char *format, ...)
{
    char text[COMMAND_SIZE_MAX];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof text);
    world_trace(actor->world, "%s %u -> node %u: %.*s", actor->role->name, actor->number,
                actor->connection.host, SHOWN_SIZE_MAX, text);
    resp_append_words(&actor->connection.request, text);
    actor->reply_count++;
}

void actor_send_bytes(struct actor *actor, struct bytes request)
{
    buf_append(&actor->connection.request, request);
    actor->reply_count++;
}

void actor_deliver(struct actor *actor, const struct event *event)
{
    struct sim_connection *connection = &actor->connection;
    const size_t size = buf_size(&connection->request);
    if (!actor->role->sends_pieces || size < 2 || !connection_takes(connection, event) ||
        prng_chance(&actor->prng, 1, 2)) {
        connection_deliver(connection, event);
        return;
    }
    connection_feed(connection, (size_t)prng_between(&actor->prng, 1, size - 1));
    connection_post(connection, EVENT_ACTOR_REQUEST, actor->place, &actor->prng);
    host_touch(&actor->world->hosts[event->node]);
}

static void send_batch(struct actor *actor)
{
    struct world *world = actor->world;
    struct sim_connection *connection = &actor->connection;
    const node_id first =
        actor->role->gathers ? (actor - actor->number)->connection.host : NODE_NONE;
    const bool joins =
        first != NODE_NONE && first != connection->host && prng_chance(&actor->prng, 3, 4);
    if (connection->host == NODE_NONE || joins ||
        (world->phase == PHASE_FIRE && !actor->role->stays && prng_chance(&actor->prng, 1, 8))) {
        disconnect(actor);
        const node_id id = joins ? first : budget_choose_host(world, &actor->prng);
        if (id == NODE_NONE || !host_has_booted(&world->hosts[id])) {
            return;
        }
        connection->host = id;
    }
    actor->reply_count = 0;
    actor->patience_us = PATIENCE_US + MILLISECOND * world->options.request_timeout_ms;
    actor->role->fill_batch(actor);
    if (actor->reply_count > 0) {
        actor->replies_due = actor->reply_count;
        actor->sent_us = world->now_us;
        world->operations_done += world->phase == PHASE_FIRE;
        connection_post(connection, EVENT_ACTOR_REQUEST, actor->place, &actor->prng);
    }
}

static uint64_t draw_gap(struct actor *actor)
{
    const struct world *world = actor->world;
    const bool is_in_step = actor->role->wakes_in_step;
    if (world->phase != PHASE_FIRE) {
        return is_in_step ? POLL_US - world->now_us % POLL_US : POLL_US;
    }
    const uint64_t gap_us = is_in_step ? actor->gap_mean_us - world->now_us % actor->gap_mean_us
                                       : 1 + draw_exponential(&actor->prng, actor->gap_mean_us);
    const uint64_t left_us =
        world->phase_until_us > world->now_us ? world->phase_until_us - world->now_us : 0;
    /* The actor must not sleep far into the closing phase. */
    return gap_us < left_us ? gap_us : left_us + POLL_US;
}

void actor_wake(struct actor *actor, const struct event *event)
{
    const struct world *world = actor->world;
    if (event->b != actor->wake_number) {
        return;
    }
    const bool has_faults = world->phase == PHASE_FIRE;
    const node_id host = actor->connection.host;
    if ((actor->replies_due > 0 && world->now_us >= actor->sent_us + actor->patience_us) ||
        (host != NODE_NONE && !has_faults && !budget_is_in_core(world, host))) {
        world_trace(actor->world, "%s %u leaves node %u", actor->role->name, actor->number, host);
        disconnect(actor);
    }
    if (actor->replies_due == 0 &&
        (has_faults || (world->phase == PHASE_CLOSING && has_work(actor)))) {
        send_batch(actor);
    }
    const uint64_t gap_us = draw_gap(actor);
    const bool is_hasty = actor->replies_due > 0 && actor->patience_us < PATIENCE_US;
    actor_wake_after(actor, is_hasty && actor->patience_us < gap_us ? actor->patience_us : gap_us);
}

/* ---- replies ---- */

static int shown_size(struct bytes text)
{
    return (int)(text.size < SHOWN_SIZE_MAX ? text.size : SHOWN_SIZE_MAX);
}

void actor_report_reply(const struct actor *actor, const struct resp_reply *reply)
{
    violation_report(&actor->world->violation, "protocol", "%s %u was answered %.*s",
                     actor->role->name, actor->number, shown_size(reply->text),
                     (const char *)reply->text.data);
}

static void collect(struct actor *actor)
{
    struct world *world = actor->world;
    struct session *session = actor->connection.session;
    struct buf *output = session_output(session);
    actor->connection.has_output = false;
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const bool is_http = actor->connection.kind == SESSION_HTTP;
        const int err = (is_http ? http_read : resp_read)(buf_bytes(output), &world->actors.joined,
                                                          &reply, &consumed);
        if (err == Q_EAGAIN && is_http) {
            break; /* The rest of a streamed response comes later. */
        }
        if (err != Q_OK || (actor->replies_due == 0 && !actor->role->takes_pushes)) {
            violation_report(&world->violation, "protocol", "%s %u: %s", actor->role->name,
                             actor->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        world_trace(world, "%s %u <- node %u: %.*s", actor->role->name, actor->number,
                    actor->connection.host, shown_size(reply.text), (const char *)reply.text.data);
        world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | actor->place);
        const uint32_t at = actor->replies_due > 0 && !reply.is_push
                                ? actor->reply_count - actor->replies_due--
                                : ACTOR_PUSH;
        actor->role->on_reply(actor, at, &reply);
        buf_trim(output, consumed);
    }
    session_resume(session);
    if (session_wants_close(session)) {
        if (actor->role->closed != NULL) {
            actor->role->closed(actor);
        }
        disconnect(actor);
    }
}

void actors_collect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->actors.count; i++) {
        struct actor *actor = &world->actors.all[i];
        /* Resuming a session may serve commands that it had held back. */
        while (actor->connection.host == host && actor->connection.has_output) {
            collect(actor);
        }
    }
}
