/* Manages a bank client's connection, which goes to one node at a time. */
#include "sim/workload/transactions/bank_client.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

void bank_client_init(struct bank_client *client, struct world *world, uint32_t number)
{
    const struct sim_options *options = &world->options;
    *client = (struct bank_client){.world = world, .number = number};
    /* A separate generator, so that bank clients do not change the world's random draws. */
    prng_init(&client->prng, hash_bytes_seeded(bytes_of_text("tellers"), options->seed) ^
                                 (uint64_t)options->variation << 40 ^ number);
    const uint32_t share = options->operation_count / options->client_count + 1;
    client->ops_left = share < BANK_OPERATIONS_MAX ? share : BANK_OPERATIONS_MAX;
}

void bank_client_deinit(struct bank_client *client)
{
    session_free(client->session);
    buf_deinit(&client->request);
    buf_deinit(&client->joined);
    buf_deinit(&client->first_answer);
}

bool bank_client_is_idle(const struct bank_client *client)
{
    return client->op == BANK_OP_NONE;
}

void bank_client_wake_after(struct bank_client *client, uint64_t delay_us)
{
    events_push(&client->world->events, (struct event){.at_us = client->world->now_us + delay_us,
                                                       .kind = EVENT_BANK,
                                                       .a = client->number,
                                                       .b = ++client->wake_number});
}

static uint64_t think_time(struct bank_client *client)
{
    const struct sim_options *options = &client->world->options;
    if (client->world->phase != PHASE_FIRE || client->op != BANK_OP_NONE) {
        return 10 * MILLISECOND;
    }
    return draw_exponential(&client->prng, options->duration_us * options->client_count /
                                               (options->operation_count + UINT64_C(1)));
}

/* Whether the client may connect to node `id`. Final reads go only to the healthy majority
 * (sim/fault/budget.h), which must be able to answer. */
static bool would_ask(const struct world *world, node_id id)
{
    return world->phase != PHASE_CLOSING || budget_is_in_core(world, id);
}

static node_id choose_host(struct bank_client *client)
{
    const struct world *world = client->world;
    node_id up[SIM_NODES_MAX];
    size_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (id == client->shuns && world->options.node_count > 1) {
            continue;
        }
        if (world->hosts[id].node != NULL && would_ask(world, id)) {
            up[count++] = id;
        }
    }
    client->shuns = NODE_NONE;
    return count == 0 ? NODE_NONE : up[prng_below(&client->prng, count)];
}

static bool has_work(const struct bank_client *client)
{
    const struct world *world = client->world;
    if (client->op != BANK_OP_NONE) {
        return true;
    }
    return world->phase == PHASE_FIRE ? client->ops_left > 0
                                      : world->phase == PHASE_CLOSING && client->number == 0 &&
                                            world->bank_closed < BANK_LINES;
}

static void send(struct bank_client *client)
{
    struct world *world = client->world;
    bank_client_send(client);
    client->replies_due = client->reply_count;
    client->connection++; /* Invalidates the timeout event of the previous batch. */
    const size_t size = buf_size(&client->request);
    world->request_size_max = size > world->request_size_max ? size : world->request_size_max;
    world_trace(world, "teller %u -> node %u: %s", client->number, client->host,
                bank_client_text(client));
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&client->prng, 500),
                               .kind = EVENT_BANK_REQUEST,
                               .node = client->host,
                               .incarnation = world->hosts[client->host].incarnation,
                               .a = client->number,
                               .b = client->connection});
    const uint64_t patience_us = world->phase == PHASE_FIRE
                                     ? world->options.patience_us
                                     : SECOND + MILLISECOND * world->options.request_timeout_ms;
    events_push(&world->events, (struct event){.at_us = world->now_us + patience_us,
                                               .kind = EVENT_BANK_TIMEOUT,
                                               .a = client->number,
                                               .b = client->connection});
}

void bank_client_wake(struct bank_client *client, const struct event *event)
{
    struct world *world = client->world;
    if (event->b != client->wake_number || client->replies_due > 0 || world->phase == PHASE_OVER ||
        !has_work(client)) {
        return;
    }
    /* Stay between WATCH and EXEC: the watch would be lost with the connection. */
    const bool watches = client->op == BANK_OP_COUNT && client->executes;
    const bool leaves = !watches && prng_chance(&client->prng, world->options.switch_percent, 100);
    if (client->host == NODE_NONE || leaves || !would_ask(world, client->host)) {
        bank_client_disconnect(client);
        client->host = choose_host(client);
    }
    if (client->host == NODE_NONE) {
        bank_client_wake_after(client, 100 * MILLISECOND);
        return;
    }
    if (client->op == BANK_OP_NONE) {
        bank_client_draw(client);
    }
    send(client);
}

static void wake_session(void *context, struct session *session)
{
    struct bank_client *client = context;
    Q_CHECK(client->session == NULL || client->session == session);
    client->has_output = true;
}

void bank_client_request(struct bank_client *client, const struct event *event)
{
    struct host *host = &client->world->hosts[event->node];
    if (client->connection != event->b || client->host != host->id ||
        host->stop.stage == STOP_DRAINING) {
        return;
    }
    if (client->session == NULL) {
        client->session =
            session_new(&host->front, SESSION_RESP, "10.1.0.2:1", wake_session, client);
    }
    /* Deliver in two pieces, because a transaction need not arrive all at once. */
    struct bytes rest = buf_bytes(&client->request);
    size_t piece = (size_t)prng_between(&client->prng, 1, rest.size);
    while (rest.size > 0) {
        memcpy(session_input_reserve(client->session, piece), rest.data, piece);
        session_input_added(client->session, piece);
        rest = bytes_of(rest.data + piece, rest.size - piece);
        piece = rest.size;
    }
    client->has_output = true;
    host_touch(host);
}

/* After the faults, makes the client leave and avoid its current node, which may stay slow. Does
 * nothing during the faults. */
static void avoid_node(struct bank_client *client)
{
    if (client->world->phase != PHASE_FIRE) {
        client->shuns = client->host;
        client->leaves = true;
    }
}

void bank_client_collect(struct bank_client *client)
{
    struct world *world = client->world;
    client->has_output = false;
    if (client->session == NULL) {
        return;
    }
    struct buf *output = session_output(client->session);
    check_session(&world->violation, session_input_size(client->session), buf_size(output));
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const int err = resp_read(buf_bytes(output), &client->joined, &reply, &consumed);
        if (err == Q_EAGAIN) {
            break;
        }
        if (err != Q_OK || client->replies_due == 0) {
            violation_report(&world->violation, "protocol", "teller %u: %s", client->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        if (reply.kind == RESP_ERROR) {
            avoid_node(client);
        }
        world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | client->number);
        bank_client_on_reply(client, client->reply_count - client->replies_due--, &reply);
        buf_trim(output, consumed);
        if (client->replies_due == 0) {
            bank_client_wake_after(client, think_time(client));
        }
    }
    session_resume(client->session);
    if (client->leaves && client->replies_due == 0) {
        bank_client_disconnect(client);
    }
}

void bank_client_disconnect(struct bank_client *client)
{
    session_free(client->session);
    client->session = NULL;
    client->has_output = false;
    client->host = NODE_NONE;
    client->leaves = false;
    client->connection++;
    if (client->replies_due > 0) {
        client->replies_due = 0;
        bank_client_on_disconnect(client);
        bank_client_wake_after(client, prng_below(&client->prng, 200 * MILLISECOND));
    }
    if (client->op == BANK_OP_COUNT) {
        client->executes = false; /* The watch ended with the connection. */
    }
}

void bank_client_timeout(struct bank_client *client, const struct event *event)
{
    if (client->connection == event->b && client->replies_due > 0) {
        world_trace(client->world, "teller %u gives up waiting for node %u", client->number,
                    client->host);
        avoid_node(client);
        bank_client_disconnect(client);
    }
}
