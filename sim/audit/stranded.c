#include "sim/audit/stranded.h"

#include "base/err.h"
#include "core/leaderless/cells.h"
#include "db/machine/versions.h"
#include "node/leaderless/copy_clock.h"
#include "node/raft/groups.h"
#include "sim/fault/atlas.h"

struct pair {
    const struct world *world;
    const struct cluster_shard *shard;
    struct copy *copies[2];
    hlc_time now;  /* Of the copy that is walked. */
    uint64_t hash; /* Of its other keys so far. */
};

static bool is_stranded(const struct pair *pair, struct dot dot)
{
    return cluster_members_have(&pair->shard->replicas, dot.origin) &&
           !atlas_is_in_core(pair->world, dot.origin) &&
           !vector_covers(&pair->copies[0]->core.applied, dot) &&
           !vector_covers(&pair->copies[1]->core.applied, dot);
}

static bool holds_stranded(const struct pair *pair, struct copy *copy, struct bytes key)
{
    struct stored_version stored;
    if (stored_read(&copy->machine, key, &stored) != Q_OK) {
        return false;
    }
    bool holds = is_stranded(pair, stored.record.version.dot);
    struct cells cells = {0};
    if (stored.record.is_merged && cells_read(stored.record.value, &cells)) {
        for (size_t i = 0; i < cells.seen.count; i++) {
            holds = holds || is_stranded(pair, cells.seen.entries[i]);
        }
    }
    stored_release(&copy->machine, &stored);
    return holds;
}

static bool add_to_hash(void *context, const struct leaderless_record *record)
{
    struct pair *pair = context;
    if (!version_is_gone(&record->version, pair->now) &&
        !holds_stranded(pair, pair->copies[0], record->key) &&
        !holds_stranded(pair, pair->copies[1], record->key)) {
        pair->hash = stored_hash_one(record, pair->now, pair->hash);
    }
    return true;
}

static bool hash_other_keys(struct pair pair, struct copy *copy, uint64_t *out_hash)
{
    uint64_t place = 0;
    pair.now = hlc_from_ms(copies_time_ms(copy->copies));
    const int err =
        stored_walk(&copy->machine, &place, &(struct vector){0}, SIZE_MAX, add_to_hash, &pair);
    *out_hash = pair.hash;
    return err == Q_OK;
}

bool stranded_explains_difference(const struct world *world,
                                  const struct cluster_shard *shard,
                                  node_id first,
                                  node_id second)
{
    bool is_any_broken = false;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        is_any_broken = is_any_broken || !atlas_is_in_core(world, shard->replicas.nodes[i]);
    }
    const struct pair pair = {
        .world = world,
        .shard = shard,
        .copies = {groups_copy(world->hosts[first].node->groups, shard->group),
                   groups_copy(world->hosts[second].node->groups, shard->group)}};
    uint64_t hashes[2];
    return is_any_broken && hash_other_keys(pair, pair.copies[0], &hashes[0]) &&
           hash_other_keys(pair, pair.copies[1], &hashes[1]) && hashes[0] == hashes[1];
}
