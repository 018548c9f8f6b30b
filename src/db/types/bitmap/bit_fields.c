/* BITFIELD and BITFIELD_RO, and the bit access that SETBIT and GETBIT share with them. */
#include "db/types/bitmap/bit_fields.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/parse.h"

/* Redis refuses offsets from here on. */
#define BIT_OFFSET_END (INT64_C(1) << 32)
#define SPAN_SIZE_MAX  9 /* Bytes that a field may touch. */

__extension__ typedef __int128 wide_int;
__extension__ typedef unsigned __int128 wide_uint;

/* The bytes that a field touches, as one big-endian number. */
struct span {
    wide_uint bits;
    wide_uint mask; /* The bits of the field. */
    size_t size;
    unsigned shift; /* Position of the field's lowest bit. */
};

bool bits_parse_offset(struct bytes text, unsigned width, uint64_t *out_offset, struct buf *error)
{
    const bool is_index = width > 0 && text.size > 0 && text.data[0] == '#';
    const int64_t unit = is_index ? width : 1;
    int64_t number = 0;
    if (!bytes_to_int64(is_index ? bytes_of(text.data + 1, text.size - 1) : text, &number) ||
        number < 0 || number >= BIT_OFFSET_END || number * unit >= BIT_OFFSET_END) {
        return parse_refuse(error, "bit offset is not an integer or out of range");
    }
    *out_offset = (uint64_t)(number * unit);
    return true;
}

static int read_span(struct string *string, uint64_t offset, unsigned width, struct span *out_span)
{
    const unsigned end = (unsigned)(offset % 8) + width;
    struct span span = {.size = (end + 7) / 8};
    span.shift = (unsigned)span.size * 8 - end;
    span.mask = (((wide_uint)1 << width) - 1) << span.shift;
    struct bytes part = {0};
    const int err = string_view(string, offset / 8, span.size, &part);
    for (size_t i = 0; i < span.size; i++) {
        span.bits = span.bits << 8 | (i < part.size ? part.data[i] : 0U);
    }
    *out_span = span;
    return err;
}

int bits_read(struct string *string, uint64_t offset, unsigned width, uint64_t *out_value)
{
    struct span span;
    const int err = read_span(string, offset, width, &span);
    *out_value = (uint64_t)((span.bits & span.mask) >> span.shift);
    return err;
}

int bits_write(struct string *string, uint64_t offset, unsigned width, uint64_t value)
{
    struct span span;
    const int err = read_span(string, offset, width, &span);
    const wide_uint bits =
        (span.bits & ~span.mask) | (((wide_uint)value << span.shift) & span.mask);
    if (err != Q_OK || (bits == span.bits && offset / 8 + span.size <= string->size)) {
        return err;
    }
    uint8_t bytes[SPAN_SIZE_MAX];
    for (size_t i = 0; i < span.size; i++) {
        bytes[i] = (uint8_t)(bits >> (8 * (span.size - 1 - i)));
    }
    return string_patch(string, offset / 8, bytes_of(bytes, span.size));
}

/* ---- BITFIELD ---- */

enum action {
    ACTION_NONE, /* An OVERFLOW clause. */
    ACTION_GET,
    ACTION_SET,
    ACTION_INCREMENT
};

enum overflow { OVERFLOW_WRAP, OVERFLOW_SATURATE, OVERFLOW_FAIL };

struct clause {
    uint64_t offset;
    int64_t operand;
    enum action action;
    enum overflow overflow; /* Carries over from the clause before. */
    unsigned width;
    bool is_signed;
};

static bool parse_overflow(struct bytes word, struct clause *clause, struct buf *error)
{
    static const char *const names[] = {"WRAP", "SAT", "FAIL"};
    for (enum overflow overflow = OVERFLOW_WRAP; overflow <= OVERFLOW_FAIL; overflow++) {
        if (bytes_equal_word(word, names[overflow])) {
            clause->overflow = overflow;
            return true;
        }
    }
    return parse_refuse(error, "Invalid OVERFLOW type specified");
}

static bool parse_type(struct bytes word, struct clause *clause, struct buf *error)
{
    int64_t width = 0;
    clause->is_signed = word.size > 0 && word.data[0] == 'i';
    if (word.size == 0 || (!clause->is_signed && word.data[0] != 'u') ||
        !bytes_to_int64(bytes_of(word.data + 1, word.size - 1), &width) || width < 1 ||
        width > (clause->is_signed ? 64 : 63)) {
        return parse_refuse(error, "Invalid bitfield type. Use something like i16 u8. Note that "
                                   "u64 is not supported but i64 is.");
    }
    clause->width = (unsigned)width;
    return true;
}

/* Parses the clause at args[*at], and advances *at past it. */
static bool parse_clause(const struct request *request,
                         size_t *at,
                         struct clause *clause,
                         struct buf *error)
{
    const struct bytes *words = request->args + *at;
    const size_t left = request->arg_count - *at;
    if (left >= 2 && bytes_equal_word(words[0], "OVERFLOW")) {
        clause->action = ACTION_NONE;
        *at += 2;
        return parse_overflow(words[1], clause, error);
    }
    if (left >= 3 && bytes_equal_word(words[0], "GET")) {
        clause->action = ACTION_GET;
    } else if (left >= 4 && bytes_equal_word(words[0], "SET")) {
        clause->action = ACTION_SET;
    } else if (left >= 4 && bytes_equal_word(words[0], "INCRBY")) {
        clause->action = ACTION_INCREMENT;
    } else {
        return parse_syntax_error(error);
    }
    *at += clause->action == ACTION_GET ? 3 : 4;
    return parse_type(words[1], clause, error) &&
           bits_parse_offset(words[2], clause->width, &clause->offset, error) &&
           (clause->action == ACTION_GET || parse_integer(words[3], &clause->operand, error));
}

/* Interprets the low bits of `bits` as a number of the clause's type. */
static int64_t number_of(const struct clause *clause, uint64_t bits)
{
    const uint64_t mask = UINT64_MAX >> (64 - clause->width);
    const bool is_negative = clause->is_signed && (bits >> (clause->width - 1) & 1) != 0;
    return (int64_t)(is_negative ? bits | ~mask : bits & mask);
}

/* Brings a result into the field's range. Returns false if it overflows and the clause is to
 * fail. */
static bool fit_into_field(const struct clause *clause, wide_int result, int64_t *out_value)
{
    const wide_int max = ((wide_int)1 << (clause->width - (clause->is_signed ? 1 : 0))) - 1;
    const wide_int min = clause->is_signed ? -max - 1 : 0;
    const wide_int clamped = result > max ? max : result < min ? min : result;
    *out_value =
        number_of(clause, (uint64_t)(clause->overflow == OVERFLOW_WRAP ? result : clamped));
    return clamped == result || clause->overflow != OVERFLOW_FAIL;
}

static int run_clause(struct string *string, const struct clause *clause, struct buf *reply)
{
    uint64_t bits = 0;
    const int err = bits_read(string, clause->offset, clause->width, &bits);
    const int64_t old = number_of(clause, bits);
    if (err != Q_OK || clause->action == ACTION_GET) {
        reply_integer(reply, old);
        return err;
    }
    /* As in Redis, a negative number set into an unsigned field is a very large one. */
    const wide_int result = clause->action == ACTION_INCREMENT ? (wide_int)old + clause->operand
                            : clause->is_signed                ? (wide_int)clause->operand
                                                : (wide_int)(uint64_t)clause->operand;
    int64_t value = 0;
    if (fit_into_field(clause, result, &value)) {
        reply_integer(reply, clause->action == ACTION_SET ? old : value);
    } else {
        reply_nil(reply);
        value = old; /* Writing the old value still extends the string. */
    }
    return bits_write(string, clause->offset, clause->width, (uint64_t)value);
}

struct clauses {
    const struct request *request; /* Already validated. */
    size_t reply_count;
};

static int run_clauses(struct string *string, const void *parsed, struct buf *reply)
{
    const struct clauses *clauses = parsed;
    struct clause clause = {0};
    int err = Q_OK;
    reply_array(reply, clauses->reply_count);
    for (size_t at = 1; at < clauses->request->arg_count && err == Q_OK;) {
        if (parse_clause(clauses->request, &at, &clause, reply) && clause.action != ACTION_NONE) {
            err = run_clause(string, &clause, reply);
        }
    }
    return err;
}

/* Returns the number of different chunks that the clauses write to. The clauses and their offsets
 * must be valid. */
static size_t written_chunk_count(const struct request *request, struct buf *error)
{
    bool *is_written = heap_alloc(BITMAP_SIZE_MAX / CHUNK_SIZE * sizeof *is_written);
    struct clause clause = {0};
    size_t count = 0;
    for (size_t at = 1; at < request->arg_count && parse_clause(request, &at, &clause, error);) {
        const size_t last = (clause.offset + clause.width - 1) / 8 / CHUNK_SIZE;
        for (size_t i = clause.offset / 8 / CHUNK_SIZE; clause.action > ACTION_GET && i <= last;
             i++) {
            count += !is_written[i];
            is_written[i] = true;
        }
    }
    heap_free(is_written);
    return count;
}

int bitmap_fields(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct clauses clauses = {.request = request};
    struct clause clause = {0};
    uint64_t written_end = 0;
    for (size_t at = 1; at < request->arg_count;) {
        if (!parse_clause(request, &at, &clause, reply)) {
            return Q_OK;
        }
        clauses.reply_count += clause.action != ACTION_NONE;
        if (clause.action > ACTION_GET && clause.offset + clause.width > written_end) {
            written_end = clause.offset + clause.width;
        }
    }
    if (written_end > 0 && !op_writes(request->op)) {
        reply_error(reply, "ERR", "BITFIELD_RO only supports the GET subcommand");
        return Q_OK;
    }
    if (!bitmap_size_fits(machine, request, (written_end + 7) / 8, reply)) {
        return Q_OK;
    }
    /* A field touches at most two chunks. */
    if (2 * clauses.reply_count > COMMAND_CHUNKS_MAX &&
        !bitmap_edits_fit(written_chunk_count(request, reply), reply)) {
        return Q_OK;
    }
    return string_run(machine, request->args[0], run_clauses, &clauses, reply);
}
