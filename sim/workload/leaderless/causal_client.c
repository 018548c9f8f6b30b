#include "sim/workload/leaderless/causal_client.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "core/leaderless/crdt/crdt.h"
#include "sim/fault/budget.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

#define DEEDS_MAX (CAUSAL_WRITES_MAX / ROVERS_MAX - 8)

static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};
static const char *const ORDERED_LEVELS[] = {"local", "causal", "linearizable", "linearizable"};

size_t rovers_message_size_max(const struct world *world)
{
    const struct sim_options *options = &world->options;
    return options->rover_count > 0 && options->seed % 2 == 1 ? 700 : SIZE_MAX;
}

void rovers_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    causal_init(&world->roving.causal, ROVER_KEYS, &world->violation);
    for (uint32_t i = 0; i < options->rover_count; i++) {
        struct rover *rover = &world->rovers[i];
        *rover = (struct rover){.world = world, .number = i};
        prng_init(&rover->prng, hash_bytes_seeded(bytes_of_text("rovers"), options->seed) ^
                                    (uint64_t)options->variation << 40 ^ i);
        quota_init(&rover->quota, world, i);
        const uint32_t share = options->operation_count / options->client_count + 1;
        rover->deeds_left = share < DEEDS_MAX ? share : DEEDS_MAX;
    }
}

void rovers_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        struct rover *rover = &world->rovers[i];
        session_free(rover->session);
        buf_deinit(&rover->request);
        buf_deinit(&rover->joined);
        buf_deinit(&rover->token);
        buf_deinit(&rover->siblings);
    }
    causal_deinit(&world->roving.causal);
}

bool rover_is_idle(const struct rover *rover)
{
    return rover->replies_due == 0;
}

bool rovers_are_closed(const struct world *world)
{
    return world->options.rover_count == 0 || world->roving.closed == ROVER_ALL_CLOSED;
}

void rover_wake_after(struct rover *rover, uint64_t delay_us)
{
    events_push(&rover->world->events, (struct event){.at_us = rover->world->now_us + delay_us,
                                                      .kind = EVENT_ROVER,
                                                      .a = rover->number,
                                                      .b = ++rover->wake_number});
}

static uint64_t think_time(struct rover *rover)
{
    const struct sim_options *options = &rover->world->options;
    return rover->world->phase != PHASE_FIRE
               ? 10 * MILLISECOND
               : draw_exponential(&rover->prng, options->duration_us * options->client_count /
                                                    (options->operation_count + UINT64_C(1)));
}

/* ---- the keyspace ---- */

static void answered_change(struct map_change *change)
{
    struct world *world = change->owner;
    world->roving.is_changing = false;
    world_trace(world, "rovers' keyspace: %s %s", err_text(change->result), change->text);
}

/* Of two replicas none may be lost, so that no disk of such a run would ever be damaged. */
static uint8_t draw_replication(struct rover *rover)
{
    const uint32_t founders = rover->world->founder_count;
    const uint64_t most = founders < 5 ? founders : 5;
    const uint32_t given = rover->world->options.rover_replication;
    if (given > 0) {
        return (uint8_t)(given < most ? given : most);
    }
    const bool is_pair = prng_chance(&rover->prng, 1, 8);
    return (uint8_t)(most < 3 ? most : is_pair ? 2 : prng_between(&rover->prng, 3, most));
}

static void make_keyspace(struct rover *rover)
{
    struct world *world = rover->world;
    const node_id id = (node_id)prng_between(&rover->prng, 1, world->founder_count);
    struct host *host = &world->hosts[id];
    const struct cluster_map *map =
        host_has_booted(host) && !host_is_paused(host) ? node_map(host->node->ctx) : NULL;
    if (world->roving.is_changing || map == NULL) {
        return;
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = map->version,
        .keyspace = {.number = ROVER_KEYSPACE,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .keeps_siblings =
                         !world->options.rover_strings && prng_chance(&rover->prng, 1, 4),
                     .placement = CLUSTER_PLACEMENT_SLOTS,
                     .level = CLUSTER_LEVEL_CAUSAL,
                     .floor = CLUSTER_LEVEL_ONE,
                     .value_size_max = world->options.rover_hash ? 4096 : 1024}};
    command.keyspace.replication = draw_replication(rover);
    command.keyspace.shard_count =
        (uint16_t)prng_between(&rover->prng, 1, world->options.strands ? 1 : 3);
    (void)cluster_name_set(&command.keyspace.name, bytes_of_text("rovers"));
    world->roving.is_changing = true;
    world->roving.change = (struct map_change){.done = answered_change, .owner = world};
    router_change_map(host->node->router, &world->roving.change, &command, 0);
    host_touch(host);
}

static bool has_keyspace(struct world *world)
{
    const struct cluster_keyspace *keyspace =
        world->maps.map->version > 0
            ? cluster_map_keyspace_by_number(world->maps.map, ROVER_KEYSPACE)
            : NULL;
    world->roving.keeps_siblings = keyspace != NULL && keyspace->keeps_siblings;
    world->roving.merged.is_hash = world->options.rover_hash && !world->roving.keeps_siblings;
    return keyspace != NULL;
}

/* ---- what it says ---- */

static void add_command(struct buf *out, const char *const *words, size_t count)
{
    buf_append_format(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        buf_append_format(out, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
    }
}

/* Keys that nobody reads: what happens to them tells no client anything wrong
 * (sim/fault/silent_corruption).
 */
static void add_to_shelf(struct rover *rover)
{
    const struct world *world = rover->world;
    char key[8];
    if (world->phase != PHASE_FIRE || world->options.fault_interval_us[FAULT_SILENT] == 0) {
        return;
    }
    (void)snprintf(key, sizeof key, "%c%u", SILENT_SHELF, (unsigned)(rover->connection % 8));
    const char *const set[] = {"SET", key, "kept", "LEVEL", "one"};
    add_command(&rover->request, set, 5);
    rover->greetings++;
}

static bool is_ordered(const struct rover *rover)
{
    return !rover->is_merging && !rover->is_on_quota && rover->ask.key >= ROVER_KEYS;
}

static void greet(struct rover *rover)
{
    const char *const select[] = {"SELECT", is_ordered(rover) ? "0" : "19"};
    char token[1024];
    const struct bytes text = buf_bytes(&rover->token);
    if (rover->is_greeted && rover->is_ordered == is_ordered(rover)) {
        return;
    }
    add_command(&rover->request, select, 2);
    rover->greetings = 1;
    rover->is_ordered = is_ordered(rover);
    /* Also the empty one: who never asked for causality writes without it (seed 6320399). */
    if (!rover->is_greeted) {
        (void)snprintf(token, sizeof token, "%.*s", (int)text.size, (const char *)text.data);
        const char *const after[] = {"Q.AFTER", token};
        add_command(&rover->request, after, 2);
        rover->greetings++;
    }
    if (!rover->is_ordered) {
        add_to_shelf(rover);
    }
}

/* One about the counter or the set. False: none was drawn, or none is possible. */
static bool draw_merging(struct rover *rover)
{
    struct world *world = rover->world;
    struct merged_ask *ask = &rover->merged_ask;
    if (world->phase != PHASE_FIRE) {
        *ask = (struct merged_ask){.deed = world->roving.closed == ROVER_SET ? MERGED_SMEMBERS
                                                                             : MERGED_GET,
                                   .level = CAUSAL_QUORUM,
                                   .client = CAUSAL_CLIENTS_MAX - 1};
        return world->roving.closed >= ROVER_KEYS;
    }
    const bool keeps_siblings = world->roving.keeps_siblings;
    const bool is_hash = world->roving.merged.is_hash;
    if (!keeps_siblings && !prng_chance(&rover->prng, is_hash ? 2 : 1, 4)) {
        return false;
    }
    *ask = (struct merged_ask){.deed = (enum merged_deed)prng_below(&rover->prng, 5),
                               .client = rover->number};
    ask->level = (enum causal_level)prng_below(&rover->prng, 4);
    if (is_hash && ask->deed < MERGED_SADD && prng_chance(&rover->prng, 1, 2)) {
        /* Writes of one field have to meet each other, and be read before the next one. */
        ask->deed = ask->deed == MERGED_INCR ? MERGED_SADD : MERGED_SMEMBERS;
    }
    if (world->roving.merged.member_count == MERGED_MEMBERS_MAX && ask->deed == MERGED_SADD) {
        ask->deed = MERGED_SMEMBERS;
    }
    if (keeps_siblings && (ask->deed == MERGED_SADD || ask->deed == MERGED_SREM)) {
        merged_replaces(&world->roving.merged, ask, buf_bytes(&rover->siblings));
    }
    if (keeps_siblings && ask->deed == MERGED_SREM && ask->replaced_count == 0) {
        ask->deed = MERGED_SMEMBERS; /* There is nothing to be deleted. */
    }
    return merged_asks(&world->roving.merged, ask, prng_next(&rover->prng)) || keeps_siblings;
}

/* Q.SIBLINGS set; Q.REPLACE set CONTEXT [m7] */
static void say_siblings(struct rover *rover)
{
    const struct merged_ask *ask = &rover->merged_ask;
    const struct bytes seen = buf_bytes(&rover->siblings);
    const uint8_t *comma = seen.size > 0 ? memchr(seen.data, ',', seen.size) : NULL;
    const size_t size = ask->replaced_count > 0 && comma != NULL ? (size_t)(comma - seen.data) : 0;
    char context[CELLS_CONTEXT_TEXT_MAX + 1];
    char member[16];
    (void)snprintf(context, sizeof context, "%.*s", (int)size, (const char *)seen.data);
    (void)snprintf(member, sizeof member, "m%u", ask->member);
    const bool reads = ask->deed == MERGED_SMEMBERS;
    const char *words[7] = {reads                      ? "Q.SIBLINGS"
                            : ask->deed == MERGED_SADD ? "Q.REPLACE"
                                                       : "Q.REMOVE",
                            "set", context, member};
    size_t count = reads ? 2 : ask->deed == MERGED_SADD ? 4 : 3;
    words[count++] = "LEVEL";
    words[count++] = LEVELS[ask->level];
    words[count++] = "WITHMETA";
    add_command(&rover->request, words, count);
    world_trace(rover->world, "rover %u -> node %u: %s %s %s level %s", rover->number, rover->host,
                words[0], reads ? "" : member, context, LEVELS[ask->level]);
    buf_clear(&rover->siblings);
}

/* HSET set m7 x last w7; HDEL set m7; HGETALL set */
static void say_hash(struct rover *rover)
{
    const struct merged_ask *ask = &rover->merged_ask;
    char field[16];
    char writer[16];
    (void)snprintf(field, sizeof field, "m%u", ask->member);
    (void)snprintf(writer, sizeof writer, "w%u", ask->member);
    const bool reads = ask->deed == MERGED_SMEMBERS;
    const char *words[9] = {reads ? "HGETALL" : ask->deed == MERGED_SADD ? "HSET" : "HDEL",
                            "set",
                            field,
                            "x",
                            "last",
                            writer};
    size_t count = reads ? 2 : ask->deed == MERGED_SADD ? 6 : 3;
    words[count++] = "LEVEL";
    words[count++] = LEVELS[ask->level];
    words[count++] = "WITHMETA";
    add_command(&rover->request, words, count);
    world_trace(rover->world, "rover %u -> node %u: %s %s level %s", rover->number, rover->host,
                words[0], reads ? "set" : field, LEVELS[ask->level]);
}

static void say_merging(struct rover *rover)
{
    static const char *const NAMES[] = {"INCR", "GET", "SADD", "SREM", "SMEMBERS"};
    const struct merged_ask *ask = &rover->merged_ask;
    if (rover->world->roving.keeps_siblings && ask->deed >= MERGED_SADD) {
        say_siblings(rover);
        return;
    }
    if (rover->world->roving.merged.is_hash && ask->deed >= MERGED_SADD) {
        say_hash(rover);
        return;
    }
    const bool is_of_set = ask->deed >= MERGED_SADD;
    const bool has_member = ask->deed == MERGED_SADD || ask->deed == MERGED_SREM;
    char member[16];
    (void)snprintf(member, sizeof member, "m%u", ask->member);
    const char *words[6] = {NAMES[ask->deed], is_of_set ? "set" : "counter", member};
    size_t count = has_member ? 3 : 2;
    words[count++] = "LEVEL";
    words[count++] = LEVELS[ask->level];
    words[count++] = "WITHMETA";
    add_command(&rover->request, words, count);
    world_trace(rover->world, "rover %u -> node %u: %s %s level %s", rover->number, rover->host,
                words[0], has_member ? member : words[1], LEVELS[ask->level]);
}

/* A write to a leaderless key is followed by one to its partner in the raft keyspace, of which
 * another rover hears; and a read of that by a read of the first. Who sees the effect must see the
 * cause. */
static void draw_sequel(struct rover *rover)
{
    struct world *world = rover->world;
    const struct causal_ask *ask = &rover->ask;
    if (world->phase != PHASE_FIRE) {
        return;
    }
    const bool is_first = ask->write != 0 ? ask->key < ROVER_ORDERED_KEYS : is_ordered(rover);
    rover->goes_on = is_first && prng_chance(&rover->prng, 3, 4);
    struct rover *other = &world->rovers[(rover->number + 1) % world->options.rover_count];
    if (ask->write != 0 && is_ordered(rover) && other != rover && rover_is_idle(other)) {
        other->key_to_read = ask->key;
        rover_wake_after(other, 0);
    }
}

static uint32_t draw_key(struct rover *rover)
{
    if (rover->key_to_read != 0) {
        return rover->key_to_read;
    }
    if (!rover->goes_on) {
        return (uint32_t)prng_below(&rover->prng, ROVER_KEYS + ROVER_ORDERED_KEYS);
    }
    return is_ordered(rover) ? rover->ask.key - ROVER_KEYS : rover->ask.key + ROVER_KEYS;
}

static void draw_deed(struct rover *rover)
{
    struct world *world = rover->world;
    const bool closes = world->phase != PHASE_FIRE;
    const bool writes_on = rover->goes_on && rover->key_to_read == 0 && rover->ask.write != 0;
    const bool reads_on = rover->key_to_read != 0 || (rover->goes_on && rover->ask.write == 0);
    const bool may_merge = closes || !world->options.rover_strings;
    rover->is_erasing = may_merge && rover_draw_erasure(rover);
    rover->is_merging =
        rover->is_erasing || (may_merge && !writes_on && !reads_on && draw_merging(rover));
    if (rover->is_merging) {
        rover->deeds_left -= closes || rover->is_erasing ? 0 : 1;
        return;
    }
    const uint64_t at = writes_on ? 4 : reads_on ? 0 : prng_below(&rover->prng, 8);
    rover->ask = (struct causal_ask){
        .client = closes ? CAUSAL_CLIENTS_MAX - 1 : rover->number,
        .key = closes ? world->roving.closed : draw_key(rover),
        .node = rover->host,
    };
    rover->ask.level = closes ? CAUSAL_QUORUM : (enum causal_level)prng_below(&rover->prng, 4);
    if (reads_on) {
        rover->ask.level = is_ordered(rover) ? CAUSAL_QUORUM : CAUSAL_CAUSAL;
    }
    causal_asks(&world->roving.causal, &rover->ask);
    rover->is_deletion = at == 7;
    if (!closes && at >= 4 && !causal_is_full(&world->roving.causal)) {
        if (is_ordered(rover)) {
            rover->ask.level = CAUSAL_QUORUM; /* A majority has every write there. */
        }
        rover->ask.write = causal_write(&world->roving.causal, &rover->ask, rover->is_deletion);
    }
    rover->deeds_left -= closes ? 0 : 1;
    rover->goes_on = false;
    rover->key_to_read = 0;
}

static void say_erasure(struct rover *rover)
{
    const char *words[6];
    char argument[24] = "";
    size_t count = rover_say_erasure(rover, words, argument);
    const char *level = LEVELS[rover->erasing.ask.level];
    world_trace(rover->world, "rover %u -> node %u: %s %s %s level %s", rover->number, rover->host,
                words[0], words[1], argument, level);
    words[count++] = "LEVEL";
    words[count++] = level;
    words[count++] = "WITHMETA";
    add_command(&rover->request, words, count);
}

static void say_deed(struct rover *rover)
{
    if (rover->is_erasing) {
        say_erasure(rover);
        return;
    }
    if (rover->is_merging) {
        say_merging(rover);
        return;
    }
    const struct causal_ask *ask = &rover->ask;
    char key[8];
    char value[16];
    (void)snprintf(key, sizeof key, is_ordered(rover) ? "rover%u" : "k%u", ask->key);
    (void)snprintf(value, sizeof value, "w%u", ask->write);
    const char *level = (is_ordered(rover) ? ORDERED_LEVELS : LEVELS)[ask->level];
    const char *const get[] = {"GET", key, "LEVEL", level, "WITHMETA"};
    const char *const set[] = {"SET", key, value, "LEVEL", level, "WITHMETA"};
    const char *const del[] = {"DEL", key, "LEVEL", level, "WITHMETA"};
    if (ask->write == 0) {
        add_command(&rover->request, get, 5);
    } else if (rover->is_deletion) {
        add_command(&rover->request, del, 5);
    } else {
        add_command(&rover->request, set, 6);
    }
    world_trace(rover->world, "rover %u -> node %u: %s %s %s level %s", rover->number, rover->host,
                ask->write == 0      ? "GET"
                : rover->is_deletion ? "DEL"
                                     : "SET",
                key, ask->write == 0 ? "" : value, level);
}

static void take_turn(struct rover *rover)
{
    struct world *world = rover->world;
    rover->is_on_quota = world->phase == PHASE_FIRE && !rover->goes_on && !rover->erasing.goes_on &&
                         rover->key_to_read == 0 && !world->options.rover_strings &&
                         quota_is_due(&rover->quota, world);
    if (rover->is_on_quota) {
        greet(rover);
        quota_ask(&rover->quota, world, &rover->request);
        return;
    }
    draw_deed(rover);
    greet(rover);
    say_deed(rover);
}

/* ---- the connection ---- */

static size_t count_in_core(const struct world *world, const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += atlas_is_in_core(world, members->nodes[i]);
    }
    return count;
}

/* Nobody can read at quorum what has none in the core. */
static bool has_quorum(const struct world *world, uint32_t key)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(map, ROVER_KEYSPACE);
    char text[16];
    (void)snprintf(text, sizeof text, "k%u", key);
    if (key >= ROVER_CLOSED) {
        (void)snprintf(text, sizeof text, "%s", rover_erasure_key(key - ROVER_CLOSED));
    } else if (key >= ROVER_KEYS) {
        (void)snprintf(text, sizeof text, "%s", key == ROVER_SET ? "set" : "counter");
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        if (!atlas_is_in_core(world, id) || host->node == NULL ||
            node_map(host->node->ctx) == NULL ||
            cluster_map_keyspace(node_map(host->node->ctx), keyspace->id) == NULL) {
            continue;
        }
        const group_id group =
            node_group_of_key(host->node->ctx, keyspace->id, bytes_of_text(text));
        const struct cluster_shard *shard = cluster_map_shard(map, group);
        return shard != NULL &&
               count_in_core(world, &shard->replicas) > shard->replicas.count / 2 &&
               count_in_core(world, &shard->target) > shard->target.count / 2;
    }
    return false;
}

static bool has_work(const struct rover *rover)
{
    const struct world *world = rover->world;
    return world->phase == PHASE_FIRE
               ? rover->deeds_left > 0
               : world->phase == PHASE_CLOSING && rover->number == 0 && !rovers_are_closed(world);
}

static void push(const struct rover *rover, enum event_kind kind, uint64_t after_us)
{
    struct world *world = rover->world;
    const bool is_request = kind == EVENT_ROVER_REQUEST;
    events_push(&world->events, (struct event){.at_us = world->now_us + after_us,
                                               .kind = kind,
                                               .node = is_request ? rover->host : NODE_NONE,
                                               .incarnation = world->hosts[rover->host].incarnation,
                                               .a = rover->number,
                                               .b = rover->connection});
}

void rover_wake(struct rover *rover, const struct event *event)
{
    struct world *world = rover->world;
    if (event->b != rover->wake_number || rover->replies_due > 0 || !has_work(rover)) {
        return;
    }
    if (!has_keyspace(world) && world->phase != PHASE_FIRE) {
        world->roving.closed = ROVER_ALL_CLOSED; /* They have never had one. */
        return;
    }
    if (!has_keyspace(world)) {
        if (rover->number == 0) {
            make_keyspace(rover);
        }
        rover_wake_after(rover, 200 * MILLISECOND);
        return;
    }
    /* In the end each key is read by somebody who has seen nothing: what a client, or a write, has
     * seen may have been lost with a disk, and is rightly asked for. */
    const bool closes = world->phase == PHASE_CLOSING;
    if (closes) {
        buf_clear(&rover->token);
    }
    /* What was written an hour ahead keeps its replica from taking part in a quorum for so long. */
    const bool is_apart = judge_times_apart_us(world) > (uint64_t)1800 * SECOND;
    if (closes && (is_apart || !has_quorum(world, world->roving.closed))) {
        world->roving.closed++;
        rover_wake_after(rover, 0);
        return;
    }
    if (rover->host == NODE_NONE || closes || rover->erasing.goes_on ||
        prng_chance(&rover->prng, 1, 3)) {
        rover_disconnect(rover);
        rover->host = atlas_choose_host(rover->world, &rover->prng);
    }
    if (rover->host == NODE_NONE) {
        rover_wake_after(rover, 100 * MILLISECOND);
        return;
    }
    buf_clear(&rover->request);
    rover->greetings = 0;
    hint_audit_ask(rover);
    take_turn(rover);
    rover->replies_due = rover->greetings + 1;
    rover->connection++;
    push(rover, EVENT_ROVER_REQUEST, prng_below(&rover->prng, 500));
    push(rover, EVENT_ROVER_TIMEOUT,
         world->phase == PHASE_FIRE ? world->options.patience_us
                                    : SECOND + MILLISECOND * world->options.request_timeout_ms);
}

static void wake_session(void *context, struct session *session)
{
    struct rover *rover = context;
    (void)session;
    rover->has_output = true;
}

void rover_request(struct rover *rover, const struct event *event)
{
    struct host *host = &rover->world->hosts[event->node];
    if (rover->connection != event->b || rover->host != host->id ||
        host->stop.stage == STOP_DRAINING) {
        return;
    }
    if (rover->session == NULL) {
        rover->session = session_new(&host->front, SESSION_RESP, "10.1.0.3:1", wake_session, rover);
    }
    const struct bytes request = buf_bytes(&rover->request);
    memcpy(session_input_reserve(rover->session, request.size), request.data, request.size);
    session_input_added(rover->session, request.size);
    rover->has_output = true;
    host_touch(host);
}

void rover_disconnect(struct rover *rover)
{
    session_free(rover->session);
    rover->session = NULL;
    rover->has_output = false;
    rover->is_greeted = false;
    rover->host = NODE_NONE;
    rover->connection++;
    if (rover->replies_due > 0) { /* Whatever became of it: this client has seen nothing. */
        rover->replies_due = 0;
        rover_wake_after(rover, prng_below(&rover->prng, 200 * MILLISECOND));
    }
}

void rover_timeout(struct rover *rover, const struct event *event)
{
    if (rover->connection == event->b && rover->replies_due > 0) {
        world_trace(rover->world, "rover %u gives up waiting for node %u", rover->number,
                    rover->host);
        rover_disconnect(rover);
    }
}

/* ---- answers ---- */

/* What that node acknowledged alone has not been lost with its disk. */
static bool survives(const void *context, uint32_t node)
{
    const struct world *world = context;
    const struct host *host = &world->hosts[node];
    return atlas_is_in_core(world, node) && !host->is_damaged && !host->is_condemned;
}

/* value, version, token, level, age: joined by commas, of which only the members of a set have any.
 */
struct meta {
    struct bytes parts[5];
};

static bool split(struct bytes text, struct meta *out)
{
    size_t end = text.size;
    for (size_t part = 4; part > 0; part--) {
        size_t from = end;
        while (from > 0 && text.data[from - 1] != ',') {
            from--;
        }
        if (from == 0) {
            /* A set without members is no text at all. */
            out->parts[0] = bytes_of(NULL, 0);
            out->parts[part] = bytes_of(text.data, end);
            return part == 1;
        }
        out->parts[part] = bytes_of(text.data + from, end - from);
        end = from - 1;
    }
    out->parts[0] = bytes_of(text.data, end);
    return true;
}

static struct causal_version version_of(struct bytes text)
{
    const uint8_t *dot = text.size > 0 ? memchr(text.data, '.', text.size) : NULL;
    const size_t size = dot != NULL ? (size_t)(dot - text.data) : text.size;
    int64_t time = 0;
    int64_t origin = 0;
    if (dot == NULL || !bytes_to_int64(bytes_of(text.data, size), &time) ||
        !bytes_to_int64(bytes_of(dot + 1, text.size - size - 1), &origin)) {
        return (struct causal_version){0}; /* There is none. */
    }
    return (struct causal_version){.time = (uint64_t)time, .origin = (uint32_t)origin};
}

static void end_merging(struct rover *rover, struct bytes value, struct causal_version version)
{
    struct world *world = rover->world;
    struct merged *merged = &world->roving.merged;
    if (rover->is_erasing) {
        const struct erasure_fate fate = {survives, world,
                                          rover->erasing.ask.client != rover->number};
        rover_end_erasure(rover, value, version.origin, &fate);
        world->roving.closed += fate.is_final;
        return;
    }
    if (rover->merged_ask.deed == MERGED_SMEMBERS) {
        buf_clear(&rover->siblings);
        buf_append(&rover->siblings, value);
    }
    if (world->phase != PHASE_CLOSING) {
        merged_answered(merged, &rover->merged_ask, value, version, &world->violation);
    } else {
        merged_close(merged, &rover->merged_ask, value, survives, world, &world->violation);
        world->roving.closed++;
    }
}

static void end_deed(struct rover *rover, const struct resp_reply *reply)
{
    struct world *world = rover->world;
    struct causal *causal = &world->roving.causal;
    struct meta meta;
    world_trace(world, "rover %u <- node %u: %.*s", rover->number, rover->host,
                (int)reply->text.size, (const char *)reply->text.data);
    if (rover->is_on_quota) {
        quota_answered(&rover->quota, world, reply);
        return;
    }
    if (reply->kind == RESP_ERROR) {
        return;
    }
    if (reply->kind != RESP_ARRAY || !split(reply->text, &meta)) {
        violation_report(&world->violation, "protocol", "rover %u was answered %.*s", rover->number,
                         (int)reply->text.size, (const char *)reply->text.data);
        return;
    }
    const struct causal_version version = version_of(meta.parts[1]);
    const struct bytes value = meta.parts[0];
    if (!rover->is_merging) {
        draw_sequel(rover);
    }
    buf_clear(&rover->token);
    buf_append(&rover->token, meta.parts[2]);
    if (rover->is_merging) {
        end_merging(rover, value, version);
        return;
    }
    if (rover->ask.write != 0) {
        causal_written(causal, &rover->ask, version);
        if (!is_ordered(rover)) {
            hint_audit_written(rover, (struct dot){version.time, version.origin});
        }
        return;
    }
    int64_t found = 0;
    if (value.size > 1 && value.data[0] == 'w') {
        (void)bytes_to_int64(bytes_of(value.data + 1, value.size - 1), &found);
    }
    if (world->phase != PHASE_CLOSING) {
        causal_read(causal, &rover->ask, (uint32_t)found, version);
    } else {
        causal_close(causal, rover->ask.key, version, survives, world);
        world->roving.closed++;
    }
}

void rover_collect(struct rover *rover)
{
    struct world *world = rover->world;
    rover->has_output = false;
    if (rover->session == NULL) {
        return;
    }
    struct buf *output = session_output(rover->session);
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const int err = resp_read(buf_bytes(output), &rover->joined, &reply, &consumed);
        if (err == Q_EAGAIN) {
            break;
        }
        if (err != Q_OK || rover->replies_due == 0) {
            violation_report(&world->violation, "protocol", "rover %u: %s", rover->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        rover->replies_due--;
        if (rover->greetings > 0) {
            /* A node may not know the keyspace yet: then it is none to ask. */
            rover->greetings--;
            rover->is_greeted = reply.kind == RESP_STATUS;
            if (!rover->is_greeted) {
                rover_disconnect(rover);
                return;
            }
        } else {
            end_deed(rover, &reply);
        }
        buf_trim(output, consumed);
    }
    session_resume(rover->session);
    if (rover->replies_due == 0) {
        rover->connection++;
        rover_wake_after(rover, rover->goes_on || rover->erasing.goes_on || rover->is_on_quota
                                    ? MILLISECOND
                                    : think_time(rover));
    }
}
