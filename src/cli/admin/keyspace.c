#include "cli/admin/keyspace.h"

#include <string.h>

#define PATH_SIZE 256

static const struct {
    const char *field;
    const char *title;
    int width;
} columns[] = {
    {"name", "keyspace", 20},
    {"number", "number", 7},
    {"engine", "engine", 7},
    {"rf", "rf", 4},
    {"placement", "placement", 10},
    {"shards", "shards", 7},
    {"level", "level", 13},
    {"floor", "floor", 13},
    {"value_size_max", "value size max", 0},
};

#define COLUMN_COUNT (sizeof columns / sizeof columns[0])

static void print_one(const json_t *keyspace, enum cli_output output, FILE *out)
{
    for (size_t i = 0; i < COLUMN_COUNT; i++) {
        char scratch[24];
        const char *text = cluster_field(keyspace, columns[i].field, scratch);
        if (output == CLI_TABLE) {
            (void)fprintf(out, "%-*s%s", columns[i].width, text, i + 1 < COLUMN_COUNT ? " " : "\n");
        } else {
            (void)fprintf(out, "%s%s", text, i + 1 < COLUMN_COUNT ? "\t" : "\n");
        }
    }
}

static void print_titles(FILE *out)
{
    for (size_t i = 0; i < COLUMN_COUNT; i++) {
        (void)fprintf(out, "%-*s%s", columns[i].width, columns[i].title,
                      i + 1 < COLUMN_COUNT ? " " : "\n");
    }
}

enum cli_exit keyspace_list(const struct cluster_client *client)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    if (client->output == CLI_JSON) {
        cluster_print_json(keyspaces, client->out);
    } else {
        if (client->output == CLI_TABLE) {
            print_titles(client->out);
        }
        for (size_t i = 0; i < json_array_size(keyspaces); i++) {
            print_one(json_array_get(keyspaces, i), client->output, client->out);
        }
    }
    json_decref(cluster);
    return CLI_OK;
}

/* The keyspace as it is by now. */
static enum cli_exit show(const struct cluster_client *client, uint64_t id, uint64_t version)
{
    json_t *cluster = cluster_fetch_version(client, version);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        if ((uint64_t)cluster_number(keyspace, "id") != id) {
            continue;
        }
        if (client->output == CLI_JSON) {
            cluster_print_json(keyspace, client->out);
            continue;
        }
        if (client->output == CLI_TABLE) {
            print_titles(client->out);
        }
        print_one(keyspace, client->output, client->out);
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
    return result == CLI_OK ? show(&request->client, id, version) : result;
}

/* False, said so: what is no name would be another path. */
static bool make_path(const struct keyspace_request *request, const char *query, char *out)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "._-";
    const size_t size = strlen(request->name);
    if (size == 0 || size > 63 || strspn(request->name, allowed) != size) {
        cluster_complain(&request->client,
                         "'%.100s' is no name of a keyspace: 1 to 63 letters, digits, '.', '_' or "
                         "'-'",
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
    return result == CLI_OK ? show(&request->client, id, version) : result;
}

enum cli_exit keyspace_drop(const struct keyspace_request *request)
{
    char path[PATH_SIZE];
    if (!make_path(request, request->is_forced ? "?force=true" : "", path)) {
        return CLI_USAGE;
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
        json_t *json = json_object();
        (void)json_object_set_new(json, "name", json_string(request->name));
        (void)json_object_set_new(json, "result", json_string("dropped"));
        (void)json_object_set_new(json, "version", json_integer((json_int_t)version));
        cluster_print_json(json, client->out);
        json_decref(json);
    }
    return CLI_OK;
}
