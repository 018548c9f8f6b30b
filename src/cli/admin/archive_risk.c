#include "cli/admin/archive_risk.h"

#include "cli/connect/member_addresses.h"
#include "cli/text/plural.h"

#define ARCHIVES_PATH   "/v1/cluster/archives"
#define NODE_TIMEOUT_MS 2000
/* An archiver within both limits is running, and takes the entries while the replicas move. */
#define SILENT_MAX_MS 5000
#define LAG_MAX_MS    15000

/* Returns the held archive that is furthest behind, or NULL if all keep up. */
static const json_t *find_lagging(const json_t *archives)
{
    const json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(archives); i++) {
        const json_t *archive = json_array_get(archives, i);
        const int64_t lag_ms = cluster_number(archive, "lag_ms");
        if (cluster_truth(archive, "held") && lag_ms >= cluster_number(found, "lag_ms") &&
            (lag_ms > LAG_MAX_MS || cluster_number(archive, "silent_ms") > SILENT_MAX_MS)) {
            found = archive;
        }
    }
    return found;
}

/* Whether the ranges together have all entries from `first` to `last`. */
static bool covers(const json_t *ranges, int64_t first, int64_t last)
{
    int64_t had = first - 1;
    for (bool has_grown = true; has_grown && had < last;) {
        has_grown = false;
        for (size_t i = 0; i < json_array_size(ranges); i++) {
            const json_t *range = json_array_get(ranges, i);
            if (cluster_number(range, "first") - 1 <= had && cluster_number(range, "last") > had) {
                had = cluster_number(range, "last");
                has_grown = true;
            }
        }
    }
    return had >= last;
}

/* Returns an object with the list of each shard's ranges. The caller owns it. */
static json_t *group_by_shard(const json_t *ranges)
{
    json_t *shards = json_object();
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        char scratch[24];
        const char *shard = cluster_field(json_array_get(ranges, i), "shard", scratch);
        if (json_object_get(shards, shard) == NULL) {
            (void)json_object_set_new(shards, shard, json_array());
        }
        (void)json_array_append(json_object_get(shards, shard), json_array_get(ranges, i));
    }
    return shards;
}

size_t archive_risk_count(const json_t *staying, const json_t *leaving)
{
    const json_t *needed = leaving != NULL ? leaving : staying;
    json_t *shards = group_by_shard(staying);
    json_t *at_risk = json_object();
    for (size_t i = 0; i < json_array_size(needed); i++) {
        char scratch[24];
        const json_t *range = json_array_get(needed, i);
        const char *shard = cluster_field(range, "shard", scratch);
        const int64_t first = leaving != NULL ? cluster_number(range, "first")
                                              : cluster_number(range, "archived") + 1;
        if (!covers(json_object_get(shards, shard), first, cluster_number(range, "last"))) {
            (void)json_object_set_new(at_risk, shard, json_true());
        }
    }
    const size_t count = json_object_size(at_risk);
    json_decref(at_risk);
    json_decref(shards);
    return count;
}

/* Appends the node's ranges. Returns false if it does not say which it has. */
static bool add_ranges(const struct cluster_client *client, const json_t *node, json_t *ranges)
{
    if (member_address(node) == NULL || cluster_field_is(node, "state", "unreachable")) {
        return false;
    }
    struct cluster_client at = cluster_client_at(client, member_address(node));
    at.timeout_ms = at.timeout_ms < NODE_TIMEOUT_MS ? at.timeout_ms : NODE_TIMEOUT_MS;
    json_t *answer = NULL;
    const bool has_answered = cluster_ask(&at, "GET", ARCHIVES_PATH, NULL, &answer) == 200 &&
                              json_array_extend(ranges, json_object_get(answer, "unarchived")) == 0;
    json_decref(answer);
    return has_answered;
}

static size_t count_shards_at_risk(const struct cluster_client *client,
                                   int64_t number,
                                   bool *out_answers)
{
    json_t *status = cluster_fetch_members(client, NULL);
    const json_t *nodes = json_object_get(status, "nodes");
    const int64_t process = cluster_process_of(cluster_node(status, number));
    json_t *staying = json_array();
    json_t *leaving = json_array();
    bool knows_leaving = true;
    /* The staying nodes are asked last, so that their answers include the newest entries that the
     * leaving nodes report. */
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        knows_leaving &= cluster_process_of(node) != process || add_ranges(client, node, leaving);
    }
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (cluster_process_of(node) != process) {
            /* A node that does not answer adds no ranges. */
            (void)add_ranges(client, node, staying);
        }
    }
    const size_t count = archive_risk_count(staying, knows_leaving ? leaving : NULL);
    *out_answers = knows_leaving;
    json_decref(leaving);
    json_decref(staying);
    json_decref(status);
    return count;
}

bool archive_risk_warn(const struct cluster_client *client, int64_t number, bool stays)
{
    json_t *answer = NULL;
    const json_t *archive = cluster_ask(client, "GET", ARCHIVES_PATH, NULL, &answer) == 200
                                ? find_lagging(json_object_get(answer, "archives"))
                                : NULL;
    bool answers = false;
    const size_t count = archive != NULL ? count_shards_at_risk(client, number, &answers) : 0;
    if (count > 0) {
        cluster_error(client,
                      "warning: archive %s is %lld s behind, and needs log entries of %zu %s that "
                      "no answering node has, apart from node %lld. %s",
                      cluster_text(archive, "name"),
                      (long long)(cluster_number(archive, "lag_ms") / 1000), count,
                      plural(count, "shard", "shards"), (long long)number,
                      stays ? "Keep that node running and in the cluster until the archiver has "
                              "caught up, or the archive gets a gap"
                            : "The archive gets a gap unless its archiver catches up before that "
                              "node has left");
    }
    json_decref(answer);
    return count > 0 && answers && !stays;
}
