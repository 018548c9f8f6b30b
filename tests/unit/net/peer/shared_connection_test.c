/* net/peer/peer_link and net/peer/peer_input: two nodes that have dialled each other share a
 * connection. */
#include "base/cursor.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "net/peer/peer_input.h"
#include "net/peer/peer_link.h"
#include "unit/net/node_policy.h"

#include <signal.h>
#include <string.h>

#define LIMIT_MS 60000
#define LARGE    ((size_t)20 * 1024 * 1024)

struct side {
    node_id id;
    struct peer_input *input;
    struct peer_link *link;
    struct peer_link_options options;
    bool shares;
    uint64_t sent;
    uint64_t received; /* The last message's place among those that the other side has sent. */
    size_t gaps;
    size_t downs;
    bool is_up;
    bool answers; /* Each message, from within `receive`. */
    size_t large_reads;
};

struct pair {
    struct loop *loop;
    struct side low;
    struct side high;
    uint64_t until_ms;
    const struct tls_policy *tls;
    bool is_control;
    uv_alloc_cb reserve; /* These two: of the socket of node 1, while it is not read. */
    uv_read_cb on_read;
};

static void no_turn(void *context)
{
    (void)context;
}

static uint64_t no_deadline(void *context)
{
    (void)context;
    return LOOP_NO_DEADLINE;
}

static uint64_t cluster_id(void *context)
{
    (void)context;
    return 1;
}

static node_id self(void *context)
{
    return ((struct side *)context)->id;
}

static bool shares(void *context)
{
    return ((struct side *)context)->shares;
}

static void changed(void *context, node_id peer, bool connected)
{
    (void)peer;
    ((struct side *)context)->downs += !connected;
    ((struct side *)context)->is_up = connected;
}

static void send_message(struct side *side, size_t size)
{
    struct buf *body = peer_link_begin(side->link);
    REQUIRE(body != NULL);
    buf_append_uint(body, ++side->sent, 8);
    memset(buf_reserve(body, size), 0, size);
    buf_added(body, size);
    peer_link_end(side->link);
}

static void receive(void *context, const struct frame *frame)
{
    struct side *side = context;
    struct reader r = reader_of(frame->body);
    const uint64_t place = read_u64(&r);
    REQUIRE(place > side->received && (side->shares || frame->number == 0));
    side->gaps += place != side->received + 1;
    side->received = place;
    if (side->answers) {
        send_message(side, 1);
    }
}

static void data_arrived(void *context, const struct frame *header, bool is_in_large_frame)
{
    (void)header;
    ((struct side *)context)->large_reads += is_in_large_frame;
}

static struct peer_link *link_to_sender(void *context, const struct frame *frame)
{
    (void)frame;
    return ((struct side *)context)->link;
}

static void run(struct pair *pair)
{
    REQUIRE(clock_monotonic_ms() < pair->until_ms);
    loop_run_once(pair->loop, 1);
}

static void listen_as(struct pair *pair, struct side *side, node_id id, uint16_t port)
{
    side->id = id;
    struct peer_input_options options = {.tls = pair->tls,
                                         .context = side,
                                         .self = self,
                                         .receive = receive,
                                         .link_to_sender = link_to_sender};
    char error[200];
    REQUIRE(address_parse("127.0.0.1:0", &options.address));
    options.address.port = port;
    REQUIRE(peer_input_new(pair->loop, &options, &side->input, error, sizeof error) == Q_OK);
}

static void dial(struct pair *pair, struct side *side, const struct side *other)
{
    side->options = (struct peer_link_options){.peer = other->id,
                                               .tls = pair->tls,
                                               .context = side,
                                               .self = self,
                                               .cluster_id = cluster_id,
                                               .changed = changed,
                                               .receive = receive,
                                               .data_arrived = data_arrived,
                                               .shares = shares};
    REQUIRE(address_parse("127.0.0.1:0", &side->options.address));
    side->options.address.port = peer_input_port(other->input);
    side->options.control_address = pair->is_control ? &side->options.address : NULL;
    side->link = peer_link_new(pair->loop, &side->options);
}

static void wait_connected(struct pair *pair)
{
    while (!peer_link_is_connected(pair->low.link) || !peer_link_is_connected(pair->high.link)) {
        run(pair);
    }
}

static void connect_sides(struct pair *pair)
{
    log_configure(LOG_OFF, false);
    (void)signal(SIGPIPE, SIG_IGN);
    pair->high.shares = true;
    pair->until_ms = clock_monotonic_ms() + LIMIT_MS;
    pair->loop = loop_new(&(struct loop_owner){pair, no_turn, no_deadline});
    listen_as(pair, &pair->low, 1, 0);
    listen_as(pair, &pair->high, 2, 0);
    dial(pair, &pair->low, &pair->high);
    dial(pair, &pair->high, &pair->low);
    wait_connected(pair);
}

static void start(struct pair *pair, bool low_shares)
{
    *pair = (struct pair){.low.shares = low_shares};
    connect_sides(pair);
}

static void stop(struct pair *pair)
{
    peer_link_close(pair->low.link);
    peer_link_close(pair->high.link);
    peer_input_close(pair->low.input);
    peer_input_close(pair->high.input);
    loop_free(pair->loop);
    peer_input_free(pair->low.input);
    peer_input_free(pair->high.input);
}

static void deliver(struct pair *pair)
{
    while (pair->low.received < pair->high.sent || pair->high.received < pair->low.sent) {
        run(pair);
    }
}

static uint64_t returned_bytes(const struct pair *pair)
{
    return peer_link_stats(pair->high.link).returned_bytes;
}

/* Node 1 asks, and node 2 answers. True: on the connection of node 1. */
static bool exchange(struct pair *pair)
{
    const uint64_t before = returned_bytes(pair);
    send_message(&pair->low, 1);
    deliver(pair);
    send_message(&pair->high, 1);
    deliver(pair);
    return returned_bytes(pair) > before;
}

/* Node 2 is left with a returned frame of which it does not know that it has arrived. */
static void talk_until_shared(struct pair *pair)
{
    bool is_shared = false;
    while (!is_shared) {
        is_shared = exchange(pair);
    }
}

static void toggle_socket(uv_handle_t *handle, void *context)
{
    struct pair *pair = context;
    if (handle->type != UV_TCP || handle->data != pair->low.link) {
        return;
    }
    uv_stream_t *stream = (uv_stream_t *)handle;
    if (stream->read_cb != NULL) {
        pair->reserve = stream->alloc_cb;
        pair->on_read = stream->read_cb;
        REQUIRE(uv_read_stop(stream) == 0);
    } else {
        REQUIRE(uv_read_start(stream, pair->reserve, pair->on_read) == 0);
    }
}

/* Holds returned frames back, as a stuck proxy would, or lets them pass again. */
static void toggle_returned_frames(struct pair *pair)
{
    uv_walk(loop_uv(pair->loop), toggle_socket, pair);
}

/* As exchange, but the answer need not arrive. */
static void send_heartbeats(struct pair *pair)
{
    send_message(&pair->low, 1);
    while (pair->high.received < pair->low.sent && pair->low.is_up) {
        run(pair);
    }
    send_message(&pair->high, 1);
    run(pair);
}

TEST(answers_return_on_the_connection_of_the_lower_id_once_both_nodes_share)
{
    struct pair pair;
    start(&pair, false);
    for (int i = 0; i < 20; i++) {
        EXPECT(!exchange(&pair));
    }
    pair.low.shares = true;
    talk_until_shared(&pair);
    EXPECT(peer_link_stats(pair.low.link).returned_bytes == 0);
    EXPECT(pair.low.gaps + pair.high.gaps + pair.low.downs + pair.high.downs == 0);
    stop(&pair);
}

static void exchange_large_frames(const struct tls_policy *tls)
{
    struct pair pair = {.low.shares = true, .tls = tls};
    connect_sides(&pair);
    talk_until_shared(&pair);
    send_message(&pair.high, LARGE);
    send_message(&pair.high, 1);
    send_message(&pair.low, LARGE);
    deliver(&pair);
    REQUIRE(returned_bytes(&pair) > LARGE && pair.low.large_reads > 0);
    REQUIRE(pair.low.gaps + pair.high.gaps == 0);
    stop(&pair);
}

TEST(large_frames_follow_a_returned_one_in_both_directions_at_once_with_and_without_tls)
{
    exchange_large_frames(NULL);
    const struct tls_policy policy = make_policy();
    EXPECT(!policy.allows_plain);
    exchange_large_frames(&policy);
    tls_context_release(policy.context);
}

TEST(a_link_reports_the_loss_of_returned_frames_and_keeps_its_own_connection)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    peer_link_reset(pair.low.link);
    while (pair.high.downs == 0) {
        run(&pair);
    }
    EXPECT(pair.high.is_up && peer_input_is_connected(pair.low.input, 2));
    const struct peer_link_stats stats = peer_link_stats(pair.high.link);
    EXPECT(stats.connects == 1 && stats.timeouts == 0);
    wait_connected(&pair);
    talk_until_shared(&pair);
    EXPECT(pair.low.downs == 1 && pair.high.downs == 1);
    stop(&pair);
}

TEST(a_link_stays_when_the_other_connection_ends_without_its_frames)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    send_message(&pair.low, 1);
    deliver(&pair);
    peer_link_reset(pair.low.link);
    wait_connected(&pair);
    talk_until_shared(&pair);
    EXPECT(pair.high.downs == 0 && pair.low.gaps == 0);
    stop(&pair);
}

TEST(a_reset_also_ends_the_connection_on_which_frames_may_be_stuck)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    peer_link_reset(pair.high.link);
    while (pair.low.downs == 0) {
        run(&pair);
    }
    wait_connected(&pair);
    talk_until_shared(&pair);
    EXPECT(pair.low.downs == 1 && pair.high.downs == 1);
    stop(&pair);
}

TEST(a_new_connection_of_the_peer_replaces_one_whose_end_has_not_arrived)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    struct peer_link *abandoned = pair.low.link;
    dial(&pair, &pair.low, &pair.high);
    wait_connected(&pair);
    pair.high.answers = true;
    send_message(&pair.low, 1);
    deliver(&pair);
    pair.high.answers = false;
    EXPECT(pair.high.downs == 1);
    peer_link_close(abandoned);
    wait_connected(&pair);
    talk_until_shared(&pair);
    stop(&pair);
}

TEST(a_failed_write_does_not_discard_the_last_frames_of_the_peer)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    send_message(&pair.low, 1);
    loop_flush(pair.loop, LOOP_PEERS);
    peer_link_reset(pair.low.link);
    send_message(&pair.high, 1); /* The closed socket answers it with a reset. */
    loop_flush(pair.loop, LOOP_PEERS);
    peer_input_send_back(
        pair.high.input,
        &(struct frame){.cluster_id = 1, .from = 2, .to = 1, .body = bytes_of_text("")});
    while (pair.high.downs == 0) {
        run(&pair);
    }
    EXPECT(pair.high.received == pair.low.sent);
    stop(&pair);
}

TEST(a_connection_with_queued_frames_stays_open_while_its_dialler_refuses)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    toggle_returned_frames(&pair);
    send_message(&pair.high, LARGE);
    loop_flush(pair.loop, LOOP_PEERS);
    peer_input_close(pair.low.input);
    while (pair.high.downs == 0) {
        run(&pair);
    }
    EXPECT(peer_input_is_connected(pair.high.input, 1));
    peer_input_free(pair.low.input);
    listen_as(&pair, &pair.low, 1, pair.high.options.address.port);
    wait_connected(&pair);
    EXPECT(!peer_input_is_connected(pair.high.input, 1));
    stop(&pair);
}

TEST(control_frames_that_were_overtaken_are_dropped)
{
    struct pair pair = {.low.shares = true, .is_control = true};
    connect_sides(&pair);
    while (pair.low.gaps == 0) {
        talk_until_shared(&pair);
        toggle_returned_frames(&pair);
        for (const uint64_t before = pair.low.received; pair.low.received == before;) {
            send_heartbeats(&pair);
        }
        toggle_returned_frames(&pair);
    }
    talk_until_shared(&pair); /* `receive` checks the order. */
    EXPECT(pair.low.gaps == 1 && pair.low.downs == 0);
    stop(&pair);
}

TEST(a_control_connection_that_loses_all_returned_frames_is_replaced)
{
    struct pair pair = {.low.shares = true, .is_control = true};
    connect_sides(&pair);
    talk_until_shared(&pair);
    toggle_returned_frames(&pair);
    while (pair.low.gaps < 2) {
        send_heartbeats(&pair);
    }
    REQUIRE(pair.low.downs == 1);
    wait_connected(&pair);
    talk_until_shared(&pair);
    EXPECT(pair.high.downs == 0);
    stop(&pair);
}

TEST(a_connection_that_had_bad_input_before_the_upgrade_is_replaced)
{
    struct pair pair;
    start(&pair, false);
    EXPECT(!exchange(&pair));
    peer_input_send_back(
        pair.high.input,
        &(struct frame){.cluster_id = 1, .from = 3, .to = 1, .body = bytes_of_text("")});
    EXPECT(!exchange(&pair) && pair.low.downs == 0);
    pair.low.shares = true;
    while (pair.low.downs == 0) {
        REQUIRE(returned_bytes(&pair) < 10000);
        send_heartbeats(&pair);
    }
    while (pair.high.downs == 0) {
        run(&pair);
    }
    send_message(&pair.high, 1); /* `deliver` must not wait for a lost one. */
    wait_connected(&pair);
    talk_until_shared(&pair);
    stop(&pair);
}
