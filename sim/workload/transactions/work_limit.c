#include "sim/workload/transactions/work_limit.h"

#include "db/types/work.h"
#include "node/groups/groups.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#define WRITER_BATCHES     40
#define READER_BATCHES     10
#define SUBSCRIBER_BATCHES 40
#define PROMPTED_MAX       400

/* Large elements make much work at little cost. */
#define ELEMENTS     4
#define ELEMENT_SIZE 1600
#define ELEMENT_WORK (WORK_READ + ELEMENT_SIZE / 16)
#define LIFE_MS_MAX  3000

#define LIST    "{work}list"
#define CHANNEL "__keyspace@0__:{work}key"

/* ---- the writer ---- */

static void send_fill(struct actor *actor)
{
    actor_send(actor, "MULTI");
    actor_send(actor, "DEL " LIST);
    for (unsigned i = 0; i < ELEMENTS; i++) {
        actor_send(actor, "RPUSH " LIST " %0*u", ELEMENT_SIZE, i);
    }
    actor_send(actor, "SADD {work}set 1 2 3");
    actor_send(actor, "EXEC");
}

static void send_union(struct actor *actor)
{
    const uint64_t most = actor->world->options.work_max / WORK_OPEN;
    struct buf keys = {0};
    for (uint64_t left = prng_between(&actor->prng, most - most / 8, most + 1); left > 0; left--) {
        buf_append_text(&keys, " {work}set");
    }
    actor_send(actor, "SUNIONSTORE {work}union {work}set%.*s", (int)buf_size(&keys),
               (const char *)buf_bytes(&keys).data);
    buf_deinit(&keys);
}

static uint64_t keyspace_version(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace =
        map->version > 0 ? cluster_map_keyspace_by_number(map, 0) : NULL;
    return keyspace != NULL && keyspace->next_count == 0 ? keyspace->changed : UINT64_MAX;
}

static void send_searches(struct actor *actor, uint32_t element_count)
{
    for (uint32_t done = 0; done < element_count; done += ELEMENTS) {
        actor_send(actor, "LPOS " LIST " none MAXLEN %u",
                   (unsigned)min_u64(element_count - done, ELEMENTS));
    }
}

static void send_transaction(struct actor *actor, struct work_limit *state)
{
    const uint32_t write = ++state->events.write_count;
    if (write == 1) {
        state->keyspace_version = keyspace_version(actor->world);
    }
    actor_send(actor, "MULTI");
    actor_send(actor, "INCR {work}begun");
    actor_send(actor, "DEL {work}key%u", state->events.last_acknowledged);
    actor_send(actor, "SET {work}key%u a PX %u", write,
               (unsigned)draw_log_uniform(&actor->prng, 1, LIFE_MS_MAX));
    if (state->step != WORK_IS_SHORT) {
        const uint32_t most = actor->world->options.work_max / ELEMENT_WORK;
        send_searches(actor, state->step == WORK_EXCEEDS ? most + 1 : most);
    }
    actor_send(actor, "APPEND {work}key%u b", write);
    actor_send(actor, "INCR {work}ended");
    actor_send(actor, "EXEC");
}

/* After the faults a write must be acknowledged. So it is short: in tiny slices, a long one may
 * outlast the drawn request timeout. */
static void writer_act(struct actor *actor)
{
    static const enum work_step STEPS[] = {WORK_UNITES, WORK_FITS, WORK_FITS, WORK_FITS,
                                           WORK_EXCEEDS};
    struct work_limit *state = &actor->world->work_limit;
    const uint64_t drawn = prng_below(&actor->prng, sizeof STEPS / sizeof *STEPS);
    state->step = !state->is_filled                   ? WORK_FILLS
                  : actor->world->phase == PHASE_FIRE ? STEPS[drawn]
                                                      : WORK_IS_SHORT;
    if (state->step == WORK_FILLS) {
        send_fill(actor);
    } else if (state->step == WORK_UNITES) {
        send_union(actor);
    } else if (state->events.write_count < KEY_EVENTS_WRITES_MAX) {
        send_transaction(actor, state);
    }
}

static void check_transaction(struct actor *actor, const struct resp_reply *reply)
{
    struct work_limit *state = &actor->world->work_limit;
    const bool is_done = reply->kind == RESP_ARRAY;
    const bool is_too_big = resp_is_error(reply, "TOOBIG ");
    if (state->step == WORK_EXCEEDS ? is_done : is_too_big) {
        violation_report(&actor->world->violation, "work_limit",
                         "write %u is %s the work limit, and node %u has %s it",
                         state->events.write_count, is_done ? "past" : "within",
                         actor->connection.host, is_done ? "accepted" : "refused");
    } else if (is_done) {
        key_events_answered(&state->events, KEY_WRITE_ACKNOWLEDGED);
    } else if (is_too_big || resp_is_refusal(reply) || resp_is_error(reply, "EXECABORT ")) {
        key_events_answered(&state->events, KEY_WRITE_REFUSED);
    } else if (!resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        actor_report_reply(actor, reply);
    }
}

static void writer_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct work_limit *state = &actor->world->work_limit;
    if (at + 1 < actor->reply_count) {
        return;
    }
    switch (state->step) {
    case WORK_FILLS: state->is_filled = reply->kind == RESP_ARRAY; break;
    case WORK_UNITES: break;
    case WORK_IS_SHORT:
    case WORK_FITS:
    case WORK_EXCEEDS: check_transaction(actor, reply); break;
    }
}

static bool writer_has_work(const struct actor *actor)
{
    bool are_owed = true;
    for (uint32_t i = 0; i < KEY_EVENTS_SUBSCRIBERS; i++) {
        are_owed &= key_events_are_owed(&actor->world->work_limit.events, i);
    }
    return !are_owed;
}

/* ---- readers ---- */

static void reader_act(struct actor *actor)
{
    static const char *const READS[] = {
        ("LPOS " LIST " none"), ("SORT_RO " LIST " ALPHA LIMIT 0 0"),
        "SUNION {work}set {work}union", "SCAN 0 COUNT 5",
        ("EVAL_RO return(redis.call('LPOS',KEYS[1],'none')) 1 " LIST)};
    actor_send(actor, "Q.WITH LEVEL local MGET {work}begun {work}ended");
    actor_send(actor, "Q.WITH LEVEL local %s",
               READS[prng_below(&actor->prng, sizeof READS / sizeof *READS)]);
}

static void reader_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    const struct bytes both = reply->text;
    const size_t half = both.size / 2;
    if (at == 0 && reply->kind == RESP_ARRAY &&
        !bytes_equal(bytes_of(both.data, half),
                     bytes_of(both.data + half + 1, both.size - half - 1))) {
        violation_report(&actor->world->violation, "work_limit",
                         "node %u shows part of a transaction: its counters are %.*s",
                         actor->connection.host, (int)both.size, (const char *)both.data);
    }
}

void work_limit_prompt_readers(const struct host *host)
{
    struct work_limit *state = &host->world->work_limit;
    if (host->world->options.work_max == 0 || host->world->phase != PHASE_FIRE ||
        !host_has_booted(host) || node_map(host->node->ctx) == NULL) {
        return;
    }
    const struct replica *replica =
        groups_replica(host->node->groups, host_group_of_key(host, bytes_of_text(LIST)));
    if (replica == NULL || replica->machine.meter.long_entry == NULL) {
        return;
    }
    for (uint32_t i = 0; i < WORK_LIMIT_READERS && state->prompted_count < PROMPTED_MAX; i++) {
        struct actor *reader = state->readers[i];
        if (reader->connection.host == host->id && reader->replies_due == 0 &&
            prng_chance(&reader->prng, 1, 8)) {
            state->prompted_count++;
            actor_wake_after(reader, 0);
        }
    }
}

/* ---- subscribers ---- */

static void subscriber_act(struct actor *actor)
{
    if (!actor->is_greeted) {
        actor->world->work_limit.events.received[actor->number] = (struct received_events){0};
        actor_send(actor, "PSUBSCRIBE " CHANNEL "*");
    }
}

static void subscriber_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    static const char HEAD[] = "pmessage," CHANNEL "*," CHANNEL;
    struct work_limit *state = &actor->world->work_limit;
    actor->is_greeted = true;
    if (at != ACTOR_PUSH && reply->kind == RESP_ARRAY) {
        key_events_subscribed(&state->events, actor->number);
        return;
    }
    /* The rest is "<write>,<event>". */
    struct reader r = reader_of(reply->text);
    const bool has_head = bytes_equal(read_bytes(&r, sizeof HEAD - 1), bytes_of_text(HEAD));
    const uint8_t *comma = has_head ? memchr(r.at, ',', reader_left(&r)) : NULL;
    int64_t write = 0;
    if (comma == NULL || !bytes_to_int64(read_bytes(&r, (size_t)(comma - r.at)), &write)) {
        actor_report_reply(actor, reply);
        return;
    }
    (void)read_u8(&r);
    /* Across a reshard, the events of the two shards may overtake each other. */
    const bool is_ordered = state->keyspace_version != UINT64_MAX &&
                            state->keyspace_version == keyspace_version(actor->world);
    key_events_delivered(&state->events, actor->number, (uint32_t)write,
                         read_bytes(&r, reader_left(&r)), is_ordered);
}

static bool subscriber_has_work(const struct actor *actor)
{
    return !actor->is_greeted ||
           key_events_are_missing(&actor->world->work_limit.events, actor->number);
}

void work_limit_init(struct world *world)
{
    static const struct actor_role WRITER = {.name = "work limit writer",
                                             .has_work = writer_has_work,
                                             .fill_batch = writer_act,
                                             .on_reply = writer_on_reply};
    static const struct actor_role READER = {
        .name = "work limit reader", .fill_batch = reader_act, .on_reply = reader_on_reply};
    static const struct actor_role SUBSCRIBER = {.name = "event subscriber",
                                                 .has_work = subscriber_has_work,
                                                 .fill_batch = subscriber_act,
                                                 .on_reply = subscriber_on_reply,
                                                 .takes_pushes = true,
                                                 .stays = true};
    if (world->options.work_max == 0) {
        return;
    }
    world->work_limit.events.violation = &world->violation;
    actors_add(world, &WRITER, 0, WRITER_BATCHES);
    for (uint32_t i = 0; i < WORK_LIMIT_READERS; i++) {
        world->work_limit.readers[i] = &world->actors.all[world->actors.count];
        actors_add(world, &READER, i, READER_BATCHES);
    }
    for (uint32_t i = 0; i < KEY_EVENTS_SUBSCRIBERS; i++) {
        actors_add(world, &SUBSCRIBER, i, SUBSCRIBER_BATCHES);
    }
}
