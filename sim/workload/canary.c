#include "sim/workload/canary.h"

#include "db/machine/machine.h"
#include "sim/world/world.h"

#include <stdio.h>

/* A node notices its isolation within two election timeouts, and a feed at its next poll. */
#define NOTICE_US     (2 * SECOND)
#define READ_BLOCK_MS 1500
#define FEED_AFTER_US (SECOND / 2)
/* The position of XADD in a counter's batch. */
#define XADD_AT 3

static bool is_excused(const struct world *world, node_id id)
{
    const struct cluster_node *member = cluster_map_node(world->maps.map, id);
    return id == world->benign.excused || member == NULL || member->state == CLUSTER_NODE_REMOVING;
}

/* Returns whether the reply is an error, and reports an error that the cluster could have
 * avoided. */
static bool is_error(const struct actor *actor, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    if (world->canaries.ids_may_expire && resp_is_error(reply, "REQIDEXPIRED ")) {
        return true;
    }
    if (reply->kind == RESP_ERROR && !is_excused(world, actor->connection.host) &&
        world->phase == PHASE_FIRE) {
        violation_report(&world->violation, "avoidable", "%s %u on node %u was answered %.*s",
                         actor->role->name, actor->number, actor->connection.host,
                         (int)reply->text.size, (const char *)reply->text.data);
    }
    return reply->kind == RESP_ERROR;
}

/* ---- counters ---- */

static void count(struct actor *actor)
{
    struct world *world = actor->world;
    struct canaries *canaries = &world->canaries;
    struct canary_counter *counter = &canaries->counters[actor->number];
    if (counter->is_in_doubt) {
        *counter = (struct canary_counter){.generation = counter->generation + 1,
                                           .last_id = counter->last_id};
    }
    counter->key = (uint32_t)prng_below(&actor->prng, CANARY_KEYS);
    char key[48];
    (void)snprintf(key, sizeof key, "canary:%u:%u:%u", actor->number, counter->generation,
                   counter->key);
    /* True time: an id from a node's wrong clock would rightly be refused. */
    const uint64_t wall_ms = SIM_WALL_BASE_MS + world->now_us / MILLISECOND;
    actor_send(actor, "INCR %s", key);
    actor_send(actor, "Q.WITH REQID %llu-canary%u-%u INCR %s", (unsigned long long)wall_ms,
               actor->number, ++counter->last_id, key);
    actor_send(actor, "GET %s", key);
    if (canaries->entry_due_us != 0 && world->now_us >= canaries->entry_due_us) {
        canaries->entry_due_us = 0;
        actor_send(actor, "XADD canary:stream * done 1");
        actor_send(actor, "DEL canary:stream");
    }
    benign_step(world, &actor->prng);
}

static void handle_count(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct canary_counter *counter = &actor->world->canaries.counters[actor->number];
    counter->is_in_doubt = is_error(actor, reply) || counter->is_in_doubt;
    if (at == XADD_AT && reply->kind != RESP_ERROR) {
        actor->world->canaries.entry_added_us = actor->world->now_us;
    }
    if (counter->is_in_doubt || at > 2) {
        return;
    }
    int64_t *value = &counter->values[counter->key];
    int64_t said = 0;
    *value += at < 2;
    if (!bytes_to_int64(reply->text, &said) || said != *value) {
        violation_report(&actor->world->violation, "exactly_once",
                         "counter %u was answered %lld, not %lld", actor->number, (long long)said,
                         (long long)*value);
    }
}

static void lose_count(struct actor *actor)
{
    actor->world->canaries.counters[actor->number].is_in_doubt = true;
}

/* ---- blocking clients ---- */

static void maybe_isolate(struct actor *actor)
{
    if (benign_is_calm(actor->world) && prng_chance(&actor->prng, 1, 2)) {
        benign_isolate(actor->world, actor->connection.host);
    }
}

static void pop(struct actor *actor)
{
    maybe_isolate(actor);
    actor->world->canaries.popper_host = actor->connection.host;
    actor_send(actor, "BLPOP canary:empty %s", benign_is_calm(actor->world) ? "0.3" : "0");
}

static void handle_pop(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    (void)is_error(actor, reply);
}

static void lose_pop(struct actor *actor)
{
    struct world *world = actor->world;
    const uint64_t limit_us = MILLISECOND * world->options.request_timeout_ms + NOTICE_US;
    const uint64_t isolated_us = benign_isolated_us(world, world->canaries.popper_host);
    if (isolated_us > limit_us && world->phase == PHASE_FIRE) {
        violation_report(&world->violation, "avoidable",
                         "BLPOP goes on waiting on node %u, which has been isolated for %llu ms",
                         world->canaries.popper_host,
                         (unsigned long long)(isolated_us / MILLISECOND));
    }
}

static void watch(struct actor *actor)
{
    const char *position = actor->world->canaries.position;
    if (position[0] == '\0') {
        actor_send(actor, "Q.WATCH canary:unchanged");
        return;
    }
    maybe_isolate(actor);
    actor_send(actor, "Q.WATCH canary:unchanged FROM %s WAIT %u", position,
               prng_chance(&actor->prng, 1, 2) ? 0U : 2500U);
}

static void handle_watch(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct world *world = actor->world;
    if (is_error(actor, reply)) {
        return;
    }
    const uint64_t isolated_us = benign_isolated_us(world, actor->connection.host);
    if (isolated_us > NOTICE_US && world->phase == PHASE_FIRE) {
        violation_report(&world->violation, "avoidable",
                         "node %u says that nothing has changed, %llu ms after it was isolated",
                         actor->connection.host, (unsigned long long)(isolated_us / MILLISECOND));
    }
    /* The reply is the position, no changes, and a flag of one digit. */
    (void)snprintf(world->canaries.position, CANARY_POSITION_SIZE, "%.*s",
                   (int)(reply->text.size - 2), (const char *)reply->text.data);
}

static void read_stream(struct actor *actor)
{
    struct world *world = actor->world;
    struct canaries *canaries = &world->canaries;

    if (benign_is_calm(world)) {
        benign_keep_calm(world, READ_BLOCK_MS * MILLISECOND);
        canaries->entry_due_us = world->now_us + FEED_AFTER_US;
        actor_send(actor, "XREAD BLOCK %u STREAMS canary:stream 0", READ_BLOCK_MS);
    }
}

static void handle_stream(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    struct world *world = actor->world;
    /* A backup's pause can hold the XADD until the XREAD has timed out. */
    const uint64_t added_us = world->canaries.entry_added_us;
    const bool was_added = added_us >= actor->sent_us + FEED_AFTER_US &&
                           added_us < actor->sent_us + READ_BLOCK_MS * MILLISECOND;
    if (!is_error(actor, reply) && reply->kind == RESP_NIL && was_added &&
        world->phase == PHASE_FIRE) {
        violation_report(&world->violation, "avoidable",
                         "a blocked XREAD on node %u misses an entry that was deleted at once",
                         actor->connection.host);
    }
}

static const struct actor_role COUNTER = {
    .name = "counter", .fill_batch = count, .on_reply = handle_count, .on_disconnect = lose_count};
static const struct actor_role POPPER = {
    .name = "popper", .fill_batch = pop, .on_reply = handle_pop, .on_disconnect = lose_pop};
static const struct actor_role WATCHER = {
    .name = "watcher", .fill_batch = watch, .on_reply = handle_watch};
static const struct actor_role READER = {
    .name = "reader", .fill_batch = read_stream, .on_reply = handle_stream};

void canaries_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    const uint32_t seconds = (uint32_t)(options->duration_us / SECOND);
    const uint32_t batches_per_second = options->benign == BENIGN_CHANGES ? 100 : 15;
    for (uint32_t i = 0; i < CANARY_COUNTERS && options->benign != BENIGN_OFF; i++) {
        actors_add(world, &COUNTER, i, seconds * batches_per_second);
    }
    if (options->benign == BENIGN_LINKS) {
        actors_add(world, &POPPER, 0, seconds);
        actors_add(world, &WATCHER, 0, seconds);
        actors_add(world, &READER, 0, seconds / 4);
    }
}

void canaries_note_clock_step(struct world *world)
{
    const int64_t far_ms = ID_AHEAD_MS / 2;
    size_t wrong_count = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct sim_clock *clock = &world->hosts[id].clock;
        const int64_t off_ms = clock->wall_offset_ms + clock->wall_hour_ms;
        wrong_count += off_ms > far_ms || off_ms < -far_ms;
    }
    world->canaries.ids_may_expire |= wrong_count > 1;
}
