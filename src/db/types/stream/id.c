#include "db/types/stream/id.h"

#include "db/parse.h"

#define TEXT_SIZE_MAX 41 /* Two numbers of 20 digits, and a minus. */

void stream_id_write(struct writer *w, stream_id id)
{
    write_u64_ordered(w, stream_id_ms(id));
    write_u64_ordered(w, (uint64_t)id);
}

stream_id stream_id_read(struct reader *r)
{
    const uint64_t ms = __builtin_bswap64(read_u64(r));
    return stream_id_of(ms, __builtin_bswap64(read_u64(r)));
}

/* Writes the digits backwards from `end`, and returns a pointer to the first digit. */
static uint8_t *print_number(uint64_t number, uint8_t *end)
{
    do {
        *--end = (uint8_t)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    return end;
}

static struct bytes text_of(stream_id id, uint8_t room[TEXT_SIZE_MAX])
{
    uint8_t *start = print_number((uint64_t)id, room + TEXT_SIZE_MAX);
    *--start = '-';
    start = print_number(stream_id_ms(id), start);
    return bytes_of(start, (size_t)(room + TEXT_SIZE_MAX - start));
}

void stream_id_print(stream_id id, struct buf *out)
{
    uint8_t room[TEXT_SIZE_MAX];
    buf_append(out, text_of(id, room));
}

void reply_stream_id(struct buf *reply, stream_id id)
{
    uint8_t room[TEXT_SIZE_MAX];
    reply_bulk(reply, text_of(id, room));
}

/* Parses one half of an id. Unlike other integer arguments, it may have leading zeros. */
static bool read_number(struct bytes text, uint64_t *out_number)
{
    uint64_t number = 0;
    for (size_t i = 0; i < text.size; i++) {
        const uint64_t digit = (uint64_t)text.data[i] - '0';
        if (digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, digit, &number)) {
            return false;
        }
    }
    *out_number = number;
    return text.size > 0;
}

static bool read_id(struct bytes text, uint64_t default_sequence, stream_id *out_id)
{
    const uint8_t *minus = text.size > 0 ? memchr(text.data, '-', text.size) : NULL;
    const size_t ms_size = minus != NULL ? (size_t)(minus - text.data) : text.size;
    uint64_t ms = 0;
    uint64_t sequence = default_sequence;
    if (!read_number(bytes_of(text.data, ms_size), &ms) ||
        (minus != NULL && !read_number(bytes_of(minus + 1, text.size - ms_size - 1), &sequence))) {
        return false;
    }
    *out_id = stream_id_of(ms, sequence);
    return true;
}

static bool read_position(struct bytes text, uint64_t default_sequence, stream_id *out_id)
{
    if (text.size == 1 && (text.data[0] == '-' || text.data[0] == '+')) {
        *out_id = text.data[0] == '-' ? 0 : STREAM_ID_MAX;
        return true;
    }
    return read_id(text, default_sequence, out_id);
}

static bool refuse_id(struct buf *error)
{
    return parse_refuse(error, "Invalid stream ID specified as stream command argument");
}

bool stream_id_from_text(struct bytes text, stream_id *out_id)
{
    return read_id(text, 0, out_id);
}

bool parse_stream_id(struct bytes text, stream_id *out_id, struct buf *error)
{
    return read_id(text, 0, out_id) || refuse_id(error);
}

bool parse_stream_position(struct bytes text, stream_id *out_id, struct buf *error)
{
    return read_position(text, 0, out_id) || refuse_id(error);
}

static bool parse_end(struct bytes text, bool is_last, stream_id *out_id, struct buf *error)
{
    const uint64_t default_sequence = is_last ? UINT64_MAX : 0;
    if (text.size < 2 || text.data[0] != '(') {
        return read_position(text, default_sequence, out_id) || refuse_id(error);
    }
    stream_id id = 0;
    if (!read_id(bytes_of(text.data + 1, text.size - 1), default_sequence, &id)) {
        return refuse_id(error);
    }
    if (id == (is_last ? 0 : STREAM_ID_MAX)) {
        return parse_refuse(error, is_last ? "invalid end ID for the interval"
                                           : "invalid start ID for the interval");
    }
    *out_id = is_last ? id - 1 : id + 1;
    return true;
}

bool check_stream_ids(const struct bytes *ids, size_t count, struct buf *error)
{
    stream_id id = 0;
    for (size_t i = 0; i < count; i++) {
        if (!parse_stream_id(ids[i], &id, error)) {
            return false;
        }
    }
    return true;
}

bool parse_stream_interval(struct bytes first,
                           struct bytes last,
                           struct stream_interval *out_interval,
                           struct buf *error)
{
    return parse_end(first, false, &out_interval->first, error) &&
           parse_end(last, true, &out_interval->last, error);
}
