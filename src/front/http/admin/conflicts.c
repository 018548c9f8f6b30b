/* GET /v1/cluster/conflicts: recent writes to leaderless keyspaces that lost to a concurrent
 * write. */
#include "node/leaderless/storage/conflicts.h"

#include "base/os/binary_text.h"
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

/* Frees `text`, which is ASCII. */
static void set_text(json_t *json, const char *name, struct buf *text)
{
    (void)json_object_set_new(json, name, json_text_of(buf_bytes(text)));
    buf_deinit(text);
}

/* Always sets `value`, and also `value_base64` if the bytes are not UTF-8. */
static void set_value(json_t *lost, const struct node_conflict *conflict)
{
    const struct bytes value = kept(conflict->value, conflict->value_size, sizeof conflict->value);
    const struct bytes text = value.size < conflict->value_size ? utf8_drop_partial(value) : value;
    (void)json_object_set_new(lost, "value", json_text_of(text));
    if (!json_text_is_sound(text)) {
        struct buf encoded = {0};
        base64_append(&encoded, value);
        set_text(lost, "value_base64", &encoded);
    }
}

static json_t *make_write(node_id by, uint64_t written_ms)
{
    json_t *json = json_object();
    (void)json_object_set_new(json, "node", http_json_of_count(by));
    (void)json_object_set_new(json, "written_ms", http_json_of_count(written_ms));
    return json;
}

static json_t *make_conflict(const struct node_context *ctx, const struct node_conflict *conflict)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, conflict->keyspace);
    json_t *json = json_object();
    json_t *lost = make_write(conflict->lost_by, conflict->lost_ms);
    struct buf key = {0};
    http_key_encode(&key, kept(conflict->key, conflict->key_size, sizeof conflict->key));
    (void)json_object_set_new(json, "unix_ms", http_json_of_count(conflict->wall_ms));
    (void)json_object_set_new(
        json, "keyspace",
        keyspace != NULL ? http_json_of_bytes(cluster_name_bytes(&keyspace->name)) : json_null());
    set_text(json, "key", &key);
    (void)json_object_set_new(json, "key_size", http_json_of_count(conflict->key_size));
    (void)json_object_set_new(json, "won", make_write(conflict->won_by, conflict->won_ms));
    (void)json_object_set_new(lost, "deleted", json_boolean(conflict->was_deletion));
    (void)json_object_set_new(lost, "size", http_json_of_count(conflict->value_size));
    set_value(lost, conflict);
    (void)json_object_set_new(json, "lost", lost);
    return json;
}

void http_conflicts_print(struct buf *out, const struct front *front)
{
    json_t *conflicts = json_array();
    for (size_t i = 0; i < node_conflict_count(front->node->leaderless); i++) {
        (void)json_array_append_new(
            conflicts,
            make_conflict(front->node->ctx, node_conflict_at(front->node->leaderless, i)));
    }
    json_t *root = json_object();
    (void)json_object_set_new(root, "total",
                              http_json_of_count(node_conflict_total(front->node->leaderless)));
    (void)json_object_set_new(root, "conflicts", conflicts);
    http_print_json(out, root);
}
