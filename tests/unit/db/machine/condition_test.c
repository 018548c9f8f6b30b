/* db/machine/condition: writes that depend on the version of their key, and replies that tell it.
 */
#include "unit/db/bench.h"

/* The version behind a reply [reply, version] that was read up to its first item. */
static int64_t told(const struct bench *b, enum reply_kind kind, int64_t integer)
{
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_ARRAY && item.integer == 2);
    REQUIRE(reply_read(&r, &item));
    REQUIRE(item.kind == kind && (kind != REPLY_INTEGER || item.integer == integer));
    REQUIRE(reply_read(&r, &item) && item.kind == REPLY_INTEGER && reader_is_done(&r));
    return item.integer;
}

static int64_t set(struct bench *b, int64_t condition, enum reply_kind kind)
{
    (void)write_one(b, (struct request){.op = OP_SET,
                                        .flags = REQUEST_IF_VERSION | REQUEST_SAY_VERSION,
                                        .b = condition,
                                        ARGS(T("k"), T("v"))});
    return told(b, kind, 0);
}

static int64_t version_of(struct bench *b)
{
    (void)read_one(b, (struct request){.op = OP_VERSIONS, ARGS(T("k"))});
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item) && item.kind == REPLY_INTEGER);
    return item.integer;
}

TEST(a_write_is_done_only_at_the_version_that_it_asks_for)
{
    struct bench b;
    bench_open(&b);
    EXPECT(set(&b, VERSION_ANY, REPLY_NIL) == 0);
    EXPECT(set(&b, 7, REPLY_NIL) == 0);
    const int64_t first = set(&b, VERSION_NONE, REPLY_STATUS);
    EXPECT(first > 0 && first == version_of(&b));
    EXPECT(set(&b, VERSION_NONE, REPLY_NIL) == first);
    const int64_t second = set(&b, first, REPLY_STATUS);
    EXPECT(second > first);
    EXPECT(set(&b, first, REPLY_NIL) == second && version_of(&b) == second);
    EXPECT(set(&b, second + 1, REPLY_NIL) == second);
    EXPECT(set(&b, VERSION_ANY, REPLY_STATUS) > second);
    bench_close(&b);
}

TEST(every_write_of_one_key_can_have_a_condition)
{
    struct bench b;
    bench_open(&b);
    const uint32_t both = REQUEST_IF_VERSION | REQUEST_SAY_VERSION;
    struct request append = {.op = OP_APPEND, .flags = both, .b = 5, ARGS(T("k"), T("12"))};
    (void)write_one(&b, append);
    EXPECT(told(&b, REPLY_NIL, 0) == 0);
    append.b = VERSION_NONE;
    (void)write_one(&b, append);
    append.b = told(&b, REPLY_INTEGER, 2);
    (void)write_one(&b, append);
    int64_t version = told(&b, REPLY_INTEGER, 4);
    struct request increment = {
        .op = OP_INCRBY, .flags = both, .a = -1212, .b = append.b, ARGS(T("k"))};
    (void)write_one(&b, increment);
    EXPECT(told(&b, REPLY_NIL, 0) == version);
    increment.b = version;
    (void)write_one(&b, increment);
    version = told(&b, REPLY_INTEGER, 0);
    struct request delete = {.op = OP_DEL, .flags = both, .b = version - 1, ARGS(T("k"))};
    (void)write_one(&b, delete);
    EXPECT(told(&b, REPLY_NIL, 0) == version);
    delete.b = version;
    (void)write_one(&b, delete);
    EXPECT(told(&b, REPLY_INTEGER, 1) == 0 && version_of(&b) == 0);
    bench_close(&b);
}

/* Without telling the version the reply is what it always was, or nil. */
TEST(a_condition_alone_leaves_the_reply_as_it_is)
{
    struct bench b;
    bench_open(&b);
    struct request request = {.op = OP_SET, .flags = REQUEST_IF_VERSION, ARGS(T("k"), T("v"))};
    EXPECT(write_one(&b, request).kind == REPLY_STATUS);
    EXPECT(write_one(&b, request).kind == REPLY_NIL);
    bench_close(&b);
}

TEST(an_expired_key_is_one_that_is_not_there)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(
        &b,
        (struct request){.op = OP_SET, .flags = REQUEST_EXPIRES, .a = 1000, ARGS(T("k"), T("v"))});
    const int64_t before = version_of(&b);
    b.ms += 1001;
    EXPECT(set(&b, before, REPLY_NIL) == 0);
    EXPECT(set(&b, VERSION_NONE, REPLY_STATUS) > before);
    bench_close(&b);
}

/* The entry of the second try is a later one, but the key was written by the first. */
TEST(a_repeated_write_is_told_the_version_of_the_first_try)
{
    struct bench b;
    bench_open(&b);
    const struct request request = {.op = OP_SET,
                                    .flags = REQUEST_SAY_VERSION | REQUEST_IF_VERSION,
                                    .request_id = T("1700000000000-a"),
                                    ARGS(T("k"), T("v"))};
    (void)write_one(&b, request);
    const int64_t version = told(&b, REPLY_STATUS, 0);
    (void)write_one(&b, request);
    EXPECT(told(&b, REPLY_STATUS, 0) == version && version_of(&b) == version);
    bench_close(&b);
}
