#include "front/resp/transaction.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap_array.h"
#include "db/machine/memory/meter.h"
#include "db/reply.h"
#include "front/request_level.h"
#include "front/resp/deferred.h"
#include "front/resp/handlers.h"
#include "front/resp/scripts/scripts.h"
#include "front/resp/session.h"
#include "node/context/facts.h"

#define WATCHES_FIRST 4
#define QUEUED_FIRST  16
/* What an argument costs besides its bytes when EXEC is encoded. */
#define ARG_OVERHEAD 4

void transaction_reset(struct transaction *transaction, struct front *front)
{
    Q_CHECK(front->queued_bytes >= transaction->bytes);
    front->queued_bytes -= transaction->bytes;
    for (size_t i = 0; i < transaction->watch_count; i++) {
        heap_free((void *)(uintptr_t)transaction->watches[i].key.data);
    }
    heap_free(transaction->watches);
    heap_free(transaction->watch_index);
    heap_free(transaction->queued);
    heap_free(transaction->args);
    buf_deinit(&transaction->key);
    buf_deinit(&transaction->commands);
    buf_deinit(&transaction->deferred);
    buf_deinit(&transaction->slow_notes);
    *transaction = (struct transaction){.last_asked = transaction->last_asked};
}

/* --- The one-slot rule. `slot` is a key's position in the keyspace's placement --- */

struct slot_check {
    const struct call *call;
    bool has_slot;
    uint64_t slot;
    uint16_t hash_slot;
    bool differs;
    bool is_spread;
};

static uint64_t slot_of(const struct call *call, struct bytes key)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    return keyspace_has_slot_rule(call->keyspace) ? node_point_of_key(ctx, call->keyspace->id, key)
                                                  : 0;
}

static bool check_slot(void *context, struct bytes key)
{
    struct slot_check *check = context;
    const uint64_t slot = slot_of(check->call, key);
    const uint16_t hash_slot = slot_of_key(key);
    check->differs = check->differs || (check->has_slot && slot != check->slot);
    check->is_spread = check->is_spread || (check->has_slot && hash_slot != check->hash_slot);
    check->slot = slot;
    check->hash_slot = hash_slot;
    check->has_slot = true;
    return !check->differs;
}

static bool in_one_slot(struct call *call, struct slot_check *check)
{
    if (!command_each_key(call->command, call->args, call->arg_count, check_slot, check)) {
        resp_print_error_format(call->out, "CROSSSLOT",
                                "Keys in request don't hash to the same slot");
    }
    return !check->differs;
}

static bool is_first_key(void *has_key, struct bytes key)
{
    (void)key;
    const bool is_first = !*(bool *)has_key;
    *(bool *)has_key = true;
    return is_first;
}

bool call_one_slot(struct call *call)
{
    bool has_key = false;
    if (command_each_key(call->command, call->args, call->arg_count, is_first_key, &has_key)) {
        return true; /* A lone key need not be hashed. */
    }
    struct slot_check check = {.call = call};
    return in_one_slot(call, &check);
}

/* Checks that a command's keys may join the transaction's keys. Returns false after printing an
 * error. */
static bool joins_slot(struct transaction *transaction, struct call *call)
{
    if (transaction->has_key && transaction->keyspace != call->keyspace->id) {
        resp_print_error_format(call->out, "CROSSSLOT",
                                "the keys of a transaction are in one keyspace: those that are "
                                "watched are in another one than '%s'",
                                call->keyspace->name.text);
        return false;
    }
    struct slot_check check = {.call = call, .has_slot = transaction->has_key};
    if (transaction->has_key) {
        check.slot = slot_of(call, buf_bytes(&transaction->key));
        check.hash_slot = slot_of_key(buf_bytes(&transaction->key));
    }
    if (!in_one_slot(call, &check)) {
        return false;
    }
    transaction->is_spread |= check.is_spread;
    if (!transaction->has_key && check.has_slot) {
        buf_append(&transaction->key, request_first_key(&call->request));
        transaction->has_key = true;
        transaction->keyspace = call->keyspace->id;
    }
    return true;
}

/* --- Size limits --- */

/* Reserves `size` more bytes of the encoded EXEC. Returns false after printing an error. */
static bool take_room(struct transaction *transaction, struct call *call, size_t size)
{
    struct front *front = call->resp->session->front;
    if (size > REQUEST_SIZE_MAX - transaction->bytes) {
        resp_print_error_format(call->out, "TOOBIG", "a transaction may have at most %zu bytes",
                                REQUEST_SIZE_MAX);
        return false;
    }
    const uint64_t memory_max = meter_entry_limit(node_command_memory(front->node->ctx));
    if (memory_max != 0 && METER_APPLY_COPIES * (transaction->bytes + size) > memory_max) {
        resp_print_error_format(
            call->out, "TOOBIG",
            "within this node's memory budget a transaction may have at most %zu bytes",
            (size_t)(memory_max / METER_APPLY_COPIES));
        return false;
    }
    const struct budget *clients = front->share.memory;
    const size_t size_max = clients != NULL && clients->limit / 2 < WAITING_BYTES_MAX
                                ? clients->limit / 2
                                : WAITING_BYTES_MAX;
    if (front->queued_bytes + size > size_max && front->queued_bytes > transaction->bytes) {
        resp_print_error_format(call->out, "BUSY",
                                "too many transactions are open on this node; nothing was done");
        return false;
    }
    transaction->bytes += size;
    front->queued_bytes += size;
    return true;
}

/* Arguments of EXEC: a key, two for each watched key, and the commands. */
static size_t exec_arg_count(const struct transaction *transaction)
{
    return 1 + 2 * transaction->watch_count + transaction->queued_count;
}

/* Whether EXEC can be decoded with `more` arguments. False after printing why not. */
static bool has_args_room(const struct transaction *transaction, struct call *call, size_t more)
{
    if (exec_arg_count(transaction) + more > REQUEST_ARGS_MAX) {
        resp_print_error_format(call->out, "TOOBIG",
                                "the commands of a transaction, twice its watched keys and the "
                                "arguments of one command may be at most %zu in sum",
                                REQUEST_ARGS_MAX);
        return false;
    }
    return true;
}

/* --- WATCH --- */

/* Returns the key's bucket in the index, or the free bucket where it belongs. The capacity must not
 * be 0. */
static uint32_t *find_bucket(struct transaction *transaction, struct bytes key)
{
    const size_t mask = 2 * transaction->watch_capacity - 1;
    uint32_t *index = transaction->watch_index;
    size_t at = hash_bytes(key) & mask;
    while (index[at] != 0 && !bytes_equal(transaction->watches[index[at] - 1].key, key)) {
        at = (at + 1) & mask;
    }
    return &index[at];
}

static struct watched_key *find_watch(struct transaction *transaction, struct bytes key)
{
    const uint32_t found = transaction->watch_count > 0 ? *find_bucket(transaction, key) : 0;
    return found > 0 ? &transaction->watches[found - 1] : NULL;
}

static void grow_watches(struct transaction *transaction)
{
    const size_t capacity =
        transaction->watch_capacity == 0 ? WATCHES_FIRST : transaction->watch_capacity * 2;
    ARRAY_RESIZE(transaction->watches, capacity);
    transaction->watch_capacity = capacity;
    heap_free(transaction->watch_index);
    transaction->watch_index = heap_alloc(2 * capacity * sizeof *transaction->watch_index);
    for (size_t i = 0; i < transaction->watch_count; i++) {
        *find_bucket(transaction, transaction->watches[i].key) = (uint32_t)i + 1;
    }
}

/* Returns NULL after printing an error. */
static struct watched_key *add_watch(struct transaction *transaction,
                                     struct call *call,
                                     struct bytes key)
{
    if (!has_args_room(transaction, call, 2) ||
        !take_room(transaction, call, key.size + VERSION_SIZE + (size_t)2 * ARG_OVERHEAD)) {
        return NULL;
    }
    if (transaction->watch_count == transaction->watch_capacity) {
        grow_watches(transaction);
    }
    *find_bucket(transaction, key) = (uint32_t)transaction->watch_count + 1;
    uint8_t *copy = heap_alloc_raw(key.size + 1);
    if (key.size > 0) {
        memcpy(copy, key.data, key.size);
    }
    struct watched_key *watch = &transaction->watches[transaction->watch_count++];
    *watch = (struct watched_key){.key = bytes_of(copy, key.size)};
    return watch;
}

/* Adds one key to the current WATCH. A key whose version is already known keeps that version. */
static bool watch_key(struct transaction *transaction, struct call *call, struct bytes key)
{
    struct watched_key *watch = find_watch(transaction, key);
    if (watch == NULL) {
        watch = add_watch(transaction, call, key);
        if (watch == NULL) {
            return false;
        }
        watch->state = WATCH_FAILED;
    }
    if (watch->state == WATCH_FAILED) {
        watch->state = WATCH_ASKED;
        watch->asked = transaction->last_asked;
    }
    return true;
}

static bool watch_keys(struct transaction *transaction, struct call *call)
{
    if (!joins_slot(transaction, call)) {
        return false;
    }
    transaction->last_asked++;
    for (size_t i = 1; i < call->arg_count; i++) {
        if (!watch_key(transaction, call, call->args[i])) {
            return false;
        }
    }
    return true;
}

bool prepare_watch(struct call *call)
{
    struct transaction *transaction = &call->resp->transaction;
    if (transaction->is_open) {
        return call_refuse(call, "WATCH inside MULTI is not allowed");
    }
    const enum cluster_level level = request_level_named(call->keyspace, call->request.level);
    if (level != CLUSTER_LEVEL_LINEARIZABLE && call->request.level != LEVEL_DEFAULT &&
        call->keyspace->engine == CLUSTER_ENGINE_RAFT) {
        resp_print_error_format(call->out, "LEVEL",
                                "%s is not possible; a WATCH here can be: linearizable",
                                cluster_level_text(level));
        transaction->is_aborted = true;
        return false;
    }
    if (!watch_keys(transaction, call)) {
        transaction->is_aborted = true;
        return false;
    }
    size_t count = 0;
    for (size_t i = transaction->first_open; i < transaction->watch_count; i++) {
        if (transaction->watches[i].asked == transaction->last_asked) {
            call->args[1 + count++] = transaction->watches[i].key;
        }
    }
    if (count == 0) {
        resp_print_ok(call->out);
        return false; /* All keys are watched already. */
    }
    call->request.a = VERSIONS_SAY_ABSENT_SINCE;
    call->request.args = call->args + 1;
    call->request.arg_count = count;
    return true;
}

void transaction_watched_reply(struct transaction *transaction, uint64_t asked, struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool has_versions = reply_read(&r, &item) && item.kind == REPLY_ARRAY;
    Q_MARK_IF(FRONT_WATCH_FAILED, !has_versions);
    /* The versions come in the order of the watches. If the transaction has ended meanwhile, no
     * watch matches. */
    for (size_t i = transaction->first_open; i < transaction->watch_count; i++) {
        struct watched_key *watch = &transaction->watches[i];
        if (watch->asked != asked) {
            continue;
        }
        watch->state = WATCH_FAILED;
        if (has_versions && reply_read(&r, &item) && item.kind == REPLY_INTEGER) {
            struct writer w = writer_of(watch->version, sizeof watch->version);
            write_u64(&w, (uint64_t)item.integer);
            watch->state = WATCH_KNOWN;
        }
    }
    while (transaction->first_open < transaction->watch_count &&
           transaction->watches[transaction->first_open].state == WATCH_KNOWN) {
        transaction->first_open++;
    }
}

void answer_unwatch(struct call *call)
{
    transaction_reset(&call->resp->transaction, call->resp->session->front);
    resp_print_ok(call->out);
}

/* --- MULTI --- */

void answer_multi(struct call *call)
{
    if (call->resp->transaction.is_open) {
        resp_print_error_format(call->out, "ERR", "MULTI calls can not be nested");
        return;
    }
    call->resp->transaction.is_open = true;
    resp_print_ok(call->out);
}

void answer_discard(struct call *call)
{
    if (!call->resp->transaction.is_open) {
        resp_print_error_format(call->out, "ERR", "DISCARD without MULTI");
        return;
    }
    answer_unwatch(call);
}

static void add_command(struct transaction *transaction, const struct call *call, size_t size)
{
    ARRAY_RESERVE(transaction->queued, transaction->queued_count, transaction->queued_capacity,
                  QUEUED_FIRST);
    struct writer w = writer_of(buf_reserve(&transaction->commands, size), size);
    request_encode(&call->request, &w);
    Q_CHECK(!w.failed && writer_size(&w) == size);
    buf_added(&transaction->commands, size);
    transaction->queued[transaction->queued_count++] =
        (struct queued){.size = size, .adapt = call->adapt};
    /* The arguments of other commands may be secrets. */
    if (call->request.op != OP_CONSTANT) {
        slow_queued_note(&transaction->slow_notes, transaction->queued_count, call);
    }
}

static bool queue_request(struct transaction *transaction, struct call *call)
{
    const struct request *request = &call->request;
    if (request->level != LEVEL_DEFAULT || request->request_id.size > 0) {
        return call_refuse(call, "LEVEL, MAXSTALE and REQID are not possible inside MULTI; EXEC "
                                 "takes REQID");
    }
    if (!transaction_takes(request->op)) {
        resp_print_error_format(call->out, "ERR", "'%s' is not possible inside MULTI",
                                call->command->name);
        return false;
    }
    const bool has_keys = key_spec_has_keys(&op_infos[request->op].keys);
    if ((has_keys || op_writes(request->op)) && !joins_slot(transaction, call)) {
        return false;
    }
    transaction->writes_all_keys |= !has_keys && op_writes(request->op);
    size_t largest = transaction->args_largest;
    largest = request->arg_count > largest ? request->arg_count : largest;
    if (!has_args_room(transaction, call, 1 + largest)) {
        return false;
    }
    const size_t size = request_encoded_size(request);
    if (!take_room(transaction, call, size + ARG_OVERHEAD)) {
        return false;
    }
    transaction->args_largest = largest;
    add_command(transaction, call, size);
    return true;
}

/* Writes the reply of a command whose result is known before EXEC. Returns false for other
 * commands. */
static bool reply_early(struct call *call, struct buf *out)
{
    const enum command_id id = call->command->id;
    int64_t number = 0;
    if (id == CMD_SELECT && bytes_to_int64(call->args[1], &number) &&
        number == call->keyspace->number) {
        reply_status(out, "OK");
    } else if (id == CMD_UNWATCH) {
        reply_status(out, "OK"); /* EXEC forgets the watches anyway. */
    } else if (id == CMD_PING && call->arg_count == 1) {
        reply_status(out, "PONG");
    } else if (id == CMD_PING && call->arg_count > 2) {
        reply_error(out, "ERR", "wrong number of arguments for 'ping' command");
    } else if (id == CMD_PING || id == CMD_ECHO) {
        reply_bulk(out, call->args[1]);
    } else {
        return resp_scripts_reply(call, out);
    }
    return true;
}

/* False after printing an error. */
static bool has_raft_keyspace(struct call *call)
{
    if (call->keyspace->engine == CLUSTER_ENGINE_RAFT) {
        return true;
    }
    resp_print_error_format(call->out, "ERR",
                            "a transaction needs a raft keyspace, and '%s' is leaderless",
                            call->keyspace->name.text);
    return false;
}

/* Refuses a write without keys (FLUSHDB or FLUSHALL) if the transaction could not cover all
 * shards. */
static bool reaches_all_keys(struct call *call)
{
    const struct command *command = call->command;
    if (key_spec_has_keys(&command->keys) || (command->flags & COMMAND_WRITE) == 0 ||
        !keyspace_has_slot_rule(call->keyspace)) {
        return true;
    }
    resp_print_error_format(call->out, "ERR", "'%s' inside MULTI needs a keyspace of one shard",
                            command->name);
    return false;
}

/* Marks the last queued command as deferred: the front end runs it after the commit. */
static bool defer(struct transaction *transaction, struct call *call)
{
    const size_t before = buf_size(&transaction->deferred);
    deferred_add(&transaction->deferred, transaction->queued_count - 1, call);
    if (!take_room(transaction, call, buf_size(&transaction->deferred) - before)) {
        buf_chop_to(&transaction->deferred, before);
        return false;
    }
    return true;
}

static bool queue_constant(struct transaction *transaction, struct call *call, struct bytes reply)
{
    call->request = (struct request){.op = OP_CONSTANT, .args = &reply, .arg_count = 1};
    const bool is_queued = queue_request(transaction, call);
    call->request = (struct request){0};
    return is_queued;
}

static bool queue_flushall(struct transaction *transaction, struct call *call)
{
    struct call selected = *call;
    selected.command = &command_rows[CMD_FLUSHDB];
    transaction->flushes_all = true;
    return has_raft_keyspace(call) && reaches_all_keys(call) && resp_session_prepare(&selected) &&
           queue_request(transaction, &selected);
}

/* Queues DBSIZE, KEYS, RANDOMKEY or SCAN. */
static bool queue_key_walk(struct transaction *transaction, struct call *call)
{
    const enum command_id id = call->command->id;
    if (!has_raft_keyspace(call) ||
        (command_takes_options(call->command) && !resp_session_prepare(call)) ||
        !joins_slot(transaction, call)) {
        return false;
    }
    if (id == CMD_KEYS) {
        call->request =
            (struct request){.op = OP_QUEUED_KEYS, .args = call->args + 1, .arg_count = 1};
    } else if (id == CMD_RANDOMKEY) {
        call->request = (struct request){.op = OP_QUEUED_RANDOMKEY,
                                         .b = (int64_t)(resp_session_random(call->resp) >> 1)};
    } else {
        call->request.op = id == CMD_SCAN ? OP_QUEUED_SCAN : OP_QUEUED_DBSIZE;
    }
    return queue_request(transaction, call);
}

/* Queues a command that names no keys. */
static bool queue_other(struct transaction *transaction, struct call *call)
{
    const struct command *command = call->command;
    if (command->id == CMD_TIME) {
        call->request.op = OP_TIME;
        return queue_request(transaction, call);
    }
    if (command->id == CMD_FLUSHALL) {
        return queue_flushall(transaction, call);
    }
    if (command->id == CMD_DBSIZE || command->id == CMD_KEYS || command->id == CMD_RANDOMKEY ||
        command->id == CMD_SCAN) {
        return queue_key_walk(transaction, call);
    }
    struct call inner = *call;
    if (!call_enter_subcommand(&inner)) {
        return false;
    }
    if (command->id == CMD_SAVE) {
        return call_refuse(call, "Command not allowed inside a transaction");
    }
    if (!command_is_deferred(inner.command)) {
        resp_print_error_format(call->out, "ERR", "'%s%s%s' is not possible inside MULTI: %s",
                                inner.parent != NULL ? inner.parent->name : "",
                                inner.parent != NULL ? "|" : "", inner.command->name,
                                command->id == CMD_SELECT ? "a transaction stays in one database"
                                                          : "send it outside the transaction");
        return false;
    }
    const uint8_t placeholder = REPLY_NIL;
    return queue_constant(transaction, call, bytes_of(&placeholder, 1)) && defer(transaction, call);
}

bool transaction_queue(struct transaction *transaction, struct call *call)
{
    const struct command *command = call->command;
    const bool is_on_data = command_takes_options(command) &&
                            (key_spec_has_keys(&command->keys) || transaction_takes(command->op));
    if (is_on_data ? !resp_session_prepare(call) || !resp_scripts_prepare(call) ||
                         !has_raft_keyspace(call) || !reaches_all_keys(call)
                   : !call_arity_fits(call) || !call_find_keyspace(call)) {
        return false;
    }
    struct buf early = {0};
    const bool is_queued = reply_early(call, &early)
                               ? queue_constant(transaction, call, buf_bytes(&early))
                               : (is_on_data ? queue_request : queue_other)(transaction, call);
    buf_deinit(&early);
    return is_queued;
}

/* Adds a watch even if the key has one, so that both versions must hold. */
static bool watch_version(struct transaction *transaction, struct call *call, uint64_t version)
{
    struct watched_key *watch = add_watch(transaction, call, request_first_key(&call->request));
    if (watch == NULL) {
        return false;
    }
    struct writer w = writer_of(watch->version, VERSION_SIZE);
    write_u64(&w, version);
    watch->state = WATCH_KNOWN;
    transaction->first_open++;
    return true;
}

bool transaction_queue_parsed(struct transaction *transaction, struct call *call)
{
    struct request *request = &call->request;
    transaction->is_open = true;
    if ((request->flags & REQUEST_IF_VERSION) != 0) {
        if (!watch_version(transaction, call, (uint64_t)request->b)) {
            return false;
        }
        request->flags &= ~(uint32_t)REQUEST_IF_VERSION;
        request->b = 0;
    }
    return queue_request(transaction, call);
}

/* --- EXEC --- */

reply_adapter_fn *transaction_adapters(const struct transaction *transaction)
{
    if (transaction->queued_count == 0) {
        return NULL;
    }
    reply_adapter_fn *adapters = heap_alloc_raw(transaction->queued_count * sizeof *adapters);
    for (size_t i = 0; i < transaction->queued_count; i++) {
        adapters[i] = transaction->queued[i].adapt;
    }
    return adapters;
}

static void fill_exec(struct transaction *transaction, struct request *request)
{
    const size_t count = exec_arg_count(transaction);
    transaction->args = heap_alloc_raw(count * sizeof *transaction->args);
    size_t at = 0;
    transaction->args[at++] = buf_bytes(&transaction->key);
    for (size_t i = 0; i < transaction->watch_count; i++) {
        const struct watched_key *watch = &transaction->watches[i];
        transaction->args[at++] = watch->key;
        transaction->args[at++] = bytes_of(watch->version, VERSION_SIZE);
    }
    const uint8_t *command = buf_bytes(&transaction->commands).data;
    for (size_t i = 0; i < transaction->queued_count; i++) {
        transaction->args[at++] = bytes_of(command, transaction->queued[i].size);
        command += transaction->queued[i].size;
    }
    Q_CHECK(at == count);
    request->keyspace = transaction->has_key ? transaction->keyspace : request->keyspace;
    request->a = (int64_t)transaction->watch_count;
    request->args = transaction->args;
    request->arg_count = count;
}

void transaction_refuse_arguments(struct call *call)
{
    struct transaction *transaction = &call->resp->transaction;
    if (call->command->op == OP_VERSIONS) {
        transaction->is_aborted = true;
    }
    if (call->command->op != OP_EXEC) {
        return;
    }
    /* call->out holds "-ERR text" and a line end. As Redis does, quote the text without its
     * prefix. */
    struct buf why = {0};
    buf_append(&why, buf_bytes(call->out));
    const struct bytes line = buf_bytes(&why);
    const uint8_t *space = memchr(line.data, ' ', line.size);
    Q_CHECK(space != NULL && line.size > 2);
    buf_clear(call->out);
    resp_print_error_format(call->out, "EXECABORT", "Transaction discarded because of: %.*s",
                            (int)(line.data + line.size - 2 - (space + 1)),
                            (const char *)space + 1);
    buf_deinit(&why);
    transaction_reset(transaction, call->resp->session->front);
}

/* Why a transaction whose commands were all accepted cannot run now, or NULL. */
static const char *find_obstacle(const struct call *call)
{
    const struct transaction *transaction = &call->resp->transaction;
    if (transaction->writes_all_keys && keyspace_has_slot_rule(call->keyspace)) {
        return "the keyspace was resharded, and FLUSHDB inside MULTI needs one shard";
    }
    if (transaction->flushes_all && flushall_meets_leaderless(call)) {
        return "FLUSHALL inside MULTI cannot empty a leaderless keyspace atomically; send it alone";
    }
    return NULL;
}

bool prepare_exec(struct call *call)
{
    struct transaction *transaction = &call->resp->transaction;
    struct front *front = call->resp->session->front;
    if (!transaction->is_open) {
        return call_refuse(call, "EXEC without MULTI");
    }
    if (transaction->is_aborted || transaction->first_open < transaction->watch_count) {
        Q_MARK(FRONT_EXEC_ABORTED);
        resp_print_error_format(call->out, "EXECABORT",
                                "Transaction discarded because of previous errors.");
        transaction_reset(transaction, front);
        return false;
    }
    const char *obstacle = find_obstacle(call);
    if (obstacle != NULL) {
        resp_print_error_format(call->out, "EXECABORT", "Transaction discarded because of: %s",
                                obstacle);
        transaction_reset(transaction, front);
        return false;
    }
    if (transaction->is_spread && call->request.request_id.size > 0 &&
        !keyspace_crosses_shards(call->keyspace)) {
        /* A request id's outcome is remembered in one hash slot only. */
        resp_print_error_format(call->out, "CROSSSLOT",
                                "with REQID the keys of a transaction are in one hash slot: give "
                                "them the same {hash tag}; nothing was done");
        transaction_reset(transaction, front);
        return false;
    }
    if (!transaction->has_key && transaction->queued_count == 0) {
        resp_print_array(call->out, 0);
        transaction_reset(transaction, front);
        return false;
    }
    fill_exec(transaction, &call->request);
    return true;
}
