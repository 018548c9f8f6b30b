#include "cli/admin/keyspace.h"

#include "base/err.h"
#include "cli/table.h"
#include "cli/text/plural.h"
#include "cli/text/size_text.h"

#include <string.h>

#define PATH_SIZE 256
#define COUNT_MS  2000

/* The widths are the least ones, and cells are aligned to the left. */
static const struct table_column columns[] = {
    {"name", "keyspace", 20},
    {"number", "number", 7},
    {"engine", "engine", 7},
    {"rf", "rf", 4},
    {"placement", "placement", 10},
    {"shards", "shards", 7},
    {"level", "level", 13},
    {"floor", "floor", 13},
    {"value_size_max", "value size max", 15},
    {"size_bytes", "size", 0}, /* Not in plain output, whose columns scripts rely on. */
};

#define COLUMN_COUNT (sizeof columns / sizeof columns[0])

/* Returns the column's width over all keyspaces, so that the tables of different commands line
 * up. */
static int column_width(const json_t *keyspaces, size_t column)
{
    int width = columns[column].width;
    for (size_t i = 0; width > 0 && i < json_array_size(keyspaces); i++) {
        char scratch[24];
        const int size = (int)strlen(
            cluster_field(json_array_get(keyspaces, i), columns[column].field, scratch));
        width = size > width ? size : width;
    }
    return width;
}

static void append_cell(struct buf *out, const json_t *keyspace, const char *field, bool is_plain)
{
    (void)is_plain;
    char text[SIZE_TEXT_SIZE];
    const json_t *value = json_object_get(keyspace, field);
    buf_append_text(out, strcmp(field, "size_bytes") == 0 && json_is_integer(value)
                             ? size_text(json_integer_value(value), text)
                             : cluster_field(keyspace, field, text));
}

/* Prints the table of `rows`, which are some or all of `keyspaces`. */
static void print_rows(const struct cluster_client *client,
                       const json_t *keyspaces,
                       const json_t *rows)
{
    struct table_column shown[COLUMN_COUNT + 1] = {{0}};
    for (size_t i = 0; i < (client->output == CLI_TABLE ? COLUMN_COUNT : COLUMN_COUNT - 1); i++) {
        shown[i] = columns[i];
        shown[i].width = -column_width(keyspaces, i);
    }
    table_print(&(struct table){shown, append_cell, NULL}, rows, client->output, client->out);
}

/* Mentions a reshard in progress, because the row shows the old number of shards until it ends. */
static void print_reshard(const struct cluster_client *client, const json_t *keyspace)
{
    const json_t *reshard = json_object_get(keyspace, "reshard");
    if (client->output == CLI_TABLE && json_is_object(reshard)) {
        cluster_error(client,
                      "%s is being resharded to %lld %s; quorate status shows how far it is",
                      cluster_text(keyspace, "name"), (long long)cluster_number(reshard, "shards"),
                      plural((uint64_t)cluster_number(reshard, "shards"), "shard", "shards"));
    }
}

/* Adds each keyspace's size and eviction statistics, if the node reports them, to `cluster` (the
 * reply to GET /v1/cluster). Returns the array of keyspaces. */
static const json_t *with_sizes(json_t *cluster)
{
    json_t *keyspaces = json_object_get(cluster, "keyspaces");
    const json_t *sizes = json_object_get(cluster, "keyspace_sizes");
    const json_t *statistics = json_object_get(cluster, "keyspace_eviction");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        json_t *keyspace = json_array_get(keyspaces, i);
        const char *name = cluster_text(keyspace, "name");
        /* With NULL, these two do nothing. */
        (void)json_object_set(keyspace, "size_bytes", json_object_get(sizes, name));
        (void)json_object_update(keyspace, json_object_get(statistics, name));
    }
    return keyspaces;
}

void keyspace_print_eviction(const json_t *keyspace, const json_t *statistics, FILE *out)
{
    if (json_object_get(keyspace, "eviction") == NULL) {
        return;
    }
    char live[SIZE_TEXT_SIZE];
    char quota[SIZE_TEXT_SIZE];
    const int64_t evicted = cluster_number(statistics, "evicted_keys");
    (void)fprintf(out, "keyspace %s evicts by %s: %s of %s used, %lld %s evicted%s\n",
                  cluster_text(keyspace, "name"), cluster_text(keyspace, "eviction"),
                  size_text(cluster_number(statistics, "live_bytes"), live),
                  size_text(cluster_number(keyspace, "quota"), quota), (long long)evicted,
                  plural((uint64_t)evicted, "key", "keys"),
                  cluster_truth(statistics, "out_of_memory")
                      ? "; no key may be evicted, so writes get OOM"
                      : "");
}

bool keyspace_awaits_nodes(const json_t *keyspace)
{
    return cluster_number(keyspace, "rf_wanted") > cluster_number(keyspace, "rf");
}

void keyspace_print_goals(const json_t *keyspaces, FILE *out)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (keyspace_awaits_nodes(keyspace)) {
            (void)fprintf(out, "%s %s has %lld of %lld",
                          count++ == 0 ? "new nodes will get more replicas:" : ",",
                          cluster_text(keyspace, "name"), (long long)cluster_number(keyspace, "rf"),
                          (long long)cluster_number(keyspace, "rf_wanted"));
        }
    }
    (void)fputs(count > 0 ? "\n" : "", out);
}

void keyspace_print_script_numbers(const json_t *keyspaces, FILE *out)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if (cluster_field_is(keyspace, "script_numbers", "legacy") &&
            cluster_field_is(keyspace, "engine", "raft")) {
            (void)fprintf(out, "%s%s",
                          count++ == 0 ? "scripts keep the 17-digit text of numbers in " : ", ",
                          cluster_text(keyspace, "name"));
        }
    }
    if (count > 0) {
        (void)fputs("; if none puts a fraction in a name, run `quorate keyspace alter NAME "
                    "--script-numbers shortest`\n",
                    out);
    }
}

/* Prints the settings for which the table has no column. */
static void print_notes(const json_t *keyspace, FILE *out)
{
    keyspace_print_eviction(keyspace, keyspace, out);
    if (cluster_truth(keyspace, "span_zones")) {
        (void)fprintf(out,
                      "keyspace %s has --span-zones: quorate status shows whether it is in force\n",
                      cluster_text(keyspace, "name"));
    }
}

enum cli_exit keyspace_list(const struct cluster_client *client)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    const json_t *keyspaces = with_sizes(cluster);
    if (client->output == CLI_JSON) {
        cluster_print_json(keyspaces, client->out);
    } else {
        print_rows(client, keyspaces, keyspaces);
    }
    for (size_t i = 0; i < json_array_size(keyspaces) && client->output == CLI_TABLE; i++) {
        print_notes(json_array_get(keyspaces, i), client->out);
    }
    json_decref(cluster);
    return CLI_OK;
}

/* Prints the keyspace `id`, once the node's cluster map has reached `version`. */
static enum cli_exit show_keyspace(const struct cluster_client *client,
                                   uint64_t id,
                                   uint64_t version)
{
    json_t *cluster = cluster_fetch_version(client, version);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    const json_t *keyspaces = with_sizes(cluster);
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if ((uint64_t)cluster_number(keyspace, "id") != id) {
            continue;
        }
        if (client->output == CLI_JSON) {
            cluster_print_json(keyspace, client->out);
            continue;
        }
        json_t *alone = json_pack("[O]", keyspace);
        print_rows(client, keyspaces, alone);
        if (client->output == CLI_TABLE) {
            print_notes(keyspace, client->out);
            keyspace_print_goals(alone, client->out);
        }
        json_decref(alone);
        print_reshard(client, keyspace);
    }
    json_decref(cluster);
    return CLI_OK;
}

enum cli_exit keyspace_create(const struct keyspace_request *request)
{
    uint64_t id = 0;
    uint64_t version = 0;
    (void)json_object_set_new(request->body, "name", json_string(request->name));
    const enum cli_exit result = cluster_change(&request->client, "POST", "/v1/cluster/keyspaces",
                                                request->body, &id, &version);
    return result == CLI_OK ? show_keyspace(&request->client, id, version) : result;
}

/* Writes the keyspace's URL path to `out`. Prints an error and returns false if the name is
 * invalid, because such a name could address a different path. */
static bool make_path(const struct keyspace_request *request, const char *query, char *out)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "._-";
    const size_t size = strlen(request->name);
    if (size == 0 || size > 63 || strspn(request->name, allowed) != size) {
        cluster_error(
            &request->client,
            "'%.100s' is not a valid keyspace name: 1 to 63 letters, digits, '.', '_' or '-'",
            request->name);
        return false;
    }
    (void)snprintf(out, PATH_SIZE, "/v1/cluster/keyspaces/%s%s", request->name, query);
    return true;
}

enum cli_exit keyspace_alter(const struct keyspace_request *request)
{
    char path[PATH_SIZE];
    if (!make_path(request, "", path)) {
        json_decref(request->body);
        return CLI_USAGE;
    }
    uint64_t id = 0;
    uint64_t version = 0;
    const enum cli_exit result =
        cluster_change(&request->client, "PATCH", path, request->body, &id, &version);
    return result == CLI_OK ? show_keyspace(&request->client, id, version) : result;
}

/* Prints how many keys a forced drop deletes. A forced drop also works when the keyspace has lost
 * its majority, and then the keys cannot be counted. */
static void announce_drop(const struct keyspace_request *request)
{
    char path[PATH_SIZE];
    char amount[48] = "its keys, which could not be counted";
    json_t *answer = NULL;
    struct cluster_client client = request->client;
    client.timeout_ms = client.timeout_ms < COUNT_MS ? client.timeout_ms : COUNT_MS;
    (void)make_path(request, "/commands", path); /* The name was checked. */
    const int status = cluster_ask(&client, "POST", path, json_pack("[[s]]", "DBSIZE"), &answer);
    const json_t *count = json_array_get(json_object_get(answer, "results"), 0);
    if (json_is_integer(count)) {
        (void)snprintf(amount, sizeof amount, "%lld %s", (long long)json_integer_value(count),
                       plural((uint64_t)json_integer_value(count), "key", "keys"));
    }
    if (status != 404 && status != 401 && status != Q_EUNAVAILABLE) {
        cluster_error(&client, "dropping keyspace %s at %s with %s", request->name, client.http,
                      amount);
    }
    json_decref(answer);
}

enum cli_exit keyspace_drop(const struct keyspace_request *request)
{
    char path[PATH_SIZE];
    if (!make_path(request, request->is_forced ? "?force=true" : "", path)) {
        return CLI_USAGE;
    }
    if (request->is_forced) {
        announce_drop(request);
    }
    uint64_t id = 0;
    uint64_t version = 0;
    const enum cli_exit result =
        cluster_change(&request->client, "DELETE", path, NULL, &id, &version);
    if (result != CLI_OK) {
        return result;
    }
    const struct cluster_client *client = &request->client;
    if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "keyspace %s is dropped (version %llu of the cluster map)\n",
                      request->name, (unsigned long long)version);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\tdropped\t%llu\n", request->name,
                      (unsigned long long)version);
    } else {
        cluster_print_json_new(json_pack("{ss ss sI}", "name", request->name, "result", "dropped",
                                         "version", (json_int_t)version),
                               client->out);
    }
    return CLI_OK;
}
