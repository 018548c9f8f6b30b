#include "sim/dialect/losses.h"

#include "base/check.h"
#include "base/err.h"
#include "db/machine/versions.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "sim/dialect/evictions.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>

_Static_assert(LOSSES_HOST_SETS == TESTBED_HOST_SETS, "one entry for each set of hosts");

static uint64_t node_bit(node_id id)
{
    Q_CHECK(id < 64);
    return UINT64_C(1) << id;
}

/* Returns the members as a set of nodes, and adds their hosts to `holders`. */
static uint64_t note_members(const struct cluster_map *map,
                             const struct cluster_members *members,
                             uint32_t *holders)
{
    uint64_t nodes = 0;
    for (size_t i = 0; i < members->count; i++) {
        nodes |= node_bit(members->nodes[i]);
    }
    *holders |= hosts_of_members(map, members);
    return nodes;
}

static void print_members(const struct cluster_members *members, struct buf *out)
{
    for (size_t i = 0; i < members->count; i++) {
        buf_append_format(out, " %u", members->nodes[i]);
    }
}

static void trace_map(const struct testbed *bed, node_id place, const struct cluster_map *map)
{
    struct buf text = {0};
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        buf_append_format(&text, " %u@%u", member->id, hosts_place_of(member));
        if (member->state != CLUSTER_NODE_NORMAL) {
            buf_append_format(&text, "(%s)", cluster_node_state_text(member->state));
        }
    }
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        buf_append_format(&text, "; g%u:", shard->group);
        print_members(&shard->replicas, &text);
        if (cluster_shard_is_moving(shard)) {
            buf_append_text(&text, " ->");
            print_members(&shard->target, &text);
        }
    }
    if (map->cluster_version < CLUSTER_VERSION_MAX) {
        buf_append_format(&text, "; cluster version %u", map->cluster_version);
    }
    if (map->awaited_count > 0) {
        buf_append_format(&text, "; awaits %zu", (size_t)map->awaited_count);
    }
    testbed_trace(bed, "host %u has map %" PRIu64 " of %04x: node@host%.*s", place, map->version,
                  (unsigned)(map->cluster_id >> 48), (int)buf_size(&text),
                  (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

/* Whether `node` is among `nodes`, and all of them are gone. */
static bool was_last(uint64_t node, uint64_t nodes, uint64_t gone)
{
    return (nodes & node) != 0 && (nodes & ~gone) == 0;
}

const struct cluster_shard *losses_find_shard(const struct testbed *bed,
                                              const struct node_context *ctx,
                                              uint32_t key,
                                              struct buf *stored)
{
    buf_append_format(stored, "k%u", key);
    const struct cluster_keyspace *keyspace =
        node_keyspace_by_name(ctx, bytes_of_text(driver_locate(bed, key, stored)));
    if (keyspace == NULL || keyspace->engine != CLUSTER_ENGINE_LEADERLESS) {
        return NULL;
    }
    return cluster_map_shard(node_map(ctx),
                             node_group_of_key(ctx, keyspace->id, buf_bytes(stored)));
}

/* Some dialects store w12 as a JSON string, and `ring` stores it behind a binary time, whose bytes
 * may look like digits. */
static uint32_t parse_value(struct bytes text)
{
    uint32_t value = ORDER_ABSENT;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 'w') {
            value = 0;
        } else if (text.data[i] >= '0' && text.data[i] <= '9') {
            value = 10 * value + (uint32_t)(text.data[i] - '0');
        }
    }
    return value;
}

bool losses_read_stored(const struct testbed *bed,
                        const struct node *node,
                        uint32_t key,
                        uint32_t *out_value)
{
    struct buf name = {0};
    struct stored_version stored;
    const struct cluster_shard *shard = losses_find_shard(bed, node->ctx, key, &name);
    struct leaderless_replica *replica =
        shard != NULL ? groups_leaderless(node->groups, shard->group) : NULL;
    bool has_version = false;
    if (replica != NULL && stored_read(&replica->machine, buf_bytes(&name), &stored) == Q_OK) {
        has_version = stored.record.version.dot.hlc != 0;
        if (has_version) {
            *out_value = parse_value(stored.record.value);
        }
        stored_release(&replica->machine, &stored);
    }
    buf_deinit(&name);
    return has_version;
}

void losses_note_copies(struct testbed *bed, uint32_t key, uint32_t value)
{
    uint32_t hosts = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        uint32_t stored = ORDER_ABSENT;
        if (hosts_map(bed, place) != NULL &&
            losses_read_stored(bed, testnet_node(&bed->testnet, place), key, &stored) &&
            stored == value) {
            hosts |= host_bit(place);
        }
    }
    bed->losses.copies[key][hosts] = true;
}

void losses_note_map(struct testbed *bed, node_id place)
{
    const struct node_context *ctx = testnet_node(&bed->testnet, place)->ctx;
    const struct cluster_map *map = node_map(ctx);
    struct losses_view *view = &bed->losses.views[place];
    if (view->cluster_id == map->cluster_id && view->version == map->version) {
        return;
    }
    *view = (struct losses_view){
        .cluster_id = map->cluster_id, .version = map->version, .self = node_bit(node_self(ctx))};
    for (size_t i = 0; i < map->node_count; i++) {
        view->leaving |=
            map->nodes[i].state == CLUSTER_NODE_REMOVING ? node_bit(map->nodes[i].id) : 0;
    }
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        struct buf stored = {0};
        const struct cluster_shard *shard = losses_find_shard(bed, ctx, key, &stored);
        buf_deinit(&stored);
        if (shard != NULL) {
            view->replicas[key] = note_members(map, &shard->replicas, &bed->losses.holders[key]);
            view->targets[key] = note_members(map, &shard->target, &bed->losses.holders[key]);
            const struct cluster_members members = cluster_shard_members(shard);
            bed->losses.servers[key] |= hosts_of_members(map, &members);
            /* A reshard can end just after a new shard has lost the replicas that were filled. */
            if ((view->replicas[key] & ~bed->losses.forfeited) == 0) {
                bed->order.losses[key] = ORDER_LOSS_ALL;
            }
        }
    }
    if (bed->is_verbose) {
        trace_map(bed, place, map);
    }
    evictions_check(bed, map);
}

void losses_forfeit(struct testbed *bed, node_id place)
{
    struct losses *losses = &bed->losses;
    const uint64_t node = losses->views[place].self;
    testbed_trace(bed, "host %u is forfeited", place);
    losses->forfeited |= node;
    uint64_t replicas = 0;
    for (size_t key = 0; key < ROUND_KEYS; key++) {
        replicas |= losses->views[place].replicas[key];
    }
    losses->wiped |= (bed->round.wiped & host_bit(place)) != 0 ? node : 0;
    bed->round.has_lost_stamps |= bed->had_fast_clock && was_last(node, replicas, losses->wiped);
    for (node_id viewer = 1; viewer <= TESTBED_HOSTS; viewer++) {
        const struct losses_view *view = &losses->views[viewer];
        /* A replica that is leaving may already have moved its keys to the forfeited one. */
        const uint64_t gone = losses->forfeited | view->leaving;
        for (size_t key = 0; key < ROUND_KEYS; key++) {
            if (was_last(node, view->replicas[key], gone) ||
                was_last(node, view->targets[key], gone)) {
                bed->order.losses[key] = ORDER_LOSS_ALL;
            }
        }
    }
}

void losses_note_lost_disk(struct testbed *bed, node_id place)
{
    bed->losses.lost_hosts |= host_bit(place);
}

/* Whether every disk that had one of the round's writes to the key was wiped. */
static bool has_lost_all_copies(const struct losses *losses, size_t key)
{
    bool has = false;
    for (uint32_t hosts = 0; hosts < LOSSES_HOST_SETS && !has; hosts++) {
        has = losses->copies[key][hosts] && (hosts & ~losses->lost_hosts) == 0;
    }
    return has;
}

void losses_conclude(struct testbed *bed)
{
    for (size_t key = 0; key < ROUND_KEYS; key++) {
        const uint32_t lost = hosts_count(bed->losses.lost_hosts & bed->losses.holders[key]);
        enum order_loss *loss = &bed->order.losses[key];
        if (lost == 0) {
            *loss = ORDER_LOSS_NONE;
        } else if (*loss == ORDER_LOSS_NONE && bed->manager != NULL) {
            *loss = has_lost_all_copies(&bed->losses, key) ? ORDER_LOSS_ROUND : ORDER_LOSS_NONE;
        } else if (*loss == ORDER_LOSS_NONE) {
            *loss = lost == 1 ? ORDER_LOSS_SINGLE_COPIES : ORDER_LOSS_ROUND;
        }
    }
}
