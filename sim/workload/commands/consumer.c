#include "sim/workload/commands/consumer.h"

#include "base/err.h"
#include "base/hash.h"
#include "node/context/facts.h"
#include "sim/fault/budget.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

/* Mean number of commands per consumer during the faults. */
#define TASKS_MEAN 60
#define POLL_US    (100 * MILLISECOND)
/* The part of DELIVERIES_MAX that is reserved for the closing phase. */
#define JOBS_SPARE 512

#define TEXT_SIZE_MAX 96

static const uint32_t TIMEOUTS_MS[] = {0, 0, 1, 50, 500, 3000};
static const char *const CREATE_GROUP[] = {"XGROUP CREATE", " g 0 MKSTREAM"};
/* By enum queue_type. */
static const char *const LENGTHS[][2] = {{"LLEN", ""}, {"ZCARD", ""}, {"XLEN", ""}};
static const char *const LAST_READS[][2] = {
    {"LRANGE", " 0 -1"}, {"ZRANGE", " 0 -1"}, {"XREADGROUP GROUP g c0 STREAMS", " >"}};

static enum queue_type queue_type_of(const struct world *world)
{
    return (enum queue_type)world->options.queue_type;
}

void consumers_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    world->consumers.deliveries.violation = &world->violation;
    for (uint32_t i = 0; i < options->consumer_count; i++) {
        struct consumer *consumer = &world->consumers.all[i];
        *consumer = (struct consumer){.world = world, .connection = {.world = world}, .number = i};
        prng_init(&consumer->prng, hash_bytes_seeded(bytes_of_text("consumer"), options->seed) ^
                                       (uint64_t)options->variation << 40 ^ i);
    }
}

void consumers_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        connection_deinit(&world->consumers.all[i].connection);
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

/* Counts the jobs that an unanswered command may have taken. A read of streams takes one job from
 * each stream, and the final read takes all that are left. */
static void note_doubt(const struct consumer *consumer)
{
    uint32_t *in_doubt = &consumer->world->consumers.deliveries.pops_in_doubt;
    const bool has_streams = queue_type_of(consumer->world) == QUEUE_STREAM;
    if (consumer->task == CONSUMER_POP) {
        *in_doubt += has_streams ? consumer->list_count : 1;
    } else if (consumer->task == CONSUMER_LAST_READ && has_streams) {
        *in_doubt += DELIVERIES_MAX;
    }
}

static void disconnect(struct consumer *consumer)
{
    if (buf_size(&consumer->connection.request) == 0) {
        note_doubt(consumer);
    }
    connection_hang_up(&consumer->connection);
    consumer->task = CONSUMER_IDLE;
}

void consumers_disconnect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        if (world->consumers.all[i].connection.host == host) {
            disconnect(&world->consumers.all[i]);
        }
    }
}

static void post(struct consumer *consumer)
{
    connection_post(&consumer->connection, EVENT_CONSUMER_REQUEST, consumer->number,
                    &consumer->prng);
}

/* ---- commands ---- */

static void send(struct consumer *consumer, enum consumer_task task, const char *text)
{
    world_trace(consumer->world, "consumer %u -> node %u: %s", consumer->number,
                consumer->connection.host, text);
    consumer->task = task;
    consumer->began_us = consumer->world->now_us;
    resp_append_words(&consumer->connection.request, text);
    post(consumer);
}

/* The job's number is the only integer in the element, so that find_jobs can recognize it in every
 * reply. */
static void push(struct consumer *consumer, uint32_t list)
{
    char text[TEXT_SIZE_MAX];
    const uint32_t job = deliveries_push(&consumer->world->consumers.deliveries, list);
    switch (queue_type_of(consumer->world)) {
    case QUEUE_LIST: (void)snprintf(text, sizeof text, "RPUSH {queue}%u %u", list, job); break;
    case QUEUE_SORTED_SET:
        (void)snprintf(text, sizeof text, "ZADD {queue}%u %u.5 %u", list, job % 7, job);
        break;
    case QUEUE_STREAM:
        (void)snprintf(text, sizeof text, "XADD {queue}%u * job %u", list, job);
        break;
    }
    consumer->job = job;
    send(consumer, CONSUMER_PUSH, text);
}

static void pop(struct consumer *consumer)
{
    char text[TEXT_SIZE_MAX];
    const enum queue_type type = queue_type_of(consumer->world);
    consumer->list_count = (uint32_t)prng_between(&consumer->prng, 1, DELIVERY_LISTS);
    const char *keys = consumer->list_count > 1 ? "{queue}0 {queue}1" : "{queue}0";
    const uint32_t ms =
        TIMEOUTS_MS[prng_below(&consumer->prng, sizeof TIMEOUTS_MS / sizeof TIMEOUTS_MS[0])];
    consumer->may_block = true;
    if (type == QUEUE_STREAM) {
        /* No job is idle for so long, so CLAIM changes only how the leader queues the reader. */
        const bool claims = consumer->number % 2 == 0;
        (void)snprintf(text, sizeof text, "XREADGROUP GROUP g c%u COUNT 1 BLOCK %u%s STREAMS %s %s",
                       consumer->number, ms, claims ? " CLAIM 99999999999" : "", keys,
                       consumer->list_count > 1 ? "> >" : ">");
    } else if (consumer->world->options.no_ops && prng_chance(&consumer->prng, 1, 2)) {
        consumer->list_count = 1;
        consumer->may_block = false;
        (void)snprintf(text, sizeof text, "%s {queue}0", type == QUEUE_LIST ? "LPOP" : "ZPOPMIN");
    } else {
        (void)snprintf(text, sizeof text, "%s %s %u.%03u",
                       type == QUEUE_LIST ? "BLPOP" : "BZPOPMIN", keys, ms / 1000, ms % 1000);
    }
    send(consumer, CONSUMER_POP, text);
}

/* Sends `words[0]`, the queue's key, and `words[1]` as one command. */
static void send_about(struct consumer *consumer,
                       enum consumer_task task,
                       const char *const words[2],
                       uint32_t list)
{
    char text[TEXT_SIZE_MAX];
    (void)snprintf(text, sizeof text, "%s {queue}%u%s", words[0], list, words[1]);
    send(consumer, task, text);
}

static void close_next(struct consumer *consumer)
{
    struct consumers *consumers = &consumer->world->consumers;
    const enum queue_type type = queue_type_of(consumer->world);
    bool are_all_served = true;
    for (uint32_t i = 1; i < consumer->world->options.consumer_count; i++) {
        are_all_served = are_all_served && consumers->all[i].task == CONSUMER_IDLE;
    }
    if (are_all_served) {
        send_about(consumer, CONSUMER_LAST_READ, LAST_READS[type], consumers->lists_read);
    } else if (consumers->needs_job && consumers->deliveries.count < DELIVERIES_MAX) {
        consumers->needs_job = false;
        push(consumer, 0);
    } else {
        send_about(consumer, CONSUMER_LENGTH, LENGTHS[type], 0);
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
    if (consumer->connection.host == NODE_NONE || prng_chance(&consumer->prng, 1, 8)) {
        disconnect(consumer);
        consumer->connection.host = budget_choose_host(world, &consumer->prng);
    }
    if (consumer->connection.host == NODE_NONE) {
        return;
    }
    const uint32_t groups = world->consumers.groups_created;
    if (consumer->number == 0 && queue_type_of(world) == QUEUE_STREAM && groups < DELIVERY_LISTS) {
        send_about(consumer, CONSUMER_CREATE_GROUP, CREATE_GROUP, groups);
    } else if (world->phase == PHASE_CLOSING) {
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
    if (consumer->connection.host != NODE_NONE && !is_under_fire &&
        !budget_is_in_core(world, consumer->connection.host)) {
        disconnect(consumer);
    }
    if (consumer->task == CONSUMER_IDLE && has_work(consumer)) {
        begin_task(consumer);
    } else if (consumer->task == CONSUMER_POP && is_under_fire &&
               buf_size(&consumer->connection.request) == 0 && prng_chance(&consumer->prng, 1, 8)) {
        world_trace(world, "consumer %u hangs up", consumer->number);
        post(consumer); /* An empty request ends the input. */
    }
    if (is_under_fire) {
        /* Consumer 0 acts more often, so that there are about as many pushes as pops. */
        const uint64_t rate = consumer->number == 0 ? world->options.consumer_count / 2 + 1 : 1;
        wake_after(consumer,
                   1 + draw_exponential(&consumer->prng,
                                        world->options.duration_us / TASKS_MEAN / rate + 1));
    } else if (has_work(consumer) || consumer->task != CONSUMER_IDLE) {
        wake_after(consumer, POLL_US);
    }
}

/* ---- replies ---- */

/* Reports each job number in the comma-separated `text` to the checker as found. */
static void find_jobs(struct consumer *consumer, struct bytes text)
{
    for (size_t from = 0, to = 0; to <= text.size && text.size > 0; to++) {
        if (to < text.size && text.data[to] != ',') {
            continue;
        }
        int64_t job = 0;
        /* The integers that CLAIM adds to an entry do not follow its field. */
        const bool may_be_job = queue_type_of(consumer->world) != QUEUE_STREAM ||
                                (from >= 4 && memcmp(text.data + from - 4, "job,", 4) == 0);
        if (may_be_job && bytes_to_int64(bytes_of(text.data + from, to - from), &job)) {
            deliveries_found(&consumer->world->consumers.deliveries, job, consumer->began_us);
        }
        from = to + 1;
    }
}

/* A blocking pop in doubt waits for its outcome while its client and its node stay. Only if the
 * replicas have forgotten it may it give up, which takes two request timeouts, less the drift of
 * clocks. */
static void check_patience(const struct consumer *consumer)
{
    struct world *world = consumer->world;
    const char *failure = NULL;
    const uint64_t waited_ms = (world->now_us - consumer->began_us) / MILLISECOND;
    if (consumer->task == CONSUMER_POP && consumer->may_block &&
        waited_ms < (uint64_t)world->options.request_timeout_ms * 3 / 2 &&
        !session_wants_close(consumer->connection.session) &&
        node_health(world->hosts[consumer->connection.host].node->ctx, &failure) == Q_OK) {
        violation_report(&world->violation, "deliveries",
                         "the blocking pop of consumer %u has given up in doubt after %llu ms",
                         consumer->number, (unsigned long long)waited_ms);
    }
}

static void take_error(struct consumer *consumer, const struct resp_reply *reply)
{
    struct consumers *consumers = &consumer->world->consumers;
    if (resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        check_patience(consumer);
        note_doubt(consumer);
    } else if (consumer->task == CONSUMER_PUSH) {
        deliveries_refused(&consumers->deliveries, consumer->job);
    }
    consumers->groups_created += resp_is_error(reply, "BUSYGROUP ");
}

static void take_reply(struct consumer *consumer, const struct resp_reply *reply)
{
    struct world *world = consumer->world;
    struct consumers *consumers = &world->consumers;
    const bool is_empty =
        reply->kind == RESP_NIL || (reply->kind == RESP_ARRAY && reply->integer == 0);
    if (reply->kind == RESP_ERROR) {
        take_error(consumer, reply);
    } else if (consumer->task == CONSUMER_CREATE_GROUP) {
        consumers->groups_created++;
    } else if (consumer->task == CONSUMER_PUSH) {
        deliveries_acknowledged(&consumers->deliveries, consumer->job, world->now_us);
    } else if (consumer->task == CONSUMER_LENGTH) {
        /* The length of a stream includes the jobs that were taken. */
        consumers->needs_job = reply->integer == 0 || queue_type_of(world) == QUEUE_STREAM;
    } else if (is_empty && consumer->task == CONSUMER_POP) {
        deliveries_timed_out(
            &consumers->deliveries,
            (struct pop_timeout){consumer->began_us, world->now_us, consumer->list_count});
    } else {
        find_jobs(consumer, reply->kind == RESP_NIL ? bytes_of_text("") : reply->text);
        if (consumer->task == CONSUMER_LAST_READ && ++consumers->lists_read == DELIVERY_LISTS) {
            deliveries_close(&consumers->deliveries);
        }
    }
    consumer->task = CONSUMER_IDLE;
}

static void collect(struct consumer *consumer)
{
    struct world *world = consumer->world;
    struct buf *output = session_output(consumer->connection.session);
    consumer->connection.has_output = false;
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
    world_trace(world, "consumer %u <- node %u: %.*s", consumer->number, consumer->connection.host,
                (int)(reply.text.size < 80 ? reply.text.size : 80),
                reply.text.size > 0 ? (const char *)reply.text.data : "");
    world_note(world, hash_bytes(reply.text), (uint64_t)reply.kind << 32 | consumer->number);
    take_reply(consumer, &reply);
    buf_trim(output, consumed);
    session_resume(consumer->connection.session);
    if (session_wants_close(consumer->connection.session)) {
        disconnect(consumer);
    }
}

void consumers_collect(struct world *world, uint32_t host)
{
    for (uint32_t i = 0; i < world->options.consumer_count; i++) {
        struct consumer *consumer = &world->consumers.all[i];
        if (consumer->connection.host == host && consumer->connection.has_output) {
            collect(consumer);
        }
    }
}
