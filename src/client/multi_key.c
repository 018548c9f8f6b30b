/* The blocking calls of libquorate for multiple keys, and key scans. */
#include "base/os/heap_try.h"
#include "base/text/glob.h"
#include "client/calls.h"
#include "client/reply.h"

/* As calls_ask, for the command `name` with these arguments. */
static int ask_about_keys(struct quorate *db,
                          const char *name,
                          struct quorate_words arguments,
                          const struct quorate_options *options,
                          int type,
                          struct quorate_reply **out_reply)
{
    if (arguments.count == 0) {
        return handle_fail(db, QUORATE_MISUSE, "there are no keys");
    }
    struct words words = {0};
    words_add_text(&words, name);
    for (size_t i = 0; i < arguments.count; i++) {
        words_add(&words, arguments.words[i]);
    }
    return calls_ask(db, &words, options, type, out_reply);
}

int quorate_delete(struct quorate *db,
                   const struct quorate_bytes *keys,
                   size_t count,
                   const struct quorate_options *options,
                   uint64_t *out_deleted)
{
    const struct quorate_words arguments = {keys, count};
    struct quorate_reply *reply = NULL;
    const int result = ask_about_keys(db, "DEL", arguments, options, QUORATE_INTEGER, &reply);
    if (result == QUORATE_OK && out_deleted != NULL) {
        *out_deleted = (uint64_t)quorate_reply_integer(reply);
    }
    quorate_reply_free(reply);
    return result;
}

int quorate_get_many(struct quorate *db,
                     const struct quorate_bytes *keys,
                     size_t count,
                     const struct quorate_options *options,
                     struct quorate_reply **out_reply)
{
    const struct quorate_words arguments = {keys, count};
    struct quorate_reply *reply = NULL;
    const int result = ask_about_keys(db, "MGET", arguments, options, QUORATE_ARRAY, &reply);
    if (result != QUORATE_OK) {
        return result;
    }
    if (reply->count != count) {
        quorate_reply_free(reply);
        return handle_fail(db, QUORATE_REFUSED,
                           "the answer has another number of values than keys");
    }
    *out_reply = reply;
    return QUORATE_OK;
}

int quorate_set_many(struct quorate *db,
                     const struct quorate_bytes *pairs,
                     size_t count,
                     const struct quorate_options *options)
{
    const struct quorate_words arguments = {pairs, 2 * count};
    struct quorate_reply *reply = NULL;
    const int result = ask_about_keys(db, "MSET", arguments, options, QUORATE_STATUS, &reply);
    quorate_reply_free(reply);
    return result;
}

/* ---- scans ---- */

#define SCAN_COUNT "1000"

struct quorate_scan {
    struct quorate *db;
    struct quorate_options options;
    struct byte_queue pattern;
    char cursor[32];
    struct quorate_reply *page; /* [cursor, keys]; NULL: none yet. */
    size_t at;                  /* Index of the next key in `page`. */
    bool is_last;
};

int quorate_scan_open(struct quorate *db,
                      struct quorate_bytes prefix,
                      const struct quorate_options *options,
                      struct quorate_scan **out_scan)
{
    struct quorate_options own;
    if (!request_options(options, &own)) {
        return handle_fail(db, QUORATE_MISUSE, "%s", REQUEST_NO_OPTIONS);
    }
    struct quorate_scan *scan = heap_try_alloc(sizeof *scan);
    uint8_t *room = scan != NULL ? byte_queue_reserve(&scan->pattern, 2 * prefix.size + 1) : NULL;
    if (room == NULL) {
        heap_try_free(scan);
        return handle_fail(db, QUORATE_NO_MEMORY, "out of memory");
    }
    byte_queue_added(&scan->pattern, glob_quote(bytes_of(prefix.data, prefix.size), room));
    byte_queue_append_text(&scan->pattern, "*");
    scan->db = db;
    scan->options = own;
    scan->cursor[0] = '0';
    *out_scan = scan;
    return QUORATE_OK;
}

static int next_page(struct quorate_scan *scan)
{
    struct words words = {0};
    struct quorate_reply *page = NULL;
    const struct bytes pattern = byte_queue_bytes(&scan->pattern);
    words_add_text(&words, "SCAN");
    words_add_text(&words, scan->cursor);
    words_add_text(&words, "MATCH");
    words_add(&words, (struct quorate_bytes){pattern.data, pattern.size});
    words_add_text(&words, "COUNT");
    words_add_text(&words, SCAN_COUNT);
    const int result = calls_ask(scan->db, &words, &scan->options, QUORATE_ARRAY, &page);
    if (result != QUORATE_OK) {
        return result;
    }
    const struct bytes cursor = reply_text(quorate_reply_at(page, 0));
    if (cursor.size == 0 || cursor.size >= sizeof scan->cursor) {
        quorate_reply_free(page);
        return handle_fail(scan->db, QUORATE_REFUSED, "the answer to SCAN has no cursor");
    }
    memcpy(scan->cursor, cursor.data, cursor.size + 1); /* Including the NUL. */
    scan->is_last = strcmp(scan->cursor, "0") == 0;
    quorate_reply_free(scan->page);
    scan->page = page;
    scan->at = 0;
    return QUORATE_OK;
}

int quorate_scan_next(struct quorate_scan *scan, struct quorate_bytes *out_key)
{
    for (;;) {
        const struct quorate_reply *keys = quorate_reply_at(scan->page, 1);
        if (scan->at < quorate_reply_count(keys)) {
            *out_key = quorate_reply_bytes(quorate_reply_at(keys, scan->at++));
            return QUORATE_OK;
        }
        if (scan->is_last) {
            return QUORATE_END;
        }
        const int result = next_page(scan);
        if (result != QUORATE_OK) {
            return result;
        }
    }
}

void quorate_scan_close(struct quorate_scan *scan)
{
    if (scan != NULL) {
        quorate_reply_free(scan->page);
        byte_queue_deinit(&scan->pattern);
        heap_try_free(scan);
    }
}
