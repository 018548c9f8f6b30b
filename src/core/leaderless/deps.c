#include "core/leaderless/deps.h"

#include "base/check.h"
#include "base/varint.h"
#include "core/hlc/hlc.h"

#define FORMAT_PACKED 2
#define PREFIX_SIZE   3  /* The format and the size. */
#define FIXED_SIZE    14 /* All fields before the varints. */
#define COUNTER_MAX   ((UINT64_C(1) << HLC_COUNTER_BITS) - 1)

_Static_assert(DEPS_SIZE_MAX >= TOKEN_SIZE_MAX, "the room holds either form");
_Static_assert(ORIGIN_RAFT == 0, "the origin before the first entry");

static bool has_raft_entries(const struct token *token)
{
    bool has = token->others_count > 0 && token->others[0].origin == ORIGIN_RAFT;
    for (size_t i = 0; i < token->exact_count; i++) {
        has |= token->exact[i].dot.origin == ORIGIN_RAFT;
    }
    return has;
}

static inline uint8_t *put_time(uint8_t *at, uint64_t seen_ms, bool is_raft, hlc_time time)
{
    const uint64_t ms = hlc_to_ms(time);
    Q_CHECK(is_raft || ms <= seen_ms);
    return varint_put(varint_put(at, is_raft ? ms : seen_ms - ms), time & COUNTER_MAX);
}

static inline hlc_time read_time(struct reader *r, uint64_t seen_ms, bool is_raft)
{
    const uint64_t ms = read_varint(r);
    const uint64_t counter = read_varint(r);
    r->failed |= ms > (is_raft ? HLC_MS_MAX : seen_ms) || counter > COUNTER_MAX;
    return (is_raft ? ms : seen_ms - ms) << HLC_COUNTER_BITS | counter;
}

static inline origin_id read_origin(struct reader *r)
{
    const uint64_t origin = read_varint(r);
    r->failed |= origin > UINT32_MAX;
    return (origin_id)origin;
}

/* Writes the varints, and returns their end. */
static uint8_t *pack(const struct token *token, uint8_t *at)
{
    const uint64_t seen_ms = hlc_to_ms(token->seen);
    at = put_time(varint_put(at, token->map_version), seen_ms, false, token->floor);
    struct token_exact last = {0};
    for (size_t i = 0; i < token->exact_count; i++) {
        const struct token_exact entry = token->exact[i];
        const bool has_origin = entry.dot.origin != last.dot.origin;
        at = varint_put(at, (uint64_t)(entry.shard - last.shard) * 2 + has_origin);
        at = has_origin ? varint_put(at, entry.dot.origin) : at;
        at = put_time(at, seen_ms, entry.dot.origin == ORIGIN_RAFT, entry.dot.hlc);
        last = entry;
    }
    for (size_t i = 0; i < token->others_count; i++) {
        const struct dot dot = token->others[i];
        at = put_time(varint_put(at, dot.origin), seen_ms, dot.origin == ORIGIN_RAFT, dot.hlc);
    }
    return at;
}

static bool unpack(struct bytes deps, struct token *token)
{
    struct reader r = reader_of(deps);
    (void)read_bytes(&r, PREFIX_SIZE);
    const uint8_t has_raft = read_u8(&r);
    token->seen = read_u64(&r);
    token->exact_count = read_u8(&r);
    token->others_count = read_u8(&r);
    if (token->exact_count > TOKEN_EXACT_MAX || token->others_count > TOKEN_OTHERS_MAX) {
        return false;
    }
    const uint64_t seen_ms = hlc_to_ms(token->seen);
    token->map_version = read_varint(&r);
    token->floor = read_time(&r, seen_ms, false);
    uint64_t shard = 0;
    origin_id origin = 0;
    for (size_t i = 0; i < token->exact_count; i++) {
        const uint64_t step = read_varint(&r);
        shard += step / 2;
        r.failed |= shard > UINT32_MAX;
        origin = step % 2 == 1 ? read_origin(&r) : origin;
        token->exact[i] = (struct token_exact){
            (group_id)shard, {read_time(&r, seen_ms, origin == ORIGIN_RAFT), origin}};
    }
    for (size_t i = 0; i < token->others_count; i++) {
        origin = read_origin(&r);
        token->others[i] = (struct dot){read_time(&r, seen_ms, origin == ORIGIN_RAFT), origin};
    }
    return reader_is_done(&r) && token_is_valid(token) && has_raft == has_raft_entries(token);
}

struct bytes deps_encode(const struct token *token, bool packs, uint8_t room[DEPS_SIZE_MAX])
{
    struct writer w = writer_of(room, DEPS_SIZE_MAX);
    if (!packs) {
        token_encode(token, &w);
        return bytes_of(room, writer_size(&w));
    }
    const size_t size = (size_t)(pack(token, room + FIXED_SIZE) - room);
    write_u8(&w, FORMAT_PACKED);
    write_u16(&w, (uint16_t)(size - PREFIX_SIZE));
    write_u8(&w, has_raft_entries(token));
    write_u64(&w, token->seen);
    write_u8(&w, token->exact_count);
    write_u8(&w, token->others_count);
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
