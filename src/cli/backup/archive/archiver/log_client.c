#include "cli/backup/archive/archiver/log_client.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/format/manifest.h"
#include "cli/connect/credentials.h"
#include "cli/connect/http_client.h"
#include "cli/connect/locator.h"

/* How long the nodes retain their logs after the last report. */
#define HOLD_MS    ((uint64_t)24 * 3600 * 1000)
#define REFRESH_MS 30000
/* After a failure, the members and their addresses are fetched again, but at most once in this
 * time. */
#define REFRESH_SOON_MS 3000
/* A node that hangs delays all shards, so the timeout starts short. It grows on a slow link. */
#define TIMEOUT_MS_MIN 2000
#define TIMEOUT_MS_MAX 300000

/* Asks the node whether a recovery has made its cluster from ours. If so, sets `successor`, and
 * moves the locator there. Returns false if the node cannot answer now. `address` must not be the
 * locator's own buffer. */
static bool find_successor(struct log_client *client, const char *address)
{
    struct locator *locator = client->snapshots->client.locator;
    struct cluster_client node = cluster_client_at(&client->snapshots->client, address);
    node.locator = NULL; /* The request must name no cluster. */
    json_t *status = NULL;
    const int code = cluster_ask(&node, "GET", "/status", NULL, &status);
    const char *id = cluster_text(status, "cluster_id");
    if (cluster_succeeds(status, locator->cluster_id) &&
        manifest_read_hex(id, &client->successor)) {
        locator_start_at(locator, address, id);
        client->refreshed_at_ms = 0;
    }
    json_decref(status);
    return code > 0 && code < 500 && code != 429;
}

/* Fetches the member list again if that is due, keeping each node's timeout and retry state. */
static void update_nodes(struct log_client *client, bool is_urgent)
{
    if (client->node_count > 0) {
        if (clock_monotonic_ms() <
            client->refreshed_at_ms + (is_urgent ? REFRESH_SOON_MS : REFRESH_MS)) {
            return;
        }
        /* On failure, the last list is used. It may lack the survivors of a recovery, but the
         * locator has then moved to a node that answers. */
        if (!snapshot_client_refresh(client->snapshots)) {
            char address[ENDPOINT_SIZE];
            memcpy(address, client->snapshots->client.locator->address, sizeof address);
            (void)find_successor(client, address); /* The next failure repeats it. */
        }
    }
    client->refreshed_at_ms = client->successor != 0 ? 0 : clock_monotonic_ms();
    client->has_failure = false;
    const json_t *members = json_object_get(client->snapshots->cluster, "nodes");
    struct log_node nodes[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (; count < json_array_size(members) && count < CLUSTER_NODES_MAX; count++) {
        const node_id id = (node_id)cluster_number(json_array_get(members, count), "number");
        nodes[count] = (struct log_node){.id = id, .timeout_ms = TIMEOUT_MS_MIN};
        for (size_t i = 0; i < client->node_count; i++) {
            nodes[count] = client->nodes[i].id == id ? client->nodes[i] : nodes[count];
        }
    }
    memcpy(client->nodes, nodes, count * sizeof *nodes);
    client->node_count = count;
}

static bool call_node(struct log_client *client,
                      struct log_node *node,
                      struct http_call call,
                      struct http_answer *out_answer)
{
    const uint64_t began_ms = clock_monotonic_ms();
    if (node->retry_at_ms > 0) {
        if (http_get(call.address, "/livez", TIMEOUT_MS_MIN, out_answer, client->error,
                     sizeof client->error) != Q_OK) {
            return false;
        }
        buf_deinit(&out_answer->body);
    }
    call.timeout_ms = (int)node->timeout_ms;
    const int err = http_call(&call, out_answer, client->error, sizeof client->error);
    const uint64_t needed_ms = 4 * (clock_monotonic_ms() - began_ms);
    const uint64_t decayed_ms = node->timeout_ms - (node->timeout_ms - TIMEOUT_MS_MIN) / 16;
    node->timeout_ms = needed_ms > TIMEOUT_MS_MAX ? TIMEOUT_MS_MAX
                       : needed_ms > decayed_ms   ? needed_ms
                                                  : decayed_ms;
    return err == Q_OK;
}

/* The result's status is 0 if there was no answer. The caller owns the body. */
static struct http_answer send_to_node(struct log_client *client,
                                       struct log_node *node,
                                       struct http_call call)
{
    const uint64_t began_ms = clock_monotonic_ms();
    struct http_answer answer = {0};
    call.address = snapshot_client_address(client->snapshots, node->id);
    call.pool = client->snapshots->pool;
    call.cluster_id = client->snapshots->client.locator->cluster_id;
    if (call.address == NULL || client->successor != 0 || began_ms < node->retry_at_ms) {
        client->has_failure = true;
        return answer;
    }
    if (call_node(client, node, call, &answer)) {
        if (answer.status != 200) {
            (void)snprintf(client->error, sizeof client->error, "%s answers with status %d",
                           call.address, answer.status);
        }
        node->retry_at_ms = 0;
        if (answer.status == STATUS_OTHER_CLUSTER && !find_successor(client, call.address)) {
            answer.status = 503; /* No refusal yet: a survivor may be busy just after its start. */
        }
        return answer;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    node->retry_at_ms = now_ms + (now_ms - began_ms >= TIMEOUT_MS_MIN / 2 ? 2 * TIMEOUT_MS_MIN : 0);
    client->has_failure = true;
    return (struct http_answer){0};
}

/* Keeps the first 4xx answer in `refusal`, and frees any other answer. */
static void note_answer(struct http_answer *answer, struct http_answer *refusal)
{
    if (answer->status / 100 == 4 && refusal->status == 0) {
        *refusal = *answer;
    } else {
        buf_deinit(&answer->body);
    }
}

static void print_refusal(const struct log_client *client, const struct http_answer *refusal)
{
    const struct cluster_client *cluster = &client->snapshots->client;
    const struct bytes text = buf_bytes(&refusal->body);
    json_t *json = json_loadb((const char *)text.data, text.size, 0, NULL);
    if (refusal->status == 401 || refusal->status == 403) {
        cluster_error(
            cluster,
            "this needs a user with +@backup or @admin, and all keyspaces" CREDENTIALS_HINT);
    } else {
        (void)cluster_error_of(cluster, refusal->status, json); /* The exit code is not needed. */
    }
    if (refusal->status == STATUS_OTHER_CLUSTER) {
        cluster_error(cluster, "to archive that cluster, give its archiver a new destination");
    }
    json_decref(json);
}

/* Returns the result of a round of calls. One node may refuse because it is behind, so a refusal
 * counts only if no other node has served the call. */
static int conclude(struct log_client *client, bool is_served, struct http_answer *refusal)
{
    refusal->status = client->successor != 0 ? 0 : refusal->status;
    if (is_served) {
        client->error[0] = '\0';
    } else if (refusal->status != 0) {
        print_refusal(client, refusal);
    }
    buf_deinit(&refusal->body);
    return is_served ? Q_OK : refusal->status != 0 ? Q_EINVAL : Q_EUNAVAILABLE;
}

/* Sends an empty request: a node checks the permission before it rejects the body. */
int log_client_check_right(struct log_client *client)
{
    update_nodes(client, false);
    const struct http_call call = {
        .method = "POST", .path = "/v1/cluster/log", .body = bytes_of_text("")};
    struct http_answer refusal = {0};
    bool is_served = false;
    for (size_t i = 0; i < client->node_count && !is_served; i++) {
        struct http_answer answer = send_to_node(client, &client->nodes[i], call);
        is_served = answer.status != 0 && answer.status != 401 && answer.status != 403;
        note_answer(&answer, &refusal);
    }
    return conclude(client, is_served, &refusal);
}

int log_client_poll(struct log_client *client, struct log_tracker *tracker)
{
    const uint64_t version = (uint64_t)cluster_number(client->snapshots->cluster, "version");
    const uint64_t complete_ms = log_tracker_complete_ms(tracker);
    update_nodes(client, client->has_failure || log_tracker_map(tracker)->version > version);
    node_id ids[CLUSTER_NODES_MAX] = {0};
    for (size_t i = 0; i < client->node_count; i++) {
        ids[i] = client->nodes[i].id;
    }
    log_tracker_begin_round(tracker, ids, client->node_count);
    struct buf request = {0};
    struct http_answer refusal = {0};
    bool is_served = log_tracker_gap(tracker) != NULL;
    size_t place = 0;
    for (node_id id = log_tracker_next_request(tracker, &request); id != NODE_NONE;
         id = log_tracker_next_request(tracker, &request)) {
        while (ids[place] != id) {
            place++;
        }
        const struct http_call call = {
            .method = "POST", .path = "/v1/cluster/log", .body = buf_bytes(&request)};
        struct http_answer answer = send_to_node(client, &client->nodes[place], call);
        if (log_tracker_receive(tracker, answer.status == 200 ? buf_bytes(&answer.body)
                                                              : bytes_of_text(""))) {
            is_served = true;
            client->last_place = place;
        }
        note_answer(&answer, &refusal);
        buf_clear(&request);
    }
    buf_deinit(&request);
    client->has_failure |= log_tracker_complete_ms(tracker) == complete_ms;
    if (log_tracker_has_more(tracker)) {
        refusal.status = 0; /* The next round asks the other nodes. */
    }
    return conclude(client, is_served, &refusal);
}

/* Sends a report to one node, which passes it on. With `tells_all`, used when a hold begins or
 * ends, sends it to every node, so that it is in force on return. */
static int send_report(struct log_client *client,
                       const char *method,
                       struct bytes body,
                       bool tells_all)
{
    update_nodes(client, client->has_failure);
    char path[128];
    (void)snprintf(path, sizeof path, "/v1/cluster/archives/%s", client->name);
    struct http_answer refusal = {0};
    bool is_served = false;
    for (size_t i = 0; i < client->node_count && (tells_all || !is_served); i++) {
        struct log_node *node = &client->nodes[(client->last_place + i) % client->node_count];
        struct http_answer answer = send_to_node(
            client, node, (struct http_call){.method = method, .path = path, .body = body});
        is_served |= answer.status == 200 || (answer.status == 404 && body.size == 0);
        note_answer(&answer, &refusal);
    }
    return conclude(client, is_served, &refusal);
}

int log_client_hold(struct log_client *client, struct bytes positions, uint64_t archived_ms)
{
    const struct log_report report = {
        .hold_ms = HOLD_MS, .archived_ms = archived_ms, .positions = positions};
    struct buf body = {0};
    log_report_write(&body, &report);
    const int err = send_report(client, "PUT", buf_bytes(&body), positions.size == 0);
    buf_deinit(&body);
    return err;
}

int log_client_release(struct log_client *client)
{
    return send_report(client, "DELETE", bytes_of_text(""), true);
}
