#include "cli/admin/leader.h"

#include "cli/connect/deadline.h"
#include "cli/connect/member_addresses.h"
#include "cli/text/plural.h"

#define PATH_SIZE 80
#define POLL_MS   100

/* Counts of the groups that a node leads. */
struct lead_count {
    size_t movable;
    size_t single; /* Groups that have no other replica. */
    int64_t first_movable;
};

/* Returns group 0 for `place` 0, then the shards in order, and NULL past the last shard. */
static const json_t *group_at(const json_t *cluster, size_t place)
{
    return place == 0 ? json_object_get(cluster, "map_group")
                      : json_array_get(json_object_get(cluster, "shards"), place - 1);
}

static const json_t *find_group(const json_t *cluster, int64_t id)
{
    size_t place = 0;
    while (group_at(cluster, place) != NULL &&
           cluster_number(group_at(cluster, place), "id") != id) {
        place++;
    }
    return group_at(cluster, place);
}

/* Fetches the cluster document from `node` itself, because only a group's replicas know its leader
 * for certain. If `node` is unreachable, falls back to the client's own node. The caller owns the
 * result. */
static json_t *fetch_view(const struct cluster_client *client, const json_t *status, int64_t node)
{
    const json_t *member = cluster_node(status, node);
    struct cluster_client own = *client;
    own.http = member != NULL && !cluster_field_is(member, "state", "unreachable")
                   ? member_address(member)
                   : NULL;
    json_t *cluster = own.http != NULL ? cluster_fetch(&own, NULL) : NULL;
    return cluster != NULL ? cluster : cluster_fetch(client, NULL);
}

static void print_result(const struct leader_request *request,
                         const char *kind,
                         int64_t number,
                         const char *result,
                         uint64_t version)
{
    const struct cluster_client *client = &request->client;
    if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "%s %lld %s\n", kind, (long long)number, result);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%s\t%lld\t%s\t%llu\n", kind, (long long)number, result,
                      (unsigned long long)version);
    } else {
        cluster_print_json_new(json_pack("{s:I,s:s,s:I}", kind, (json_int_t)number, "result",
                                         result, "version", (json_int_t)version),
                               client->out);
    }
}

/* Sends a PUT with `body`, taking ownership of it, or a DELETE if it is NULL. Then waits until the
 * node has the new cluster map. */
static enum cli_exit change(const struct cluster_client *client,
                            const char *path,
                            json_t *body,
                            uint64_t *out_version)
{
    uint64_t id = 0;
    const enum cli_exit code =
        cluster_change(client, body != NULL ? "PUT" : "DELETE", path, body, &id, out_version);
    if (code == CLI_OK) {
        json_decref(cluster_fetch_version(client, *out_version));
    }
    return code;
}

/* ---- one shard ---- */

static bool wait_until_led(const struct leader_request *request, const json_t *status)
{
    const uint64_t until_ms = clock_monotonic_ms() + request->wait_ms;
    bool is_led = false;
    do {
        json_t *view = fetch_view(&request->client, status, request->node);
        is_led = cluster_number(find_group(view, request->shard), "leader") == request->node;
        json_decref(view);
    } while (!is_led && deadline_pause(until_ms, POLL_MS));
    if (!is_led) {
        cluster_error(&request->client,
                      "node %lld does not lead shard %lld yet. It will once it is up, has "
                      "caught up and has room on its disk, and no replica of the shard moves",
                      (long long)request->node, (long long)request->shard);
    }
    return is_led;
}

enum cli_exit leader_move(const struct leader_request *request)
{
    char path[PATH_SIZE];
    uint64_t version = 0;
    (void)snprintf(path, sizeof path, "/v1/cluster/shards/%lld/leader", (long long)request->shard);
    json_t *body = request->is_undo ? NULL : json_pack("{s:I}", "node", (json_int_t)request->node);
    const enum cli_exit code = change(&request->client, path, body, &version);
    if (code != CLI_OK) {
        return code;
    }
    const bool waits = !request->is_undo && request->wait_ms > 0;
    json_t *status = waits ? cluster_fetch_members(&request->client, request->client.errors) : NULL;
    const bool is_done = !waits || (status != NULL && wait_until_led(request, status));
    json_decref(status);
    if (!is_done) {
        return CLI_ERROR;
    }
    char result[64] = "is not pinned";
    if (!request->is_undo) {
        (void)snprintf(result, sizeof result, "is %s node %lld", waits ? "led by" : "pinned to",
                       (long long)request->node);
    }
    print_result(request, "shard", request->shard, result, version);
    return CLI_OK;
}

/* ---- all shards of a node ---- */

static void count_leads(const json_t *view, int64_t node, struct lead_count *count)
{
    for (size_t i = 0; group_at(view, i) != NULL; i++) {
        const json_t *group = group_at(view, i);
        const json_t *replicas = json_object_get(group, "replicas");
        if (cluster_number(group, "leader") != node || !cluster_list_has(replicas, node)) {
            continue;
        }
        if (json_array_size(replicas) == 1) {
            count->single++;
        } else if (count->movable++ == 0) {
            count->first_movable = cluster_number(group, "id");
        }
    }
}

/* Sums the led groups of all cells (nodes) in the process. Returns false if some cell could not be
 * queried. */
static bool count_leads_of_process(const struct leader_request *request,
                                   const json_t *status,
                                   struct lead_count *out_count)
{
    const json_t *members = json_object_get(status, "nodes");
    const int64_t process = cluster_process_of(cluster_node(status, request->node));
    bool is_known = true;
    *out_count = (struct lead_count){0};
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (cluster_process_of(member) == process) {
            json_t *view = fetch_view(&request->client, status, cluster_number(member, "number"));
            is_known = is_known && view != NULL;
            count_leads(view, cluster_number(member, "number"), out_count);
            json_decref(view);
        }
    }
    return is_known;
}

static bool wait_until_evicted(const struct leader_request *request, struct lead_count *out_count)
{
    const struct cluster_client *client = &request->client;
    const uint64_t until_ms = clock_monotonic_ms() + request->wait_ms;
    json_t *status = cluster_fetch_members(client, client->errors);
    if (status == NULL) {
        return false;
    }
    bool is_known = false;
    do {
        is_known = count_leads_of_process(request, status, out_count);
    } while ((!is_known || out_count->movable > 0) && deadline_pause(until_ms, POLL_MS));
    json_decref(status);
    if (!is_known) {
        cluster_error(client, "no node says what node %lld leads", (long long)request->node);
    } else if (out_count->movable > 0) {
        cluster_error(client,
                      "node %lld still leads %zu %s, the first is %lld. Each moves once "
                      "another replica is up, has caught up, has room and is not evicted",
                      (long long)request->node, out_count->movable,
                      plural(out_count->movable, "shard", "shards"),
                      (long long)out_count->first_movable);
    } else if (out_count->single > 0) {
        cluster_error(client,
                      "warning: node %lld has the only replica of %zu %s down "
                      "while it is. `quorate member drain` moves %s",
                      (long long)request->node, out_count->single,
                      plural(out_count->single, "shard, which is", "shards, which are"),
                      plural(out_count->single, "it", "them"));
    }
    return is_known && out_count->movable == 0;
}

enum cli_exit leader_evict(const struct leader_request *request)
{
    char path[PATH_SIZE];
    uint64_t version = 0;
    (void)snprintf(path, sizeof path, "/v1/cluster/nodes/%lld/eviction", (long long)request->node);
    const enum cli_exit code =
        change(&request->client, path, request->is_undo ? NULL : json_object(), &version);
    if (code != CLI_OK) {
        return code;
    }
    const char *result = request->is_undo ? "may lead again" : "gives up its leadership";
    if (!request->is_undo && request->wait_ms > 0) {
        struct lead_count count = {0};
        if (!wait_until_evicted(request, &count)) {
            return CLI_ERROR;
        }
        result = count.single > 0 ? "leads only shards with one replica" : "leads no shard";
    }
    print_result(request, "node", request->node, result, version);
    return CLI_OK;
}
