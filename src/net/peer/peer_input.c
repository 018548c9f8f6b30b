#include "net/peer/peer_input.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/buf.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "net/peer/peer_link.h"
#include "wire/frame.h"

#include <stdio.h>

/* Three per peer, plus room for connections that the peer has abandoned without our noticing
 * yet. */
#define CONNECTIONS_MAX ((size_t)4 * CLUSTER_NODES_MAX)
/* Raft appends arrive in runs of megabytes, which small reads would split into hundreds of system
 * calls. */
#define READ_SIZE ((size_t)256 * 1024)

/* Refusals are logged at most this often, because a refused peer keeps redialling. */
#define LOG_EVERY_MS 5000
/* A sender that is not trusted is asked to greet at most this often. */
#define ASK_EVERY_MS 400
/* The most unread input, and unsent output, of a connection that lacks a proof. The largest public
 * message is a HELLO. */
#define STRANGER_SIZE_MAX ((size_t)256 * 1024)

struct peer_input {
    struct listener *listener;
    struct peer_input_options options;
    struct peer_input_stats stats;
    struct list sources; /* Oldest first. */
    uint64_t opened_count;
    uint64_t log_at_ms; /* The earliest time to log the next refusal. */
};

/* One incoming connection. */
struct source {
    struct peer_input *input;
    struct peer_carrier carrier;
    struct greeting greeting;
    struct list link;
    struct buf in;       /* Owned. */
    uint64_t cluster_id; /* This and `from` come from the last frame. */
    node_id from;
    bool is_bad;
    char address[ADDRESS_TEXT_SIZE_MAX];
};

static void *opened(void *context, struct connection *connection, const char *peer)
{
    struct source *source = heap_alloc(sizeof *source);
    source->input = context;
    source->carrier.connection = connection;
    source->carrier.serial = ++source->input->opened_count;
    list_append(&source->input->sources, &source->link);
    (void)snprintf(source->address, sizeof source->address, "%s", peer);
    if (source->input->options.accepted != NULL) {
        source->input->options.accepted(source->input->options.context);
    }
    return source;
}

static uint8_t *reserve(void *session, size_t size)
{
    struct source *source = session;
    return frame_input_reserve(&source->in, size);
}

static void log_refusal(const struct source *source, const char *reason)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < source->input->log_at_ms) {
        return;
    }
    source->input->log_at_ms = now_ms + LOG_EVERY_MS;
    log_event(LOG_WARN, "peer_frame_refused", "from=%s reason=\"%s\"", source->address, reason);
}

static void drop_source(struct source *source, uint64_t *counter, const char *reason)
{
    source->is_bad = true;
    (*counter)++;
    log_refusal(source, reason);
}

static bool lacks_proof(void *session)
{
    const struct source *source = session;
    return greeting_is_lacking(&source->greeting, source->input->options.guard);
}

static void ask_to_greet(struct source *source)
{
    source->greeting.ask_at_ms = clock_monotonic_ms() + ASK_EVERY_MS;
    greeting_ask(&source->carrier.out);
    connection_wake(source->carrier.connection);
}

/* Returns false if the frame is refused, which ends the connection. */
static bool admit_frame(struct source *source, const struct frame *frame)
{
    struct peer_input *input = source->input;
    const struct peer_input_options *options = &input->options;
    char reason[200];
    const node_id self = options->self(options->context);
    /* The node ids of another cluster mean nothing here, and this node must learn that such a
     * cluster is dialling it. */
    const bool is_foreign = frame->cluster_id != 0 && options->cluster_id != NULL &&
                            frame->cluster_id != options->cluster_id(options->context);
    if (!is_foreign && !frame_is_for(frame, self)) {
        (void)snprintf(reason, sizeof reason,
                       "frame of node %u for node %u, but this is node %u; does its address "
                       "belong to another node now, or have both started with different lists?",
                       frame->from, frame->to, self);
        drop_source(source, &input->stats.wrong_node, reason);
        return false;
    }
    return true;
}

static void note_frame_on_link(struct source *source, const struct frame *frame)
{
    const struct peer_input_options *options = &source->input->options;
    if ((frame->flags & FRAME_SHARES) == 0 || options->link_to_sender == NULL) {
        return;
    }
    struct peer_link *link = options->link_to_sender(options->context, frame);
    if (link != NULL) {
        peer_link_note_frame(link, frame, &source->carrier);
    }
}

/* Answers a FRAME_IDENTIFY. The answer's header carries this node's cluster id and node id, if it
 * has them. */
static void send_identity(struct source *source)
{
    const struct peer_input_options *options = &source->input->options;
    const struct frame answer = {
        .flags = FRAME_IDENTIFY,
        .cluster_id = options->cluster_id != NULL ? options->cluster_id(options->context) : 0,
        .from = options->self(options->context)};
    if (buf_size(&source->carrier.out) == 0) {
        uint8_t *room = buf_reserve(&source->carrier.out, FRAME_HEADER_SIZE);
        Q_CHECK(frame_seal(room, FRAME_HEADER_SIZE, &answer) == Q_OK);
        buf_added(&source->carrier.out, FRAME_HEADER_SIZE);
        connection_wake(source->carrier.connection);
    }
}

static void take_from_stranger(struct source *source, const struct frame *frame)
{
    const struct peer_input_options *options = &source->input->options;
    if (clock_monotonic_ms() >= source->greeting.ask_at_ms) {
        ask_to_greet(source);
    }
    if (frame->cluster_id == 0 && options->guard->is_public(frame->body, true)) {
        options->receive(options->context, frame);
    } else if (!options->guard->is_agreeing) {
        log_refusal(source, "the cluster is closed, and this node has not proved its secret");
    }
}

static void take_frame(struct source *source, const struct frame *frame)
{
    const struct peer_input_options *options = &source->input->options;
    const struct peer_guard *guard = options->guard;
    if ((frame->flags & FRAME_IDENTIFY) != 0) {
        send_identity(source);
    } else if ((frame->flags & FRAME_GREETING) != 0 && guard != NULL) {
        guard->receive(guard->context, NODE_NONE, &source->greeting, frame, &source->carrier.out);
        connection_wake(source->carrier.connection);
    } else if (guard != NULL && !greeting_trusts(&source->greeting, guard, frame)) {
        take_from_stranger(source, frame);
    } else {
        source->cluster_id = frame->cluster_id;
        source->from = frame->from;
        note_frame_on_link(source, frame);
        options->receive(options->context, frame);
    }
}

static void added(void *session, size_t size)
{
    struct source *source = session;
    struct peer_input *input = source->input;
    buf_added(&source->in, size);
    input->stats.bytes += size;
    if (!lacks_proof(source)) {
        frame_input_report(&source->in, 0, input->options.data_arrived, input->options.context);
    }
    while (!source->is_bad) {
        struct frame frame;
        size_t consumed = 0;
        const int result = frame_parse(buf_bytes(&source->in), &frame, &consumed);
        if (result == Q_EAGAIN) {
            break;
        }
        if (result != Q_OK) {
            drop_source(source,
                        result == Q_ECORRUPT ? &input->stats.corrupt : &input->stats.malformed,
                        result == Q_ECORRUPT ? "bad checksum" : err_text(result));
            break;
        }
        if (!admit_frame(source, &frame)) {
            break;
        }
        input->stats.messages++;
        take_frame(source, &frame);
        buf_trim(&source->in, consumed);
    }
    if (lacks_proof(source) && (frame_announced_size(buf_bytes(&source->in)) > STRANGER_SIZE_MAX ||
                                buf_size(&source->carrier.out) > STRANGER_SIZE_MAX)) {
        drop_source(source, &input->stats.malformed, "too much from a node without the secret");
    }
    frame_input_recycle(&source->in);
}

static struct buf *output(void *session)
{
    struct source *source = session;
    return &source->carrier.out;
}

static bool always_false(void *session)
{
    (void)session;
    return false;
}

static void no_resume(void *session)
{
    (void)session;
}

static bool wants_close(void *session)
{
    const struct source *source = session;
    return source->is_bad;
}

static void closed(void *session)
{
    struct source *source = session;
    list_remove(&source->link);
    buf_deinit(&source->in);
    peer_carrier_deinit(&source->carrier);
    heap_free(source);
}

int peer_input_new(struct loop *loop,
                   const struct peer_input_options *options,
                   struct peer_input **out_input,
                   char *error,
                   size_t error_size)
{
    struct peer_input *input = heap_alloc(sizeof *input);
    input->options = *options;
    list_init(&input->sources);
    struct listener_options listener_options = {
        .address = options->address,
        .awaits_address = options->awaits_address,
        .limits = connection_limits_default(),
        .tls = options->tls,
        .tls_role = TLS_ACCEPT_NODE,
        .owner =
            {
                .context = input,
                .opened = opened,
                .reserve = reserve,
                .added = added,
                .output = output,
                .is_full = always_false,
                .resume = no_resume,
                .wants_close = wants_close,
                .is_mid_command = always_false,
                .is_busy = always_false,
                .is_anonymous = lacks_proof,
                .closed = closed,
            },
    };
    listener_options.limits.connections_max = CONNECTIONS_MAX;
    listener_options.limits.read_size = READ_SIZE;
    /* The link bounds the frames that it returns, and reading must not pause for them. */
    listener_options.limits.output_stop = SIZE_MAX;
    /* The link itself detects when its returned frames are stuck. */
    listener_options.limits.stall_ms = UINT32_MAX;
    /* After a failed write, the peer's last frames are still read. */
    listener_options.limits.finishes_at_eof = true;
    listener_options.limits.keepalive_s = 10;
    const int result = listener_new(loop, &listener_options, &input->listener, error, error_size);
    if (result != Q_OK) {
        heap_free(input);
        return result;
    }
    *out_input = input;
    return Q_OK;
}

void peer_input_close(struct peer_input *input)
{
    if (input != NULL) {
        listener_close(input->listener);
        input->listener = NULL;
    }
}

void peer_input_free(struct peer_input *input)
{
    heap_free(input);
}

void peer_input_send_back(struct peer_input *input, const struct frame *frame)
{
    const size_t size = FRAME_HEADER_SIZE + frame->body.size;
    Q_CHECK(size <= PEER_BACK_SIZE_MAX);
    for (struct list *at = input->sources.previous; at != &input->sources; at = at->previous) {
        struct source *source = LIST_ITEM(at, struct source, link);
        if (source->from != frame->to || source->cluster_id != frame->cluster_id ||
            lacks_proof(source)) {
            continue;
        }
        struct buf *out = &source->carrier.out;
        if (buf_size(out) < PEER_BACK_SIZE_MAX) {
            uint8_t *room = buf_reserve(out, size);
            memcpy(room + FRAME_HEADER_SIZE, frame->body.data, frame->body.size);
            Q_CHECK(frame_seal(room, size, frame) == Q_OK);
            buf_added(out, size);
            connection_wake(source->carrier.connection);
        }
    }
}

void peer_input_follow_guard(struct peer_input *input)
{
    struct list *at = input->sources.next;
    while (at != &input->sources) {
        struct source *source = LIST_ITEM(at, struct source, link);
        at = at->next;
        if (source->carrier.link != NULL && lacks_proof(source)) {
            connection_close(source->carrier.connection);
        } else if (source->from != NODE_NONE || source->greeting.has_keys) {
            ask_to_greet(source);
        }
    }
}

bool peer_input_is_connected(const struct peer_input *input, node_id peer)
{
    for (struct list *at = input->sources.next; at != &input->sources; at = at->next) {
        if (LIST_ITEM(at, struct source, link)->from == peer) {
            return true;
        }
    }
    return false;
}

uint16_t peer_input_port(const struct peer_input *input)
{
    return listener_port(input->listener);
}

struct peer_input_stats peer_input_stats(const struct peer_input *input)
{
    return input->stats;
}

struct listener_stats peer_input_listener_stats(const struct peer_input *input)
{
    return input->listener != NULL ? listener_stats(input->listener) : (struct listener_stats){0};
}
