#include "cli/admin/reshard.h"

#include "base/os/clock.h"
#include "cli/admin/keyspace.h"
#include "cli/admin/reshard_forecast.h"
#include "cli/text/plural.h"

#include <poll.h>
#include <unistd.h>

#define LOOK_MS 200
/* How long to keep polling when no node answers. */
#define PATIENCE_MS 30000

/* Returns the keyspace, borrowed from `cluster`, or NULL if it does not exist. */
static const json_t *find_keyspace(const json_t *cluster, const char *name)
{
    return cluster_find_text(json_object_get(cluster, "keyspaces"), "name", name);
}

/* On a terminal, overwrites the progress line. */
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
    (void)fprintf(client->errors, "\r%3lld %% of the keys are in their final shards%s   ",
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
        (void)fprintf(client->out, "keyspace %s has %lld %s now (%llu.%llu s)\n", request->keyspace,
                      (long long)shards, plural((uint64_t)shards, "shard", "shards"),
                      (unsigned long long)(took_ms / 1000),
                      (unsigned long long)(took_ms % 1000 / 100));
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%lld\t%llu\n", request->keyspace, (long long)shards,
                      (unsigned long long)took_ms);
    } else {
        cluster_print_json_new(json_pack("{ss sI sI}", "keyspace", request->keyspace, "shards",
                                         (json_int_t)shards, "ms", (json_int_t)took_ms),
                               client->out);
    }
}

/* Polls until the cluster map shows that the reshard has finished. */
static enum cli_exit await_reshard(const struct reshard_request *request, uint64_t version)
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
            cluster_error(client, "the keyspace was dropped meanwhile");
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
            cluster_error(client,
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

static bool changes_prefixes(const struct reshard_request *request)
{
    return json_array_size(request->prefixes) + json_array_size(request->dropped_prefixes) > 0;
}

/* Returns the keyspace's prefix rules after the change, or prints an error and returns NULL. The
 * caller owns the result. */
static json_t *wanted_prefixes(const struct reshard_request *request, const json_t *keyspace)
{
    json_t *rules = json_array();
    (void)json_array_extend(rules, json_object_get(keyspace, "prefixes"));
    for (size_t i = 0; i < json_array_size(request->dropped_prefixes); i++) {
        const json_t *dropped = json_array_get(request->dropped_prefixes, i);
        size_t at = 0;
        while (at < json_array_size(rules) && !json_equal(json_array_get(rules, at), dropped)) {
            at++;
        }
        if (json_array_remove(rules, at) != 0) {
            cluster_error(&request->client,
                          "--drop-prefix names no rule of this keyspace: see quorate status");
            json_decref(rules);
            return NULL;
        }
    }
    (void)json_array_extend(rules, request->prefixes);
    return rules;
}

/* Returns the number of shards to request, or prints an error and returns 0. */
static int64_t wanted_shards(const struct reshard_request *request, const json_t *keyspace)
{
    const int64_t present = cluster_number(keyspace, "shards");
    const size_t splits = json_array_size(request->splits);
    if (request->is_cancelled && (changes_prefixes(request) || request->is_dry)) {
        cluster_error(&request->client, "--cancel takes no prefixes and no --dry-run");
        return 0;
    }
    if (request->is_cancelled) {
        return present;
    }
    if (request->shards == 0 && splits == 0 && !changes_prefixes(request)) {
        cluster_error(
            &request->client,
            "give the new number of shards with --shards N, or split a range with --split KEY");
        return 0;
    }
    return request->shards > 0 ? request->shards : present + (int64_t)splits;
}

/* Returns the request body, or prints an error and returns NULL. The caller owns the result. */
static json_t *make_body(const struct reshard_request *request, const json_t *keyspace)
{
    const int64_t shards = wanted_shards(request, keyspace);
    json_t *prefixes = shards > 0 ? wanted_prefixes(request, keyspace) : NULL;
    if (prefixes == NULL) {
        return NULL;
    }
    json_t *body = json_pack("{s:I,s:O*,s:O*,s:O*}", "shards", (json_int_t)shards, "splits",
                             json_array_size(request->splits) > 0 ? request->splits : NULL,
                             "prefixes", changes_prefixes(request) ? prefixes : NULL, "force",
                             request->is_forced ? json_true() : NULL);
    json_decref(prefixes);
    return body;
}

static bool may_have_prefixes(const json_t *keyspace)
{
    return cluster_field_is(keyspace, "engine", "raft") &&
           cluster_field_is(keyspace, "placement", "slots") &&
           json_object_get(keyspace, "cross_shard") == NULL;
}

/* Prints the forecast as the result of a dry run. In a real run, prints it as a warning, and only
 * if requests will cross shards or a node did not contribute. */
static enum cli_exit print_forecast(const struct reshard_request *request,
                                    const json_t *keyspace,
                                    json_t *body)
{
    const struct cluster_client *client = &request->client;
    char path[256];
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s/forecast", request->keyspace);
    json_t *forecast = reshard_forecast_fetch(client, path, body, may_have_prefixes(keyspace));
    const json_t *error = json_array_get(json_object_get(forecast, "errors"), 0);
    const bool is_known = cluster_number(forecast, "nodes") > 0;
    if (request->is_dry && is_known) {
        reshard_forecast_print(forecast, client->output, client->out);
    } else if (request->is_dry && error != NULL) {
        cluster_error(client, "no forecast; node %lld: %s",
                      (long long)cluster_number(error, "node"), cluster_text(error, "error"));
    } else if (is_known && (cluster_number(forecast, "crossing") > 0 || error != NULL)) {
        reshard_forecast_print(forecast, CLI_TABLE, client->errors);
    }
    json_decref(forecast);
    return is_known ? CLI_OK : CLI_ERROR;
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
        cluster_error(client, "there is no keyspace '%.100s': see quorate keyspace list",
                      request->keyspace);
        json_decref(cluster);
        return CLI_ERROR;
    }
    json_t *body = make_body(request, keyspace);
    const enum cli_exit told =
        body != NULL && request->has_forecast ? print_forecast(request, keyspace, body) : CLI_USAGE;
    json_decref(cluster);
    if (body == NULL || request->is_dry) {
        json_decref(body);
        return told;
    }
    char path[256];
    (void)snprintf(path, sizeof path, "/v1/cluster/keyspaces/%s", request->keyspace);
    uint64_t id = 0;
    uint64_t version = 0;
    const enum cli_exit result = cluster_change(client, "PATCH", path, body, &id, &version);
    if (result != CLI_OK || request->is_detached) {
        return result;
    }
    return await_reshard(request, version);
}
