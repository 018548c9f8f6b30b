/* Drives the dialect `partitioned`, which promises causal consistency, answers within a second,
 * and ceil(nodes / K) partitions. */
#include "compat/partitioned/front/partitioned.h"

#include "sim/dialect/admin.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>
#include <stdio.h>

#define FORM "Content-Type: application/x-www-form-urlencoded\r\n"

static void draw_layout(struct testbed *bed)
{
    bed->founder_count = (uint32_t)prng_between(&bed->prng, 1, 5);
    bed->layout = prng_chance(&bed->prng, 1, 2) ? 2 : (uint32_t)prng_between(&bed->prng, 1, 3);
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    options->request_timeout_ms = 1000;
    options->gives_up_lost = false;
    options->starts_over = true;
    options->partition_size = (uint8_t)bed->layout;
    if (bed->hosts[place].is_founder) {
        partitioned_describe(&options->own, bed->founder_count, (uint8_t)bed->layout);
    }
}

static enum history_outcome read_error(struct testbed *bed,
                                       const struct http_trip *trip,
                                       struct key_call *call)
{
    if (trip->status == 503) {
        return http_trip_contains(trip, "may take effect") ? HISTORY_UNKNOWN : HISTORY_FAILED;
    }
    if (trip->status == 404 && call->verb != ORDER_PUT &&
        http_trip_contains(trip, "key does not exist")) {
        call->found_nothing = call->verb == ORDER_DELETE;
        return call->verb == ORDER_GET ? HISTORY_OK : HISTORY_FAILED;
    }
    call->is_metadata_refused = http_trip_contains(trip, "causal_payload is not valid");
    if (trip->status == 404 &&
        (call->is_metadata_refused || http_trip_contains(trip, "node is not in the view"))) {
        return HISTORY_FAILED;
    }
    return http_trip_unexpected(bed, trip);
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    struct http_trip trip = {.method = driver_method(call->verb)};
    const bool is_put = call->verb == ORDER_PUT;
    struct buf *fields = is_put ? &trip.body : &trip.path;
    buf_append_text(&trip.path, is_put ? "/kvs" : "/kvs?");
    if (is_put) {
        buf_append_text(&trip.headers, FORM);
        buf_append_format(fields, "value=w%u&", call->value);
    }
    buf_append_format(fields, "key=k%u&causal_payload=", call->key);
    if (call->session != ORDER_NO_SESSION) {
        buf_append(fields, buf_bytes(call->metadata));
    }
    const int status = http_trip_send(bed, call->place, &trip);
    const bool is_done = status == 200 || (status == 201 && is_put);
    call->found_value = is_put && status == 200;
    call->found_nothing = is_put && status == 201;
    if (is_done && call->session != ORDER_NO_SESSION) {
        http_trip_take_string(bed, &trip, "causal_payload", call->metadata);
    }
    if (is_done && call->verb == ORDER_GET) {
        http_trip_take_string(bed, &trip, "value", &call->found);
    }
    const enum history_outcome outcome = is_done ? HISTORY_OK : read_error(bed, &trip, call);
    http_trip_deinit(&trip);
    return outcome;
}

static void write_update(node_id named, bool adds, struct admin_call *out_call)
{
    *out_call = (struct admin_call){.method = named != NODE_NONE ? "PUT" : NULL,
                                    .path = "/kvs/view_update",
                                    .adds = adds ? named : NODE_NONE,
                                    .removes = adds ? NODE_NONE : named};
    (void)snprintf(out_call->body, sizeof out_call->body, "ip_port=10.0.0.%u:%d&type=%s", named,
                   TESTBED_CLIENT_PORT, adds ? "add" : "remove");
}

static void write_invitation(node_id place, node_id lost, struct admin_call *out_call)
{
    (void)lost;
    write_update(place, true, out_call);
}

static void write_removal(node_id place, struct admin_call *out_call)
{
    write_update(place, false, out_call);
}

static void draw_command(struct testbed *bed,
                         const struct cluster_map *map,
                         struct admin_call *out_call)
{
    const bool adds = map->node_count == 1 || prng_chance(&bed->prng, 2, 5);
    write_update(adds ? hosts_pick_spare(bed, map, false) : admin_pick_leaver(bed, map), adds,
                 out_call);
}

static int64_t partition_of(struct testbed *bed, node_id place)
{
    return http_trip_get_number(bed, place, "/kvs/get_partition_id", "partition_id");
}

/* An interrupted view change can leave a member without a partition. To clients it is idle. */
static bool serves(struct testbed *bed, node_id place)
{
    const struct cluster_map *map = hosts_map(bed, place);
    return map != NULL && (hosts_without_shard(map) & host_bit(place)) == 0;
}

/* Every partition has K copies if there are K nodes. */
static void check_copies(struct testbed *bed, uint32_t nodes)
{
    const struct cluster_map *map = hosts_map(bed, testbed_pick(bed, bed->members));
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (cluster_shard_is_leaderless(map, shard) && shard->replicas.count < bed->layout &&
            shard->replicas.count < nodes) {
            violation_report(&bed->violation, "copies", "shard %u has %u copies with K=%u",
                             shard->group, shard->replicas.count, bed->layout);
        }
    }
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    bool is_counted[UINT8_MAX + 1] = {false};
    uint32_t partitions = 0;
    uint32_t nodes = 0;
    int64_t keys = 0;
    int64_t listed = 0;
    for (node_id place = 1; place <= TESTBED_HOSTS; place++) {
        const int64_t id = partition_of(bed, place);
        nodes += id >= 0;
        if (id >= 0 && !is_counted[(uint8_t)id]) {
            is_counted[(uint8_t)id] = true;
            partitions++;
            char path[80];
            (void)snprintf(path, sizeof path, "/kvs/get_partition_members?partition_id=%" PRId64,
                           id);
            listed += http_trip_get_number(bed, place, path, "partition_members");
            keys += http_trip_get_number(bed, place, "/kvs/get_number_of_keys", "count");
        }
    }
    if (keys != driver_count_keys(values)) {
        violation_report(&bed->violation, "view",
                         "the partitions count %" PRId64 " of %" PRId64 " keys", keys,
                         driver_count_keys(values));
    }
    check_copies(bed, nodes);
    if (listed != nodes) {
        violation_report(&bed->violation, "view", "the partitions list %" PRId64 " of %u nodes",
                         listed, nodes);
    }
    if (partitions != (nodes + bed->layout - 1) / bed->layout) {
        violation_report(&bed->violation, "view", "%u nodes with K=%u are in %u partitions", nodes,
                         bed->layout, partitions);
    }
}

const struct dialect_driver PARTITIONED_DRIVER = {
    .name = "partitioned",
    .kind = SESSION_HTTP,
    .http = &partitioned_dialect,
    .admin_headers = FORM,
    .has_delete = true,
    .withdraws_additions = true,
    .deadline_ms = 1000,
    .draw_layout = draw_layout,
    .configure = configure,
    .sessionless_one_in = 5,
    .send = send_call,
    .draw_command = draw_command,
    .write_invitation = write_invitation,
    .write_removal = write_removal,
    .serves = serves,
    .check_view = check_view,
};
