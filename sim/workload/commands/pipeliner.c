/* Manages a pipeliner's connection: when the client sends, to which node, and when it gives up. */
#include "sim/workload/commands/pipeliner.h"

#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#define RUN_WRITES_MEAN      5
#define LOCK_RUN_WRITES_MEAN 2 /* Counting the runs that are left out. */
#define BURST_GAP_US         (40 * MILLISECOND)
#define POLL_US              (200 * MILLISECOND)

static uint32_t write_budget(const struct sim_options *options)
{
    const uint32_t share = options->operation_count / 5 + 1;
    return share < ORDER_WRITES_MAX ? share : ORDER_WRITES_MAX;
}

void pipeliners_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    for (uint32_t i = 0; i < options->pipeliner_count; i++) {
        struct pipeliner *pipeliner = &world->pipeliners[i];
        *pipeliner =
            (struct pipeliner){.world = world, .number = i, .writes_left = write_budget(options)};
        prng_init(&pipeliner->prng, hash_bytes_seeded(bytes_of_text("pipeliner"), options->seed) ^
                                        (uint64_t)options->variation << 40 ^ i);
        order_init(&pipeliner->order, i, &world->violation);
    }
}

void pipeliners_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        session_free(world->pipeliners[i].session);
        buf_deinit(&world->pipeliners[i].request);
        buf_deinit(&world->pipeliners[i].joined);
    }
}

static void wake_after(struct pipeliner *pipeliner, uint64_t delay_us)
{
    events_push(&pipeliner->world->events,
                (struct event){.at_us = pipeliner->world->now_us + delay_us,
                               .kind = EVENT_PIPELINER,
                               .a = pipeliner->number,
                               .b = ++pipeliner->wake_number});
}

void pipeliners_wake(struct world *world)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        wake_after(&world->pipeliners[i], i);
    }
}

bool pipeliners_are_idle(const struct world *world)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        if (world->pipeliners[i].pending_count > 0) {
            return false;
        }
    }
    return true;
}

bool pipeliners_are_closed(const struct world *world)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        if (world->pipeliners[i].closed < ORDER_LEADERLESS) {
            return false;
        }
    }
    return true;
}

/* ---- the connection ---- */

static void disconnect(struct pipeliner *pipeliner)
{
    session_free(pipeliner->session);
    pipeliner->session = NULL;
    pipeliner->has_output = false;
    pipeliner->host = NODE_NONE;
    buf_clear(&pipeliner->request);
    for (uint32_t i = 0; i < pipeliner->pending_count; i++) {
        if (pipeliner->pending[i].kind == PIPELINED_WRITE) {
            order_in_doubt(&pipeliner->order, pipeliner->pending[i].write);
        }
    }
    pipeliner->pending_count = 0;
    pipeliner->expects_lock = false;
    pipeliner->is_local = false;
    pipeliner->lock_step_count = 0;
}

void pipeliners_disconnect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        if (world->pipeliners[i].host == host) {
            disconnect(&world->pipeliners[i]);
        }
    }
}

/* A keyspace that keeps siblings is not usable: there a later write does not replace an earlier
 * one. */
static bool has_leaderless_keyspace(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace =
        map->version > 0 ? cluster_map_keyspace_by_number(map, CAUSAL_KEYSPACE) : NULL;
    return keyspace != NULL && !keyspace->keeps_siblings;
}

static void reconnect(struct pipeliner *pipeliner)
{
    const struct world *world = pipeliner->world;
    disconnect(pipeliner);
    pipeliner->host = budget_choose_host(pipeliner->world, &pipeliner->prng);
    if (pipeliner->host == NODE_NONE) {
        return;
    }
    order_connect(&pipeliner->order);
    pipeliner->is_leaderless = world->phase == PHASE_FIRE && has_leaderless_keyspace(world) &&
                               prng_chance(&pipeliner->prng, 1, 2);
    if (pipeliner->is_leaderless) {
        pipeliner_send_select(pipeliner);
    }
}

static bool has_work(const struct pipeliner *pipeliner)
{
    const enum phase phase = pipeliner->world->phase;
    return phase == PHASE_FIRE ? pipeliner->writes_left > 0
                               : phase == PHASE_CLOSING && pipeliner->closed < ORDER_LEADERLESS;
}

/* No command is sent behind a SELECT that may still fail: it would go to the wrong keyspace. */
static bool may_send(const struct pipeliner *pipeliner)
{
    return pipeliner->pending_count == 0 ||
           (pipeliner->world->phase == PHASE_FIRE &&
            pipeliner->pending[0].kind != PIPELINED_SELECT &&
            pipeliner->pending_count < pipeliner->world->options.pipeliner_depth);
}

static void send(struct pipeliner *pipeliner)
{
    struct world *world = pipeliner->world;
    const bool closes = world->phase == PHASE_CLOSING;
    if (pipeliner->pending_count == 0) {
        pipeliner->waits_since_us = world->now_us;
        if (pipeliner->host == NODE_NONE || closes ||
            (!pipeliner_is_in_lock_run(pipeliner) && prng_chance(&pipeliner->prng, 1, 6))) {
            reconnect(pipeliner);
        }
    }
    if (pipeliner->host == NODE_NONE) {
        return;
    }
    if (closes) {
        pipeliner_send_closing_read(pipeliner);
    } else if (may_send(pipeliner)) {
        pipeliner_send_run(pipeliner);
    }
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&pipeliner->prng, 500),
                               .kind = EVENT_PIPELINER_REQUEST,
                               .node = pipeliner->host,
                               .incarnation = world->hosts[pipeliner->host].incarnation,
                               .a = pipeliner->number,
                               .b = pipeliner->order.connection});
}

/* Returns the delay before the next run. Half of the runs follow almost at once; the others spread
 * the client's writes over the fault phase. */
static uint64_t draw_gap(struct pipeliner *pipeliner)
{
    const struct sim_options *options = &pipeliner->world->options;
    if (pipeliner_is_in_lock_run(pipeliner)) { /* Often less than a round trip. */
        return draw_log_uniform(&pipeliner->prng, 300, BURST_GAP_US);
    }
    if (prng_chance(&pipeliner->prng, 1, 2)) {
        return 1 + prng_below(&pipeliner->prng, BURST_GAP_US);
    }
    const uint64_t run_writes = options->no_ops ? LOCK_RUN_WRITES_MEAN : RUN_WRITES_MEAN;
    const uint64_t mean_us = options->duration_us * 2 * run_writes / write_budget(options);
    return 1 + draw_exponential(&pipeliner->prng, mean_us);
}

void pipeliner_wake(struct pipeliner *pipeliner, const struct event *event)
{
    struct world *world = pipeliner->world;
    if (event->b != pipeliner->wake_number) {
        return;
    }
    const uint64_t patience_us = SECOND + MILLISECOND * world->options.request_timeout_ms;
    /* After the faults one deadline holds for the whole pipeline, so that the phase can end. */
    if (pipeliner->pending_count > 0 && world->now_us >= pipeliner->waits_since_us + patience_us) {
        world_trace(world, "pipeliner %u gives up waiting for node %u", pipeliner->number,
                    pipeliner->host);
        disconnect(pipeliner);
    }
    if (has_work(pipeliner) && may_send(pipeliner)) {
        send(pipeliner);
    }
    if (has_work(pipeliner) && world->phase == PHASE_FIRE) {
        wake_after(pipeliner, draw_gap(pipeliner));
    } else if (has_work(pipeliner) || pipeliner->pending_count > 0) {
        wake_after(pipeliner, POLL_US);
    }
}

static void wake_session(void *context, struct session *session)
{
    struct pipeliner *pipeliner = context;
    (void)session;
    pipeliner->has_output = true;
}

void pipeliner_request(struct pipeliner *pipeliner, const struct event *event)
{
    struct world *world = pipeliner->world;
    struct host *host = &world->hosts[event->node];
    const struct bytes request = buf_bytes(&pipeliner->request);
    if (pipeliner->order.connection != event->b || pipeliner->host != host->id ||
        host->stop.stage == STOP_DRAINING || request.size == 0) {
        return;
    }
    if (pipeliner->session == NULL) {
        pipeliner->session =
            session_new(&host->front, SESSION_RESP, "10.1.0.4:1", wake_session, pipeliner);
    }
    memcpy(session_input_reserve(pipeliner->session, request.size), request.data, request.size);
    session_input_added(pipeliner->session, request.size);
    buf_clear(&pipeliner->request);
    pipeliner->has_output = true;
    host_touch(host);
}

/* ---- replies ---- */

static void collect(struct pipeliner *pipeliner)
{
    struct world *world = pipeliner->world;
    struct buf *output = session_output(pipeliner->session);
    pipeliner->has_output = false;
    check_session(&world->violation, session_input_size(pipeliner->session), buf_size(output));
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const int err = resp_read(buf_bytes(output), &pipeliner->joined, &reply, &consumed);
        if (err == Q_EAGAIN) {
            break;
        }
        if (err != Q_OK || pipeliner->pending_count == 0) {
            violation_report(&world->violation, "protocol", "pipeliner %u: %s", pipeliner->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        const struct pipelined command = pipeliner->pending[0];
        pipeliner->pending_count--;
        memmove(pipeliner->pending, pipeliner->pending + 1,
                pipeliner->pending_count * sizeof command);
        if (world->phase == PHASE_FIRE) {
            pipeliner->waits_since_us = world->now_us;
        }
        world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | pipeliner->number);
        if (!pipeliner_take_reply(pipeliner, &command, &reply)) {
            disconnect(pipeliner);
            return;
        }
        buf_trim(output, consumed);
    }
    session_resume(pipeliner->session);
    if (session_wants_close(pipeliner->session)) {
        disconnect(pipeliner);
    }
}

void pipeliners_collect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.pipeliner_count; i++) {
        struct pipeliner *pipeliner = &world->pipeliners[i];
        if (pipeliner->host == host && pipeliner->has_output) {
            collect(pipeliner);
        }
    }
}
