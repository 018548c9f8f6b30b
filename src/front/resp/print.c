#include "front/resp/print.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/short_bytes.h"

#include <stdarg.h>
#include <stdio.h>

#define ERROR_TEXT_MAX 512

#define COUNT_LINE_MAX 24

/* Writes "<type><value>\r\n", the line that begins most replies, and returns its end. */
static uint8_t *write_count(uint8_t room[COUNT_LINE_MAX], char type, int64_t value)
{
    room[0] = (uint8_t)type;
    uint8_t *end = room + 1;
    if ((uint64_t)value < 10) {
        *end++ = (uint8_t)('0' + value);
    } else {
        end += bytes_from_int64(value, end);
    }
    memcpy(end, "\r\n", 2);
    return end + 2;
}

static void print_count(struct buf *out, char type, int64_t value)
{
    uint8_t *room = buf_reserve(out, COUNT_LINE_MAX);
    buf_added(out, (size_t)(write_count(room, type, value) - room));
}

Q_NOINLINE static void print_line(struct buf *out, char type, struct bytes text)
{
    uint8_t *room = buf_reserve(out, 2 * text.size + 3);
    size_t size = 0;
    room[size++] = (uint8_t)type;
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (c == '\r' || c == '\n') {
            room[size++] = '\\';
            room[size++] = c == '\r' ? 'r' : 'n';
        } else {
            room[size++] = c;
        }
    }
    room[size++] = '\r';
    room[size++] = '\n';
    buf_added(out, size);
}

void resp_print_status(struct buf *out, struct bytes text)
{
    print_line(out, '+', text);
}

void resp_print_error(struct buf *out, struct bytes text)
{
    print_line(out, '-', text);
}

void resp_print_error_format(struct buf *out, const char *prefix, const char *format, ...)
{
    char text[ERROR_TEXT_MAX];
    const int prefix_size = snprintf(text, sizeof text, "%s ", prefix);
    Q_CHECK(prefix_size > 1 && (size_t)prefix_size < sizeof text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + prefix_size, sizeof text - (size_t)prefix_size, format, arguments);
    va_end(arguments);
    resp_print_error(out, bytes_of_text(text));
}

void resp_print_integer(struct buf *out, int64_t value)
{
    print_count(out, ':', value);
}

void resp_print_bulk(struct buf *out, struct bytes value)
{
    uint8_t *room = buf_reserve(out, COUNT_LINE_MAX + value.size + 2);
    uint8_t *text = write_count(room, '$', (int64_t)value.size);
    buf_added(out, (size_t)(text - room) + value.size + 2);
    memcpy(text + value.size, "\r\n", 2);
    (void)short_bytes_copy(text, value);
}

void resp_print_text(struct buf *out, const char *value)
{
    resp_print_bulk(out, bytes_of_text(value));
}

void resp_print_push(struct buf *out, int protocol, size_t count)
{
    const uint8_t head[] = {protocol == RESP3 ? '>' : '*', (uint8_t)('0' + count), '\r', '\n'};
    Q_CHECK(count < 10);
    buf_append(out, bytes_of(head, sizeof head));
}

void resp_print_array(struct buf *out, size_t count)
{
    print_count(out, '*', (int64_t)count);
}

void resp_print_nil(struct buf *out, int protocol)
{
    buf_append_text(out, protocol == RESP3 ? "_\r\n" : "$-1\r\n");
}

void resp_print_nil_array(struct buf *out, int protocol)
{
    buf_append_text(out, protocol == RESP3 ? "_\r\n" : "*-1\r\n");
}

void resp_print_map(struct buf *out, int protocol, size_t pair_count)
{
    if (protocol == RESP3) {
        print_count(out, '%', (int64_t)pair_count);
    } else {
        print_count(out, '*', (int64_t)pair_count * 2);
    }
}

void resp_print_set(struct buf *out, int protocol, size_t count)
{
    print_count(out, protocol == RESP3 ? '~' : '*', (int64_t)count);
}

void resp_print_boolean(struct buf *out, int protocol, bool value)
{
    if (protocol == RESP3) {
        buf_append_text(out, value ? "#t\r\n" : "#f\r\n");
    } else {
        print_count(out, ':', value ? 1 : 0);
    }
}

/* Prints a scalar for which RESP2 has no type, and uses a bulk string instead. */
static void print_number(struct buf *out, int protocol, char type, struct bytes text)
{
    if (protocol == RESP3) {
        print_line(out, type, text);
    } else {
        resp_print_bulk(out, text);
    }
}

static void print_verbatim(struct buf *out, int protocol, struct bytes text)
{
    const size_t format_size = sizeof "txt:" - 1;
    if (text.size < format_size) {
        resp_print_bulk(out, text);
    } else if (protocol == RESP3) {
        print_count(out, '=', (int64_t)text.size);
        buf_append(out, text);
        buf_append_text(out, "\r\n");
    } else {
        resp_print_bulk(out, bytes_of(text.data + format_size, text.size - format_size));
    }
}

static void print_item(struct buf *out, int protocol, const struct reply_item *item)
{
    const size_t count = (size_t)item->integer;
    switch (item->kind) {
    case REPLY_NIL: resp_print_nil(out, protocol); break;
    case REPLY_INTEGER: resp_print_integer(out, item->integer); break;
    case REPLY_BULK: resp_print_bulk(out, item->bytes); break;
    case REPLY_STATUS: resp_print_status(out, item->bytes); break;
    case REPLY_SCRIPT_ERROR:
    case REPLY_ERROR: resp_print_error(out, item->bytes); break;
    case REPLY_ARRAY: resp_print_array(out, count); break;
    case REPLY_NIL_ARRAY: resp_print_nil_array(out, protocol); break;
    case REPLY_SET: resp_print_set(out, protocol, count); break;
    case REPLY_MAP: resp_print_map(out, protocol, count); break;
    case REPLY_PAIRS: resp_print_array(out, protocol == RESP3 ? count : 2 * count); break;
    case REPLY_ENTRIES: print_count(out, protocol == RESP3 ? '%' : '*', item->integer); break;
    case REPLY_ENTRY: buf_append_text(out, protocol == RESP3 ? "" : "*2\r\n"); break;
    case REPLY_BOOLEAN: resp_print_boolean(out, protocol, item->integer != 0); break;
    case REPLY_VERBATIM: print_verbatim(out, protocol, item->bytes); break;
    case REPLY_BIG_NUMBER: print_number(out, protocol, '(', item->bytes); break;
    case REPLY_DOUBLE: print_number(out, protocol, ',', item->bytes); break;
    case REPLY_PUBLICATION: resp_print_integer(out, 0); break; /* Not published: no receivers. */
    case REPLY_PUBLISHING: resp_print_array(out, count + 1); break;
    }
}

/* Prints the bulk strings that come next, up to `most`, and returns their number. Most of a long
 * reply is such a run. */
Q_FLATTEN Q_NOINLINE static uint64_t print_bulks(struct buf *out, struct reader *r, uint64_t most)
{
    uint64_t count = 0;
    struct bytes rest = bytes_of(r->at, reader_left(r));
    for (; count < most && rest.size > 0 && rest.data[0] == REPLY_BULK; count++) {
        struct reader item = {.at = rest.data + 1, .end = rest.data + rest.size};
        const struct bytes text = read_sized(&item);
        if (item.failed) {
            break;
        }
        resp_print_bulk(out, text);
        rest = bytes_of(item.at, reader_left(&item));
    }
    r->at = rest.data;
    return count;
}

/* Prints the contents of REPLY_PAIRS. Returns false if they are malformed. */
Q_FLATTEN Q_NOINLINE static bool print_pairs(struct buf *out,
                                             int protocol,
                                             uint64_t item_count,
                                             struct reader *r)
{
    for (uint64_t i = 0; i < item_count; i++) {
        struct reply_item item;
        if (!reply_read(r, &item) || reply_child_count(&item) > 0) {
            return false;
        }
        if (protocol == RESP3 && i % 2 == 0) {
            resp_print_array(out, 2);
        }
        print_item(out, protocol, &item);
    }
    return true;
}

/* Prints one item, including all elements of an aggregate. Returns false if it is malformed. */
Q_FLATTEN Q_NOINLINE static bool print_whole(struct buf *out,
                                             int protocol,
                                             reply_adapter_fn adapt,
                                             struct reader *r)
{
    for (uint64_t expected = 1; expected > 0; adapt = NULL) { /* Items left. */
        struct reply_item item;
        if (!reply_read(r, &item)) {
            return false;
        }
        if (adapt != NULL) {
            adapt(&item, r);
        }
        print_item(out, protocol, &item);
        expected--;
        if (item.kind != REPLY_PAIRS) {
            expected += reply_child_count(&item);
        } else if (!print_pairs(out, protocol, reply_child_count(&item), r)) {
            return false;
        }
        if (expected > 0 && !r->failed && reader_left(r) > 0 && *r->at == REPLY_BULK) {
            expected -= print_bulks(out, r, expected);
        }
    }
    return true;
}

Q_NOINLINE static void print_malformed(struct buf *out, size_t before)
{
    buf_chop_to(out, before);
    resp_print_error(out, bytes_of_text("ERR internal error: malformed reply"));
}

/* Prints a reply that is one bulk string or one status, as most are. False for any other. */
static bool print_plain_text(struct buf *out, struct bytes reply)
{
    struct reader r = reader_of(reply);
    const uint8_t kind = read_u8(&r);
    const struct bytes text = read_sized(&r);
    if (!reader_is_done(&r) || (kind != REPLY_BULK && kind != REPLY_STATUS)) {
        return false;
    }
    if (kind == REPLY_BULK) {
        resp_print_bulk(out, text);
    } else {
        resp_print_status(out, text);
    }
    return true;
}

void resp_print_reply(struct buf *out, int protocol, reply_adapter_fn adapt, struct bytes reply)
{
    if (adapt == NULL && print_plain_text(out, reply)) {
        return;
    }
    const size_t before = buf_size(out);
    struct reader r = reader_of(reply);
    if (!print_whole(out, protocol, adapt, &r) || !reader_is_done(&r)) {
        print_malformed(out, before);
    }
}

Q_NOINLINE void resp_print_exec(struct buf *out,
                                int protocol,
                                const reply_adapter_fn *adapters,
                                const struct buf *printed,
                                size_t count,
                                struct bytes reply)
{
    const size_t before = buf_size(out);
    struct reader r = reader_of(reply);
    struct reply_item item;
    bool is_sound = reply_read(&r, &item) && (uint64_t)item.integer == count;
    resp_print_array(out, count);
    for (size_t i = 0; i < count && is_sound; i++) {
        const size_t start = buf_size(out);
        is_sound = print_whole(out, protocol, adapters[i], &r);
        if (printed != NULL && buf_size(&printed[i]) > 0) {
            buf_chop_to(out, start);
            buf_append(out, buf_bytes(&printed[i]));
        }
    }
    if (!is_sound || !reader_is_done(&r)) {
        print_malformed(out, before);
    }
}
