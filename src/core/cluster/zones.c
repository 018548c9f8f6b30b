#include "core/cluster/zones.h"

#include "base/check.h"
#include "core/cluster/processes.h"
#include "core/cluster/text.h"

/* --- Counting --------------------------------------------------------------------------------- */

size_t zone_sizes_find(const struct zone_sizes *sizes, const struct cluster_name *zone)
{
    size_t at = 0;
    while (at < sizes->count && memcmp(sizes->names[at], zone, sizeof *zone) != 0) {
        at++;
    }
    return at;
}

void zone_sizes_add(struct zone_sizes *sizes, const struct cluster_name *zone)
{
    if (zone->text[0] == '\0') {
        return;
    }
    const size_t at = zone_sizes_find(sizes, zone);
    if (at == sizes->count) {
        Q_CHECK(at <= CLUSTER_NODES_MAX);
        sizes->names[at] = zone;
        sizes->processes[at] = 0;
        sizes->count++;
    }
    sizes->processes[at]++;
}

bool zone_has_node(const struct cluster_map *map, node_id id, const struct cluster_name *zone)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    return node != NULL && bytes_equal(bytes_of_text(node->zone.text), bytes_of_text(zone->text));
}

void zone_sizes_count(const struct cluster_map *map, const bool *counts, struct zone_sizes *out)
{
    out->count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        if (cluster_counts_as_process(map, counts, i)) {
            zone_sizes_add(out, &map->nodes[i].zone);
        }
    }
}

void zone_sizes_count_staying(const struct cluster_map *map, struct zone_sizes *out)
{
    bool stays[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        stays[i] = cluster_node_stays(&map->nodes[i]);
    }
    zone_sizes_count(map, stays, out);
}

bool zone_sizes_fit(const struct zone_sizes *sizes, size_t voters)
{
    size_t room = 0;
    for (size_t i = 0; i < sizes->count; i++) {
        room += sizes->processes[i] < voters / 2 ? sizes->processes[i] : voters / 2;
    }
    return room >= voters;
}

/* --- Groups ----------------------------------------------------------------------------------- */

/* Whether the voters would span zones if node `moved` were in `zone`. */
static bool would_span(const struct cluster_map *map,
                       const struct cluster_members *voters,
                       node_id moved,
                       const struct cluster_name *zone)
{
    struct zone_sizes sizes;
    sizes.count = 0;
    for (size_t i = 0; i < voters->count; i++) {
        const struct cluster_node *node = cluster_map_node(map, voters->nodes[i]);
        if (node != NULL) {
            zone_sizes_add(&sizes, node->id == moved ? zone : &node->zone);
        }
    }
    return zone_sizes_fit(&sizes, voters->count);
}

bool zones_are_spanned(const struct cluster_map *map, const struct cluster_members *voters)
{
    static const struct cluster_name NO_ZONE = {0};
    return would_span(map, voters, NODE_NONE, &NO_ZONE);
}

bool zones_rule_is_required(const struct cluster_map *map, const struct cluster_shard *shard)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->must_span_zones &&
            (shard->group == CLUSTER_GROUP_ROOT || shard->keyspace == keyspace->id)) {
            return true;
        }
    }
    return false;
}

bool zones_rule_binds(const struct cluster_map *map, const struct cluster_shard *shard)
{
    return zones_rule_is_required(map, shard) && zones_are_spanned(map, &shard->replicas);
}

bool zones_rule_awaits_report(const struct cluster_map *map, const struct cluster_shard *shard)
{
    return !shard->spans_zones && zones_rule_is_required(map, shard) &&
           zones_are_spanned(map, &shard->target);
}

bool zones_rule_is_in_force(const struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == keyspace->id && !map->shards[i].spans_zones) {
            return false;
        }
    }
    return map->root.spans_zones;
}

bool zones_rule_is_suspended(const struct cluster_map *map, const struct cluster_keyspace *keyspace)
{
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    return keyspace->must_span_zones && !zone_sizes_fit(&sizes, keyspace->replication);
}

/* --- Changes of nodes ------------------------------------------------------------------------- */

const struct cluster_keyspace *zones_find_broken_keyspace(const struct cluster_map *map,
                                                          const struct zone_sizes *before,
                                                          const struct zone_sizes *after)
{
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->must_span_zones && zone_sizes_fit(before, keyspace->replication) &&
            !zone_sizes_fit(after, keyspace->replication)) {
            return keyspace;
        }
    }
    return NULL;
}

static bool is_broken_by(const struct cluster_map *map,
                         const struct cluster_members *voters,
                         node_id moved,
                         const struct cluster_name *zone)
{
    return zones_are_spanned(map, voters) && !would_span(map, voters, moved, zone);
}

/* Whether the zones would have too few nodes for a keyspace if `node` changed to `zone`. */
static bool is_needed_in_zone(const struct cluster_map *map,
                              const struct cluster_node *node,
                              const struct cluster_name *zone)
{
    struct zone_sizes before;
    zone_sizes_count_staying(map, &before);
    const size_t at = zone_sizes_find(&before, &node->zone);
    if (at == before.count || !cluster_node_stays(node) || node->first_cell != 0) {
        return false;
    }
    struct zone_sizes after = before;
    after.processes[at]--;
    zone_sizes_add(&after, zone);
    return zones_find_broken_keyspace(map, &before, &after) != NULL;
}

bool zones_allow_change(const struct cluster_map *map,
                        const struct cluster_node *node,
                        const struct cluster_name *zone,
                        struct text *refusal)
{
    bool is_needed = is_needed_in_zone(map, node, zone);
    for (size_t i = 0; i <= map->shard_count && !is_needed; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        is_needed = zones_rule_is_required(map, shard) &&
                    (is_broken_by(map, &shard->replicas, node->id, zone) ||
                     is_broken_by(map, &shard->target, node->id, zone));
    }
    if (is_needed) {
        text_word(refusal, "node ");
        text_number(refusal, node->id);
        text_word(refusal, " cannot change to zone ");
        text_word(refusal, zone->text);
        text_word(refusal, ", because --span-zones needs it where it is: start it with --zone ");
        text_word(refusal, node->zone.text);
        text_word(refusal, ", and drain it first");
    }
    return !is_needed;
}

void zones_print_need(struct text *text, size_t voters)
{
    if (voters < 2) {
        text_word(text, "one replica is in one zone");
        return;
    }
    text_number(text, voters);
    text_word(text, " replicas need ");
    if (voters % 2 == 0) {
        text_number(text, voters / 2);
        text_word(text, voters == 2 ? " node in each of two zones" : " nodes in each of two zones");
        return;
    }
    text_word(text, "three zones, with at most ");
    text_number(text, voters / 2);
    text_word(text, " in each");
}

/* --- Group 0 ---------------------------------------------------------------------------------- */

size_t zones_voters_wanted(const struct cluster_map *map, size_t processes)
{
    const size_t usual = cluster_voters_wanted(processes);
    if (!zones_rule_is_required(map, &map->root)) {
        return usual;
    }
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    const struct zone_sizes none = {0};
    if (zones_find_broken_keyspace(map, &sizes, &none) == NULL) {
        /* No keyspace with the rule fits the zones, so a change would gain nothing. */
        return zones_rule_binds(map, &map->root) ? map->root.replicas.count : usual;
    }
    /* Three zones or more get an odd number, with which any one of them may be lost. Two zones get
     * one voter more than usual, which tolerates as many failures. */
    size_t voters = sizes.count > 2 ? usual : usual + 1;
    while (voters > 3 && !zone_sizes_fit(&sizes, voters)) {
        voters -= 2;
    }
    return voters > 1 ? voters : 2;
}
