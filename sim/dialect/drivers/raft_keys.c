/* Drives the dialect `raft-keys`, which promises linearizable lists and an answer within 2 s. */
#include "compat/raft_keys/front/raft_keys.h"

#include "sim/dialect/driver.h"

static void draw_layout(struct testbed *bed)
{
    bed->founder_count = (uint32_t)prng_between(&bed->prng, 3, 5);
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    (void)bed;
    (void)place;
    options->checksum_every_ms = 0;
}

static const char *locate(uint32_t key, struct buf *stored)
{
    (void)key;
    (void)stored;
    return "default";
}

static enum order_session draw_session(struct testbed *bed, uint32_t key)
{
    (void)bed;
    (void)key;
    return ORDER_SHARED;
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    const bool is_read = call->verb == ORDER_GET;
    struct http_trip trip = {.method = is_read ? "GET" : "POST"};
    buf_append_format(&trip.path, "/keys/k%u", call->key);
    if (call->verb == ORDER_PUT) {
        buf_append_format(&trip.body, "{\"type\":\"PUT\",\"value\":[\"w%u\"]}", call->value);
    } else if (call->verb == ORDER_APPEND) {
        buf_append_format(&trip.body, "{\"type\":\"APPEND\",\"value\":\"w%u\"}", call->value);
    }
    const int status = http_trip_send(bed, call->place, &trip);
    enum history_outcome outcome = HISTORY_OK;
    if (is_read ? status == 200 || status == 404 : status == 204) {
        buf_append(&call->found, buf_bytes(&trip.answer));
    } else if (status == 503) {
        outcome = bytes_starts_with(buf_bytes(&trip.answer), "OUTCOMEUNKNOWN") ? HISTORY_UNKNOWN
                                                                               : HISTORY_FAILED;
    } else {
        outcome = http_trip_unexpected(bed, &trip);
    }
    http_trip_deinit(&trip);
    return outcome;
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    (void)values;
    struct http_trip trip = {.method = "GET"};
    buf_append_text(&trip.path, "/admin/status");
    uint32_t leaders = 0;
    for (node_id place = 1; place <= bed->founder_count; place++) {
        if (http_trip_send(bed, place, &trip) != 200 ||
            !http_trip_contains(&trip, "'has_quorum': True")) {
            violation_report(&bed->violation, "view", "the status of host %u shows no quorum",
                             place);
        }
        leaders += http_trip_contains(&trip, "'state': 2") ? 1 : 0;
    }
    if (leaders != 1) {
        violation_report(&bed->violation, "view", "the status pages show %u leaders", leaders);
    }
    http_trip_deinit(&trip);
}

const struct dialect_driver RAFT_KEYS_DRIVER = {
    .name = "raft-keys",
    .kind = SESSION_HTTP,
    .http = &raft_keys_dialect,
    .has_list = true,
    .needs_majority = true,
    .deadline_ms = 2000,
    .draw_layout = draw_layout,
    .configure = configure,
    .locate = locate,
    .draw_session = draw_session,
    .send = send_call,
    .check_view = check_view,
};
