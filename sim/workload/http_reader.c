#include "sim/workload/http_reader.h"

#include "base/err.h"

#define STATUS_LINE "HTTP/1.1 "
#define LENGTH      "\r\nContent-Length: "

/* Returns the offset behind the first `text` from `from` on, or 0 if there is none. */
static size_t find_end(struct bytes in, size_t from, const char *text)
{
    const uint8_t *at = memmem(in.data + from, in.size - from, text, strlen(text));
    return at == NULL ? 0 : (size_t)(at - in.data) + strlen(text);
}

static size_t read_number(struct bytes in, size_t at, size_t base)
{
    static const char DIGITS[] = "0123456789abcdef";
    size_t number = 0;
    for (; at < in.size && memchr(DIGITS, in.data[at], base) != NULL; at++) {
        number = number * base + (size_t)((const char *)memchr(DIGITS, in.data[at], base) - DIGITS);
    }
    return number;
}

static int read_chunks(struct bytes in, size_t *at, struct buf *body)
{
    for (size_t size = 1; size > 0;) {
        const size_t from = find_end(in, *at, "\r\n");
        size = read_number(in, *at, 16);
        if (from == 0 || in.size - from < size + 2) {
            return Q_EAGAIN;
        }
        if (memcmp(in.data + from + size, "\r\n", 2) != 0) {
            return Q_EPROTO;
        }
        buf_append(body, bytes_of(in.data + from, size));
        *at = from + size + 2;
    }
    return Q_OK;
}

int http_read(struct bytes in, struct buf *joined, struct resp_reply *out, size_t *out_consumed)
{
    size_t at = find_end(in, 0, "\r\n\r\n");
    if (at == 0) {
        return Q_EAGAIN;
    }
    if (!bytes_starts_with(in, STATUS_LINE)) {
        return Q_EPROTO;
    }
    buf_clear(joined);
    const size_t length_at = find_end(bytes_of(in.data, at), 0, LENGTH);
    if (length_at == 0) {
        const int err = read_chunks(in, &at, joined);
        if (err != Q_OK) {
            return err;
        }
    } else {
        const size_t size = read_number(in, length_at, 10);
        if (in.size - at < size) {
            return Q_EAGAIN;
        }
        buf_append(joined, bytes_of(in.data + at, size));
        at += size;
    }
    *out = (struct resp_reply){.kind = RESP_BULK,
                               .integer = (int64_t)read_number(in, strlen(STATUS_LINE), 10),
                               .text = buf_bytes(joined)};
    *out_consumed = at;
    return Q_OK;
}
