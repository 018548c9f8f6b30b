/* Routes that show what loads a node: its slow commands, its users, and its busiest, most contended
 * and largest keys. */
#include "front/acl/directory.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/keys/value.h"
#include "front/stats/slow_entries.h"
#include "front/stats/user_report.h"
#include "node/groups/disk_space.h"
#include "node/router/key_stats/top_keys.h"
#include "node/router/scripts/running_scripts.h"

#define RUNNING_SHOWN_MAX 32

/* Returns the keyspace's name, or JSON null if it was dropped. */
static json_t *make_keyspace(const struct front *front, keyspace_id id)
{
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, id);
    return keyspace != NULL ? json_string(keyspace->name.text) : json_null();
}

/* ---- the slow log ---- */

static json_t *make_command(const struct slow_command *command)
{
    static const struct slow_word NONE = {0};
    char name[SLOW_NAME_SIZE];
    slow_command_name(command, name);
    const bool has_key = command->word_count > command->first_key;
    const struct slow_word *first = command->word_count > 0 ? &command->words[0] : &NONE;
    const struct slow_word *key = has_key ? &command->words[command->first_key] : first;
    json_t *keys = json_array();
    for (size_t i = command->first_key; i < command->word_count; i++) {
        http_json_append(keys, http_key_json(slow_word_start(&command->words[i])));
    }
    return json_pack("{s:s,s:o,s:o,s:i,s:o}", "command", name, "argument",
                     command->first_key > 0 ? http_key_json(slow_word_start(first)) : json_null(),
                     "key", http_key_json(slow_word_start(key)), "key_size", (int)key->size, "keys",
                     keys);
}

static json_t *make_entry(const struct session *reader, const struct slow_entry *entry)
{
    static const char *const TIMES[TIME_CAUSE_COUNT] = {"execution_ms", "disk_ms", "lock_ms",
                                                        "leader_ms"};
    const struct slow_command shown = slow_entry_shown(reader, entry);
    json_t *json = make_command(&shown);
    http_json_set_count(json, "id", entry->id);
    http_json_set_count(json, "unix_ms", entry->wall_ms);
    http_json_set_count(json, "took_us", entry->took_us);
    for (size_t i = 0; i < TIME_CAUSE_COUNT; i++) {
        http_json_set_count(json, TIMES[i], entry->times.ms[i]);
    }
    http_json_set(json, "keyspace", make_keyspace(reader->front, entry->keyspace));
    http_json_set(json, "user", http_json_of_bytes(bytes_of_text(entry->user)));
    http_json_set(json, "client", http_json_of_bytes(bytes_of_text(entry->peer)));
    return json;
}

static json_t *make_running(const struct session *reader)
{
    const struct front *front = reader->front;
    struct running_script scripts[RUNNING_SHOWN_MAX];
    const size_t count = node_running_scripts(front->node->router, scripts, RUNNING_SHOWN_MAX);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        const bool is_shown = scripts[i].key.size == 0 ||
                              slow_may_show_key(reader, scripts[i].keyspace, scripts[i].key);
        json_t *json =
            json_pack("{s:o,s:o,s:o}", "script", http_key_json(scripts[i].name), "keyspace",
                      make_keyspace(front, scripts[i].keyspace), "key",
                      http_key_json(is_shown ? scripts[i].key : bytes_of_text(SLOW_KEY_HIDDEN)));
        http_json_set_count(json, "execution_ms", scripts[i].ms);
        http_json_append(list, json);
    }
    return list;
}

void http_inspect_slow_log(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct front *front = http->session->front;
    const struct slow_entry *entries[SLOW_LOG_MAX];
    const size_t count = slow_log_list(&front->slow_log, entries);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        http_json_append(list, make_entry(http->session, entries[i]));
    }
    http_answer_json(http, 200,
                     json_pack("{s:o,s:o,s:o}", "threshold_us",
                               http_json_of_count(front->slow_log.least_us), "entries", list,
                               "running", make_running(http->session)));
}

/* ---- keys ---- */

json_t *http_inspect_key(const struct session *session, keyspace_id keyspace, struct bytes key)
{
    return slow_may_show_key(session, keyspace, key) ? http_key_json(key) : json_null();
}

static json_t *make_ranking(const struct session *session,
                            const struct key_ranking *ranking,
                            const char *unit)
{
    json_t *list = json_array();
    for (size_t i = 0; i < ranking->count; i++) {
        const struct ranked_key *key = &ranking->keys[i];
        const struct cluster_keyspace *keyspace =
            node_keyspace(session->front->node->ctx, key->keyspace);
        if (keyspace == NULL || !session_has_keyspace(session, keyspace)) {
            continue;
        }
        json_t *json =
            json_pack("{s:s,s:o,s:s*}", "keyspace", keyspace->name.text, "key",
                      http_inspect_key(session, key->keyspace, key->key), "type", key->type);
        http_json_set_count(json, unit, key->amount);
        http_json_append(list, json);
    }
    return list;
}

static json_t *make_sizes(const struct session *session)
{
    const struct node *node = session->front->node;
    json_t *list = json_array();
    for (size_t i = 0; i < node_keyspace_count(node->ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        if (session_has_keyspace(session, keyspace)) {
            json_t *json = json_pack("{s:s}", "keyspace", keyspace->name.text);
            http_json_set_count(json, "bytes", node_keyspace_size(node->groups, keyspace->id));
            http_json_append(list, json);
        }
    }
    return list;
}

void http_inspect_top_users(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (http_cluster_is_known(http)) {
        http_answer_json(http, 200,
                         json_pack("{s:o}", "users", user_report_json(http->session->front)));
    }
}

void http_inspect_top_keys(struct http_session *http, const struct http_words *words)
{
    (void)words;
    const struct session *session = http->session;
    if (!http_cluster_is_known(http)) {
        return;
    }
    struct top_keys top;
    node_top_keys(session->front->node->router, &top);
    for (size_t i = 0; i < top.busiest.count; i++) {
        top.busiest.keys[i].amount =
            top.busiest.keys[i].amount * 1000 / (top.busiest.window_ms + 1);
    }
    json_t *json = json_pack(
        "{s:o,s:o,s:o,s:o}", "busiest", make_ranking(session, &top.busiest, "requests_per_second"),
        "contended", make_ranking(session, &top.contended, "conflicts"), "largest",
        make_ranking(session, &top.largest, "bytes"), "keyspaces", make_sizes(session));
    http_json_set_count(json, "scanned_percent", top.scanned_percent);
    http_answer_json(http, 200, json);
}
