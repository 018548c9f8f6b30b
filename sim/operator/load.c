#include "sim/operator/load.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "front/session/session.h"
#include "front/session/turn.h"
#include "node/router/map/map_change.h"
#include "node/router/request/keyspaces.h"
#include "sim/check/models/serial.h"
#include "sim/workload/resp_reader.h"

#include <stdarg.h>
#include <stdio.h>

#define CLIENTS       6
#define ALL_LISTS     ((1U << SERIAL_LISTS) - 1)
#define LIBRARIES_MAX 32 /* In one history. */
#define LIST_FORMAT   "list%u:%u"

enum call_kind { CALL_TRANSACTION, CALL_LOAD_LIBRARY, CALL_FUNCTION };

struct call {
    enum call_kind kind;
    uint32_t number; /* Of the transaction or library. */
    uint32_t reads;  /* A bit for each list, like `appends`. */
    uint32_t appends;
    bool is_fenced; /* It is a write, and went to the old cluster after a failover. */
};

struct load_client {
    struct session *session; /* Owned; NULL = no call is in flight. */
    node_id place;
    struct call call;
    uint32_t replies_due;
    bool is_woken;
    uint64_t next_at_ms;
};

/* Sets the password of one user to rising numbers. */
struct user_client {
    struct map_change change;
    bool is_waiting;
    uint64_t next_at_ms;
    uint32_t number;
    uint64_t cluster_id; /* Where `number` was sent. */
    uint32_t acknowledged;
    uint32_t recovered; /* The number in the map that a failover has made. */
};

enum load_phase { LOAD_CLOSED, LOAD_OPEN, LOAD_READS_LISTS, LOAD_CALLS_FUNCTIONS };

struct load {
    struct testnet *testnet;     /* Borrowed. */
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct front fronts[SIM_NODES_MAX + 1]; /* By place; without a node while none runs. */
    struct load_client clients[CLIENTS];
    struct user_client user;
    uint64_t pause_ms;
    uint64_t success_count;
    /* The present history. */
    uint32_t history;
    enum load_phase phase;
    struct serial serial;
    uint32_t library_count;
    uint32_t loaded;            /* A bit for each acknowledged library that is yet to be called. */
    uint64_t fenced_cluster_id; /* 0 = there was no failover. */
    bool is_excused;
};

/* ---- requests ---- */

static void send_words(struct load_client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void send_words(struct load_client *client, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf out = {0};
    resp_append_words(&out, text);
    memcpy(session_input_reserve(client->session, buf_size(&out)), buf_bytes(&out).data,
           buf_size(&out));
    session_input_added(client->session, buf_size(&out));
    client->replies_due++;
    buf_deinit(&out);
}

/* A '|' follows each list that is read with other commands. */
static void send_transaction(const struct load *load, struct load_client *client)
{
    const struct call *call = &client->call;
    const bool is_single = __builtin_popcount(call->reads) + __builtin_popcount(call->appends) == 1;
    if (!is_single) {
        send_words(client, "MULTI");
    }
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        if ((call->reads >> list & 1) != 0) {
            send_words(client, "LRANGE " LIST_FORMAT " 0 -1", load->history, list);
        }
        if ((call->reads >> list & 1) != 0 && !is_single) {
            send_words(client, "ECHO |");
        }
    }
    for (uint32_t list = 0; list < SERIAL_LISTS; list++) {
        if ((call->appends >> list & 1) != 0) {
            send_words(client, "RPUSH " LIST_FORMAT " %u", load->history, list, call->number);
        }
    }
    if (!is_single) {
        send_words(client, "EXEC");
    }
}

static uint32_t draw_lists(struct prng *prng, uint64_t count)
{
    uint32_t lists = 0;
    for (uint64_t i = 0; i < count; i++) {
        lists |= 1U << prng_below(prng, SERIAL_LISTS);
    }
    return lists;
}

static struct call draw_call(struct load *load)
{
    if (load->phase == LOAD_CALLS_FUNCTIONS) {
        return (struct call){.kind = CALL_FUNCTION,
                             .number = (uint32_t)__builtin_ctz(load->loaded)};
    }
    struct call call = {.kind = CALL_TRANSACTION, .reads = ALL_LISTS};
    if (load->phase == LOAD_OPEN) {
        if (load->library_count < LIBRARIES_MAX && prng_chance(&load->prng, 1, 12)) {
            return (struct call){.kind = CALL_LOAD_LIBRARY, .number = load->library_count++};
        }
        call.appends = draw_lists(&load->prng, prng_below(&load->prng, 3));
        call.reads = draw_lists(&load->prng, prng_below(&load->prng, 2) + (call.appends == 0));
    }
    call.number = serial_begin(&load->serial, load->testnet->now_ms, call.appends);
    return call;
}

/* Returns a random place, or NODE_NONE if no node with a cluster map runs there. */
static node_id draw_place(struct load *load)
{
    const node_id place = (node_id)prng_between(&load->prng, 1, SIM_NODES_MAX);
    const struct node *node = load->fronts[place].node;
    return node != NULL && node_map(node->ctx) != NULL ? place : NODE_NONE;
}

static void on_output(void *context, struct session *session)
{
    (void)session;
    ((struct load_client *)context)->is_woken = true;
}

static void begin_call(struct load *load, struct load_client *client)
{
    client->place = draw_place(load);
    if (client->place == NODE_NONE) {
        return;
    }
    struct front *front = &load->fronts[client->place];
    struct call *call = &client->call;
    *call = draw_call(load);
    call->is_fenced = (call->kind == CALL_LOAD_LIBRARY || call->appends != 0) &&
                      node_cluster_id(front->node->ctx) == load->fenced_cluster_id;
    client->session = session_new(front, SESSION_RESP, "10.1.0.1:1", on_output, client);
    switch (call->kind) {
    case CALL_TRANSACTION: send_transaction(load, client); break;
    case CALL_LOAD_LIBRARY:
        /* The Lua source has no spaces, because they separate words. */
        send_words(client,
                   "FUNCTION LOAD #!lua\tname=l%u_%u\nredis.register_function('f%u_%u',"
                   "function()return(1)end)",
                   load->history, call->number, load->history, call->number);
        break;
    case CALL_FUNCTION: send_words(client, "FCALL f%u_%u 0", load->history, call->number); break;
    }
    testnet_touch(load->testnet, client->place);
}

static void end_call(struct load *load, struct load_client *client)
{
    session_free(client->session);
    *client = (struct load_client){.next_at_ms = load->testnet->now_ms +
                                                 prng_below(&load->prng, load->pause_ms + 1)};
}

/* ---- replies ---- */

static struct bytes without_commas(struct bytes text)
{
    const size_t first = text.size > 0 && text.data[0] == ',';
    const size_t last = text.size > first && text.data[text.size - 1] == ',';
    return bytes_of(text.data + first, text.size - first - last);
}

static void handle_lists(struct load *load, const struct call *call, struct bytes text)
{
    for (uint32_t list = 0; list < SERIAL_LISTS && !load->is_excused; list++) {
        if ((call->reads >> list & 1) != 0) {
            const uint8_t *bar = text.size > 0 ? memchr(text.data, '|', text.size) : NULL;
            const size_t size = bar != NULL ? (size_t)(bar - text.data) : text.size;
            serial_read(&load->serial, call->number, list,
                        without_commas(bytes_of(text.data, size)), load->violation);
            text = bar != NULL ? bytes_of(bar + 1, text.size - size - 1) : bytes_of("", 0);
        }
    }
    serial_end(&load->serial, call->number, SERIAL_DONE, load->testnet->now_ms);
    if (call->reads == ALL_LISTS) {
        load->phase = LOAD_CALLS_FUNCTIONS;
    }
}

static void handle_error(struct load *load,
                         const struct load_client *client,
                         const struct resp_reply *reply)
{
    Q_MARK_IF(FAILOVER_OLD_NODE_REFUSES, client->call.is_fenced);
    if (resp_is_refusal(reply) || resp_is_error(reply, "EXECABORT ")) {
        if (client->call.kind == CALL_TRANSACTION) {
            serial_end(&load->serial, client->call.number, SERIAL_REFUSED, load->testnet->now_ms);
        }
    } else if (!resp_is_error(reply, "OUTCOMEUNKNOWN ")) {
        violation_report(
            load->violation, FAILOVER_CHECKER, "machine %u answers %s with '%.*s'", client->place,
            client->call.kind == CALL_FUNCTION ? "a call of an acknowledged function" : "a request",
            (int)reply->text.size, (const char *)reply->text.data);
    }
}

static void handle_reply(struct load *load,
                         const struct load_client *client,
                         const struct resp_reply *reply)
{
    const struct call *call = &client->call;
    if (reply->kind == RESP_ERROR) {
        handle_error(load, client, reply);
        return;
    }
    if (call->is_fenced) {
        violation_report(load->violation, FAILOVER_CHECKER,
                         "the old node on machine %u acknowledges a write after the failover",
                         client->place);
    }
    load->success_count++;
    switch (call->kind) {
    case CALL_TRANSACTION: handle_lists(load, call, reply->text); return;
    case CALL_LOAD_LIBRARY: load->loaded |= 1U << call->number; return;
    case CALL_FUNCTION: load->loaded &= ~(1U << call->number); return;
    }
}

/* Only the last reply of a call tells its outcome. */
static void read_replies(struct load *load, struct load_client *client)
{
    if (client->is_woken) {
        client->is_woken = false;
        session_resume(client->session);
        testnet_touch(load->testnet, client->place);
    }
    struct buf *output = session_output(client->session);
    struct buf joined = {0};
    struct resp_reply reply;
    size_t size = 0;
    while (buf_size(output) > 0 && resp_read(buf_bytes(output), &joined, &reply, &size) == Q_OK) {
        if (--client->replies_due == 0) {
            handle_reply(load, client, &reply);
            end_call(load, client);
            break;
        }
        buf_trim(output, size);
        client->is_woken = true;
    }
    buf_deinit(&joined);
}

/* ---- the user ---- */

static void check_user(const struct load *load, uint32_t acknowledged)
{
    if (acknowledged > load->user.recovered) {
        violation_report(load->violation, FAILOVER_CHECKER,
                         "change %u of a user was acknowledged, and the failover kept change %u",
                         acknowledged, load->user.recovered);
    }
}

static void on_user_changed(struct map_change *change)
{
    struct load *load = change->owner;
    struct user_client *user = &load->user;
    user->is_waiting = false;
    user->next_at_ms = load->testnet->now_ms + prng_below(&load->prng, 4 * load->pause_ms + 1);
    if (change->result != Q_OK) {
        return;
    }
    user->acknowledged = user->number;
    if (user->cluster_id == load->fenced_cluster_id) {
        check_user(load, user->number);
    }
}

static void change_user(struct load *load)
{
    const node_id place = draw_place(load);
    if (place == NODE_NONE) {
        return;
    }
    struct node *node = load->fronts[place].node;
    struct user_client *user = &load->user;
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_SET_USER,
        .made_for = node_map(node->ctx)->users_changed,
        .user = {.name = "user", .salt.iterations = 1, .password_count = 1}};
    struct writer w = writer_of(command.user.passwords[0].bytes, sizeof user->number);
    write_u32(&w, ++user->number);
    user->cluster_id = node_cluster_id(node->ctx);
    user->is_waiting = true;
    user->change = (struct map_change){.done = on_user_changed, .owner = load};
    router_change_map(node->router, &user->change, &command, 0);
    testnet_touch(load->testnet, place);
}

/* ---- front ends ---- */

static uint64_t after_turn(void *context, node_id place)
{
    struct load *load = context;
    front_turn(&load->fronts[place]);
    return front_deadline(&load->fronts[place]);
}

static void before_message(void *context, node_id from, node_id to, struct bytes body)
{
    (void)context;
    (void)from;
    (void)to;
    (void)body;
}

struct load *load_new(struct testnet *testnet, uint64_t seed, struct violation *violation)
{
    struct load *load = heap_alloc(sizeof *load);
    load->testnet = testnet;
    load->violation = violation;
    prng_init(&load->prng, seed);
    return load;
}

struct testnet_hooks load_hooks(struct load *load)
{
    return (struct testnet_hooks){load, after_turn, before_message};
}

void load_free(struct load *load)
{
    if (load != NULL) {
        serial_deinit(&load->serial);
        heap_free(load);
    }
}

void load_attach(struct load *load, node_id place)
{
    load->fronts[place] = (struct front){.node = testnet_node(load->testnet, place),
                                         .env = &load->testnet->places[place].env,
                                         .started_at_ms = load->testnet->now_ms,
                                         .value_size_max = VALUE_SIZE_DEFAULT,
                                         .data_directory = "/sim"};
    front_init(&load->fronts[place]);
}

void load_detach(struct load *load, node_id place)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        if (load->clients[i].session != NULL && load->clients[i].place == place) {
            end_call(load, &load->clients[i]);
        }
    }
    front_stop(&load->fronts[place]);
    load->fronts[place].node = NULL;
}

/* ---- a history ---- */

void load_step(struct load *load)
{
    const uint64_t now_ms = load->testnet->now_ms;
    bool is_idle = !load->user.is_waiting;
    for (size_t i = 0; i < CLIENTS; i++) {
        struct load_client *client = &load->clients[i];
        if (client->session != NULL) {
            read_replies(load, client);
        } else if (load->phase == LOAD_OPEN && now_ms >= client->next_at_ms) {
            begin_call(load, client);
        }
        is_idle = is_idle && client->session == NULL;
    }
    if (load->phase == LOAD_OPEN) {
        if (!load->user.is_waiting && load->pause_ms < LOAD_SLOW_MS &&
            now_ms >= load->user.next_at_ms) {
            change_user(load);
        }
    } else if (load->phase == LOAD_CALLS_FUNCTIONS && (load->loaded == 0 || load->is_excused)) {
        if (!load->is_excused) {
            serial_check(&load->serial, load->violation);
        }
        load->phase = LOAD_CLOSED;
    } else if (load->phase != LOAD_CLOSED && is_idle) {
        begin_call(load, &load->clients[0]);
    }
}

void load_open(struct load *load)
{
    serial_deinit(&load->serial);
    load->serial = (struct serial){0};
    load->history++;
    load->phase = LOAD_OPEN;
    load->library_count = 0;
    load->loaded = 0;
    load->fenced_cluster_id = 0;
    load->is_excused = false;
    load->user.acknowledged = 0;
}

void load_set_pause(struct load *load, uint64_t pause_ms)
{
    const uint64_t latest_ms = load->testnet->now_ms + pause_ms;
    load->pause_ms = pause_ms;
    load->user.next_at_ms = min_u64(load->user.next_at_ms, latest_ms);
    for (size_t i = 0; i < CLIENTS; i++) {
        load->clients[i].next_at_ms = min_u64(load->clients[i].next_at_ms, latest_ms);
    }
}

static group_id shard_of_list(const struct load *load, const struct node *node, uint32_t list)
{
    char key[32];
    const int size = snprintf(key, sizeof key, LIST_FORMAT, load->history, list);
    return node_group_of_key(node->ctx, node_map(node->ctx)->keyspaces[0].id,
                             bytes_of(key, (size_t)size));
}

bool load_is_crossing_shards(const struct load *load)
{
    for (size_t i = 0; i < CLIENTS; i++) {
        const uint32_t lists = load->clients[i].call.appends;
        const struct node *node = load->fronts[load->clients[i].place].node;
        if (lists != 0 && shard_of_list(load, node, (uint32_t)__builtin_ctz(lists)) !=
                              shard_of_list(load, node, 31 - (uint32_t)__builtin_clz(lists))) {
            return true;
        }
    }
    return false;
}

void load_note_failover(struct load *load, uint64_t old_cluster_id, const struct cluster_map *map)
{
    struct cluster_user user = {0};
    if (map->user_count > 0) {
        cluster_map_user(map, 0, &user);
    }
    struct reader r = reader_of(bytes_of(user.passwords[0].bytes, sizeof(uint32_t)));
    load->fenced_cluster_id = old_cluster_id;
    load->user.recovered = read_u32(&r);
    check_user(load, load->user.acknowledged);
}

void load_excuse(struct load *load)
{
    load->is_excused = true;
}

void load_close(struct load *load)
{
    load->phase = LOAD_READS_LISTS;
}

bool load_is_closed(const struct load *load)
{
    return load->phase == LOAD_CLOSED;
}

uint64_t load_success_count(const struct load *load)
{
    return load->success_count;
}
