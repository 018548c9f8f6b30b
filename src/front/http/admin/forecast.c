/* POST /v1/cluster/keyspaces/NAME/forecast: shows which of this node's sampled requests would cross
 * shards after a reshard. The reshard is applied to a copy of the map, so it is validated like a
 * real one. */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/admin/keyspace.h"
#include "front/http/answer.h"
#include "front/http/keys/options.h"
#include "node/control/health/placement_view.h"
#include "node/router/diagnosis.h"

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
        (void)json_array_append_new(list, http_inspect_key(session, keyspace, read_sized(&r)));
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
            (void)json_array_append_new(crossing, make_keys(session, id, samples.sets[i]));
        }
    }
    heap_free(memory);
    return json_pack("{s:o,s:o,s:o,s:o}", "samples", http_json_of_count(samples.count),
                     "requests_per_sample", http_json_of_count(samples.requests_each), "window_ms",
                     http_json_of_count(samples.window_ms), "crossing", crossing);
}

static void answer_forecast(struct http_session *http,
                            const struct cluster_keyspace *keyspace,
                            const struct http_keyspace *wanted)
{
    const struct front *front = http->session->front;
    struct cluster_map *map = map_new();
    struct cluster_command command;
    struct cluster_answer answer;
    cluster_map_copy(map, node_map(front->node->ctx));
    http_keyspace_reshard(wanted, front, map, keyspace, &command);
    if (cluster_map_apply(map, &command, &answer) == Q_OK) {
        http_answer_json(http, 200, make_forecast(http->session, map, keyspace->id));
    } else {
        http_answer_error(http, 409, "refused", answer.text, bytes_of(NULL, 0));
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
    if (is_read && http_keyspace_is_reshard(&wanted)) {
        answer_forecast(http, keyspace, &wanted);
    } else if (is_read) {
        http_answer_error(http, 400, "bad_field", "a forecast needs shards, splits or prefixes",
                          bytes_of_text("shards"));
    }
    http_keyspace_deinit(&wanted);
}
