/* net/tls_channel and tls/stream: any cutting of the bytes, damage, and a change of the CAs. */
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "net/tls_channel.h"
#include "unit/net/node_policy.h"

#include <poll.h>
#include <sys/socket.h>

#define READ_SIZE ((size_t)64 * 1024)

static void append_random(struct prng *prng, struct buf *out, size_t size)
{
    for (size_t i = 0; i < size; i += 8) {
        buf_append_uint(out, prng_next(prng), size - i < 8 ? size - i : 8);
    }
}

/* As often small as large. */
static size_t draw_size(struct prng *prng)
{
    return (size_t)prng_between(prng, 1, (uint64_t)2 << prng_below(prng, 17));
}

/* Gives `to` a piece of what `from` has for it. False: it has failed. */
static bool deliver(struct prng *prng,
                    struct tls_channel *from,
                    struct tls_channel *to,
                    struct buf *received)
{
    const size_t wanted = draw_size(prng);
    const size_t size = wanted < buf_size(&from->out) ? wanted : buf_size(&from->out);
    if (!tls_channel_feed(to, bytes_of(buf_bytes(&from->out).data, size))) {
        return false;
    }
    for (bool has_more = to->is_established; has_more;) {
        const size_t room = draw_size(prng);
        const ssize_t count = tls_stream_read(to->stream, buf_reserve(received, room), room);
        buf_added(received, count > 0 ? (size_t)count : 0);
        has_more = count == (ssize_t)room;
    }
    REQUIRE(to->in.size == 0 || tls_stream_has_ended(to->stream));
    buf_trim(&from->out, size);
    return !tls_stream_has_ended(to->stream);
}

struct pair {
    struct tls_channel *dialling;
    struct tls_channel *accepting;
    struct buf sent;
    struct buf received;
};

/* Sends random bytes from the dialling side; one bit of its ciphertext is flipped if `damages`. */
static bool converse(struct pair *pair,
                     const struct tls_policy *policy,
                     uint64_t seed,
                     bool damages)
{
    struct prng prng;
    prng_init(&prng, seed);
    *pair = (struct pair){.dialling = tls_channel_new(policy, TLS_DIAL_NODE, "db1"),
                          .accepting = tls_channel_new(policy, TLS_ACCEPT_NODE, NULL)};
    struct buf unsent = {0};
    struct buf *wire = &pair->dialling->out;
    append_random(&prng, &pair->sent, 1 + 2 * draw_size(&prng));
    buf_append(&unsent, buf_bytes(&pair->sent));
    bool is_fine = true;
    while (is_fine && buf_size(&unsent) + buf_size(wire) > 0) {
        is_fine = deliver(&prng, pair->accepting, pair->dialling, &pair->received) &&
                  tls_channel_seal(pair->dialling, &unsent, draw_size(&prng));
        if (damages && buf_size(&unsent) == 0) {
            wire->data[wire->end - 1 - prng_below(&prng, 17)] ^= 1;
            damages = false;
        }
        is_fine = is_fine && deliver(&prng, pair->dialling, pair->accepting, &pair->received);
    }
    buf_deinit(&unsent);
    return is_fine;
}

static void pair_deinit(struct pair *pair)
{
    tls_channel_free(pair->dialling);
    tls_channel_free(pair->accepting);
    buf_deinit(&pair->sent);
    buf_deinit(&pair->received);
}

TEST(all_plaintext_is_out_when_the_ciphertext_is_in_and_damage_yields_only_a_prefix)
{
    const struct tls_policy policy = make_policy();
    const struct seeds seeds = seeds_of("TLS", seeds_count(60, 3000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct pair pair;
        const bool damages = seed % 3 == 0;
        EXPECT(converse(&pair, &policy, seed, damages) == !damages);
        const struct bytes got = buf_bytes(&pair.received);
        EXPECT(damages ? got.size < buf_size(&pair.sent) : got.size == buf_size(&pair.sent));
        EXPECT(bytes_equal(got, bytes_of(buf_bytes(&pair.sent).data, got.size)));
        pair_deinit(&pair);
    }
    tls_context_release(policy.context);
}

TEST(both_sides_lose_trust_when_their_ca_is_replaced)
{
    struct tls_policy policy = make_policy();
    struct pair pair;
    EXPECT(converse(&pair, &policy, 1, false));
    policy.generation++;
    EXPECT(tls_channel_revalidate(pair.dialling, &policy));
    EXPECT(tls_channel_revalidate(pair.accepting, &policy));
    tls_context_release(policy.context);
    policy = make_policy();
    policy.generation = 2;
    EXPECT(!tls_channel_revalidate(pair.dialling, &policy));
    EXPECT(!tls_channel_revalidate(pair.accepting, &policy));
    pair_deinit(&pair);
    tls_context_release(policy.context);
}

/* Reads only when poll says so, as the event loops of clients do. */
static void receive_ready(int fd, struct tls_stream *stream, struct buf *received)
{
    while (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 1) {
        const ssize_t count = tls_stream_read(stream, buf_reserve(received, READ_SIZE), READ_SIZE);
        REQUIRE(count >= 0);
        buf_added(received, (size_t)count);
    }
}

TEST(over_a_socket_no_plaintext_hides_from_poll_and_a_closed_peer_raises_no_signal)
{
    const struct tls_policy policy = make_policy();
    int fds[2];
    REQUIRE(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    struct tls_stream *client = tls_stream_new_socket(policy.context, TLS_DIAL, "db1.", fds[0]);
    struct tls_stream *server = tls_stream_new_socket(policy.context, TLS_ACCEPT, NULL, fds[1]);
    for (int i = 0; i < 3; i++) {
        EXPECT(tls_stream_handshake(client) != TLS_FAILED);
        EXPECT(tls_stream_handshake(server) != TLS_FAILED);
    }
    struct prng prng;
    prng_init(&prng, 1);
    struct buf sent = {0};
    struct buf received = {0};
    for (size_t written = 0; written < 4000000;) {
        for (bool goes_on = true; goes_on;) {
            append_random(&prng, &sent, draw_size(&prng));
            const struct bytes rest =
                bytes_of(buf_bytes(&sent).data + written, buf_size(&sent) - written);
            const ssize_t count = tls_stream_write(server, rest);
            REQUIRE(count >= 0);
            written += (size_t)count;
            goes_on = (size_t)count == rest.size && !prng_chance(&prng, 1, 12);
        }
        receive_ready(fds[0], client, &received);
        EXPECT(buf_size(&received) == written);
    }
    EXPECT(bytes_equal(buf_bytes(&received), bytes_of(buf_bytes(&sent).data, buf_size(&received))));
    (void)close(fds[1]);
    EXPECT(tls_stream_write(client, bytes_of_text("PING")) < 0);
    (void)close(fds[0]);
    tls_stream_free(client);
    tls_stream_free(server);
    buf_deinit(&sent);
    buf_deinit(&received);
    tls_context_release(policy.context);
}
