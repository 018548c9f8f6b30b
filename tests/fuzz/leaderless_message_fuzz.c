/* Fuzz: what leaderless replicas say to each other, and tokens of clients. The first byte picks.
 * Whatever is read can be written again, to the same bytes, except for the unused end of a
 * CONFIRMED. */
#include "base/check.h"
#include "core/leaderless/message.h"

#define OPERATIONS_MAX 64
#define KEY            1
/* The bytes of a CONFIRMED before its unused dot. */
#define CONFIRMED_USED_SIZE 29

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_message(struct bytes in)
{
    static struct origin_operation operations[OPERATIONS_MAX];
    static uint8_t back[1 << 20];
    struct leaderless_message message;
    if (in.size > sizeof back ||
        leaderless_message_decode(in, &message, operations, OPERATIONS_MAX) != 0) {
        return;
    }
    struct writer w = writer_of(back, sizeof back);
    leaderless_message_encode(&message, &w);
    for (size_t i = 0; i < message.range.count + message.record_count; i++) {
        leaderless_operation_encode(&operations[i], &w);
    }
    struct bytes again = bytes_of(back, writer_size(&w));
    if (message.kind == LEADERLESS_MSG_CONFIRMED) {
        again.size = CONFIRMED_USED_SIZE;
        in.size = CONFIRMED_USED_SIZE;
    }
    Q_CHECK(!w.failed && bytes_equal(again, in));
}

static void try_deps(struct bytes in)
{
    struct reader r = reader_of(in);
    const struct bytes deps = deps_take(&r);
    struct token token;
    if (r.failed || !deps_decode(deps, &token)) {
        return;
    }
    uint8_t rooms[3][DEPS_SIZE_MAX];
    struct token back;
    Q_CHECK(deps_decode(deps_encode(&token, true, rooms[0]), &back));
    Q_CHECK(bytes_equal(deps_encode(&token, false, rooms[1]), deps_encode(&back, false, rooms[2])));
}

static void try_token(struct bytes in)
{
    struct reader r = reader_of(in);
    struct token token;
    token_decode(&r, &token);
    if (!reader_is_done(&r)) {
        return;
    }
    char text[TOKEN_TEXT_MAX];
    const size_t size = token_print(&token, KEY, text);
    struct token back;
    Q_CHECK(token_parse(bytes_of(text, size), KEY, &back) == 0);
    uint8_t again[TOKEN_SIZE_MAX];
    struct writer w = writer_of(again, sizeof again);
    token_encode(&back, &w);
    Q_CHECK(!w.failed && bytes_equal(bytes_of(again, writer_size(&w)), in));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    const struct bytes in = bytes_of(data + 1, size - 1);
    if (data[0] == 0) {
        struct token token;
        (void)token_parse(in, KEY, &token);
    } else if (data[0] == 1) {
        try_token(in);
        try_deps(in);
    } else {
        try_message(in);
    }
    return 0;
}
