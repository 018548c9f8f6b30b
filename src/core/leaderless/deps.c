#include "core/leaderless/deps.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/varint.h"
#include "core/hlc/hlc.h"

#define FORMAT_PACKED 2
#define PREFIX_SIZE   3  /* The format and the size. */
#define FIXED_SIZE    15 /* All fields before the varints. */
#define COUNTER_MAX   ((UINT64_C(1) << HLC_COUNTER_BITS) - 1)
#define TIME_SIZE     ((size_t)8)

_Static_assert(DEPS_SIZE_MAX >= TOKEN_SIZE_MAX, "the room holds either form");
_Static_assert(HLC_COUNTER_BITS == 16, "the scale has four bits for the size of a counter");
_Static_assert(ORIGIN_RAFT == 0, "the origin before the first entry");

/* How one token stores the times of leaderless shards. */
struct scale {
    uint64_t seen_ms;
    unsigned counter_bits;
    size_t width;
};

/* What the fixed fields say about a token's entries. Numbers are joined by OR. */
struct summary {
    bool has_raft;
    uint64_t ages_ms;
    uint64_t counters;
};

static inline void summarize(struct summary *summary, hlc_time seen, struct dot dot)
{
    if (dot.origin == ORIGIN_RAFT) {
        summary->has_raft = true;
        return;
    }
    Q_CHECK(dot.hlc <= seen);
    summary->ages_ms |= hlc_to_ms(seen) - hlc_to_ms(dot.hlc);
    summary->counters |= dot.hlc & COUNTER_MAX;
}

static struct summary summary_of(const struct token *token)
{
    struct summary summary = {0};
    for (size_t i = 0; i < token->exact_count; i++) {
        summarize(&summary, token->seen, token->exact[i].dot);
    }
    for (size_t i = 0; i < token->others_count; i++) {
        summarize(&summary, token->seen, token->others[i]);
    }
    return summary;
}

static unsigned bits_of(uint64_t number)
{
    return 64 - (unsigned)__builtin_clzll(number | 1);
}

/* Stores 8 bytes whatever the width, for which DEPS_SIZE_MAX has room. */
static inline uint8_t *put_time(uint8_t *at, struct scale scale, struct dot dot)
{
    struct writer w = writer_of(at, TIME_SIZE);
    if (dot.origin == ORIGIN_RAFT) {
        write_u64(&w, dot.hlc);
        return at + TIME_SIZE;
    }
    const uint64_t age_ms = scale.seen_ms - hlc_to_ms(dot.hlc);
    write_u64(&w, age_ms << scale.counter_bits | (dot.hlc & COUNTER_MAX));
    return at + scale.width;
}

/* As read_uint, whose load of a variable size is much slower. */
static inline uint64_t read_width(struct reader *r, size_t width)
{
    if (reader_left(r) < TIME_SIZE) {
        uint64_t number = 0;
        for (size_t i = 0; i < width; i++) {
            number |= (uint64_t)read_u8(r) << 8 * i;
        }
        return number;
    }
    struct reader ahead = *r;
    (void)read_bytes(r, width);
    return read_u64(&ahead) & UINT64_MAX >> 8 * (TIME_SIZE - width);
}

static inline struct dot read_dot(struct reader *r, struct scale scale, origin_id origin)
{
    if (origin == ORIGIN_RAFT) {
        return (struct dot){read_u64(r), origin};
    }
    const uint64_t number = read_width(r, scale.width);
    const uint64_t age_ms = number >> scale.counter_bits;
    const uint64_t counter = number - (age_ms << scale.counter_bits);
    r->failed |= age_ms > scale.seen_ms;
    return (struct dot){(scale.seen_ms - age_ms) << HLC_COUNTER_BITS | counter, origin};
}

static inline origin_id read_origin(struct reader *r)
{
    const uint64_t origin = read_varint(r);
    r->failed |= origin > UINT32_MAX;
    return (origin_id)origin;
}

/* Writes what follows the fixed fields, and returns its end. */
static uint8_t *pack(const struct token *token, struct scale scale, uint8_t *at)
{
    Q_CHECK(token->floor <= token->seen);
    at = varint_put(varint_put(at, token->map_version), token->seen - token->floor);
    struct token_exact last = {0};
    for (size_t i = 0; i < token->exact_count; i++) {
        const struct token_exact entry = token->exact[i];
        const bool has_origin = entry.dot.origin != last.dot.origin;
        at = varint_put(at, (uint64_t)(entry.shard - last.shard) * 2 + has_origin);
        at = has_origin ? varint_put(at, entry.dot.origin) : at;
        at = put_time(at, scale, entry.dot);
        last = entry;
    }
    for (size_t i = 0; i < token->others_count; i++) {
        const struct dot dot = token->others[i];
        at = put_time(varint_put(at, dot.origin), scale, dot);
    }
    return at;
}

Q_FLATTEN static bool unpack(struct bytes deps, struct token *token)
{
    struct reader r = reader_of(deps);
    (void)read_bytes(&r, PREFIX_SIZE);
    const uint8_t says_raft = read_u8(&r);
    const hlc_time seen = read_u64(&r);
    const size_t exact_count = read_u8(&r);
    const size_t others_count = read_u8(&r);
    const unsigned sizes = read_u8(&r);
    const struct scale scale = {hlc_to_ms(seen), sizes % 16 + 1, sizes / 16 + 1};
    if (exact_count > TOKEN_EXACT_MAX || others_count > TOKEN_OTHERS_MAX ||
        scale.width > TIME_SIZE) {
        return false;
    }
    token->seen = seen;
    token->exact_count = (uint8_t)exact_count;
    token->others_count = (uint8_t)others_count;
    token->map_version = read_varint(&r);
    token->floor = seen - read_varint(&r); /* token_is_valid refuses one that wraps around. */
    uint64_t shard = 0;
    origin_id origin = 0;
    bool has_raft = false;
    for (size_t i = 0; i < exact_count; i++) {
        const uint64_t step = read_varint(&r);
        shard += step / 2;
        r.failed |= shard > UINT32_MAX;
        origin = step % 2 == 1 ? read_origin(&r) : origin;
        has_raft |= origin == ORIGIN_RAFT;
        token->exact[i] = (struct token_exact){(group_id)shard, read_dot(&r, scale, origin)};
    }
    for (size_t i = 0; i < others_count; i++) {
        origin = read_origin(&r);
        has_raft |= origin == ORIGIN_RAFT;
        token->others[i] = read_dot(&r, scale, origin);
    }
    return reader_is_done(&r) && token_is_valid(token) && says_raft == has_raft;
}

struct bytes deps_encode(const struct token *token, bool packs, uint8_t room[DEPS_SIZE_MAX])
{
    struct writer w = writer_of(room, DEPS_SIZE_MAX);
    if (!packs) {
        token_encode(token, &w);
        return bytes_of(room, writer_size(&w));
    }
    const struct summary summary = summary_of(token);
    const unsigned counter_bits = bits_of(summary.counters);
    const struct scale scale = {hlc_to_ms(token->seen), counter_bits,
                                (bits_of(summary.ages_ms) + counter_bits + 7) / 8};
    const size_t size = (size_t)(pack(token, scale, room + FIXED_SIZE) - room);
    write_u8(&w, FORMAT_PACKED);
    write_u16(&w, (uint16_t)(size - PREFIX_SIZE));
    write_u8(&w, summary.has_raft);
    write_u64(&w, token->seen);
    write_u8(&w, token->exact_count);
    write_u8(&w, token->others_count);
    write_u8(&w, (uint8_t)((scale.width - 1) * 16 + counter_bits - 1));
    return bytes_of(room, size);
}

struct bytes deps_take(struct reader *r)
{
    struct reader head = *r;
    const bool is_packed = read_u8(&head) == FORMAT_PACKED;
    const size_t low = read_u8(&head);
    const size_t high = read_u8(&head);
    const size_t size = is_packed ? PREFIX_SIZE + low + (high << 8) : TOKEN_SIZE(low, high);
    r->failed |= size > DEPS_SIZE_MAX;
    return read_bytes(r, size);
}

bool deps_decode(struct bytes deps, struct token *out_token)
{
    memset(out_token, 0, offsetof(struct token, exact));
    if (deps.size == 0) {
        return true;
    }
    if (deps.data[0] == FORMAT_PACKED) {
        return unpack(deps, out_token);
    }
    struct reader r = reader_of(deps);
    token_decode(&r, out_token);
    return reader_is_done(&r);
}

bool deps_are_stable(struct bytes deps, hlc_time stable)
{
    struct reader r = reader_of(deps);
    const bool is_packed = read_u8(&r) == FORMAT_PACKED;
    (void)read_u16(&r);
    return deps.size == 0 || (is_packed && read_u8(&r) == 0 && read_u64(&r) <= stable && !r.failed);
}
