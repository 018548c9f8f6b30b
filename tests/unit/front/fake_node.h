/* A node that only keeps what it is given: tests decide when, in which order and how it answers.
 *
 * Defines the node functions the front calls; the linker then has no reason to pull the real
 * node.c out of its library. Include it in exactly one file of an executable.
 */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_NODE_H
#define Q_TESTS_UNIT_FRONT_FAKE_NODE_H

#include "base/err.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "front/session/session.h"
#include "harness/fake_parts.h"
#include "harness/test.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/health/local_status.h"
#include "node/links/broadcast.h"
#include "node/router/blocking/unblock.h"
#include "node/router/map/map_change.h"

#include <string.h>

#define FAKE_REQUESTS_MAX 4096

struct fake_request {
    struct node_request *request; /* NULL once answered or cancelled. */
    struct request copy;          /* Arguments and id were copied out of the borrowed ones. */
    struct bytes args[16];
};

struct fake_node {
    struct node parts;
    struct fake_request requests[FAKE_REQUESTS_MAX];
    size_t submitted;
    size_t cancelled;
    bool answers_at_once;            /* OK, from within router_submit, ... */
    const struct buf *reply_at_once; /* ... or this; NULL = none. */
    struct node_status status;
    struct cluster_keyspace keyspaces[8]; /* The first is `default`. */
    size_t keyspace_count;
    struct node_shard_view views[8];
    size_t view_count;
    keyspace_id view_keyspace; /* Others have no view; KEYSPACE_NONE = all have these. */
    struct client_address addresses[NODES_MAX + 1][LISTENERS_MAX]; /* By id. */
    size_t address_count[NODES_MAX + 1];
    /* NULL until a test gives it one; freed with the bench. */
    struct cluster_map *map;
    node_id leaders[16]; /* By group. */
    struct node_group_status groups[16];
    size_t group_count;
    uint64_t lags[16][NODES_MAX + 1]; /* By place of the group, and id. */
    size_t asked_silent;
    const char *not_ready; /* Why; NULL = it is ready. */
    /* The last change asked for: NULL once answered or cancelled. */
    struct map_change *change;
    struct buf command; /* Encoded. */
    size_t changes_asked;
    size_t changes_cancelled;
    struct node_invitation *invitation; /* As `change`. */
    struct backup_opening *cut_opening; /* Likewise, ... */
    struct backup_page *cut_page;       /* ... and this. */
    char invited[NODE_ADDRESS_SIZE_MAX];
    broadcast_receiver_fn receive;
    void *receiver;
    bool has_slow_peer;          /* A broadcast ends only by fake_end_broadcast. */
    struct broadcast *broadcast; /* That waits for it. */
};

#include "unit/front/fake_assembly.h"
#include "unit/front/fake_broadcast.h"
#include "unit/front/fake_changes.h"
#include "unit/front/fake_checkpoint.h"
#include "unit/front/fake_copies.h"
#include "unit/front/fake_cuts.h"
#include "unit/front/fake_groups.h"
#include "unit/front/fake_keyspaces.h"
#include "unit/front/fake_scan_snapshot.h"

static inline struct bytes fake_copy(struct bytes bytes)
{
    uint8_t *copy = heap_alloc_raw(bytes.size + 1);
    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return bytes_of(copy, bytes.size);
}

static inline void fake_release(struct fake_node *node)
{
    for (size_t i = 0; i < node->submitted; i++) {
        for (size_t j = 0; j < 16; j++) {
            heap_free((void *)(uintptr_t)node->requests[i].args[j].data);
        }
        heap_free((void *)(uintptr_t)node->requests[i].copy.request_id.data);
    }
    buf_deinit(&node->command);
    heap_free(node->map);
}

/* Answers request number `index`, counted from 0 in the order of submission. */
static inline void fake_answer(struct fake_node *node, size_t index, const struct buf *reply)
{
    REQUIRE(index < node->submitted && node->requests[index].request != NULL);
    struct node_request *request = node->requests[index].request;
    node->requests[index].request = NULL;
    if (request != NULL) {
        request_answer(request, reply_error_code(buf_bytes(reply)), buf_bytes(reply));
    }
}

static inline void fake_answer_text(struct fake_node *node, size_t index, const char *text)
{
    struct buf reply = {0};
    reply_bulk(&reply, bytes_of_text(text));
    fake_answer(node, index, &reply);
    buf_deinit(&reply);
}

static inline void fake_answer_status(struct fake_node *node, size_t index, const char *text)
{
    struct buf reply = {0};
    reply_status(&reply, text);
    fake_answer(node, index, &reply);
    buf_deinit(&reply);
}

void router_submit(struct router *router, struct node_request *request)
{
    struct fake_node *node = fake_of(router);
    REQUIRE(node->submitted < FAKE_REQUESTS_MAX);
    struct fake_request *fake = &node->requests[node->submitted++];
    fake->request = request;
    fake->copy = request->request;
    fake->copy.request_id = fake_copy(request->request.request_id);
    for (size_t i = 0; i < request->request.arg_count && i < 16; i++) {
        fake->args[i] = fake_copy(request->request.args[i]);
    }
    fake->copy.args = fake->args;
    if (node->answers_at_once) {
        fake_answer_status(node, node->submitted - 1, "OK");
    } else if (node->reply_at_once != NULL) {
        fake_answer(node, node->submitted - 1, node->reply_at_once);
    }
}

bool router_unblock(struct router *router, struct node_request *request, struct bytes reply)
{
    struct fake_node *node = fake_of(router);
    router_cancel(node->parts.router, request);
    request_answer(request, reply_error_code(reply), reply);
    return true;
}

void router_cancel(struct router *router, struct node_request *request)
{
    struct fake_node *node = fake_of(router);
    for (size_t i = 0; i < node->submitted; i++) {
        if (node->requests[i].request == request) {
            node->requests[i].request = NULL;
            node->cancelled++;
            return;
        }
    }
    REQUIRE(false);
}

void node_status(const struct node *node, struct node_status *out_status)
{
    const struct fake_node *fake = fake_of(node);
    *out_status = fake->status;
}

void node_clock_status(const struct node *node, struct node_clock_status *out_status)
{
    *out_status = fake_of(node)->status.clock;
}

node_id node_self(const struct node_context *ctx)
{
    const struct fake_node *node = fake_of(ctx);
    return node->status.self;
}

size_t node_client_addresses(const struct control *control, node_id id, struct client_address *out)
{
    const struct fake_node *node = fake_of(control);
    memcpy(out, node->addresses[id], node->address_count[id] * sizeof *out);
    return node->address_count[id];
}

static inline uint64_t fake_monotonic_ms(void *context)
{
    (void)context;
    return 5000;
}

static inline uint64_t fake_wall_ms(void *context)
{
    (void)context;
    return 1700000000123;
}

/* A front with one session on a fake node. */
struct bench {
    struct fake_node node;
    struct env env;
    struct front front;
    struct session *session;
    size_t wakes;
};

static inline void bench_wake(void *context, struct session *session)
{
    struct bench *bench = context;
    REQUIRE(session != NULL);
    bench->wakes++;
}

static inline struct session *bench_session(struct bench *bench, enum session_kind kind)
{
    return session_new(&bench->front, kind, "127.0.0.1:5000", bench_wake, bench);
}

static inline struct bench *bench_new(enum session_kind kind)
{
    struct bench *bench = heap_alloc(sizeof *bench);
    bench->env.monotonic_ms = fake_monotonic_ms;
    bench->env.wall_ms = fake_wall_ms;
    bench->front.node = fake_parts_init(&bench->node.parts);
    front_init(&bench->front);
    bench->front.env = &bench->env;
    bench->front.listeners[0] = (struct front_listener){.name = LISTENER_DEFAULT, .port = 7480};
    bench->front.listener_count = 1;
    (void)fake_keyspace(&bench->node, 0, "default");
    bench->front.value_size_max = VALUE_SIZE_DEFAULT;
    bench->front.data_directory = "/data";
    memset(bench->front.run_id, 'a', 40);
    bench->session = bench_session(bench, kind);
    return bench;
}

static inline void bench_free(struct bench *bench)
{
    session_free(bench->session);
    REQUIRE(bench->front.session_count == 0);
    fake_release(&bench->node);
    heap_free(bench);
}

static inline void bench_send_bytes(struct bench *bench, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(session_input_reserve(bench->session, size), data, size);
    }
    session_input_added(bench->session, size);
}

static inline void bench_send(struct bench *bench, const char *text)
{
    bench_send_bytes(bench, text, strlen(text));
}

/* Compares everything written so far with `text`, and takes it. */
static inline bool bench_got(struct bench *bench, const char *text)
{
    struct buf *output = session_output(bench->session);
    const struct bytes got = buf_bytes(output);
    const bool same = bytes_equal(got, bytes_of_text(text));
    if (!same) {
        print_message("got: %.*s\n", (int)got.size, (const char *)got.data);
    }
    buf_clear(output);
    return same;
}

/* Sends a command and compares its reply. */
static inline bool bench_says(struct bench *bench, const char *command, const char *reply)
{
    bench_send(bench, command);
    return bench_got(bench, reply);
}

#endif
