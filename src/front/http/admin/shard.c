/* Routes that show this node's replica of one shard, and the replicas that lag behind this node. */
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/console/log_entry.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/raft/inspect/replica_view.h"

/* Entries at the end of the log that are shown. */
#define LOG_TAIL_COUNT 16

/* --- Raft --- */

static json_t *make_log_tail(const struct session *session,
                             group_id group,
                             const struct raft_log *log)
{
    json_t *entries = json_array();
    const uint64_t held = log->last_index - log->start_index;
    const uint64_t count = held < LOG_TAIL_COUNT ? held : LOG_TAIL_COUNT;
    for (raft_index index = log->last_index - count + 1; index <= log->last_index; index++) {
        const struct entry_view entry = entry_view_at(log, index);
        http_json_append(entries, log_entry_json(session, group, &entry));
    }
    return entries;
}

/* Only a leader knows its followers' progress. */
static json_t *make_followers(const struct raft *raft)
{
    static const char *const states[] = {
        [RAFT_PROBE] = "probe", [RAFT_REPLICATE] = "replicate", [RAFT_SNAPSHOT] = "snapshot"};
    json_t *followers = json_array();
    for (size_t i = 0; raft->role == RAFT_LEADER && i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != raft->config.self) {
            json_t *json = json_pack("{s:s}", "state", states[progress->state]);
            http_json_set(json, "node", http_json_of_node(progress->id));
            http_json_set_count(json, "match", progress->match_index);
            http_json_append(followers, json);
        }
    }
    return followers;
}

static json_t *make_history(const struct replica_view *view)
{
    json_t *history = json_array();
    for (size_t i = 0; i < role_history_count(view->history); i++) {
        const struct role_change *change = role_history_at(view->history, i);
        json_t *json = json_pack("{s:s}", "role", raft_role_name(change->role));
        http_json_set_count(json, "term", change->term);
        http_json_set(json, "leader", http_json_of_node(change->leader));
        http_json_set_count(json, "age_ms", view->now_ms - change->at_ms);
        http_json_append(history, json);
    }
    return history;
}

static json_t *make_raft(const struct session *session, group_id group)
{
    struct replica_view view;
    if (!node_replica_view(session->front->node->groups, group, &view)) {
        return json_null();
    }
    const struct raft *raft = view.raft;
    json_t *json = json_pack("{s:s,s:b,s:b}", "role", raft_role_name(raft->role), "voter",
                             raft_configuration_has_voter(&raft->configuration, raft->config.self),
                             "quiet", raft->quiet);
    http_json_set_count(json, "term", raft->hard.term);
    http_json_set(json, "leader", http_json_of_node(raft->leader));
    http_json_set(json, "voted_for", http_json_of_node(raft->hard.vote));
    http_json_set_count(json, "last", raft->log.last_index);
    http_json_set_count(json, "commit", raft->commit_index);
    http_json_set_count(json, "applied", raft->applied_index);
    http_json_set(json, "log", make_log_tail(session, group, &raft->log));
    http_json_set(json, "followers", make_followers(raft));
    http_json_set(json, "history", make_history(&view));
    return json;
}

/* --- Leaderless --- */

static json_t *make_backlog(const struct leaderless_status *copy)
{
    json_t *backlog = json_array();
    for (size_t i = 0; i < copy->peer_count; i++) {
        json_t *json = json_pack("{s:b}", "reachable", copy->peers[i].is_live);
        http_json_set(json, "node", http_json_of_node(copy->peers[i].node));
        http_json_set_count(json, "writes", copy->peers[i].operations);
        http_json_set_count(json, "bytes", copy->peers[i].bytes);
        http_json_set_count(json, "age_ms", copy->peers[i].age_ms);
        http_json_append(backlog, json);
    }
    return backlog;
}

static json_t *make_copy(const struct leaderless_shards *leaderless, group_id group)
{
    for (size_t i = 0; i < node_leaderless_count(leaderless); i++) {
        group_id here = 0;
        const uint64_t applied = node_leaderless_applied(leaderless, i, &here);
        if (here != group) {
            continue;
        }
        struct leaderless_status copy;
        node_leaderless_status(leaderless, i, &copy);
        json_t *json = json_pack("{s:b}", "complete", copy.is_whole);
        http_json_set_count(json, "applied", applied);
        http_json_set_count(json, "tombstones", copy.forgettable);
        http_json_set(json, "backlog", make_backlog(&copy));
        return json;
    }
    return json_null();
}

bool http_inspect_find_group(struct http_session *http, struct bytes text, group_id *out_group)
{
    if (!http_cluster_is_known(http)) {
        return false;
    }
    const struct cluster_map *map = node_map(http->session->front->node->ctx);
    int64_t id = 0;
    if (!bytes_to_int64(text, &id) || id < 0 || id > UINT32_MAX ||
        (id != CLUSTER_GROUP_ROOT && cluster_map_shard(map, (group_id)id) == NULL)) {
        http_answer_error(http, 404, "not_found", "there is no such shard: /status lists them",
                          text);
        return false;
    }
    *out_group = (group_id)id;
    return true;
}

void http_inspect_shard(struct http_session *http, const struct http_words *words)
{
    const struct node *node = http->session->front->node;
    group_id id = 0;
    if (!http_inspect_find_group(http, words->at[0], &id)) {
        return;
    }
    json_t *json = json_object();
    http_json_set_count(json, "shard", id);
    http_json_set(json, "node", http_json_of_node(node_self(node->ctx)));
    http_json_set(json, "raft", make_raft(http->session, id));
    http_json_set(json, "leaderless", make_copy(node->leaderless, id));
    http_answer_json(http, 200, json);
}

/* --- Lag --- */

static void add_lag(json_t *lags, group_id shard, node_id node, uint64_t entries)
{
    if (entries > 0) {
        json_t *json = json_object();
        http_json_set_count(json, "shard", shard);
        http_json_set(json, "node", http_json_of_node(node));
        http_json_set_count(json, "entries", entries);
        http_json_append(lags, json);
    }
}

static void add_followers(json_t *lags, const struct node *node, size_t place)
{
    struct node_group_status group;
    node_group_status(node->groups, place, &group);
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; group.role == RAFT_LEADER && i < map->node_count; i++) {
        uint64_t lag = 0;
        if (node_group_lag(node->control, place, map->nodes[i].id, &lag)) {
            add_lag(lags, group.group, map->nodes[i].id, lag);
        }
    }
}

void http_inspect_lag(struct http_session *http, const struct http_words *words)
{
    (void)words;
    if (!http_cluster_is_known(http)) {
        return;
    }
    const struct node *node = http->session->front->node;
    json_t *lags = json_array();
    for (size_t place = 0; place < node_group_count(node->groups); place++) {
        add_followers(lags, node, place);
    }
    for (size_t place = 0; place < node_leaderless_count(node->leaderless); place++) {
        struct leaderless_status copy;
        node_leaderless_status(node->leaderless, place, &copy);
        for (size_t i = 0; i < copy.peer_count; i++) {
            add_lag(lags, copy.group, copy.peers[i].node, copy.peers[i].operations);
        }
    }
    http_answer_json(http, 200, json_pack("{s:o}", "lag", lags));
}
