#include "cli/admin/reshard.h"

#include "base/os/clock.h"
#include "cli/admin/keyspace.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#define LOOK_MS 200
/* A node that does not answer is asked again for so long. */
#define PATIENCE_MS 30000

/* Borrowed from `cluster`; NULL = it is not there. */
static const json_t *find_keyspace(const json_t *cluster, const char *name)
{
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const char *other = json_string_value(json_object_get(keyspace, "name"));
        if (other != NULL && strcmp(other, name) == 0) {
            return keyspace;
        }
    }
    return NULL;
}

/* One line that is written over again. */
static void show_progress(const struct cluster_client *client,
                          const json_t *reshard,
                          uint64_t since_ms)
{
    if (isatty(fileno(client->errors)) == 0) {
        return;
    }
    const int64_t percent = cluster_number(reshard, "percent");
    const uint64_t took_ms = clock_monotonic_ms() - since_ms;
    char left[48] = "";
    if (percent > 0) {
        (void)snprintf(
            left, sizeof left, ", about %llu s left",
            (unsigned long long)(took_ms * (uint64_t)(100 - percent) / (uint64_t)percent / 1000));
    }
    (void)fprintf(client->errors, "\r%3lld %% of the keys are where they are to be%s   ",
                  (long long)percent, left);
    (void)fflush(client->errors);
}

static void end_progress(const struct cluster_client *client)
{
    if (isatty(fileno(client->errors)) != 0) {
        (void)fprintf(client->errors, "\r%70s\r", "");
    }
}

static void print_done(const struct reshard_request *request, int64_t shards, uint64_t took_ms)
{
    const struct cluster_client *client = &request->client;
    if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "keyspace %s has %lld shards now (%llu.%llu s)\n",
                      request->keyspace, (long long)shards, (unsigned long long)(took_ms / 1000),
                      (unsigned long long)(took_ms % 1000 / 100));
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%lld\t%llu\n", request->keyspace, (long long)shards,
                      (unsigned long long)took_ms);
    } else {
        json_t *json = json_object();
        (void)json_object_set_new(json, "keyspace", json_string(request->keyspace));
        (void)json_object_set_new(json, "shards", json_integer(shards));
        (void)json_object_set_new(json, "ms", json_integer((json_int_t)took_ms));
        cluster_print_json(json, client->out);
        json_decref(json);
    }
}

/* Until the map says that it is over. */
static enum cli_exit follow(const struct reshard_request *request, uint64_t version)
{
    const struct cluster_client *client = &request->client;
    const uint64_t since_ms = clock_monotonic_ms();
    uint64_t heard_ms = since_ms;
    cluster_learn_members(client);
    json_t *cluster = cluster_fetch_version(client, version);
    for (;;) {
        const json_t *keyspace = find_keyspace(cluster, request->keyspace);
        const json_t *reshard = json_object_get(keyspace, "reshard");
        const uint64_t now_ms = clock_monotonic_ms();
        if (cluster != NULL && keyspace == NULL) {
            end_progress(client);
            cluster_complain(client, "the keyspace was dropped meanwhile");
            json_decref(cluster);
            return CLI_ERROR;
        }
        if (keyspace != NULL && !json_is_object(reshard)) {
            end_progress(client);
            print_done(request, cluster_number(keyspace, "shards"), now_ms - since_ms);
            json_decref(cluster);
            return CLI_OK;
        }
        if (keyspace != NULL) {
            show_progress(client, reshard, since_ms);
            heard_ms = now_ms;
        } else if (now_ms > heard_ms + PATIENCE_MS) {
            end_progress(client);
            cluster_complain(client,
                             "the node at %s does not answer any more; the reshard goes on "
                             "without it: `quorate keyspace list --http` of another node",
                             client->http);
            return CLI_ERROR;
        }
        json_decref(cluster);
        (void)poll(NULL, 0, LOOK_MS);
        cluster = cluster_fetch(client, NULL);
    }
}

/* What to ask for; 0 after a complaint. */
static int64_t wanted_shards(const struct reshard_request *request, const json_t *keyspace)
{
    const int64_t present = cluster_number(keyspace, "shards");
    const size_t splits = json_array_size(request->splits);
    if (request->is_cancelled) {
        return present;
    }
    if (request->shards == 0 && splits == 0) {
        cluster_complain(
            &request->client,
            "give the new number of shards with --shards N, or split a range with --split KEY");
        return 0;
    }
    return request->shards > 0 ? request->shards : present + (int64_t)splits;
}

enum cli_exit reshard_run(const struct reshard_request *request)
{
    const struct cluster_client *client = &request->client;
    json_t *cluster = cluster_fetch(client, client->errors);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    const json_t *keyspace = find_keyspace(cluster, request->keyspace);
    if (keyspace == NULL) {
        cluster_complain(client, "there is no keyspace '%.100s': see quorate keyspace list",
                         request->keyspace);
        json_decref(cluster);
        return CLI_ERROR;
    }
    const int64_t shards = wanted_shards(request, keyspace);
    json_decref(cluster);
    if (shards == 0) {
        return CLI_USAGE;
    }
    char path[256];
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", request->keyspace);
    json_t *body = json_object();
    (void)json_object_set_new(body, "shards", json_integer(shards));
    if (json_array_size(request->splits) > 0) {
        (void)json_object_set(body, "splits", request->splits);
    }
    if (request->is_forced) {
        (void)json_object_set_new(body, "force", json_true());
    }
    uint64_t id = 0;
    uint64_t version = 0;
    const enum cli_exit result = cluster_change(client, "PATCH", path, body, &id, &version);
    if (result != CLI_OK || request->is_detached) {
        return result;
    }
    return follow(request, version);
}
