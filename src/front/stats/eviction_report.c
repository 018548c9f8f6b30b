#include "front/stats/eviction_report.h"

#include "front/http/json_build.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"
#include "node/raft/eviction/eviction_stats.h"

#include <inttypes.h>

enum family { LIVE_BYTES, EVICTED, WAITS, REFUSED, OUT_OF_MEMORY, CONSUMERS, FAMILY_COUNT };

static const struct {
    const char *name;
    const char *type;
    const char *help;
} FAMILIES[FAMILY_COUNT] = {
    [LIVE_BYTES] = {"quorate_keyspace_live_bytes", "gauge",
                    "Keys and values of a keyspace with an eviction policy."},
    [EVICTED] = {"quorate_keyspace_evicted_keys_total", "counter", "Keys that it has evicted."},
    [WAITS] = {"quorate_keyspace_write_waits_total", "counter",
               "Times that one of its writes had to wait for evictions."},
    [REFUSED] = {"quorate_keyspace_refused_writes_total", "counter", "Its writes that got OOM."},
    [OUT_OF_MEMORY] = {"quorate_keyspace_out_of_memory", "gauge",
                       "1 while it is over its quota and no key may be evicted."},
    [CONSUMERS] = {"quorate_keyspace_consumers", "gauge",
                   "Its clients on this node that block or read as a consumer group."},
};

struct cache {
    const struct cluster_keyspace *keyspace;
    uint64_t values[FAMILY_COUNT];
};

/* A busy consumer is rarely blocked, so the connection's last command decides. */
static bool is_consumer(const struct resp_session *resp)
{
    const struct command *last = resp->last_command;
    return resp->blocking.is_blocked ||
           (last != NULL && last->id != CMD_XREAD &&
            ((last->flags & COMMAND_BLOCKING) != 0 || last->id == CMD_XACK));
}

static void count_consumers(const struct front *front, struct cache *caches, size_t count)
{
    for (struct list *at = front->sessions.next; at != &front->sessions; at = at->next) {
        const struct resp_session *resp = LIST_ITEM(at, struct session, link)->resp;
        if (resp == NULL || !is_consumer(resp)) {
            continue;
        }
        const struct cluster_keyspace *selected = node_keyspace(front->node->ctx, resp->keyspace);
        for (size_t i = 0; i < count; i++) {
            caches[i].values[CONSUMERS] += caches[i].keyspace == selected ? 1 : 0;
        }
    }
}

/* Returns the number of keyspaces with a policy. Leaves their consumers uncounted. */
static size_t find_caches(const struct node *node, struct cache out_caches[CLUSTER_KEYSPACES_MAX])
{
    const struct cluster_map *map = node_map(node->ctx);
    size_t count = 0;
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->eviction != EVICTION_NONE) {
            const struct eviction_stats stats = eviction_stats_of(node->groups, keyspace->id);
            out_caches[count++] = (struct cache){keyspace,
                                                 {[LIVE_BYTES] = stats.live_bytes,
                                                  [EVICTED] = stats.evicted_keys,
                                                  [WAITS] = stats.write_waits,
                                                  [REFUSED] = stats.refused_writes,
                                                  [OUT_OF_MEMORY] = stats.is_out_of_memory}};
        }
    }
    return count;
}

void eviction_report_print_metrics(struct buf *out, const struct front *front)
{
    struct cache caches[CLUSTER_KEYSPACES_MAX];
    const size_t count = find_caches(front->node, caches);
    if (count > 0) {
        count_consumers(front, caches, count);
    }
    metrics_family(out, "quorate_keyspace_eviction_policy", "gauge",
                   "1 for a keyspace that has an eviction policy.");
    for (size_t i = 0; i < count; i++) {
        buf_append_format(
            out, "quorate_keyspace_eviction_policy{keyspace=\"%s\",policy=\"%s\"} 1\n",
            caches[i].keyspace->name.text, eviction_policy_name(caches[i].keyspace->eviction));
    }
    for (size_t family = 0; family < FAMILY_COUNT; family++) {
        metrics_family(out, FAMILIES[family].name, FAMILIES[family].type, FAMILIES[family].help);
        for (size_t i = 0; i < count; i++) {
            buf_append_format(out, "%s{keyspace=\"%s\"} %" PRIu64 "\n", FAMILIES[family].name,
                              caches[i].keyspace->name.text, caches[i].values[family]);
        }
    }
}

void eviction_report_add_json(json_t *root, const struct front *front)
{
    struct cache caches[CLUSTER_KEYSPACES_MAX];
    const size_t count = find_caches(front->node, caches);
    if (count == 0) {
        return;
    }
    json_t *json = json_object();
    for (size_t i = 0; i < count; i++) {
        const uint64_t *values = caches[i].values;
        http_json_set(json, caches[i].keyspace->name.text,
                      json_pack("{sI sI sI sI sb}", "live_bytes", (json_int_t)values[LIVE_BYTES],
                                "evicted_keys", (json_int_t)values[EVICTED], "write_waits",
                                (json_int_t)values[WAITS], "refused_writes",
                                (json_int_t)values[REFUSED], "out_of_memory",
                                values[OUT_OF_MEMORY] != 0));
    }
    http_json_set(root, "keyspace_eviction", json);
}
