/* LCS: the longest common subsequence of two strings.
 *
 * The usual table of lengths is kept as one bit for each cell, and computed 64 cells at a time
 * (Hyyro, "Bit-parallel LCS-length computation revisited", 2004).
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/parse.h"
#include "db/types/string/string_value.h"
#include "db/types/work.h"

/* Limit on (size of the first string + 256) x (size of the second + 64). This is a table of 16
 * MiB. */
#define LCS_MATRIX_MAX ((size_t)128 * 1024 * 1024)
#define BYTE_VALUES    256

struct lcs_options {
    int64_t match_size_min;
    bool wants_length;
    bool wants_matches;
    bool wants_match_sizes;
};

struct matrix {
    struct bytes a;
    struct bytes b;
    size_t width; /* Words in a row. */
    /* Owned. Bit j of row i is clear when the LCS of a[0, i) and b[0, j] is longer than the LCS of
     * a[0, i) and b[0, j). */
    uint64_t *rows;
};

static bool parse_options(const struct request *request,
                          struct lcs_options *options,
                          struct buf *error)
{
    for (size_t i = 2; i < request->arg_count; i++) {
        const struct bytes word = request->args[i];
        if (bytes_equal_word(word, "IDX")) {
            options->wants_matches = true;
        } else if (bytes_equal_word(word, "LEN")) {
            options->wants_length = true;
        } else if (bytes_equal_word(word, "WITHMATCHLEN")) {
            options->wants_match_sizes = true;
        } else if (!bytes_equal_word(word, "MINMATCHLEN") || i + 1 == request->arg_count) {
            return parse_syntax_error(error);
        } else if (!parse_integer(request->args[++i], &options->match_size_min, error)) {
            return false;
        }
    }
    return !options->wants_length || !options->wants_matches ||
           parse_refuse(error, "If you want both the length and indexes, please just use IDX.");
}

static void matrix_fill(struct matrix *matrix)
{
    const size_t width = matrix->b.size / 64 + 1;
    uint64_t *places = heap_alloc(BYTE_VALUES * width * sizeof *places);
    for (size_t j = 0; j < matrix->b.size; j++) {
        places[matrix->b.data[j] * width + j / 64] |= UINT64_C(1) << (j % 64);
    }
    matrix->width = width;
    matrix->rows = heap_alloc_raw((matrix->a.size + 1) * width * sizeof *matrix->rows);
    memset(matrix->rows, 0xff, width * sizeof *matrix->rows);
    for (size_t i = 0; i < matrix->a.size; i++) {
        const uint64_t *equal = places + matrix->a.data[i] * width;
        uint64_t *row = matrix->rows + i * width;
        uint64_t carry = 0;
        for (size_t k = 0; k < width; k++) {
            const uint64_t partial = row[k] + (row[k] & equal[k]);
            const uint64_t sum = partial + carry;
            carry = partial < row[k] || sum < partial;
            row[width + k] = sum | (row[k] & ~equal[k]);
        }
    }
    heap_free(places);
}

/* A run of equal bytes that belongs to the subsequence. */
struct match {
    size_t a_at;
    size_t b_at;
    size_t size;
};

/* Steps from one match to the previous one. Start with `match` at the ends of both strings. Among
 * several subsequences of equal length, this finds the same one as Redis. */
static bool match_previous(const struct matrix *matrix, struct match *match)
{
    size_t i = match->a_at;
    size_t j = match->b_at;
    while (i > 0 && j > 0 && matrix->a.data[i - 1] != matrix->b.data[j - 1]) {
        if ((matrix->rows[i * matrix->width + (j - 1) / 64] >> ((j - 1) % 64) & 1) == 0) {
            i--;
        } else {
            j--;
        }
    }
    size_t size = 0;
    while (size < i && size < j && matrix->a.data[i - size - 1] == matrix->b.data[j - size - 1]) {
        size++;
    }
    *match = (struct match){.a_at = i - size, .b_at = j - size, .size = size};
    return size > 0;
}

static void reply_range(struct buf *reply, size_t at, size_t size)
{
    reply_array(reply, 2);
    reply_integer(reply, (int64_t)at);
    reply_integer(reply, (int64_t)(at + size - 1));
}

static void reply_matches(const struct matrix *matrix,
                          const struct lcs_options *options,
                          struct buf *reply)
{
    struct buf matches = {0};
    size_t count = 0;
    size_t length = 0;
    struct match match = {.a_at = matrix->a.size, .b_at = matrix->b.size};
    while (match_previous(matrix, &match)) {
        length += match.size;
        if ((int64_t)match.size < options->match_size_min) {
            continue;
        }
        count++;
        reply_array(&matches, options->wants_match_sizes ? 3 : 2);
        reply_range(&matches, match.a_at, match.size);
        reply_range(&matches, match.b_at, match.size);
        if (options->wants_match_sizes) {
            reply_integer(&matches, (int64_t)match.size);
        }
    }
    reply_write(reply, (struct reply_item){.kind = REPLY_MAP, .integer = 2});
    reply_bulk(reply, bytes_of_text("matches"));
    reply_array(reply, count);
    buf_append(reply, buf_bytes(&matches));
    reply_bulk(reply, bytes_of_text("len"));
    reply_integer(reply, (int64_t)length);
    buf_deinit(&matches);
}

static void reply_subsequence(const struct matrix *matrix, bool is_length_only, struct buf *reply)
{
    uint8_t *text = heap_alloc_raw(matrix->a.size + 1);
    size_t start = matrix->a.size;
    struct match match = {.a_at = matrix->a.size, .b_at = matrix->b.size};
    while (match_previous(matrix, &match)) {
        start -= match.size;
        memcpy(text + start, matrix->a.data + match.a_at, match.size);
    }
    if (is_length_only) {
        reply_integer(reply, (int64_t)(matrix->a.size - start));
    } else {
        reply_bulk(reply, bytes_of(text + start, matrix->a.size - start));
    }
    heap_free(text);
}

static int compare_strings(struct string *a,
                           struct string *b,
                           const struct lcs_options *options,
                           struct buf *reply)
{
    if (a->is_wrong_type || b->is_wrong_type) {
        reply_error(reply, "ERR", "The specified keys must contain string values");
        return Q_OK;
    }
    if ((a->size + BYTE_VALUES) * (b->size + 64) > LCS_MATRIX_MAX) {
        reply_error(reply, "TOOBIG",
                    "the strings are too long for LCS: (%zu + 256) x (%zu + 64) "
                    "exceeds %zu",
                    a->size, b->size, LCS_MATRIX_MAX);
        return Q_OK;
    }
    struct matrix matrix = {0};
    int err = string_view(a, 0, a->size, &matrix.a);
    err = err == Q_OK ? string_view(b, 0, b->size, &matrix.b) : err;
    if (err != Q_OK) {
        return err;
    }
    if (!meter_take(a->machine, (a->size + BYTE_VALUES) * (b->size + 64) / 8)) {
        return Q_ENOMEM;
    }
    matrix_fill(&matrix);
    work_add(a->machine, 0, (a->size + BYTE_VALUES) * matrix.width * sizeof *matrix.rows);
    if (options->wants_matches) {
        reply_matches(&matrix, options, reply);
    } else {
        reply_subsequence(&matrix, options->wants_length, reply);
    }
    heap_free(matrix.rows);
    return Q_OK;
}

int string_common(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct lcs_options options = {0};
    if (!parse_options(request, &options, reply)) {
        return Q_OK;
    }
    struct string a;
    int err = string_open(machine, request->args[0], &a);
    if (err == Q_OK) {
        struct string b;
        err = string_open(machine, request->args[1], &b);
        err = err == Q_OK ? compare_strings(&a, &b, &options, reply) : err;
        string_close(&b);
    }
    string_close(&a);
    return err;
}
