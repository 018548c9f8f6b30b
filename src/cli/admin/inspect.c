#include "cli/admin/inspect.h"

#include "base/os/percent.h"
#include "cli/table.h"
#include "cli/text/terminal.h"
#include "wire/http.h"

#include <string.h>
#include <time.h>

/* Formats `ms` in UTC, as in "2026-12-20 11:02:33.120", or as "-" if it is 0. */
static const char *time_of(int64_t ms, char out[40])
{
    const time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    char text[24];
    if (ms == 0 || gmtime_r(&seconds, &parts) == NULL ||
        strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts) == 0) {
        (void)snprintf(out, 40, "-");
    } else {
        (void)snprintf(out, 40, "%s.%03d", text, (int)(ms % 1000));
    }
    return out;
}

static void print_list(const struct cluster_client *client,
                       const struct table *table,
                       const json_t *answer,
                       const char *list)
{
    if (client->output == CLI_JSON) {
        cluster_print_json(answer, client->out);
    } else {
        table_print(table, json_object_get(answer, list), client->output, client->out);
    }
}

/* A replica that failed has only its node, and its error in the last column. */
static void append_replica_cell(struct buf *out,
                                const json_t *replica,
                                const char *field,
                                bool is_plain)
{
    (void)is_plain;
    char written[40];
    const char *error = cluster_string(replica, "error");
    if (error != NULL && strcmp(field, "node") != 0) {
        buf_append_text(out, strcmp(field, "has") == 0 ? error : "-");
    } else if (strcmp(field, "written_ms") == 0) {
        buf_append_text(out, time_of(cluster_number(replica, field), written));
    } else {
        table_append_field(out, replica, field);
    }
}

enum cli_exit inspect_key(const struct inspect_request *request)
{
    const struct cluster_client *client = &request->client;
    struct buf path = {0};
    buf_append_text(&path, "/v1/");
    percent_encode(&path, bytes_of_text(request->keyspace), "-_~:");
    buf_append_text(&path, "/");
    percent_encode(&path, bytes_of_text(request->key), "-_~:");
    buf_append(&path, bytes_of("?inspect=1", sizeof "?inspect=1"));
    json_t *answer = cluster_get(client, (const char *)buf_bytes(&path).data, "replicas");
    buf_deinit(&path);
    if (answer == NULL) {
        return CLI_ERROR;
    }
    static const struct table_column columns[] = {{"node", "node", -5},
                                                  {"holds", "holds", -8},
                                                  {"size", "size", -9},
                                                  {"written_ms", "written (UTC)", -24},
                                                  {"version", "version", -22},
                                                  {"has", "has applied", 0},
                                                  {0}};
    print_list(client, &(struct table){columns, append_replica_cell, NULL}, answer, "replicas");
    json_decref(answer);
    return CLI_OK;
}

/* ---- conflicts ---- */

static struct bytes bytes_of_member(const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);
    return json_is_string(text) ? bytes_of(json_string_value(text), json_string_length(text))
                                : bytes_of_text("-");
}

static void append_key(struct buf *out, const json_t *conflict)
{
    const struct bytes sent = bytes_of_member(conflict, "key");
    struct buf decoded = {0};
    uint8_t *key = buf_reserve(&decoded, sent.size + 1);
    size_t size = 0;
    const bool is_decoded = http_path_decode(sent, key, &size);
    terminal_append(out, is_decoded ? bytes_of(key, size) : sent, TERMINAL_ITEM);
    buf_deinit(&decoded);
}

static void append_conflict_cell(struct buf *out,
                                 const json_t *conflict,
                                 const char *field,
                                 bool is_plain)
{
    (void)is_plain;
    char written[40];
    const json_t *loser = json_object_get(conflict, "lost");
    if (strcmp(field, "written_ms") == 0) {
        buf_append_text(out, time_of(cluster_number(loser, field), written));
    } else if (strcmp(field, "keyspace") == 0) {
        table_append_field(out, conflict, field);
    } else if (strcmp(field, "key") == 0) {
        append_key(out, conflict);
    } else if (strcmp(field, "value") != 0) {
        table_append_field(out, json_object_get(conflict, field), "node");
    } else if (cluster_truth(loser, "deleted")) {
        buf_append_text(out, "(deleted)");
    } else {
        terminal_append(out, bytes_of_member(loser, field), TERMINAL_ITEM);
    }
}

enum cli_exit inspect_conflicts(const struct cluster_client *client)
{
    json_t *answer = cluster_get(client, "/v1/cluster/conflicts", "conflicts");
    if (answer == NULL) {
        return CLI_ERROR;
    }
    static const struct table_column columns[] = {{"written_ms", "written (UTC)", -24},
                                                  {"keyspace", "keyspace", -12},
                                                  {"key", "key", -20},
                                                  {"lost", "by node", -8},
                                                  {"won", "lost to", -7},
                                                  {"value", "value", 0},
                                                  {0}};
    print_list(client, &(struct table){columns, append_conflict_cell, NULL}, answer, "conflicts");
    json_decref(answer);
    return CLI_OK;
}
