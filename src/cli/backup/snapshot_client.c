#include "cli/backup/snapshot_client.h"

#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/credentials.h"
#include "cli/connect/deadline.h"
#include "cli/connect/http_client.h"
#include "cli/connect/member_addresses.h"
#include "cli/connect/retry.h"

#include <inttypes.h>
#include <string.h>

/* How long to wait for a shard to have a leader: enough for several elections and a node's
 * restart. */
#define OPEN_MS 30000
/* Timeout of one request. A healthy node answers sooner, and one that hangs must not use up
 * OPEN_MS. */
#define ANSWER_MS 5000
/* How long to wait for a damaged leader to hand over. It repeats a failed attempt after 10 s
 * (node/raft/checksum/quarantine.c). */
#define HAND_OVER_MS      15000
#define HAND_OVER_POLL_MS 50
#define PATH_SIZE         200

/* Updates snapshots->addresses from one node's member list. Each node knows the HTTP addresses of
 * the nodes it has heard from. */
static void note_addresses(struct snapshot_client *snapshots)
{
    json_t *status = cluster_fetch_members(&snapshots->client, NULL);
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const char *problem = member_address_problem(node);
        char scratch[24];
        const char *number = cluster_field(node, "number", scratch);
        const char *known = cluster_string(snapshots->addresses, number);
        if (known != NULL && cluster_number(node, "number") == snapshots->home) {
            continue;
        }
        if (member_address(node) != NULL) {
            (void)json_object_set_new(snapshots->addresses, number,
                                      json_string(member_address(node)));
        } else if (problem != NULL && known == NULL) {
            (void)json_object_set_new(snapshots->addresses, number,
                                      json_pack("{ss}", "why", problem));
        }
    }
    json_decref(status);
}

bool snapshot_client_init(struct snapshot_client *snapshots, const struct cluster_client *client)
{
    *snapshots = (struct snapshot_client){.client = *client,
                                          .cluster = cluster_fetch(client, client->errors),
                                          .addresses = json_object(),
                                          .checked = json_object(),
                                          .pool = http_pool_new(),
                                          .pause_timeout_ms = client->timeout_ms};
    if (snapshots->cluster == NULL) {
        return false;
    }
    snapshots->client.timeout_ms = client->timeout_ms < ANSWER_MS ? client->timeout_ms : ANSWER_MS;
    snapshots->home = cluster_number(snapshots->cluster, "self");
    note_addresses(snapshots);
    return true;
}

void snapshot_client_deinit(struct snapshot_client *snapshots)
{
    json_decref(snapshots->cluster);
    json_decref(snapshots->addresses);
    json_decref(snapshots->checked);
    http_pool_free(snapshots->pool);
    *snapshots = (struct snapshot_client){0};
}

const char *snapshot_client_address(const struct snapshot_client *snapshots, int64_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%" PRId64, number);
    return cluster_string(snapshots->addresses, text);
}

/* Returns whether a node of this cluster answers at `address`. From this machine, an advertised
 * address such as a loopback address may lead to another cluster. */
static bool is_of_cluster(const struct snapshot_client *snapshots, const char *address)
{
    const json_t *checked = json_object_get(snapshots->checked, address);
    if (json_is_true(checked)) {
        return true;
    }
    const struct cluster_client node = cluster_client_at(&snapshots->client, address);
    json_t *answer = NULL;
    const int status = cluster_ask(&node, "GET", "/v1/cluster", NULL, &answer);
    const bool is_same = status == 200 && json_is_string(json_object_get(answer, "cluster"));
    json_decref(answer);
    if (status == STATUS_OTHER_CLUSTER && checked == NULL) {
        cluster_error(&node, "%s leads to another cluster, and is not used", address);
    }
    if (is_same || status == STATUS_OTHER_CLUSTER) {
        (void)json_object_set_new(snapshots->checked, address, json_boolean(is_same));
    }
    return is_same;
}

bool snapshot_client_refresh(struct snapshot_client *snapshots)
{
    json_t *cluster = cluster_fetch(&snapshots->client, NULL);
    if (cluster != NULL) {
        json_decref(snapshots->cluster);
        snapshots->cluster = cluster;
        note_addresses(snapshots);
    }
    return cluster != NULL;
}

/* ---- one request ---- */

/* Returns the HTTP status, or 0 if there was no answer. The caller owns `out_body`. */
static int call_node(const struct snapshot_client *snapshots,
                     struct http_call call,
                     struct buf *out_body)
{
    call.timeout_ms = snapshots->client.timeout_ms;
    call.pool = strcmp(call.method, "GET") == 0 ? snapshots->pool : NULL;
    call.cluster_id = cluster_string(snapshots->cluster, "cluster");
    struct http_answer answer;
    char error[400];
    if (http_call(&call, &answer, error, sizeof error) != Q_OK) {
        (void)json_object_del(snapshots->checked, call.address); /* Another node may start there. */
        return 0;
    }
    *out_body = answer.body;
    return answer.status;
}

static json_t *parse(const struct buf *body)
{
    const struct bytes text = buf_bytes(body);
    return json_loadb((const char *)text.data, text.size, 0, NULL);
}

/* ---- opening ---- */

unsigned remote_snapshot_record_format(const json_t *keyspace)
{
    return cluster_field_is(keyspace, "engine", "leaderless") ? RECORD_FORMAT_2 : RECORD_FORMAT_1;
}

/* NULL if the last map has no such shard. */
static const json_t *find_shard(const struct snapshot_client *snapshots, int64_t shard)
{
    return cluster_find_number(json_object_get(snapshots->cluster, "shards"), "id", shard);
}

/* Like find_shard, but shard 0 is the group of the cluster map. */
static const json_t *find_group(const struct snapshot_client *snapshots, int64_t shard)
{
    return shard == 0 ? json_object_get(snapshots->cluster, "map_group")
                      : find_shard(snapshots, shard);
}

static int64_t leader_of(const struct snapshot_client *snapshots, int64_t shard)
{
    const json_t *found = find_group(snapshots, shard);
    const int64_t leader = cluster_number(found, "leader");
    const json_t *replicas = json_object_get(found, "replicas");
    for (size_t i = 0; leader <= 0 && i < json_array_size(replicas); i++) {
        const int64_t node = json_integer_value(json_array_get(replicas, i));
        if (cluster_truth(cluster_node(snapshots->cluster, node), "alive")) {
            return node;
        }
    }
    return leader > 0 ? leader : json_integer_value(json_array_get(replicas, 0));
}

bool snapshot_client_reaches(const struct snapshot_client *snapshots, int64_t shard)
{
    const char *address =
        snapshot_client_address(snapshots, cluster_number(find_group(snapshots, shard), "leader"));
    return address != NULL && is_of_cluster(snapshots, address);
}

bool remote_snapshot_needs_share(const json_t *keyspace)
{
    return json_is_object(json_object_get(keyspace, "reshard")) &&
           !cluster_field_is(keyspace, "engine", "leaderless");
}

/* Returns whether retrying is pointless, because by the latest map the shard is gone or a reshard
 * has begun. */
static bool has_changed(const struct snapshot_client *snapshots, int64_t shard, struct bytes share)
{
    const json_t *name = json_object_get(find_shard(snapshots, shard), "keyspace");
    const json_t *keyspace =
        cluster_find(json_object_get(snapshots->cluster, "keyspaces"), "name", name);
    return keyspace != NULL ? share.size == 0 && remote_snapshot_needs_share(keyspace) : shard != 0;
}

static void take_snapshot(struct remote_snapshot *out_cut,
                          const char *address,
                          int64_t shard,
                          const json_t *json)
{
    *out_cut = (struct remote_snapshot){
        .shard = shard,
        .id = (uint64_t)cluster_number(json, "cut"),
        .index = (uint64_t)cluster_number(json, "index"),
        .term = (uint64_t)cluster_number(json, "term"),
        .time_ms = (uint64_t)cluster_number(json, "time_ms"),
        .size = (uint64_t)cluster_number(json, "size"),
        .reshard = json_object_get(json, "reshard") != NULL ? cluster_number(json, "reshard") : -1,
        .passed = cluster_number(json, "passed"),
        .frozen = cluster_number(json, "frozen"),
        .format = RECORD_FORMAT_1};
    (void)snprintf(out_cut->address, sizeof out_cut->address, "%s", address);
}

/* Why a node refused to take a snapshot. */
struct refusal {
    int64_t next;     /* The node to ask next; 0 if the refusing node named no leader. */
    char reason[400]; /* The last error message other than not_leader; may be empty. */
};

/* Asks the node at `address` for a snapshot. Returns Q_OK; Q_EGONE for an unknown shard; Q_EINVAL
 * if access is denied; Q_EPROTO if the node rejects `share`; or Q_EUNAVAILABLE with *refusal. */
static int try_open(const struct snapshot_client *snapshots,
                    const char *address,
                    int64_t shard,
                    struct bytes share,
                    struct remote_snapshot *out_cut,
                    struct refusal *refusal)
{
    char path[PATH_SIZE];
    struct buf body = {0};
    int result = Q_EUNAVAILABLE;
    (void)snprintf(path, sizeof path, "/v1/cluster/shards/%" PRId64 "/cut", shard);
    const int status =
        call_node(snapshots, (struct http_call){address, "POST", path, .body = share}, &body);
    json_t *json = status != 0 ? parse(&body) : NULL;
    const char *message = cluster_string(json, "message");
    const char *detail = cluster_string(json, "detail");
    if (status == 200 && cluster_number(json, "cut") > 0) {
        take_snapshot(out_cut, address, shard, json);
        result = Q_OK;
    } else if (status == 401 || status == 403) {
        result = Q_EINVAL;
    } else if (status == 400 && share.size > 0) {
        result = Q_EPROTO;
    } else if (status == 404) {
        result = Q_EGONE;
    } else if (cluster_field_is(json, "error", "not_leader")) {
        (void)bytes_to_int64(bytes_of_text(detail != NULL ? detail : ""), &refusal->next);
    } else if (message != NULL) {
        (void)snprintf(refusal->reason, sizeof refusal->reason, "%s%s%s", message,
                       detail != NULL && detail[0] != 0 ? ": " : "", detail != NULL ? detail : "");
    }
    json_decref(json);
    buf_deinit(&body);
    return result;
}

/* Prints an error and returns true if `node` is alive but has no HTTP address usable from here, so
 * that waiting would not help. */
static bool is_out_of_reach(const struct snapshot_client *snapshots, int64_t node, int64_t shard)
{
    char number[24];
    (void)snprintf(number, sizeof number, "%" PRId64, node);
    const char *why = cluster_string(json_object_get(snapshots->addresses, number), "why");
    if (why == NULL || !cluster_truth(cluster_node(snapshots->cluster, node), "alive")) {
        return false;
    }
    cluster_error(&snapshots->client, "node %" PRId64 " leads shard %" PRId64 ", but %s", node,
                  shard, why);
    return true;
}

int remote_snapshot_open_share(struct snapshot_client *snapshots,
                               int64_t shard,
                               struct bytes share,
                               struct remote_snapshot *out_cut)
{
    struct retry retry = retry_begin(snapshots->client.locator, OPEN_MS);
    retry.is_deadline_final = true;
    int64_t node = leader_of(snapshots, shard);
    int result = Q_EUNAVAILABLE;
    struct refusal refusal = {0};
    while (result == Q_EUNAVAILABLE && clock_monotonic_ms() < retry.until_ms) {
        const char *address = node > 0 ? snapshot_client_address(snapshots, node) : NULL;
        refusal.next = 0;
        if (is_out_of_reach(snapshots, node, shard)) {
            return Q_EUNAVAILABLE;
        }
        if (address != NULL && is_of_cluster(snapshots, address)) {
            result = try_open(snapshots, address, shard, share, out_cut, &refusal);
        }
        int64_t next = refusal.next;
        if (result == Q_EUNAVAILABLE && (next == 0 || next == node) && retry_again(&retry)) {
            (void)snapshot_client_refresh(snapshots);
            next = leader_of(snapshots, shard);
            result = has_changed(snapshots, shard, share) ? Q_EGONE : result;
        }
        node = next != 0 ? next : node;
    }
    if (result == Q_EPROTO) {
        cluster_error(&snapshots->client,
                      "the leader of shard %" PRId64 " runs a release that cannot be backed up "
                      "during a reshard: wait until that is over",
                      shard);
    } else if (result == Q_EINVAL) {
        cluster_error(
            &snapshots->client,
            "this needs a user with +@backup or @admin, and this keyspace" CREDENTIALS_HINT);
    } else if (result == Q_EUNAVAILABLE && refusal.reason[0] != '\0') {
        cluster_error(&snapshots->client,
                      "shard %" PRId64
                      " was not ready within %d s (%s): `quorate doctor` shows what is wrong",
                      shard, OPEN_MS / 1000, refusal.reason);
    } else if (result != Q_OK && result != Q_EGONE) {
        const char *address = snapshot_client_address(snapshots, node);
        cluster_error(&snapshots->client,
                      "no node that leads shard %" PRId64 " has answered within %d s (node %" PRId64
                      " was asked last, at %s): `quorate doctor` shows what is wrong",
                      shard, OPEN_MS / 1000, node,
                      address != NULL ? address : "no known HTTP address");
    }
    return result;
}

int remote_snapshot_open_rows(struct snapshot_client *snapshots,
                              int64_t shard,
                              struct remote_snapshot *out_cut)
{
    return remote_snapshot_open_share(snapshots, shard, bytes_of_text("{\"rows\":true}"), out_cut);
}

int remote_snapshot_open(struct snapshot_client *snapshots,
                         int64_t shard,
                         struct remote_snapshot *out_cut)
{
    const int result = remote_snapshot_open_share(snapshots, shard, bytes_of(NULL, 0), out_cut);
    if (result == Q_EGONE) {
        cluster_error(&snapshots->client,
                      "shard %" PRId64 " is not there any more: the keyspace was dropped or its "
                      "shards have changed; begin again",
                      shard);
    }
    return result;
}

/* ---- opening several ---- */

/* Returns the `cuts` of the node's answer, or NULL. The caller owns the result. */
static json_t *open_at(const struct snapshot_client *snapshots,
                       const char *address,
                       json_t *request)
{
    struct buf text = {0};
    struct buf body = {0};
    (void)json_dump_callback(request, cluster_append_json, &text, JSON_COMPACT);
    const struct http_call call = {address, "POST", "/v1/cluster/cuts", .body = buf_bytes(&text)};
    json_t *answer = call_node(snapshots, call, &body) == 200 ? parse(&body) : NULL;
    json_t *cuts = json_incref(json_object_get(answer, "cuts"));
    json_decref(answer);
    buf_deinit(&body);
    buf_deinit(&text);
    return cuts;
}

void remote_snapshot_open_many(const struct snapshot_client *snapshots,
                               struct remote_snapshot *const *cuts,
                               size_t count,
                               bool are_of_rows)
{
    json_t *requests = json_object(); /* By the leader's address. */
    const char *address = NULL;
    for (size_t i = 0; i < count; i++) {
        address = snapshot_client_address(snapshots, leader_of(snapshots, cuts[i]->shard));
        if (address != NULL && json_object_get(requests, address) == NULL) {
            (void)json_object_set_new(requests, address,
                                      json_pack("{s[] sb}", "shards", "rows", are_of_rows));
        }
        (void)json_array_append_new(json_object_get(json_object_get(requests, address), "shards"),
                                    json_integer(cuts[i]->shard));
    }
    json_t *request = NULL;
    json_object_foreach(requests, address, request)
    {
        json_t *taken = open_at(snapshots, address, request);
        /* The answer keeps the order of the request. */
        for (size_t i = 0, next = 0; i < count && next < json_array_size(taken); i++) {
            if (cluster_number(json_array_get(taken, next), "shard") == cuts[i]->shard) {
                take_snapshot(cuts[i], address, cuts[i]->shard, json_array_get(taken, next++));
            }
        }
        json_decref(taken);
    }
    json_decref(requests);
}

/* ---- open snapshots ---- */

static bool ask_of(const struct snapshot_client *snapshots,
                   const struct remote_snapshot *snapshot,
                   const char *method,
                   json_t **out_json)
{
    char path[PATH_SIZE];
    struct buf body = {0};
    (void)snprintf(path, sizeof path, "/v1/cluster/cuts/%" PRIu64, snapshot->id);
    const int status =
        call_node(snapshots, (struct http_call){snapshot->address, method, .path = path}, &body);
    if (out_json != NULL) {
        *out_json = parse(&body);
    }
    buf_deinit(&body);
    return status == 200;
}

void remote_snapshot_close(struct snapshot_client *snapshots, struct remote_snapshot *snapshot)
{
    if (snapshot->address[0] != '\0') {
        (void)ask_of(snapshots, snapshot, "DELETE", NULL); /* On failure, the lease expires. */
        snapshot->address[0] = '\0';
    }
}

bool remote_snapshot_renew(const struct snapshot_client *snapshots,
                           const struct remote_snapshot *snapshot)
{
    return snapshot->address[0] != '\0' && ask_of(snapshots, snapshot, "GET", NULL);
}

unsigned remote_snapshot_seen_format(const struct snapshot_client *snapshots,
                                     const struct remote_snapshot *snapshot)
{
    json_t *json = NULL;
    (void)ask_of(snapshots, snapshot, "GET", &json); /* The next page detects a lost snapshot. */
    const unsigned format = (unsigned)cluster_number(json, "record_format");
    json_decref(json);
    return format;
}

static void write_ranges(const struct remote_snapshot_run *run, struct buf *out)
{
    const size_t size_max = run->range_count * PLACE_RANGE_SIZE_MAX;
    struct writer w = writer_of(heap_alloc_raw(size_max), size_max);
    place_ranges_write(&w, run->ranges, run->range_count);
    buf_append_text(out, "{\"ranges\":\"");
    base64_append(out, bytes_of(w.start, writer_size(&w)));
    buf_append_text(out, "\"}");
    heap_free(w.start);
}

/* Whether the snapshot's node still leads its shard by the last map, although another could. */
static bool is_still_leading(const struct snapshot_client *snapshots,
                             const struct remote_snapshot *snapshot)
{
    const json_t *replicas = json_object_get(find_group(snapshots, snapshot->shard), "replicas");
    const char *leader = snapshot_client_address(snapshots, leader_of(snapshots, snapshot->shard));
    return json_array_size(replicas) > 1 && leader != NULL &&
           strcmp(leader, snapshot->address) == 0;
}

/* Waits for a while until another node leads the shard, because a new snapshot on the same node
 * would fail again. Returns false if the wait is cancelled. */
static bool await_hand_over(struct snapshot_client *snapshots,
                            const struct remote_snapshot *snapshot)
{
    const uint64_t until_ms = clock_monotonic_ms() + HAND_OVER_MS;
    bool is_cancelled = false;
    do {
        (void)snapshot_client_refresh(snapshots);
        is_cancelled = snapshots->tick != NULL && !snapshots->tick(snapshots->context);
    } while (!is_cancelled && is_still_leading(snapshots, snapshot) &&
             deadline_pause(until_ms, HAND_OVER_POLL_MS));
    return !is_cancelled;
}

/* Reports that the node cannot read the snapshot, and has therefore dropped it. Returns Q_EGONE, or
 * Q_EUNAVAILABLE if the read is cancelled. */
static int handle_read_failure(struct snapshot_client *snapshots,
                               struct remote_snapshot *snapshot,
                               const struct buf *body)
{
    json_t *json = parse(body);
    cluster_error(&snapshots->client, "%s cannot copy shard %" PRId64 ": %s", snapshot->address,
                  snapshot->shard, cluster_text(json, "detail"));
    json_decref(json);
    snapshots->failure_count =
        snapshots->failed_shard == snapshot->shard ? snapshots->failure_count + 1 : 1;
    snapshots->failed_shard = snapshot->shard;
    const bool is_last = snapshots->failure_count >= READ_FAILURES_MAX;
    const struct remote_snapshot dropped = *snapshot;
    snapshot->address[0] = '\0';
    return is_last || await_hand_over(snapshots, &dropped) ? Q_EGONE : Q_EUNAVAILABLE;
}

int remote_snapshot_read_page(struct snapshot_client *snapshots,
                              struct remote_snapshot *snapshot,
                              const struct remote_snapshot_run *run,
                              uint64_t page,
                              struct buf *out)
{
    char path[PATH_SIZE];
    struct buf body = {0};
    struct buf request = {0};
    char slots[80] = "";
    if (run->to > 0) {
        (void)snprintf(slots, sizeof slots, "&from=%u&to=%u&alive=%" PRIu64, run->from, run->to,
                       run->alive_ms);
    }
    (void)snprintf(path, sizeof path, "/v1/cluster/cuts/%" PRIu64 "/%s?page=%" PRIu64 "%s%s",
                   snapshot->id, run->content, page, slots,
                   snapshot->format == RECORD_FORMAT_2 ? "&record_format=2" : "");
    if (run->range_count > 0 && page == 0) {
        write_ranges(run, &request);
    }
    const struct http_call call = {.address = snapshot->address,
                                   .method = run->range_count > 0 ? "POST" : "GET",
                                   .path = path,
                                   .body = buf_bytes(&request)};
    const int status = snapshot->address[0] != '\0' ? call_node(snapshots, call, &body) : 404;
    buf_deinit(&request);
    int result = Q_EGONE;
    if (status == 200) {
        buf_append(out, buf_bytes(&body));
        result = Q_OK;
    } else if (status == 500) {
        result = handle_read_failure(snapshots, snapshot, &body);
    }
    buf_deinit(&body);
    return result;
}

int remote_snapshot_read_table(struct snapshot_client *snapshots,
                               struct remote_snapshot *snapshot,
                               uint64_t alive_ms,
                               struct shard_table *out_table)
{
    const struct remote_snapshot_run run = {
        .content = "slots", .from = 0, .to = SHARD_SLOTS_MAX, .alive_ms = alive_ms};
    struct shard_table table = {.format = snapshot->format};
    struct buf bytes = {0};
    int result = Q_EAGAIN;
    for (uint64_t page = 0; result == Q_EAGAIN; page++) {
        result = remote_snapshot_read_page(snapshots, snapshot, &run, page, &bytes);
        if (result == Q_OK) {
            result = snapshots->tick == NULL || snapshots->tick(snapshots->context)
                         ? shard_table_take(&table, &bytes)
                         : Q_EUNAVAILABLE;
        }
    }
    result = result == Q_OK && buf_size(&bytes) > 0 ? Q_EPROTO : result;
    buf_deinit(&bytes);
    if (result == Q_OK) {
        *out_table = table;
    } else {
        shard_table_deinit(&table);
    }
    return result;
}

/* ---- write pauses ---- */

static int ask_about_pause(const struct snapshot_client *snapshots,
                           const char *method,
                           const struct remote_snapshot_pause *pause,
                           json_t **out_answer)
{
    struct cluster_client client = cluster_client_at(&snapshots->client, pause->address);
    client.timeout_ms = snapshots->pause_timeout_ms;
    return cluster_ask(&client, method, pause->path, NULL, out_answer);
}

int remote_snapshot_pause_begin(struct snapshot_client *snapshots,
                                int64_t shard,
                                unsigned factor,
                                struct remote_snapshot_pause *out_pause)
{
    char route[64] = "/v1/cluster/pauses";
    if (shard != 0) {
        (void)snprintf(route, sizeof route, "/v1/cluster/shards/%" PRId64 "/pauses", shard);
    }
    (void)snprintf(out_pause->path, sizeof out_pause->path, "%s?factor=%u", route, factor);
    int status = Q_EUNAVAILABLE;
    json_t *answer = NULL;
    size_t left = locator_node_count(snapshots->client.locator);
    do {
        (void)snprintf(out_pause->address, sizeof out_pause->address, "%s", snapshots->client.http);
        if (is_of_cluster(snapshots, out_pause->address)) {
            status = ask_about_pause(snapshots, "POST", out_pause, &answer);
        }
    } while (status < 0 && --left > 0 && locator_fail_over(snapshots->client.locator));
    (void)snprintf(out_pause->path, sizeof out_pause->path, "%s/%" PRId64, route,
                   cluster_number(answer, "pause"));
    out_pause->map_version = cluster_number(answer, "map_version");
    const bool is_busy = cluster_field_is(answer, "error", "busy");
    json_decref(answer);
    return status == 200 ? Q_OK : status == 404 ? Q_ENOTFOUND : is_busy ? Q_EBUSY : Q_EUNAVAILABLE;
}

bool remote_snapshot_pause_end(const struct snapshot_client *snapshots,
                               const struct remote_snapshot_pause *pause)
{
    json_t *answer = NULL;
    const int status = ask_about_pause(snapshots, "DELETE", pause, &answer);
    json_decref(answer);
    return status == 200;
}
