#include "sim/dialect/kept_data.h"

#include "base/err.h"
#include "db/machine/versions.h"
#include "node/context/facts.h"
#include "node/control/map/handover.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "sim/dialect/hosts.h"

/* The key's shard in the host's map; NULL if it has no map. */
static const struct cluster_shard *shard_at(struct testbed *bed, node_id place, uint32_t key)
{
    struct buf name = {0};
    const struct cluster_shard *shard =
        hosts_map(bed, place) != NULL
            ? losses_find_shard(bed, testnet_node(&bed->testnet, place)->ctx, key, &name)
            : NULL;
    buf_deinit(&name);
    return shard;
}

/* Whether the host's map has the key's shard on that host, or is moving it there. */
static bool is_wanted(struct testbed *bed, node_id place, uint32_t key)
{
    const struct cluster_shard *shard = shard_at(bed, place, key);
    const node_id self = node_self(testnet_node(&bed->testnet, place)->ctx);
    return shard != NULL && (cluster_members_have(&shard->replicas, self) ||
                             cluster_members_have(&shard->target, self));
}

/* Whether the host's map has moved the key's shard away, to only the last node of host `heir`. */
static bool has_one_heir(struct testbed *bed, node_id place, uint32_t key, node_id heir)
{
    const struct cluster_shard *shard = shard_at(bed, place, key);
    return shard != NULL && shard->replicas.count == 1 && !is_wanted(bed, place, key) &&
           bed->losses.views[heir].self == UINT64_C(1) << shard->replicas.nodes[0];
}

/* A replica that is being filled, or that has passed its data to others, may be deleted. */
static struct kept_version read_version(struct testbed *bed, node_id place, uint32_t key)
{
    const struct node *node = testnet_node(&bed->testnet, place);
    struct buf name = {0};
    struct kept_version version = {0};
    struct stored_version stored;
    const struct cluster_shard *shard =
        hosts_map(bed, place) != NULL ? losses_find_shard(bed, node->ctx, key, &name) : NULL;
    struct leaderless_replica *replica =
        shard != NULL ? groups_leaderless(node->groups, shard->group) : NULL;
    if (replica != NULL && replica->life.phase == LIFE_ACTIVE && replica->life.sealed == 0 &&
        stored_read(&replica->machine, buf_bytes(&name), &stored) == Q_OK) {
        version.stamp = version_stamp(&stored.record.version);
        stored_release(&replica->machine, &stored);
        (void)losses_read_stored(bed, node, key, &version.value); /* Absent stays absent. */
    }
    buf_deinit(&name);
    if (version.value == ORDER_ABSENT) {
        return version;
    }
    struct kept_version *first = &bed->kept.first_read[version.value % ORDER_OPS_MAX];
    *first = first->value == version.value ? *first : version;
    return *first;
}

static void keep_newer(struct kept_version *kept, struct kept_version version)
{
    *kept = dot_compare(version.stamp, kept->stamp) > 0 ? version : *kept;
}

void kept_data_note_key(struct testbed *bed, uint32_t key)
{
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        const struct node *node = testnet_node(&bed->testnet, place);
        struct kept_version *disk = &bed->kept.disks[place][key];
        const char *reason = NULL;
        if (node == NULL || node_health(node->ctx, &reason) != Q_OK) {
            continue;
        }
        /* A file for a handover has what the dropped replica had. */
        if (!handover_is_pending(node->control) && !handover_has_set_aside(node->control)) {
            *disk = (struct kept_version){0};
        }
        const struct kept_version version = read_version(bed, place, key);
        struct dot *passed_on = &bed->kept.passed_on[place][key];
        if (passed_on->hlc != 0 && is_wanted(bed, place, key)) {
            *passed_on = (struct dot){0};
        }
        if (dot_compare(version.stamp, *passed_on) != 0) {
            keep_newer(disk, version);
        }
        keep_newer(&bed->kept.owed[key], *disk);
    }
}

void kept_data_note_all(struct testbed *bed)
{
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        kept_data_note_key(bed, key);
    }
}

void kept_data_destroy(struct testbed *bed, node_id place)
{
    kept_data_note_all(bed);
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        const struct dot lost = bed->kept.disks[place][key].stamp;
        bed->kept.disks[place][key] = bed->kept.owed[key] = (struct kept_version){0};
        for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
            struct kept_version *disk = &bed->kept.disks[other][key];
            if (lost.hlc != 0 && dot_compare(disk->stamp, lost) == 0 &&
                has_one_heir(bed, other, key, place)) {
                bed->kept.passed_on[other][key] = lost;
                *disk = (struct kept_version){0};
            }
            keep_newer(&bed->kept.owed[key], *disk);
        }
    }
}

void kept_data_check(struct testbed *bed)
{
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        struct kept_version held = {0};
        for (uint32_t left = bed->members; left != 0; left &= left - 1) {
            keep_newer(&held, read_version(bed, (node_id)__builtin_ctz(left), key));
        }
        const struct kept_version *owed = &bed->kept.owed[key];
        /* A tombstone may have been purged before the checker has read it. */
        const bool is_purged =
            held.stamp.hlc == 0 && (owed->value == ORDER_ABSENT ||
                                    write_order_may_be_deleted(&bed->order, key, owed->value));
        if (dot_compare(held.stamp, owed->stamp) < 0 && !is_purged) {
            violation_report(&bed->violation, "kept",
                             "key %u ends as w%u, although an intact disk had the later w%u "
                             "(0 is a deletion) of node %u",
                             key, held.value, owed->value, owed->stamp.origin);
        }
    }
}
