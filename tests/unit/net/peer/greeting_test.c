#include "base/err.h"
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "net/peer/greeting.h"

static const struct secret OURS = {{1}};
static const struct secret THEIRS = {{2}};

/* The two ends of a connection, and the frames that they have sent. */
struct pair {
    struct greeting dialler;
    struct greeting acceptor;
    struct buf challenge;
    struct buf response;
    struct buf answer;
};

static void pair_deinit(struct pair *pair)
{
    buf_deinit(&pair->challenge);
    buf_deinit(&pair->response);
    buf_deinit(&pair->answer);
}

static struct frame frame_in(const struct buf *sent)
{
    struct frame frame;
    size_t size = 0;
    REQUIRE(frame_parse(buf_bytes(sent), &frame, &size) == Q_OK && size == buf_size(sent));
    return frame;
}

static struct greeting_message message_in(const struct buf *sent)
{
    struct greeting_message message;
    REQUIRE(greeting_read(frame_in(sent).body, &message));
    return message;
}

/* Returns the CHALLENGE. */
static struct frame challenge(struct pair *pair)
{
    const struct greeting_sender sender = {.header = {.cluster_id = 7, .from = 1, .to = 2},
                                           .private_key = secret_draw(),
                                           .text = bytes_of_text("db2:7482")};
    greeting_challenge(&pair->dialler, &sender, &pair->challenge);
    return frame_in(&pair->challenge);
}

/* Returns the RESPONSE. */
static struct frame respond(struct pair *pair, struct frame frame, const struct secret *secret)
{
    const struct greeting_sender sender = {
        .header = {.cluster_id = 7, .from = 2}, .private_key = secret_draw(), .secret = secret};
    greeting_respond(&pair->acceptor, &frame, &sender, &pair->response);
    return frame_in(&pair->response);
}

static bool greet(struct pair *pair, const struct secret *of_acceptor)
{
    const struct frame response = respond(pair, challenge(pair), of_acceptor);
    return greeting_prove(&pair->dialler, &response, &OURS, &pair->answer);
}

TEST(both_ends_prove_the_same_secret_and_no_other)
{
    struct pair pair = {0};
    REQUIRE(greet(&pair, &OURS));
    const struct greeting_message proof = message_in(&pair.answer);
    EXPECT(greeting_verify(&pair.acceptor, &proof, &OURS));
    EXPECT(!greeting_verify(&pair.acceptor, &proof, &THEIRS));
    pair_deinit(&pair);
    for (int has_secret = 0; has_secret < 2; has_secret++) {
        pair = (struct pair){0};
        EXPECT(!greet(&pair, has_secret ? &THEIRS : NULL));
        EXPECT(buf_size(&pair.answer) == 0);
        pair_deinit(&pair);
    }
}

TEST(nothing_of_one_greeting_counts_in_another_or_in_the_other_direction)
{
    struct pair first = {0};
    struct pair second = {0};
    REQUIRE(greet(&first, &OURS));
    (void)respond(&second, frame_in(&first.challenge), &OURS);
    struct greeting_message proof = message_in(&first.answer);
    EXPECT(!greeting_verify(&second.acceptor, &proof, &OURS));
    proof.proof = message_in(&second.response).proof;
    EXPECT(!greeting_verify(&second.acceptor, &proof, &OURS));
    (void)challenge(&second);
    const struct frame replayed = frame_in(&first.response);
    EXPECT(!greeting_prove(&second.dialler, &replayed, &OURS, &second.answer));
    pair_deinit(&first);
    pair_deinit(&second);
}

TEST(a_challenge_that_was_changed_on_its_way_proves_nothing)
{
    uint8_t body[GREETING_SIZE_MAX];
    /* Each byte after the kind is changed in turn, and then each id of the header. */
    for (size_t at = 2, size = 2; at < size + 3; at++) {
        struct pair pair = {0};
        struct frame frame = challenge(&pair);
        size = frame.body.size;
        memcpy(body, frame.body.data, size);
        body[at] ^= 1;
        frame.body.data = body;
        frame.cluster_id += at == size;
        frame.from += at == size + 1;
        frame.to += at == size + 2;
        const struct frame response = respond(&pair, frame, &OURS);
        EXPECT(!greeting_prove(&pair.dialler, &response, &OURS, &pair.answer));
        pair_deinit(&pair);
    }
}

TEST(a_sealed_text_opens_only_with_its_key_kind_size_and_greeting)
{
    struct pair pair = {0};
    struct pair other = {0};
    REQUIRE(!greet(&pair, NULL));
    (void)respond(&other, frame_in(&pair.challenge), NULL);
    greeting_seal(&pair.dialler, GREETING_LOGIN, &OURS, bytes_of_text("words"), &pair.answer);
    struct greeting_message message = message_in(&pair.answer);
    uint8_t plain[5];
    EXPECT(greeting_open(&pair.acceptor, &message, &OURS, plain, 5));
    EXPECT(bytes_equal(bytes_of(plain, 5), bytes_of_text("words")));
    EXPECT(!greeting_open(&pair.acceptor, &message, &THEIRS, plain, 5));
    EXPECT(!greeting_open(&pair.acceptor, &message, &OURS, plain, 4));
    EXPECT(!greeting_open(&other.acceptor, &message, &OURS, plain, 5));
    message.kind = GREETING_OFFER;
    EXPECT(!greeting_open(&pair.acceptor, &message, &OURS, plain, 5));
    pair_deinit(&pair);
    pair_deinit(&other);
}

TEST(nothing_is_sealed_for_a_key_that_anybody_could_use)
{
    struct greeting greeting = {.has_keys = true, .private_key = OURS};
    struct buf out = {0};
    greeting_seal(&greeting, GREETING_OFFER, &OURS, bytes_of_text("words"), &out);
    EXPECT(buf_size(&out) == 0);
}

TEST(a_body_that_is_cut_short_too_long_or_of_no_kind_is_malformed)
{
    uint8_t body[GREETING_SIZE_MAX] = {0, GREETING_RESPONSE};
    struct greeting_message message;
    for (size_t size = 0; size <= sizeof body; size++) {
        EXPECT(greeting_read(bytes_of(body, size), &message) ==
               (size >= 67 && size <= GREETING_SIZE_MAX - FRAME_HEADER_SIZE));
    }
    body[1] = GREETING_ASK + 1;
    EXPECT(!greeting_read(bytes_of(body, 100), &message));
}

/* Returns whether the acceptor takes the proof of a greeting with random fields. With `alters`, one
 * bit in the body of its CHALLENGE is flipped on the way. */
static bool greet_randomly(struct prng *prng, bool alters)
{
    uint8_t text[300];
    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (uint8_t)prng_next(prng);
    }
    struct greeting_sender sender = {.flags = text[0], .private_key = secret_draw()};
    sender.text = bytes_of(text, prng_below(prng, sizeof text));
    struct pair pair = {0};
    greeting_challenge(&pair.dialler, &sender, &pair.challenge);
    struct greeting_message message = message_in(&pair.challenge);
    REQUIRE(message.kind == GREETING_CHALLENGE && message.flags == sender.flags &&
            bytes_equal(message.text, sender.text));
    struct frame frame = frame_in(&pair.challenge);
    uint8_t body[GREETING_SIZE_MAX];
    memcpy(body, frame.body.data, frame.body.size);
    frame.body.data = body;
    const size_t bit = prng_below(prng, 8 * frame.body.size);
    body[bit / 8] ^= (uint8_t)(alters ? 1U << bit % 8 : 0);
    bool is_proven = greeting_read(frame.body, &message) && message.kind == GREETING_CHALLENGE;
    if (is_proven) {
        const struct frame response = respond(&pair, frame, &OURS);
        is_proven = greeting_prove(&pair.dialler, &response, &OURS, &pair.answer);
    }
    if (is_proven) {
        message = message_in(&pair.answer);
        is_proven = greeting_verify(&pair.acceptor, &message, &OURS);
    }
    pair_deinit(&pair);
    return is_proven;
}

TEST(any_challenge_is_read_as_it_was_written_and_proves_nothing_with_a_flipped_bit)
{
    const struct seeds seeds = seeds_of("GREETING", seeds_count(200, 5000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        seeds_announce(seed);
        prng_init(&prng, seed);
        EXPECT(greet_randomly(&prng, false));
        EXPECT(!greet_randomly(&prng, true));
    }
}
