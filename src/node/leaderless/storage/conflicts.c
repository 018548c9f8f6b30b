#include "node/leaderless/storage/conflicts.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/hlc/hlc.h"
#include "db/machine/contention.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"

struct conflicts {
    uint64_t total;
    struct node_conflict ring[NODE_CONFLICTS_MAX];
};

static size_t copy_truncated(uint8_t *to, size_t room, struct bytes from)
{
    if (from.size > 0) {
        memcpy(to, from.data, from.size < room ? from.size : room);
    }
    return from.size;
}

/* Whether a SET or DEL accepted by another replica arrives for the first time, and loses to a later
 * one accepted here whose client had not seen it. */
static bool is_conflict(const struct leaderless_replica *replica,
                        const struct leaderless_record *stored,
                        const struct leaderless_record *arrived)
{
    const struct dot own = stored->version.dot;
    const struct dot other = arrived->version.dot;
    struct token seen;
    return own.origin == replica->core.self && other.origin != replica->core.self &&
           dot_compare(version_stamp(&arrived->version), version_stamp(&stored->version)) < 0 &&
           !vector_covers(leaderless_replica_vector(replica), other) &&
           crdt_store_newest_is_set_or_del(stored) && crdt_store_newest_is_set_or_del(arrived) &&
           expired_values_emptied_at(stored) == 0 && expired_values_emptied_at(arrived) == 0 &&
           deps_decode(stored->deps, &seen) && !token_has(&seen, replica->group, other);
}

void conflicts_detect(const struct leaderless_replica *replica,
                      const struct leaderless_record *won,
                      const struct leaderless_record *lost)
{
    if (!replica->ctx->booted || !is_conflict(replica, won, lost)) {
        return;
    }
    struct leaderless_shards *shards = replica->shards;
    const struct cluster_shard *of = cluster_map_shard(shards->ctx->view.map, replica->group);
    if (of == NULL) {
        return;
    }
    Q_MARK(LEADERLESS_CONFLICT);
    machine_note_conflict(&replica->machine, lost->key);
    if (shards->conflicts == NULL) {
        shards->conflicts = heap_alloc(sizeof *shards->conflicts);
    }
    struct crdt_view view;
    crdt_store_view(lost, 0, &view); /* At time 0 no value has expired. */
    char number[24];
    struct node_conflict *conflict =
        &shards->conflicts->ring[shards->conflicts->total++ % NODE_CONFLICTS_MAX];
    *conflict = (struct node_conflict){
        .keyspace = of->keyspace,
        .wall_ms = shards->ctx->env->wall_ms(shards->ctx->env->context),
        .won_by = won->version.dot.origin,
        .won_ms = hlc_to_ms(version_stamp(&won->version).hlc),
        .lost_by = lost->version.dot.origin,
        .lost_ms = hlc_to_ms(version_stamp(&lost->version).hlc),
        .was_deletion = view.kind == CRDT_NOTHING,
    };
    conflict->key_size = copy_truncated(conflict->key, sizeof conflict->key, lost->key);
    conflict->value_size =
        copy_truncated(conflict->value, sizeof conflict->value, crdt_text(&view, number));
}

uint64_t node_conflict_total(const struct leaderless_shards *shards)
{
    return shards->conflicts != NULL ? shards->conflicts->total : 0;
}

size_t node_conflict_count(const struct leaderless_shards *shards)
{
    const uint64_t total = node_conflict_total(shards);
    return total < NODE_CONFLICTS_MAX ? (size_t)total : NODE_CONFLICTS_MAX;
}

const struct node_conflict *node_conflict_at(const struct leaderless_shards *shards, size_t place)
{
    Q_CHECK(place < node_conflict_count(shards));
    const uint64_t first = shards->conflicts->total - node_conflict_count(shards);
    return &shards->conflicts->ring[(first + place) % NODE_CONFLICTS_MAX];
}
