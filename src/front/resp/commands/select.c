#include "front/resp/commands/select.h"

#include "base/err.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/command_options.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/handlers.h"
#include "node/control/health/local_status.h"
#include "node/router/map/map_change.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>
#include <string.h>

struct database_change {
    struct map_change change;
    struct session *session;
    uint64_t until_ms;
    bool is_under_way;
    bool avoids_dead_nodes; /* The last proposed change excluded dead nodes. */
};

static const struct cluster_keyspace *keyspace_numbered(const struct node_context *ctx,
                                                        int64_t number)
{
    return number >= 0 && number <= CLUSTER_NUMBER_MAX
               ? node_keyspace_by_number(ctx, (uint16_t)number)
               : NULL;
}

static void choose(struct resp_session *resp, const struct cluster_keyspace *keyspace)
{
    resp->keyspace = keyspace->id;
    resp->keyspace_number = keyspace->number;
    resp->is_provisional = keyspace->is_provisional;
}

void answer_select(struct call *call)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    int64_t number = 0;
    const struct cluster_keyspace *keyspace = bytes_to_int64(call->args[1], &number)
                                                  ? keyspace_numbered(ctx, number)
                                                  : node_keyspace_by_name(ctx, call->args[1]);
    if (keyspace == NULL && !call_integer(call, call->args[1], &number)) {
        return; /* An unknown name gets Redis's error. */
    }
    if (keyspace == NULL) {
        resp_print_error_format(call->out, "ERR",
                                "DB index is out of range: no keyspace has the number %lld; "
                                "`quorate keyspace list` shows them",
                                (long long)number);
        return;
    }
    choose(call->resp, keyspace);
    resp_print_ok(call->out);
}

static struct bytes word_at(const void *list, size_t index)
{
    const struct bytes *words = list;
    return words[index];
}

Q_NOINLINE static struct destination destination_of(const struct call *call)
{
    const struct key_words args = {
        .list = call->args + 1, .count = call->arg_count - 1, .at = word_at};
    return command_destination(call->command, &args);
}

bool call_names_database(const struct call *call, int64_t *out_number)
{
    if (call->command->id != CMD_MOVE && call->command->id != CMD_COPY) {
        return false;
    }
    const struct destination destination = destination_of(call);
    *out_number = destination.database;
    return destination.is_named && destination.database != call->resp->keyspace_number;
}

Q_NOINLINE bool call_find_destination(struct call *call)
{
    struct destination named = destination_of(call);
    if (!call_has_no_options(call) ||
        (!named.is_named && !call_integer(call, call->args[2], &named.database)) ||
        !call_has_map(call)) {
        return false;
    }
    const struct cluster_keyspace *target =
        keyspace_numbered(call->resp->session->front->node->ctx, named.database);
    if (target == NULL) {
        return call_refuse(call, "DB index is out of range");
    }
    if (target->id == call->keyspace->id) {
        return call_refuse(call, "source and destination objects are the same");
    }
    if (target->engine != CLUSTER_ENGINE_RAFT || call->keyspace->engine != CLUSTER_ENGINE_RAFT) {
        resp_print_error_format(call->out, "ERR", "'%s' needs two raft keyspaces",
                                call->command->name);
        return false;
    }
    call->destination = target->id;
    call->request.args = call->args + 1;
    call->request.arg_count = call->arg_count - 1;
    return true;
}

/* Names the keyspace like "db3", with a suffix if another keyspace already has that name. */
static void name_database(const struct cluster_map *map, struct cluster_keyspace *keyspace)
{
    char *name = keyspace->name.text;
    (void)snprintf(name, CLUSTER_NAME_SIZE_MAX, "db%u", keyspace->number);
    if (cluster_map_keyspace_by_name(map, bytes_of_text(name)) != NULL) {
        (void)snprintf(name, CLUSTER_NAME_SIZE_MAX, "db%u.%u", keyspace->number,
                       map->next_keyspace);
    }
}

/* A new database has every setting of database 0, `first`, except those listed here. What is state
 * and not a setting is reset when the command is applied. */
static struct cluster_keyspace inherit(const struct cluster_map *map,
                                       const struct cluster_keyspace *first,
                                       uint16_t number)
{
    struct cluster_keyspace keyspace = *first;
    keyspace.number = number;
    name_database(map, &keyspace);
    keyspace.placement = CLUSTER_PLACEMENT_SLOTS;
    keyspace.shard_count = 1;
    keyspace.virtual_nodes = 0;
    keyspace.prefixes = (struct prefix_rules){0};
    keyspace.quota = 0;
    keyspace.eviction = EVICTION_NONE;
    return keyspace;
}

/* Keeps the replicas off as many dead nodes as the others can stand in for. A replica on a dead
 * node is better than a refusal, or than fewer replicas with CLUSTER_RF_ALL. */
static void avoid_dead_nodes(const struct node *node, struct cluster_command *command)
{
    const struct cluster_map *map = node_map(node->ctx);
    bool may_take[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        may_take[i] = map->nodes[i].state == CLUSTER_NODE_NORMAL;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (!may_take[i] || node_is_alive(node->control, map->nodes[i].id)) {
            continue;
        }
        may_take[i] = false;
        may_take[i] = !replication_fits(map, &command->keyspace, may_take);
        if (!may_take[i]) {
            command->dead[command->dead_count++] = map->nodes[i].id;
        }
    }
}

/* Builds the command for a provisional keyspace. */
static void fill_create(const struct node *node, uint16_t number, struct cluster_command *command)
{
    const struct cluster_map *map = node_map(node->ctx);
    const struct cluster_keyspace *first = cluster_map_keyspace_by_number(map, 0);
    *command = (struct cluster_command){.kind = CLUSTER_COMMAND_CREATE,
                                        .made_for = map->version,
                                        .keyspace = inherit(map, first, number)};
    struct cluster_keyspace *keyspace = &command->keyspace;
    keyspace->is_provisional = true;
    /* Fewer replicas may not span zones, and a lowered factor would stay in an older cluster. */
    const bool is_old = map->cluster_version < CLUSTER_VERSION_8;
    if (!is_old && !first->must_span_zones) {
        keyspace->replication = 0;
        replication_ask(map, keyspace, replication_wanted(first));
    }
    /* An older cluster refuses a leader zone that has no node. */
    bool has_zone = false;
    for (size_t i = 0; i < map->node_count; i++) {
        has_zone |= strcmp(map->nodes[i].zone.text, first->leader_zone.text) == 0;
    }
    if (is_old && !has_zone) {
        keyspace->leader_zone = (struct cluster_name){0};
    }
    avoid_dead_nodes(node, command);
}

/* A write that a restore keeps out must not claim a database, whose number the restore may need. */
static bool needs_claim(const struct node *node, const struct cluster_keyspace *keyspace)
{
    return keyspace->is_provisional && restore_mark_find(node_map(node->ctx), keyspace) == NULL;
}

/* Finds the map change that the command must wait for. Returns false if there is none. */
static bool find_change(struct call *call, struct cluster_command *out_command)
{
    struct resp_session *resp = call->resp;
    const struct node *node = resp->session->front->node;
    int64_t number = 0;
    if (call->command->id == CMD_SELECT) {
        const struct cluster_map *map = node_map(node->ctx);
        const bool is_missing = call->arg_count == 2 && bytes_to_int64(call->args[1], &number) &&
                                number > 0 && number < DATABASE_COUNT && map != NULL &&
                                keyspace_numbered(node->ctx, number) == NULL;
        if (is_missing) {
            fill_create(node, (uint16_t)number, out_command);
        }
        return is_missing;
    }
    /* The provisional keyspace may have been claimed by a write meanwhile, or replaced by `quorate
     * keyspace create`. */
    const struct cluster_keyspace *keyspace = node_keyspace(node->ctx, resp->keyspace);
    keyspace = keyspace != NULL ? keyspace : keyspace_numbered(node->ctx, resp->keyspace_number);
    if (keyspace == NULL) {
        fill_create(node, resp->keyspace_number, out_command);
        return true;
    }
    choose(resp, keyspace);
    *out_command =
        (struct cluster_command){.kind = CLUSTER_COMMAND_USE, .keyspace = {.id = keyspace->id}};
    return needs_claim(node, keyspace) && (call->command->flags & COMMAND_WRITE) != 0;
}

/* Like find_change, for the database that MOVE, COPY or SWAPDB writes to. */
static bool find_target_change(const struct node *node,
                               int64_t number,
                               struct cluster_command *out_command)
{
    const struct cluster_keyspace *keyspace = keyspace_numbered(node->ctx, number);
    if (keyspace != NULL) {
        *out_command =
            (struct cluster_command){.kind = CLUSTER_COMMAND_USE, .keyspace = {.id = keyspace->id}};
        return needs_claim(node, keyspace);
    }
    const bool may_create = number > 0 && number < DATABASE_COUNT && node_map(node->ctx) != NULL;
    if (may_create) {
        fill_create(node, (uint16_t)number, out_command);
    }
    return may_create;
}

static void on_map_changed(struct map_change *change)
{
    struct database_change *database = change->owner;
    database->is_under_way = false;
    session_wake(database->session);
}

static enum access_verdict refuse(struct resp_session *resp, const char *code, const char *reason)
{
    buf_clear(&resp->scratch);
    resp->transaction.is_aborted |= resp->transaction.is_open;
    resp_print_error_format(&resp->scratch, code,
                            "this database cannot be set up, nothing was written: %s", reason);
    return ACCESS_REFUSED;
}

/* Proposes the change and holds the command. A committed change is proposed again, harmlessly,
 * until this node's map shows it. */
static enum access_verdict request_map_change(struct resp_session *resp,
                                              struct cluster_command *command)
{
    const struct front *front = resp->session->front;
    const uint64_t now_ms = front_now_ms(front);
    if (resp->database == NULL) {
        resp->database = heap_alloc(sizeof *resp->database);
        resp->database->session = resp->session;
        resp->database->until_ms = now_ms + MAP_CHANGE_MS_MAX;
    }
    struct database_change *database = resp->database;
    const int result = database->change.result;
    /* A refused claim is no error: the keyspace was replaced, and the next map will show that. */
    const bool is_refused = result == Q_EINVAL && command->kind == CLUSTER_COMMAND_CREATE;
    /* In an older cluster, --span-zones makes the database permanent at once. */
    const struct cluster_map *map = node_map(front->node->ctx);
    if (command->keyspace.must_span_zones && map->cluster_version < CLUSTER_VERSION_8 &&
        restore_mark_find(map, &command->keyspace) != NULL) {
        return refuse(resp, "ERR", "an unfinished restore may need its number");
    }
    if (is_refused && database->avoids_dead_nodes && now_ms < database->until_ms) {
        command->dead_count = 0; /* A drain may have left too few live nodes since fill_create. */
    } else if (is_refused || result == Q_EUNAVAILABLE || now_ms >= database->until_ms) {
        return refuse(resp, is_refused ? "ERR" : "CLUSTERDOWN",
                      database->change.text[0] != '\0' ? database->change.text
                                                       : "the cluster map is behind");
    }
    database->is_under_way = true;
    database->avoids_dead_nodes = command->dead_count > 0;
    database->change = (struct map_change){.done = on_map_changed, .owner = database};
    router_change_map(front->node->router, &database->change, command,
                      (uint32_t)(database->until_ms - now_ms));
    return ACCESS_HELD;
}

/* The databases that a command needs set up. */
struct needs {
    bool selected;
    size_t named_count; /* Databases named by MOVE, COPY or SWAPDB. */
    int64_t named[2];
};

static struct needs needs_of(const struct call *call)
{
    const bool selected = call->command->id == CMD_SELECT || call->resp->is_provisional;
    int64_t first;
    int64_t second;
    if (call->command->id == CMD_SWAPDB && call->arg_count == 3 &&
        bytes_to_int64(call->args[1], &first) && bytes_to_int64(call->args[2], &second)) {
        return (struct needs){selected, call->resp->transaction.is_open ? 0 : 2, {first, second}};
    }
    if (call_names_database(call, &first) && !call->resp->transaction.is_open) {
        return (struct needs){selected, 1, {first}};
    }
    return (struct needs){.selected = selected};
}

Q_NOINLINE static enum access_verdict set_up(struct call *call, struct needs needs)
{
    struct resp_session *resp = call->resp;
    if (resp->database != NULL && resp->database->is_under_way) {
        return ACCESS_HELD;
    }
    struct cluster_command command;
    bool has_change = needs.selected && find_change(call, &command);
    for (size_t i = 0; i < needs.named_count && !has_change; i++) {
        has_change = find_target_change(resp->session->front->node, needs.named[i], &command);
    }
    const enum access_verdict verdict =
        has_change ? request_map_change(resp, &command) : ACCESS_GRANTED;
    if (verdict != ACCESS_HELD) {
        resp_select_free(resp);
    }
    return verdict;
}

Q_NOINLINE static enum access_verdict refuse_held(struct call *call)
{
    call->out = &call->resp->scratch;
    buf_clear(call->out);
    resp_print_error_format(call->out, "CLUSTERDOWN", SWAP_REFUSAL);
    call->resp->transaction.is_aborted |= call->resp->transaction.is_open;
    transaction_refuse_arguments(call);
    return ACCESS_REFUSED;
}

enum access_verdict resp_select_prepare(struct call *call)
{
    if (swap_gate_holds(call)) {
        return swap_gate_refuses(call->resp->session->front) ? refuse_held(call) : ACCESS_HELD;
    }
    const struct needs needs = needs_of(call);
    return needs.selected || needs.named_count > 0 ? set_up(call, needs) : ACCESS_GRANTED;
}

void resp_select_free(struct resp_session *resp)
{
    if (resp->database != NULL) {
        router_change_map_cancel(resp->session->front->node->router, &resp->database->change);
        heap_free(resp->database);
        resp->database = NULL;
    }
}
