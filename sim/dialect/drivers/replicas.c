/* Drives the dialect `replicas`. Every answer reflects the key's latest write, however many nodes
 * are down. While only one is, the request is also served. */
#include "compat/replicas/front/manager/manager.h"
#include "sim/dialect/admin.h"
#include "sim/dialect/drivers/manager.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>
#include <stdio.h>

#define HEADERS                                                                                    \
    "Authorization: Bearer " REPLICAS_TOKEN_DEFAULT "\r\nContent-Type: application/json\r\n"

static void draw_layout(struct testbed *bed)
{
    bed->founder_count =
        prng_chance(&bed->prng, 2, 3) ? 3 : (uint32_t)prng_between(&bed->prng, 2, 5);
    /* The cost of a run grows with its shards, so most runs have fewer than the default. */
    bed->layout = prng_chance(&bed->prng, 1, 4) ? 0 : (uint32_t)prng_between(&bed->prng, 3, 7);
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    options->request_timeout_ms = 1000;
    options->rebuilds_map = true;
    options->linger_ms = 3;
    options->founding_wait_ms = 250; /* The nodes use loopback. */
    for (node_id other = 1; other <= TESTBED_HOSTS; other++) {
        if ((bed->hosts[place].contacts & host_bit(other)) != 0) {
            testnet_address(&bed->testnet, other, options->contacts[options->contact_count++]);
        }
    }
}

static const char *locate(uint32_t key, struct buf *stored)
{
    (void)key;
    (void)stored;
    return REPLICAS_KEYSPACE;
}

static enum order_session draw_session(struct testbed *bed, uint32_t key)
{
    (void)bed;
    (void)key;
    return ORDER_SHARED;
}

/* Whether a healthy host's map has the key only on hosts with an injected fault. A kill by /fail
 * does not count, because the manager must copy the keys first. */
static bool has_only_faulty_replicas(const struct testbed *bed, uint32_t key)
{
    const uint32_t healthy = hosts_in_cluster(bed) & ~bed->round.impaired;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        if ((healthy & host_bit(place)) == 0) {
            continue;
        }
        struct buf stored = {0};
        const struct cluster_shard *shard =
            losses_find_shard(bed, testnet_node(&bed->testnet, place)->ctx, key, &stored);
        buf_deinit(&stored);
        if (shard != NULL &&
            (hosts_of_members(hosts_map(bed, place), &shard->replicas) & ~bed->round.faulty) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the round's faults may keep the key from being served. */
static bool may_be_unreachable(const struct testbed *bed, uint32_t key, uint64_t began_ms)
{
    const uint32_t impaired = bed->round.is_healed ? 0 : bed->round.impaired;
    return hosts_count(impaired) > 1 || (bed->losses.holders[key] & ~impaired) == 0 ||
           (impaired != 0 && has_only_faulty_replicas(bed, key)) ||
           testbed_now(bed) >= began_ms + REPLICAS_PATIENCE_MS;
}

/* Whether one of the hosts runs a replica of the shard. An empty node at a replica's address does
 * not count. */
static bool run_replica(const struct testbed *bed,
                        uint32_t hosts,
                        const struct cluster_shard *shard)
{
    bool do_run = false;
    for (uint32_t left = hosts; left != 0 && !do_run; left &= left - 1) {
        const struct node *node = testnet_node(&bed->testnet, (node_id)__builtin_ctz(left));
        do_run = cluster_members_have(&shard->replicas, node_self(node->ctx));
    }
    return do_run;
}

/* A read also gets 404 when no replica answers. Returns false if one has run all the time,
 * whichever map the manager has used. */
static bool may_lack_replicas(const struct testbed *bed, uint32_t key, uint64_t began_ms)
{
    const uint32_t steady = manager_hosts_since(bed, began_ms);
    bool may_lack = steady == 0 || testbed_now(bed) >= began_ms + REPLICAS_PATIENCE_MS;
    for (node_id place = 1; place <= TESTBED_HOSTS && !may_lack; place++) {
        if (hosts_map(bed, place) != NULL) {
            struct buf stored = {0};
            const struct cluster_shard *shard =
                losses_find_shard(bed, testnet_node(&bed->testnet, place)->ctx, key, &stored);
            buf_deinit(&stored);
            may_lack = shard == NULL || !run_replica(bed, steady, shard);
        }
    }
    return may_lack && may_be_unreachable(bed, key, began_ms);
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    const uint64_t began_ms = testbed_now(bed);
    struct http_trip trip = {.method =
                                 call->verb == ORDER_PUT ? "POST" : driver_method(call->verb)};
    buf_append_text(&trip.headers, HEADERS);
    if (call->verb == ORDER_PUT) {
        buf_append_text(&trip.path, "/write");
        buf_append_format(&trip.body, "{\"key\":\"k%u\",\"value\":\"w%u\"}", call->key,
                          call->value);
    } else {
        buf_append_format(&trip.path, "/%s/k%u", call->verb == ORDER_GET ? "read" : "delete",
                          call->key);
    }
    int status = http_trip_send(bed, TESTBED_MANAGER, &trip);
    call->found_value = status == 409;
    call->found_nothing = status == 200 && call->verb == ORDER_PUT;
    if (status == 409 && prng_chance(&bed->prng, 3, 4)) {
        trip.method = "PUT";
        buf_clear(&trip.path);
        buf_append_text(&trip.path, "/update");
        status = http_trip_send(bed, TESTBED_MANAGER, &trip);
    }
    enum history_outcome outcome = HISTORY_OK;
    if (status == 200 && call->verb == ORDER_GET) {
        http_trip_take_string(bed, &trip, "value", &call->found);
    } else if (status == 409 || (status == 404 && http_trip_contains(&trip, "Key not found"))) {
        const bool is_absent =
            call->verb == ORDER_GET && !may_lack_replicas(bed, call->key, began_ms);
        call->found_nothing = status == 404 && call->verb != ORDER_GET;
        outcome = is_absent ? HISTORY_OK : HISTORY_FAILED;
    } else if (status == 503) {
        if (http_trip_contains(&trip, "newest write") &&
            !may_be_unreachable(bed, call->key, began_ms)) {
            violation_report(&bed->violation, "available",
                             "no replica of key %u counts as up to date, with one node down",
                             call->key);
        }
        outcome =
            http_trip_contains(&trip, "may still take effect") ? HISTORY_UNKNOWN : HISTORY_FAILED;
    } else if (status != 200) {
        outcome = http_trip_unexpected(bed, &trip);
    }
    http_trip_deinit(&trip);
    return outcome;
}

/* Sends /fail or /recover for each of the hosts, and waits at most `timeout_ms` for each answer.
 * The manager goes on after that. */
static void send_to_each(struct testbed *bed, const char *verb, uint32_t hosts, uint32_t timeout_ms)
{
    for (uint32_t left = hosts; left != 0; left &= left - 1) {
        struct http_trip trip = {.method = "POST", .timeout_ms = timeout_ms};
        buf_append_text(&trip.headers, HEADERS);
        buf_append_format(&trip.path, "/%s/%d", verb, __builtin_ctz(left) - 1);
        testbed_trace(bed, "operator: %s host %d", verb, __builtin_ctz(left));
        (void)http_trip_send(bed, TESTBED_MANAGER, &trip); /* Any outcome is allowed. */
        http_trip_deinit(&trip);
    }
}

/* One host takes writes alone, and is then down while the others serve: the operator fails it, or
 * the manager restarts and cannot start it. */
static void run_relay(struct testbed *bed, void *argument)
{
    (void)argument;
    const uint32_t last = host_bit(testbed_pick(bed, bed->members));
    const uint32_t others = bed->members & ~last;
    const bool restarts = prng_chance(&bed->prng, 1, 3);
    send_to_each(bed, "fail", others, 0);
    testbed_sleep(bed, prng_below(&bed->prng, 2000));
    if (restarts) {
        manager_restart(bed, last);
    } else {
        send_to_each(bed, "fail", last, 0);
        send_to_each(bed, "recover", others, 500);
    }
    testbed_sleep(bed, prng_below(&bed->prng, 3000));
    manager_unblock(bed);
    bed->round.disturbances--;
}

static void draw_command(struct testbed *bed,
                         const struct cluster_map *map,
                         struct admin_call *out_call)
{
    (void)map;
    if (!bed->round.has_commands && prng_chance(&bed->prng, 1, 3)) {
        bed->round.disturbances++;
        testbed_spawn(bed, run_relay, NULL);
    }
    const node_id down = testbed_pick(bed, bed->members & ~hosts_in_cluster(bed));
    *out_call = (struct admin_call){.method = "POST", .path = "/set_replication_strategy"};
    if (down != NODE_NONE && prng_chance(&bed->prng, 1, 2)) {
        (void)snprintf(out_call->path, sizeof out_call->path, "/recover/%u", down - 1);
    } else if (prng_chance(&bed->prng, 1, 2)) {
        (void)snprintf(out_call->path, sizeof out_call->path, "/fail/%u",
                       testbed_pick(bed, bed->members) - 1);
    } else {
        const char *strategy = prng_chance(&bed->prng, 1, 4) ? "full" : "consistent";
        (void)snprintf(out_call->body, sizeof out_call->body,
                       "{\"strategy\":\"%s\",\"replication_factor\":%" PRIu64 "}", strategy,
                       prng_between(&bed->prng, 1, 3));
    }
}

/* Recovers all impaired nodes. One recovery may need the others, so all are begun before any is
 * awaited. */
static void recover_all(struct testbed *bed)
{
    const uint32_t impaired = bed->round.impaired;
    send_to_each(bed, "recover", impaired, 100);
    for (uint32_t left = impaired; left != 0; left &= left - 1) {
        struct admin_call call = {.method = "POST"};
        (void)snprintf(call.path, sizeof call.path, "/recover/%d", __builtin_ctz(left) - 1);
        admin_finish(bed, &call);
    }
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    (void)values;
    struct http_trip trip = {.method = "GET"};
    buf_append_text(&trip.headers, HEADERS);
    buf_append_text(&trip.path, "/nodes");
    if (http_trip_send(bed, TESTBED_MANAGER, &trip) != 200 || http_trip_contains(&trip, "dead") ||
        hosts_count(bed->members) != bed->founder_count) {
        violation_report(&bed->violation, "view", "not all nodes are alive after their recovery");
    }
    http_trip_deinit(&trip);
}

const struct dialect_driver REPLICAS_DRIVER = {
    .name = "replicas",
    .kind = SESSION_HTTP,
    .http = &http_native,
    .admin_headers = HEADERS,
    .has_delete = true,
    .deadline_ms = SOCKET_PATIENCE_MS, /* The dialect promises no deadline. */
    .draw_layout = draw_layout,
    .configure = configure,
    .locate = locate,
    .draw_session = draw_session,
    .send = send_call,
    .start = manager_start,
    .stop = manager_stop,
    .draw_command = draw_command,
    .repair = recover_all,
    .check_view = check_view,
};
