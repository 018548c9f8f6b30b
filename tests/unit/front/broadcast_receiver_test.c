/* Broadcasts of other nodes about this node's clients. */
#include "base/prng.h"
#include "front/broadcast_receiver.h"
#include "unit/front/fake_node.h"

/* The caller owns the result. */
static struct buf receive(struct bench *bench, struct bytes message)
{
    struct buf answer = {0};
    bench->node.receive(bench->node.receiver, message, 1000, &answer);
    return answer;
}

static void write_kill(struct buf *message)
{
    static const char *const WORDS[] = {"client", "kill", "id", "1"};
    buf_append_uint(message, 'C', 1);
    buf_append_uint(message, 1, 1);
    buf_append_uint(message, 2000000000001, 8);
    buf_append_uint(message, 4, 4);
    for (size_t i = 0; i < 4; i++) {
        buf_append_uint(message, strlen(WORDS[i]), 4);
        buf_append_text(message, WORDS[i]);
    }
}

static void write_invalidation(struct buf *message)
{
    buf_append_uint(message, 'I', 1);
    buf_append_uint(message, 1, 8);
    buf_append_uint(message, 1, 4);
    buf_append_uint(message, 3, 4);
    buf_append_text(message, "key");
}

static struct bench *bench_with_resp3(void)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench_send(bench, "hello 3\r\n");
    buf_clear(session_output(bench->session));
    return bench;
}

static bool answers(struct bench *bench, struct bytes message, struct bytes wanted)
{
    struct buf answer = receive(bench, message);
    const bool is_same = bytes_equal(buf_bytes(&answer), wanted);
    buf_deinit(&answer);
    return is_same;
}

TEST(only_a_whole_message_is_carried_out)
{
    struct bench *bench = bench_with_resp3();
    struct buf kill = {0};
    struct buf invalidation = {0};
    write_kill(&kill);
    write_invalidation(&invalidation);
    for (size_t size = 0; size < buf_size(&kill); size++) {
        EXPECT(answers(bench, bytes_of(kill.data, size), bytes_of_text("")));
    }
    for (size_t size = 0; size < buf_size(&invalidation); size++) {
        EXPECT(answers(bench, bytes_of(invalidation.data, size), bytes_of_text("")));
    }
    EXPECT(bench_got(bench, "") && !session_wants_close(bench->session));
    EXPECT(answers(bench, buf_bytes(&invalidation), bytes_of_text("\1")));
    EXPECT(bench_got(bench, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$3\r\nkey\r\n"));
    EXPECT(answers(bench, buf_bytes(&kill), bytes_of("\0\1\0\0\0\0\0\0\0", 9)));
    EXPECT(session_wants_close(bench->session));
    buf_deinit(&kill);
    buf_deinit(&invalidation);
    bench_free(bench);
}

TEST(a_damaged_message_gets_no_answer_or_a_well_formed_one)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct bench *bench = bench_with_resp3();
    for (size_t round = 0; round < 20000; round++) {
        struct buf message = {0};
        (round % 2 == 0 ? write_kill : write_invalidation)(&message);
        for (uint64_t left = prng_between(&prng, 1, 3); left > 0; left--) {
            message.data[prng_between(&prng, 1, buf_size(&message) - 1)] =
                (uint8_t)prng_below(&prng, 256);
        }
        struct buf answer = receive(bench, buf_bytes(&message));
        EXPECT(buf_size(&answer) == 0 || buf_size(&answer) == (round % 2 == 0 ? 9U : 1U));
        buf_clear(session_output(bench->session));
        buf_deinit(&answer);
        buf_deinit(&message);
    }
    bench_free(bench);
}
