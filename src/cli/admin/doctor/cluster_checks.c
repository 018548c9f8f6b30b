/* The checks of `quorate doctor` that examine the whole cluster, by one node's /status. */
#include "cli/admin/doctor/checks.h"
#include "cli/admin/keyspace.h"
#include "cli/admin/status.h"
#include "cli/admin/upgrade.h"
#include "cli/connect/member_addresses.h"

#include <string.h>

static bool is_raft(const json_t *status, const json_t *shard)
{
    const json_t *keyspace = cluster_find(json_object_get(status, "keyspaces"), "name",
                                          json_object_get(shard, "keyspace"));
    return cluster_field_is(keyspace, "engine", "raft");
}

/* The queried node may not know the leader of a shard of which it has no replica (its term is null
 * in `status`). Fills in such leaders by asking `node`, for the shards that `node` holds. */
static void learn_leaders(const struct doctor *doctor, json_t *status, const json_t *node)
{
    const struct cluster_client client = cluster_client_at(doctor->client, member_address(node));
    const json_t *shards = json_object_get(status, "shards");
    json_t *cluster = NULL;
    for (size_t i = 0; client.http != NULL && i < json_array_size(shards); i++) {
        json_t *shard = json_array_get(shards, i);
        if (!json_is_null(json_object_get(shard, "leader")) ||
            !json_is_null(json_object_get(shard, "term")) ||
            !cluster_list_has(json_object_get(shard, "replicas"), cluster_number(node, "number")) ||
            !is_raft(status, shard)) {
            continue;
        }
        cluster = cluster != NULL ? cluster : cluster_fetch(&client, NULL);
        if (cluster == NULL) {
            return; /* doctor_check_node reports the failure. */
        }
        const json_t *known =
            cluster_find(json_object_get(cluster, "shards"), "id", json_object_get(shard, "id"));
        /* With NULL, the leader stays null. */
        (void)json_object_set(shard, "leader", json_object_get(known, "leader"));
    }
    json_decref(cluster);
}

/* Adds one finding for each node that cannot reach `node`. Returns whether any broken link begins
 * or ends at `node`. */
static bool check_links(struct doctor *doctor, const json_t *status, const json_t *node)
{
    const json_t *links = json_object_get(status, "broken_links");
    const int64_t number = cluster_number(node, "number");
    bool has_any = false;
    for (size_t i = 0; i < json_array_size(links); i++) {
        const int64_t from = cluster_number(json_array_get(links, i), "from");
        const int64_t to = cluster_number(json_array_get(links, i), "to");
        has_any = has_any || from == number || to == number;
        if (to == number) {
            doctor_find(
                doctor, number, "peers", DOCTOR_WRONG,
                "it runs, but node %lld cannot reach its peer address %.200s: check that address, "
                "its name and the firewalls between them",
                (long long)from, cluster_text(json_object_get(node, "addresses"), "peer"));
        }
    }
    return has_any;
}

/* Checks peer links, leaders and lagging replicas, as the queried node sees them. */
static void check_shards(struct doctor *doctor, json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    const json_t *shards = json_object_get(status, "shards");
    size_t leaderless = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const bool has_broken_links = check_links(doctor, status, node);
        if (cluster_field_is(node, "state", "unreachable") && !has_broken_links) {
            doctor_find(
                doctor, cluster_number(node, "number"), "peers", DOCTOR_WRONG,
                "the asked node does not hear it: it is down, or its peer address %.200s cannot be "
                "reached",
                cluster_text(json_object_get(node, "addresses"), "peer"));
        } else if (doctor->client != NULL) {
            learn_leaders(doctor, status, node);
        }
    }
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        const bool can_tell =
            doctor->client != NULL || !json_is_null(json_object_get(shard, "term"));
        leaderless +=
            can_tell && json_is_null(json_object_get(shard, "leader")) && is_raft(status, shard)
                ? 1
                : 0;
    }
    if (leaderless > 0) {
        doctor_find(
            doctor, 0, "leaders", DOCTOR_WRONG,
            "%zu of %zu shards have no known leader: most of their replicas are away, or an "
            "election is under way",
            leaderless, json_array_size(shards));
    }
    doctor_check_lagging_replicas(doctor, status);
}

static size_t count_processes(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        count += json_object_get(json_array_get(nodes, i), "first_cell") == NULL;
    }
    return count;
}

static void check_keyspaces(struct doctor *doctor, const json_t *status)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const size_t nodes = count_processes(status);
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const char *name = cluster_text(keyspace, "name");
        const char *restore = status_describe_restore(keyspace);
        if (restore != NULL) {
            const bool is_first = cluster_number(keyspace, "number") == 0;
            doctor_find(doctor, 0, "restore", is_first ? DOCTOR_WRONG : DOCTOR_WORTH_KNOWING, "%s",
                        restore);
        }
        const size_t unavailable = status_unavailable_count(status, keyspace);
        if (unavailable > 0) {
            doctor_find(
                doctor, 0, "keyspace", DOCTOR_WRONG,
                "%zu of %lld shards of keyspace %.63s have too few running replicas, and requests "
                "for their keys fail: start the nodes that hold them",
                unavailable, (long long)cluster_number(keyspace, "shards"), name);
        }
        if (cluster_number(keyspace, "rf") == 1 && nodes > 1 && !keyspace_awaits_nodes(keyspace)) {
            doctor_find(
                doctor, 0, "keyspace", DOCTOR_AT_RISK,
                "keyspace %.63s has one replica in a cluster of %zu nodes, so one lost disk loses "
                "its data: quorate keyspace alter %.63s --rf %d",
                name, nodes, name,
                nodes > 2 || json_object_get(keyspace, "rf_wanted") != NULL ? 3 : 2);
        }
    }
}

static int64_t count_staying_nodes(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    int64_t count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *state = cluster_text(json_array_get(nodes, i), "member");
        count += strcmp(state, "draining") != 0 && strcmp(state, "removing") != 0;
    }
    return count;
}

/* A Raft keyspace with one shard uses as many nodes as it has replicas, and one leader. */
static void check_sharding(struct doctor *doctor, const json_t *status)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const int64_t nodes = count_staying_nodes(status);
    const json_t *first = json_array_get(keyspaces, 0);
    const int64_t replicas = cluster_number(first, "rf");
    const bool keeps_slot_rule = json_object_get(first, "cross_shard") != NULL;
    long long shards = 2;
    while (shards < nodes) {
        shards *= 2;
    }
    if (cluster_number(first, "shards") == 1 && replicas > 0 && replicas < nodes) {
        const char *name = cluster_text(first, "name");
        doctor_find(doctor, 0, "sharding", DOCTOR_WORTH_KNOWING,
                    "keyspace %.63s has one shard, so %lld of %lld nodes hold none of its data: "
                    "quorate reshard %.63s --shards %lld would spread it%s",
                    name, (long long)(nodes - replicas), (long long)nodes, name, shards,
                    keeps_slot_rule && cluster_truth(first, "cross_slot")
                        ? ", but its cross-slot operations would then fail"
                        : "");
    }
}

static void check_evicted_leaders(struct doctor *doctor, const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const int64_t number = cluster_number(json_array_get(nodes, i), "number");
        if (cluster_truth(json_array_get(nodes, i), "evicted")) {
            doctor_find(
                doctor, number, "leaders", DOCTOR_WORTH_KNOWING,
                "leaders are evicted from it: after the maintenance run quorate leader evict %lld "
                "--undo",
                (long long)number);
        }
    }
}

static void check_zones(struct doctor *doctor, const json_t *status)
{
    const json_t *rules = json_object_get(status, "span_zones");
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *rule = json_array_get(rules, i);
        doctor_find(doctor, 0, "zones",
                    cluster_truth(rule, "in_force") ? DOCTOR_FINE : DOCTOR_WRONG, "%s",
                    cluster_text(rule, "text"));
    }
    const json_t *zones = json_object_get(status, "zones");
    for (size_t i = 0; i < json_array_size(zones); i++) {
        const json_t *zone = json_array_get(zones, i);
        const bool is_harmless = cluster_field_is(zone, "loss", "nothing");
        doctor_find(doctor, 0, "zones", is_harmless ? DOCTOR_FINE : DOCTOR_WORTH_KNOWING, "%s",
                    cluster_text(zone, "text"));
    }
}

static void check_upgrade(struct doctor *doctor, const json_t *status)
{
    char summary[UPGRADE_SUMMARY_SIZE];
    if (upgrade_summarize(json_object_get(status, "upgrade"), summary)) {
        doctor_find(doctor, 0, "upgrade", DOCTOR_WORTH_KNOWING, "%s", summary);
    }
}

void doctor_check_cluster(struct doctor *doctor, json_t *status)
{
    check_shards(doctor, status);
    check_keyspaces(doctor, status);
    check_sharding(doctor, status);
    check_evicted_leaders(doctor, status);
    check_zones(doctor, status);
    check_upgrade(doctor, status);
    char text[STATUS_SET_ASIDE_SIZE];
    for (size_t i = 0; status_describe_set_aside(status, i, text); i++) {
        const json_t *entry = json_array_get(json_object_get(status, "set_aside"), i);
        const bool is_redundant = cluster_truth(entry, "redundant");
        doctor_find(doctor, 0, "set-aside", is_redundant ? DOCTOR_WORTH_KNOWING : DOCTOR_AT_RISK,
                    "%s", text);
    }
}
