/* A teller's connection: the same as a client's, to one node at a time. */
#include "sim/workload/transactions/bank_client.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

void teller_init(struct teller *teller, struct world *world, uint32_t number)
{
    const struct sim_options *options = &world->options;
    *teller = (struct teller){.world = world, .number = number};
    /* A source of its own: tellers draw nothing from the world, and change no run without them. */
    prng_init(&teller->prng, hash_bytes_seeded(bytes_of_text("tellers"), options->seed) ^
                                 (uint64_t)options->variation << 40 ^ number);
    const uint32_t share = options->operation_count / options->client_count + 1;
    teller->deeds_left = share < TELLER_DEEDS_MAX ? share : TELLER_DEEDS_MAX;
}

void teller_deinit(struct teller *teller)
{
    session_free(teller->session);
    buf_deinit(&teller->request);
    buf_deinit(&teller->joined);
    buf_deinit(&teller->first_answer);
}

bool teller_is_idle(const struct teller *teller)
{
    return teller->deed == DEED_NONE;
}

void teller_wake_after(struct teller *teller, uint64_t delay_us)
{
    events_push(&teller->world->events, (struct event){.at_us = teller->world->now_us + delay_us,
                                                       .kind = EVENT_TELLER,
                                                       .a = teller->number,
                                                       .b = ++teller->wake_number});
}

static uint64_t think_time(struct teller *teller)
{
    const struct sim_options *options = &teller->world->options;
    if (teller->world->phase != PHASE_FIRE || teller->deed != DEED_NONE) {
        return 10 * MILLISECOND;
    }
    return draw_exponential(&teller->prng, options->duration_us * options->client_count /
                                               (options->operation_count + UINT64_C(1)));
}

/* The last read of the accounts is for what the core owes, as the closing reads of clients. */
static bool would_ask(const struct world *world, node_id id)
{
    return world->phase != PHASE_CLOSING || atlas_is_in_core(world, id);
}

static node_id choose_host(struct teller *teller)
{
    const struct world *world = teller->world;
    node_id up[SIM_NODES_MAX];
    size_t count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (id == teller->shuns && world->options.node_count > 1) {
            continue;
        }
        if (world->hosts[id].node != NULL && would_ask(world, id)) {
            up[count++] = id;
        }
    }
    teller->shuns = NODE_NONE;
    return count == 0 ? NODE_NONE : up[prng_below(&teller->prng, count)];
}

static bool has_work(const struct teller *teller)
{
    const struct world *world = teller->world;
    if (teller->deed != DEED_NONE) {
        return true;
    }
    return world->phase == PHASE_FIRE ? teller->deeds_left > 0
                                      : world->phase == PHASE_CLOSING && teller->number == 0 &&
                                            world->bank_closed < BANK_LINES;
}

static void send(struct teller *teller)
{
    struct world *world = teller->world;
    teller_say(teller);
    teller->replies_due = teller->reply_count;
    teller->connection++; /* The patience of the batch before is not that of this one. */
    const size_t size = buf_size(&teller->request);
    world->request_size_max = size > world->request_size_max ? size : world->request_size_max;
    world_trace(world, "teller %u -> node %u: %s", teller->number, teller->host,
                teller_text(teller));
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&teller->prng, 500),
                               .kind = EVENT_TELLER_REQUEST,
                               .node = teller->host,
                               .incarnation = world->hosts[teller->host].incarnation,
                               .a = teller->number,
                               .b = teller->connection});
    const uint64_t patience_us = world->phase == PHASE_FIRE
                                     ? world->options.patience_us
                                     : SECOND + MILLISECOND * world->options.request_timeout_ms;
    events_push(&world->events, (struct event){.at_us = world->now_us + patience_us,
                                               .kind = EVENT_TELLER_TIMEOUT,
                                               .a = teller->number,
                                               .b = teller->connection});
}

void teller_wake(struct teller *teller, const struct event *event)
{
    struct world *world = teller->world;
    if (event->b != teller->wake_number || teller->replies_due > 0 || world->phase == PHASE_OVER ||
        !has_work(teller)) {
        return;
    }
    /* What WATCH noted would be gone with the connection. */
    const bool watches = teller->deed == DEED_COUNT && teller->executes;
    const bool leaves = !watches && prng_chance(&teller->prng, world->options.switch_percent, 100);
    if (teller->host == NODE_NONE || leaves || !would_ask(world, teller->host)) {
        teller_disconnect(teller);
        teller->host = choose_host(teller);
    }
    if (teller->host == NODE_NONE) {
        teller_wake_after(teller, 100 * MILLISECOND);
        return;
    }
    if (teller->deed == DEED_NONE) {
        teller_draw(teller);
    }
    send(teller);
}

static void wake_session(void *context, struct session *session)
{
    struct teller *teller = context;
    Q_CHECK(teller->session == NULL || teller->session == session);
    teller->has_output = true;
}

void teller_request(struct teller *teller, const struct event *event)
{
    struct host *host = &teller->world->hosts[event->node];
    if (teller->connection != event->b || teller->host != host->id ||
        host->stop.stage == STOP_DRAINING) {
        return;
    }
    if (teller->session == NULL) {
        teller->session =
            session_new(&host->front, SESSION_RESP, "10.1.0.2:1", wake_session, teller);
    }
    /* In two pieces: a transaction need not come as one. */
    struct bytes rest = buf_bytes(&teller->request);
    size_t piece = (size_t)prng_between(&teller->prng, 1, rest.size);
    while (rest.size > 0) {
        memcpy(session_input_reserve(teller->session, piece), rest.data, piece);
        session_input_added(teller->session, piece);
        rest = bytes_of(rest.data + piece, rest.size - piece);
        piece = rest.size;
    }
    teller->has_output = true;
    host_touch(host);
}

/* Under fire tellers come back to whom they please. Later they learn: a node may stay slow. */
static void shun(struct teller *teller)
{
    if (teller->world->phase != PHASE_FIRE) {
        teller->shuns = teller->host;
        teller->leaves = true;
    }
}

void teller_collect(struct teller *teller)
{
    struct world *world = teller->world;
    teller->has_output = false;
    if (teller->session == NULL) {
        return;
    }
    struct buf *output = session_output(teller->session);
    check_session(&world->violation, session_input_size(teller->session), buf_size(output));
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const int err = resp_read(buf_bytes(output), &teller->joined, &reply, &consumed);
        if (err == Q_EAGAIN) {
            break;
        }
        if (err != Q_OK || teller->replies_due == 0) {
            violation_report(&world->violation, "protocol", "teller %u: %s", teller->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        if (reply.kind == RESP_ERROR) {
            shun(teller);
        }
        world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | teller->number);
        teller_hear(teller, teller->reply_count - teller->replies_due--, &reply);
        buf_trim(output, consumed);
        if (teller->replies_due == 0) {
            teller_wake_after(teller, think_time(teller));
        }
    }
    session_resume(teller->session);
    if (teller->leaves && teller->replies_due == 0) {
        teller_disconnect(teller);
    }
}

void teller_disconnect(struct teller *teller)
{
    session_free(teller->session);
    teller->session = NULL;
    teller->has_output = false;
    teller->host = NODE_NONE;
    teller->leaves = false;
    teller->connection++;
    if (teller->replies_due > 0) {
        teller->replies_due = 0;
        teller_lose(teller);
        teller_wake_after(teller, prng_below(&teller->prng, 200 * MILLISECOND));
    }
    if (teller->deed == DEED_COUNT) {
        teller->executes = false; /* It watches nothing any more. */
    }
}

void teller_timeout(struct teller *teller, const struct event *event)
{
    if (teller->connection == event->b && teller->replies_due > 0) {
        world_trace(teller->world, "teller %u gives up waiting for node %u", teller->number,
                    teller->host);
        shun(teller);
        teller_disconnect(teller);
    }
}
