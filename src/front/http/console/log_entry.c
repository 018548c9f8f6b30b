#include "front/http/console/log_entry.h"

#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"

/* An entry may hold data of any type, so the user needs the read command of every type. */
static const char *const READ_COMMANDS[] = {"get",      "lrange", "hgetall",
                                            "smembers", "zrange", "xrange"};

struct access {
    const struct user *user;
    const char *command;
};

static bool allows_key(void *context, struct bytes key)
{
    const struct access *access = context;
    return selectors_allow_key(access->user, access->command, key, KEY_ACCESS_READ);
}

static bool may_read(const struct session *session,
                     group_id group,
                     const struct request_summary *summary)
{
    if (!session->front->checks_access) {
        return true;
    }
    const struct user *user = session_user(session);
    if (user == NULL || group == CLUSTER_GROUP_ROOT) {
        return user != NULL && user->is_admin;
    }
    const struct cluster_map *map = node_map(session->front->node->ctx);
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    bool is_allowed =
        shard != NULL && session_has_keyspace(session, cluster_map_keyspace(map, shard->keyspace));
    const bool needs_all_keys = summary->has_more_keys || summary->keys_size == 0;
    for (size_t i = 0; is_allowed && i < sizeof READ_COMMANDS / sizeof READ_COMMANDS[0]; i++) {
        struct access access = {user, READ_COMMANDS[i]};
        is_allowed = needs_all_keys
                         ? selectors_allow_prefix(user, access.command, bytes_of_text(""))
                         : request_summary_all_keys(summary, allows_key, &access);
    }
    return is_allowed;
}

static const char *kind_text(enum raft_entry_kind kind)
{
    switch (kind) {
    case RAFT_ENTRY_NOOP: return "no-op";
    case RAFT_ENTRY_COMMAND: return "command";
    case RAFT_ENTRY_CONFIG:
    case RAFT_ENTRY_LEAVE: break;
    }
    return "configuration";
}

json_t *log_entry_json(const struct session *session,
                       group_id group,
                       const struct entry_view *entry)
{
    json_t *json =
        json_pack("{s:s,s:o,s:o,s:o}", "kind", kind_text(entry->kind), "index",
                  http_json_of_count(entry->index), "term", http_json_of_count(entry->term),
                  "bytes", http_json_of_count(entry->size));
    const struct request_summary *summary = &entry->summary;
    if (entry->kind == RAFT_ENTRY_COMMAND && may_read(session, group, summary)) {
        http_json_set(json, "command",
                      json_text_or_base64(bytes_of(summary->text, summary->text_size)));
        http_json_set(json, "truncated", json_boolean(summary->is_cut));
    }
    return json;
}
