#include "db/machine/request_ids/id_ranges.h"

#include "base/check.h"

/* A range is extended upward across a gap of up to this size, because ids in normal use leave a
 * small gap at nearly every eviction. */
#define GAP_MIN_MS 1000
/* Ids have at most 15 digits; the bound keeps the arithmetic below from overflowing. */
#define ID_MS_MAX (UINT64_C(1) << 60)

const struct id_range *id_ranges_next(const struct id_ranges *ranges, uint64_t ms)
{
    for (size_t i = 0; i < ranges->count; i++) {
        if (ranges->of[i].to_ms >= ms) {
            return &ranges->of[i];
        }
    }
    return NULL;
}

bool id_ranges_have(const struct id_ranges *ranges, uint64_t ms)
{
    const struct id_range *next = id_ranges_next(ranges, ms);
    return next != NULL && next->from_ms <= ms;
}

static void join_with_next(struct id_ranges *ranges, size_t at)
{
    struct id_range *of = ranges->of;
    of[at].to_ms = of[at + 1].to_ms > of[at].to_ms ? of[at + 1].to_ms : of[at].to_ms;
    ranges->count--;
    memmove(&of[at + 1], &of[at + 2], (ranges->count - at - 1) * sizeof *of);
}

/* Rates the gap after range `at`; the gap with the least worth is closed first. A clock that jumps
 * ahead leaves a gap as wide as the jump, and real time stays inside that gap until as much time
 * has passed. So a gap is worth its width minus its age. */
static int64_t gap_worth(const struct id_ranges *ranges, size_t at, uint64_t now_ms)
{
    const uint64_t from_ms = ranges->of[at].to_ms;
    const uint64_t to_ms = ranges->of[at + 1].from_ms;
    if (from_ms < now_ms && now_ms < to_ms) {
        return INT64_MAX;
    }
    return (int64_t)(to_ms - from_ms) - (int64_t)(now_ms > to_ms ? now_ms - to_ms : 0);
}

void id_ranges_add(struct id_ranges *ranges, struct id_range range, uint64_t now_ms)
{
    Q_CHECK(range.from_ms <= range.to_ms && ranges->count <= ID_RANGES_MAX);
    struct id_range *of = ranges->of;
    size_t at = ranges->count++;
    for (; at > 0 && of[at - 1].from_ms > range.from_ms; at--) {
        of[at] = of[at - 1];
    }
    of[at] = range;
    if (at > 0 && range.from_ms <= of[at - 1].to_ms + GAP_MIN_MS) {
        join_with_next(ranges, --at);
    }
    while (at + 1 < ranges->count && of[at + 1].from_ms <= of[at].to_ms) {
        join_with_next(ranges, at);
    }
    if (ranges->count <= ID_RANGES_MAX) {
        return;
    }
    size_t least = 0;
    for (size_t i = 1; i + 1 < ranges->count; i++) {
        least = gap_worth(ranges, i, now_ms) < gap_worth(ranges, least, now_ms) ? i : least;
    }
    join_with_next(ranges, least);
}

void id_ranges_write(struct writer *w, const struct id_ranges *ranges)
{
    write_u8(w, (uint8_t)ranges->count);
    for (size_t i = 0; i < ranges->count; i++) {
        write_u64(w, ranges->of[i].from_ms);
        write_u64(w, ranges->of[i].to_ms);
    }
}

void id_ranges_read(struct reader *r, struct id_ranges *out_ranges)
{
    const size_t count = read_u8(r);
    r->failed = r->failed || count > ID_RANGES_MAX;
    out_ranges->count = 0;
    for (size_t i = 0; i < count && !r->failed; i++) {
        struct id_range *range = &out_ranges->of[out_ranges->count++];
        range->from_ms = read_u64(r);
        range->to_ms = read_u64(r);
        r->failed = r->failed || range->from_ms > range->to_ms || range->to_ms > ID_MS_MAX ||
                    (i > 0 && range->from_ms <= out_ranges->of[i - 1].to_ms);
    }
}
