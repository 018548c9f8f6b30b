/* wire/replication: a master's stream gives the same snapshot, commands and offsets however it is
 * cut into pieces, and anything else is refused. */
#include "base/err.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "wire/replication.h"

#define ID       "0123456789abcdef0123456789abcdef01234567"
#define MARK     "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab"
#define ARGS_MAX 8

static void transcribe(struct buf *out,
                       const struct replication_event *event,
                       const struct bytes *args,
                       uint64_t offset)
{
    switch (event->kind) {
    case REPLICATION_IDLE: return;
    case REPLICATION_SNAPSHOT: buf_append(out, event->bytes); return;
    case REPLICATION_SNAPSHOT_END: buf_append_text(out, "<end>"); return;
    case REPLICATION_REFUSED: buf_append_text(out, "-"); break;
    case REPLICATION_CONTINUE: buf_append_text(out, "="); break;
    case REPLICATION_FULL: buf_append_text(out, "+"); break;
    case REPLICATION_COMMAND: break;
    }
    buf_append(out, event->kind == REPLICATION_COMMAND ? bytes_of(NULL, 0) : event->bytes);
    for (size_t i = 0; i < event->arg_count; i++) {
        buf_append(out, args[i]);
        buf_append_text(out, ",");
    }
    buf_append_format(out, "@%llu;", (unsigned long long)offset);
}

/* Feeds pieces of up to `piece_max` bytes, each time from a buffer of just the right size. */
static int parse(struct bytes in, struct prng *prng, size_t piece_max, struct buf *out)
{
    struct replication_parser parser = {.offset = 7};
    size_t from = 0;
    size_t to = 0;
    int result = Q_EAGAIN;
    while (result == Q_OK || (result == Q_EAGAIN && to < in.size)) {
        to += result == Q_EAGAIN ? (size_t)prng_between(prng, 1, piece_max) : 0;
        to = to < in.size ? to : in.size;
        uint8_t *copy = heap_alloc_raw(to > from ? to - from : 1);
        memcpy(copy, in.data + from, to - from);
        struct bytes args[ARGS_MAX];
        struct replication_event event;
        result = replication_parse(&parser, copy, to - from, args, ARGS_MAX, &event);
        if (result == Q_OK) {
            transcribe(out, &event, args, parser.offset);
            from += event.consumed;
        }
        heap_free(copy);
    }
    return result;
}

/* Bytes that resemble RESP and the mark. */
static void append_noise(struct prng *prng, size_t size, struct buf *wire, struct buf *expected)
{
    for (size_t i = 0; i < size; i++) {
        const uint8_t c =
            (uint8_t)(prng_chance(prng, 9, 10) ? 'a' : "\r\n*$\0c"[prng_below(prng, 6)]);
        buf_append_uint(wire, c, 1);
        buf_append_uint(expected, c, 1);
    }
}

static void append_idle(struct prng *prng, struct buf *wire)
{
    buf_append(wire, bytes_of("\n\n\n", (size_t)prng_below(prng, 4)));
}

/* Returns the offset at which commands begin. */
static uint64_t append_start(struct prng *prng, struct buf *wire, struct buf *expected)
{
    append_idle(prng, wire);
    if (prng_chance(prng, 1, 4)) {
        const bool has_id = prng_chance(prng, 1, 2);
        buf_append_text(wire, has_id ? "+CONTINUE " ID "\r\n" : "+CONTINUE\r\n");
        buf_append_text(expected, has_id ? "=" ID "@7;" : "=@7;");
        return 7;
    }
    const unsigned long long offset = prng_next(prng) >> prng_between(prng, 2, 63);
    const size_t size = (size_t)prng_below(prng, 400);
    const bool is_marked = prng_chance(prng, 1, 2);
    buf_append_format(wire, "+FULLRESYNC " ID " %llu\r\n", offset);
    buf_append_format(expected, "+" ID "@%llu;", offset);
    append_idle(prng, wire);
    if (is_marked) {
        buf_append_text(wire, "$EOF:" MARK "\r\n");
    } else {
        buf_append_format(wire, "$%zu\r\n", size);
    }
    append_noise(prng, size, wire, expected);
    buf_append_text(wire, is_marked ? MARK : "");
    buf_append_text(expected, "<end>");
    return offset;
}

TEST(a_stream_gives_the_same_events_in_pieces_of_any_size)
{
    const struct seeds seeds = seeds_of("REPLICATION", seeds_count(500, 50000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        struct buf wire = {0};
        struct buf expected = {0};
        struct buf got = {0};
        seeds_announce(seed);
        prng_init(&prng, seed);
        const uint64_t offset = append_start(&prng, &wire, &expected);
        const size_t start = buf_size(&wire);
        for (uint64_t left = prng_below(&prng, 6); left > 0; left--) {
            const size_t count = (size_t)prng_between(&prng, 1, ARGS_MAX);
            buf_append_format(&wire, "*%zu\r\n", count);
            for (size_t i = 0; i < count; i++) {
                const size_t size = (size_t)prng_below(&prng, 60);
                buf_append_format(&wire, "$%zu\r\n", size);
                append_noise(&prng, size, &wire, &expected);
                buf_append_text(&wire, "\r\n");
                buf_append_text(&expected, ",");
            }
            buf_append_format(&expected, "@%llu;",
                              (unsigned long long)(offset + buf_size(&wire) - start));
        }
        EXPECT(parse(buf_bytes(&wire), &prng, (size_t)1 << prng_below(&prng, 12), &got) ==
               Q_EAGAIN);
        EXPECT(bytes_equal(buf_bytes(&got), buf_bytes(&expected)));
        buf_deinit(&wire);
        buf_deinit(&expected);
        buf_deinit(&got);
    }
}

static int parse_text(const char *text, const char *expected)
{
    struct prng prng;
    struct buf got = {0};
    prng_init(&prng, 1);
    const int result = parse(bytes_of_text(text), &prng, 3, &got);
    REQUIRE(expected == NULL || bytes_equal(buf_bytes(&got), bytes_of_text(expected)));
    buf_deinit(&got);
    return result;
}

TEST(a_refusal_is_passed_on_in_place_of_the_answer_or_the_snapshot)
{
    EXPECT(parse_text("-NOPERM no\r\n", "-NOPERM no@7;") == Q_EAGAIN);
    EXPECT(parse_text("+FULLRESYNC " ID " 3\r\n-ERR fork\r\n", "+" ID "@3;-ERR fork@3;") ==
           Q_EAGAIN);
}

TEST(what_no_master_sends_is_refused)
{
    static const char *const texts[] = {"+OK\r\n",
                                        "+CONTINUE\n",
                                        "+CONTINUE short\r\n",
                                        "+CONTINUE " ID "x\r\n",
                                        "+FULLRESYNC " ID "\r\n",
                                        "+FULLRESYNC " ID " -1\r\n",
                                        "+FULLRESYNC " ID " 0\r\n$-1\r\n",
                                        "+FULLRESYNC " ID " 0\r\n$EOF:short\r\n",
                                        "+CONTINUE\r\nPING\r\n",
                                        "+CONTINUE\r\n*0\r\n",
                                        "+CONTINUE\r\n*1\r\n:1\r\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        EXPECT(parse_text(texts[i], NULL) == Q_EPROTO);
    }
    char endless[REPLICATION_LINE_MAX + 1] = "";
    memset(endless, '+', REPLICATION_LINE_MAX - 1);
    EXPECT(parse_text(endless, "") == Q_EAGAIN);
    endless[REPLICATION_LINE_MAX - 1] = '+';
    EXPECT(parse_text(endless, "") == Q_EPROTO);
    EXPECT(parse_text("+CONTINUE\r\n*1\r\n$999999999\r\n", NULL) == Q_ETOOBIG);
}
