#include "cli/admin/inspect.h"

#include "base/os/percent.h"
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

static void print_replica(const json_t *replica, enum cli_output output, FILE *out)
{
    char node[24];
    char size[24];
    char scratch[24];
    char written[40];
    const char *error = json_string_value(json_object_get(replica, "error"));
    const char *form =
        output == CLI_PLAIN ? "%s\t%s\t%s\t%s\t%s\t%s\n" : "%-5s %-8s %-9s %-24s %-22s %s\n";
    if (error != NULL) {
        (void)fprintf(out, form, cluster_field(replica, "node", node), "-", "-", "-", "-", error);
        return;
    }
    (void)fprintf(out, form, cluster_field(replica, "node", node),
                  cluster_field(replica, "holds", scratch), cluster_field(replica, "size", size),
                  time_of(cluster_number(replica, "written_ms"), written),
                  cluster_field(replica, "version", scratch),
                  cluster_field(replica, "has", scratch));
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
    const json_t *replicas = json_object_get(answer, "replicas");
    if (client->output == CLI_JSON) {
        cluster_print_json(answer, client->out);
    } else if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "%-5s %-8s %-9s %-24s %-22s %s\n", "node", "holds", "size",
                      "written (UTC)", "version", "has applied");
    }
    for (size_t i = 0; client->output != CLI_JSON && i < json_array_size(replicas); i++) {
        print_replica(json_array_get(replicas, i), client->output, client->out);
    }
    json_decref(answer);
    return CLI_OK;
}

/* ---- conflicts ---- */

/* Formats stored bytes as a C string for one column of a row. The result borrows from `memory`. */
static const char *format_field(struct buf *memory, struct bytes text)
{
    terminal_append(memory, text, TERMINAL_ITEM);
    buf_append(memory, bytes_of("", 1));
    return (const char *)buf_bytes(memory).data;
}

static struct bytes bytes_of_member(const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);
    return json_is_string(text) ? bytes_of(json_string_value(text), json_string_length(text))
                                : bytes_of_text("-");
}

/* Nodes of 0.1.0 do not encode the key, and send no key_size. */
static const char *format_key_field(struct buf *memory, const json_t *conflict)
{
    const struct bytes sent = bytes_of_member(conflict, "key");
    struct buf decoded = {0};
    uint8_t *key = buf_reserve(&decoded, sent.size + 1);
    size_t size = 0;
    const bool is_decoded =
        json_object_get(conflict, "key_size") != NULL && http_path_decode(sent, key, &size);
    const char *cell = format_field(memory, is_decoded ? bytes_of(key, size) : sent);
    buf_deinit(&decoded);
    return cell;
}

static void print_conflict(const json_t *conflict, const struct cluster_client *client)
{
    char won[24];
    char lost[24];
    char keyspace[24];
    char written[40];
    const json_t *loser = json_object_get(conflict, "lost");
    struct buf key = {0};
    struct buf value = {0};
    const bool was_deletion = json_is_true(json_object_get(loser, "deleted"));
    const char *form = client->output == CLI_PLAIN ? "%s\t%s\t%s\t%s\t%s\t%s\n"
                                                   : "%-24s %-12s %-20s %-8s %-7s %s\n";
    (void)fprintf(client->out, form, time_of(cluster_number(loser, "written_ms"), written),
                  cluster_field(conflict, "keyspace", keyspace), format_key_field(&key, conflict),
                  cluster_field(loser, "node", lost),
                  cluster_field(json_object_get(conflict, "won"), "node", won),
                  was_deletion ? "(deleted)"
                               : format_field(&value, bytes_of_member(loser, "value")));
    buf_deinit(&key);
    buf_deinit(&value);
}

enum cli_exit inspect_conflicts(const struct cluster_client *client)
{
    json_t *answer = cluster_get(client, "/v1/cluster/conflicts", "conflicts");
    if (answer == NULL) {
        return CLI_ERROR;
    }
    const json_t *conflicts = json_object_get(answer, "conflicts");
    if (client->output == CLI_JSON) {
        cluster_print_json(answer, client->out);
    } else if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "%-24s %-12s %-20s %-8s %-7s %s\n", "written (UTC)", "keyspace",
                      "key", "by node", "lost to", "value");
    }
    for (size_t i = 0; client->output != CLI_JSON && i < json_array_size(conflicts); i++) {
        print_conflict(json_array_get(conflicts, i), client);
    }
    json_decref(answer);
    return CLI_OK;
}
