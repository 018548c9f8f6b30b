#include "harness/moved_keys.h"

#include "base/check.h"

#define MILLION 1000000u

static uint64_t end_of(const struct placement *placement, size_t at)
{
    return placement_range(placement, at).last + 1;
}

static uint64_t greatest_divisor(uint64_t a, uint64_t b)
{
    while (b != 0) {
        const uint64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

/* A key stays if its hash has the same remainder for both shard counts. Of each lcm(before, after)
 * consecutive hashes, only the first min(before, after) do, which is the fraction divisor /
 * larger. */
static uint32_t moved_by_mod(uint64_t before, uint64_t after)
{
    const uint64_t larger = before > after ? before : after;
    const uint64_t divisor = greatest_divisor(before, after);
    return (uint32_t)(MILLION - MILLION * divisor / larger);
}

bool placement_moved(const struct placement *before,
                     const struct placement *after,
                     uint32_t *out_millionths)
{
    if (before->kind != after->kind || before->splits != NULL) {
        return false;
    }
    if (before->kind == CLUSTER_PLACEMENT_MOD) {
        *out_millionths = moved_by_mod(before->shard_count, after->shard_count);
        return true;
    }
    const uint64_t whole = end_of(before, before->count - 1);
    Q_CHECK(whole == SLOT_COUNT || whole == PLACEMENT_RING_SIZE || whole == 1);
    uint64_t moved = 0;
    uint64_t at = 0;
    size_t i = 0;
    size_t j = 0;
    while (at < whole) {
        const uint64_t end_before = end_of(before, i);
        const uint64_t end_after = end_of(after, j);
        const uint64_t end = end_before < end_after ? end_before : end_after;
        moved += before->points[i].index != after->points[j].index ? end - at : 0;
        i += end == end_before;
        j += end == end_after;
        at = end;
    }
    /* A ring has 2^63 points. Reduce to 43 bits, so that the multiplication cannot overflow. */
    const unsigned shift = whole == PLACEMENT_RING_SIZE ? 20 : 0;
    *out_millionths = (uint32_t)((moved >> shift) * MILLION / (whole >> shift));
    return true;
}

uint32_t placement_moved_least(uint16_t shards_before, uint16_t shards_after)
{
    const uint16_t larger = shards_before > shards_after ? shards_before : shards_after;
    const uint16_t smaller = shards_before > shards_after ? shards_after : shards_before;
    Q_CHECK(smaller > 0);
    return (uint32_t)((uint64_t)MILLION * (uint64_t)(larger - smaller) / larger);
}
