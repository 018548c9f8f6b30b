#include "sim/audit/readiness.h"

#include "base/check.h"
#include "base/err.h"
#include "node/links/peer_message.h"
#include "sim/world/world.h"

#define KEYSPACE_NAME   "single"
#define PROBE_BEFORE_US (3 * SECOND) /* Probes start this long before the partition ends. */

static void on_created(struct map_change *change)
{
    struct readiness_audit *audit = change->owner;
    audit->is_creating = change->result == Q_OK;
}

static void create_keyspace(struct world *world, struct host *host)
{
    struct readiness_audit *audit = &world->partition_watch.readiness;
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_CREATE,
        .made_for = node_map(host->node->ctx)->version,
        .keyspace = {.number = CLUSTER_NUMBER_NONE,
                     .engine = CLUSTER_ENGINE_RAFT,
                     .placement = CLUSTER_PLACEMENT_MOD,
                     .level = CLUSTER_LEVEL_LINEARIZABLE,
                     .floor = CLUSTER_LEVEL_LOCAL,
                     .replication = 1,
                     .shard_count = (uint16_t)world->options.node_count,
                     .value_size_max = 1024}};
    const int err = cluster_name_set(&command.keyspace.name, bytes_of_text(KEYSPACE_NAME));
    Q_CHECK(err == Q_OK);
    audit->is_creating = true;
    audit->creation = (struct map_change){.done = on_created, .owner = audit};
    router_change_map(host->node->router, &audit->creation, &command, 0);
    host_touch(host);
}

static bool knows_keyspace(const struct host *host)
{
    return node_keyspace_by_name(host->node->ctx, bytes_of_text(KEYSPACE_NAME)) != NULL;
}

bool readiness_audit_prepare(struct world *world)
{
    bool is_known = true;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        if (!host_has_booted(&world->hosts[id])) {
            return false;
        }
        is_known = is_known && knows_keyspace(&world->hosts[id]);
    }
    if (!knows_keyspace(&world->hosts[1]) && !world->partition_watch.readiness.is_creating) {
        create_keyspace(world, &world->hosts[1]);
    }
    return is_known;
}

static void on_probed(struct node_probe *probe, struct bytes failure)
{
    *(enum probe_result *)probe->owner = failure.size == 0 ? PROBE_PASSED : PROBE_FAILED;
}

void readiness_audit_step(struct world *world)
{
    struct readiness_audit *audit = &world->partition_watch.readiness;
    if (audit->has_probed || world->now_us + PROBE_BEFORE_US < world->phase_until_us) {
        return;
    }
    audit->has_probed = true;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        audit->probes[id] = (struct node_probe){
            .level = LEVEL_LINEARIZABLE, .done = on_probed, .owner = &audit->results[id]};
        node_probe_start(world->hosts[id].node->control, &audit->probes[id]);
        host_touch(&world->hosts[id]);
    }
}

static bool has_relays(const struct world *world)
{
    return world->options.partition_leader != 1;
}

bool readiness_audit_drops(const struct world *world, struct bytes body)
{
    if (!world->partition_watch.readiness.has_probed || world->phase != PHASE_FIRE ||
        has_relays(world)) {
        return false;
    }
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    return !r.failed && header.type == PEER_RELAY;
}

static bool are_linked(const struct link_map *links, node_id a, node_id b)
{
    return a == b || (links->up[a][b] && links->up[b][a]);
}

static bool serves(const struct world *world,
                   const struct link_map *links,
                   node_id id,
                   group_id group)
{
    for (node_id leader = 1; leader <= world->options.node_count; leader++) {
        const struct raft *raft = host_raft(&world->hosts[leader], group);
        if (raft != NULL && raft->role == RAFT_LEADER && are_linked(links, id, leader)) {
            return true;
        }
    }
    return false;
}

/* The node's requests travel over `reach`. What it knows of other nodes comes only over `links`,
 * because reports of broken links are not relayed. */
static bool should_pass(const struct world *world,
                        const struct link_map *links,
                        const struct link_map *reach,
                        node_id id)
{
    const struct cluster_map *map = node_map(world->hosts[id].node->ctx);
    bool serves_all = true;
    for (size_t i = 0; i < map->shard_count; i++) {
        const group_id group = map->shards[i].group;
        if (serves(world, reach, id, group)) {
            continue;
        }
        serves_all = false;
        for (node_id other = 1; other <= world->options.node_count; other++) {
            if (are_linked(links, id, other) && serves(world, links, other, group)) {
                return false;
            }
        }
    }
    return serves_all || serves(world, reach, id, CLUSTER_GROUP_ROOT);
}

/* The links as they are for requests that one other node relays (node/links/relay.h). */
static struct link_map with_relays(const struct world *world, const struct link_map *links)
{
    const node_id count = world->options.node_count;
    struct link_map relayed = *links;
    for (node_id a = 1; a <= count; a++) {
        for (node_id b = 1; b <= count; b++) {
            for (node_id via = 1; via <= count; via++) {
                relayed.up[a][b] |= are_linked(links, a, via) && are_linked(links, via, b);
            }
        }
    }
    return relayed;
}

/* Where only a relay serves a shard, the probe may end before or after the relay is found. */
void readiness_audit_check(struct world *world, const struct link_map *links)
{
    static const char *const TEXTS[] = {"has not ended", "has passed", "has failed"};
    const struct link_map relayed = has_relays(world) ? with_relays(world, links) : *links;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const enum probe_result result = world->partition_watch.readiness.results[id];
        const bool passes = should_pass(world, links, links, id) ||
                            (result == PROBE_PASSED && should_pass(world, links, &relayed, id));
        if (result != (passes ? PROBE_PASSED : PROBE_FAILED)) {
            violation_report(&world->violation, "readiness",
                             "the probe of node %u %s, though another node %s do better", id,
                             TEXTS[result], passes ? "cannot" : "can");
        }
    }
}
