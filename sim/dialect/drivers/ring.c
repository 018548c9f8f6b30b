/* Drives the dialect `ring` over Thrift. A QUORUM read returns no value older than an earlier
 * QUORUM put or read, and each key ends up on its three servers. */
#include "compat/ring/front/ring.h"

#include "base/err.h"
#include "compat/ring/wire/thrift.h"
#include "front/http/dialect.h"
#include "sim/dialect/driver.h"

#include <stdio.h>

/* Returns a key's number, such that the keys are spread over the four servers. */
static int32_t number_of(uint32_t key)
{
    return (int32_t)(key % RING_SERVERS * RING_STRETCH + key);
}

static void draw_layout(struct testbed *bed)
{
    bed->founder_count = RING_SERVERS;
}

static void configure(const struct testbed *bed, node_id place, struct node_options *options)
{
    (void)bed;
    (void)place;
    ring_describe(&options->own);
}

static const char *locate(uint32_t key, struct buf *stored)
{
    buf_clear(stored);
    ring_key_write(number_of(key), buf_reserve(stored, RING_KEY_SIZE));
    buf_added(stored, RING_KEY_SIZE);
    return "ring";
}

static enum order_session draw_session(struct testbed *bed, uint32_t key)
{
    (void)key;
    return prng_chance(&bed->prng, 1, 3) ? ORDER_NO_SESSION : ORDER_SHARED;
}

/* Appends the reply's value, if it has one. A failed put may still spread. */
static enum history_outcome exchange(struct testbed *bed,
                                     node_id place,
                                     const struct thrift_call *call,
                                     struct buf *out_value)
{
    struct testbed_socket *socket = sockets_open(bed, place, SESSION_RING);
    if (socket == NULL) {
        return HISTORY_FAILED;
    }
    size_t size = thrift_size_max(&call->kv, call->level);
    struct writer w = writer_of(buf_reserve(&socket->out, size), size);
    thrift_write_call(&w, call);
    buf_added(&socket->out, writer_size(&w));
    struct thrift_reply reply = {0};
    int err = Q_EAGAIN;
    while (err == Q_EAGAIN && sockets_await(bed, socket, testbed_now(bed) + SOCKET_PATIENCE_MS)) {
        err = thrift_read_reply(buf_bytes(&socket->in), call->method, &reply, &size);
    }
    const bool is_done = err == Q_OK && reply.kind == THRIFT_RESPONSE;
    if (is_done) {
        buf_append(out_value, reply.kv.value);
    } else if (err != Q_EAGAIN && !bytes_starts_with(reply.text, "Not enough replicas alive")) {
        violation_report(&bed->violation, "protocol", "host %u sends a reply of kind %d: %s", place,
                         (int)reply.kind, err_text(err));
    }
    sockets_close(socket);
    return is_done ? HISTORY_OK : HISTORY_UNKNOWN;
}

static enum history_outcome send_call(struct testbed *bed, struct key_call *call)
{
    char value[16];
    (void)snprintf(value, sizeof value, "w%u", call->value);
    const bool is_put = call->verb == ORDER_PUT;
    const struct thrift_call request = {
        .method = is_put ? THRIFT_CLIENT_PUT : THRIFT_CLIENT_GET,
        .level = bytes_of_text(call->session == ORDER_SHARED ? "QUORUM" : "ONE"),
        .kv = {.key = number_of(call->key),
               .value = bytes_of_text(value),
               .has_key = true,
               .has_value = is_put}};
    return exchange(bed, call->place, &request, &call->found);
}

static void check_view(struct testbed *bed, const uint32_t values[ROUND_KEYS])
{
    for (uint32_t key = 0; key < ROUND_KEYS; key++) {
        const uint32_t server =
            (key + (uint32_t)prng_below(&bed->prng, RING_REPLICAS)) % RING_SERVERS;
        const struct thrift_call request = {.method = THRIFT_SERVER_GET,
                                            .kv = {.key = number_of(key), .has_key = true}};
        char wanted[16];
        (void)snprintf(wanted, sizeof wanted, "w%u", values[key]);
        struct buf found = {0};
        if (exchange(bed, server + 1, &request, &found) != HISTORY_OK ||
            !bytes_equal(buf_bytes(&found), bytes_of_text(wanted))) {
            violation_report(&bed->violation, "view", "host %u does not hold %s for key %u",
                             server + 1, wanted, key);
        }
        buf_deinit(&found);
    }
}

const struct dialect_driver RING_DRIVER = {
    .name = "ring",
    .kind = SESSION_RING,
    .http = &http_native,
    .deadline_ms = 10000, /* 4 s for the cluster to form, and three request timeouts. */
    .draw_layout = draw_layout,
    .configure = configure,
    .locate = locate,
    .draw_session = draw_session,
    .send = send_call,
    .check_view = check_view,
};
