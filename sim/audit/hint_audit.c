#include "sim/audit/hint_audit.h"

#include "base/err.h"
#include "db/machine/versions.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

#include <stdio.h>

#define KEY_TEXT_SIZE 16

_Static_assert(SIM_NODES_MAX < 32, "a bit for each node");

static bool is_sound(const struct world *world, node_id id)
{
    const struct host *host = &world->hosts[id];
    return !host->is_damaged && !host->is_condemned && !host->is_absent;
}

static struct bytes key_text(uint32_t key, char out[KEY_TEXT_SIZE])
{
    return bytes_of(out, (size_t)snprintf(out, KEY_TEXT_SIZE, "k%u", key));
}

/* Returns a running node's replica of the group if it has its full state, or else NULL. */
static struct leaderless_replica *copy_at(const struct world *world, node_id id, group_id group)
{
    const struct host *host = &world->hosts[id];
    struct leaderless_replica *replica =
        host_has_booted(host) ? groups_leaderless(host->node->groups, group) : NULL;
    return replica != NULL && leaderless_has_state(replica) ? replica : NULL;
}

/* False when the key cannot be read. */
static bool find_stored(struct leaderless_replica *replica,
                        uint32_t key,
                        struct dot *out_dot,
                        bool *out_is_merged)
{
    char text[KEY_TEXT_SIZE];
    struct stored_version stored;
    if (stored_read(&replica->machine, key_text(key, text), &stored) != Q_OK) {
        return false;
    }
    *out_dot = stored.record.version.dot;
    *out_is_merged = stored.record.is_merged;
    stored_release(&replica->machine, &stored);
    return true;
}

static bool lacks(struct leaderless_replica *replica, const struct audited_write *write)
{
    struct dot stored = {0};
    bool is_merged = false;
    return !vector_covers(&replica->core.applied, write->dot) &&
           find_stored(replica, write->key, &stored, &is_merged) &&
           dot_compare(stored, write->dot) < 0;
}

static bool holds_hint(struct node *node, node_id target, const struct audited_write *write)
{
    struct hint_queue *queue =
        hint_store_queue(hints_store(node->leaderless), target, write->group);
    if (queue == NULL) {
        return false;
    }
    for (struct list *link = queue->items.next; link != &queue->items; link = link->next) {
        const struct payload *record = LIST_ITEM(link, struct hint_item, link)->hint->record;
        if (dot_compare(leaderless_record_dot(payload_bytes(record)), write->dot) == 0) {
            return true;
        }
    }
    return false;
}

/* Checks one write. Returns false when the write needs no further checks. */
static bool audit(struct world *world, struct audited_write *write)
{
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, write->group);
    const struct host *coordinator = &world->hosts[write->coordinator];
    if (shard == NULL || shard->changed != write->changed || !is_sound(world, coordinator->id)) {
        return false;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if ((write->lacking >> id & 1) == 0) {
            continue;
        }
        struct leaderless_replica *replica = copy_at(world, id, write->group);
        if (!is_sound(world, id) || (replica != NULL && !lacks(replica, write))) {
            write->lacking &= ~(UINT32_C(1) << id);
        } else if (replica != NULL && host_has_booted(coordinator) &&
                   !holds_hint(coordinator->node, id, write)) {
            violation_report(&world->violation, "hints",
                             "node %u acknowledged version %llu.%u of key %u; node %u lacks it, "
                             "and there is no hint",
                             coordinator->id, (unsigned long long)write->dot.hlc, write->dot.origin,
                             write->key, id);
        }
    }
    return write->lacking != 0;
}

static void audit_all(struct world *world)
{
    struct hint_audit *all = &world->causal_workload.hints;
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (audit(world, &all->writes[i])) {
            all->writes[kept++] = all->writes[i];
        }
    }
    all->count = kept;
}

void hint_audit_ask(struct causal_client *causal_client)
{
    struct world *world = causal_client->world;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        causal_client->maps.versions[id] =
            host_has_booted(host) ? node_map(host->node->ctx)->version : 0;
    }
    audit_all(world);
}

/* Whether the write must be hinted: it was forwarded, its origin stored it as a plain value under
 * the current replica set, and the coordinator has dropped no hints. */
static bool is_promised(const struct causal_client *causal_client,
                        const struct cluster_shard *shard,
                        struct dot dot)
{
    const struct world *world = causal_client->world;
    struct leaderless_replica *replica = copy_at(world, dot.origin, shard->group);
    struct dot stored = {0};
    bool is_merged = false;
    return dot.origin != causal_client->host &&
           causal_client->maps.versions[dot.origin] >= shard->changed &&
           hints_dropped(world->hosts[causal_client->host].node->leaderless) == 0 &&
           replica != NULL && find_stored(replica, causal_client->ask.key, &stored, &is_merged) &&
           dot_compare(stored, dot) == 0 && !is_merged;
}

void hint_audit_written(struct causal_client *causal_client, struct dot dot)
{
    struct world *world = causal_client->world;
    struct hint_audit *all = &world->causal_workload.hints;
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_number(world->maps.map, CAUSAL_KEYSPACE);
    if (!world->options.hints || keyspace == NULL || all->count == HINT_AUDIT_WRITES_MAX) {
        return;
    }
    char text[KEY_TEXT_SIZE];
    const group_id group = node_group_of_key(world->hosts[causal_client->host].node->ctx,
                                             keyspace->id, key_text(causal_client->ask.key, text));
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, group);
    if (shard == NULL || !is_promised(causal_client, shard, dot)) {
        return;
    }
    struct audited_write *write = &all->writes[all->count++];
    *write = (struct audited_write){.coordinator = causal_client->host,
                                    .group = group,
                                    .changed = shard->changed,
                                    .key = causal_client->ask.key,
                                    .dot = dot};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        write->lacking |= UINT32_C(1) << shard->replicas.nodes[i];
    }
    audit_all(world);
}
