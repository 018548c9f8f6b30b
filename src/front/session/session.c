#include "front/session/session.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "compat/ring/front/ring_session.h"
#include "front/acl/directory.h"
#include "front/acl/resp_access.h"
#include "front/http/long_poll.h"
#include "front/http/session.h"
#include "front/pubsub/inbox.h"
#include "front/resp/dispatch.h"
#include "front/resp/observe.h"
#include "front/resp/reply_queue.h"
#include "front/resp/scripts/script_caches.h"
#include "front/resp/session.h"
#include "front/session/failed_writes.h"
#include "front/tracking/tracking.h"
#include "node/context/causal.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

/* The largest spare input buffer that is kept: room for two reads. A larger one is freed. */
#define SPARE_INPUT_MAX ((size_t)128 * 1024)

const char *moved_rule_text(enum moved_rule rule)
{
    switch (rule) {
    case MOVED_AUTO: return "auto";
    case MOVED_ALWAYS: return "always";
    case MOVED_NEVER: return "never";
    }
    return "";
}

const char *listener_mode_text(enum listener_mode mode)
{
    switch (mode) {
    case LISTENER_CLUSTER: return "cluster";
    case LISTENER_STANDALONE: return "standalone";
    case LISTENER_SENTINEL: return "sentinel";
    case LISTENER_REDIS_CLUSTER: return "redis-cluster";
    }
    return "";
}

void front_init(struct front *front)
{
    list_init(&front->sessions);
    list_init(&front->reserved);
    list_init(&front->held_ring_calls);
    list_init(&front->feed_hubs);
    list_init(&front->function_changes);
    list_init(&front->config_changes);
    list_init(&front->monitors);
    list_init(&front->drops.closing);
    list_init(&front->pause.commands);
    fair_share_init(&front->share);
    front->next_session_id = 1;
}

static void join_front(struct session *session, struct front *front)
{
    if (front->listener_count == 0) {
        front->listener_count = 1;
        (void)snprintf(front->listeners[0].name, sizeof front->listeners[0].name, "%s",
                       LISTENER_DEFAULT);
    }
    session->front = front;
    session->listener = &front->listeners[0];
    session->id = front->next_session_id++;
    front->session_count++;
    list_append(&front->sessions, &session->link);
}

struct session *session_new(struct front *front,
                            enum session_kind kind,
                            const char *peer,
                            void (*wake)(void *context, struct session *session),
                            void *context)
{
    Q_CHECK(front->env != NULL && (front->node != NULL || kind == SESSION_HTTP));
    struct session *session = heap_alloc(sizeof *session);
    join_front(session, front);
    session->kind = kind;
    list_init(&session->long_polls);
    session->started_at_ms = front->env->monotonic_ms(front->env->context);
    session->heard_at_ms = session->started_at_ms;
    session->fd = -1;
    (void)snprintf(session->peer, sizeof session->peer, "%s", peer);
    session->wake = wake;
    session->context = context;
    switch (kind) {
    case SESSION_RESP: session->resp = resp_session_new(session); break;
    case SESSION_HTTP:
        session->listener = &front->http_listener;
        session->http = http_session_new(session);
        break;
    case SESSION_RING: session->ring = ring_session_new(session); break;
    }
    session->output = session_output(session);
    return session;
}

void session_set_listener(struct session *session, struct front_listener *listener)
{
    session->listener = listener;
    session->pipeline.orders_by_shard = listener->mode == LISTENER_REDIS_CLUSTER;
}

void session_set_socket(struct session *session, const char *local, int fd)
{
    (void)snprintf(session->local, sizeof session->local, "%s", local);
    session->fd = fd;
}

void session_set_dialect(struct session *session, const struct http_dialect *dialect)
{
    Q_CHECK(session->kind == SESSION_HTTP);
    session->http->dialect = dialect;
}

void session_free(struct session *session)
{
    if (session == NULL) {
        return;
    }
    login_cancel(session);
    usage_unbind(session);
    if (session->meter.is_reserved) {
        list_remove(&session->meter.reserved_link);
        session->front->reserved_count--;
    }
    resp_session_free(session->resp);
    http_session_free(session->http);
    ring_session_free(session->ring);
    pipeline_deinit(&session->pipeline);
    buf_deinit(&session->input);
    heap_free(session->login.certificate);
    list_remove(&session->link);
    Q_CHECK(session->front->session_count > 0);
    session->front->session_count--;
    if (session->front->session_count == 0) {
        buf_deinit(&session->front->spare_input);
        script_caches_release(session->front);
        tracking_free(session->front);
        inbox_free(session->front);
    }
    heap_free(session);
}

/* Borrows the shared input buffer. Idle sessions have no buffer, because ten thousand of them would
 * need 64 KiB each. */
static void borrow_input(struct session *session)
{
    if (session->input.data == NULL) {
        session->input = buf_take_spare(&session->front->spare_input);
    }
}

static void give_input_back(struct session *session)
{
    struct buf rest = {0};
    const size_t size = buf_size(&session->input);
    if (size > 0) {
        const bool is_short = session_output_limit(session) < SESSION_OUTPUT_MAX;
        if (!is_short || size > session->input.capacity / 4) {
            return;
        }
        /* Move the input that is held back into a buffer of just its size. */
        buf_append(&rest, buf_bytes(&session->input));
        if (session->kind == SESSION_RESP) {
            resp_session_input_moved(session->resp, buf_bytes(&session->input).data, rest.data);
        }
    }
    buf_leave_spare(&session->input, &session->front->spare_input, SPARE_INPUT_MAX);
    session->input = rest;
}

uint8_t *session_input_reserve(struct session *session, size_t size)
{
    borrow_input(session);
    const uint8_t *before = buf_bytes(&session->input).data;
    uint8_t *room = buf_reserve(&session->input, size);
    if (session->kind == SESSION_RESP) {
        resp_session_input_moved(session->resp, before, buf_bytes(&session->input).data);
    }
    return room;
}

static void process(struct session *session)
{
    switch (session->kind) {
    case SESSION_RESP: resp_session_process(session->resp); break;
    case SESSION_HTTP: http_session_process(session->http); break;
    case SESSION_RING: ring_session_process(session->ring); break;
    }
    if (session->front->checks_access && session->kind == SESSION_RESP) {
        resp_access_limit_input(session->resp);
    }
    give_input_back(session);
}

void session_input_added(struct session *session, size_t size)
{
    Q_CHECK(!session->is_reading);
    session->heard_at_ms = front_now_ms(session->front);
    if (session->write_error != ERROR_NONE) {
        failed_writes_note_input(session, size);
    }
    buf_added(&session->input, size);
    session->meter.counts[USAGE_INPUT_BYTES] += size;
    session->is_reading = true;
    process(session);
    session->is_reading = false;
}

size_t session_input_size(const struct session *session)
{
    return buf_size(&session->input);
}

void session_output_sent(struct session *session, size_t size)
{
    session->meter.counts[USAGE_OUTPUT_BYTES] += size;
}

size_t session_memory(const struct session *session)
{
    const size_t buffers = session->input.capacity + session->output->capacity;
    switch (session->kind) {
    case SESSION_RESP: return buffers + resp_session_memory(session->resp);
    case SESSION_HTTP: return buffers + http_session_memory(session->http);
    case SESSION_RING: return buffers;
    }
    return buffers;
}

size_t session_output_limit(const struct session *session)
{
    const struct budget *memory = session->front->share.memory;
    const size_t allowed = memory != NULL ? budget_allowance(memory) : SESSION_OUTPUT_MAX;
    const size_t most = session_is_anonymous(session) ? ANONYMOUS_OUTPUT_MAX : SESSION_OUTPUT_MAX;
    return allowed < most ? allowed : most;
}

void session_refuse_input(struct session *session, struct bytes error)
{
    Q_CHECK(session->kind == SESSION_RESP);
    dispatch_refuse_input(session->resp, error);
}

struct buf *session_output(struct session *session)
{
    if (session->kind == SESSION_RESP) {
        return reply_queue_output(session->resp);
    }
    return session->kind == SESSION_HTTP ? &session->http->output : &session->ring->output;
}

Q_FLATTEN bool session_is_full(const struct session *session)
{
    const size_t output_limit = session_output_limit(session);
    if (buf_size(session->output) >= output_limit) {
        return true;
    }
    switch (session->kind) {
    case SESSION_RESP: return resp_session_is_full(session->resp, output_limit);
    case SESSION_HTTP: return http_session_is_full(session->http);
    case SESSION_RING: return ring_session_is_full(session->ring);
    }
    return false;
}

void session_resume(struct session *session)
{
    if (buf_size(session->output) == 0 && session->output->capacity > SESSION_OUTPUT_MAX) {
        buf_deinit(session_output(session));
    }
    const size_t before = buf_size(session->output);
    process(session);
    if (buf_size(session->output) != before || session_wants_close(session)) {
        session_wake(session);
    }
}

bool session_wants_close(const struct session *session)
{
    if (session->is_killed || (session->pipeline.is_stuck && !session_is_busy(session))) {
        return true;
    }
    switch (session->kind) {
    case SESSION_RESP: return resp_session_wants_close(session->resp);
    case SESSION_HTTP: return http_session_wants_close(session->http);
    case SESSION_RING: return session->ring->is_closing;
    }
    return false;
}

bool session_is_busy(const struct session *session)
{
    if (session->login.is_waiting || session->meter.is_waiting) {
        return true;
    }
    switch (session->kind) {
    case SESSION_RESP:
        return session->resp->slot_count > 0 || session->resp->is_paused ||
               (session->has_ended && session->resp->is_held) ||
               (!session->is_finishing &&
                (subscriptions_are_there(session->resp) || monitor_is_on(session->resp)));
    case SESSION_HTTP: return session->http->is_waiting || session->http->held.data != NULL;
    case SESSION_RING: return session->ring->is_waiting || session->ring->awaits_pause;
    }
    return false;
}

bool session_is_output_early(const struct session *session)
{
    return session->kind == SESSION_RESP && reply_queue_only_awaits_exec(session->resp);
}

bool session_is_mid_command(const struct session *session)
{
    const bool is_blocked = session->kind == SESSION_RESP && session->resp->blocking.slot != NULL;
    return buf_size(&session->input) > 0 && !is_blocked && !session_is_full(session) &&
           !session_wants_close(session);
}

void session_probe(struct session *session)
{
    if (session->kind == SESSION_RESP) {
        session->has_ended = true;
        session_finish(session);
    } else if (session->kind != SESSION_HTTP || !http_session_probe(session->http)) {
        long_polls_end(session);
    }
}

void session_note_gone(struct session *session)
{
    session->is_gone = true;
}

void session_finish(struct session *session)
{
    session->is_finishing = true;
    if (session->kind == SESSION_RESP) {
        resp_blocking_stop_waiting(session->resp);
    }
    if (session->kind == SESSION_HTTP && buf_size(&session->input) == 0) {
        session->http->is_last = true;
    }
    long_polls_end(session);
}

void session_set_overflow(struct session *session)
{
    Q_CHECK(session->kind == SESSION_HTTP);
    session->http->is_overflow = true;
}

void session_set_reserved(struct session *session)
{
    Q_CHECK(session->kind == SESSION_RESP && !session->meter.is_reserved);
    session->meter.is_reserved = true;
    list_append(&session->front->reserved, &session->meter.reserved_link);
    session->front->reserved_count++;
}

bool session_is_anonymous(const struct session *session)
{
    const struct front *front = session->front;
    return front->checks_access && front->directory->initial != NULL &&
           session->kind != SESSION_RING && session_user(session) == NULL;
}

bool session_is_reserved(const struct session *session)
{
    return session->meter.is_reserved;
}

bool session_is_polling(const struct session *session)
{
    return !list_is_empty(&session->long_polls);
}

uint64_t session_cluster(const struct session *session)
{
    const struct cluster_map *map = node_map(session->front->node->ctx);
    return map != NULL ? map->cluster_id : 0;
}

void session_print_token(const struct session *session,
                         const struct token *token,
                         char out[CAUSAL_TEXT_MAX])
{
    const bool is_lasting = node_has_version(session->front->node->ctx, CLUSTER_VERSION_8);
    causal_print(session_cluster(session) & (is_lasting ? CAUSAL_LINEAGE_BITS : UINT64_MAX), token,
                 out);
}

bool session_take_token(const struct session *session, struct bytes text, struct token *token)
{
    const uint64_t former = node_former_cluster(session->front->node->control);
    return causal_take(session_cluster(session), text, token) ||
           (former != 0 && causal_take(former, text, token));
}

struct session *session_next(const struct front *front, const struct session *session)
{
    struct list *link = session != NULL ? session->link.next : front->sessions.next;
    return link != &front->sessions ? LIST_ITEM(link, struct session, link) : NULL;
}

void session_wake(struct session *session)
{
    if (!session->is_reading && session->wake != NULL) {
        session->wake(session->context, session);
    }
}

void session_wake_waiter(struct fair_place *place)
{
    session_wake(place->session);
}
