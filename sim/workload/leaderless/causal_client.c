#include "sim/workload/leaderless/causal_client.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "core/leaderless/crdt/crdt.h"
#include "sim/fault/budget.h"
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

#define OPERATIONS_MAX (CAUSAL_WRITES_MAX / CAUSAL_WORKLOAD_CLIENTS - 8)

static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};
static const char *const ORDERED_LEVELS[] = {"local", "causal", "linearizable", "linearizable"};

size_t causal_clients_message_size_max(const struct world *world)
{
    const struct sim_options *options = &world->options;
    return options->rover_count > 0 && options->seed % 2 == 1 ? 700 : SIZE_MAX;
}

void causal_clients_init(struct world *world)
{
    const struct sim_options *options = &world->options;
    causal_init(&world->causal_workload.causal, CAUSAL_CLIENT_KEYS, &world->violation);
    for (uint32_t i = 0; i < options->rover_count; i++) {
        struct causal_client *client = &world->causal_clients[i];
        *client = (struct causal_client){.world = world, .number = i};
        prng_init(&client->prng, hash_bytes_seeded(bytes_of_text("rovers"), options->seed) ^
                                     (uint64_t)options->variation << 40 ^ i);
        quota_init(&client->quota, world, i);
        const uint32_t share = options->operation_count / options->client_count + 1;
        client->ops_left = share < OPERATIONS_MAX ? share : OPERATIONS_MAX;
    }
}

void causal_clients_deinit(struct world *world)
{
    for (uint32_t i = 0; i < world->options.rover_count; i++) {
        struct causal_client *client = &world->causal_clients[i];
        session_free(client->session);
        buf_deinit(&client->request);
        buf_deinit(&client->joined);
        buf_deinit(&client->token);
        buf_deinit(&client->siblings);
    }
    causal_deinit(&world->causal_workload.causal);
}

bool causal_client_is_idle(const struct causal_client *client)
{
    return client->replies_due == 0;
}

bool causal_clients_are_closed(const struct world *world)
{
    return world->options.rover_count == 0 ||
           world->causal_workload.closed == CAUSAL_CLIENT_ALL_CLOSED;
}

void causal_client_wake_after(struct causal_client *client, uint64_t delay_us)
{
    events_push(&client->world->events, (struct event){.at_us = client->world->now_us + delay_us,
                                                       .kind = EVENT_CAUSAL,
                                                       .a = client->number,
                                                       .b = ++client->wake_number});
}

static uint64_t think_time(struct causal_client *client)
{
    const struct sim_options *options = &client->world->options;
    return client->world->phase != PHASE_FIRE
               ? 10 * MILLISECOND
               : draw_exponential(&client->prng, options->duration_us * options->client_count /
                                                     (options->operation_count + UINT64_C(1)));
}

/* ---- the keyspace ---- */

static void answered_change(struct map_change *change)
{
    struct world *world = change->owner;
    world->causal_workload.is_changing = false;
    world_trace(world, "rovers' keyspace: %s %s", err_text(change->result), change->text);
}

/* Draws the replication factor. Two replicas are rare: neither may be lost, so such a run would
 * never damage a disk. */
static uint8_t draw_replication(struct causal_client *client)
{
    const uint32_t founders = client->world->founder_count;
    const uint64_t most = founders < 5 ? founders : 5;
    const uint32_t given = client->world->options.rover_replication;
    if (given > 0) {
        return (uint8_t)(given < most ? given : most);
    }
    const bool is_pair = prng_chance(&client->prng, 1, 8);
    return (uint8_t)(most < 3 ? most : is_pair ? 2 : prng_between(&client->prng, 3, most));
}

static void make_keyspace(struct causal_client *client)
{
    struct world *world = client->world;
    const node_id id = (node_id)prng_between(&client->prng, 1, world->founder_count);
    struct host *host = &world->hosts[id];
    const struct cluster_map *map =
        host_has_booted(host) && !host_is_paused(host) ? node_map(host->node->ctx) : NULL;
    if (world->causal_workload.is_changing || map == NULL) {
        return;
    }
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = map->version,
        .keyspace = {.number = CAUSAL_KEYSPACE,
                     .engine = CLUSTER_ENGINE_LEADERLESS,
                     .keeps_siblings =
                         !world->options.rover_strings && prng_chance(&client->prng, 1, 4),
                     .placement = CLUSTER_PLACEMENT_SLOTS,
                     .level = CLUSTER_LEVEL_CAUSAL,
                     .floor = CLUSTER_LEVEL_ONE,
                     .value_size_max = world->options.rover_hash ? 4096 : 1024}};
    command.keyspace.replication = draw_replication(client);
    command.keyspace.shard_count =
        (uint16_t)prng_between(&client->prng, 1, world->options.strands ? 1 : 3);
    (void)cluster_name_set(&command.keyspace.name, bytes_of_text("rovers"));
    world->causal_workload.is_changing = true;
    world->causal_workload.change = (struct map_change){.done = answered_change, .owner = world};
    router_change_map(host->node->router, &world->causal_workload.change, &command, 0);
    host_touch(host);
}

static bool has_keyspace(struct world *world)
{
    const struct cluster_keyspace *keyspace =
        world->maps.map->version > 0
            ? cluster_map_keyspace_by_number(world->maps.map, CAUSAL_KEYSPACE)
            : NULL;
    world->causal_workload.keeps_siblings = keyspace != NULL && keyspace->keeps_siblings;
    world->causal_workload.merged.is_hash =
        world->options.rover_hash && !world->causal_workload.keeps_siblings;
    return keyspace != NULL;
}

/* ---- commands ---- */

static void add_command(struct buf *out, const char *const *words, size_t count)
{
    buf_append_format(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        buf_append_format(out, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
    }
}

/* Adds a command of at most six words, with a level and WITHMETA. */
static void add_at_level(struct buf *out, const char *level, const char *const *words, size_t count)
{
    const char *line[10] = {"Q.WITH", "LEVEL", level, "WITHMETA"};
    memcpy(line + 4, words, count * sizeof *words);
    add_command(out, line, 4 + count);
}

/* Writes keys that no client reads, so that sim/fault/silent_corruption.c can corrupt them without
 * causing a wrong reply. */
static void write_unread_keys(struct causal_client *client)
{
    const struct world *world = client->world;
    char key[8];
    if (world->phase != PHASE_FIRE || world->options.fault_interval_us[FAULT_SILENT] == 0) {
        return;
    }
    (void)snprintf(key, sizeof key, "%c%u", CORRUPTION_UNREAD_KEYS,
                   (unsigned)(client->connection % 8));
    const char *const set[] = {"SET", key, "kept", "LEVEL", "one"};
    add_command(&client->request, set, 5);
    client->greetings++;
}

static bool is_ordered(const struct causal_client *client)
{
    return !client->is_merging && !client->is_on_quota && client->ask.key >= CAUSAL_CLIENT_KEYS;
}

static void begin_session(struct causal_client *client)
{
    const char *const select[] = {"SELECT", is_ordered(client) ? "0" : "19"};
    char token[1024];
    const struct bytes text = buf_bytes(&client->token);
    if (client->is_greeted && client->is_ordered == is_ordered(client)) {
        return;
    }
    add_command(&client->request, select, 2);
    client->greetings = 1;
    client->is_ordered = is_ordered(client);
    /* Send even an empty token: a session that never asked for causality writes without causal
     * dependencies (seed 6320399). */
    if (!client->is_greeted) {
        (void)snprintf(token, sizeof token, "%.*s", (int)text.size, (const char *)text.data);
        const char *const after[] = {"Q.AFTER", token};
        add_command(&client->request, after, 2);
        client->greetings++;
    }
    if (!client->is_ordered) {
        write_unread_keys(client);
    }
}

/* Lets only one node hear the host for a while. Random faults seldom do that. */
static void narrow_links(struct world *world, node_id host)
{
    const node_id count = world->options.node_count;
    struct partition *partition = faults_partition_new(world);
    if (partition == NULL) {
        return;
    }
    for (node_id peer = 1; peer <= count; peer++) {
        partition->blocks[host][peer] = peer != host && peer != host % count + 1;
    }
    world_trace(world, "only the next node hears node %u", host);
    faults_partition_begin(world, partition, 40 * MILLISECOND);
}

/* Draws an operation on the CRDT counter or set. Returns false if none is drawn or possible. */
static bool draw_merging(struct causal_client *client)
{
    struct world *world = client->world;
    struct merged_ask *ask = &client->merged_ask;
    if (world->phase != PHASE_FIRE) {
        *ask = (struct merged_ask){
            .op = world->causal_workload.closed == CAUSAL_SET_KEY ? MERGED_SMEMBERS : MERGED_GET,
            .level = CAUSAL_QUORUM,
            .client = CAUSAL_CLIENTS_MAX - 1};
        return world->causal_workload.closed >= CAUSAL_CLIENT_KEYS;
    }
    const bool keeps_siblings = world->causal_workload.keeps_siblings;
    const bool is_hash = world->causal_workload.merged.is_hash;
    /* A majority of five replicas can lack a write that two have. Only many counts meet that. */
    const bool counts = world->options.rover_replication == 5 && prng_chance(&client->prng, 3, 4);
    if (!counts && !keeps_siblings && !prng_chance(&client->prng, is_hash ? 2 : 1, 4)) {
        return false;
    }
    *ask = (struct merged_ask){.op = (enum merged_op)prng_below(&client->prng, counts ? 2 : 5),
                               .client = client->number};
    const enum causal_level drawn = (enum causal_level)prng_below(&client->prng, 4);
    ask->level = counts ? CAUSAL_QUORUM : drawn;
    if (counts && ask->op == MERGED_INCR && world->options.fault_interval_us[FAULT_LINK] > 0 &&
        prng_chance(&client->prng, 1, 8)) {
        ask->level = CAUSAL_ONE;
        narrow_links(world, client->host);
    }
    if (is_hash && ask->op < MERGED_SADD && prng_chance(&client->prng, 1, 2)) {
        /* Prefer hash operations: writes of one field must conflict, and be read before the
         * next. */
        ask->op = ask->op == MERGED_INCR ? MERGED_SADD : MERGED_SMEMBERS;
    }
    if (world->causal_workload.merged.member_count == MERGED_MEMBERS_MAX &&
        ask->op == MERGED_SADD) {
        ask->op = MERGED_SMEMBERS;
    }
    if (keeps_siblings && (ask->op == MERGED_SADD || ask->op == MERGED_SREM)) {
        merged_replaces(&world->causal_workload.merged, ask, buf_bytes(&client->siblings));
    }
    if (keeps_siblings && ask->op == MERGED_SREM && ask->replaced_count == 0) {
        ask->op = MERGED_SMEMBERS; /* There is nothing to delete. */
    }
    return merged_asks(&world->causal_workload.merged, ask, prng_next(&client->prng)) ||
           keeps_siblings;
}

/* Sends `Q.SIBLINGS set`, `Q.REPLACE set CONTEXT m7` or `Q.REMOVE set CONTEXT`. */
static void send_siblings(struct causal_client *client)
{
    const struct merged_ask *ask = &client->merged_ask;
    const struct bytes seen = buf_bytes(&client->siblings);
    const uint8_t *comma = seen.size > 0 ? memchr(seen.data, ',', seen.size) : NULL;
    const size_t size = ask->replaced_count > 0 && comma != NULL ? (size_t)(comma - seen.data) : 0;
    char context[CRDT_CONTEXT_TEXT_MAX + 1];
    char member[16];
    (void)snprintf(context, sizeof context, "%.*s", (int)size, (const char *)seen.data);
    (void)snprintf(member, sizeof member, "m%u", ask->member);
    const bool reads = ask->op == MERGED_SMEMBERS;
    const char *words[] = {reads                    ? "Q.SIBLINGS"
                           : ask->op == MERGED_SADD ? "Q.REPLACE"
                                                    : "Q.REMOVE",
                           "set", context, member};
    const size_t count = reads ? 2 : ask->op == MERGED_SADD ? 4 : 3;
    add_at_level(&client->request, LEVELS[ask->level], words, count);
    world_trace(client->world, "rover %u -> node %u: %s %s %s level %s", client->number,
                client->host, words[0], reads ? "" : member, context, LEVELS[ask->level]);
    buf_clear(&client->siblings);
}

/* Sends `HSET set m7 x last w7`, `HDEL set m7` or `HGETALL set`. */
static void send_hash(struct causal_client *client)
{
    const struct merged_ask *ask = &client->merged_ask;
    char field[16];
    char writer[16];
    (void)snprintf(field, sizeof field, "m%u", ask->member);
    (void)snprintf(writer, sizeof writer, "w%u", ask->member);
    const bool reads = ask->op == MERGED_SMEMBERS;
    const char *words[] = {reads ? "HGETALL" : ask->op == MERGED_SADD ? "HSET" : "HDEL",
                           "set",
                           field,
                           "x",
                           "last",
                           writer};
    const size_t count = reads ? 2 : ask->op == MERGED_SADD ? 6 : 3;
    add_at_level(&client->request, LEVELS[ask->level], words, count);
    world_trace(client->world, "rover %u -> node %u: %s %s level %s", client->number, client->host,
                words[0], reads ? "set" : field, LEVELS[ask->level]);
}

static void send_merging(struct causal_client *client)
{
    static const char *const NAMES[] = {"INCR", "GET", "SADD", "SREM", "SMEMBERS"};
    const struct merged_ask *ask = &client->merged_ask;
    if (client->world->causal_workload.keeps_siblings && ask->op >= MERGED_SADD) {
        send_siblings(client);
        return;
    }
    if (client->world->causal_workload.merged.is_hash && ask->op >= MERGED_SADD) {
        send_hash(client);
        return;
    }
    const bool is_of_set = ask->op >= MERGED_SADD;
    const bool has_member = ask->op == MERGED_SADD || ask->op == MERGED_SREM;
    char member[16];
    (void)snprintf(member, sizeof member, "m%u", ask->member);
    const char *words[] = {NAMES[ask->op], is_of_set ? "set" : "counter", member};
    const size_t count = has_member ? 3 : 2;
    add_at_level(&client->request, LEVELS[ask->level], words, count);
    world_trace(client->world, "rover %u -> node %u: %s %s level %s", client->number, client->host,
                words[0], has_member ? member : words[1], LEVELS[ask->level]);
}

/* Plans a causal chain: a write to a leaderless key is followed by a write to its partner key in
 * the Raft keyspace. Another client then reads the partner and the leaderless key. A client that
 * sees the second write must see the first. */
static void draw_sequel(struct causal_client *client)
{
    struct world *world = client->world;
    const struct causal_ask *ask = &client->ask;
    if (world->phase != PHASE_FIRE) {
        return;
    }
    const bool is_first = ask->write != 0 ? ask->key < CAUSAL_ORDERED_KEYS : is_ordered(client);
    client->goes_on = is_first && prng_chance(&client->prng, 3, 4);
    struct causal_client *other =
        &world->causal_clients[(client->number + 1) % world->options.rover_count];
    if (ask->write != 0 && is_ordered(client) && other != client && causal_client_is_idle(other)) {
        other->key_to_read = ask->key;
        causal_client_wake_after(other, 0);
    }
}

static uint32_t draw_key(struct causal_client *client)
{
    if (client->key_to_read != 0) {
        return client->key_to_read;
    }
    if (!client->goes_on) {
        return (uint32_t)prng_below(&client->prng, CAUSAL_CLIENT_KEYS + CAUSAL_ORDERED_KEYS);
    }
    return is_ordered(client) ? client->ask.key - CAUSAL_CLIENT_KEYS
                              : client->ask.key + CAUSAL_CLIENT_KEYS;
}

static void draw_operation(struct causal_client *client)
{
    struct world *world = client->world;
    const bool closes = world->phase != PHASE_FIRE;
    const bool writes_on = client->goes_on && client->key_to_read == 0 && client->ask.write != 0;
    const bool reads_on = client->key_to_read != 0 || (client->goes_on && client->ask.write == 0);
    const bool may_merge = closes || !world->options.rover_strings;
    client->is_erasing = may_merge && causal_client_draw_erasure(client);
    client->is_merging =
        client->is_erasing || (may_merge && !writes_on && !reads_on && draw_merging(client));
    if (client->is_merging) {
        client->ops_left -= closes || client->is_erasing ? 0 : 1;
        return;
    }
    const uint64_t at = writes_on ? 4 : reads_on ? 0 : prng_below(&client->prng, 8);
    client->ask = (struct causal_ask){
        .client = closes ? CAUSAL_CLIENTS_MAX - 1 : client->number,
        .key = closes ? world->causal_workload.closed : draw_key(client),
        .node = client->host,
    };
    client->ask.level = closes ? CAUSAL_QUORUM : (enum causal_level)prng_below(&client->prng, 4);
    if (reads_on) {
        client->ask.level = is_ordered(client) ? CAUSAL_QUORUM : CAUSAL_CAUSAL;
    }
    causal_asks(&world->causal_workload.causal, &client->ask);
    client->is_deletion = at == 7;
    if (!closes && at >= 4 && !causal_is_full(&world->causal_workload.causal)) {
        if (is_ordered(client)) {
            client->ask.level = CAUSAL_QUORUM; /* Raft writes always reach a majority. */
        }
        client->ask.write =
            causal_write(&world->causal_workload.causal, &client->ask, client->is_deletion);
    }
    client->ops_left -= closes ? 0 : 1;
    client->goes_on = false;
    client->key_to_read = 0;
}

static void send_erasure(struct causal_client *client)
{
    const char *words[6];
    char argument[24] = "";
    const size_t count = causal_client_send_erasure(client, words, argument);
    const char *level = LEVELS[client->erasing.ask.level];
    world_trace(client->world, "rover %u -> node %u: %s %s %s level %s", client->number,
                client->host, words[0], words[1], argument, level);
    add_at_level(&client->request, level, words, count);
}

static void send_operation(struct causal_client *client)
{
    if (client->is_erasing) {
        send_erasure(client);
        return;
    }
    if (client->is_merging) {
        send_merging(client);
        return;
    }
    const struct causal_ask *ask = &client->ask;
    char key[8];
    char value[16];
    (void)snprintf(key, sizeof key, is_ordered(client) ? "rover%u" : "k%u", ask->key);
    (void)snprintf(value, sizeof value, "w%u", ask->write);
    const char *level = (is_ordered(client) ? ORDERED_LEVELS : LEVELS)[ask->level];
    const char *const get[] = {"GET", key, "LEVEL", level, "WITHMETA"};
    const char *const set[] = {"SET", key, value, "LEVEL", level, "WITHMETA"};
    const char *const del[] = {"DEL", key};
    if (ask->write == 0) {
        add_command(&client->request, get, 5);
    } else if (client->is_deletion) {
        add_at_level(&client->request, level, del, 2);
    } else {
        add_command(&client->request, set, 6);
    }
    world_trace(client->world, "rover %u -> node %u: %s %s %s level %s", client->number,
                client->host,
                ask->write == 0       ? "GET"
                : client->is_deletion ? "DEL"
                                      : "SET",
                key, ask->write == 0 ? "" : value, level);
}

static void take_turn(struct causal_client *client)
{
    struct world *world = client->world;
    client->is_on_quota = world->phase == PHASE_FIRE && !client->goes_on &&
                          !client->erasing.goes_on && client->key_to_read == 0 &&
                          !world->options.rover_strings && quota_is_due(&client->quota, world);
    if (client->is_on_quota) {
        begin_session(client);
        quota_ask(&client->quota, world, &client->request);
        return;
    }
    draw_operation(client);
    begin_session(client);
    send_operation(client);
    causal_client_pipeline_write(client);
}

/* ---- the connection ---- */

static size_t count_in_core(const struct world *world, const struct cluster_members *members)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += budget_is_in_core(world, members->nodes[i]);
    }
    return count;
}

/* Whether a majority of the key's replicas is on healthy nodes, as a quorum read requires. */
static bool has_quorum(const struct world *world, uint32_t key)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace_by_number(map, CAUSAL_KEYSPACE);
    char text[16];
    (void)snprintf(text, sizeof text, "k%u", key);
    if (key >= CAUSAL_CLIENT_CLOSED) {
        (void)snprintf(text, sizeof text, "%s",
                       causal_client_erasure_key(key - CAUSAL_CLIENT_CLOSED));
    } else if (key >= CAUSAL_CLIENT_KEYS) {
        (void)snprintf(text, sizeof text, "%s", key == CAUSAL_SET_KEY ? "set" : "counter");
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        if (!budget_is_in_core(world, id) || host->node == NULL ||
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

static bool has_work(const struct causal_client *client)
{
    const struct world *world = client->world;
    return world->phase == PHASE_FIRE ? client->ops_left > 0
                                      : world->phase == PHASE_CLOSING && client->number == 0 &&
                                            !causal_clients_are_closed(world);
}

static void push(const struct causal_client *client, enum event_kind kind, uint64_t after_us)
{
    struct world *world = client->world;
    const bool is_request = kind == EVENT_CAUSAL_REQUEST;
    events_push(&world->events,
                (struct event){.at_us = world->now_us + after_us,
                               .kind = kind,
                               .node = is_request ? client->host : NODE_NONE,
                               .incarnation = world->hosts[client->host].incarnation,
                               .a = client->number,
                               .b = client->connection});
}

void causal_client_wake(struct causal_client *client, const struct event *event)
{
    struct world *world = client->world;
    if (event->b != client->wake_number || client->replies_due > 0 || !has_work(client)) {
        return;
    }
    if (!has_keyspace(world) && world->phase != PHASE_FIRE) {
        world->causal_workload.closed = CAUSAL_CLIENT_ALL_CLOSED; /* No keyspace was created. */
        return;
    }
    if (!has_keyspace(world)) {
        if (client->number == 0) {
            make_keyspace(client);
        }
        causal_client_wake_after(client, 200 * MILLISECOND);
        return;
    }
    /* Final reads start with an empty token: an old token may depend on a write that was lost with
     * a disk, and the read would rightly wait for that write. */
    const bool closes = world->phase == PHASE_CLOSING;
    if (closes) {
        buf_clear(&client->token);
    }
    /* A write stamped an hour ahead keeps its replica out of quorums for that hour. */
    const bool is_apart = final_times_apart_us(world) > (uint64_t)1800 * SECOND;
    if (closes && (is_apart || !has_quorum(world, world->causal_workload.closed))) {
        world->causal_workload.closed++;
        causal_client_wake_after(client, 0);
        return;
    }
    if (client->host == NODE_NONE || closes || client->erasing.goes_on ||
        prng_chance(&client->prng, 1, 3)) {
        causal_client_disconnect(client);
        client->host = budget_choose_host(client->world, &client->prng);
    }
    if (client->host == NODE_NONE) {
        causal_client_wake_after(client, 100 * MILLISECOND);
        return;
    }
    buf_clear(&client->request);
    client->greetings = 0;
    client->pipelined.write = 0;
    hint_audit_ask(client);
    take_turn(client);
    client->replies_due = client->greetings + (client->pipelined.write != 0 ? 2 : 1);
    client->connection++;
    push(client, EVENT_CAUSAL_REQUEST, prng_below(&client->prng, 500));
    push(client, EVENT_CAUSAL_TIMEOUT,
         world->phase == PHASE_FIRE ? world->options.patience_us
                                    : SECOND + MILLISECOND * world->options.request_timeout_ms);
}

static void wake_session(void *context, struct session *session)
{
    struct causal_client *client = context;
    (void)session;
    client->has_output = true;
}

void causal_client_request(struct causal_client *client, const struct event *event)
{
    struct host *host = &client->world->hosts[event->node];
    if (client->connection != event->b || client->host != host->id ||
        host->stop.stage == STOP_DRAINING) {
        return;
    }
    if (client->session == NULL) {
        client->session =
            session_new(&host->front, SESSION_RESP, "10.1.0.3:1", wake_session, client);
    }
    const struct bytes request = buf_bytes(&client->request);
    memcpy(session_input_reserve(client->session, request.size), request.data, request.size);
    session_input_added(client->session, request.size);
    client->has_output = true;
    host_touch(host);
}

void causal_client_disconnect(struct causal_client *client)
{
    session_free(client->session);
    client->session = NULL;
    client->has_output = false;
    client->is_greeted = false;
    client->host = NODE_NONE;
    client->connection++;
    if (client->replies_due > 0) { /* The outcome stays unknown to this client. */
        client->replies_due = 0;
        causal_client_wake_after(client, prng_below(&client->prng, 200 * MILLISECOND));
    }
}

void causal_client_timeout(struct causal_client *client, const struct event *event)
{
    if (client->connection == event->b && client->replies_due > 0) {
        world_trace(client->world, "rover %u gives up waiting for node %u", client->number,
                    client->host);
        causal_client_disconnect(client);
    }
}

/* ---- replies ---- */

/* Whether the writes that only `node` acknowledged have survived, that is, its disk is intact. */
static bool survives(const void *context, uint32_t node)
{
    const struct world *world = context;
    const struct host *host = &world->hosts[node];
    return budget_is_in_core(world, node) && !host->is_damaged && !host->is_condemned;
}

/* A WITHMETA reply: value, version, token, level and age, joined by commas. Only the value (the
 * members of a set) can contain commas. */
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
            /* An empty set contributes no text and no comma. */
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
        return (struct causal_version){0}; /* No version. */
    }
    return (struct causal_version){.time = (uint64_t)time, .origin = (uint32_t)origin};
}

static void end_merging(struct causal_client *client,
                        struct bytes value,
                        struct causal_version version)
{
    struct world *world = client->world;
    struct merged *merged = &world->causal_workload.merged;
    if (client->is_erasing) {
        const struct erasure_fate fate = {survives, world,
                                          client->erasing.ask.client != client->number};
        causal_client_end_erasure(client, value, version.origin, &fate);
        world->causal_workload.closed += fate.is_final;
        return;
    }
    if (client->merged_ask.op == MERGED_SMEMBERS) {
        buf_clear(&client->siblings);
        buf_append(&client->siblings, value);
    }
    if (world->phase != PHASE_CLOSING) {
        merged_answered(merged, &client->merged_ask, value, version, &world->violation);
    } else {
        merged_close(merged, &client->merged_ask, value, survives, world, &world->violation);
        world->causal_workload.closed++;
    }
}

static void end_operation(struct causal_client *client, const struct resp_reply *reply)
{
    struct world *world = client->world;
    struct causal *causal = &world->causal_workload.causal;
    struct meta meta;
    world_trace(world, "rover %u <- node %u: %.*s", client->number, client->host,
                (int)reply->text.size, (const char *)reply->text.data);
    if (client->is_on_quota) {
        quota_answered(&client->quota, world, reply);
        return;
    }
    if (reply->kind == RESP_ERROR) {
        return;
    }
    if (reply->kind != RESP_ARRAY || !split(reply->text, &meta)) {
        violation_report(&world->violation, "protocol", "rover %u was answered %.*s",
                         client->number, (int)reply->text.size, (const char *)reply->text.data);
        return;
    }
    const struct causal_version version = version_of(meta.parts[1]);
    const struct bytes value = meta.parts[0];
    if (!client->is_merging) {
        draw_sequel(client);
    }
    buf_clear(&client->token);
    buf_append(&client->token, meta.parts[2]);
    if (client->is_merging) {
        end_merging(client, value, version);
        return;
    }
    if (client->ask.write != 0) {
        causal_written(causal, &client->ask, version);
        if (!is_ordered(client)) {
            hint_audit_written(client, (struct dot){version.time, version.origin});
        }
        return;
    }
    int64_t found = 0;
    if (value.size > 1 && value.data[0] == 'w') {
        (void)bytes_to_int64(bytes_of(value.data + 1, value.size - 1), &found);
    }
    if (world->phase != PHASE_CLOSING) {
        causal_read(causal, &client->ask, (uint32_t)found, version);
    } else {
        causal_close(causal, client->ask.key, version, survives, world);
        world->causal_workload.closed++;
    }
}

void causal_client_collect(struct causal_client *client)
{
    struct world *world = client->world;
    client->has_output = false;
    if (client->session == NULL) {
        return;
    }
    struct buf *output = session_output(client->session);
    while (buf_size(output) > 0 && !world->violation.found) {
        struct resp_reply reply;
        size_t consumed = 0;
        const int err = resp_read(buf_bytes(output), &client->joined, &reply, &consumed);
        if (err == Q_EAGAIN) {
            break;
        }
        if (err != Q_OK || client->replies_due == 0) {
            violation_report(&world->violation, "protocol", "rover %u: %s", client->number,
                             err != Q_OK ? "malformed reply" : "a reply nobody asked for");
            return;
        }
        client->replies_due--;
        if (client->greetings > 0) {
            /* A node may not know the keyspace yet. The client then reconnects. */
            client->greetings--;
            client->is_greeted = reply.kind == RESP_STATUS;
            if (!client->is_greeted) {
                causal_client_disconnect(client);
                return;
            }
        } else {
            end_operation(client, &reply);
            causal_client_await_pipelined(client);
        }
        buf_trim(output, consumed);
    }
    session_resume(client->session);
    if (client->replies_due == 0) {
        client->connection++;
        causal_client_wake_after(client,
                                 client->goes_on || client->erasing.goes_on || client->is_on_quota
                                     ? MILLISECOND
                                     : think_time(client));
    }
}
