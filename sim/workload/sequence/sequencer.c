/* The sequencers' connections, their pipelines over RESP, and the replies. */
#include "base/os/heap.h"
#include "node/router/request/keyspaces.h"
#include "sim/workload/sequence/private.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"

#include <stdio.h>

/* More keys than a transaction may have if it is to commit in a group. */
#define WIDTH 260
/* The commands that a client sends after a wake, in the mean. */
#define BURST_COMMANDS 35
#define BURSTS_MIN     4
/* Even if every command is a transaction of writes, the tokens last. */
#define COMMANDS_MAX 20000

static struct sequencer *client_of(const struct actor *actor)
{
    return &actor->world->sequencers->all[actor->number];
}

static uint32_t key_count(const struct sequencers *shared)
{
    return (shared->uses & USES_DATABASES) != 0 ? SEQUENCE_KEYS : SEQUENCE_NAMES;
}

static bool has_work(const struct actor *actor)
{
    const struct sequencers *shared = actor->world->sequencers;
    return actor->number == 0 && shared->history.count > 0 &&
           shared->closing_key < key_count(shared);
}

/* ---- sending ---- */

static void draw_listener(struct sequencer *client)
{
    struct actor *actor = client->actor;
    struct sequencers *shared = client->shared;
    const struct node_context *ctx = actor->world->hosts[actor->connection.host].node->ctx;
    /* HTTP creates no database, and finds none that has never been written. */
    const bool may_use_http =
        (shared->uses & USES_HTTP) != 0 &&
        (key_count(shared) == SEQUENCE_NAMES ||
         node_keyspace_by_name(ctx, bytes_of_text(SEQUENCER_KEYSPACE)) != NULL);
    client->is_http = may_use_http && prng_chance(&actor->prng, 1, 3);
    client->orders_by_shard = (shared->uses & USES_SHARD_ORDER) != 0 && !client->is_http &&
                              actor->world->phase == PHASE_FIRE && prng_chance(&actor->prng, 1, 5);
    actor->connection.kind = client->is_http ? SESSION_HTTP : SESSION_RESP;
    actor->connection.listener = client->is_http || prng_chance(&actor->prng, 1, 2) ? NULL
                                 : client->orders_by_shard ? &shared->redis_cluster
                                                           : &shared->standalone;
}

static void begin_connection(struct sequencer *client)
{
    struct actor *actor = client->actor;
    struct sequencers *shared = client->shared;
    draw_listener(client);
    client->epoch = actor->connection.epoch;
    client->selected = 0;
    client->doubted_keys = 0;
    client->connection = sequence_connect(&shared->history);
    for (int i = 1; i < SHARD_ORDER_KEYS && client->orders_by_shard; i++) {
        (void)sequence_connect(&shared->history); /* The numbers are consecutive. */
    }
    actor->is_greeted =
        client->is_http || client->orders_by_shard || key_count(shared) == SEQUENCE_NAMES;
    if (client->orders_by_shard && actor->connection.listener == NULL) {
        actor_send(actor, "CLIENT ORDER SHARD");
    }
}

static void record_call(struct sequencer *client, struct sequence_call *call)
{
    struct sequencers *shared = client->shared;
    struct sequence_call shown = *call;
    shown.form = call->form == CALL_SCRIPT ? CALL_MULTI : call->form;
    struct buf text = {0};
    buf_append_format(&text, "%llu ms, sequencer %u, db %u: ",
                      (unsigned long long)(shared->world->now_us / MILLISECOND),
                      client->actor->number, call_database(call) * SEQUENCER_DATABASE);
    sequencer_append_call(&text, &shown, WIDTH);
    bytes_to_text(buf_bytes(&text), call->command.label, sizeof call->command.label);
    buf_deinit(&text);
    const struct sequence_step *first = &call->command.steps[0];
    call->command.connection =
        client->connection + (client->orders_by_shard ? first->key - SHARD_ORDER_FIRST_KEY : 0);
    call->number = sequence_send(&shared->history, &call->command);
    const bool is_wide = first->key % SEQUENCE_NAMES == SEQUENCE_WIDE && first->verb >= STEP_SET;
    shared->world->operations_done += is_wide ? WIDTH : 1;
    shared->commands_left -= shared->commands_left > 0;
}

static void send_words(struct actor *actor, struct buf *words)
{
    actor_send(actor, "%.*s", (int)buf_size(words), (const char *)buf_bytes(words).data);
    buf_clear(words);
}

static void send_call(struct sequencer *client, struct sequence_call *call)
{
    struct actor *actor = client->actor;
    struct buf words = {0};
    if (client->selected != call_database(call)) {
        client->selected = call_database(call);
        actor_send(actor, "SELECT %u", client->selected * SEQUENCER_DATABASE);
    }
    if (call->form == CALL_MULTI) {
        actor_send(actor, "MULTI");
        for (uint32_t i = 0; i < call->command.step_count; i++) {
            sequencer_append_step(&words, &call->command.steps[i], WIDTH);
            send_words(actor, &words);
        }
    }
    if (call->request_id[0] != '\0') {
        buf_append_format(&words, "Q.WITH REQID %s ", call->request_id);
    }
    if (call->form == CALL_MULTI) {
        buf_append_text(&words, "EXEC");
    } else {
        sequencer_append_call(&words, call, WIDTH);
    }
    call->reply_at = actor->reply_count;
    send_words(actor, &words);
    buf_deinit(&words);
}

static void fill_batch(struct actor *actor)
{
    struct sequencer *client = client_of(actor);
    const bool has_faults = actor->world->phase == PHASE_FIRE;
    client->call_count = 0;
    client->ended_count = 0;
    if (has_faults && client->shared->commands_left == 0) {
        return;
    }
    if (!has_faults && client->orders_by_shard && client->epoch == actor->connection.epoch) {
        const node_id host = actor->connection.host; /* The final reads need all keys. */
        connection_hang_up(&actor->connection);
        actor->connection.host = host;
    }
    if (client->epoch != actor->connection.epoch) {
        begin_connection(client);
    }
    /* The first SELECT of a database needs the cluster map's majority, and so may be refused. */
    if (!actor->is_greeted) {
        actor_send(actor, "SELECT %u", SEQUENCER_DATABASE);
        return;
    }
    if (has_faults) {
        sequencer_draw_pipeline(client);
    } else {
        (void)sequencer_draw_reading(client, client->shared->closing_key); /* Its reply moves on. */
    }
    for (uint32_t i = 0; i < client->call_count; i++) {
        record_call(client, &client->calls[i]);
    }
    for (uint32_t i = 0; i < client->call_count && !client->is_http; i++) {
        send_call(client, &client->calls[i]);
    }
    if (client->is_http) {
        sequencer_send_http(client);
    }
    if (has_faults && prng_chance(&actor->prng, 1, 12)) {
        actor->patience_us = draw_log_uniform(&actor->prng, 500, 100 * MILLISECOND);
    }
}

/* ---- replies ---- */

static void plan_repeat(struct sequencer *client, const struct sequence_call *call)
{
    if (call->request_id[0] != '\0' && call->command.repeats == 0) {
        client->to_repeat = *call;
    }
}

static void on_disconnect(struct actor *actor)
{
    struct sequencer *client = client_of(actor);
    client->shared->has_new_doubt = true;
    if (client->ended_count < client->call_count) {
        const uint64_t open =
            prng_between(&actor->prng, client->ended_count, client->call_count - 1);
        plan_repeat(client, &client->calls[open]);
    }
}

/* Whether the error is one that promises no effect, and that this run may cause. */
static bool is_refusal(const struct sim_options *options, const struct resp_reply *reply)
{
    const bool has_low_limit = options->work_max > 0 || options->command_memory > 0;
    return resp_is_refusal(reply) || resp_is_error(reply, "NOSPACE ") ||
           resp_is_error(reply, "REQIDEXPIRED ") || resp_is_error(reply, "UNBLOCKED ") ||
           (has_low_limit && resp_is_error(reply, "TOOBIG "));
}

/* Appends the reply as the model gives it. */
static void append_result(struct buf *out,
                          const struct sequence_call *call,
                          const struct resp_reply *reply)
{
    const struct bytes text = reply->text;
    const uint8_t *comma = text.size > 0 ? memchr(text.data, ',', text.size) : NULL;
    if (reply->kind == RESP_NIL) {
        buf_append_text(out, "(nil)");
    } else if (call->form == CALL_PLAIN && call->command.steps[0].verb == STEP_KEYS) {
        sequencer_append_key_counts(out, text);
    } else if (call->form == CALL_BLOCKING && comma != NULL) { /* BLPOP names the key first. */
        buf_append(out, bytes_of(comma + 1, text.size - (size_t)(comma + 1 - text.data)));
    } else {
        buf_append(out, text);
    }
}

void sequencer_end_call(struct sequencer *client, const struct resp_reply *reply)
{
    struct actor *actor = client->actor;
    struct sequencers *shared = client->shared;
    const struct sequence_call *call = &client->calls[client->ended_count++];
    const uint32_t key_bit = client->orders_by_shard ? 1U << call->command.steps[0].key : 0;
    const bool is_unordered = (client->doubted_keys & key_bit) != 0 && reply->kind != RESP_ERROR &&
                              !sequence_command_writes(&call->command);
    if (resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        client->doubted_keys |= key_bit;
        sequence_end(&shared->history, call->number, SEQUENCE_UNKNOWN, reply->text);
        shared->has_new_doubt = true;
        plan_repeat(client, call);
    } else if (is_unordered || is_refusal(&actor->world->options, reply)) {
        sequence_end(&shared->history, call->number, SEQUENCE_REFUSED, reply->text);
    } else if (reply->kind == RESP_ERROR) {
        actor_report_reply(actor, reply);
    } else {
        client->doubted_keys &= ~key_bit;
        struct buf result = {0};
        append_result(&result, call, reply);
        sequence_end(&shared->history, call->number, SEQUENCE_ANSWERED, buf_bytes(&result));
        buf_deinit(&result);
        if (prng_chance(&actor->prng, 1, 40)) {
            plan_repeat(client, call);
        }
        if (actor->sent_us > actor->world->faults_ended_us && actor->world->phase != PHASE_FIRE) {
            const uint32_t key = call->command.steps[0].key;
            shared->closing_key = key + (key % SEQUENCE_NAMES == 0 ? SEQUENCE_STRINGS : 1);
        }
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct sequencer *client = client_of(actor);
    if (client->is_http) {
        sequencer_take_http(client, at, reply);
    } else if (client->call_count > 0 && client->calls[client->ended_count].reply_at == at) {
        sequencer_end_call(client, reply);
    } else if (!actor->is_greeted && reply->kind == RESP_STATUS) {
        actor->is_greeted = true;
        client->selected = 1;
    } else if (reply->kind != RESP_STATUS && (actor->is_greeted || !resp_is_refusal(reply))) {
        actor_report_reply(actor, reply);
    }
    const bool goes_on =
        client->call_count == 0 ? actor->is_greeted : prng_chance(&actor->prng, 2, 3);
    if (actor->replies_due == 0 && goes_on) {
        actor_wake_after(actor, 1 + prng_below(&actor->prng, 2 * MILLISECOND));
    }
}

/* ---- the workload ---- */

bool sequencers_have_database(const struct sim_options *options)
{
    /* With fewer replicas, the new keyspace might be placed on a machine that is lost for good. */
    const bool is_safe = options->replication == 0 || options->replication > 2;
    return options->sequencer_count > 0 && (options->sequence_uses & USES_DATABASES) != 0 &&
           options->database != SEQUENCER_DATABASE && is_safe;
}

struct sequencers *sequencers_new(struct world *world)
{
    static const struct actor_role ROLES[] = {{.name = "sequencer",
                                               .has_work = has_work,
                                               .fill_batch = fill_batch,
                                               .on_reply = on_reply,
                                               .on_disconnect = on_disconnect,
                                               .wakes_in_step = true,
                                               .sends_pieces = true},
                                              {.name = "sequencer",
                                               .has_work = has_work,
                                               .fill_batch = fill_batch,
                                               .on_reply = on_reply,
                                               .on_disconnect = on_disconnect,
                                               .wakes_in_step = true,
                                               .sends_pieces = true,
                                               .gathers = true}};
    const struct sim_options *options = &world->options;
    if (options->sequencer_count == 0) {
        return NULL;
    }
    struct sequencers *shared = heap_alloc(sizeof *shared);
    shared->world = world;
    shared->history.width = WIDTH;
    shared->standalone = (struct front_listener){
        .name = "standalone", .moved = MOVED_NEVER, .mode = LISTENER_STANDALONE};
    shared->redis_cluster = (struct front_listener){
        .name = "redis-cluster", .moved = MOVED_NEVER, .mode = LISTENER_REDIS_CLUSTER};
    shared->uses = options->sequence_uses;
    shared->uses &= sequencers_have_database(options) ? USES_ALL : USES_ALL - USES_DATABASES;
    const uint32_t share = options->operation_count / (options->sequence_focus ? 1 : 3);
    const uint32_t bursts = BURSTS_MIN + share / BURST_COMMANDS / options->sequencer_count;
    const uint32_t commands_max = 2 * bursts * BURST_COMMANDS * options->sequencer_count;
    shared->commands_left = commands_max < COMMANDS_MAX ? commands_max : COMMANDS_MAX;
    for (uint32_t i = 0; i < options->sequencer_count; i++) {
        actors_add(world, &ROLES[options->seed % 3 == 0], i, bursts);
        shared->all[i].shared = shared;
        shared->all[i].actor = &world->actors.all[world->actors.count - 1];
    }
    /* In a focused run, DBSIZE and FLUSHALL need all keys to themselves. */
    world->operations_left -=
        options->sequence_focus || share > world->operations_left ? world->operations_left : share;
    return shared;
}

void sequencers_free(struct sequencers *sequencers)
{
    if (sequencers != NULL) {
        sequence_deinit(&sequencers->history);
        heap_free(sequencers);
    }
}

void sequencers_check(const struct sequencers *sequencers)
{
    if (sequencers != NULL) {
        const uint64_t runs = sequence_check(&sequencers->history, &sequencers->world->violation);
        world_trace(sequencers->world, "the search among %zu commands has run the model %llu times",
                    sequencers->history.count, (unsigned long long)runs);
    }
}
