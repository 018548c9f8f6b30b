/* The life cycle of a request: validation, creation, retries, completion and callbacks. */
#include "base/os/clock.h"
#include "base/os/heap_try.h"
#include "client/handle.h"
#include "client/reply.h"

#include <stdio.h>

/* A caller compiled against an older header passes a shorter struct; the missing fields are
 * zero. */
bool request_options(const struct quorate_options *given, struct quorate_options *out)
{
    *out = (struct quorate_options)QUORATE_OPTIONS_INIT;
    if (given == NULL) {
        return true;
    }
    if (given->size < sizeof given->size || given->size > 4096) {
        return false;
    }
    memcpy(out, given, given->size < sizeof *out ? given->size : sizeof *out);
    out->size = sizeof *out;
    return out->level >= QUORATE_LEVEL_DEFAULT && out->level <= QUORATE_LOCAL;
}

static struct bytes word_at(const void *list, size_t index)
{
    const struct quorate_bytes *words = list;
    return bytes_of(words[index].data, words[index].size);
}

/* Looks up the command, skipping a Q.WITH prefix. For a subcommand, returns the parent command,
 * unless the subcommand writes or is a data command with an operation of its own. */
static const struct command *name_of(const struct quorate_bytes *words, size_t count)
{
    const size_t at = encode_name_position(words, count);
    const struct command *command = commands_find(word_at(words, at));
    const struct command *sub = command != NULL && at + 1 < count
                                    ? commands_find_sub(command, word_at(words, at + 1))
                                    : NULL;
    const bool is_distinct =
        sub != NULL && (sub->op >= OP_FIRST_COMMAND || (sub->flags & COMMAND_WRITE) != 0);
    return is_distinct ? sub : command;
}

/* Returns the words after the command's name. */
static struct key_words arguments_of(const struct quorate_bytes *words, size_t count)
{
    const size_t first = encode_name_position(words, count) + 1;
    return (struct key_words){.list = words + first, .count = count - first, .at = word_at};
}

/* Returns the positions of the keys among the words after the command's name. */
static struct key_ranges keys_of(const struct quorate_bytes *words, size_t count)
{
    const struct command *name = name_of(words, count);
    const struct key_words args = arguments_of(words, count);
    return name != NULL ? key_spec_locate(&name->keys, &args) : (struct key_ranges){0};
}

const char *request_check_words(const struct quorate_bytes *words, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        if (words[i].size > VALUE_SIZE_MAX) {
            return "a word may have at most 16777216 bytes";
        }
        size += words[i].size;
    }
    if (count == 0 || count > REQUEST_ARGS_MAX - 8 || size > REQUEST_SIZE_MAX) {
        return "a command has 1 to 65528 words and at most 33554432 bytes; split it";
    }
    const struct command *name = name_of(words, count);
    if (name != NULL && (name->flags & COMMAND_SESSION) != 0) {
        return "this command changes one connection, and a handle has several; there are calls and "
               "settings for what most of them do (docs/reference/c-client.md)";
    }
    return NULL;
}

/* Validates options. Returns an error message, or NULL if they are valid. */
static const char *find_mistake(const struct quorate_options *options)
{
    if (options->timeout_ms > TIMEOUT_MS_MAX) {
        return "a time-out has at most 3600000 ms";
    }
    if (options->condition != QUORATE_ALWAYS || options->expire_ms > 0 || options->keep_ttl != 0) {
        return "conditions and expiry are for quorate_set; other commands have words for them";
    }
    if (options->max_stale_ms > 0 && options->level != QUORATE_LOCAL) {
        return "max_stale_ms needs the level QUORATE_LOCAL";
    }
    if (options->request_id != NULL &&
        (options->request_id[0] == '\0' || strlen(options->request_id) > REQUEST_ID_SIZE_MAX)) {
        return "a request_id is <unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->";
    }
    return NULL;
}

size_t request_key_position(const struct quorate_bytes *words, size_t count)
{
    const struct key_ranges keys = keys_of(words, count);
    for (size_t i = 0; i < KEY_RANGE_COUNT; i++) {
        if (keys.ranges[i].from < keys.ranges[i].end) {
            return encode_name_position(words, count) + 1 + keys.ranges[i].from;
        }
    }
    return count;
}

int32_t request_slot(const struct quorate_bytes *words, size_t count)
{
    const struct key_ranges keys = keys_of(words, count);
    const struct quorate_bytes *args = words + encode_name_position(words, count) + 1;
    int32_t slot = SLOT_NONE;
    for (size_t i = 0; i < KEY_RANGE_COUNT; i++) {
        const struct key_range *range = &keys.ranges[i];
        for (size_t at = range->from; at < range->end; at += range->step) {
            const int32_t next = routes_slot(word_at(args, at));
            if (slot != SLOT_NONE && next != slot) {
                return SLOT_NONE;
            }
            slot = next;
        }
    }
    return slot;
}

static void request_free(struct client_request *request)
{
    encode_deinit(&request->command);
    byte_queue_deinit(&request->before);
    quorate_reply_free(request->reply);
    heap_try_free(request->why);
    heap_try_free(request);
}

/* Whether sending the command twice may differ from sending it once. A publication changes no key,
 * but subscribers would get it twice. */
static bool has_effect(const struct command *name)
{
    return name == NULL || (name->flags & COMMAND_WRITE) != 0 || name->id == CMD_PUBLISH ||
           name->id == CMD_SPUBLISH;
}

struct client_request *request_new(struct quorate *db,
                                   const struct quorate_options *given,
                                   const struct command *name,
                                   int *out_result)
{
    struct quorate_options options;
    const char *mistake = REQUEST_NO_OPTIONS;
    if (request_options(given, &options)) {
        mistake = db->is_closing ? "the handle is being closed" : find_mistake(&options);
    }
    if (mistake != NULL) {
        *out_result = handle_fail(db, QUORATE_MISUSE, "%s", mistake);
        return NULL;
    }
    struct client_request *request = heap_try_alloc(sizeof *request);
    if (request == NULL) {
        *out_result = handle_fail(db, QUORATE_NO_MEMORY, "out of memory; nothing was sent");
        return NULL;
    }
    list_init(&request->link);
    request->name = name;
    request->slot = SLOT_NONE;
    request->shunned = PLACE_NONE;
    request->tries.writes = has_effect(name);
    request->level = options.level;
    request->handle_level = db->level;
    request->max_stale_ms =
        options.level == QUORATE_LEVEL_DEFAULT ? db->max_stale_ms : options.max_stale_ms;
    if (options.request_id != NULL) {
        (void)snprintf(request->id, sizeof request->id, "%s", options.request_id);
    }
    const uint32_t timeout_ms = options.timeout_ms > 0 ? options.timeout_ms : db->timeout_ms;
    request->deadline_ms = clock_monotonic_ms() + timeout_ms;
    return request;
}

static size_t size_of(const struct client_request *request)
{
    return byte_queue_bytes(&request->command.words).size + byte_queue_bytes(&request->before).size;
}

int request_start(struct quorate *db, struct client_request *request, const struct caller *caller)
{
    if (request->command.words.has_failed || request->command.options.has_failed ||
        request->before.has_failed) {
        request_free(request);
        return handle_fail(db, QUORATE_NO_MEMORY, "out of memory; nothing was sent");
    }
    if (!caller->is_unlimited &&
        (db->request_count >= REQUESTS_MAX || db->request_bytes >= REQUEST_BYTES_MAX)) {
        request_free(request);
        return handle_fail(db, QUORATE_BUSY,
                           "%zu requests with %zu bytes are in flight on this handle: call "
                           "quorate_poll until there are fewer",
                           db->request_count, db->request_bytes);
    }
    request->caller = *caller;
    db->request_count++;
    db->request_bytes += size_of(request);
    db->look_at_ms = request->deadline_ms < db->look_at_ms ? request->deadline_ms : db->look_at_ms;
    list_append(&db->waiting, &request->link);
    list_append(&db->unfinished, &request->order_link);
    const bool is_causal =
        request->level == QUORATE_CAUSAL || request->handle_level == QUORATE_CAUSAL;
    if (is_causal || request->name == &command_rows[CMD_Q_TOKEN] ||
        request->name == &command_rows[CMD_Q_AFTER]) {
        dispatch_keep_tokens(db);
    }
    poll_wake(db);
    return QUORATE_OK;
}

int request_begin(struct quorate *db,
                  const struct command_line *line,
                  const struct quorate_options *given,
                  const struct caller *caller)
{
    const struct quorate_bytes *words = line->words;
    const size_t count = line->count;
    int result = QUORATE_OK;
    const char *mistake = request_check_words(words, count);
    if (mistake != NULL) {
        return handle_fail(db, QUORATE_MISUSE, "%s", mistake);
    }
    const struct command *name = name_of(words, count);
    struct client_request *request = request_new(db, given, name, &result);
    if (request == NULL) {
        return result;
    }
    request->slot = request_slot(words, count);
    request->keys = keys_of(words, count);
    if (name != NULL) {
        const struct key_words args = arguments_of(words, count);
        request->destination = command_destination(name, &args);
    }
    encode_prepare(&request->command, line);
    return request_start(db, request, caller);
}

/* ---- after an attempt ---- */

void request_explain(struct client_request *request, const char *why)
{
    const size_t size = strlen(why) + 1;
    char *copy = heap_try_alloc(size);
    if (copy != NULL) {
        memcpy(copy, why, size);
    }
    heap_try_free(request->why);
    request->why = copy;
}

/* Unlinks the request from its list and connection. Its ticket stays, so that the reply is
 * discarded. */
static void detach_request(struct client_request *request)
{
    if (request->connection != NULL) {
        connection_ticket(request->connection, request->ticket)->request = NULL;
        request->connection = NULL;
    }
    request->holder = NULL;
    list_remove(&request->link);
}

void request_complete(struct quorate *db,
                      struct client_request *request,
                      int result,
                      struct quorate_reply *reply)
{
    detach_request(request);
    if (request->reply != reply) {
        quorate_reply_free(request->reply);
    }
    request->reply = reply;
    request->result = result;
    list_remove(&request->order_link);
    if (result == QUORATE_UNKNOWN) {
        order_note_doubt(db, request);
    }
    list_append(&db->done, &request->link);
}

void request_requeue(struct quorate *db, struct client_request *request, uint64_t pause_ms)
{
    detach_request(request);
    quorate_reply_free(request->reply);
    request->reply = NULL;
    request->not_before_ms = pause_ms > 0 ? clock_monotonic_ms() + pause_ms : 0;
    list_append(&db->waiting, &request->link);
}

/* Returns the retry backoff: 10, 20, 40 ... 320 ms. */
static uint64_t pause_after(uint32_t tries)
{
    return UINT64_C(10) << (tries < 5 ? tries : 5);
}

void request_apply_action(struct quorate *db,
                          struct client_request *request,
                          enum retry_action action)
{
    switch (action) {
    case RETRY_AGAIN:
    case RETRY_MOVED: request_requeue(db, request, pause_after(request->try_count)); break;
    case RETRY_HALTED:
        request->try_count--; /* Another request has failed, so this one does not back off. */
        request_requeue(db, request, 0);
        break;
    case RETRY_UNKNOWN: request_complete(db, request, QUORATE_UNKNOWN, NULL); break;
    case RETRY_GIVE_UP: request_complete(db, request, QUORATE_UNAVAILABLE, NULL); break;
    case RETRY_DONE: request_complete(db, request, QUORATE_REFUSED, NULL); break;
    }
}

/* ---- callbacks ---- */

/* Sets the message that quorate_error returns for a failed request. */
static void set_error_text(struct quorate *db, const struct client_request *request)
{
    const char *why = request->why != NULL ? request->why : "no node has answered";
    switch (request->result) {
    case QUORATE_UNKNOWN:
        (void)handle_fail(
            db, 0,
            "it may have been done or not, or may still be: read before you repeat it "
            "(%s)",
            why);
        break;
    case QUORATE_UNAVAILABLE:
        (void)handle_fail(db, 0, "nothing was done within the time; it is safe to try again (%s)",
                          why);
        break;
    case QUORATE_CLOSED: (void)handle_fail(db, 0, "the handle was closed; nothing was done"); break;
    default: (void)handle_fail(db, 0, "%s", why); break;
    }
}

static void run_callback(struct quorate *db, struct client_request *request)
{
    const struct caller *caller = &request->caller;
    if (caller->answer != NULL) {
        *caller->answer = (struct answer){true, request->result, request->reply};
        request->reply = NULL;
    } else if (caller->callback != NULL) {
        caller->callback(db, request->result, request->reply, caller->context);
    }
}

void requests_refuse_waiting(struct quorate *db, const char *why)
{
    struct list *link = list_first(&db->waiting);
    while (link != NULL) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        request_explain(request, why);
        request_complete(db, request,
                         request->tries.is_in_doubt ? QUORATE_UNKNOWN : QUORATE_REFUSED, NULL);
        link = list_first(&db->waiting);
    }
}

size_t requests_call_back(struct quorate *db)
{
    size_t count = 0;
    struct list *link = list_first(&db->done);
    db->is_calling = true;
    bool is_awaited = false; /* Stop after a blocking call, so that quorate_error has its error. */
    while (link != NULL && !is_awaited) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        is_awaited = request->caller.answer != NULL;
        list_remove(&request->link);
        db->request_count--;
        db->request_bytes -= size_of(request);
        if (request->result < 0) {
            set_error_text(db, request);
        }
        run_callback(db, request);
        request_free(request);
        count++;
        link = list_first(&db->done);
    }
    db->is_calling = false;
    return count;
}
