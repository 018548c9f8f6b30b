#include "front/stats/lagging_replicas.h"

#include "front/http/json_build.h"
#include "front/stats/metrics.h"
#include "node/node.h"

#include <inttypes.h>

static const struct {
    const char *name;
    const char *phrase;
    const char *unit; /* The unit of progress; NULL = progress is not measured. */
} STATES[] = {
    [REPLICA_CURRENT] = {"current", "is current", NULL},
    [REPLICA_WAITING] = {"waiting", "waits for a leader or another replica", NULL},
    [REPLICA_LOG] = {"log", "catches up from the log", "entries"},
    [REPLICA_WRITES] = {"writes", "catches up on missed writes", "writes"},
    [REPLICA_DISK_LOW] = {"disk_low", "is short of disk space", NULL},
    [REPLICA_TRANSFER] = {"transfer", "fetches the shard's state", "slots"},
    [REPLICA_SNAPSHOT] = {"snapshot", "receives a snapshot", "bytes"},
    [REPLICA_INSTALLING] = {"installing", "installs a snapshot", "bytes"},
    [REPLICA_UNREPORTED] = {"unreported", "has not reported its state", NULL},
    [REPLICA_DOWN] = {"down", "is down or cut off", NULL},
};

struct lagging_replica {
    struct replica_health health;
    bool is_new; /* The target of a move, which the shard does not rely on yet. */
};

struct lagging_replicas {
    struct lagging_replica all[LAGGING_REPLICAS_LISTED_MAX];
    size_t count;
    size_t active_count; /* Replicas with progress or a failure; first in `all`. */
};

static void add_replica(struct lagging_replicas *refills, struct lagging_replica refill)
{
    if (refill.health.state == REPLICA_CURRENT || refill.health.state >= REPLICA_UNREPORTED) {
        return;
    }
    const bool is_active = refill.health.done > 0 || refill.health.failure != 0;
    if (is_active && refills->active_count < LAGGING_REPLICAS_LISTED_MAX) {
        const bool displaces = refills->active_count < refills->count;
        if (displaces && refills->count < LAGGING_REPLICAS_LISTED_MAX) {
            refills->all[refills->count++] = refills->all[refills->active_count];
        }
        refills->all[refills->active_count++] = refill;
        refills->count += !displaces;
    } else if (refills->count < LAGGING_REPLICAS_LISTED_MAX) {
        refills->all[refills->count++] = refill;
    }
}

static void collect_replicas(const struct node *node, struct lagging_replicas *refills)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; map != NULL && i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        if (!shard_is_in_use(map, shard)) {
            continue;
        }
        for (size_t j = 0; j < shard->replicas.count; j++) {
            add_replica(
                refills,
                (struct lagging_replica){
                    node_replica_health(node->control, shard, shard->replicas.nodes[j]), false});
        }
        for (size_t j = 0; j < shard->target.count; j++) {
            const node_id id = shard->target.nodes[j];
            if (!cluster_members_have(&shard->replicas, id)) {
                add_replica(refills, (struct lagging_replica){
                                         node_replica_health(node->control, shard, id), true});
            }
        }
    }
}

static double progress_of(const struct replica_health *health)
{
    return health->total > 0 ? (double)health->done / (double)health->total : 0;
}

void lagging_replica_describe(struct buf *out, const struct replica_health *health)
{
    const char *failure = replica_health_failure_text(health);
    if (health->failure == HEALTH_FAILURE_CUT_LOG) {
        buf_append_format(out, "node %u does not vote: %s", health->node, failure);
        return;
    }
    if (failure != NULL) {
        buf_append_format(out, "node %u needs a snapshot, and attempt %u has failed: %s",
                          health->node, health->attempts, failure);
        return;
    }
    const char *unit = STATES[health->state].unit;
    buf_append_format(out, "node %u %s", health->node, STATES[health->state].phrase);
    if (unit != NULL && health->total > 0) {
        buf_append_format(out, ": %d %% of %" PRIu64 " %s", (int)(100 * progress_of(health)),
                          health->total, unit);
    } else if (unit != NULL && health->done > 0) {
        buf_append_format(out, ": %" PRIu64 " %s so far", health->done, unit);
    }
    if (health->seconds_left != HEALTH_SECONDS_UNKNOWN) {
        buf_append_format(out, ", about %u s left", health->seconds_left);
    }
    if (health->attempts > 1) {
        buf_append_format(out, " (attempt %u)", health->attempts);
    }
}

static json_t *make_refill(const struct lagging_replica *refill)
{
    const struct replica_health *health = &refill->health;
    json_t *json = json_pack(
        "{s:I,s:I,s:b,s:s,s:s?,s:s?}", "shard", (json_int_t)health->group, "node",
        (json_int_t)health->node, "new", refill->is_new, "state", STATES[health->state].name,
        "failure", replica_health_failure_text(health), "unit", STATES[health->state].unit);
    http_json_set_count(json, "done", health->done);
    http_json_set(json, "total", http_json_of_known(health->total, health->total > 0));
    http_json_set_count(json, "attempts", health->attempts);
    http_json_set_count(json, "seconds", health->seconds);
    http_json_set(
        json, "seconds_left",
        http_json_of_known(health->seconds_left, health->seconds_left != HEALTH_SECONDS_UNKNOWN));
    struct buf text = {0};
    lagging_replica_describe(&text, health);
    http_json_set(json, "text", json_stringn((const char *)buf_bytes(&text).data, buf_size(&text)));
    buf_deinit(&text);
    return json;
}

json_t *lagging_replicas_json(const struct node *node)
{
    struct lagging_replicas refills = {0};
    collect_replicas(node, &refills);
    json_t *all = json_array();
    for (size_t i = 0; i < refills.count; i++) {
        http_json_append(all, make_refill(&refills.all[i]));
    }
    return all;
}

static void print_families(struct buf *out, const struct lagging_replicas *refills)
{
    static const char *const FAMILIES[][2] = {
        {"quorate_refill_progress_ratio", "How much of its present step a replica has done."},
        {"quorate_refill_remaining_seconds", "Estimated time until that step ends."},
        {"quorate_refill_snapshot_bytes", "Bytes of its snapshot that have arrived."},
        {"quorate_refill_snapshot_attempts", "Attempts to send it a snapshot."},
    };
    for (size_t family = 0; family < sizeof FAMILIES / sizeof FAMILIES[0]; family++) {
        metrics_family(out, FAMILIES[family][0], "gauge", FAMILIES[family][1]);
        for (size_t i = 0; i < refills->count; i++) {
            const struct replica_health *health = &refills->all[i].health;
            const bool is_snapshot = health->state >= REPLICA_SNAPSHOT;
            const double values[] = {progress_of(health), health->seconds_left,
                                     (double)health->done, health->attempts};
            const bool is_known[] = {true, health->seconds_left != HEALTH_SECONDS_UNKNOWN,
                                     is_snapshot, is_snapshot};
            if (is_known[family]) {
                buf_append_format(out, "%s{shard=\"%u\",node=\"%u\",state=\"%s\"} %.15g\n",
                                  FAMILIES[family][0], health->group, health->node,
                                  STATES[health->state].name, values[family]);
            }
        }
    }
}

void lagging_replicas_print_metrics(struct buf *out, const struct node *node)
{
    const struct fault_tolerance tolerance = node_map(node->ctx) != NULL
                                                 ? node_fault_tolerance(node->control)
                                                 : (struct fault_tolerance){0};
    metrics_number(out, "quorate_nodes_may_fail", "gauge",
                   "Further nodes that may fail while every shard still takes writes.",
                   tolerance.may_fail);
    metrics_number(out, "quorate_replicas_behind", "gauge",
                   "Replicas in the cluster that run, but cannot acknowledge writes.",
                   (double)tolerance.behind);
    metrics_number(out, "quorate_shards_degraded", "gauge",
                   "Shards with fewer current replicas than their replication factor.",
                   (double)tolerance.degraded);
    struct lagging_replicas refills = {0};
    collect_replicas(node, &refills);
    print_families(out, &refills);
}
