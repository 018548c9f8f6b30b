#include "wire/resp_reply.h"

#include "base/err.h"

/* Enough for "*-9223372036854775808" and CR LF. */
#define NUMBER_LINE_MAX ((size_t)32)
/* The smallest item is "+" CR LF. An array that announces more items than could fit in a reply is
 * refused at once. */
#define ITEM_SIZE_MIN 3

static bool type_of(uint8_t first, enum resp_type *out_type)
{
    switch (first) {
    case '+': *out_type = RESP_TYPE_STATUS; return true;
    case '-': *out_type = RESP_TYPE_ERROR; return true;
    case ':': *out_type = RESP_TYPE_INTEGER; return true;
    case '$': *out_type = RESP_TYPE_BULK; return true;
    case '*': *out_type = RESP_TYPE_ARRAY; return true;
    default: return false;
    }
}

/* Finds the text of the line that `line` starts with, without its type byte and CR LF. Returns
 * Q_OK, Q_EAGAIN, Q_EPROTO or Q_ETOOBIG. */
static int read_line(struct bytes line, size_t limit, struct bytes *out_text)
{
    const size_t looked = line.size < limit ? line.size : limit;
    const uint8_t *end = memchr(line.data, '\r', looked);
    if (end == NULL) {
        return looked < limit ? Q_EAGAIN : Q_ETOOBIG;
    }
    const size_t size = (size_t)(end - line.data);
    if (size + 1 == line.size) {
        return Q_EAGAIN;
    }
    *out_text = bytes_of(line.data + 1, size - 1);
    return end[1] == '\n' ? Q_OK : Q_EPROTO;
}

/* Reads the contents of a bulk string. `rest` is the input after its size line. */
static int read_bulk(struct bytes rest, int64_t size, struct bytes *out_bytes)
{
    if (size > (int64_t)RESP_REPLY_SIZE_MAX) {
        return Q_ETOOBIG;
    }
    if (rest.size < (size_t)size + 2) {
        return Q_EAGAIN;
    }
    *out_bytes = bytes_of(rest.data, (size_t)size);
    return rest.data[size] == '\r' && rest.data[size + 1] == '\n' ? Q_OK : Q_EPROTO;
}

int resp_reply_item(struct bytes in, size_t *at, struct resp_reply_item *out_item)
{
    struct resp_reply_item item = {.type = RESP_TYPE_NIL};
    const struct bytes line = bytes_of(in.data + *at, in.size - *at);
    if (line.size == 0) {
        return Q_EAGAIN;
    }
    if (!type_of(line.data[0], &item.type)) {
        return Q_EPROTO;
    }
    const bool is_text = item.type == RESP_TYPE_STATUS || item.type == RESP_TYPE_ERROR;
    int result = read_line(line, is_text ? RESP_LINE_SIZE_MAX : NUMBER_LINE_MAX, &item.bytes);
    if (result != Q_OK) {
        return result;
    }
    size_t size = item.bytes.size + 3;
    if (!is_text && !bytes_to_int64(item.bytes, &item.number)) {
        return Q_EPROTO;
    }
    if (!is_text && item.type != RESP_TYPE_INTEGER && item.number < 0) {
        item.type = RESP_TYPE_NIL;
        result = item.number == -1 ? Q_OK : Q_EPROTO;
    } else if (item.type == RESP_TYPE_BULK) {
        result = read_bulk(bytes_of(line.data + size, line.size - size), item.number, &item.bytes);
        size += item.bytes.size + 2;
    }
    if (result == Q_OK) {
        *at += size;
        *out_item = item;
    }
    return result;
}

/* Counts an item: a non-empty array opens a nesting level, and any other item may complete open
 * arrays. */
static int count_item(struct resp_reply_scanner *scanner, const struct resp_reply_item *item)
{
    scanner->item_count++;
    if (item->type == RESP_TYPE_ARRAY && item->number > 0) {
        if (scanner->depth == RESP_DEPTH_MAX ||
            item->number > (int64_t)(RESP_REPLY_SIZE_MAX / ITEM_SIZE_MIN)) {
            return Q_ETOOBIG;
        }
        scanner->left[scanner->depth++] = (size_t)item->number;
        return Q_OK;
    }
    while (scanner->depth > 0 && --scanner->left[scanner->depth - 1] == 0) {
        scanner->depth--;
    }
    return Q_OK;
}

int resp_reply_scan(struct resp_reply_scanner *scanner, struct bytes in)
{
    do {
        struct resp_reply_item item;
        int result = resp_reply_item(in, &scanner->size, &item);
        if (result == Q_EAGAIN && in.size >= RESP_REPLY_SIZE_MAX) {
            result = Q_ETOOBIG;
        }
        if (result == Q_OK) {
            result = count_item(scanner, &item);
        }
        if (result != Q_OK) {
            return result;
        }
    } while (scanner->depth > 0);
    return Q_OK;
}

size_t resp_reply_announced(const struct resp_reply_scanner *scanner)
{
    size_t count = scanner->item_count;
    for (size_t i = 0; i < scanner->depth; i++) {
        count += scanner->left[i] -
                 (i + 1 < scanner->depth ? 1 : 0); /* Count a nested open array once. */
    }
    return count;
}
