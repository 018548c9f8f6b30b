#include "sim/check/eviction.h"

#include "base/check.h"
#include "base/err.h"
#include "db/cross_shard/locks.h"
#include "db/machine/eviction.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "node/raft/replica.h"
#include "sim/world/world.h"

struct policy_entry {
    raft_index index;
    uint64_t map_version;
    enum eviction_policy policy;
};

/* An entry that a replica has just applied, and not yet committed. */
struct applied {
    struct host *host;
    const struct machine *machine;
    raft_index index;
    struct request request;
};

/* ---- policies ---- */

static struct buf *policies_of(const struct applied *entry)
{
    return &entry->host->world->eviction_checker.policies[entry->machine->group];
}

/* Returns the last recorded policy entry before `index`; all zero if there is none. */
static struct policy_entry last_before(const struct buf *policies, raft_index index)
{
    const struct bytes all = buf_bytes(policies);
    struct policy_entry found = {0};
    for (size_t at = 0; at < all.size; at += sizeof found) {
        struct policy_entry next;
        memcpy(&next, all.data + at, sizeof next);
        found = next.index < index ? next : found;
    }
    return found;
}

static void note_policy(const struct applied *entry)
{
    struct world *world = entry->host->world;
    const group_id group = entry->machine->group;
    const struct policy_entry last = last_before(policies_of(entry), UINT64_MAX);
    const struct policy_entry next = {
        entry->index, (uint64_t)entry->request.b,
        (enum eviction_policy)(entry->request.a & ~EVICTION_COUNTS_MOVES)};
    if (next.index > last.index && next.map_version >= last.map_version) {
        buf_append(policies_of(entry), bytes_of(&next, sizeof next));
    }
    const struct cluster_map *map = world->maps.map;
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    if (shard != NULL && cluster_map_keyspace(map, shard->keyspace) != cache_admin_keyspace(map)) {
        oracle_report(&world->oracles[group], "eviction",
                      "entry %llu sets a policy in a keyspace that never had one",
                      (unsigned long long)entry->index);
    }
}

/* The checker misses an entry that replicas have applied only while they started. The state then
 * names a newer map than the checker knows. */
static enum eviction_policy policy_at(const struct applied *entry)
{
    const struct policy_entry last = last_before(policies_of(entry), entry->index);
    return machine_eviction_map_version(entry->machine) > last.map_version
               ? machine_eviction_policy(entry->machine)
               : last.policy;
}

/* ---- evicted keys ---- */

static bool parse_header(struct bytes row, struct value_header *out_header)
{
    struct reader r = reader_of(row);
    value_header_read(&r, out_header);
    return !r.failed;
}

/* Reads the header that the key had before the entry deleted it. False if it cannot be read. */
static bool read_deleted(const struct applied *entry,
                         struct bytes key,
                         struct value_header *out_header)
{
    const struct overlay *overlay = &entry->machine->overlay;
    struct storage_key row;
    storage_key_of(&row, entry->machine->group, key);
    for (size_t i = overlay->operation_count; i > 0; i--) {
        const struct engine_operation *operation = &overlay->operations[i - 1];
        if (operation->kind == ENGINE_PUT && bytes_equal(operation->key, storage_key_bytes(&row))) {
            return parse_header(operation->value, out_header);
        }
    }
    struct engine_value stored;
    if (engine_get(entry->host->engine, storage_key_bytes(&row), &stored) != Q_OK) {
        return false;
    }
    const bool is_sound = parse_header(stored.bytes, out_header);
    engine_value_release(entry->host->engine, &stored);
    return is_sound;
}

static bool is_named(struct bytes victims, struct bytes key, hlc_time version)
{
    struct reader r = reader_of(victims);
    struct eviction_victim victim;
    while (eviction_victim_next(&r, &victim)) {
        if (victim.version == version && bytes_equal(victim.key, key)) {
            return true;
        }
    }
    return false;
}

static bool is_announced(const struct machine *machine, struct bytes key, const char *name)
{
    struct reader r = notifications_taken(machine);
    struct notification next;
    bool is_found = false;
    while (notification_read(&r, &next)) {
        for (event_list events = next.events; events != 0; events >>= 8) {
            is_found |= bytes_equal(next.key, key) && strcmp(event_name(events), name) == 0;
        }
    }
    return is_found;
}

/* Returns why the key must not have been evicted, or NULL. */
static const char *objection_to(const struct applied *entry, struct bytes key)
{
    const struct machine *machine = entry->machine;
    const enum eviction_policy policy = policy_at(entry);
    struct value_header header;
    if (policy == EVICTION_NONE) {
        return "without a policy";
    }
    if (machine->meta.layout.expiry_held_ms != 0) {
        return "under Q.HOLDEXPIRY";
    }
    if (locks_hold_key(machine, key) || locks_stop_all_writes(machine) ||
        !slot_ownership_may_change(machine, key)) {
        return "while it is locked or moving";
    }
    if (!is_announced(machine, key, "evicted")) {
        return "without the event `evicted`";
    }
    if (!read_deleted(entry, key, &header)) {
        return NULL;
    }
    if (eviction_policy_is_volatile(policy) &&
        key_own_expiry(header.expires_ms, &header.field_times) == 0) {
        return "without a TTL, under a volatile policy";
    }
    return is_named(entry->request.args[0], key, header.hlc) ? NULL
                                                             : "at a version that it does not name";
}

/* Returns why the key must not have been removed as expired, or NULL. */
static const char *objection_to_expiry(const struct applied *entry, struct bytes key)
{
    struct value_header header;
    if (!is_announced(entry->machine, key, "expired")) {
        return "as expired, without that event";
    }
    const bool is_live =
        read_deleted(entry, key, &header) &&
        (header.expires_ms == 0 || header.expires_ms > machine_expiry_ms(entry->machine));
    return is_live ? "as expired, before its time" : NULL;
}

static void check_evicted(const struct applied *entry)
{
    struct machine_change change;
    for (size_t at = 0; machine_next_change(entry->machine, &at, &change);) {
        const char *objection = change.op == OP_EXPIRE_FIELDS ? NULL
                                : change.op == OP_TICK ? objection_to_expiry(entry, change.key)
                                                       : objection_to(entry, change.key);
        if (objection != NULL) {
            oracle_report(&entry->host->world->oracles[entry->machine->group], "eviction",
                          "node %u: entry %llu evicts '%.*s' %s", entry->host->id,
                          (unsigned long long)entry->index, (int)change.key.size,
                          (const char *)change.key.data, objection);
        }
    }
}

/* ---- following a node ---- */

void eviction_check_entry(struct host *host, const struct replica *replica, raft_index index)
{
    const struct raft_entry *logged = raft_log_at(&replica->raft.log, index);
    const enum op op =
        logged->kind == RAFT_ENTRY_COMMAND ? request_peek_op(logged->payload) : OP_TICK;
    if ((op != OP_EVICT && op != OP_EVICTION_POLICY) || !host->world->options.evicts) {
        return;
    }
    struct applied entry = {.host = host, .machine = &replica->machine, .index = index};
    const int err = request_decode(logged->payload, &entry.request, host->world->maps.args);
    Q_CHECK(err == Q_OK);
    if (op == OP_EVICT) {
        check_evicted(&entry);
    } else {
        note_policy(&entry);
    }
}

void eviction_checker_deinit(struct eviction_checker *checker)
{
    for (size_t i = 0; i < SIM_GROUPS_MAX; i++) {
        buf_deinit(&checker->policies[i]);
    }
}
