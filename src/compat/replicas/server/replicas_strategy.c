/* Where the keys of the profile `replicas` are: its keyspace in the cluster map. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/cluster_client.h"
#include "cli/http_client.h"
#include "compat/replicas/server/replicas.h"

#include <poll.h>
#include <stdio.h>

#define PAUSE_MS  20
#define SETTLE_MS 30000 /* Until replicas are where a new strategy wants them. */
/* Consistent hashing without a number: as other keyspaces. */
#define FACTOR_DEFAULT 3

#define CREATE                                                                                     \
    "{\"name\":\"" REPLICAS_KEYSPACE "\",\"number\":1,\"engine\":\"leaderless\","                  \
    "\"placement\":\"ring\",\"shards\":16,\"rf\":\"all\"}"

_Static_assert(REPLICAS_KEYSPACE_NUMBER == 1, "CREATE says so, too");

/* What the first node that knows it says of the cluster. NULL: nobody does. */
static json_t *fetch_map(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->count; i++) {
        char address[32];
        replicas_http_address(replicas, i, address);
        const struct cluster_client client = {.http = address, .timeout_ms = REPLICAS_ASK_MS};
        json_t *map = replicas_is_alive(replicas, i) ? cluster_fetch(&client, NULL) : NULL;
        if (map != NULL) {
            return map;
        }
    }
    return NULL;
}

/* Asks one node after the other for a change of the map. The status of the answer that counts; 503
 * when there is none. */
static int change_map(struct replicas *replicas,
                      const char *method,
                      const char *path,
                      const char *body)
{
    for (size_t i = 0; i < replicas->count; i++) {
        char address[32];
        char error[200];
        struct http_answer answer;
        replicas_http_address(replicas, i, address);
        const struct http_call call = {.address = address,
                                       .method = method,
                                       .path = path,
                                       .body = bytes_of_text(body),
                                       .timeout_ms = REPLICAS_PATIENCE_MS};
        if (replicas_is_alive(replicas, i) &&
            http_call(&call, &answer, error, sizeof error) == Q_OK) {
            buf_deinit(&answer.body);
            if (answer.status < 500) {
                return answer.status;
            }
        }
    }
    return 503;
}

static const json_t *find_keyspace(const json_t *map)
{
    const json_t *keyspaces = json_object_get(map, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const char *name = json_string_value(json_object_get(keyspace, "name"));
        if (name != NULL && strcmp(name, REPLICAS_KEYSPACE) == 0) {
            return keyspace;
        }
    }
    return NULL;
}

/* Members are numbered as they came; ours are told apart by their ports. */
static void learn_members(struct replicas *replicas, const json_t *map)
{
    const json_t *members = json_object_get(map, "nodes");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *address = json_string_value(json_object_get(member, "address"));
        const char *colon = address != NULL ? strrchr(address, ':') : NULL;
        int64_t port = 0;
        if (colon == NULL || !bytes_to_int64(bytes_of_text(colon + 1), &port)) {
            continue;
        }
        for (size_t n = 0; n < replicas->count; n++) {
            if (port == replicas->nodes[n].child.port + 2) {
                replicas->nodes[n].member = (uint32_t)cluster_number(member, "number");
            }
        }
    }
}

void replicas_learn_members(struct replicas *replicas)
{
    json_t *map = fetch_map(replicas);
    learn_members(replicas, map);
    json_decref(map);
}

bool replicas_open(struct replicas *replicas)
{
    json_t *map = fetch_map(replicas);
    const json_t *keyspace = find_keyspace(map);
    const bool is_there = keyspace != NULL;
    if (is_there) {
        learn_members(replicas, map);
        (void)pthread_mutex_lock(&replicas->lock);
        replicas->is_full = json_is_string(json_object_get(keyspace, "rf")); /* "all" */
        (void)pthread_mutex_unlock(&replicas->lock);
    } else if (map != NULL) {
        (void)change_map(replicas, "POST", "/v1/cluster/keyspaces", CREATE);
    }
    json_decref(map);
    return is_there;
}

/* Every shard has its replicas in force, `factor` of them, and none is on its way. */
static bool is_settled(const json_t *map, size_t factor)
{
    const json_t *shards = json_object_get(map, "shards");
    bool is_settled = map != NULL;
    for (size_t i = 0; i < json_array_size(shards) && is_settled; i++) {
        const json_t *shard = json_array_get(shards, i);
        const char *keyspace = json_string_value(json_object_get(shard, "keyspace"));
        const json_t *now = json_object_get(shard, "replicas");
        if (keyspace != NULL && strcmp(keyspace, REPLICAS_KEYSPACE) == 0) {
            is_settled = json_array_size(now) == factor &&
                         json_equal(now, json_object_get(shard, "target")) != 0;
        }
    }
    return is_settled;
}

/* Replicas cannot come to or leave a node that is down: they follow when it is back. */
static bool settle(struct replicas *replicas, size_t factor)
{
    const uint64_t until_ms = clock_monotonic_ms() + SETTLE_MS;
    for (;;) {
        bool has_all = true;
        for (size_t i = 0; i < replicas->count; i++) {
            has_all = has_all && !replicas_is_failed(replicas, i);
        }
        json_t *map = has_all ? fetch_map(replicas) : NULL;
        const bool is_done = !has_all || is_settled(map, factor);
        json_decref(map);
        if (is_done || replicas->is_stopping || clock_monotonic_ms() >= until_ms) {
            return is_done;
        }
        (void)poll(NULL, 0, PAUSE_MS);
    }
}

void replicas_set_strategy(struct replicas *replicas,
                           const struct replicas_request *request,
                           struct replicas_answer *answer)
{
    const uint32_t count = (uint32_t)replicas->count;
    const uint32_t most = count < FACTOR_DEFAULT ? count : FACTOR_DEFAULT;
    const uint32_t said = request->factor != 0 ? request->factor : most;
    char body[32] = "{\"rf\":\"all\"}";
    answer->factor = count;
    if (!request->is_full && said > count) {
        answer->outcome = REPLICAS_BAD_FACTOR;
        return;
    }
    if (!request->is_full) {
        (void)snprintf(body, sizeof body, "{\"rf\":%u}", said);
    }
    const int status =
        change_map(replicas, "PATCH", "/v1/cluster/keyspaces/" REPLICAS_KEYSPACE, body);
    if (status != 200) {
        answer->reason = "The strategy is as it was: most of the nodes must be alive to change it";
        answer->outcome = REPLICAS_UNAVAILABLE;
        return;
    }
    (void)pthread_mutex_lock(&replicas->lock);
    replicas->is_full = request->is_full;
    (void)pthread_mutex_unlock(&replicas->lock);
    if (!settle(replicas, request->is_full ? count : said)) {
        answer->reason = "The strategy is set; replicas are still being moved";
        answer->outcome = REPLICAS_UNAVAILABLE;
    }
    /* Clients hear the factor that they have said, also where all nodes have every key. */
    answer->factor = request->factor != 0 && said <= NODES_MAX ? said : answer->factor;
}

void replicas_carry_out(struct replicas *replicas,
                        const struct replicas_request *request,
                        struct replicas_answer *answer)
{
    const bool is_about_node = request->verb == REPLICAS_FAIL || request->verb == REPLICAS_RECOVER;
    if (is_about_node && request->node >= replicas->count) {
        answer->outcome = REPLICAS_NO_NODE;
        return;
    }
    switch (request->verb) {
    case REPLICAS_WRITE: replicas_write(replicas, request, answer); break;
    case REPLICAS_READ: replicas_read(replicas, request, answer); break;
    case REPLICAS_DELETE: replicas_delete(replicas, request, answer); break;
    case REPLICAS_FAIL: replicas_fail(replicas, request->node); break;
    case REPLICAS_RECOVER:
        if (!replicas_recover(replicas, request->node)) {
            answer->reason = "The node is started, and does not serve yet";
            answer->outcome = REPLICAS_UNAVAILABLE;
        }
        break;
    case REPLICAS_NODES:
        answer->node_count = replicas->count;
        for (uint32_t i = 0; i < replicas->count; i++) {
            answer->nodes[i] = i;
            answer->is_alive[i] = replicas_is_alive(replicas, i);
        }
        break;
    case REPLICAS_STRATEGY: replicas_set_strategy(replicas, request, answer); break;
    case REPLICAS_NODES_FOR_KEY: replicas_nodes_for_key(replicas, request, answer); break;
    }
}
