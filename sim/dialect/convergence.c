#include "sim/dialect/convergence.h"

#include "node/control/map/handover.h"
#include "node/leaderless/inspect/replica_status.h"
#include "sim/dialect/admin.h"
#include "sim/dialect/hosts.h"
#include "sim/run/trace.h"

#define CONVERGE_WITHIN_MS 60000
#define INVITE_EVERY_POLLS 30
#define POLL_MS            100
/* The planner may begin its next step within this time. */
#define STABLE_MS 600

/* Each examine_* function returns a description of what has not converged, or NULL. */

static const char *examine_host(const struct testbed *bed,
                                const struct cluster_map *map,
                                node_id place)
{
    const struct testbed_host *host = &bed->hosts[place];
    const struct cluster_map *own = hosts_map(bed, place);
    const struct node *node = testnet_node(&bed->testnet, place);
    if (node != NULL && handover_is_pending(node->control)) {
        return "writes are being handed over";
    }
    if ((hosts_in_map(map) & host_bit(place)) == 0) {
        const bool is_kept_down =
            place == bed->round.absent && host->away_until_ms > testbed_now(bed);
        const bool joins_by_itself = host->is_installed && !is_kept_down &&
                                     bed->driver == &SHARDED_DRIVER && !host->must_idle;
        return own != NULL       ? "a host outside the cluster has a map"
               : joins_by_itself ? "a host has not joined"
                                 : NULL;
    }
    if (own == NULL || own->cluster_id != map->cluster_id || own->version != map->version) {
        return "the members have different maps";
    }
    struct leaderless_summary summary;
    node_leaderless_summary(host->front.node->leaderless, &summary);
    return summary.hints > 0                 ? "hints are undelivered"
           : host->front.view_change != NULL ? "a view change goes on"
                                             : NULL;
}

static const char *examine_shard(const struct testbed *bed,
                                 const struct cluster_map *map,
                                 const struct cluster_shard *shard)
{
    if (cluster_shard_is_moving(shard) ||
        cluster_map_keyspace(map, shard->keyspace)->next_count != 0) {
        return "a shard moves";
    }
    uint64_t first = 0;
    for (size_t i = 0; i < shard->replicas.count && cluster_shard_is_leaderless(map, shard); i++) {
        const node_id place = hosts_place_of(cluster_map_node(map, shard->replicas.nodes[i]));
        const uint64_t hash =
            node_leaderless_hash(testnet_node(&bed->testnet, place)->leaderless, shard->group);
        if (i > 0 && hash != first) {
            return "the replicas of a shard differ";
        }
        first = hash;
    }
    return NULL;
}

static const char *examine_map(const struct testbed *bed, const struct cluster_map *map)
{
    struct buf stored = {0};
    const char *keyspace = driver_locate(bed, ROUND_KEYS - 1, &stored);
    buf_deinit(&stored);
    if (map == NULL || cluster_map_keyspace_by_name(map, bytes_of_text(keyspace)) == NULL) {
        return "there is no keyspace";
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].state != CLUSTER_NODE_NORMAL) {
            return "a node is joining or leaving";
        }
    }
    if (map->root.replicas.count < cluster_voters_wanted(map->node_count)) {
        return "the map has too few voters";
    }
    const char *problem = cluster_shard_is_moving(&map->root) ? "the map's voters change" : NULL;
    for (node_id place = 1; place <= TESTBED_HOSTS && problem == NULL; place++) {
        problem = examine_host(bed, map, place);
    }
    for (size_t i = 0; i < map->shard_count && problem == NULL; i++) {
        problem = examine_shard(bed, map, &map->shards[i]);
    }
    return problem;
}

static const struct cluster_map *newest_map(const struct testbed *bed)
{
    const struct cluster_map *newest = NULL;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        const struct cluster_map *map = hosts_map(bed, place);
        newest = map != NULL && (newest == NULL || map->version > newest->version) ? map : newest;
    }
    return newest;
}

static void report(struct testbed *bed, const char *problem)
{
    struct buf text = {0};
    if (newest_map(bed) != NULL) {
        trace_moves(newest_map(bed), &text);
    }
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        struct node_status status = {0};
        if (testnet_node(&bed->testnet, place) != NULL) {
            node_status(testnet_node(&bed->testnet, place), &status);
        }
        if (status.waiting_for[0] != '\0') {
            buf_append_format(&text, "; host %u: %s", place, status.waiting_for);
        }
    }
    violation_report(&bed->violation, "liveness", "long after the faults, %s%.*s", problem,
                     (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

void convergence_await(struct testbed *bed)
{
    const uint64_t until_ms = testbed_now(bed) + CONVERGE_WITHIN_MS;
    uint64_t stable_since_ms = 0;
    uint64_t version = 0;
    for (size_t polls = 1; !testbed_has_failed(bed); polls++) {
        if (polls % INVITE_EVERY_POLLS == 0) {
            admin_invite_waiting(bed);
        }
        const struct cluster_map *map = newest_map(bed);
        const char *problem = examine_map(bed, map);
        if (problem != NULL || map->version != version) {
            version = problem == NULL ? map->version : 0;
            stable_since_ms = testbed_now(bed);
        } else if (testbed_now(bed) >= stable_since_ms + STABLE_MS) {
            bed->members = hosts_in_map(map);
            return;
        }
        if (stable_since_ms >= until_ms) {
            report(bed, problem != NULL ? problem : "the map keeps changing");
        }
        testbed_sleep(bed, POLL_MS);
    }
}
