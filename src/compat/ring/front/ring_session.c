#include "compat/ring/front/ring_session.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/ring/front/ring.h"
#include "front/resp/commands/pause.h"
#include "front/stats/metrics.h"

/* How long a call waits for the cluster to form: enough for the bootstrap wait, a ballot and an
 * election. */
#define HOLD_MS 4000

struct ring_session *ring_session_new(struct session *session)
{
    struct ring_session *ring = heap_alloc(sizeof *ring);
    ring->session = session;
    return ring;
}

void ring_session_free(struct ring_session *ring)
{
    if (ring == NULL) {
        return;
    }
    if (ring->held_until_ms != 0) {
        list_remove(&ring->held_link);
    } else if (ring->is_waiting) {
        router_cancel(ring->session->front->node->router, &ring->node_request);
    }
    buf_deinit(&ring->message);
    buf_deinit(&ring->record);
    buf_deinit(&ring->keys);
    buf_deinit(&ring->output);
    heap_free(ring);
}

/* --- Requests to the node --------------------------------------------------------------------- */

void ring_submit(struct ring_session *ring,
                 void (*done)(struct node_request *request, struct bytes reply))
{
    Q_CHECK(!ring->is_waiting);
    ring->node_request.done = done;
    ring->node_request.owner = ring;
    ring->is_waiting = true;
    ring->began_us = metrics_begin(ring->session->front->metrics);
    router_submit(ring->session->front->node->router, &ring->node_request);
}

struct ring_session *ring_answered(struct node_request *request)
{
    struct ring_session *ring = request->owner;
    Q_CHECK(ring->is_waiting && request == &ring->node_request);
    ring->is_waiting = false;
    ring->session->meter.counts[USAGE_TIME_US] +=
        metrics_begin(ring->session->front->metrics) - ring->began_us;
    return ring;
}

/* Builds the stored keys of the records that the call reads, and returns their number. The common
 * record's key comes first, unless the call is about this server and this server is no replica of
 * the key. */
static size_t write_keys(const struct ring_session *ring,
                         uint8_t out[1 + RING_SERVERS][RING_OWN_KEY_SIZE],
                         struct bytes out_args[1 + RING_SERVERS])
{
    const int32_t key = ring->call.kv.key;
    const unsigned self = ring->session->front->place;
    const bool is_client = ring->call.method == THRIFT_CLIENT_GET;
    size_t count = 0;
    if (is_client || ring_has_replica(key, self)) {
        ring_key_write(key, out[0]);
        out_args[count++] = bytes_of(out[0], RING_KEY_SIZE);
    }
    for (unsigned i = 0; i < RING_SERVERS; i++) {
        if (is_client ? ring_has_replica(key, i) : i == self) {
            ring_own_key_write(key, i, out[count]);
            out_args[count] = bytes_of(out[count], RING_OWN_KEY_SIZE);
            count++;
        }
    }
    return count;
}

/* Reads the records, in the order of write_keys. Returns false if one of the items is an error. */
static bool take_records(struct ring_session *ring, struct reader *r)
{
    uint8_t keys[1 + RING_SERVERS][RING_OWN_KEY_SIZE];
    struct bytes args[1 + RING_SERVERS];
    const size_t count = write_keys(ring, keys, args);
    ring->common = bytes_of(NULL, 0);
    memset(ring->own, 0, sizeof ring->own);
    for (size_t i = 0; i < count; i++) {
        struct reply_item item = {.kind = REPLY_ERROR};
        if (!reply_read(r, &item) || item.kind == REPLY_ERROR) {
            return false;
        }
        struct bytes *record =
            args[i].size == RING_KEY_SIZE ? &ring->common : &ring->own[keys[i][RING_KEY_SIZE]];
        *record = item.kind == REPLY_BULK ? item.bytes : bytes_of(NULL, 0);
    }
    return true;
}

static void on_key(struct node_request *request, struct bytes reply)
{
    struct ring_session *ring = ring_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    const bool has_failed = !reply_read(&r, &item) || item.kind == REPLY_ERROR ||
                            (request->request.op == OP_MGET && !take_records(ring, &r));
    ring->then(ring, has_failed);
    session_wake(ring->session);
}

void ring_ask(struct ring_session *ring,
              enum op op,
              enum level strongest,
              enum level weakest,
              ring_then_fn then)
{
    const struct cluster_keyspace *keyspace = ring_keyspace(ring->session->front->node->ctx);
    if (keyspace == NULL) {
        then(ring, true);
        session_wake(ring->session);
        return;
    }
    uint8_t keys[1 + RING_SERVERS][RING_OWN_KEY_SIZE];
    struct bytes args[1 + RING_SERVERS] = {bytes_of(ring->key, ring->key_size),
                                           buf_bytes(&ring->record)};
    const size_t count = op == OP_MGET ? write_keys(ring, keys, args) : op == OP_SET ? 2 : 1;
    ring->then = then;
    ring->retry.weakest = weakest;
    ring->node_request = (struct node_request){.request = {.op = op,
                                                           .level = strongest,
                                                           .keyspace = keyspace->id,
                                                           .args = args,
                                                           .arg_count = count},
                                               .retry = &ring->retry};
    ring_submit(ring, on_key);
}

/* --- Calls and replies ------------------------------------------------------------------------ */

void ring_reply(struct ring_session *ring, const struct thrift_reply *reply)
{
    struct buf *output = &ring->output;
    const size_t size = thrift_size_max(&reply->kv, reply->text);
    struct writer w = writer_of(buf_reserve(output, size), size);
    thrift_write_reply(&w, &ring->call, reply);
    Q_CHECK(!w.failed);
    buf_added(output, writer_size(&w));
    ring->session->front->commands_processed++;
    if (ring->message.capacity > SESSION_BUF_KEEP) {
        buf_deinit(&ring->message);
        buf_deinit(&ring->record);
    }
}

bool ring_session_is_full(const struct ring_session *ring)
{
    return ring->is_closing || ring->is_waiting || ring->awaits_pause ||
           ring->session->meter.is_waiting ||
           buf_size(&ring->output) >= session_output_limit(ring->session);
}

bool ring_call_writes(const struct ring_session *ring)
{
    const enum thrift_method method = ring->call.method;
    return method == THRIFT_CLIENT_PUT || method == THRIFT_SERVER_PUT ||
           method == THRIFT_SERVER_DELETE || method == THRIFT_RESEND_HINTS;
}

/* Copies the call out of the input buffer, which may be reallocated while the node works on the
 * call. */
static void take_call(struct ring_session *ring, size_t size)
{
    struct buf *input = &ring->session->input;
    size_t consumed = 0;
    buf_clear(&ring->message);
    buf_append(&ring->message, bytes_of(buf_bytes(input).data, size));
    const int result = thrift_read_call(buf_bytes(&ring->message), &ring->call, &consumed);
    Q_CHECK(result == Q_OK && consumed == size);
    buf_trim(input, size);
}

static void serve_or_hold(struct ring_session *ring)
{
    struct front *front = ring->session->front;
    const bool is_of_client =
        ring->call.method == THRIFT_CLIENT_PUT || ring->call.method == THRIFT_CLIENT_GET;
    if (!is_of_client || ring_keyspace(front->node->ctx) != NULL) {
        ring_serve(ring);
        return;
    }
    ring->is_waiting = true;
    ring->held_until_ms = front->env->monotonic_ms(front->env->context) + HOLD_MS;
    list_append(&front->held_ring_calls, &ring->held_link);
}

uint64_t ring_held_deadline(const struct front *front)
{
    const struct list *held = &front->held_ring_calls;
    if (list_is_empty(held)) {
        return UINT64_MAX;
    }
    return ring_keyspace(front->node->ctx) != NULL
               ? 0
               : LIST_ITEM(held->next, struct ring_session, held_link)->held_until_ms;
}

void ring_held_turn(struct front *front, uint64_t now_ms)
{
    while (ring_held_deadline(front) <= now_ms) {
        struct ring_session *ring =
            LIST_ITEM(front->held_ring_calls.next, struct ring_session, held_link);
        list_remove(&ring->held_link);
        ring->held_until_ms = 0;
        ring->is_waiting = false;
        ring_serve(ring);
        session_wake(ring->session);
    }
}

void ring_session_process(struct ring_session *ring)
{
    struct buf *input = &ring->session->input;
    while (!ring_session_is_full(ring) && buf_size(input) > 0) {
        size_t size = 0;
        const int result = thrift_read_call(buf_bytes(input), &ring->call, &size);
        if (result == Q_EAGAIN) {
            break;
        }
        ring->is_closing = result != Q_OK || !usage_bind(ring->session);
        ring->awaits_pause =
            !ring->is_closing && pause_applies(ring->session->front, ring_call_writes(ring));
        if (ring->is_closing || ring->awaits_pause || !usage_admits(&ring->session->meter)) {
            break;
        }
        ring->session->meter.counts[USAGE_REQUESTS]++;
        take_call(ring, size);
        serve_or_hold(ring);
    }
    if (ring->is_closing) {
        buf_clear(input);
    }
}
