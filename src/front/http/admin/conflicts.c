/* GET /v1/cluster/conflicts: recent writes to leaderless keyspaces that lost to a concurrent
 * write. */
#include "node/leaderless/storage/conflicts.h"

#include "base/text/utf8.h"
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/value.h"
#include "node/router/request/keyspaces.h"

static struct bytes kept(const uint8_t *bytes, size_t size, size_t room)
{
    return bytes_of(bytes, size < room ? size : room);
}

/* Always sets `value`, and also `value_base64` if the bytes are not UTF-8. */
static void set_value(json_t *lost, const struct node_conflict *conflict)
{
    const struct bytes value = kept(conflict->value, conflict->value_size, sizeof conflict->value);
    const struct bytes text = value.size < conflict->value_size ? utf8_drop_partial(value) : value;
    http_json_set(lost, "value", json_text_of(text));
    if (!json_text_is_sound(text)) {
        http_json_set(lost, "value_base64", json_text_base64(value));
    }
}

static json_t *make_write(node_id by, uint64_t written_ms)
{
    json_t *json = json_object();
    http_json_set_count(json, "node", by);
    http_json_set_count(json, "written_ms", written_ms);
    return json;
}

static json_t *make_conflict(const struct node_context *ctx, const struct node_conflict *conflict)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, conflict->keyspace);
    json_t *json = json_object();
    json_t *lost = make_write(conflict->lost_by, conflict->lost_ms);
    const struct bytes key = kept(conflict->key, conflict->key_size, sizeof conflict->key);
    http_json_set_count(json, "unix_ms", conflict->wall_ms);
    http_json_set(json, "keyspace",
                  keyspace != NULL ? http_json_of_bytes(cluster_name_bytes(&keyspace->name))
                                   : json_null());
    http_json_set(json, "key", http_key_json(key));
    http_json_set_count(json, "key_size", conflict->key_size);
    http_json_set(json, "won", make_write(conflict->won_by, conflict->won_ms));
    http_json_set(lost, "deleted", json_boolean(conflict->was_deletion));
    http_json_set_count(lost, "size", conflict->value_size);
    set_value(lost, conflict);
    http_json_set(json, "lost", lost);
    return json;
}

json_t *http_conflicts_json(const struct front *front)
{
    json_t *conflicts = json_array();
    for (size_t i = 0; i < node_conflict_count(front->node->leaderless); i++) {
        http_json_append(conflicts, make_conflict(front->node->ctx,
                                                  node_conflict_at(front->node->leaderless, i)));
    }
    json_t *root = json_object();
    http_json_set_count(root, "total", node_conflict_total(front->node->leaderless));
    http_json_set(root, "conflicts", conflicts);
    return root;
}
