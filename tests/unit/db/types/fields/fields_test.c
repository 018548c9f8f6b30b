/* machine: hashes and sets, and that it does not matter how entries are cut into batches. */
#include "base/prng.h"
#include "unit/db/bench.h"

#include <stdio.h>

static int64_t write_integer(struct bench *b, struct request request)
{
    const struct reply_item item = write_one(b, request);
    REQUIRE(item.kind == REPLY_INTEGER);
    return item.integer;
}

static int64_t read_integer(struct bench *b, struct request request)
{
    const struct reply_item item = read_one(b, request);
    REQUIRE(item.kind == REPLY_INTEGER);
    return item.integer;
}

/* The only element of the reply to HMGET with one field. */
static bool field_is(struct bench *b, const char *key, const char *field, const char *value)
{
    const struct reply_item head =
        read_one(b, (struct request){.op = OP_HMGET, ARGS(T(key), T(field))});
    REQUIRE(head.kind == REPLY_ARRAY && head.integer == 1);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item;
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item));
    return value == NULL ? item.kind == REPLY_NIL : is_text(item, value);
}

TEST(a_hash_holds_fields_until_the_last_one_goes)
{
    struct bench b;
    bench_open(&b);
    EXPECT(write_integer(&b, (struct request){.op = OP_HSET,
                                              ARGS(T("h"), T("a"), T("1"), T("b"), T("2"))}) == 2);
    EXPECT(write_integer(&b, (struct request){.op = OP_HSET,
                                              ARGS(T("h"), T("a"), T("3"), T("c"), T(""))}) == 1);
    EXPECT(field_is(&b, "h", "a", "3") && field_is(&b, "h", "c", "") &&
           field_is(&b, "h", "x", NULL));
    EXPECT(read_integer(&b, (struct request){.op = OP_HLEN, ARGS(T("h"))}) == 3);
    EXPECT(read_integer(&b, (struct request){.op = OP_HSTRLEN, ARGS(T("h"), T("c"))}) == 0);
    EXPECT(read_integer(&b, (struct request){.op = OP_HEXISTS, ARGS(T("h"), T("c"))}) == 1);
    EXPECT(b.machine.meta.list_count == 1);
    EXPECT(write_integer(&b, (struct request){.op = OP_HDEL,
                                              ARGS(T("h"), T("a"), T("x"), T("b"), T("a"))}) == 2);
    EXPECT(write_integer(&b, (struct request){.op = OP_HDEL, ARGS(T("h"), T("c"))}) == 1);
    EXPECT(b.machine.meta.list_count == 0);
    EXPECT(read_integer(&b, (struct request){.op = OP_EXISTS, ARGS(T("h"))}) == 0);
    bench_close(&b);
}

TEST(a_key_of_one_type_refuses_the_commands_of_others)
{
    struct bench b;
    bench_open(&b);
    write_one(&b, (struct request){.op = OP_HSET, ARGS(T("h"), T("a"), T("1"))});
    write_one(&b, (struct request){.op = OP_SADD, ARGS(T("s"), T("a"))});
    write_one(&b, (struct request){.op = OP_SET, ARGS(T("t"), T("a"))});
    const enum op hash_ops[] = {OP_HLEN, OP_HGETALL, OP_HSCAN};
    const enum op set_ops[] = {OP_SCARD, OP_SMEMBERS, OP_SSCAN, OP_SRANDMEMBER};
    for (size_t i = 0; i < 3; i++) {
        EXPECT(read_one(&b, (struct request){.op = hash_ops[i], .a = 1, ARGS(T("s"))}).kind ==
               REPLY_ERROR);
        EXPECT(read_one(&b, (struct request){.op = hash_ops[i], .a = 1, ARGS(T("t"))}).kind ==
               REPLY_ERROR);
        EXPECT(read_one(&b, (struct request){.op = hash_ops[i], .a = 1, ARGS(T("h"))}).kind !=
               REPLY_ERROR);
    }
    for (size_t i = 0; i < 4; i++) {
        EXPECT(read_one(&b, (struct request){.op = set_ops[i], ARGS(T("h"))}).kind == REPLY_ERROR);
        EXPECT(read_one(&b, (struct request){.op = set_ops[i], ARGS(T("s"))}).kind != REPLY_ERROR);
    }
    EXPECT(read_one(&b, (struct request){.op = OP_GET, ARGS(T("h"))}).kind == REPLY_ERROR);
    EXPECT(write_one(&b, (struct request){.op = OP_SADD, ARGS(T("t"), T("x"))}).kind ==
           REPLY_ERROR);
    EXPECT(is_text(read_one(&b, (struct request){.op = OP_TYPE, ARGS(T("h"))}), "hash"));
    EXPECT(is_text(read_one(&b, (struct request){.op = OP_TYPE, ARGS(T("s"))}), "set"));
    /* SET puts a string in the place of anything, and leaves no rows behind. */
    write_one(&b, (struct request){.op = OP_SET, ARGS(T("h"), T("x"))});
    write_one(&b, (struct request){.op = OP_DEL, ARGS(T("h"))});
    write_one(&b, (struct request){.op = OP_HSET, ARGS(T("h"), T("b"), T("2"))});
    EXPECT(field_is(&b, "h", "a", NULL) && b.machine.meta.list_count == 2);
    bench_close(&b);
}

static struct request add_many(struct bytes *args, char (*names)[24], size_t count)
{
    args[0] = T("big");
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof names[i], "m%zu", i);
        args[i + 1] = T(names[i]);
    }
    return (struct request){.op = OP_SADD, .args = args, .arg_count = count + 1};
}

/* Walks through a set by its cursor; returns how many members it saw. */
static size_t scan_all(struct bench *b, int64_t count)
{
    size_t seen = 0;
    int64_t cursor = 0;
    do {
        struct request scan = {.op = OP_SSCAN, .a = cursor, .b = count, ARGS(T("big"))};
        REQUIRE(read_one(b, scan).kind == REPLY_ARRAY);
        struct reader r = reader_of(buf_bytes(&b->reply));
        struct reply_item item;
        REQUIRE(reply_read(&r, &item) && reply_read(&r, &item));
        REQUIRE(bytes_to_int64(item.bytes, &cursor) && reply_read(&r, &item));
        REQUIRE(item.integer <= count);
        seen += (size_t)item.integer;
    } while (cursor != 0);
    return seen;
}

TEST(a_cursor_meets_every_member_once)
{
    struct bench b;
    struct bytes args[1001];
    static char names[1000][24];
    bench_open(&b);
    EXPECT(write_integer(&b, add_many(args, names, 1000)) == 1000);
    EXPECT(scan_all(&b, 1) == 1000 && scan_all(&b, 7) == 1000 && scan_all(&b, 10000) == 1000);
    bench_close(&b);
}

/* Entries of one batch must see that a large set was deleted by a range, which the engine does not
 * know yet. */
TEST(what_was_deleted_in_the_same_batch_is_gone)
{
    struct bench b;
    struct bytes args[3001];
    static char names[3000][24];
    bench_open(&b);
    write_one(&b, add_many(args, names, 3000));
    EXPECT(apply(&b, &(struct request){.op = OP_DEL, ARGS(T("big"))}).integer == 1);
    EXPECT(apply(&b, &(struct request){.op = OP_SADD, ARGS(T("big"), T("m7"))}).integer == 1);
    EXPECT(apply(&b, &(struct request){.op = OP_SADD, ARGS(T("big"), T("m8"))}).integer == 1);
    EXPECT(
        is_text(apply(&b, &(struct request){.op = OP_SPOP, .a = PICK_ONE, ARGS(T("big"))}), "m7") ||
        is_text(apply(&b, &(struct request){.op = OP_SPOP, .a = PICK_ONE, ARGS(T("big"))}), "m7"));
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    EXPECT(read_integer(&b, (struct request){.op = OP_SISMEMBER, ARGS(T("big"), T("m9"))}) == 0);
    bench_close(&b);
}

/* What LTRIM has deleted by a range is no part of the list that RENAME copies in the same batch. */
TEST(a_list_that_was_cut_short_moves_as_it_is)
{
    struct bench one;
    struct bench many;
    struct bytes args[3001];
    static char names[3000][24];
    bench_open(&one);
    bench_open(&many);
    struct request push = add_many(args, names, 3000);
    push.op = OP_RPUSH;
    write_one(&one, push);
    write_one(&many, push);
    const struct request trim = {.op = OP_LTRIM, .a = -3, .b = -1, ARGS(T("big"))};
    const struct request rename = {.op = OP_RENAME, ARGS(T("big"), T("small"))};
    write_one(&one, trim);
    write_one(&one, rename);
    apply(&many, &trim);
    apply(&many, &rename);
    REQUIRE(machine_commit(&many.machine) == Q_OK);
    EXPECT(machine_hash(&one.machine) == machine_hash(&many.machine));
    EXPECT(read_one(&many, (struct request){.op = OP_LRANGE, .b = -1, ARGS(T("small"))}).integer ==
           3);
    bench_close(&one);
    bench_close(&many);
}

/* ---- batches ---- */

#define STEPS 3000

static struct request draw(struct prng *prng, struct bytes *args, char (*texts)[24])
{
    static const struct {
        enum op op;
        size_t args;
    } ops[] = {{OP_HSET, 3},   {OP_HSET, 5},   {OP_HDEL, 3}, {OP_HINCRBY, 2},      {OP_SADD, 4},
               {OP_SADD, 9},   {OP_SREM, 3},   {OP_SPOP, 1}, {OP_RPUSH, 4},        {OP_LPUSH, 2},
               {OP_LPOP, 1},   {OP_LTRIM, 1},  {OP_LSET, 2}, {OP_DEL, 1},          {OP_RENAME, 2},
               {OP_SET, 2},    {OP_EXPIRE, 1}, {OP_TICK, 0}, {OP_HINCRBYFLOAT, 3}, {OP_SETRANGE, 2},
               {OP_GETDEL, 1}, {OP_SADD, 99}};
    const size_t which = (size_t)prng_below(prng, sizeof ops / sizeof ops[0]);
    struct request request = {.op = ops[which].op, .args = args, .arg_count = ops[which].args};
    for (size_t i = 0; i < request.arg_count; i++) {
        const bool is_key = i == 0 || request.op == OP_RENAME;
        (void)snprintf(texts[i], sizeof texts[i], "%u",
                       (unsigned)prng_below(prng, is_key ? 6 : 150));
        args[i] = T(texts[i]);
    }
    request.a = (int64_t)prng_below(prng, 5);
    request.b = (int64_t)prng_below(prng, 9);
    if (request.op == OP_EXPIRE) {
        request.a = (int64_t)prng_below(prng, 300);
    }
    return request;
}

/* One machine commits each entry, one whenever it likes: they must answer alike and end alike. */
TEST(batches_do_not_show)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        struct bench one;
        struct bench many;
        struct prng prng;
        struct bytes args[100];
        char texts[100][24];
        prng_init(&prng, seed);
        bench_open(&one);
        bench_open(&many);
        for (size_t i = 0; i < STEPS; i++) {
            const struct request request = draw(&prng, args, texts);
            one.ms += prng_below(&prng, 20);
            many.ms = one.ms;
            write_one(&one, request);
            apply(&many, &request);
            EXPECT(bytes_equal(buf_bytes(&one.reply), buf_bytes(&many.reply)));
            if (prng_below(&prng, 40) == 0) {
                REQUIRE(machine_commit(&many.machine) == Q_OK);
            }
        }
        REQUIRE(machine_commit(&many.machine) == Q_OK);
        EXPECT(machine_hash(&one.machine) == machine_hash(&many.machine));
        bench_close(&one);
        bench_close(&many);
    }
}
