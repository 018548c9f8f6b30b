/* POST /v1/cluster/keyspaces/NAME/forecast: shows what a change of the keyspace would do. For a
 * reshard, that is which of this node's sampled requests would cross shards. For a quota or an
 * eviction policy, it is how much would be deleted, and whether writes would be refused. The change
 * is applied to a copy of the map, so it is validated like a real one. */
#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "db/reply.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/admin/keyspace.h"
#include "front/http/answer.h"
#include "front/http/keys/options.h"
#include "front/http/refusal.h"
#include "node/control/health/placement_view.h"
#include "node/groups/disk_space.h"
#include "node/router/key_stats/top_keys.h"

/* How long a scan of the keyspace may take. */
#define MEASURE_MS 30000

/* The settings to be judged; the session keeps them while the keyspace is measured. */
struct quota_rule {
    uint64_t quota; /* 0 = none. */
    enum eviction_policy policy;
};

static bool crosses_shards(const struct placement *placement, struct bytes keys)
{
    struct reader r = reader_of(keys);
    const uint32_t first = placement_index_of_key(placement, read_sized(&r));
    while (reader_left(&r) > 0) {
        if (placement_index_of_key(placement, read_sized(&r)) != first) {
            return true;
        }
    }
    return false;
}

static json_t *make_keys(const struct session *session, keyspace_id keyspace, struct bytes keys)
{
    json_t *list = json_array();
    for (struct reader r = reader_of(keys); reader_left(&r) > 0;) {
        http_json_append(list, http_inspect_key(session, keyspace, read_sized(&r)));
    }
    return list;
}

/* `map` is the copy with the reshard applied. If the reshard changes nothing, the keyspace has no
 * successor there. */
static json_t *make_forecast(const struct session *session,
                             const struct cluster_map *map,
                             keyspace_id id)
{
    const struct cluster_keyspace *successor = cluster_map_successor(map, id);
    const struct cluster_keyspace next =
        placement_after_reshard(successor != NULL ? successor : cluster_map_keyspace(map, id));
    struct placement placement;
    void *memory = heap_alloc_raw(placement_size(&next));
    const bool fits = placement_build(&placement, map, &next, memory);
    Q_CHECK(fits);
    struct key_set_samples samples;
    node_key_sets(session->front->node->router, id, &samples);
    json_t *crossing = json_array();
    for (size_t i = 0; i < samples.count; i++) {
        if (crosses_shards(&placement, samples.sets[i])) {
            http_json_append(crossing, make_keys(session, id, samples.sets[i]));
        }
    }
    heap_free(memory);
    return json_pack("{s:o,s:o,s:o,s:o}", "samples", http_json_of_count(samples.count),
                     "requests_per_sample", http_json_of_count(samples.requests_each), "window_ms",
                     http_json_of_count(samples.window_ms), "crossing", crossing);
}

/* `evictable` is the part of `size` that the policy may delete. */
static void answer_quota(struct http_session *http,
                         struct quota_rule rule,
                         uint64_t size,
                         uint64_t evictable)
{
    const uint64_t excess = rule.quota > 0 ? minus_u64(size, rule.quota) : 0;
    const bool refuses =
        rule.policy == EVICTION_NONE ? rule.quota > 0 && size >= rule.quota : excess > evictable;
    http_answer_json(http, 200,
                     json_pack("{s:o,s:o,s:b}", "bytes", http_json_of_count(size), "evicted_bytes",
                               http_json_of_count(min_u64(excess, evictable)), "refuses_writes",
                               refuses));
}

static void on_measured(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct quota_rule rule;
    memcpy(&rule, buf_bytes(&http->kept).data, sizeof rule);
    struct reader r = reader_of(reply);
    struct reply_item items[3];
    if (reply_read(&r, &items[0]) && reply_read(&r, &items[1]) && reply_read(&r, &items[2])) {
        const size_t covered = eviction_policy_is_volatile(rule.policy) ? 2 : 1;
        answer_quota(http, rule, (uint64_t)items[1].integer, (uint64_t)items[covered].integer);
    } else {
        http_refuse(http, reply_error_text(reply));
    }
    session_wake(http->session);
}

/* A quota alone limits the stored size, which is compressed. With a policy it limits live bytes,
 * which shards count only while they have one, and never by TTL. */
static void forecast_quota(struct http_session *http, const struct cluster_keyspace *next)
{
    struct node *node = http->session->front->node;
    const struct quota_rule rule = {next->quota, next->eviction};
    if (rule.policy == EVICTION_NONE) {
        node_measure_keyspaces(node->groups);
        answer_quota(http, rule, node_keyspace_size(node->groups, next->id), 0);
    } else if (node_has_version(node->ctx, CLUSTER_VERSION_8)) {
        buf_clear(&http->kept);
        buf_append(&http->kept, bytes_of(&rule, sizeof rule));
        http->node_request = (struct node_request){
            .request = {.op = OP_DBSIZE, .keyspace = next->id, .a = DBSIZE_LIVE_BYTES},
            .timeout_ms = MEASURE_MS};
        http_ask_node(http, on_measured);
    } else {
        http_answer_error(http, 409, "refused",
                          "a forecast of eviction needs cluster version 8: upgrade every node, "
                          "then run quorate upgrade finalize",
                          bytes_of_text("eviction"));
    }
}

static void answer_forecast(struct http_session *http,
                            const struct cluster_keyspace *keyspace,
                            const struct http_keyspace *wanted)
{
    const struct front *front = http->session->front;
    const bool is_reshard = http_keyspace_is_reshard(wanted);
    struct cluster_map *map = map_new();
    struct cluster_command command;
    struct cluster_answer answer;
    cluster_map_copy(map, node_map(front->node->ctx));
    if (is_reshard) {
        http_keyspace_reshard(wanted, front, map, keyspace, &command);
    } else {
        http_keyspace_alter(wanted, map, keyspace, &command);
    }
    if (cluster_map_apply(map, &command, &answer) != Q_OK) {
        http_answer_error(http, 409, "refused", answer.text, bytes_of(NULL, 0));
    } else if (is_reshard) {
        http_answer_json(http, 200, make_forecast(http->session, map, keyspace->id));
    } else {
        forecast_quota(http, cluster_map_keyspace(map, keyspace->id));
    }
    heap_free(map);
}

void http_inspect_forecast(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace =
        http_cluster_may_change(http) ? http_options_keyspace(http, words->at[0]) : NULL;
    if (keyspace == NULL) {
        return;
    }
    struct http_keyspace wanted;
    const bool is_read = http_cluster_read_keyspace(http, false, &wanted);
    if (is_read && (http_keyspace_is_reshard(&wanted) || http_keyspace_has(&wanted, "quota") ||
                    http_keyspace_has(&wanted, "eviction"))) {
        answer_forecast(http, keyspace, &wanted);
    } else if (is_read) {
        http_answer_error(http, 400, "bad_field",
                          "a forecast needs shards, splits, prefixes, quota or eviction",
                          bytes_of_text("shards"));
    }
    http_keyspace_deinit(&wanted);
}
