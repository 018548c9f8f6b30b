/* Drives native HTTP. A third of the keys are linearizable in a Raft keyspace, a third use level
 * `causal` in a leaderless keyspace, and a third use level `quorum` there. A 503 means that nothing
 * was done, and a request with an Idempotency-Key takes effect once, however often it is sent. */
#include "front/http/dialect.h"
#include "sim/dialect/admin.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>
#include <stdio.h>

#define JSON       "Content-Type: application/json\r\n"
#define LEADERLESS "carts"
#define WAIT_MS    1500

enum key_class { KEY_RAFT, KEY_CAUSAL, KEY_QUORUM, KEY_CLASSES };

static void draw_layout(struct testbed *bed)
{
    bed->founder_count = (uint32_t)prng_between(&bed->prng, 3, 5);
    /* In these runs a removed node soon counts as dead and loses its replicas, but stays a member
     * until it returns. */
    bed->has_sole_replicas = bed->founder_count > 3 && bed->testnet.options.seed % 2 == 0;
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    (void)place;
    options->dead_after_ms = bed->has_sole_replicas ? 1500 : options->dead_after_ms;
    options->linger_ms = 3;
}

static const char *locate(uint32_t key, struct buf *stored)
{
    (void)stored;
    return key % KEY_CLASSES == KEY_RAFT ? "default" : LEADERLESS;
}

static void start(struct testbed *bed)
{
    struct admin_call create = {.method = "POST",
                                .path = "/v1/cluster/keyspaces",
                                .body = "{\"name\":\"" LEADERLESS
                                        "\",\"engine\":\"leaderless\",\"shards\":2}"};
    hosts_found(bed);
    admin_finish(bed, &create);
    if (bed->has_sole_replicas) {
        create.method = "POST";
        (void)snprintf(create.body, sizeof create.body,
                       "{\"name\":\"sole\",\"engine\":\"leaderless\",\"rf\":1,\"shards\":%u}",
                       bed->founder_count);
        admin_finish(bed, &create);
    }
}

static enum order_session draw_session(struct testbed *bed, uint32_t key)
{
    (void)bed;
    return key % KEY_CLASSES == KEY_CAUSAL ? ORDER_FIRST_CLIENT : ORDER_SHARED;
}

/* Writes the path without its query, and the body. A third of the puts and appends are batches. */
static void write_request(struct testbed *bed, const struct key_call *call, struct http_trip *trip)
{
    buf_append_format(&trip->path, "/v1/%s", locate(call->key, NULL));
    if (call->value != ORDER_ABSENT && prng_chance(&bed->prng, 1, 3)) {
        const bool is_atomic = call->key % KEY_CLASSES == KEY_RAFT && prng_chance(&bed->prng, 1, 2);
        trip->method = "POST";
        buf_append_text(&trip->headers, JSON);
        buf_append_format(
            &trip->body,
            "{\"atomic\":%s,\"operations\":[{\"op\":\"%s\",\"key\":\"k%u\",\"value\":\"w%u\"}]}",
            is_atomic ? "true" : "false", call->verb == ORDER_PUT ? "put" : "append", call->key,
            call->value);
        return;
    }
    trip->method = driver_method(call->verb);
    buf_append_format(&trip->path, "/k%u", call->key);
    if (call->value != ORDER_ABSENT) {
        buf_append_text(&trip->headers, "Content-Type: application/octet-stream\r\n");
        buf_append_format(&trip->body, "w%u", call->value);
    }
}

static enum history_outcome attempt(struct testbed *bed,
                                    node_id place,
                                    struct http_trip *trip,
                                    struct key_call *call)
{
    const int status = http_trip_send(bed, place, trip);
    /* A node that is joining may not know the keyspace yet. */
    if (status == 503 || http_trip_contains(trip, "\"status\":503") ||
        http_trip_contains(trip, "\"no_keyspace\"")) {
        return HISTORY_FAILED;
    }
    if (status == 504 || http_trip_contains(trip, "\"status\":504")) {
        return HISTORY_UNKNOWN;
    }
    if (status == 404 && http_trip_contains(trip, "\"no_key\"")) {
        return call->verb == ORDER_GET || call->session == ORDER_SHARED ? HISTORY_OK
                                                                        : HISTORY_UNKNOWN;
    }
    if (status != 200 || http_trip_contains(trip, "\"error\"")) {
        return http_trip_unexpected(bed, trip);
    }
    buf_append(&call->found, buf_bytes(&trip->answer));
    if (call->session == ORDER_FIRST_CLIENT) {
        buf_clear(call->metadata);
        buf_append(call->metadata, http_trip_header(trip, "Quorate-Token"));
    }
    return HISTORY_OK;
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    static const char *const LEVELS[KEY_CLASSES] = {"linearizable", "causal", "quorum"};
    struct http_trip trip = {0};
    write_request(bed, call, &trip);
    buf_append_format(&trip.path, "?level=%s&wait=%d", LEVELS[call->key % KEY_CLASSES], WAIT_MS);
    if (call->session == ORDER_FIRST_CLIENT) {
        buf_append_text(&trip.headers, "Quorate-Token: ");
        buf_append(&trip.headers, buf_bytes(call->metadata));
        buf_append_text(&trip.headers, "\r\n");
    }
    const bool repeats = call->key % KEY_CLASSES == KEY_RAFT && call->value != ORDER_ABSENT &&
                         prng_chance(&bed->prng, 1, 2);
    if (repeats) {
        buf_append_format(&trip.headers, "Idempotency-Key: %" PRIu64 "-w%u\r\n",
                          bed->testnet.wall_ms + testbed_now(bed), call->value);
    }
    enum history_outcome outcome = attempt(bed, call->place, &trip, call);
    if (repeats) {
        trip.timeout_ms = WAIT_MS;
        const enum history_outcome again =
            attempt(bed, testbed_pick(bed, bed->members), &trip, call);
        outcome = outcome == HISTORY_OK || again == HISTORY_FAILED ? outcome : again;
    }
    http_trip_deinit(&trip);
    return outcome;
}

static void write_invitation(node_id place, node_id lost, struct admin_call *out_call)
{
    *out_call = (struct admin_call){.method = "POST", .path = "/v1/cluster/nodes", .adds = place};
    if (lost != NODE_NONE) {
        (void)snprintf(out_call->path, sizeof out_call->path, "/v1/cluster/nodes/%u/replace", lost);
    }
    (void)snprintf(out_call->body, sizeof out_call->body, "{\"address\":\"10.0.0.%u:%d\"}", place,
                   TESTBED_PEER_PORT);
}

static void draw_command(struct testbed *bed,
                         const struct cluster_map *map,
                         struct admin_call *out_call)
{
    const uint32_t faulty = bed->has_sole_replicas && bed->round.removed == 0
                                ? bed->round.faulty & bed->members & hosts_in_map(map)
                                : 0;
    const uint64_t choice = faulty != 0 ? 3 : prng_below(&bed->prng, 4);
    if (choice < 2) {
        out_call->method = "PATCH";
        (void)snprintf(out_call->path, sizeof out_call->path, "/v1/cluster/keyspaces/%s",
                       choice == 0 ? "default" : LEADERLESS);
        (void)snprintf(out_call->body, sizeof out_call->body, "{\"shards\":%" PRIu64 "}",
                       prng_between(&bed->prng, 1, 3));
        return;
    }
    char peer[NODE_ADDRESS_SIZE_MAX];
    const node_id named = choice == 2   ? hosts_pick_spare(bed, map, false)
                          : faulty != 0 ? testbed_pick(bed, faulty)
                                        : admin_pick_leaver(bed, map);
    if (named == NODE_NONE) {
        return;
    }
    if (choice == 2) {
        write_invitation(named, NODE_NONE, out_call);
    } else {
        testnet_address(&bed->testnet, named, peer);
        *out_call = (struct admin_call){.method = "POST", .removes = named};
        (void)snprintf(out_call->path, sizeof out_call->path, "/v1/cluster/nodes/%u/remove",
                       cluster_map_node_by_peer(map, bytes_of_text(peer))->id);
    }
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    const node_id place = testbed_pick(bed, bed->members);
    int64_t keys = http_trip_get_number(bed, place, "/v1/default", "keys");
    keys += http_trip_get_number(bed, place, "/v1/" LEADERLESS, "keys");
    const int64_t nodes = http_trip_get_number(bed, place, "/status", "nodes");
    if (keys != driver_count_keys(values) || nodes != hosts_count(bed->members)) {
        violation_report(&bed->violation, "view",
                         "host %u lists %" PRId64 " of %" PRId64 " keys, and %" PRId64
                         " of %u nodes",
                         place, keys, driver_count_keys(values), nodes, hosts_count(bed->members));
    }
}

const struct dialect_driver NATIVE_DRIVER = {
    .name = "native",
    .kind = SESSION_HTTP,
    .http = &http_native,
    .admin_headers = JSON,
    .has_delete = true,
    .has_list = true,
    .needs_majority = true,
    .deadline_ms = 2 * WAIT_MS, /* Includes the repeated request. */
    .draw_layout = draw_layout,
    .configure = configure,
    .locate = locate,
    .draw_session = draw_session,
    .send = send_call,
    .start = start,
    .draw_command = draw_command,
    .write_invitation = write_invitation,
    .check_view = check_view,
};
