/* net/peer_link and net/peer_input: two nodes that have dialled each other share a connection. */
#include "base/cursor.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "net/peer_input.h"
#include "net/peer_link.h"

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
    size_t large_reads;
};

struct pair {
    struct loop *loop;
    struct side low;
    struct side high;
    uint64_t until_ms;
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
}

static void receive(void *context, const struct frame *frame)
{
    struct side *side = context;
    struct reader r = reader_of(frame->body);
    const uint64_t place = read_u64(&r);
    REQUIRE(place > side->received && (side->shares || frame->number == 0));
    side->gaps += place != side->received + 1;
    side->received = place;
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

static void listen_as(struct pair *pair, struct side *side, node_id id)
{
    side->id = id;
    struct peer_input_options options = {
        .context = side, .self = self, .receive = receive, .link_to_sender = link_to_sender};
    char error[200];
    REQUIRE(address_parse("127.0.0.1:0", &options.address));
    REQUIRE(peer_input_new(pair->loop, &options, &side->input, error, sizeof error) == Q_OK);
}

static void dial(struct pair *pair, struct side *side, const struct side *other)
{
    side->options = (struct peer_link_options){.peer = other->id,
                                               .context = side,
                                               .self = self,
                                               .cluster_id = cluster_id,
                                               .changed = changed,
                                               .receive = receive,
                                               .data_arrived = data_arrived,
                                               .shares = shares};
    REQUIRE(address_parse("127.0.0.1:0", &side->options.address));
    side->options.address.port = peer_input_port(other->input);
    side->link = peer_link_new(pair->loop, &side->options);
}

static void wait_connected(struct pair *pair)
{
    while (!peer_link_is_connected(pair->low.link) || !peer_link_is_connected(pair->high.link)) {
        run(pair);
    }
}

static void start(struct pair *pair, bool low_shares)
{
    log_configure(LOG_OFF, false);
    *pair = (struct pair){
        .low.shares = low_shares, .high.shares = true, .until_ms = clock_monotonic_ms() + LIMIT_MS};
    pair->loop = loop_new(&(struct loop_owner){pair, no_turn, no_deadline});
    listen_as(pair, &pair->low, 1);
    listen_as(pair, &pair->high, 2);
    dial(pair, &pair->low, &pair->high);
    dial(pair, &pair->high, &pair->low);
    wait_connected(pair);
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

static void send_message(struct side *side, size_t size)
{
    struct buf *body = peer_link_begin(side->link);
    REQUIRE(body != NULL);
    buf_append_uint(body, ++side->sent, 8);
    memset(buf_reserve(body, size), 0, size);
    buf_added(body, size);
    peer_link_end(side->link);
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

TEST(large_frames_follow_a_returned_one_in_both_directions_at_once)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    send_message(&pair.high, LARGE);
    send_message(&pair.high, 1);
    send_message(&pair.low, LARGE);
    deliver(&pair);
    EXPECT(returned_bytes(&pair) > LARGE && pair.low.large_reads > 0);
    EXPECT(pair.low.gaps + pair.high.gaps == 0);
    stop(&pair);
}

TEST(a_link_breaks_with_the_connection_that_has_its_frames_and_comes_back)
{
    struct pair pair;
    start(&pair, true);
    talk_until_shared(&pair);
    peer_link_reset(pair.low.link);
    while (pair.high.downs == 0) {
        run(&pair);
    }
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
    send_message(&pair.low, 1);
    deliver(&pair);
    EXPECT(pair.high.downs == 1);
    peer_link_close(abandoned);
    wait_connected(&pair);
    talk_until_shared(&pair);
    stop(&pair);
}

TEST_MAIN(CASE(answers_return_on_the_connection_of_the_lower_id_once_both_nodes_share),
          CASE(large_frames_follow_a_returned_one_in_both_directions_at_once),
          CASE(a_link_breaks_with_the_connection_that_has_its_frames_and_comes_back),
          CASE(a_link_stays_when_the_other_connection_ends_without_its_frames),
          CASE(a_reset_also_ends_the_connection_on_which_frames_may_be_stuck),
          CASE(a_new_connection_of_the_peer_replaces_one_whose_end_has_not_arrived))
