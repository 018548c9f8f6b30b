/* Commands that treat a string as an array of bits. Bit 0 is the high bit of the first byte. */
#include "base/bit_count.h"
#include "base/err.h"
#include "base/min_max.h"
#include "db/parse.h"
#include "db/types/bitmap/bit_fields.h"
#include "db/types/string/string_value.h"
#include "db/types/work.h"

/* BITCOUNT and BITPOS read this much at a time. */
#define WINDOW_SIZE ((size_t)64 * 1024)

/* ---- GETBIT, SETBIT ---- */

struct bit {
    uint64_t offset;
    bool value;
};

static int get_bit(struct string *string, const void *parsed, struct buf *reply)
{
    const struct bit *bit = parsed;
    uint64_t value = 0;
    const int err = bits_read(string, bit->offset, 1, &value);
    reply_integer(reply, (int64_t)value);
    return err;
}

int bitmap_get(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct bit bit = {0};
    if (!bits_parse_offset(request->args[1], 0, &bit.offset, reply)) {
        return Q_OK;
    }
    return string_run(machine, request->args[0], get_bit, &bit, reply);
}

static int set_bit(struct string *string, const void *parsed, struct buf *reply)
{
    const struct bit *bit = parsed;
    const int err = get_bit(string, bit, reply);
    return err == Q_OK ? bits_write(string, bit->offset, 1, bit->value) : err;
}

int bitmap_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct bit bit = {0};
    int64_t value = 0;
    if (!bits_parse_offset(request->args[1], 0, &bit.offset, reply)) {
        return Q_OK;
    }
    if (!bytes_to_int64(request->args[2], &value) || value < 0 || value > 1) {
        reply_error(reply, "ERR", "bit is not an integer or out of range");
        return Q_OK;
    }
    bit.value = value == 1;
    if (!bitmap_size_fits(machine, request, bit.offset / 8 + 1, reply)) {
        return Q_OK;
    }
    return string_run(machine, request->args[0], set_bit, &bit, reply);
}

/* ---- BITCOUNT, BITPOS ---- */

/* Both ends are included, and count from the end when negative. */
struct bit_query {
    int64_t start;
    int64_t end;
    bool has_end;
    bool is_in_bits;
    bool wanted; /* BITPOS: the bit value to find. */
};

/* [start [end [BYTE | BIT]]] */
static bool parse_range(const struct bytes *words,
                        size_t count,
                        struct bit_query *query,
                        struct buf *error)
{
    query->end = -1;
    query->has_end = count >= 2;
    if (count > 3) {
        return parse_syntax_error(error);
    }
    if ((count >= 1 && !parse_integer(words[0], &query->start, error)) ||
        (count >= 2 && !parse_integer(words[1], &query->end, error))) {
        return false;
    }
    query->is_in_bits = count == 3 && bytes_equal_word(words[2], "BIT");
    return count < 3 || query->is_in_bits || bytes_equal_word(words[2], "BYTE") ||
           parse_syntax_error(error);
}

/* The bits [from, end) of a string. */
struct bit_range {
    size_t from;
    size_t end;
};

static struct bit_range resolve_range(const struct bit_query *query, size_t size)
{
    const int64_t total = (int64_t)size * (query->is_in_bits ? 8 : 1);
    int64_t start = query->start < 0 ? query->start + total : query->start;
    int64_t end = query->end < 0 ? query->end + total : query->end;
    start = start < 0 ? 0 : start;
    end = end < 0 ? 0 : end;
    end = end >= total ? total - 1 : end;
    const size_t unit = query->is_in_bits ? 1 : 8;
    return start > end ? (struct bit_range){0}
                       : (struct bit_range){(size_t)start * unit, (size_t)(end + 1) * unit};
}

/* Returns which bits of the byte at `offset` are in the range, which must overlap it. */
static uint8_t byte_mask(struct bit_range range, size_t offset)
{
    const size_t first = offset * 8;
    const unsigned head = range.from > first ? 0xffU >> (range.from - first) : 0xffU;
    return (uint8_t)(range.end - first < 8 ? head & ~(0xffU >> (range.end - first)) : head);
}

/* Counts the set bits of a piece that are in the range. Only its end bytes may have others. */
static uint64_t count_in_piece(struct string_piece piece, struct bit_range range)
{
    const size_t last = piece.bytes.size - 1;
    const uint8_t outside[2] = {
        (uint8_t)(piece.bytes.data[0] & ~byte_mask(range, piece.offset)),
        last > 0 ? (uint8_t)(piece.bytes.data[last] & ~byte_mask(range, piece.offset + last)) : 0};
    const bool is_inside = (outside[0] | outside[1]) == 0;
    return bit_count(piece.bytes) - (is_inside ? 0 : bit_count(bytes_of(outside, sizeof outside)));
}

/* Returns the first bit of a piece that is in the range and differs from the bits of `skipped`; -1
 * if there is none. */
static int64_t find_in_piece(struct string_piece piece, struct bit_range range, uint8_t skipped)
{
    for (size_t at = 0; at < piece.bytes.size; at++) {
        at += bit_run_size(bytes_part(piece.bytes, at, SIZE_MAX), skipped);
        const unsigned hits = at < piece.bytes.size ? (piece.bytes.data[at] ^ skipped) &
                                                          byte_mask(range, piece.offset + at)
                                                    : 0U;
        if (hits != 0) {
            return (int64_t)((piece.offset + at) * 8) + __builtin_clz(hits) - 24;
        }
    }
    return -1;
}

struct bit_search {
    bool is_inverted;  /* Looks for zeros. */
    bool stops_at_one; /* Only `first` is wanted. */
    int64_t count;
    int64_t first; /* -1 = none. */
};

/* Finds the next bytes to search in [offset, end). The unstored parts of a large bitmap are
 * skipped. Those of other strings are not, because the work counted for them decides the results of
 * log entries that were already written. */
static int next_window(struct string *string,
                       size_t offset,
                       size_t end,
                       struct string_piece *out_window)
{
    if (!is_large_bitmap(string->size)) {
        out_window->offset = offset;
        return string_view(string, offset, min_u64(end - offset, WINDOW_SIZE), &out_window->bytes);
    }
    const int err = string_next_piece(string, offset, out_window);
    out_window->offset = min_u64(out_window->offset, end);
    out_window->bytes = bytes_part(out_window->bytes, 0, end - out_window->offset);
    return err;
}

static int search_bit(struct string *string, struct bit_range range, struct bit_search *found)
{
    const size_t end = (range.end + 7) / 8;
    for (size_t offset = range.from / 8; offset < end && found->first < 0;) {
        struct string_piece piece;
        const int err = next_window(string, offset, end, &piece);
        if (err != Q_OK) {
            return err;
        }
        if (piece.offset > offset && found->is_inverted) {
            found->first = (int64_t)max_u64(range.from, offset * 8);
            return Q_OK;
        }
        offset = piece.offset + piece.bytes.size;
        work_add(string->machine, 0, piece.bytes.size);
        if (found->stops_at_one) {
            found->first = find_in_piece(piece, range, found->is_inverted ? UINT8_MAX : 0);
        } else if (piece.bytes.size > 0) {
            found->count += (int64_t)count_in_piece(piece, range);
        }
    }
    return Q_OK;
}

static int count_bits(struct string *string, const void *parsed, struct buf *reply)
{
    const struct bit_query *query = parsed;
    struct bit_search found = {.first = -1};
    /* As in GETRANGE, crossed negative ends are empty even where clamping would make them meet. */
    const bool is_crossed = query->start < 0 && query->start > query->end;
    const int err =
        is_crossed ? Q_OK : search_bit(string, resolve_range(query, string->size), &found);
    reply_integer(reply, found.count);
    return err;
}

int bitmap_count(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct bit_query query = {0};
    const bool is_good =
        request->arg_count == 2
            ? parse_syntax_error(reply)
            : parse_range(request->args + 1, request->arg_count - 1, &query, reply);
    return is_good ? string_run(machine, request->args[0], count_bits, &query, reply) : Q_OK;
}

static int find_bit(struct string *string, const void *parsed, struct buf *reply)
{
    const struct bit_query *query = parsed;
    if (!string->value.exists) {
        reply_integer(reply, query->wanted ? -1 : 0);
        return Q_OK;
    }
    const struct bit_range range = resolve_range(query, string->size);
    struct bit_search found = {.is_inverted = !query->wanted, .stops_at_one = true, .first = -1};
    const int err = search_bit(string, range, &found);
    /* Without an end, the string counts as followed by zeros. */
    const bool is_behind = found.first < 0 && !query->wanted && !query->has_end && range.end > 0;
    reply_integer(reply, is_behind ? (int64_t)range.end : found.first);
    return err;
}

int bitmap_position(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t wanted = 0;
    if (!parse_integer(request->args[1], &wanted, reply)) {
        return Q_OK;
    }
    struct bit_query query = {.wanted = wanted == 1};
    const bool is_good =
        wanted < 0 || wanted > 1
            ? parse_refuse(reply, "The bit argument must be 1 or 0.")
            : parse_range(request->args + 2, request->arg_count - 2, &query, reply);
    return is_good ? string_run(machine, request->args[0], find_bit, &query, reply) : Q_OK;
}
