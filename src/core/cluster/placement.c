/* Builds and searches the tables that map a key to its shard (placement.h). A table divides the
 * space of points, such as hash slots or positions on a ring, into ranges that each belong to one
 * shard. */
#include "core/cluster/placement.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/inline.h"

_Static_assert(CLUSTER_SHARDS_MAX <= SLOT_COUNT, "every shard gets a slot");
_Static_assert(CLUSTER_SHARDS_MAX <= UINT16_MAX, "indices of shards have 16 bits");

/* --- Sizes ------------------------------------------------------------------------------------ */

bool placement_fits(const struct cluster_keyspace *keyspace)
{
    const size_t shards = keyspace->shard_count;
    const size_t tokens = keyspace->virtual_nodes;
    if (shards == 0 || shards > CLUSTER_SHARDS_MAX) {
        return false;
    }
    if (keyspace->prefixes.size > 0 && (keyspace->placement != CLUSTER_PLACEMENT_SLOTS ||
                                        keyspace->engine == CLUSTER_ENGINE_LEADERLESS)) {
        return false;
    }
    switch (keyspace->placement) {
    case CLUSTER_PLACEMENT_SLOTS:
        return keyspace->first_count > 0 && keyspace->first_count <= CLUSTER_SHARDS_MAX &&
               tokens == 0;
    case CLUSTER_PLACEMENT_RING:
        return keyspace->first_count == 0 && tokens > 0 && tokens <= PLACEMENT_VIRTUAL_NODES_MAX &&
               shards * tokens <= PLACEMENT_TOKENS_MAX;
    case CLUSTER_PLACEMENT_MOD:
    case CLUSTER_PLACEMENT_RANGES: return keyspace->first_count == 0 && tokens == 0;
    case CLUSTER_PLACEMENT_FULL: return keyspace->first_count == 0 && tokens == 0 && shards == 1;
    case CLUSTER_PLACEMENT_RENDEZVOUS:
        return keyspace->first_count == 0 && tokens == 0 && shards <= PLACEMENT_LABELS &&
               keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
    }
    return false;
}

struct cluster_keyspace placement_after_reshard(const struct cluster_keyspace *keyspace)
{
    struct cluster_keyspace next = *keyspace;
    if (keyspace->next_count > 0) {
        next.shard_count = keyspace->next_count;
        next.prefixes = keyspace->next_prefixes;
    }
    return next;
}

bool placement_is_same(const struct cluster_keyspace *a, const struct cluster_keyspace *b)
{
    return a->shard_count == b->shard_count && prefix_rules_equal(&a->prefixes, &b->prefixes);
}

uint16_t placement_label(const struct cluster_split *split, uint16_t index)
{
    return split->size > 0 ? split->bytes[0] : index;
}

static bool has_splits(const struct cluster_keyspace *keyspace)
{
    return keyspace->placement == CLUSTER_PLACEMENT_RANGES ||
           keyspace->placement == CLUSTER_PLACEMENT_RENDEZVOUS;
}

static size_t points_max(const struct cluster_keyspace *keyspace)
{
    if (keyspace->placement == CLUSTER_PLACEMENT_RING) {
        return (size_t)keyspace->shard_count * keyspace->virtual_nodes;
    }
    const bool is_even = keyspace->first_count == keyspace->shard_count;
    return keyspace->placement == CLUSTER_PLACEMENT_SLOTS && !is_even ? SLOT_COUNT
                                                                      : keyspace->shard_count;
}

/* Consecutive slots of one shard. Runs are indexed by their first slot; other places are unset. */
struct slot_run {
    uint16_t owner;
    uint16_t length;
};

/* Byte offsets of the arrays in the caller's memory, strictest alignment first. */
struct layout {
    size_t lengths; /* Ring: length of each token's arc. */
    size_t shares;  /* Ring: total arc length of each shard. */
    size_t groups;
    size_t counts; /* Ring: a heap of shards. Slots: how many slots each shard may still keep. */
    size_t runs;   /* Slots: the slot_run array. */
    size_t prefixes;
    size_t splits;
    size_t end;
};

static struct layout layout_of(const struct cluster_keyspace *keyspace)
{
    const size_t shards = keyspace->shard_count;
    /* A slot table is derived from first_count shards, even if fewer remain. */
    const size_t most = shards > keyspace->first_count ? shards : keyspace->first_count;
    const size_t points = points_max(keyspace);
    const bool is_ring = keyspace->placement == CLUSTER_PLACEMENT_RING;
    const bool is_slots = keyspace->placement == CLUSTER_PLACEMENT_SLOTS;
    struct layout layout = {.lengths = points * sizeof(struct placement_point)};
    layout.shares = layout.lengths + (is_ring ? points * sizeof(uint64_t) : 0);
    layout.groups = layout.shares + (is_ring ? shards * sizeof(uint64_t) : 0);
    layout.counts = layout.groups + shards * sizeof(group_id);
    layout.runs = layout.counts + most * sizeof(uint16_t);
    layout.prefixes = layout.runs + (is_slots ? SLOT_COUNT * sizeof(struct slot_run) : 0);
    layout.splits = layout.prefixes + (keyspace->prefixes.size > 0 ? sizeof keyspace->prefixes : 0);
    layout.end = layout.splits + (has_splits(keyspace) ? shards * sizeof(struct cluster_split) : 0);
    return layout;
}

size_t placement_size(const struct cluster_keyspace *keyspace)
{
    Q_CHECK(placement_fits(keyspace));
    return layout_of(keyspace).end;
}

/* Working state while a table is built. The arrays are in the caller's memory. */
struct build {
    struct placement *placement;
    const struct cluster_keyspace *keyspace;
    uint64_t *lengths;
    uint64_t *shares;
    group_id *groups;
    uint16_t *counts;
    struct slot_run *runs;
};

/* Appends a range, unless the last range belongs to the same shard and so simply continues. */
static void add_point(struct build *build, uint64_t start, uint32_t index)
{
    struct placement *placement = build->placement;
    if (placement->count > 0 && placement->points[placement->count - 1].index == index) {
        return;
    }
    Q_CHECK(placement->count < points_max(build->keyspace));
    placement->points[placement->count++] =
        (struct placement_point){.start = start, .index = index, .group = build->groups[index]};
}

/* --- Slots ------------------------------------------------------------------------------------ */

/* Number of slots of shard `index` in an even division. The first shards get the remainder, one
 * slot each. */
static uint16_t slots_of(size_t shards, size_t index)
{
    Q_CHECK(shards > 0);
    return (uint16_t)(SLOT_COUNT / shards + (index < SLOT_COUNT % shards));
}

static void slots_begin(struct build *build)
{
    const size_t shards = build->keyspace->first_count;
    size_t slot = 0;
    for (size_t i = 0; i < shards; i++) {
        build->runs[slot] = (struct slot_run){.owner = (uint16_t)i, .length = slots_of(shards, i)};
        slot += build->runs[slot].length;
    }
    Q_CHECK(slot == SLOT_COUNT);
}

/* Splits the run that begins at `slot` if it is longer than `length`, and returns its length. */
static uint16_t limit_run(struct build *build, size_t slot, uint16_t length)
{
    struct slot_run *run = &build->runs[slot];
    if (run->length > length) {
        build->runs[slot + length] =
            (struct slot_run){.owner = run->owner, .length = (uint16_t)(run->length - length)};
        run->length = length;
    }
    return run->length;
}

/* Adds the shard with index `shards`. Each existing shard gives up its last slots, down to its new
 * share. */
static void slots_grow(struct build *build, size_t shards)
{
    for (size_t i = 0; i < shards; i++) {
        build->counts[i] = slots_of(shards + 1, i);
    }
    for (size_t slot = 0; slot < SLOT_COUNT; slot += build->runs[slot].length) {
        uint16_t *keeps = &build->counts[build->runs[slot].owner];
        if (*keeps > 0) {
            *keeps = (uint16_t)(*keeps - limit_run(build, slot, *keeps));
        } else {
            build->runs[slot].owner = (uint16_t)shards;
        }
    }
}

/* Removes the last of `shards` shards. The others take its slots, in long runs, up to their new
 * share. */
static void slots_shrink(struct build *build, size_t shards)
{
    size_t taker = 0;
    uint16_t lacks = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot += build->runs[slot].length) {
        if (build->runs[slot].owner != shards - 1) {
            continue;
        }
        while (lacks == 0) {
            Q_CHECK(taker < shards - 1);
            lacks = (uint16_t)(slots_of(shards - 1, taker) - slots_of(shards, taker));
            taker++;
        }
        lacks = (uint16_t)(lacks - limit_run(build, slot, lacks));
        build->runs[slot].owner = (uint16_t)(taker - 1);
    }
}

static void build_slots(struct build *build)
{
    const size_t wanted = build->keyspace->shard_count;
    slots_begin(build);
    for (size_t shards = build->keyspace->first_count; shards < wanted; shards++) {
        slots_grow(build, shards);
    }
    for (size_t shards = build->keyspace->first_count; shards > wanted; shards--) {
        slots_shrink(build, shards);
    }
    for (size_t slot = 0; slot < SLOT_COUNT; slot += build->runs[slot].length) {
        add_point(build, slot, build->runs[slot].owner);
    }
}

/* --- Ring ------------------------------------------------------------------------------------- */

/* Whether shard `a` has a larger share than `b`. The lower index wins a tie. */
static bool gives_first(const struct build *build, uint16_t a, uint16_t b)
{
    return build->shares[a] != build->shares[b] ? build->shares[a] > build->shares[b] : a < b;
}

/* Restores the max-heap of shards in `counts` after the share of the shard at `at` has
 * decreased. */
static void heap_sink(struct build *build, size_t count, size_t at)
{
    for (;;) {
        size_t best = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < count; child++) {
            if (gives_first(build, build->counts[child], build->counts[best])) {
                best = child;
            }
        }
        if (best == at) {
            return;
        }
        const uint16_t moved = build->counts[at];
        build->counts[at] = build->counts[best];
        build->counts[best] = moved;
        at = best;
    }
}

static void heap_add(struct build *build, size_t count, uint16_t shard)
{
    size_t at = count;
    build->counts[at] = shard;
    while (at > 0 && gives_first(build, build->counts[at], build->counts[(at - 1) / 2])) {
        const uint16_t moved = build->counts[at];
        build->counts[at] = build->counts[(at - 1) / 2];
        build->counts[(at - 1) / 2] = moved;
        at = (at - 1) / 2;
    }
}

static size_t largest_arc(const struct build *build, size_t shard)
{
    const size_t tokens = build->keyspace->virtual_nodes;
    size_t best = shard * tokens;
    for (size_t i = best + 1; i < (shard + 1) * tokens; i++) {
        if (build->lengths[i] > build->lengths[best]) {
            best = i;
        }
    }
    return best;
}

/* Adds the shard with index `shards`. Each of its tokens takes the end of the largest arc of the
 * shard with the largest share. That arc is longer than the piece cut from it, because that shard's
 * share is above the average share, and its largest arc above its average arc. */
static void ring_grow(struct build *build, size_t shards)
{
    const size_t tokens = build->keyspace->virtual_nodes;
    const uint64_t length = PLACEMENT_RING_SIZE / (shards + 1) / tokens;
    for (size_t i = 0; i < tokens; i++) {
        const uint16_t donor = build->counts[0];
        const size_t arc = largest_arc(build, donor);
        const size_t token = shards * tokens + i;
        Q_CHECK(build->lengths[arc] > length);
        build->lengths[arc] -= length;
        build->lengths[token] = length;
        build->placement->points[token] = (struct placement_point){
            .start = build->placement->points[arc].start + build->lengths[arc],
            .index = (uint32_t)shards,
        };
        build->shares[donor] -= length;
        heap_sink(build, shards, 0);
    }
    build->shares[shards] = length * tokens;
    heap_add(build, shards, (uint16_t)shards);
}

static void sift_down(struct placement_point *points, size_t count, size_t at)
{
    for (;;) {
        size_t largest = at;
        for (size_t child = 2 * at + 1; child <= 2 * at + 2 && child < count; child++) {
            if (points[child].start > points[largest].start) {
                largest = child;
            }
        }
        if (largest == at) {
            return;
        }
        const struct placement_point moved = points[at];
        points[at] = points[largest];
        points[largest] = moved;
        at = largest;
    }
}

/* Heap sort: no recursion, no memory. */
static void sort_points(struct placement_point *points, size_t count)
{
    for (size_t i = count / 2; i > 0; i--) {
        sift_down(points, count, i - 1);
    }
    for (size_t left = count; left > 1; left--) {
        const struct placement_point last = points[left - 1];
        points[left - 1] = points[0];
        points[0] = last;
        sift_down(points, left - 1, 0);
    }
}

static void build_ring(struct build *build)
{
    const size_t tokens = build->keyspace->virtual_nodes;
    const size_t shards = build->keyspace->shard_count;
    struct placement_point *points = build->placement->points;
    /* Shard 0 starts with the whole ring, in equal arcs. The last arc takes the remainder. */
    const uint64_t length = PLACEMENT_RING_SIZE / tokens;
    for (size_t i = 0; i < tokens; i++) {
        points[i] = (struct placement_point){.start = i * length};
        build->lengths[i] = i + 1 < tokens ? length : PLACEMENT_RING_SIZE - i * length;
    }
    build->shares[0] = PLACEMENT_RING_SIZE;
    heap_add(build, 0, 0);
    for (size_t i = 1; i < shards; i++) {
        ring_grow(build, i);
    }
    sort_points(points, shards * tokens);
    for (size_t i = 0; i < shards * tokens; i++) {
        add_point(build, points[i].start, points[i].index);
    }
}

/* --- Ranges ----------------------------------------------------------------------------------- */

/* Sorts the splits, which are given by shard index. Insertion sort suits them, because only splits
 * that were added later are out of order. */
static void build_ranges(struct build *build)
{
    struct placement *placement = build->placement;
    struct cluster_split *splits = placement->splits;
    Q_CHECK(splits != NULL);
    for (uint32_t i = 0; i < placement->shard_count; i++) {
        const struct cluster_split split = splits[i];
        const struct bytes first = bytes_of(split.bytes, split.size);
        size_t at = i;
        while (at > 0 &&
               bytes_compare(bytes_of(splits[at - 1].bytes, splits[at - 1].size), first) > 0) {
            splits[at] = splits[at - 1];
            placement->points[at] = placement->points[at - 1];
            at--;
        }
        splits[at] = split;
        placement->points[at] = (struct placement_point){.index = i, .group = build->groups[i]};
    }
    placement->count = placement->shard_count;
    for (size_t i = 0; i < placement->count; i++) {
        placement->points[i].start = i;
    }
}

/* --- Building --------------------------------------------------------------------------------- */

/* Finds the groups and the splits. False when a shard that needs its split is not in the map. */
static bool find_shards(struct build *build, const struct cluster_map *map)
{
    const struct cluster_keyspace *keyspace = build->keyspace;
    size_t found = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace != keyspace->id || shard->index >= keyspace->shard_count) {
            continue;
        }
        build->groups[shard->index] = shard->group;
        if (build->placement->splits != NULL) {
            build->placement->splits[shard->index] = shard->split;
        }
        found++;
    }
    return build->placement->splits == NULL || found == keyspace->shard_count;
}

/* Divides the caller's memory into the arrays of a build. */
static struct build divide_memory(struct placement *placement,
                                  const struct cluster_keyspace *keyspace,
                                  void *memory)
{
    const struct layout layout = layout_of(keyspace);
    uint8_t *parts = memory;
    *placement = (struct placement){
        .kind = keyspace->placement, .shard_count = keyspace->shard_count, .points = memory};
    if (has_splits(keyspace)) {
        placement->splits = (void *)(parts + layout.splits);
    }
    if (keyspace->prefixes.size > 0) {
        placement->prefixes =
            memcpy(parts + layout.prefixes, &keyspace->prefixes, sizeof keyspace->prefixes);
    }
    const struct build build = {.placement = placement,
                                .keyspace = keyspace,
                                .lengths = (void *)(parts + layout.lengths),
                                .shares = (void *)(parts + layout.shares),
                                .groups = (void *)(parts + layout.groups),
                                .counts = (void *)(parts + layout.counts),
                                .runs = (void *)(parts + layout.runs)};
    memset(build.groups, 0, keyspace->shard_count * sizeof build.groups[0]);
    return build;
}

static void build_table(struct build *build)
{
    switch (build->keyspace->placement) {
    case CLUSTER_PLACEMENT_SLOTS: build_slots(build); break;
    case CLUSTER_PLACEMENT_RING: build_ring(build); break;
    case CLUSTER_PLACEMENT_RANGES: build_ranges(build); break;
    case CLUSTER_PLACEMENT_MOD:
    case CLUSTER_PLACEMENT_RENDEZVOUS:
    case CLUSTER_PLACEMENT_FULL:
        for (uint32_t i = 0; i < build->keyspace->shard_count; i++) {
            add_point(build, i, i);
        }
        break;
    }
}

bool placement_build(struct placement *placement,
                     const struct cluster_map *map,
                     const struct cluster_keyspace *keyspace,
                     void *memory)
{
    if (!placement_fits(keyspace)) {
        return false;
    }
    struct build build = divide_memory(placement, keyspace, memory);
    if (!find_shards(&build, map)) {
        return false;
    }
    build_table(&build);
    return true;
}

void placement_build_alone(struct placement *placement,
                           const struct cluster_keyspace *keyspace,
                           const struct cluster_split *splits,
                           void *memory)
{
    Q_CHECK(placement_fits(keyspace));
    struct build build = divide_memory(placement, keyspace, memory);
    if (placement->splits != NULL) {
        memcpy(placement->splits, splits, keyspace->shard_count * sizeof *splits);
    }
    build_table(&build);
}

/* The size of the point space: a key's point is below this number. */
static uint64_t point_count(const struct placement *placement)
{
    switch (placement->kind) {
    case CLUSTER_PLACEMENT_SLOTS: return SLOT_COUNT;
    case CLUSTER_PLACEMENT_RING: return PLACEMENT_RING_SIZE;
    case CLUSTER_PLACEMENT_MOD:
    case CLUSTER_PLACEMENT_RANGES:
    case CLUSTER_PLACEMENT_RENDEZVOUS:
    case CLUSTER_PLACEMENT_FULL: return placement->shard_count;
    }
    Q_CHECK(false);
    return 0;
}

static uint64_t end_of(const struct placement *placement, size_t at)
{
    return at + 1 < placement->count ? placement->points[at + 1].start : point_count(placement);
}

void placement_blend(struct placement *placement,
                     const struct placement *before,
                     const struct placement *after,
                     const uint16_t *passed,
                     void *memory)
{
    Q_CHECK(before->kind == CLUSTER_PLACEMENT_SLOTS && after->kind == CLUSTER_PLACEMENT_SLOTS);
    *placement = (struct placement){.kind = before->kind,
                                    .shard_count = before->shard_count > after->shard_count
                                                       ? before->shard_count
                                                       : after->shard_count,
                                    .points = memory,
                                    .prefixes = before->prefixes};
    uint64_t end = 0;
    for (uint64_t slot = 0; slot < SLOT_COUNT; slot = end) {
        const size_t old_place = placement_place_of(before, slot);
        const struct placement_point *point = &before->points[old_place];
        const uint64_t passed_end = passed[point->index];
        end = end_of(before, old_place);
        if (slot < passed_end) {
            const size_t new_place = placement_place_of(after, slot);
            point = &after->points[new_place];
            end = passed_end < end ? passed_end : end;
            end = end_of(after, new_place) < end ? end_of(after, new_place) : end;
        }
        if (placement->count == 0 ||
            placement->points[placement->count - 1].index != point->index) {
            placement->points[placement->count] = *point;
            placement->points[placement->count++].start = slot;
        }
    }
}

/* --- Routing ---------------------------------------------------------------------------------- */

/* Returns the index of the last split that is less than or equal to the key. */
static uint64_t range_of_key(const struct placement *placement, struct bytes key)
{
    size_t low = 0;
    size_t high = placement->count;
    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;
        const struct cluster_split *split = &placement->splits[middle];
        if (bytes_compare(bytes_of(split->bytes, split->size), key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Output `label` + 1 of SplitMix64 seeded with the hash. Distinct labels never score the same. */
uint64_t placement_score(uint64_t hash, uint16_t label)
{
    uint64_t z = hash + (label + UINT64_C(1)) * UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

static uint64_t highest_scorer(const struct placement *placement, struct bytes key)
{
    const uint64_t hash = hash_bytes(slot_hashed_part(key));
    uint64_t highest = 0;
    uint16_t winner = 0;
    for (uint16_t i = 0; i < placement->shard_count; i++) {
        const uint64_t score = placement_score(hash, placement_label(&placement->splits[i], i));
        winner = score > highest ? i : winner;
        highest = score > highest ? score : highest;
    }
    return winner;
}

Q_NOINLINE static uint64_t slot_by_rules(const struct prefix_rules *rules, struct bytes key)
{
    const struct bytes prefix = prefix_rules_match(rules, key);
    return slot_of_key(prefix.size > 0 ? prefix : key);
}

Q_NOINLINE uint64_t placement_point_of_key(const struct placement *placement, struct bytes key)
{
    switch (placement->kind) {
    case CLUSTER_PLACEMENT_SLOTS:
        return placement->prefixes == NULL ? slot_of_key(key)
                                           : slot_by_rules(placement->prefixes, key);
    case CLUSTER_PLACEMENT_RING: return hash_bytes(slot_hashed_part(key)) >> 1;
    case CLUSTER_PLACEMENT_MOD: return hash_bytes(slot_hashed_part(key)) % placement->shard_count;
    case CLUSTER_PLACEMENT_RANGES: return range_of_key(placement, key);
    case CLUSTER_PLACEMENT_FULL: return 0;
    case CLUSTER_PLACEMENT_RENDEZVOUS: return highest_scorer(placement, key);
    }
    Q_CHECK(false);
    return 0;
}

size_t placement_place_of(const struct placement *placement, uint64_t point)
{
    size_t low = 0;
    size_t high = placement->count;
    Q_CHECK(high > 0);
    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;
        if (placement->points[middle].start <= point) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

group_id placement_of_point(const struct placement *placement, uint64_t point)
{
    return placement->points[placement_place_of(placement, point)].group;
}

uint32_t placement_index_of_key(const struct placement *placement, struct bytes key)
{
    const uint64_t point = placement_point_of_key(placement, key);
    return placement->points[placement_place_of(placement, point)].index;
}

group_id placement_of_key(const struct placement *placement, struct bytes key)
{
    if (placement->count == 1) {
        return placement->points[0].group;
    }
    return placement_of_point(placement, placement_point_of_key(placement, key));
}

struct placement_range placement_range(const struct placement *placement, size_t at)
{
    Q_CHECK(at < placement->count);
    struct placement_range range = {.first = placement->points[at].start,
                                    .last = end_of(placement, at) - 1,
                                    .group = placement->points[at].group};
    if (placement->kind == CLUSTER_PLACEMENT_RANGES) {
        const struct cluster_split *lower = &placement->splits[at];
        range.lower = bytes_of(lower->bytes, lower->size);
        if (at + 1 < placement->count) {
            range.upper = bytes_of(lower[1].bytes, lower[1].size);
        }
    }
    return range;
}
