#include "db/reply.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/short_bytes.h"

#include <stdarg.h>
#include <stdio.h>

#define ERROR_TEXT_MAX 512
#define HEAD_SIZE      5 /* A kind, and a size or count. */

static void put_kind(struct buf *out, enum reply_kind kind)
{
    buf_append_uint(out, (uint64_t)kind, 1);
}

/* Returns the room for the `size` bytes that follow the head. */
static inline uint8_t *put_head(struct buf *out, enum reply_kind kind, uint64_t count, size_t size)
{
    Q_CHECK(count <= UINT32_MAX);
    uint8_t *room = buf_reserve(out, HEAD_SIZE + size);
    buf_added(out, HEAD_SIZE + size);
    struct writer w = writer_of(room, HEAD_SIZE);
    write_u8(&w, (uint8_t)kind);
    write_u32(&w, (uint32_t)count);
    return room + HEAD_SIZE;
}

static void put_counted(struct buf *out, enum reply_kind kind, uint64_t count)
{
    (void)put_head(out, kind, count, 0);
}

static void put_sized(struct buf *out, enum reply_kind kind, struct bytes bytes)
{
    (void)short_bytes_copy(put_head(out, kind, bytes.size, bytes.size), bytes);
}

void reply_nil(struct buf *out)
{
    put_kind(out, REPLY_NIL);
}

void reply_integer(struct buf *out, int64_t value)
{
    put_kind(out, REPLY_INTEGER);
    buf_append_uint(out, (uint64_t)value, 8);
}

Q_FLATTEN void reply_bulk(struct buf *out, struct bytes value)
{
    put_sized(out, REPLY_BULK, value);
}

void reply_bulk_head(struct buf *out, size_t size)
{
    (void)buf_reserve(out, HEAD_SIZE + size); /* Room for the caller's appends. */
    put_counted(out, REPLY_BULK, size);
}

void reply_status(struct buf *out, const char *text)
{
    put_sized(out, REPLY_STATUS, bytes_of_text(text));
}

void reply_error(struct buf *out, const char *prefix, const char *format, ...)
{
    char text[ERROR_TEXT_MAX];
    const int prefix_size = snprintf(text, sizeof text, "%s ", prefix);
    Q_CHECK(prefix_size > 1 && (size_t)prefix_size < sizeof text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + prefix_size, sizeof text - (size_t)prefix_size, format, arguments);
    va_end(arguments);
    put_sized(out, REPLY_ERROR, bytes_of_text(text));
}

void reply_array(struct buf *out, size_t count)
{
    put_counted(out, REPLY_ARRAY, count);
}

void reply_scan_page(struct buf *out, uint64_t cursor, size_t count, struct buf *items)
{
    uint8_t text[20];
    reply_array(out, 2);
    reply_bulk(out, bytes_of(text, bytes_from_int64((int64_t)cursor, text)));
    reply_array(out, count);
    buf_append(out, buf_bytes(items));
    buf_deinit(items);
}

void reply_nil_array(struct buf *out)
{
    put_kind(out, REPLY_NIL_ARRAY);
}

void reply_set(struct buf *out, size_t count)
{
    put_counted(out, REPLY_SET, count);
}

void reply_map(struct buf *out, size_t pair_count)
{
    put_counted(out, REPLY_MAP, pair_count);
}

void reply_pairs(struct buf *out, size_t pair_count)
{
    put_counted(out, REPLY_PAIRS, pair_count);
}

void reply_entries(struct buf *out, size_t count)
{
    put_counted(out, REPLY_ENTRIES, count);
}

void reply_entry(struct buf *out)
{
    put_kind(out, REPLY_ENTRY);
}

void reply_boolean(struct buf *out, bool value)
{
    put_kind(out, REPLY_BOOLEAN);
    buf_append_uint(out, value ? 1 : 0, 1);
}

void reply_verbatim(struct buf *out, struct bytes text)
{
    put_sized(out, REPLY_VERBATIM, text);
}

void reply_write(struct buf *out, struct reply_item item)
{
    switch (item.kind) {
    case REPLY_NIL:
    case REPLY_ENTRY:
    case REPLY_NIL_ARRAY: put_kind(out, item.kind); break;
    case REPLY_BOOLEAN: reply_boolean(out, item.integer != 0); break;
    case REPLY_INTEGER: reply_integer(out, item.integer); break;
    case REPLY_BULK:
    case REPLY_STATUS:
    case REPLY_ERROR:
    case REPLY_SCRIPT_ERROR:
    case REPLY_VERBATIM:
    case REPLY_BIG_NUMBER:
    case REPLY_PUBLICATION:
    case REPLY_DOUBLE: put_sized(out, item.kind, item.bytes); break;
    case REPLY_ARRAY:
    case REPLY_SET:
    case REPLY_MAP:
    case REPLY_ENTRIES:
    case REPLY_PUBLISHING:
    case REPLY_PAIRS: put_counted(out, item.kind, (uint64_t)item.integer); break;
    }
}

uint64_t reply_child_count(const struct reply_item *item)
{
    if (item->kind == REPLY_PUBLISHING) {
        return (uint64_t)item->integer + 1;
    }
    if (item->kind == REPLY_MAP || item->kind == REPLY_PAIRS) {
        return 2 * (uint64_t)item->integer;
    }
    if (item->kind == REPLY_ENTRY) {
        return 2;
    }
    const bool is_counted =
        item->kind == REPLY_ARRAY || item->kind == REPLY_SET || item->kind == REPLY_ENTRIES;
    return is_counted ? (uint64_t)item->integer : 0;
}

bool reply_read(struct reader *r, struct reply_item *out_item)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    struct reply_item item = {.kind = (enum reply_kind)read_u8(r)};
    switch (item.kind) {
    case REPLY_NIL:
    case REPLY_ENTRY:
    case REPLY_NIL_ARRAY: break;
    case REPLY_BOOLEAN: item.integer = read_u8(r) != 0; break;
    case REPLY_INTEGER: item.integer = (int64_t)read_u64(r); break;
    case REPLY_BULK:
    case REPLY_STATUS:
    case REPLY_ERROR:
    case REPLY_SCRIPT_ERROR:
    case REPLY_VERBATIM:
    case REPLY_BIG_NUMBER:
    case REPLY_PUBLICATION:
    case REPLY_DOUBLE: item.bytes = read_sized(r); break;
    case REPLY_ARRAY:
    case REPLY_SET:
    case REPLY_MAP:
    case REPLY_ENTRIES:
    case REPLY_PUBLISHING:
    case REPLY_PAIRS: item.integer = (int64_t)read_u32(r); break;
    default: /* An unknown tag from a peer. */ r->failed = true; break;
    }
    if (r->failed) {
        return false;
    }
    *out_item = item;
    return true;
}

#define ELSEWHERE "ELSEWHERE "

void reply_redirect(struct buf *out, struct reply_redirect redirect)
{
    /* `job` and `passed` share one number: a map has fewer than 2^48 versions, and there are 2^14
     * slots. */
    reply_error(out, "ELSEWHERE", "%llu",
                (unsigned long long)(redirect.job << 15 | redirect.passed | redirect.cause));
    if (redirect.key.size > 0) {
        reply_bulk(out, redirect.key);
    }
}

Q_NOINLINE bool reply_is_redirect(struct bytes reply, struct reply_redirect *out_redirect)
{
    const struct bytes word = bytes_of_text(ELSEWHERE);
    struct reader r = reader_of(reply);
    struct reply_item item;
    int64_t both = 0;
    if (reply.size == 0 || reply.data[0] != REPLY_ERROR || !reply_read(&r, &item) ||
        item.bytes.size <= word.size || memcmp(item.bytes.data, word.data, word.size) != 0 ||
        !bytes_to_int64(bytes_of(item.bytes.data + word.size, item.bytes.size - word.size),
                        &both)) {
        return false;
    }
    if (both > 0 && both <= REDIRECT_SPANS) { /* No reshard has the number 0. */
        *out_redirect = (struct reply_redirect){.cause = (enum redirect_cause)both};
        if (reply_read(&r, &item) && item.kind == REPLY_BULK) {
            out_redirect->key = item.bytes;
        }
        return true;
    }
    *out_redirect =
        (struct reply_redirect){.job = (uint64_t)both >> 15, .passed = (uint16_t)(both & 0x7fff)};
    return true;
}

Q_NOINLINE struct bytes reply_error_text(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool is_error = reply.size > 0 && reply.data[0] == REPLY_ERROR && reply_read(&r, &item);
    return is_error ? item.bytes : bytes_of(NULL, 0);
}

Q_NOINLINE bool reply_is_error(struct bytes reply, const char *prefix)
{
    const struct bytes word = bytes_of_text(prefix);
    const struct bytes text = reply_error_text(reply);
    return text.size > word.size && memcmp(text.data, word.data, word.size) == 0 &&
           text.data[word.size] == ' ';
}
