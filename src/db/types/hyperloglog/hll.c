#include "db/types/hyperloglog/hll.h"

#include "base/cursor.h"

#define INDEX_BITS 14
#define RANK_MAX   (64 - INDEX_BITS + 1)
#define RANK_MASK  63U

#define ENCODING_AT     4
#define ENCODING_DENSE  0
#define ENCODING_SPARSE 1
#define COUNT_AT        8
#define COUNT_STALE     (UINT64_C(1) << 63)

/* Sparse runs: 00nnnnnn and 01nnnnnn nnnnnnnn are n + 1 zeros, 1vvvvvnn is n + 1 times v + 1. */
#define RUN_LONG_ZEROS  0x40U
#define RUN_VALUE       0x80U
#define SHORT_ZEROS_MAX 64
#define VALUES_MAX      4
#define SPARSE_RANK_MAX 32

static const char magic[] = "HYLL";

/* MurmurHash64A (Austin Appleby, public domain) with the seed that the format prescribes. */
static uint64_t hash_element(struct bytes element)
{
    const uint64_t factor = UINT64_C(0xc6a4a7935bd1e995);
    uint64_t hash = UINT64_C(0xadc83b19) ^ (element.size * factor);
    struct reader r = reader_of(element);
    while (reader_left(&r) >= 8) {
        const uint64_t word = read_u64(&r) * factor;
        hash = (hash ^ ((word ^ word >> 47) * factor)) * factor;
    }
    if (reader_left(&r) > 0) {
        hash = (hash ^ read_uint(&r, reader_left(&r))) * factor;
    }
    hash = (hash ^ hash >> 47) * factor;
    return hash ^ hash >> 47;
}

struct hll_update hll_update_of(struct bytes element)
{
    const uint64_t hash = hash_element(element);
    const uint64_t rest = hash >> INDEX_BITS | UINT64_C(1) << (RANK_MAX - 1);
    return (struct hll_update){.index = (uint16_t)(hash % HLL_REGISTERS),
                               .rank = (uint8_t)(__builtin_ctzll(rest) + 1)};
}

bool hll_has_header(struct bytes stored)
{
    return stored.size >= HLL_HEADER_SIZE && memcmp(stored.data, magic, ENCODING_AT) == 0 &&
           (stored.data[ENCODING_AT] == ENCODING_SPARSE ||
            (hll_is_dense(stored) && stored.size == HLL_DENSE_SIZE));
}

bool hll_is_dense(struct bytes stored)
{
    return stored.data[ENCODING_AT] == ENCODING_DENSE;
}

/* Three bytes hold four registers, the first in the lowest bits. */
static uint32_t dense_group(struct bytes stored, size_t group)
{
    const uint8_t *at = stored.data + HLL_HEADER_SIZE + 3 * group;
    return (uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16;
}

/* Returns eight registers from an `index` that is a multiple of eight. To stay within the sketch,
 * the 8-byte load starts two bytes before them. */
static inline uint64_t dense_eight(struct bytes stored, size_t index)
{
    uint64_t word = 0;
    memcpy(&word, stored.data + HLL_HEADER_SIZE + index / 8 * 6 - 2, sizeof word);
    return word >> 16;
}

struct bytes hll_dense_part(struct bytes stored, size_t index)
{
    return bytes_of(stored.data + HLL_HEADER_SIZE + index / 4 * 3, 3);
}

uint8_t hll_dense_register(struct bytes stored, size_t index)
{
    return (uint8_t)(dense_group(stored, index / 4) >> (index % 4 * 6) & RANK_MASK);
}

void hll_dense_set(uint8_t *stored, struct hll_update update)
{
    const size_t group = update.index / 4;
    const unsigned shift = update.index % 4 * 6U;
    const uint32_t others =
        dense_group(bytes_of(stored, HLL_DENSE_SIZE), group) & ~(RANK_MASK << shift);
    struct writer w = writer_of(stored + HLL_HEADER_SIZE + 3 * group, 3);
    write_uint(&w, others | (uint32_t)update.rank << shift, 3);
    w = writer_of(stored + COUNT_AT, sizeof(uint64_t));
    write_u64(&w, COUNT_STALE);
}

bool hll_cached_count(struct bytes stored, int64_t *out_count)
{
    uint64_t count = 0;
    memcpy(&count, stored.data + COUNT_AT, sizeof count);
    *out_count = (int64_t)(count & ~COUNT_STALE);
    return (count & COUNT_STALE) == 0;
}

static void raise_register(struct hll *hll, size_t index, uint32_t rank)
{
    hll->registers[index] = (uint8_t)(rank > hll->registers[index] ? rank : hll->registers[index]);
}

struct run {
    size_t length;
    uint8_t rank;
};

static inline struct run read_run(struct reader *r)
{
    const uint32_t code = read_u8(r);
    if ((code & RUN_VALUE) != 0) {
        return (struct run){(code & 3) + 1, (uint8_t)((code >> 2 & 0x1f) + 1)};
    }
    const size_t high = code & 0x3f;
    return (struct run){((code & RUN_LONG_ZEROS) != 0 ? high << 8 | read_u8(r) : high) + 1, 0};
}

typedef uint8_t sixteen_bytes __attribute__((vector_size(16)));
typedef uint64_t two_words __attribute__((vector_size(16)));

/* The sum of sixteen bytes that are at most 127. */
static inline size_t sum_of(sixteen_bytes bytes)
{
    const uint64_t pairs = UINT64_C(0x0001000100010001);
    const uint64_t both = ((two_words)bytes)[0] + ((two_words)bytes)[1];
    return ((both & pairs * 0xff) + (both >> 8 & pairs * 0xff)) * pairs >> 48;
}

/* Skips the runs that begin in the next 16 bytes, and returns how many registers they cover. The
 * byte after those 16 must be readable. */
static inline size_t pass_sixteen(const uint8_t **at)
{
    sixteen_bytes codes;
    sixteen_bytes next;
    memcpy(&codes, *at, sizeof codes);
    memcpy(&next, *at + 1, sizeof next);
    const sixteen_bytes look_long = (sixteen_bytes)((codes & 0xc0) == RUN_LONG_ZEROS);
    /* The second byte of a long run may look like a first byte. Each iteration classifies at least
     * one more byte. */
    sixteen_bytes are_long = look_long;
    sixteen_bytes are_second;
    two_words changed;
    do {
        const two_words words = (two_words)are_long;
        are_second = (sixteen_bytes)(words << 8 | (two_words){0, words[0]} >> 56);
        changed = (two_words)(are_long ^ (look_long & ~are_second));
        are_long = look_long & ~are_second;
    } while ((changed[0] | changed[1]) != 0);
    const sixteen_bytes are_values = (sixteen_bytes)(codes >= RUN_VALUE);
    const sixteen_bytes lengths = (codes & (0x3f ^ (are_values & 0x3c)) & ~are_long) + 1;
    const sixteen_bytes low = (lengths & ~are_second) + (next & are_long & 0x3f);
    *at += sizeof codes + (are_long[15] & 1U);
    return sum_of(low) + 64 * sum_of((next & are_long) >> 6) +
           256 * sum_of(codes & are_long & 0x3f);
}

/* Skips the whole runs that end at `limit` or before. They begin at register `index`; returns the
 * register after them. */
static size_t skip_runs(struct reader *r, size_t index, size_t limit)
{
    for (const uint8_t *at = r->at; (size_t)(r->end - at) > sizeof(sixteen_bytes); r->at = at) {
        const size_t length = pass_sixteen(&at);
        if (index + length > limit) {
            break;
        }
        index += length;
    }
    for (struct reader ahead = *r;; r->at = ahead.at) {
        const size_t length = read_run(&ahead).length;
        if (ahead.failed || index + length > limit) {
            return index;
        }
        index += length;
    }
}

/* Whether the remaining runs, from register `index` on, end with the last register. */
static bool ends_well(struct reader *r, size_t index)
{
    return skip_runs(r, index, HLL_REGISTERS) == HLL_REGISTERS && reader_is_done(r);
}

static bool merge_sparse(struct hll *hll, struct bytes stored)
{
    struct reader r = reader_of(stored);
    (void)read_bytes(&r, HLL_HEADER_SIZE);
    size_t index = 0;
    while (reader_left(&r) > 0) {
        const struct run run = read_run(&r);
        if (r.failed || run.length > HLL_REGISTERS - index) {
            return false;
        }
        for (size_t i = 0; run.rank > 0 && i < run.length; i++) {
            raise_register(hll, index + i, run.rank);
        }
        index += run.length;
    }
    return index == HLL_REGISTERS;
}

bool hll_merge(struct hll *hll, struct bytes stored)
{
    if (!hll_is_dense(stored)) {
        return merge_sparse(hll, stored);
    }
    for (size_t index = 0; index < HLL_REGISTERS; index += sizeof(sixteen_bytes)) {
        /* Spreads the registers from six bits to eight. */
        two_words bits = {dense_eight(stored, index), dense_eight(stored, index + 8)};
        bits = (bits & 0xffffff) | (bits >> 24) << 32;
        bits = (bits & 0x00000fff00000fff) | (bits & 0x00fff00000fff000) << 4;
        bits = (bits & 0x003f003f003f003f) | (bits & 0x0fc00fc00fc00fc0) << 2;
        sixteen_bytes ranks;
        memcpy(&ranks, hll->registers + index, sizeof ranks);
        ranks ^= (ranks ^ (sixteen_bytes)bits) & (sixteen_bytes)((sixteen_bytes)bits >= ranks);
        memcpy(hll->registers + index, &ranks, sizeof ranks);
    }
    hll->is_dense = true;
    return true;
}

static void write_header(struct writer *w, uint8_t encoding)
{
    write_bytes(w, bytes_of_text(magic));
    write_u32(w, encoding);
    write_u64(w, COUNT_STALE);
}

/* Returns how many registers from `index` on are equal, up to what one run can encode. */
static size_t run_at(const struct hll *hll, size_t index)
{
    static const uint8_t zeros[8] = {0};
    const uint8_t *at = hll->registers + index;
    const size_t left = HLL_REGISTERS - index;
    const size_t most = *at == 0 || left < VALUES_MAX ? left : VALUES_MAX;
    size_t run = 1;
    while (run + sizeof zeros <= most && memcmp(at + run, zeros, sizeof zeros) == 0) {
        run += sizeof zeros;
    }
    while (run < most && at[run] == *at) {
        run++;
    }
    return run;
}

/* Fails `w` when the run has no sparse form that fits. */
static inline void write_run(struct writer *w, struct run run)
{
    w->failed |= run.rank > SPARSE_RANK_MAX;
    if (run.rank == 0 && run.length > 0) {
        if (run.length > SHORT_ZEROS_MAX) {
            write_u8(w, (uint8_t)(RUN_LONG_ZEROS | (run.length - 1) >> 8));
        }
        write_u8(w, (uint8_t)(run.length - 1));
        return;
    }
    while (run.length > 0) {
        const size_t part = run.length < VALUES_MAX ? run.length : VALUES_MAX;
        write_u8(w, (uint8_t)(RUN_VALUE | (run.rank - 1U) << 2 | (part - 1)));
        run.length -= part;
    }
}

static void write_sparse(const struct hll *hll, struct writer *w)
{
    write_header(w, ENCODING_SPARSE);
    for (size_t index = 0; index < HLL_REGISTERS && !w->failed;) {
        const struct run run = {run_at(hll, index), hll->registers[index]};
        write_run(w, run);
        index += run.length;
    }
}

/* Joins `run` to the pending run if they have the same rank; else writes the pending run, and makes
 * `run` pending. */
static void join_run(struct writer *w, struct run *pending, struct run run)
{
    if (run.length == 0 || run.rank == pending->rank) {
        pending->length += run.length;
    } else {
        write_run(w, *pending);
        *pending = run;
    }
}

enum hll_edit hll_sparse_raise(struct buf *stored, struct hll_update update)
{
    const struct bytes all = buf_bytes(stored);
    struct reader r = reader_of(bytes_of(all.data + HLL_HEADER_SIZE, all.size - HLL_HEADER_SIZE));
    size_t index = skip_runs(&r, 0, update.index > 0 ? update.index - 1U : 0);
    const size_t from = (size_t)(r.at - all.data);
    uint8_t codes[16]; /* For the runs of the register and of its two neighbours. */
    struct writer w = writer_of(codes, sizeof codes);
    struct run pending = {0};
    bool is_raised = false;
    while (index <= update.index + 1U && reader_left(&r) > 0 && !r.failed) {
        struct run run = read_run(&r);
        const size_t before = update.index - index;
        index += run.length;
        if (before < run.length && run.rank < update.rank) {
            join_run(&w, &pending, (struct run){before, run.rank});
            join_run(&w, &pending, (struct run){1, update.rank});
            run.length -= before + 1;
            is_raised = true;
        }
        join_run(&w, &pending, run);
    }
    write_run(&w, pending);
    const size_t rest = reader_left(&r);
    const size_t size = from + writer_size(&w) + rest;
    if (!ends_well(&r, index) || w.failed || size > HLL_SPARSE_SIZE_MAX) {
        return HLL_FAILED;
    }
    if (!is_raised) {
        return HLL_UNCHANGED;
    }
    buf_append(stored, bytes_of(codes, writer_size(&w))); /* Only to make room. */
    uint8_t *data = stored->data + stored->start;
    memmove(data + size - rest, data + all.size - rest, rest);
    memcpy(data + from, codes, writer_size(&w));
    buf_chop_to(stored, size);
    w = writer_of(data, HLL_HEADER_SIZE);
    write_header(&w, ENCODING_SPARSE);
    return HLL_CHANGED;
}

static void write_dense(const struct hll *hll, struct writer *w)
{
    write_header(w, ENCODING_DENSE);
    for (const uint8_t *at = hll->registers; at < hll->registers + HLL_REGISTERS; at += 4) {
        write_uint(w, (uint32_t)(at[0] | at[1] << 6 | at[2] << 12 | at[3] << 18), 3);
    }
}

void hll_encode(const struct hll *hll, struct buf *out)
{
    uint8_t *room = buf_reserve(out, HLL_DENSE_SIZE);
    struct writer w = writer_of(room, HLL_SPARSE_SIZE_MAX);
    if (!hll->is_dense) {
        write_sparse(hll, &w);
    }
    if (hll->is_dense || w.failed) {
        w = writer_of(room, HLL_DENSE_SIZE);
        write_dense(hll, &w);
    }
    buf_added(out, writer_size(&w));
}

/* ---- The improved estimator of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog
 * sketches" (2017). It uses the four basic operations only, whose results IEEE 754 fixes. ---- */

/* Newton's method from above; 0 < x <= 1. */
static double square_root(double x)
{
    double root = 1;
    double next = (1 + x) / 2;
    while (next < root) {
        root = next;
        next = (root + x / root) / 2;
    }
    return root;
}

/* The correction for empty registers, whose share is x < 1. */
static double sigma(double x)
{
    double sum = x;
    double before = -1;
    double weight = 1;
    while (sum > before) {
        before = sum;
        x *= x;
        sum += x * weight;
        weight += weight;
    }
    return sum;
}

/* The correction for saturated registers, whose share is 1 - x. */
static double tau(double x)
{
    double sum = 1 - x;
    double before = 2;
    double weight = 1;
    while (x > 0 && sum < before) {
        before = sum;
        x = square_root(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    }
    return x > 0 ? sum / 3 : 0;
}

static int64_t estimate_of(const uint32_t histogram[RANK_MASK + 1])
{
    const double alpha = 0.721347520444481703680; /* 1 / (2 ln 2) */
    const double m = HLL_REGISTERS;
    if (histogram[0] == HLL_REGISTERS) {
        return 0;
    }
    double sum = m * tau((m - histogram[RANK_MAX]) / m);
    for (size_t rank = RANK_MAX - 1; rank >= 1; rank--) {
        sum = (sum + histogram[rank]) / 2;
    }
    sum += m * sigma(histogram[0] / m);
    const double estimate = sum > 0 ? alpha * m * m / sum : 0x1p63;
    if (estimate >= 0x1p63) {
        return INT64_MAX;
    }
    const int64_t whole = (int64_t)estimate;
    return whole + (estimate - (double)whole >= 0.5 ? 1 : 0);
}

int64_t hll_count(const struct hll *hll)
{
    uint32_t histogram[UINT8_MAX + 1] = {0};
#pragma GCC unroll 16
    for (size_t i = 0; i < HLL_REGISTERS; i++) {
        histogram[hll->registers[i]]++;
    }
    return estimate_of(histogram);
}

bool hll_count_stored(struct bytes stored, int64_t *out_count)
{
    uint32_t histogram[RANK_MASK + 1] = {0};
    struct reader r = reader_of(stored);
    (void)read_bytes(&r, hll_is_dense(stored) ? stored.size : HLL_HEADER_SIZE);
    size_t index = 0;
    for (const size_t end = hll_is_dense(stored) ? HLL_REGISTERS : 0; index < end; index += 8) {
        const uint64_t bits = dense_eight(stored, index);
#pragma GCC unroll 8
        for (size_t i = 0; i < 8; i++) {
            histogram[bits >> 6 * i & RANK_MASK]++;
        }
    }
    while (reader_left(&r) > 0 && !r.failed) {
        const struct run run = read_run(&r);
        histogram[run.rank] += (uint32_t)run.length;
        index += run.length;
    }
    if (r.failed || index != HLL_REGISTERS) {
        return false;
    }
    *out_count = estimate_of(histogram);
    return true;
}
