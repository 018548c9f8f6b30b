/* `quorate bench` in the Thrift protocol of the dialect ring.
 *
 * usage: ring_load --level ONE|QUORUM [flags of quorate bench]
 *
 * A key is the number in the generator's key. A missing key is an error, as in the dialect.
 */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/socket.h"
#include "cli/load/protocol.h"
#include "compat/ring/wire/thrift.h"
#include "server/commands/commands.h"

#include <unistd.h>

#define KEY_DIGITS 10

struct sent_call {
    enum thrift_method method;
    uint64_t due_us;
};

struct session {
    struct bytes level;
    struct buf sent; /* A queue of struct sent_call. */
};

static int32_t number_of(const struct load_request *request)
{
    int32_t number = 0;
    for (size_t i = LOAD_KEY_SIZE - KEY_DIGITS; i < LOAD_KEY_SIZE; i++) {
        number = 10 * number + (request->key[i] - '0');
    }
    return number;
}

static void append(struct load_link *link, const struct load_request *request)
{
    struct session *session = link->state;
    const struct thrift_call call = {
        .method = request->is_read ? THRIFT_CLIENT_GET : THRIFT_CLIENT_PUT,
        .name = bytes_of_text(request->is_read ? "clientGet" : "clientPut"),
        .level = session->level,
        .kv = {.key = number_of(request),
               .has_key = true,
               .value = request->value,
               .has_value = !request->is_read}};
    const size_t size = thrift_size_max(&call.kv, call.level);
    struct writer w = writer_of(buf_reserve(&link->out, size), size);
    thrift_write_call(&w, &call);
    buf_added(&link->out, writer_size(&w));
    const struct sent_call sent = {call.method, request->due_us};
    buf_append(&session->sent, bytes_of(&sent, sizeof sent));
}

static int take(struct load_link *link, struct load_reply *out_reply)
{
    struct session *session = link->state;
    if (buf_size(&session->sent) == 0) {
        return buf_size(&link->in) == 0 ? Q_EAGAIN : Q_EPROTO;
    }
    struct sent_call sent;
    memcpy(&sent, buf_bytes(&session->sent).data, sizeof sent);
    struct thrift_reply reply;
    size_t size = 0;
    const int err = thrift_read_reply(buf_bytes(&link->in), sent.method, &reply, &size);
    if (err != Q_OK) {
        return err;
    }
    const bool is_done =
        reply.kind == THRIFT_RESPONSE && bytes_equal(reply.text, bytes_of_text("SUCCESS"));
    *out_reply = (struct load_reply){
        .outcome = is_done ? LOAD_DONE : LOAD_ERROR, .error = reply.text, .due_us = sent.due_us};
    buf_trim(&session->sent, sizeof sent);
    buf_trim(&link->in, size);
    return Q_OK;
}

static bool open_link(struct load_link *link,
                      const struct load_plan *plan,
                      char error[LOAD_ERROR_SIZE])
{
    if (plan->key_count > INT32_MAX) {
        (void)snprintf(error, LOAD_ERROR_SIZE, "the keys of ring have 31 bits; lower --keys");
        return false;
    }
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)plan->timeout_ms;
    if (socket_dial(link->address, NULL, until_ms, &link->transport, error, LOAD_ERROR_SIZE) !=
        Q_OK) {
        return false;
    }
    struct session *session = heap_alloc(sizeof *session);
    session->level = bytes_of_text(plan->level);
    link->state = session;
    return true;
}

static void free_state(void *state)
{
    struct session *session = state;
    buf_deinit(&session->sent);
    heap_free(session);
}

int main(int argc, char **argv)
{
    static const struct load_protocol ring = {
        .open = open_link, .free_state = free_state, .append = append, .take = take};
    return bench_load_main(&ring, argc - 1, argv + 1, environ);
}
