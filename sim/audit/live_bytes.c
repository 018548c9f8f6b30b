#include "sim/audit/live_bytes.h"

#include "base/err.h"
#include "db/collection/page.h"
#include "db/machine/eviction.h"
#include "node/groups/groups.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

struct recount {
    uint64_t bytes;
    uint64_t unmeasured_keys;
    uint64_t keys;
    uint64_t keys_with_ttl;
    bool has_failed; /* A row could not be read. */
};

static void add_entries(
    struct engine *engine, group_id group, uint8_t tag, struct bytes contents, struct recount *sum)
{
    struct collection collection;
    collection_open_stored(&collection, engine, NULL, group, contents);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        const bool is_data =
            i == 0 || (tag == VALUE_HASH_TREE && i == 2) || (tag == VALUE_STREAM_TREE && i < 3);
        struct tree_entry entry;
        for (uint64_t rank = 0; is_data && tree_at(&collection.trees[i], rank, &entry); rank++) {
            sum->bytes += page_entry_size(entry.key, entry.value);
        }
    }
    sum->has_failed |= collection_close(&collection) != Q_OK;
}

static void add_key(struct engine *engine,
                    const struct machine *machine,
                    struct bytes key,
                    struct bytes row,
                    struct recount *sum)
{
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    const struct bytes contents = read_bytes(&r, reader_left(&r));
    const struct live_size recorded = live_size_of(key, header.type, contents);
    sum->keys++;
    sum->keys_with_ttl += key_own_expiry(header.expires_ms, &header.field_times) != 0;
    sum->unmeasured_keys += recorded.is_partial;
    /* The pages of a key that a reshard is copying here may not all have arrived. */
    if (value_is_tree(header.type) && !recorded.is_partial &&
        slot_ownership_may_change(machine, key)) {
        sum->bytes += key.size;
        add_entries(engine, machine->group, header.type, contents, sum);
    } else {
        sum->bytes += header.type == VALUE_STRING ? key.size + contents.size : recorded.bytes;
    }
}

/* Recounts the keys that the replica says it has counted. */
static struct recount recount_replica(const struct host *host, const struct machine *machine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, machine->group, SPACE_KEY);
    storage_key_space(&to, machine->group, SPACE_ELEMENT);
    const struct engine_ops *ops = host->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(host->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    struct recount sum = {0};
    uint64_t place = 0;
    struct bytes key;
    while (ops->iterator_next(iterator) &&
           storage_key_split(ops->iterator_key(iterator), &place, &key) &&
           place < machine->meta.layout.live.counted_to) {
        add_key(host->engine, machine, key, ops->iterator_value(iterator), &sum);
    }
    sum.has_failed |= ops->iterator_error(iterator) != Q_OK;
    ops->iterator_free(iterator);
    return sum;
}

void live_bytes_audit(struct host *host, group_id group)
{
    const struct machine *machine = &groups_replica(host->node->groups, group)->machine;
    const struct live_bytes *live = &machine->meta.layout.live;
    const char *error = NULL;
    /* A node that has failed may not have stored its last batch. */
    if (live->counted_to == 0 || node_health(host->node->ctx, &error) != Q_OK) {
        return;
    }
    const struct recount sum = recount_replica(host, machine);
    if (!sum.has_failed &&
        (sum.bytes != live->bytes || sum.unmeasured_keys != live->unmeasured_keys)) {
        oracle_report(&host->world->oracles[group], "live_bytes",
                      "node %u counts %llu bytes and %llu unmeasured keys, but has %llu and %llu",
                      host->id, (unsigned long long)live->bytes,
                      (unsigned long long)live->unmeasured_keys, (unsigned long long)sum.bytes,
                      (unsigned long long)sum.unmeasured_keys);
    }
}

/* Returns a node of the core that has a replica of the group, or NULL. */
static const struct host *find_holder(const struct world *world, group_id group)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (budget_is_in_core(world, id) && host_raft(&world->hosts[id], group) != NULL &&
            raft_configuration_has_member(&world->oracles[group].configuration, id)) {
            return &world->hosts[id];
        }
    }
    return NULL;
}

const char *live_bytes_unsettled(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *cache = cache_admin_keyspace(map);
    uint64_t bytes = 0;
    uint64_t victims = 0;
    for (size_t i = 0; cache != NULL && i < map->shard_count; i++) {
        const group_id group = map->shards[i].group;
        const struct host *host =
            map->shards[i].keyspace == cache->id ? find_holder(world, group) : NULL;
        if (host == NULL) {
            continue;
        }
        const struct machine *machine = &groups_replica(host->node->groups, group)->machine;
        if (machine_eviction_policy(machine) != cache->eviction) {
            return "a shard of the cache has another policy than the map";
        }
        if (cache->eviction != EVICTION_NONE && !machine_live_bytes_are_complete(machine)) {
            return "a shard of the cache has not counted its live bytes";
        }
        if (cache->eviction != EVICTION_NONE) {
            const struct recount sum = recount_replica(host, machine);
            const bool is_volatile = eviction_policy_is_volatile(cache->eviction);
            bytes += sum.bytes;
            victims += !machine_may_evict(machine) ? 0 : is_volatile ? sum.keys_with_ttl : sum.keys;
        }
    }
    return victims > 0 && bytes > cache->quota ? "the cache stays above its quota" : NULL;
}
