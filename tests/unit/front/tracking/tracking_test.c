/* The order of replies and invalidations, for a client of a follower. */
#include "front/session/session.h"
#include "front/session/turn.h"
#include "front/tracking/tracking.h"
#include "unit/node/router/caller.h"

#define INVALIDATION ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
#define FLUSH        ">2\r\n$10\r\ninvalidate\r\n_\r\n"
#define OLD_VALUE    "$3\r\nold\r\n"

static struct world world;
static struct front front;
static struct session *client;
static bool is_woken;

static void note_wake(void *context, struct session *session)
{
    (void)context;
    (void)session;
    is_woken = true;
}

static void run_for(int ms)
{
    for (int i = 0; i < ms; i++) {
        world_step(&world);
        front_turn(&front);
        session_resume(client);
    }
}

/* Discards the output so far. */
static void send_text(const char *text)
{
    const struct bytes input = bytes_of_text(text);
    buf_clear(session_output(client));
    memcpy(session_input_reserve(client, input.size), input.data, input.size);
    session_input_added(client, input.size);
}

static bool has_output(const char *text)
{
    return bytes_equal(buf_bytes(session_output(client)), bytes_of_text(text));
}

static enum world_verdict delay_replies(struct world *of, const struct world_message *message)
{
    if (world_message_type(message) == PEER_FORWARD_REPLY) {
        world_post(of, message, of->now_ms + 200);
        return WORLD_DROP;
    }
    return world_message_finds_losses(message) ? WORLD_DROP : WORLD_PASS;
}

/* The client caches the key "k". Returns the leader. */
static node_id open_client(const char *tracking)
{
    const node_id leader = open_one_shard(&world, 3);
    REQUIRE(node_says(&world, leader, "SET k old", "OK"));
    world_run_for(&world, 200);
    struct world_place *place = &world.places[node_beside(&world, leader, true)];
    front = (struct front){
        .node = place->node, .env = &place->env, .value_size_max = VALUE_SIZE_DEFAULT};
    front_init(&front);
    client = session_new(&front, SESSION_RESP, "127.0.0.1:1", note_wake, NULL);
    send_text("HELLO 3\r\n");
    send_text(tracking);
    run_for(100);
    send_text("GET k\r\n");
    run_for(100);
    REQUIRE(has_output(OLD_VALUE));
    return leader;
}

static bool ends_with_output(const char *wanted)
{
    run_for(400);
    const bool is_wanted = has_output(wanted);
    session_free(client);
    front_stop(&front);
    world_close(&world);
    return is_wanted;
}

/* The key is overwritten while the reply to the client's read of it is on its way. */
static bool overtaken_read_gives(const char *tracking, const char *wanted)
{
    const node_id leader = open_client(tracking);
    world.judge = delay_replies;
    send_text("GET k\r\n");
    run_for(10);
    REQUIRE(node_says(&world, leader, "SET k new", "OK"));
    return ends_with_output(wanted);
}

TEST(a_reply_that_its_invalidation_overtook_is_invalidated_again)
{
    EXPECT(overtaken_read_gives("CLIENT TRACKING ON\r\n", INVALIDATION OLD_VALUE INVALIDATION));
}

TEST(a_reply_that_a_broadcast_overtook_is_invalidated_again)
{
    EXPECT(
        overtaken_read_gives("CLIENT TRACKING ON BCAST\r\n", INVALIDATION OLD_VALUE INVALIDATION));
}

TEST(no_invalidation_overtakes_the_hello_that_allows_pushes)
{
    const node_id leader = open_client("CLIENT TRACKING ON BCAST\r\n");
    send_text("RESET\r\n");
    world.judge = delay_replies;
    send_text("GET k\r\nHELLO 3\r\nCLIENT TRACKING ON BCAST\r\n");
    run_for(10);
    REQUIRE(node_says(&world, leader, "SET k new", "OK"));
    run_for(400);
    EXPECT(bytes_starts_with(buf_bytes(session_output(client)), OLD_VALUE "%7\r\n"));
    send_text("ECHO x\r\n");
    EXPECT(ends_with_output("$1\r\nx\r\n"));
}

TEST(a_key_outside_the_prefixes_is_not_invalidated)
{
    EXPECT(overtaken_read_gives("CLIENT TRACKING ON BCAST PREFIX other\r\n", OLD_VALUE));
}

TEST(a_ping_is_answered_after_the_invalidation_of_an_acknowledged_write)
{
    const node_id leader = open_client("CLIENT TRACKING ON\r\n");
    REQUIRE(node_says(&world, leader, "SET k new", "OK"));
    send_text("PING\r\n");
    EXPECT(ends_with_output(INVALIDATION "+PONG\r\n"));
}

/* Cuts off the node of a BCAST client until the cache is flushed. Returns the leader. */
static node_id lose_feed(void)
{
    const node_id leader = open_client("CLIENT TRACKING ON BCAST\r\n");
    isolate(&world, node_beside(&world, leader, true), true);
    for (int ms = 0; !has_output(OLD_VALUE FLUSH); ms++) {
        REQUIRE(ms < 2 * TRACKING_SILENCE_MS);
        run_for(1);
    }
    buf_clear(session_output(client));
    return leader;
}

TEST(a_ping_flushes_a_broadcast_cache_while_the_feed_is_lost)
{
    REQUIRE(node_says(&world, lose_feed(), "SET k new", "OK"));
    send_text("PING\r\n");
    EXPECT(ends_with_output(FLUSH "+PONG\r\n"));
}

TEST(a_broadcast_cache_is_flushed_again_while_the_feed_stays_lost)
{
    (void)lose_feed();
    run_for(TRACKING_SILENCE_MS);
    EXPECT(ends_with_output(FLUSH));
}

TEST(a_local_read_of_a_broadcast_client_is_invalidated_with_its_reply)
{
    (void)open_client("CLIENT TRACKING ON BCAST\r\n");
    send_text("CLIENT LEVEL local\r\nGET k\r\n");
    EXPECT(ends_with_output("+OK\r\n" OLD_VALUE INVALIDATION));
}

TEST(a_writing_script_of_a_broadcast_client_is_cacheable_at_any_level)
{
    (void)open_client("CLIENT TRACKING ON BCAST NOLOOP\r\n");
    send_text("CLIENT LEVEL local\r\nEVAL \"return redis.call('get', KEYS[1])\" 1 k\r\n");
    EXPECT(ends_with_output("+OK\r\n" OLD_VALUE));
}

TEST(a_first_tracker_that_waits_for_its_feed_is_woken_after_a_long_pause_of_the_node)
{
    const node_id leader = open_client("");
    const node_id own = node_beside(&world, leader, true);
    isolate(&world, own, true);
    run_for(1000);
    send_text("CLIENT TRACKING ON BCAST\r\n");
    REQUIRE(has_output(""));
    is_woken = false;
    tracking_turn(&front, front_now_ms(&front) + 60000);
    EXPECT(is_woken);
    isolate(&world, own, false);
    run_for(1000);
    EXPECT(ends_with_output("+OK\r\n"));
}
