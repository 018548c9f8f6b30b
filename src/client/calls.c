/* The blocking calls of libquorate for arbitrary commands, single keys and causal tokens. */
#include "client/calls.h"

#include "base/os/heap_try.h"
#include "client/reply.h"

#include <stdio.h>

/* ---- waiting ---- */

int request_await(struct quorate *db, struct answer *answer, struct quorate_reply **out_reply)
{
    poll_until(db, &answer->is_there);
    if (answer->result == QUORATE_OK && out_reply != NULL) {
        *out_reply = answer->reply;
    } else {
        quorate_reply_free(answer->reply);
    }
    return answer->result;
}

static int run_line(struct quorate *db,
                    const struct command_line *line,
                    const struct quorate_options *options,
                    struct quorate_reply **out_reply)
{
    struct answer answer = {0};
    const struct caller caller = {.answer = &answer};
    if (db->is_calling) {
        return handle_fail(db, QUORATE_MISUSE, "%s", REQUEST_NO_WAITING);
    }
    const int result = request_begin(db, line, options, &caller);
    return result == QUORATE_OK ? request_await(db, &answer, out_reply) : result;
}

int quorate_command(struct quorate *db,
                    const struct quorate_bytes *words,
                    size_t count,
                    const struct quorate_options *options,
                    struct quorate_reply **out_reply)
{
    const struct command_line line = {.words = words, .count = count, .is_raw = true};
    return run_line(db, &line, options, out_reply);
}

int quorate_send(struct quorate *db,
                 const struct quorate_bytes *words,
                 size_t count,
                 const struct quorate_options *options,
                 quorate_callback callback,
                 void *context)
{
    const struct caller caller = {.callback = callback, .context = context};
    const struct command_line line = {.words = words, .count = count, .is_raw = true};
    return request_begin(db, &line, options, &caller);
}

/* ---- words ---- */

void words_add(struct words *words, struct quorate_bytes word)
{
    if (words->count == words->room && !words->has_failed) {
        const size_t room = words->room > 0 ? 2 * words->room : 16;
        struct quorate_bytes *list = heap_try_resize(words->list, room * sizeof *list);
        words->has_failed = list == NULL;
        words->list = list != NULL ? list : words->list;
        words->room = list != NULL ? room : words->room;
    }
    if (!words->has_failed) {
        words->list[words->count++] = word;
    }
}

void words_add_text(struct words *words, const char *text)
{
    words_add(words, quorate_text(text));
}

int calls_ask(struct quorate *db,
              struct words *words,
              const struct quorate_options *options,
              int type,
              struct quorate_reply **out_reply)
{
    struct quorate_reply *reply = NULL;
    const struct command_line line = {.words = words->list, .count = words->count};
    int result = words->has_failed
                     ? handle_fail(db, QUORATE_NO_MEMORY, "out of memory; nothing was sent")
                     : run_line(db, &line, options, &reply);
    heap_try_free(words->list);
    *words = (struct words){0};
    if (result == QUORATE_OK && type != QUORATE_NIL && quorate_reply_type(reply) != type) {
        /* Only a server that is not Quorate would reply like this, so we cannot tell whether it has
         * written anything. */
        quorate_reply_free(reply);
        return handle_fail(
            db, QUORATE_UNKNOWN,
            "the answer makes no sense: is it a node of Quorate that answers there?");
    }
    if (result == QUORATE_OK) {
        *out_reply = reply;
    }
    return result;
}

/* Returns a NUL-terminated copy, to be freed with quorate_free. If out of memory, sets the handle's
 * error and returns NULL. */
static char *calls_copy(struct quorate *db, struct quorate_bytes bytes)
{
    char *copy = heap_try_alloc(bytes.size + 1);
    if (copy == NULL) {
        (void)handle_fail(db, QUORATE_NO_MEMORY, "out of memory");
        return NULL;
    }
    memcpy(copy, bytes.data, bytes.size);
    return copy;
}

/* ---- one key ---- */

int quorate_get(struct quorate *db,
                struct quorate_bytes key,
                const struct quorate_options *options,
                char **out_value,
                size_t *out_size)
{
    struct words words = {0};
    struct quorate_reply *reply = NULL;
    words_add_text(&words, "GET");
    words_add(&words, key);
    int result = calls_ask(db, &words, options, QUORATE_NIL, &reply);
    if (result != QUORATE_OK) {
        return result;
    }
    const struct quorate_bytes value = quorate_reply_bytes(reply);
    char *copy = quorate_reply_type(reply) == QUORATE_BYTES ? calls_copy(db, value) : NULL;
    if (copy != NULL) {
        *out_value = copy;
        if (out_size != NULL) {
            *out_size = value.size;
        }
    } else {
        result = quorate_reply_type(reply) == QUORATE_NIL ? QUORATE_NOT_FOUND : QUORATE_NO_MEMORY;
    }
    quorate_reply_free(reply);
    return result;
}

/* Moves the condition and expiry from `options` into words of the SET command. Returns false if
 * they are invalid. */
static bool take_terms(struct words *words, struct quorate_options *options, char expiry[24])
{
    switch (options->condition) {
    case QUORATE_ALWAYS: break;
    case QUORATE_IF_NEW: words_add_text(words, "NX"); break;
    case QUORATE_IF_THERE: words_add_text(words, "XX"); break;
    case QUORATE_IF_EQUAL:
        words_add_text(words, "IFEQ");
        words_add(words, options->expected);
        break;
    default: return false;
    }
    if (options->keep_ttl != 0) {
        words_add_text(words, "KEEPTTL");
    }
    if (options->expire_ms > 0) {
        (void)snprintf(expiry, 24, "%llu", (unsigned long long)options->expire_ms);
        words_add_text(words, "PX");
        words_add_text(words, expiry);
    }
    const bool is_fine = options->keep_ttl == 0 || options->expire_ms == 0;
    options->condition = QUORATE_ALWAYS;
    options->keep_ttl = 0;
    options->expire_ms = 0;
    return is_fine;
}

int quorate_set(struct quorate *db,
                struct quorate_bytes key,
                struct quorate_bytes value,
                const struct quorate_options *options)
{
    char expiry[24];
    struct words words = {0};
    struct quorate_reply *reply = NULL;
    struct quorate_options own;
    if (!request_options(options, &own)) {
        return handle_fail(db, QUORATE_MISUSE, "%s", REQUEST_NO_OPTIONS);
    }
    words_add_text(&words, "SET");
    words_add(&words, key);
    words_add(&words, value);
    if (!take_terms(&words, &own, expiry)) {
        heap_try_free(words.list);
        return handle_fail(db, QUORATE_MISUSE,
                           "a condition is one of enum quorate_condition, and either expire_ms or "
                           "keep_ttl is given");
    }
    const int result = calls_ask(db, &words, &own, QUORATE_NIL, &reply);
    const bool is_met = quorate_reply_type(reply) != QUORATE_NIL;
    quorate_reply_free(reply);
    return result == QUORATE_OK && !is_met ? QUORATE_NOT_MET : result;
}

/* Runs a write whose reply is an integer. */
static int run_number(struct quorate *db,
                      struct words *words,
                      const struct quorate_options *options,
                      int64_t *out_number)
{
    struct quorate_reply *reply = NULL;
    const int result = calls_ask(db, words, options, QUORATE_INTEGER, &reply);
    if (result == QUORATE_OK) {
        *out_number = quorate_reply_integer(reply);
    }
    quorate_reply_free(reply);
    return result;
}

int quorate_append(struct quorate *db,
                   struct quorate_bytes key,
                   struct quorate_bytes value,
                   const struct quorate_options *options,
                   uint64_t *out_size)
{
    int64_t size = 0;
    struct words words = {0};
    words_add_text(&words, "APPEND");
    words_add(&words, key);
    words_add(&words, value);
    const int result = run_number(db, &words, options, &size);
    if (result == QUORATE_OK && out_size != NULL) {
        *out_size = (uint64_t)size;
    }
    return result;
}

int quorate_increment(struct quorate *db,
                      struct quorate_bytes key,
                      int64_t by,
                      const struct quorate_options *options,
                      int64_t *out_value)
{
    int64_t value = 0;
    char number[24];
    struct words words = {0};
    (void)snprintf(number, sizeof number, "%lld", (long long)by);
    words_add_text(&words, "INCRBY");
    words_add(&words, key);
    words_add_text(&words, number);
    const int result = run_number(db, &words, options, &value);
    if (result == QUORATE_OK && out_value != NULL) {
        *out_value = value;
    }
    return result;
}

/* ---- causality ---- */

int quorate_token(struct quorate *db, char **out_token)
{
    struct words words = {0};
    struct quorate_reply *reply = NULL;
    words_add_text(&words, "Q.TOKEN");
    const int result = calls_ask(db, &words, NULL, QUORATE_BYTES, &reply);
    char *copy = result == QUORATE_OK ? calls_copy(db, quorate_reply_bytes(reply)) : NULL;
    quorate_reply_free(reply);
    if (copy != NULL) {
        *out_token = copy;
    }
    return result == QUORATE_OK && copy == NULL ? QUORATE_NO_MEMORY : result;
}

int quorate_after(struct quorate *db, const char *token)
{
    struct words words = {0};
    struct quorate_reply *reply = NULL;
    if (token == NULL) {
        return handle_fail(db, QUORATE_MISUSE, "there is no token");
    }
    words_add_text(&words, "Q.AFTER");
    words_add_text(&words, token);
    const int result = calls_ask(db, &words, NULL, QUORATE_STATUS, &reply);
    quorate_reply_free(reply);
    return result;
}
