/* Quorate's own HTTP API: the table of routes, request dispatch, and the simple status pages. These
 * are /livez (the process and its loop run), /status (the cluster as this node sees it), /metrics
 * and /version. */
#include "front/acl/directory.h"
#include "front/acl/http_access.h"
#include "front/acl/http_users.h"
#include "front/http/admin/archive.h"
#include "front/http/admin/backup_snapshot.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/inspect.h"
#include "front/http/admin/may_stop.h"
#include "front/http/admin/readiness.h"
#include "front/http/admin/recovery.h"
#include "front/http/admin/scripts.h"
#include "front/http/admin/split_brain.h"
#include "front/http/answer.h"
#include "front/http/console/routes.h"
#include "front/http/keys/batch.h"
#include "front/http/keys/changes.h"
#include "front/http/keys/commands.h"
#include "front/http/keys/keys.h"
#include "front/http/keys/scan.h"
#include "front/http/openapi.h"
#include "front/http/origin.h"
#include "front/http/routes.h"
#include "front/stats/metrics.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

static void serve_livez(struct http_session *http, const struct http_words *words)
{
    (void)words;
    http_answer(http, 200, bytes_of_text("{\"alive\":true}\n"));
}

static void serve_version(struct http_session *http, const struct http_words *words)
{
    (void)words;
    http_answer(http, 200, bytes_of_text("{\"version\":\"" QUORATE_VERSION "\"}\n"));
}

static void serve_metrics(struct http_session *http, const struct http_words *words)
{
    (void)words;
    struct buf body = {0};
    metrics_print(&body, http->session->front);
    http_archive_print_metrics(&body, http->session->front->node);
    http_split_brain_print_metrics(&body, http->session->front->node);
    http_answer_as(http, 200, "text/plain; version=0.0.4", buf_bytes(&body));
    buf_deinit(&body);
}

static void serve_status(struct http_session *http, const struct http_words *words)
{
    (void)words;
    node_ask_silent(http->session->front->node->control);
    http_answer_json(http, 200, http_status_json(http->session->front));
}

static void serve_openapi(struct http_session *http, const struct http_words *words)
{
    (void)words;
    http_answer(http, 200, http_openapi());
}

/* --- Routes --- */

/* Sets of accepted parameters and headers (inputs.h). Clients send a causal token and a request id
 * with every request, so most routes accept both: an answer without keys satisfies any token, and a
 * read is safe to repeat. A backup snapshot ("cut" in the routes) has keys but cannot wait for a
 * token. */
#define NO_KEYS HTTP_TAKES(TOKEN)
#define PAGE    (NO_KEYS | HTTP_TAKES(ID))
#define BODY    (HTTP_TAKES(ENCODING) | HTTP_TAKES(RANGE))
#define KEYS    (HTTP_TAKES(LEVEL) | HTTP_TAKES(WAIT) | HTTP_TAKES(TOKEN) | HTTP_TAKES(ID))
#define ONE_KEY (KEYS | HTTP_TAKES(IF_MATCH) | HTTP_TAKES(IF_NONE_MATCH))
#define LISTING                                                                                    \
    (KEYS | HTTP_TAKES(MAXSTALE) | HTTP_TAKES(PREFIX) | HTTP_TAKES(AFTER) | HTTP_TAKES(CURSOR) |   \
     HTTP_TAKES(LIMIT) | HTTP_TAKES(VALUES) | HTTP_TAKES(SNAPSHOT))
#define CHANGES                                                                                    \
    (PAGE | HTTP_TAKES(PREFIX) | HTTP_TAKES(CHANGES_FROM) | HTTP_TAKES(CHANGES_WAIT) |             \
     HTTP_TAKES(CHANGES_LIMIT) | HTTP_TAKES(LAST_EVENT_ID))
#define CUT_RANGES (HTTP_TAKES(CUT_PAGE) | HTTP_TAKES(CUT_FORMAT) | BODY)
#define CUT_PAGES                                                                                  \
    (HTTP_TAKES(CUT_PAGE) | HTTP_TAKES(CUT_FROM) | HTTP_TAKES(CUT_TO) | HTTP_TAKES(CUT_ALIVE) |    \
     HTTP_TAKES(CUT_FORMAT))

/* The first matching path wins, so literal paths come before patterns that would also match. */
static const struct http_route routes[] = {
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/health", http_readiness_of_node,
     PAGE | HTTP_TAKES(READY_LEVEL)},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/healthz", serve_livez, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/livez", serve_livez, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/metrics", serve_metrics, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/openapi.json", serve_openapi, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/readyz", http_readiness_of_node,
     PAGE | HTTP_TAKES(READY_LEVEL)},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/readyz/{keyspace}", http_readiness_of_keyspace,
     PAGE | HTTP_TAKES(READY_LEVEL)},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/status", serve_status, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_NOTHING, "/version", serve_version, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster", http_cluster_map, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/archives", http_archive_list, PAGE},
    {HTTP_METHOD_PUT, HTTP_NEED_ARCHIVER, "/v1/cluster/archives/{archive}", http_archive_report,
     NO_KEYS | BODY},
    {HTTP_METHOD_DELETE, HTTP_NEED_FULL_BACKUP, "/v1/cluster/archives/{archive}",
     http_archive_retire, NO_KEYS},
    {HTTP_METHOD_POST, HTTP_NEED_FULL_BACKUP, "/v1/cluster/backups", http_cluster_backed_up,
     NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_ADMIN, "/v1/cluster/conflicts", http_cluster_conflicts, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_BACKUP, "/v1/cluster/cuts", http_snapshot_open_many, BODY},
    {HTTP_METHOD_GET, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}", http_snapshot_show, PAGE},
    {HTTP_METHOD_DELETE, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}", http_snapshot_close, NO_KEYS},
    {HTTP_METHOD_POST, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}/digests",
     http_snapshot_read_digests, CUT_RANGES},
    {HTTP_METHOD_GET, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}/records",
     http_snapshot_read_records, CUT_PAGES},
    {HTTP_METHOD_POST, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}/records",
     http_snapshot_read_records, CUT_RANGES},
    {HTTP_METHOD_GET, HTTP_NEED_FULL_BACKUP, "/v1/cluster/cuts/{cut}/rows", http_snapshot_read_rows,
     HTTP_TAKES(CUT_PAGE)},
    {HTTP_METHOD_GET, HTTP_NEED_BACKUP, "/v1/cluster/cuts/{cut}/slots", http_snapshot_read_slots,
     CUT_PAGES},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/doctor", http_inspect_doctor, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/events", http_cluster_events, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/history", http_inspect_history,
     PAGE | HTTP_TAKES(CURSOR)},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/keyspaces", http_cluster_create_keyspace,
     NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_KEYS, "/v1/cluster/keyspaces/{name}/changes", http_changes_read,
     CHANGES},
    {HTTP_METHOD_POST, HTTP_NEED_KEYS, "/v1/cluster/keyspaces/{name}/commands", http_commands_post,
     BODY | HTTP_TAKES(LEVEL) | HTTP_TAKES(COMMANDS_ALLOW) | HTTP_TAKES(COMMANDS_OBSERVE)},
    {HTTP_METHOD_GET, HTTP_NEED_KEYS, "/v1/cluster/keyspaces/{name}/copy", http_inspect_copy,
     HTTP_TAKES(ID) | HTTP_TAKES(LOCATE_KEY)},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/keyspaces/{name}/forecast",
     http_inspect_forecast, NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/keyspaces/{name}/locate", http_inspect_locate,
     PAGE | HTTP_TAKES(LOCATE_KEY)},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/keyspaces/{name}/placement",
     http_inspect_placement, PAGE},
    {HTTP_METHOD_PATCH, HTTP_NEED_ADMIN, "/v1/cluster/keyspaces/{name}",
     http_cluster_alter_keyspace, NO_KEYS | BODY},
    {HTTP_METHOD_DELETE, HTTP_NEED_ADMIN, "/v1/cluster/keyspaces/{name}",
     http_cluster_drop_keyspace, NO_KEYS | HTTP_TAKES(FORCE)},
    {HTTP_METHOD_GET, HTTP_NEED_ADMIN, "/v1/cluster/lab", http_console_lab, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/lag", http_inspect_lag, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ARCHIVER, "/v1/cluster/log", http_archive_read_log, BODY},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes", http_cluster_invite, NO_KEYS | BODY},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/drain", http_cluster_drain,
     NO_KEYS | BODY},
    {HTTP_METHOD_PUT, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/eviction", http_cluster_evict,
     NO_KEYS | BODY},
    {HTTP_METHOD_DELETE, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/eviction", http_cluster_evict,
     NO_KEYS},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/nodes/{node}/may-stop", http_may_stop, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/remove", http_cluster_remove,
     NO_KEYS | BODY},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/replace", http_cluster_replace,
     NO_KEYS | BODY},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/resume", http_cluster_resume,
     NO_KEYS | BODY},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/nodes/{node}/waive", http_cluster_waive,
     NO_KEYS | BODY},
    {HTTP_METHOD_POST, HTTP_NEED_FULL_BACKUP, "/v1/cluster/pauses", http_snapshot_pause,
     NO_KEYS | HTTP_TAKES(PAUSE_FACTOR)},
    {HTTP_METHOD_DELETE, HTTP_NEED_FULL_BACKUP, "/v1/cluster/pauses/{pause}", http_snapshot_resume,
     NO_KEYS},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/profile/locate", http_inspect_locate_in_profile,
     PAGE | HTTP_TAKES(LOCATE_KEY)},
    {HTTP_METHOD_GET, HTTP_NEED_ADMIN, "/v1/cluster/recovery", http_recovery_report, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/recovery", http_recovery_obey, NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_FULL_BACKUP, "/v1/cluster/scripts", http_scripts_export,
     PAGE | HTTP_TAKES(CURSOR)},
    {HTTP_METHOD_GET, HTTP_NEED_KEYS, "/v1/cluster/session", http_console_session, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/shards/{shard}", http_inspect_shard, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_BACKUP, "/v1/cluster/shards/{shard}/cut", http_snapshot_open,
     BODY},
    {HTTP_METHOD_PUT, HTTP_NEED_ADMIN, "/v1/cluster/shards/{shard}/leader", http_cluster_pin,
     NO_KEYS | BODY},
    {HTTP_METHOD_DELETE, HTTP_NEED_ADMIN, "/v1/cluster/shards/{shard}/leader", http_cluster_pin,
     NO_KEYS},
    {HTTP_METHOD_POST, HTTP_NEED_BACKUP, "/v1/cluster/shards/{shard}/pauses", http_snapshot_pause,
     NO_KEYS | HTTP_TAKES(PAUSE_FACTOR)},
    {HTTP_METHOD_DELETE, HTTP_NEED_BACKUP, "/v1/cluster/shards/{shard}/pauses/{pause}",
     http_snapshot_resume, NO_KEYS},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/shards/{shard}/trace", http_inspect_trace,
     PAGE | HTTP_TAKES(CURSOR)},
    {HTTP_METHOD_GET, HTTP_NEED_ADMIN, "/v1/cluster/slowlog", http_inspect_slow_log, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/split-brain/keep", http_split_brain_keep,
     NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/top-keys", http_inspect_top_keys, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/top-users", http_inspect_top_users, PAGE},
    {HTTP_METHOD_GET, HTTP_NEED_INFO, "/v1/cluster/upgrade", http_cluster_upgrade, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/upgrade/finalize", http_cluster_finalize,
     NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_FULL_BACKUP, "/v1/cluster/user-records", http_users_export, PAGE},
    {HTTP_METHOD_POST, HTTP_NEED_ADMIN, "/v1/cluster/user-records", http_users_import,
     NO_KEYS | BODY},
    {HTTP_METHOD_GET, HTTP_NEED_ADMIN, "/v1/cluster/users", http_users_list, PAGE},
    {HTTP_METHOD_PATCH, HTTP_NEED_ADMIN, "/v1/cluster/users/{user}", http_users_set,
     NO_KEYS | BODY},
    {HTTP_METHOD_DELETE, HTTP_NEED_ADMIN, "/v1/cluster/users/{user}", http_users_delete, NO_KEYS},
    {HTTP_METHOD_GET, HTTP_NEED_KEYS, "/v1/{keyspace}", http_scan_read, LISTING},
    {HTTP_METHOD_POST, HTTP_NEED_KEYS, "/v1/{keyspace}", http_batch_post,
     KEYS | BODY | HTTP_TAKES(MAXSTALE)},
    {HTTP_METHOD_GET, HTTP_NEED_KEYS, "/v1/{keyspace}/{key}", http_key_read,
     ONE_KEY | HTTP_TAKES(MAXSTALE) | HTTP_TAKES(INSPECT)},
    {HTTP_METHOD_PUT, HTTP_NEED_KEYS, "/v1/{keyspace}/{key}", http_key_put,
     ONE_KEY | BODY | HTTP_TAKES(TTL)},
    {HTTP_METHOD_POST, HTTP_NEED_KEYS, "/v1/{keyspace}/{key}", http_key_post,
     ONE_KEY | BODY | HTTP_TAKES(INCREMENT)},
    {HTTP_METHOD_DELETE, HTTP_NEED_KEYS, "/v1/{keyspace}/{key}", http_key_delete, ONE_KEY},
};

#define ROUTE_COUNT (sizeof routes / sizeof routes[0])

const struct http_route *http_routes(size_t *out_count)
{
    *out_count = ROUTE_COUNT;
    return routes;
}

/* Takes the text for a {placeholder} off the front of the path. {keyspace} never matches `cluster`,
 * which is reserved for administration. */
static bool take_word(const char *name, struct bytes *path, struct http_words *words)
{
    const bool is_key = strncmp(name, "{key}", 5) == 0;
    const uint8_t *slash = is_key || path->size == 0 ? NULL : memchr(path->data, '/', path->size);
    const size_t size = slash != NULL ? (size_t)(slash - path->data) : path->size;
    const struct bytes word = bytes_of(path->data, size);
    if (strncmp(name, "{keyspace}", 10) == 0 && bytes_equal(word, bytes_of_text("cluster"))) {
        return false;
    }
    words->at[words->count++] = word;
    *path = bytes_of(path->data + size, path->size - size);
    return is_key || word.size > 0 || slash != NULL;
}

static bool path_fits(const char *route, struct bytes path, struct http_words *out_words)
{
    *out_words = (struct http_words){0};
    while (*route != '\0') {
        if (*route == '{') {
            if (!take_word(route, &path, out_words)) {
                return false;
            }
            route = strchr(route, '}') + 1;
        } else if (path.size > 0 && path.data[0] == (uint8_t)*route) {
            path = bytes_of(path.data + 1, path.size - 1);
            route++;
        } else {
            return false;
        }
    }
    return path.size == 0;
}

/* 405, with the methods of all rows of that path. */
static void answer_method(struct http_session *http, size_t first)
{
    static const struct {
        enum http_method method;
        const char *text;
    } methods[] = {
        {HTTP_METHOD_GET, "GET, HEAD"}, {HTTP_METHOD_PUT, "PUT"},       {HTTP_METHOD_POST, "POST"},
        {HTTP_METHOD_PATCH, "PATCH"},   {HTTP_METHOD_DELETE, "DELETE"},
    };
    struct buf allow = {0};
    for (size_t i = first; i < ROUTE_COUNT && strcmp(routes[i].path, routes[first].path) == 0;
         i++) {
        for (size_t j = 0; j < sizeof methods / sizeof methods[0]; j++) {
            if (methods[j].method == routes[i].method) {
                buf_append_format(&allow, "%s%s", i > first ? ", " : "", methods[j].text);
            }
        }
    }
    buf_append(&allow, bytes_of("", 1));
    http_answer_method(http, (const char *)buf_bytes(&allow).data);
    buf_deinit(&allow);
}

static bool is_on_keys(const struct http_route *route, const struct http_words *words)
{
    return route->need == HTTP_NEED_KEYS && words->count > 0;
}

static bool awaits_swap(struct http_session *http,
                        const struct http_route *route,
                        const struct http_words *words)
{
    return is_on_keys(route, words) &&
           http_awaits_swap(http,
                            node_keyspace_by_name(http->session->front->node->ctx, words->at[0]));
}

/* The route for commands runs them in a RESP session, where CLIENT PAUSE judges each one. */
static bool awaits_pause(struct http_session *http,
                         const struct http_route *route,
                         const struct http_words *words)
{
    return is_on_keys(route, words) && route->serve != http_commands_post &&
           http_awaits_pause(http);
}

/* Refuses a request whose header Quorate-Cluster names another cluster. */
static bool is_for_this_cluster(struct http_session *http)
{
    struct bytes wanted;
    if (!http_header_find(&http->request, "QUORATE-CLUSTER", &wanted)) {
        return true;
    }
    char own[17];
    const uint64_t id = session_cluster(http->session);
    (void)snprintf(own, sizeof own, "%016llX", (unsigned long long)id);
    if (id == 0) {
        http_answer_error(http, 503, "not_ready", "this node does not know its cluster yet",
                          bytes_of(NULL, 0));
        return false;
    }
    if (!bytes_equal_word(wanted, own)) {
        http_answer_error(
            http, 421, "other_cluster",
            "nothing was done: this address leads to another cluster than the one named", wanted);
        return false;
    }
    return true;
}

static void serve(struct http_session *http)
{
    if (!http_origin_share(http) || !is_for_this_cluster(http)) {
        return;
    }
    const struct http_request *request = &http->request;
    const enum http_method method = http->is_head ? HTTP_METHOD_GET : request->method;
    struct bytes path = request->path;
    if (bytes_starts_with(path, "/v1/cluster/") && path.data[path.size - 1] == '/') {
        path.size--;
    }
    struct http_words words;
    size_t first = 0;
    while (first < ROUTE_COUNT && !path_fits(routes[first].path, path, &words)) {
        first++;
    }
    if (first == ROUTE_COUNT) {
        if (!http_console_serve_file(http)) {
            http_answer_error(http, 404, "not_found", "there is no such page", request->path);
        }
        return;
    }
    for (size_t i = first; i < ROUTE_COUNT && strcmp(routes[i].path, routes[first].path) == 0;
         i++) {
        if (routes[i].method == method) {
            if (!awaits_swap(http, &routes[i], &words) && !http_awaits_turn(http) &&
                http_access_admits(http, routes[i].need) &&
                !awaits_pause(http, &routes[i], &words) &&
                http_inputs_admit(http, routes[i].inputs)) {
                routes[i].serve(http, &words);
            }
            return;
        }
    }
    answer_method(http, first);
}

const struct http_dialect http_native = {.name = "native", .serve = serve};
