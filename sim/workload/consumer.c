#include "sim/workload/consumer.h"

#include "base/err.h"
#include "base/hash.h"
#include "sim/fault/atlas.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

/* Commands of one consumer while there are faults. */
#define TASKS_MEAN 60
#define POLL_US    (100 * MILLISECOND)
/* Of DELIVERIES_MAX, for the closing phase. */
#define JOBS_SPARE 512

static const char *const TIMEOUTS[] = {"0", "0", "0.001", "0.05", "0.5", "3"};

void consumers_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    world->consumers.deliveries.violation = &world->violation;
    for (uint32_t i = 0; i < options->consumer_count; i++) {
        struct consumer *consumer = &world->consumers.all[i];
        *consumer = (struct consumer){.world = world, .number = i};
        prng_init(&consumer->prng, hash_bytes_seeded(bytes_of_text("consumer"), options->seed) ^
                                       (uint64_t)options->variation << 40 ^ i);
    }
}

void consumers_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        session_free(world->consumers.all[i].session);
        buf_deinit(&world->consumers.all[i].request);
    }
    buf_deinit(&world->consumers.joined);
}

static void wake_after(struct consumer *consumer, uint64_t delay_us)
{
    events_push(&consumer->world->events,
                (struct event){.at_us = consumer->world->now_us + delay_us,
                               .kind = EVENT_CONSUMER,
                               .a = consumer->number,
                               .b = ++consumer->wake_number});
}

void consumers_wake(struct world *world)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        wake_after(&world->consumers.all[i], i);
    }
}

bool consumers_are_closed(const struct world *world)
{
    return world->options.consumer_count == 0 || world->consumers.lists_read == DELIVERY_LISTS;
}

/* ---- the connection ---- */

static void disconnect(struct consumer *consumer)
{
    const bool has_arrived = buf_size(&consumer->request) == 0;
    consumer->world->consumers.deliveries.pops_in_doubt +=
        consumer->task == CONSUMER_POP && has_arrived;
    session_free(consumer->session);
    consumer->session = NULL;
    consumer->has_output = false;
    consumer->host = NODE_NONE;
    consumer->task = CONSUMER_IDLE;
    consumer->connection++;
    buf_clear(&consumer->request);
}

void consumers_disconnect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        if (world->consumers.all[i].host == host) {
            disconnect(&world->consumers.all[i]);
        }
    }
}

/* With no bytes to send, the event closes the consumer's side of the connection. */
static void post(struct consumer *consumer)
{
    struct world *world = consumer->world;
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&consumer->prng, 500),
                               .kind = EVENT_CONSUMER_REQUEST,
                               .node = consumer->host,
                               .incarnation = world->hosts[consumer->host].incarnation,
                               .a = consumer->number,
                               .b = consumer->connection});
}

static void wake_session(void *context, struct session *session)
{
    (void)session;
    ((struct consumer *)context)->has_output = true;
}

void consumer_request(struct consumer *consumer, const struct event *event)
{
    struct host *host = &consumer->world->hosts[event->node];
    const struct bytes request = buf_bytes(&consumer->request);
    if (consumer->connection != event->b || consumer->host != host->id ||
        host->stop.stage == STOP_DRAINING) {
        return;
    }
    if (consumer->session == NULL) {
        consumer->session =
            session_new(&host->front, SESSION_RESP, "10.1.0.5:1", wake_session, consumer);
    }
    if (request.size == 0) {
        session_finish(consumer->session);
    } else {
        memcpy(session_input_reserve(consumer->session, request.size), request.data, request.size);
        session_input_added(consumer->session, request.size);
        buf_clear(&consumer->request);
    }
    consumer->has_output = true;
    host_touch(host);
}

/* ---- commands ---- */

static void send(struct consumer *consumer, enum consumer_task task, const char *text)
{
    world_trace(consumer->world, "consumer %u -> node %u: %s", consumer->number, consumer->host,
                text);
    consumer->task = task;
    consumer->began_us = consumer->world->now_us;
    resp_append_words(&consumer->request, text);
    post(consumer);
}

static void push(struct consumer *consumer, uint32_t list)
{
    char text[64];
    consumer->job = deliveries_push(&consumer->world->consumers.deliveries, list);
    (void)snprintf(text, sizeof text, "RPUSH {queue}%u %u", list, consumer->job);
    send(consumer, CONSUMER_PUSH, text);
}

static void pop(struct consumer *consumer)
{
    char text[64];
    consumer->list_count = (uint32_t)prng_between(&consumer->prng, 1, DELIVERY_LISTS);
    (void)snprintf(text, sizeof text, "BLPOP {queue}0 %s%s",
                   consumer->list_count > 1 ? "{queue}1 " : "",
                   TIMEOUTS[prng_below(&consumer->prng, sizeof TIMEOUTS / sizeof TIMEOUTS[0])]);
    send(consumer, CONSUMER_POP, text);
}

static void close_next(struct consumer *consumer)
{
    struct consumers *consumers = &consumer->world->consumers;
    bool are_all_served = true;
    for (uint32_t i = 1; i < consumer->world->options.consumer_count; i++) {
        are_all_served = are_all_served && consumers->all[i].task == CONSUMER_IDLE;
    }
    if (are_all_served) {
        send(consumer, CONSUMER_LAST_READ,
             consumers->lists_read == 0 ? "LRANGE {queue}0 0 -1" : "LRANGE {queue}1 0 -1");
    } else if (consumers->needs_job && consumers->deliveries.count < DELIVERIES_MAX) {
        consumers->needs_job = false;
        push(consumer, 0);
    } else {
        send(consumer, CONSUMER_LENGTH, "LLEN {queue}0");
    }
}

static bool has_work(const struct consumer *consumer)
{
    const struct world *world = consumer->world;
    if (world->phase == PHASE_FIRE) {
        return world->consumers.deliveries.count < DELIVERIES_MAX - JOBS_SPARE;
    }
    return world->phase == PHASE_CLOSING && consumer->number == 0 && !consumers_are_closed(world);
}

static void begin_task(struct consumer *consumer)
{
    struct world *world = consumer->world;
    if (consumer->host == NODE_NONE || prng_chance(&consumer->prng, 1, 8)) {
        disconnect(consumer);
        consumer->host = atlas_choose_host(world, &consumer->prng);
    }
    if (consumer->host == NODE_NONE) {
        return;
    }
    if (world->phase == PHASE_CLOSING) {
        close_next(consumer);
    } else if (consumer->number == 0) {
        push(consumer, (uint32_t)prng_chance(&consumer->prng, 1, 4));
    } else {
        pop(consumer);
    }
}

void consumer_wake(struct consumer *consumer, const struct event *event)
{
    struct world *world = consumer->world;
    if (event->b != consumer->wake_number) {
        return;
    }
    const bool is_under_fire = world->phase == PHASE_FIRE;
    if (consumer->host != NODE_NONE && !is_under_fire && !atlas_is_in_core(world, consumer->host)) {
        disconnect(consumer);
    }
    if (consumer->task == CONSUMER_IDLE && has_work(consumer)) {
        begin_task(consumer);
    } else if (consumer->task == CONSUMER_POP && is_under_fire &&
               buf_size(&consumer->request) == 0 && prng_chance(&consumer->prng, 1, 8)) {
        world_trace(world, "consumer %u hangs up", consumer->number);
        post(consumer);
    }
    if (is_under_fire) {
        /* About as many pushes as pops. */
        const uint64_t rate = consumer->number == 0 ? world->options.consumer_count / 2 + 1 : 1;
        wake_after(consumer,
                   1 + draw_exponential(&consumer->prng,
                                        world->options.duration_us / TASKS_MEAN / rate + 1));
    } else if (has_work(consumer) || consumer->task != CONSUMER_IDLE) {
        wake_after(consumer, POLL_US);
    }
}

/* ---- replies ---- */

/* Each number in "a,b,c". */
static void find_jobs(struct consumer *consumer, struct bytes text)
{
    for (size_t from = 0, to = 0; to <= text.size && text.size > 0; to++) {
        if (to < text.size && text.data[to] != ',') {
            continue;
        }
        int64_t job = 0;
        if (bytes_to_int64(bytes_of(text.data + from, to - from), &job)) {
            deliveries_found(&consumer->world->consumers.deliveries, job, consumer->began_us);
        }
        from = to + 1;
    }
}

static void take_error(struct consumer *consumer, struct bytes text)
{
    static const char UNKNOWN[] = "OUTCOMEUNKNOWN";
    struct deliveries *deliveries = &consumer->world->consumers.deliveries;
    const bool is_unknown =
        text.size >= sizeof UNKNOWN - 1 && memcmp(text.data, UNKNOWN, sizeof UNKNOWN - 1) == 0;
    if (consumer->task == CONSUMER_PUSH && !is_unknown) {
        deliveries_refused(deliveries, consumer->job);
    }
    deliveries->pops_in_doubt += consumer->task == CONSUMER_POP && is_unknown;
}

static void take_reply(struct consumer *consumer, const struct resp_reply *reply)
{
    struct world *world = consumer->world;
    struct consumers *consumers = &world->consumers;
    if (reply->kind == RESP_ERROR) {
        take_error(consumer, reply->text);
    } else if (consumer->task == CONSUMER_PUSH) {
        deliveries_acknowledged(&consumers->deliveries, consumer->job, world->now_us);
    } else if (consumer->task == CONSUMER_LENGTH) {
        consumers->needs_job = reply->integer == 0;
    } else if (reply->kind == RESP_NIL) {
        deliveries_timed_out(
            &consumers->deliveries,
            (struct pop_timeout){consumer->began_us, world->now_us, consumer->list_count});
    } else {
        find_jobs(consumer, reply->text);
        if (consumer->task == CONSUMER_LAST_READ && ++consumers->lists_read == DELIVERY_LISTS) {
            deliveries_close(&consumers->deliveries);
        }
    }
    consumer->task = CONSUMER_IDLE;
}

static void collect(struct consumer *consumer)
{
    struct world *world = consumer->world;
    struct buf *output = session_output(consumer->session);
    consumer->has_output = false;
    if (buf_size(output) == 0) {
        return;
    }
    struct resp_reply reply;
    size_t consumed = 0;
    const int err = resp_read(buf_bytes(output), &world->consumers.joined, &reply, &consumed);
    if (err != Q_OK || consumer->task == CONSUMER_IDLE || consumed != buf_size(output)) {
        violation_report(&world->violation, "protocol", "consumer %u: not one reply to one command",
                         consumer->number);
        return;
    }
    world_trace(world, "consumer %u <- node %u: %.*s", consumer->number, consumer->host,
                (int)(reply.text.size < 80 ? reply.text.size : 80),
                reply.text.size > 0 ? (const char *)reply.text.data : "");
    world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | consumer->number);
    take_reply(consumer, &reply);
    buf_trim(output, consumed);
    session_resume(consumer->session);
    if (session_wants_close(consumer->session)) {
        disconnect(consumer);
    }
}

void consumers_collect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        struct consumer *consumer = &world->consumers.all[i];
        if (consumer->host == host && consumer->has_output) {
            collect(consumer);
        }
    }
}
