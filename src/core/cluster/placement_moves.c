/* Computes which keys move between two placements of one keyspace (placement.h). */
#include "base/check.h"
#include "core/cluster/placement.h"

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

/* placement_takers for slots and rings: walks both tables over the points [at, end). */
static void takers_of_points(const struct placement *before,
                             const struct placement *after,
                             uint32_t index,
                             uint64_t at,
                             uint64_t end,
                             bool *takes)
{
    size_t i = placement_place_of(before, at);
    size_t j = placement_place_of(after, at);
    while (at < end) {
        const uint64_t end_before = end_of(before, i);
        const uint64_t end_after = end_of(after, j);
        if (before->points[i].index == index) {
            takes[after->points[j].index] = true;
        }
        at = end_before < end_after ? end_before : end_after;
        i += at == end_before;
        j += at == end_after;
    }
}

/* Two ranges overlap if one of them holds the first key of the other. */
static void takers_of_ranges(const struct placement *before,
                             const struct placement *after,
                             uint32_t index,
                             bool *takes)
{
    for (size_t i = 0; i < before->count + after->count; i++) {
        const struct cluster_split *split =
            i < before->count ? &before->splits[i] : &after->splits[i - before->count];
        const struct bytes first = bytes_of(split->bytes, split->size);
        if (placement_index_of_key(before, first) == index) {
            takes[placement_index_of_key(after, first)] = true;
        }
    }
}

static bool has_label(const struct placement *placement, uint16_t label)
{
    for (uint16_t i = 0; i < placement->shard_count; i++) {
        if (placement_label(&placement->splits[i], i) == label) {
            return true;
        }
    }
    return false;
}

/* Rendezvous: if the shard's label remains, its keys can move only to new labels. */
static void takers_of_labels(const struct placement *before,
                             const struct placement *after,
                             uint16_t index,
                             bool *takes)
{
    const uint16_t own = placement_label(&before->splits[index], index);
    const bool stays = has_label(after, own);
    for (uint16_t i = 0; i < after->shard_count; i++) {
        const uint16_t label = placement_label(&after->splits[i], i);
        takes[i] = takes[i] || !stays || label == own || !has_label(before, label);
    }
}

/* The keys of a prefix are spread over all slots. A new rule gathers them in one shard, and
 * dropping a rule spreads them over all shards. */
static void takers_of_prefixes(const struct placement *before,
                               const struct placement *after,
                               uint32_t index,
                               bool *takes)
{
    struct bytes prefix;
    for (size_t at = 0; prefix_rules_next(after->prefixes, &at, &prefix);) {
        if (prefix_rules_match(before->prefixes, prefix).size == 0 ||
            placement_index_of_key(before, prefix) == index) {
            takes[placement_index_of_key(after, prefix)] = true;
        }
    }
    for (size_t at = 0; prefix_rules_next(before->prefixes, &at, &prefix);) {
        if (prefix_rules_match(after->prefixes, prefix).size == 0 &&
            placement_index_of_key(before, prefix) == index) {
            memset(takes, true, after->shard_count * sizeof *takes);
        }
    }
}

void placement_takers(const struct placement *before,
                      const struct placement *after,
                      uint32_t index,
                      uint16_t from,
                      uint16_t to,
                      bool *takes)
{
    Q_CHECK(before->kind == after->kind && from <= to && to <= SLOT_COUNT);
    if (from == to) {
        return;
    }
    takers_of_prefixes(before, after, index, takes);
    switch (before->kind) {
    case CLUSTER_PLACEMENT_SLOTS: takers_of_points(before, after, index, from, to, takes); break;
    case CLUSTER_PLACEMENT_RING:
        takers_of_points(before, after, index, 0, PLACEMENT_RING_SIZE, takes);
        break;
    case CLUSTER_PLACEMENT_MOD: {
        /* Keys can move from shard `index` to shard i exactly if the two indexes are equal modulo
         * the greatest common divisor of the shard counts. */
        const uint64_t divisor = greatest_divisor(before->shard_count, after->shard_count);
        for (uint32_t i = 0; i < after->shard_count; i++) {
            takes[i] = takes[i] || i % divisor == index % divisor;
        }
        break;
    }
    case CLUSTER_PLACEMENT_RANGES: takers_of_ranges(before, after, index, takes); break;
    case CLUSTER_PLACEMENT_FULL: takes[0] = true; break;
    case CLUSTER_PLACEMENT_RENDEZVOUS:
        takers_of_labels(before, after, (uint16_t)index, takes);
        break;
    }
}
