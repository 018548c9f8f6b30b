#include "node/leaderless/conflicts.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"

struct conflicts {
    uint64_t total;
    struct node_conflict ring[NODE_CONFLICTS_MAX];
};

static size_t keep(uint8_t *to, size_t room, struct bytes from)
{
    if (from.size > 0) {
        memcpy(to, from.data, from.size < room ? from.size : room);
    }
    return from.size;
}

void conflicts_look(struct node *node,
                    group_id shard,
                    const struct leaderless_record *won,
                    const struct leaderless_record *lost)
{
    const struct cluster_shard *of = cluster_map_shard(node->view.map, shard);
    if (of == NULL || (won->has_deps && token_has(&won->deps, shard, lost->version.dot))) {
        return;
    }
    Q_MARK(LEADERLESS_CONFLICT);
    if (node->copies->conflicts == NULL) {
        node->copies->conflicts = heap_alloc(sizeof *node->copies->conflicts);
    }
    struct node_conflict *conflict =
        &node->copies->conflicts->ring[node->copies->conflicts->total++ % NODE_CONFLICTS_MAX];
    *conflict = (struct node_conflict){
        .keyspace = of->keyspace,
        .wall_ms = node->env->wall_ms(node->env->context),
        .won_by = won->version.dot.origin,
        .won_ms = hlc_to_ms(won->version.dot.hlc),
        .lost_by = lost->version.dot.origin,
        .lost_ms = hlc_to_ms(lost->version.dot.hlc),
        .was_deletion = lost->version.is_tombstone,
    };
    conflict->key_size = keep(conflict->key, sizeof conflict->key, lost->key);
    conflict->value_size = keep(conflict->value, sizeof conflict->value, lost->value);
}

void conflicts_free(struct conflicts *conflicts)
{
    heap_free(conflicts);
}

uint64_t node_conflict_total(const struct node *node)
{
    return node->copies->conflicts != NULL ? node->copies->conflicts->total : 0;
}

size_t node_conflict_count(const struct node *node)
{
    const uint64_t total = node_conflict_total(node);
    return total < NODE_CONFLICTS_MAX ? (size_t)total : NODE_CONFLICTS_MAX;
}

const struct node_conflict *node_conflict_at(const struct node *node, size_t place)
{
    Q_CHECK(place < node_conflict_count(node));
    const uint64_t first = node->copies->conflicts->total - node_conflict_count(node);
    return &node->copies->conflicts->ring[(first + place) % NODE_CONFLICTS_MAX];
}
