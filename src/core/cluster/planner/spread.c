/* Chooses nodes for replicas by process, zone and load (spread.h). A node's "place" is its index in
 * map->nodes. */
#include "core/cluster/planner/spread.h"

#include "base/check.h"
#include "core/cluster/processes.h"

size_t spread_place(const struct spread *spread, node_id id)
{
    const struct cluster_node *node = cluster_map_node(spread->map, id);
    Q_CHECK(node != NULL);
    return (size_t)(node - spread->map->nodes);
}

static uint16_t zone_of(const struct cluster_map *map, size_t place)
{
    for (size_t i = 0; i < place; i++) {
        if (memcmp(&map->nodes[i].zone, &map->nodes[place].zone, sizeof map->nodes[i].zone) == 0) {
            return (uint16_t)i;
        }
    }
    return (uint16_t)place;
}

void spread_init(struct spread *spread,
                 const struct cluster_map *map,
                 const bool *is_dead,
                 const bool *is_given_up)
{
    Q_CHECK(map->node_count > 0 && map->node_count <= CLUSTER_NODES_MAX);
    memset(spread, 0, sizeof *spread);
    spread->map = map;
    spread->last = map->node_count - 1;
    for (size_t i = 0; i < map->node_count; i++) {
        struct spread_node *node = &spread->nodes[i];
        const bool given_up = is_given_up != NULL && is_given_up[i];
        node->may_keep = map->nodes[i].state == CLUSTER_NODE_NORMAL && !given_up;
        node->may_take = node->may_keep && !(is_dead != NULL && is_dead[i]);
        node->zone = zone_of(map, i);
        node->process = cluster_node_process(&map->nodes[i]);
    }
}

void spread_count(struct spread *spread, keyspace_id keyspace)
{
    spread->keyspace = keyspace;
    for (size_t i = 0; i < spread->map->shard_count; i++) {
        const struct cluster_shard *shard = &spread->map->shards[i];
        for (size_t j = 0; j < shard->target.count; j++) {
            struct spread_node *node = &spread->nodes[spread_place(spread, shard->target.nodes[j])];
            node->load++;
            node->keyspace_load += shard->keyspace == keyspace;
            node->leads += j == 0;
        }
    }
}

size_t spread_in_zone(const struct spread *spread,
                      const struct cluster_members *members,
                      uint16_t zone)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += spread->nodes[spread_place(spread, members->nodes[i])].zone == zone;
    }
    return count;
}

bool spread_has_room(const struct spread *spread, size_t place, size_t others)
{
    return spread->zone_limit == 0 ||
           (others < spread->zone_limit && spread->map->nodes[place].zone.text[0] != '\0');
}

bool spread_is_over_limit(const struct spread *spread,
                          const struct cluster_members *members,
                          size_t place)
{
    return spread->zone_limit > 0 &&
           !spread_has_room(spread, place,
                            spread_in_zone(spread, members, spread->nodes[place].zone) - 1);
}

/* A node's position in the round-robin order; 0 = next. */
static size_t turns_until(const struct spread *spread, size_t place)
{
    const size_t count = spread->map->node_count;
    return (place + count - spread->last - 1) % count;
}

static bool is_better(const struct spread *spread, size_t a, size_t b)
{
    const struct spread_node *left = &spread->nodes[a];
    const struct spread_node *right = &spread->nodes[b];
    if (left->load != right->load) {
        return left->load < right->load;
    }
    if (left->keyspace_load != right->keyspace_load) {
        return left->keyspace_load < right->keyspace_load;
    }
    return turns_until(spread, a) < turns_until(spread, b);
}

size_t spread_choose(const struct spread *spread, const struct cluster_members *members)
{
    size_t places[CLUSTER_REPLICAS_MAX] = {0};
    for (size_t i = 0; i < members->count; i++) {
        places[i] = spread_place(spread, members->nodes[i]);
    }
    size_t best = SPREAD_NOBODY;
    size_t best_in_zone = 0;
    for (size_t i = 0; i < spread->map->node_count; i++) {
        bool may_take = spread->nodes[i].may_take;
        size_t in_zone = 0;
        for (size_t j = 0; j < members->count; j++) {
            may_take = may_take && spread->nodes[places[j]].process != spread->nodes[i].process;
            in_zone += spread->nodes[places[j]].zone == spread->nodes[i].zone;
        }
        may_take = may_take && spread_has_room(spread, i, in_zone);
        if (may_take && (best == SPREAD_NOBODY || in_zone < best_in_zone ||
                         (in_zone == best_in_zone && is_better(spread, i, best)))) {
            best = i;
            best_in_zone = in_zone;
        }
    }
    return best;
}

void spread_add(struct spread *spread, struct cluster_members *members, size_t place)
{
    Q_CHECK(place < spread->map->node_count && members->count < CLUSTER_REPLICAS_MAX);
    members->nodes[members->count++] = spread->map->nodes[place].id;
    spread->nodes[place].load++;
    spread->nodes[place].keyspace_load++;
    spread->last = place;
}

void spread_remove(struct spread *spread, struct cluster_members *members, size_t place)
{
    const node_id id = spread->map->nodes[place].id;
    size_t kept = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (members->nodes[i] != id) {
            members->nodes[kept++] = members->nodes[i];
        }
    }
    Q_CHECK(kept + 1 == members->count && spread->nodes[place].load > 0);
    members->count = (uint8_t)kept;
    members->nodes[kept] = NODE_NONE;
    spread->nodes[place].load--;
    spread->nodes[place].keyspace_load -= spread->nodes[place].keyspace_load > 0;
}

void spread_lead(struct spread *spread, struct cluster_members *members)
{
    Q_CHECK(members->count > 0);
    size_t best = 0;
    for (size_t i = 1; i < members->count; i++) {
        if (spread->nodes[spread_place(spread, members->nodes[i])].leads <
            spread->nodes[spread_place(spread, members->nodes[best])].leads) {
            best = i;
        }
    }
    /* Rotate instead of swapping, so that the others keep their cyclic order. */
    struct cluster_members turned = {.count = members->count};
    for (size_t i = 0; i < members->count; i++) {
        turned.nodes[i] = members->nodes[(best + i) % members->count];
    }
    *members = turned;
    spread->nodes[spread_place(spread, members->nodes[0])].leads++;
}

void spread_fill(struct spread *spread, size_t wanted, struct cluster_members *out_members)
{
    *out_members = (struct cluster_members){0};
    while (out_members->count < wanted) {
        const size_t place = spread_choose(spread, out_members);
        if (place == SPREAD_NOBODY) {
            break;
        }
        spread_add(spread, out_members, place);
    }
    if (out_members->count > 0) {
        spread_lead(spread, out_members);
    }
}
