#include "sim/workload/mixed/strict_frame.h"

#include "base/cursor.h"
#include "base/err.h"

#define DIGITS_MAX 9

static int read_terminated(struct reader *r, size_t size, struct bytes *out_text)
{
    if (reader_left(r) < size + 2) {
        return Q_EAGAIN;
    }
    *out_text = read_bytes(r, size);
    return bytes_equal(read_bytes(r, 2), bytes_of_text("\r\n")) ? Q_OK : Q_EPROTO;
}

static int read_line(struct reader *r, struct bytes *out_line)
{
    size_t size = 0;
    while (size < reader_left(r) && r->at[size] != '\r' && r->at[size] != '\n') {
        size++;
    }
    return read_terminated(r, size, out_line);
}

static bool is_header(char type, struct bytes line, int64_t *out_number)
{
    const bool is_number = bytes_to_int64(line, out_number);
    switch (type) {
    case '+':
    case '-': return line.size > 0;
    case '_': return line.size == 0;
    case ':': return is_number;
    case '$':
    case '*': return is_number && *out_number >= -1 && *out_number <= INT32_MAX;
    case '%':
    case '>': return is_number && *out_number >= 0 && *out_number <= INT32_MAX;
    default: return false;
    }
}

/* Reads a scalar, or the header of an aggregate, whose elements it adds to *left. */
static int read_item(struct strict_frame *frame, struct reader *r, int64_t *left)
{
    char type = (char)read_u8(r);
    struct bytes text = {0};
    int err = r->failed ? Q_EAGAIN : read_line(r, &text);
    if (err != Q_OK) {
        return err;
    }
    int64_t number = 0;
    const bool is_nested = buf_size(&frame->line) > 0;
    if (!is_header(type, text, &number) || (type == '>' && is_nested)) {
        return Q_EPROTO;
    }
    frame->needs_resp3 |= strchr("_%>", type) != NULL;
    if ((type == '$' || type == '*') && number == -1) {
        frame->needs_resp2 = true;
        type = '_';
        text.size = 0;
    } else if (type == '$') {
        err = read_terminated(r, (size_t)number, &text);
    } else if (strchr("*%>", type) != NULL) {
        *left += type == '%' ? 2 * number : number;
    }
    buf_append_format(&frame->line, "%s%c", is_nested ? " " : "", type);
    buf_append(&frame->line, text);
    return err;
}

int strict_frame_read(struct strict_frame *frame, struct bytes in)
{
    struct reader r = reader_of(in);
    buf_clear(&frame->line);
    frame->needs_resp2 = false;
    frame->needs_resp3 = false;
    int err = Q_OK;
    for (int64_t left = 1; left > 0 && err == Q_OK; left--) {
        err = read_item(frame, &r, &left);
    }
    buf_append_uint(&frame->line, 0, 1);
    frame->text = (const char *)buf_bytes(&frame->line).data;
    frame->size = in.size - reader_left(&r);
    return err;
}

bool strict_frame_take(const char **text, const char *pattern, uint32_t *out_number)
{
    const char *at = *text;
    uint32_t number = 0;
    for (; *pattern != '\0'; pattern++) {
        const size_t size = *pattern == '#' ? strspn(at, "0123456789") : *at == *pattern;
        if (size == 0 || size > DIGITS_MAX) {
            return false;
        }
        for (size_t i = 0; *pattern == '#' && i < size; i++) {
            number = 10 * number + (uint32_t)(at[i] - '0');
        }
        at += size;
    }
    if (out_number != NULL) {
        *out_number = number;
    }
    *text = at;
    return true;
}

bool strict_frame_is(const char *text, const char *pattern, uint32_t *out_number)
{
    return strict_frame_take(&text, pattern, out_number) && *text == '\0';
}

bool strict_frame_begins(const char *text, const char *pattern)
{
    return strict_frame_take(&text, pattern, NULL);
}
