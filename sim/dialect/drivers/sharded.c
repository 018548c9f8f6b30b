/* Drives the dialect `sharded`, which promises causal consistency across shards. */
#include "compat/sharded/front/sharded.h"

#include "sim/dialect/admin.h"
#include "sim/dialect/hosts.h"

#include <inttypes.h>
#include <stdio.h>

static void draw_layout(struct testbed *bed)
{
    static const uint32_t LAYOUTS[][2] = {{2, 1}, {3, 1}, {4, 1}, {4, 2},
                                          {4, 2}, {4, 2}, {5, 2}, {6, 3}};
    const uint32_t *layout = LAYOUTS[prng_below(&bed->prng, sizeof LAYOUTS / sizeof LAYOUTS[0])];
    bed->founder_count = layout[0];
    bed->layout = layout[1];
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    const struct testbed_host *host = &bed->hosts[place];
    options->starts_over = true;
    sharded_describe(hosts_count(host->listed | host_bit(place)),
                     host->is_founder ? bed->layout : 1, &options->own);
}

static enum history_outcome read_answer(struct testbed *bed,
                                        const struct http_trip *trip,
                                        struct key_call *call)
{
    if (trip->status == 200 || (trip->status == 201 && call->verb == ORDER_PUT)) {
        if (call->session != ORDER_NO_SESSION) {
            http_trip_take_string(bed, trip, "causal-metadata", call->metadata);
        }
        if (call->verb == ORDER_GET) {
            http_trip_take_string(bed, trip, "value", &call->found);
        }
        return HISTORY_OK;
    }
    if (trip->status == 404 && call->verb != ORDER_PUT) {
        return call->verb == ORDER_GET ? HISTORY_OK : HISTORY_FAILED;
    }
    if (trip->status == 503) {
        return http_trip_contains(trip, "Cannot forward request") ? HISTORY_UNKNOWN
                                                                  : HISTORY_FAILED;
    }
    call->is_metadata_refused = trip->status == 400 && http_trip_contains(trip, "Causal metadata");
    return call->is_metadata_refused ? HISTORY_FAILED : http_trip_unexpected(bed, trip);
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    struct http_trip trip = {.method = driver_method(call->verb)};
    const struct bytes metadata = buf_bytes(call->metadata);
    buf_append_format(&trip.path, "/kvs/k%u", call->key);
    if (call->session != ORDER_NO_SESSION && metadata.size > 0) {
        buf_append_format(&trip.body, "{\"causal-metadata\":\"%.*s\"", (int)metadata.size,
                          (const char *)metadata.data);
    } else {
        buf_append_text(&trip.body, "{\"causal-metadata\":null");
    }
    if (call->verb == ORDER_PUT) {
        buf_append_format(&trip.body, ",\"value\":\"w%u\"", call->value);
    }
    buf_append_text(&trip.body, "}");
    (void)http_trip_send(bed, call->place, &trip);
    const enum history_outcome outcome = read_answer(bed, &trip, call);
    http_trip_deinit(&trip);
    return outcome;
}

static void write_address(node_id named, struct admin_call *out_call)
{
    (void)snprintf(out_call->body, sizeof out_call->body, "{\"socket-address\":\"10.0.0.%u:%d\"}",
                   named, TESTBED_CLIENT_PORT);
}

static void write_invitation(node_id place, node_id lost, struct admin_call *out_call)
{
    (void)lost;
    *out_call = (struct admin_call){.method = "PUT", .path = "/view", .adds = place};
    write_address(place, out_call);
}

static void write_removal(node_id place, struct admin_call *out_call)
{
    *out_call = (struct admin_call){.method = "DELETE", .path = "/view", .removes = place};
    write_address(place, out_call);
}

static void write_seating(node_id place, struct admin_call *out_call)
{
    if (place == NODE_NONE) {
        *out_call = (struct admin_call){.method = "PUT",
                                        .path = "/shard/reshard",
                                        .body = "{\"shard-count\":1}",
                                        .shard_count = 1};
        return;
    }
    *out_call =
        (struct admin_call){.method = "PUT", .path = "/shard/add-member/1", .grows_shard = 1};
    write_address(place, out_call);
}

static void draw_command(struct testbed *bed,
                         const struct cluster_map *map,
                         struct admin_call *out_call)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace_by_name(map, bytes_of_text(SHARDED_KEYSPACE));
    const uint64_t choice = prng_below(&bed->prng, 10);
    node_id named = testbed_pick(bed, hosts_without_shard(map));
    *out_call = (struct admin_call){.method = "PUT", .path = "/view"};
    if (choice < 4) {
        const uint32_t most = (hosts_count(hosts_in_map(map)) + 1) / 2;
        (void)snprintf(out_call->path, sizeof out_call->path, "/shard/reshard");
        out_call->shard_count = (uint32_t)prng_between(&bed->prng, 1, most);
        (void)snprintf(out_call->body, sizeof out_call->body, "{\"shard-count\":%u}",
                       out_call->shard_count);
        return;
    }
    if (choice < 7) {
        out_call->method = "DELETE";
        named = admin_pick_leaver(bed, map);
        out_call->removes = named;
    } else if (named != NODE_NONE && keyspace != NULL) {
        out_call->grows_shard = (uint32_t)prng_between(&bed->prng, 1, keyspace->shard_count);
        (void)snprintf(out_call->path, sizeof out_call->path, "/shard/add-member/%u",
                       out_call->grows_shard);
    } else {
        named = hosts_pick_spare(bed, map, true);
        out_call->adds = named;
    }
    write_address(named, out_call);
    out_call->method = named != NODE_NONE ? out_call->method : NULL;
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    const node_id place = testbed_pick(bed, bed->members);
    int64_t keys = 0;
    for (int64_t id = http_trip_get_number(bed, place, "/shard/ids", "shard-ids"); id > 0; id--) {
        char path[48];
        (void)snprintf(path, sizeof path, "/shard/key-count/%" PRId64, id);
        keys += http_trip_get_number(bed, place, path, "shard-key-count");
    }
    if (keys != driver_count_keys(values)) {
        violation_report(&bed->violation, "view", "host %u counts %" PRId64 " of %" PRId64 " keys",
                         place, keys, driver_count_keys(values));
    }
    /* A node counts as cut off for some seconds after its links are back. One whose addition had no
     * definite answer may have joined since the cluster converged. */
    const uint64_t until_ms = testbed_now(bed) + 5000;
    while (!testbed_has_failed(bed) &&
           http_trip_get_number(bed, place, "/view", "view") !=
               hosts_count(bed->members | (bed->undecided & hosts_in_cluster(bed)))) {
        if (testbed_now(bed) >= until_ms) {
            violation_report(&bed->violation, "view",
                             "the view of host %u does not have all members", place);
        }
        testbed_sleep(bed, 250);
    }
}

const struct dialect_driver SHARDED_DRIVER = {
    .name = "sharded",
    .kind = SESSION_HTTP,
    .http = &sharded_dialect,
    .admin_headers = "Content-Type: application/json\r\n",
    .has_delete = true,
    .deadline_ms = 1000,
    .draw_layout = draw_layout,
    .configure = configure,
    .sessionless_one_in = 10,
    .send = send_call,
    .draw_command = draw_command,
    .write_invitation = write_invitation,
    .write_removal = write_removal,
    .write_seating = write_seating,
    .check_view = check_view,
};
