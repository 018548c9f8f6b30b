/* Routes that show how a keyspace divides its keys among shards, and where one key is. Positions in
 * the hash space ("points") are printed as decimal strings, because those of a ring do not fit a
 * double. */
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/console/profile.h"
#include "front/http/json_text.h"
#include "front/http/keys/options.h"
#include "node/control/health/placement_view.h"
#include "node/router/request/keyspaces.h"

/* Returns NULL after answering with an error. */
static const struct cluster_keyspace *find_keyspace(struct http_session *http, struct bytes name)
{
    return http_cluster_is_known(http) ? http_options_keyspace(http, name) : NULL;
}

/* Prints directly, without a jansson tree, because a ring has up to 65,536 ranges. */
static void print_ranges(struct buf *out, const struct placement *placement)
{
    for (size_t i = 0; i < placement->count; i++) {
        const struct placement_range range = placement_range(placement, i);
        buf_append_format(out, "%s{\"first\":\"%llu\",\"last\":\"%llu\",\"shard\":%u",
                          i > 0 ? "," : "", (unsigned long long)range.first,
                          (unsigned long long)range.last, range.group);
        if (placement->kind == CLUSTER_PLACEMENT_RANGES) {
            buf_append_text(out, ",\"first_key\":");
            json_text_print(out, range.lower);
        }
        buf_append_text(out, "}");
    }
}

void http_inspect_placement(struct http_session *http, const struct http_words *words)
{
    const struct cluster_keyspace *keyspace = find_keyspace(http, words->at[0]);
    if (keyspace == NULL) {
        return;
    }
    struct buf body = {0};
    buf_append_format(&body, "{\"placement\":\"%s\",\"ranges\":[",
                      cluster_placement_text(keyspace->placement));
    const struct placement *placement =
        node_placement_view(http->session->front->node->ctx, keyspace->id);
    if (placement != NULL) {
        print_ranges(&body, placement);
    }
    buf_append_text(&body, "]}\n");
    http_answer(http, 200, buf_bytes(&body));
    buf_deinit(&body);
}

static json_t *make_location(const struct node *node,
                             const struct cluster_keyspace *keyspace,
                             struct bytes key)
{
    const group_id group = node_group_of_key(node->ctx, keyspace->id, key);
    const struct cluster_shard *shard = cluster_map_shard(node_map(node->ctx), group);
    const node_id leader = node_group_leader(node->control, group);
    json_t *replicas = shard != NULL ? http_json_of_members(&shard->replicas) : json_array();
    json_t *point =
        keyspace_has_several_shards(keyspace)
            ? json_sprintf("%llu",
                           (unsigned long long)node_point_of_key(node->ctx, keyspace->id, key))
            : json_null();
    return json_pack("{s:o,s:o,s:o,s:o,s:o}", "shard", http_json_of_count(group), "point", point,
                     "leader", http_json_of_node(leader), "replicas", replicas, "key",
                     json_text_or_base64(key));
}

bool http_inspect_read_key(struct http_session *http, struct buf *out_key)
{
    struct bytes sent = {0};
    if (http_query_find(http->request.query, "for", &sent) &&
        http_query_text(http, "for", out_key)) {
        return true;
    }
    http_answer_error(http, 400, "bad_parameter", "?for must name a key, percent-encoded",
                      bytes_of_text("for"));
    return false;
}

/* If `profile` is not NULL, it converts the client's key to the stored key. */
static void locate(struct http_session *http,
                   struct bytes name,
                   const struct console_profile *profile)
{
    const struct cluster_keyspace *keyspace = find_keyspace(http, name);
    struct buf key = {0};
    struct buf encoded = {0};
    if (keyspace != NULL && http_inspect_read_key(http, &key)) {
        const bool encodes = profile != NULL && profile->encode_key != NULL;
        const char *problem = encodes ? profile->encode_key(buf_bytes(&key), &encoded) : NULL;
        if (problem != NULL) {
            http_answer_error(http, 400, "bad_parameter", problem, buf_bytes(&key));
        } else {
            http_answer_json(http, 200,
                             make_location(http->session->front->node, keyspace,
                                           buf_bytes(encodes ? &encoded : &key)));
        }
    }
    buf_deinit(&encoded);
    buf_deinit(&key);
}

void http_inspect_locate(struct http_session *http, const struct http_words *words)
{
    locate(http, words->at[0], NULL);
}

void http_inspect_locate_in_profile(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct console_profile *profile = http->session->front->console.profile;
    if (profile == NULL) {
        http_answer_error(http, 404, "not_found", "this node has no profile", http->request.path);
        return;
    }
    locate(http, bytes_of_text(profile->keyspace), profile);
}
