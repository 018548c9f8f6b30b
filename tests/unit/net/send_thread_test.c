/* net/send_thread: connections whose replies another thread writes. */
#include "net/listener/listener_private.h"
#include "unit/net/echo.h"

#define CLIENT_COUNT ((size_t)20)
#define PIECE_SIZE   ((size_t)3000)
/* Enough pieces to fill the socket of a client that does not read. */
#define PIECE_COUNT ((size_t)100)

struct fixture {
    struct echo echo;
    struct send_thread *thread;
    int clients[CLIENT_COUNT];
    struct connection *connections[CLIENT_COUNT];
};

static void start(struct fixture *fixture)
{
    struct echo *echo = &fixture->echo;
    echo_start(echo, connection_limits_default());
    fixture->thread = send_thread_new(echo->loop);
    echo->listener->options.send_thread = fixture->thread;
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        fixture->clients[i] = client_connect(listener_port(echo->listener), 32 * 1024);
        for (int turn = 0; turn < 1000 && echo->opened == i; turn++) {
            loop_run_once(echo->loop, 5);
        }
        REQUIRE(echo->opened == i + 1);
        fixture->connections[i] =
            LIST_ITEM(echo->listener->connections.previous, struct connection, link);
    }
}

static void stop(struct fixture *fixture)
{
    listener_close(fixture->echo.listener);
    fixture->echo.listener = NULL;
    send_thread_close(fixture->thread);
    echo_stop(&fixture->echo);
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        (void)close(fixture->clients[i]);
    }
}

static size_t count_in_thread(const struct fixture *fixture)
{
    size_t count = 0;
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        count += fixture->connections[i]->is_in_send_thread;
    }
    return count;
}

/* Flushes `bytes` to the first `count` clients. The turn does not end, so the thread waits. */
static void reply(struct fixture *fixture, size_t count, struct bytes bytes)
{
    for (size_t i = 0; i < count; i++) {
        buf_append(echo_output(fixture->connections[i]->session), bytes);
        connection_wake(fixture->connections[i]);
    }
    loop_flush(fixture->echo.loop, LOOP_CLIENTS);
}

static bool ends_with_reply(struct fixture *fixture, size_t client, const char *text)
{
    char received[16] = "";
    bool has_ended = false;
    (void)client_receive(fixture->echo.loop, fixture->clients[client], received,
                         sizeof received - 1, &has_ended);
    return has_ended && strcmp(received, text) == 0;
}

TEST(only_a_turn_with_many_replies_uses_the_thread)
{
    struct fixture fixture;
    start(&fixture);
    for (int turn = 0; turn < 3; turn++) {
        reply(&fixture, SEND_THREAD_INLINE_WRITES, bytes_of_text("few"));
        EXPECT(count_in_thread(&fixture) == 0);
        loop_run_once(fixture.echo.loop, 0);
    }
    reply(&fixture, CLIENT_COUNT, bytes_of_text("many"));
    EXPECT(count_in_thread(&fixture) == CLIENT_COUNT - SEND_THREAD_INLINE_WRITES);
    stop(&fixture);
}

TEST(replies_stay_whole_and_in_order_when_sockets_fill)
{
    static uint8_t stream[PIECE_COUNT * PIECE_SIZE];
    static char received[sizeof stream];
    for (size_t i = 0; i < sizeof stream; i++) {
        stream[i] = (uint8_t)(i % 251);
    }
    struct fixture fixture;
    start(&fixture);
    for (size_t i = 0; i < PIECE_COUNT; i++) {
        reply(&fixture, CLIENT_COUNT, bytes_of(stream + i * PIECE_SIZE, PIECE_SIZE));
        loop_flush(fixture.echo.loop, LOOP_LAST);
        /* Every other piece is queued behind a write that the thread still has. */
        for (int turn = 0; i % 2 == 0 && turn < 1000 && count_in_thread(&fixture) > 0; turn++) {
            loop_run_once(fixture.echo.loop, 5);
        }
    }
    EXPECT(connection_unwritten(fixture.connections[CLIENT_COUNT - 1]) > 2 * PIECE_SIZE);
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        bool has_ended = false;
        EXPECT(client_receive(fixture.echo.loop, fixture.clients[i], received, sizeof received,
                              &has_ended) == sizeof received);
        EXPECT(memcmp(received, stream, sizeof stream) == 0);
    }
    EXPECT(listener_stats(fixture.echo.listener).output_bytes == CLIENT_COUNT * sizeof stream);
    stop(&fixture);
}

/* A descriptor that was closed earlier could be another client's by the time of the write. */
TEST(a_closed_connection_keeps_its_socket_until_the_thread_has_written)
{
    struct fixture fixture;
    start(&fixture);
    reply(&fixture, CLIENT_COUNT, bytes_of_text("last"));
    connection_close(fixture.connections[CLIENT_COUNT - 1]);
    connection_dismiss(fixture.connections[CLIENT_COUNT - 2], bytes_of_text("bye"));
    EXPECT(ends_with_reply(&fixture, CLIENT_COUNT - 1, "last"));
    EXPECT(ends_with_reply(&fixture, CLIENT_COUNT - 2, "last"));
    stop(&fixture);
}

TEST(a_draining_listener_waits_for_the_thread)
{
    struct fixture fixture;
    start(&fixture);
    reply(&fixture, CLIENT_COUNT, bytes_of_text("last"));
    listener_drain(fixture.echo.listener);
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        EXPECT(ends_with_reply(&fixture, i, "last"));
    }
    stop(&fixture);
}

TEST(a_failed_write_closes_only_its_connection)
{
    struct fixture fixture;
    start(&fixture);
    reply(&fixture, CLIENT_COUNT, bytes_of_text("lost"));
    REQUIRE(signal(SIGPIPE, SIG_IGN) != SIG_ERR);
    REQUIRE(shutdown(connection_descriptor(fixture.connections[CLIENT_COUNT - 1]), SHUT_WR) == 0);
    for (int turn = 0; turn < 1000 && fixture.echo.sessions == CLIENT_COUNT; turn++) {
        loop_run_once(fixture.echo.loop, 5);
    }
    EXPECT(fixture.echo.sessions == CLIENT_COUNT - 1);
    stop(&fixture);
}
