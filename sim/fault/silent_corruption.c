#include "sim/fault/silent_corruption.h"

#include "base/check.h"
#include "base/err.h"
#include "db/machine/keys.h"
#include "db/machine/versions.h"
#include "node/groups/groups.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/shards.h"
#include "node/raft/replica.h"
#include "sim/audit/local_probe.h"
#include "sim/fault/budget.h"
#include "sim/fault/kinds.h"
#include "sim/world/draw.h"

#include <inttypes.h>

#define HURRY_US (UINT64_C(4) * SECOND)
/* Offset of the version in a value header, after the type and flags. */
#define VERSION_AT 2

void corruption_deinit(struct silent_corruption *silent)
{
    for (size_t i = 0; i < CORRUPTION_MAX; i++) {
        buf_deinit(&silent->rows[i].key);
        buf_deinit(&silent->rows[i].right);
        buf_deinit(&silent->rows[i].wrong);
    }
}

bool corruption_is_anywhere(const struct world *world)
{
    return world->silent.node != NODE_NONE;
}

bool corruption_is_in_copy(const struct world *world)
{
    return corruption_is_anywhere(world) && world_is_leaderless(world, world->silent.group);
}

bool corruption_is_on(const struct world *world, const struct host *host, group_id group)
{
    return world->silent.node == host->id && world->silent.group == group;
}

static bool may_strike(const struct world *world, const struct host *host)
{
    return world->options.checksum_every_ms > 0 && world->silent.row_count < CORRUPTION_MAX &&
           world->silent.node == NODE_NONE && host_has_booted(host) &&
           node_is_active(host->node->groups) && !host->is_damaged && !host->is_condemned &&
           !host->is_outside && budget_may_damage(world, host) &&
           host->damage.next == DAMAGE_NONE && host->damage.done == DAMAGE_NONE &&
           host->damage.old_disk == NULL && host->crashes_left == 0;
}

/* Returns the group of a row, which is the first four bytes of its key. */
static group_id group_of(struct bytes row)
{
    struct reader r = reader_of(row);
    group_id group = 0;
    for (int i = 0; i < 4; i++) {
        group = group << 8 | read_u8(&r);
    }
    Q_CHECK(!r.failed && group < SIM_GROUPS_MAX);
    return group;
}

/* Whether the shard's other replicas can outvote this host's replica. */
static bool has_majority_without(const struct host *host, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(host->world->maps.map, group);
    return shard->replicas.count > 2 && cluster_members_have(&shard->replicas, host->id) &&
           !cluster_shard_is_moving(shard);
}

/* Whether some workload compares this key's version. Transactions and pipeliners do for keys in
 * braces, SET IFVERSION for registers ("r0"), causal clients for their keys ("rover6"), cross-shard
 * clients for accounts ("xa0"), and MOVE for its source ("moved1"). A conditional write that leaves
 * an expiring register ("t0") unchanged stores that version with its request id. A wrong version in
 * these keys would change what an entry does on one replica, and so the replies that clients check.
 * scenario/spreading_damage.h injects that case. */
static bool has_versions_compared(struct bytes key)
{
    return key.data[0] == '{' || key.data[0] == 'r' || key.data[0] == 't' ||
           (key.size > 1 && memcmp(key.data, "xa", 2) == 0) ||
           (key.size > 4 && memcmp(key.data, "moved", 5) == 0);
}

static bool is_for_it(const struct host *host, struct bytes row, bool of_copy)
{
    uint64_t place = 0;
    struct bytes key;
    if (!storage_key_split(row, &place, &key) || key.size == 0 || has_versions_compared(key)) {
        return false;
    }
    const group_id group = group_of(row);
    if (of_copy || world_is_leaderless(host->world, group)) {
        return of_copy && world_is_leaderless(host->world, group) &&
               key.data[0] == CORRUPTION_UNREAD_KEYS && has_majority_without(host, group);
    }
    return host_raft(host, group) != NULL && !node_is_quarantined(host->node->groups, group);
}

/* Copies the `which`-th row that may be corrupted into `out`. If `which` is 0, only counts such
 * rows. */
static uint64_t find_row(const struct host *host,
                         bool of_copy,
                         uint64_t which,
                         struct corruption_row *out)
{
    const struct engine_ops *ops = host->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(host->engine, NULL, bytes_of(NULL, 0), bytes_of(NULL, 0));
    uint64_t count = 0;
    while (ops->iterator_next(iterator)) {
        const struct bytes row = ops->iterator_key(iterator);
        if (is_for_it(host, row, of_copy) && ++count == which) {
            buf_append(&out->key, row);
            buf_append(&out->right, ops->iterator_value(iterator));
            break;
        }
    }
    ops->iterator_free(iterator);
    return count;
}

/* Flips one bit of the row's version, which no client reads. */
static void corrupt_replica(struct world *world, struct corruption_row *row)
{
    const struct bytes right = buf_bytes(&row->right);
    const size_t at = VERSION_AT + (size_t)prng_below(&world->prng, 8);
    Q_CHECK(right.size > at);
    buf_append(&row->wrong, bytes_of(right.data, at));
    buf_append_uint(&row->wrong, right.data[at] ^ 1U << prng_below(&world->prng, 8), 1);
    buf_append(&row->wrong, bytes_of(right.data + at + 1, right.size - at - 1));
}

static void corrupt_copy(struct world *world, struct corruption_row *row, group_id group)
{
    const struct bytes right = buf_bytes(&row->right);
    struct storage_key deleted;
    Q_CHECK(right.size > 0);
    /* A CRDT value is only ever removed: wrong parts of it could merge into other replicas, where
     * they could not be recognized. */
    const bool merges = value_is_merged(right.data[0]);
    switch (merges ? 2 : prng_below(&world->prng, 3)) {
    case 0: /* Another value. */
        buf_append(&row->wrong, bytes_of(right.data, right.size - 1));
        buf_append_uint(&row->wrong, right.data[right.size - 1] ^ 1U, 1);
        return;
    case 1: /* A key that was deleted and whose tombstone is gone. */
        storage_key_of(&deleted, group, bytes_of_text("deleted"));
        buf_append(&row->wrong, right);
        buf_clear(&row->right);
        buf_clear(&row->key);
        buf_append(&row->key, storage_key_bytes(&deleted));
        return;
    default: /* Delete the row. A state transfer may spread the loss to any replica. */
        for (node_id id = 1; id <= world->options.node_count; id++) {
            world->hosts[id].copy_was_wrong = true;
        }
        return;
    }
}

void fault_silent(struct world *world)
{
    struct silent_corruption *silent = &world->silent;
    struct host *host = fault_pick_host(world);
    const bool of_copy = world->options.rover_count > 0 &&
                         (world->options.rover_strings || prng_chance(&world->prng, 2, 3));
    const uint64_t count =
        host != NULL && may_strike(world, host) && (!of_copy || budget_is_sound(world))
            ? find_row(host, of_copy, 0, NULL)
            : 0;
    if (count == 0) {
        fault_found_nothing(world);
        return;
    }
    struct corruption_row *row = &silent->rows[silent->row_count];
    (void)find_row(host, of_copy, prng_between(&world->prng, 1, count), row);
    silent->row_count++;
    silent->node = host->id;
    silent->group = group_of(buf_bytes(&row->key));
    if (world_is_leaderless(world, silent->group)) {
        corrupt_copy(world, row, silent->group);
        host->copy_was_wrong = true;
    } else {
        corrupt_replica(world, row);
        host->groups[silent->group].was_wrong = true;
    }
    budget_damaged(host);
    sim_engine_corrupt(host->engine, buf_bytes(&row->key), buf_bytes(&row->wrong));
    uint64_t place = 0;
    struct bytes key = {0};
    (void)storage_key_split(buf_bytes(&row->key), &place, &key);
    world_trace(world, "node %u: key %.*s of group %u changes silently", host->id, (int)key.size,
                (const char *)key.data, silent->group);
}

void fault_silent_end(struct world *world, uint64_t node)
{
    struct host *host = &world->hosts[node];
    if (world->phase == PHASE_FIRE && host->node != NULL && !host_is_paused(host)) {
        host_crash(host, true, draw_log_uniform(&world->prng, MILLISECOND, 2 * SECOND));
    }
}

static bool holds_wrong(const struct host *host, const struct corruption_row *row)
{
    struct engine_value value;
    if (engine_get(host->engine, buf_bytes(&row->key), &value) != Q_OK) {
        return false;
    }
    const bool is_wrong = bytes_equal(value.bytes, buf_bytes(&row->wrong));
    engine_value_release(host->engine, &value);
    return is_wrong;
}

static struct value_header header_of(struct bytes row, struct dot *out_dot)
{
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    *out_dot = (struct dot){.hlc = header.hlc, .origin = read_u32(&r)};
    Q_CHECK(!r.failed);
    return header;
}

/* Whether this replica counts the lost version as received but still holds an older one, because it
 * has taken over the state of the corrupt replica. */
static bool has_inherited_loss(const struct host *host, const struct corruption_row *row)
{
    const struct bytes key = buf_bytes(&row->key);
    struct leaderless_status status;
    struct engine_value value;
    if (!host_copy(host, group_of(key), &status) || !status.is_whole ||
        engine_get(host->engine, key, &value) != Q_OK) {
        return false;
    }
    struct dot lost;
    struct dot held;
    /* A replica keeps a count of its CRDT values, which restoring a row of the other kind would
     * falsify. */
    const bool is_same_kind = value_is_merged(header_of(buf_bytes(&row->right), &lost).type) ==
                              value_is_merged(header_of(value.bytes, &held).type);
    engine_value_release(host->engine, &value);
    return is_same_kind && dot_compare(held, lost) < 0 && vector_covers(&status.applied, lost);
}

static void end_corruption(struct world *world, const char *how)
{
    struct host *host = &world->hosts[world->silent.node];
    world_trace(world, "node %u: the value that had changed %s", host->id, how);
    world->silent.node = NODE_NONE;
    /* A power loss must not bring the wrong value back. */
    (void)host->engine->ops->flush(host->engine, true);
    budget_repaired(host);
}

static void put_right(struct host *host, const struct corruption_row *row)
{
    const struct bytes key = buf_bytes(&row->key);
    const group_id group = group_of(key);
    host->groups[group].was_wrong = true;
    host->copy_was_wrong = true;
    sim_engine_corrupt(host->engine, key, buf_bytes(&row->right));
    world_trace(host->world, "node %u: a value that was wrong elsewhere is put right", host->id);
}

void corruption_observe(struct host *host)
{
    struct world *world = host->world;
    struct silent_corruption *silent = &world->silent;
    for (size_t i = 0; i < silent->row_count; i++) {
        const struct corruption_row *row = &silent->rows[i];
        const bool is_its_own = host->id == silent->node && i + 1 == silent->row_count;
        const bool is_wrong = holds_wrong(host, row);
        if (buf_size(&row->wrong) == 0) {
            if (silent->node != NODE_NONE && i + 1 == silent->row_count && !is_its_own &&
                has_inherited_loss(host, row)) {
                put_right(host, row);
            }
            /* This corruption deleted the row. A row that reappears may hold only part of the
             * value, so corruption_compare decides when it is repaired. */
            continue;
        }
        if (is_its_own && !is_wrong) {
            end_corruption(world, "is right again");
        } else if (!is_its_own && is_wrong) {
            put_right(host, row);
            if (silent->node != NODE_NONE && i + 1 == silent->row_count) {
                put_right(&world->hosts[silent->node], row);
                end_corruption(world, "has spread and is put right");
            }
        }
    }
}

/* Gives the other replicas this one's version of the damaged key, if it has one. */
static bool overwrite_from(struct world *world, struct leaderless_replica *source)
{
    const struct silent_corruption *silent = &world->silent;
    uint64_t place = 0;
    struct bytes key;
    struct stored_version stored;
    if (!storage_key_split(buf_bytes(&silent->rows[silent->row_count - 1].key), &place, &key) ||
        stored_read(&source->machine, key, &stored) != Q_OK) {
        return false;
    }
    const bool exists = version_exists(&stored.record.version);
    for (node_id id = 1; id <= world->options.node_count && exists; id++) {
        struct host *host = &world->hosts[id];
        struct leaderless_replica *replica =
            host_has_booted(host) ? groups_leaderless(host->node->groups, silent->group) : NULL;
        if (replica != NULL && replica != source) {
            struct payload *payload =
                payload_new(LEADERLESS_RECORD_HEAD_MAX + key.size + stored.record.value.size);
            struct writer w = writer_of(payload->data, payload->size);
            leaderless_record_encode(&stored.record, &w);
            payload->size = writer_size(&w);
            leaderless_log_append(replica, LEADERLESS_ENTRY_RESTORE, payload, NULL);
            host_touch(host);
        }
    }
    stored_release(&source->machine, &stored);
    return exists;
}

/* A lagging replica may merge its old parts with the rest of a lost CRDT value, so that no majority
 * agrees. Once a replica has reported that, this overwrites the key, as an operator would. */
static void overwrite_if_reported(struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        struct leaderless_replica *replica =
            host_has_booted(host) ? groups_leaderless(host->node->groups, world->silent.group)
                                  : NULL;
        if (replica != NULL && replica->checks.differing > 0 && overwrite_from(world, replica)) {
            world_trace(world, "node %u reports that no majority agrees; the key is overwritten",
                        id);
            return;
        }
    }
}

void corruption_compare(struct world *world)
{
    const struct silent_corruption *silent = &world->silent;
    if (!corruption_is_anywhere(world) ||
        buf_size(&silent->rows[silent->row_count - 1].wrong) > 0) {
        return;
    }
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, silent->group);
    if (shard == NULL || final_copies_agree(world, shard)) {
        end_corruption(world, "is right again");
    }
}

void corruption_check_copies(struct host *host)
{
    const uint64_t findings = node_leaderless_findings(host->node->leaderless);
    if (findings > 0 && !host->copy_was_wrong) {
        violation_report(&host->world->violation, "scrub",
                         "node %u found %" PRIu64 " keys of its leaderless copies wrong, and none "
                         "ever was",
                         host->id, findings);
    }
}

/* Sends a local read of the corrupt key to the quarantined replica. */
static void probe(struct host *host)
{
    const struct silent_corruption *silent = &host->world->silent;
    uint64_t place = 0;
    struct bytes key;
    if (silent->row_count == 0 ||
        !storage_key_split(buf_bytes(&silent->rows[silent->row_count - 1].key), &place, &key) ||
        !node_is_quarantined(host->node->groups,
                             node_group_of_key(host->node->ctx, KEYSPACE_NONE, key))) {
        return;
    }
    if (local_probe_is_served(host, key)) {
        violation_report(&host->world->violation, "fence",
                         "node %u answers a local read though it is fenced", host->id);
    }
}

void corruption_check_quarantine(struct host *host, const struct replica *replica)
{
    const group_id group = replica->group;
    struct world *world = host->world;
    struct host_group *of = &host->groups[group];
    if (replica->quarantine.miscount != MISCOUNT_NONE) {
        violation_report(&world->violation, "key_count",
                         "node %u finds a wrong count of keys, and no fault has removed one",
                         host->id);
    }
    if (!replica->quarantine.is_up) {
        of->fenced_since_us = FOREVER;
        return;
    }
    if (replica_is_filling(replica)) {
        of->refuses_since_us = FOREVER;
    } else if (of->fenced_since_us == FOREVER || of->refuses_since_us == FOREVER) {
        of->refuses_since_us = world->now_us;
    }
    if (of->fenced_since_us != FOREVER) {
        return;
    }
    of->fenced_since_us = world->now_us;
    world_trace(world, "node %u%s: fenced", host->id, world->group_names[group]);
    if (world->phase == PHASE_FIRE && prng_chance(&world->prng, 1, 2)) {
        fault_ends_after(world, FAULT_SILENT,
                         draw_log_uniform(&world->prng, MILLISECOND, SECOND / 2), host->id);
    }
    if (!of->was_wrong) {
        violation_report(&world->violation, "fence",
                         "node %u group %u is fenced, and its state was never wrong", host->id,
                         group);
    }
    probe(host);
}

void corruption_speed_up_repair(struct world *world)
{
    struct silent_corruption *silent = &world->silent;
    if (silent->node == NODE_NONE || world->now_us < silent->asked_at_us + HURRY_US) {
        return;
    }
    silent->asked_at_us = world->now_us;
    if (world_is_leaderless(world, silent->group)) {
        struct host *host = &world->hosts[silent->node];
        overwrite_if_reported(world);
        if (host->node != NULL && !host_is_paused(host)) {
            /* A restart makes the node compare its leaderless replicas with its peers'. */
            host_crash(host, false, MILLISECOND);
        }
        return;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct host *host = &world->hosts[id];
        const struct raft *raft = host_is_paused(host) ? NULL : host_raft(host, silent->group);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            world_trace(world, "node %u is asked to hand over, so that states are compared", id);
            node_resign(host->node->groups);
            host_touch(host);
        }
    }
}
