/* Transactions in the state machine: all of it or nothing, and each command as if it came alone. */
#include "base/err.h"
#include "base/os/heap.h"
#include "db/machine/machine.h"
#include "db/transaction.h"
#include "harness/test.h"

#include <stdio.h>

#define MS0          UINT64_C(1700000000000)
#define COMMANDS_MAX 64

struct bench {
    struct engine *engine;
    struct machine machine;
    struct buf reply;
    raft_index index;
    /* The transaction being built. */
    uint8_t *blocks[COMMANDS_MAX];
    uint8_t versions[COMMANDS_MAX][VERSION_SIZE];
    struct bytes args[1 + 3 * COMMANDS_MAX];
    size_t watch_count;
    size_t command_count;
};

#define ARGS(...)                                                                                  \
    .args = (const struct bytes[]){__VA_ARGS__},                                                   \
    .arg_count = sizeof((const struct bytes[]){__VA_ARGS__}) / sizeof(struct bytes)
#define T(text) bytes_of_text(text)

static void bench_open(struct bench *b)
{
    *b = (struct bench){.engine = memory_engine_new()};
    REQUIRE(machine_init(&b->machine, b->engine, 1) == Q_OK);
}

static void bench_close(struct bench *b)
{
    for (size_t i = 0; i < b->command_count; i++) {
        heap_free(b->blocks[i]);
    }
    machine_deinit(&b->machine);
    buf_deinit(&b->reply);
    b->engine->ops->close(b->engine);
}

static struct bytes encode(const struct request *request, uint8_t **out_block)
{
    const size_t size = request_encoded_size(request);
    *out_block = heap_alloc_raw(size);
    struct writer w = writer_of(*out_block, size);
    request_encode(request, &w);
    REQUIRE(!w.failed);
    return bytes_of(*out_block, size);
}

/* Applies without committing; the reply is in b->reply. */
static struct reply_item apply(struct bench *b, struct request request)
{
    uint8_t *block = NULL;
    b->index++;
    const struct raft_entry entry = {.term = 1,
                                     .hlc = (MS0 << HLC_COUNTER_BITS) + b->index,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = encode(&request, &block)};
    buf_clear(&b->reply);
    REQUIRE(machine_apply(&b->machine, b->index, &entry, &b->reply) == Q_OK);
    heap_free(block);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

static struct reply_item write_one(struct bench *b, struct request request)
{
    const struct reply_item item = apply(b, request);
    REQUIRE(machine_commit(&b->machine) == Q_OK);
    return item;
}

static struct reply_item read_one(struct bench *b, struct request request)
{
    buf_clear(&b->reply);
    REQUIRE(machine_read(&b->machine, &request, &b->reply) == Q_OK);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

static bool holds(struct bench *b, const char *key, const char *value)
{
    const struct reply_item item = read_one(b, (struct request){.op = OP_GET, ARGS(T(key))});
    return item.kind == REPLY_BULK && bytes_equal(item.bytes, T(value));
}

static uint64_t version(struct bench *b, const char *key)
{
    REQUIRE(read_one(b, (struct request){.op = OP_VERSIONS, ARGS(T(key))}).integer == 1);
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item) && reply_read(&r, &item) && item.kind == REPLY_INTEGER);
    return (uint64_t)item.integer;
}

static void begin(struct bench *b)
{
    for (size_t i = 0; i < b->command_count; i++) {
        heap_free(b->blocks[i]);
    }
    b->watch_count = 0;
    b->command_count = 0;
    b->args[0] = T("k");
}

static void watch(struct bench *b, const char *key, uint64_t seen)
{
    REQUIRE(b->command_count == 0);
    struct writer w = writer_of(b->versions[b->watch_count], VERSION_SIZE);
    write_u64(&w, seen);
    b->args[1 + 2 * b->watch_count] = T(key);
    b->args[2 + 2 * b->watch_count] = bytes_of(b->versions[b->watch_count], VERSION_SIZE);
    b->watch_count++;
}

static void queue(struct bench *b, struct request request)
{
    REQUIRE(b->command_count < COMMANDS_MAX);
    b->args[1 + 2 * b->watch_count + b->command_count] =
        encode(&request, &b->blocks[b->command_count]);
    b->command_count++;
}

static struct request exec_of(const struct bench *b)
{
    return (struct request){.op = OP_EXEC,
                            .a = (int64_t)b->watch_count,
                            .args = b->args,
                            .arg_count = 1 + 2 * b->watch_count + b->command_count};
}

/* The reply to command number `i`, which must not be an array itself or have one before it. */
static struct reply_item reply_at(const struct bench *b, size_t i)
{
    struct reader r = reader_of(buf_bytes(&b->reply));
    struct reply_item item = {0};
    for (size_t j = 0; j <= i + 1; j++) {
        REQUIRE(reply_read(&r, &item));
    }
    return item;
}

TEST(commands_see_what_those_before_them_wrote_in_the_same_entry)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    queue(&b, (struct request){.op = OP_INCRBY, .a = 4, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_GET, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_EXISTS, ARGS(T("k"))});
    EXPECT(write_one(&b, exec_of(&b)).integer == 5);
    EXPECT(reply_at(&b, 0).kind == REPLY_STATUS && reply_at(&b, 1).integer == 5);
    EXPECT(bytes_equal(reply_at(&b, 2).bytes, T("5")));
    EXPECT(reply_at(&b, 3).integer == 1 && reply_at(&b, 4).integer == 0);
    EXPECT(version(&b, "k") == 0);
    bench_close(&b);
}

/* LRANGE walks the engine when it comes alone; here the elements are not in the engine yet. */
TEST(lists_read_in_a_transaction_hold_what_it_pushed_and_popped)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("a"), T("b"), T("c"))});
    begin(&b);
    queue(&b, (struct request){.op = OP_LPOP, .a = -1, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("d"))});
    queue(&b, (struct request){.op = OP_LRANGE, .a = 0, .b = -1, ARGS(T("k"))});
    (void)write_one(&b, exec_of(&b));
    EXPECT(bytes_equal(reply_at(&b, 0).bytes, T("a")) && reply_at(&b, 1).integer == 3);
    EXPECT(reply_at(&b, 2).kind == REPLY_ARRAY && reply_at(&b, 2).integer == 3);
    EXPECT(bytes_equal(reply_at(&b, 3).bytes, T("b")) &&
           bytes_equal(reply_at(&b, 5).bytes, T("d")));
    begin(&b); /* And when nothing is waiting for the engine. */
    queue(&b, (struct request){.op = OP_LRANGE, .a = 1, .b = 1, ARGS(T("k"))});
    (void)write_one(&b, exec_of(&b));
    EXPECT(reply_at(&b, 0).integer == 1 && bytes_equal(reply_at(&b, 1).bytes, T("c")));
    bench_close(&b);
}

TEST(a_watched_key_that_changed_stops_everything)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    const uint64_t seen = version(&b, "k");
    EXPECT(seen != 0);
    begin(&b);
    watch(&b, "other", 0);
    watch(&b, "k", seen);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("2"))});
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_ARRAY && holds(&b, "k", "2"));
    /* The same once more: its own write was a change. */
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_NIL && holds(&b, "k", "2"));
    /* A key that is there now and was not. */
    begin(&b);
    watch(&b, "k", 0);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("3"))});
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_NIL && holds(&b, "k", "2"));
    /* One that was there and is gone. */
    begin(&b);
    watch(&b, "k", version(&b, "k"));
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("4"))});
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_NIL);
    EXPECT(version(&b, "k") == 0);
    bench_close(&b);
}

/* The same value written again is a write; one that a condition refused is none. */
TEST(versions_follow_writes_and_not_values)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    const uint64_t first = version(&b, "k");
    (void)write_one(&b, (struct request){.op = OP_SET, .flags = REQUEST_NX, ARGS(T("k"), T("2"))});
    EXPECT(version(&b, "k") == first);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    const uint64_t second = version(&b, "k");
    EXPECT(second > first);
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    EXPECT(version(&b, "k") == 0);
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("a"), T("b"))});
    const uint64_t list = version(&b, "k");
    EXPECT(list > second);
    (void)write_one(&b, (struct request){.op = OP_LPOP, .a = -1, ARGS(T("k"))});
    EXPECT(version(&b, "k") > list);
    bench_close(&b);
}

TEST(a_watch_alone_is_compared_as_well)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    watch(&b, "k", 0);
    const struct reply_item item = write_one(&b, exec_of(&b));
    EXPECT(item.kind == REPLY_ARRAY && item.integer == 0);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_NIL);
    bench_close(&b);
}

/* For clients that gave each command a condition of its own. */
TEST(the_first_watched_key_that_changed_is_named_when_asked_for)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    begin(&b);
    watch(&b, "k", (uint64_t)VERSION_ANY);
    watch(&b, "other", (uint64_t)VERSION_ANY);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("w"))});
    struct request exec = exec_of(&b);
    exec.flags = REQUEST_ALL_OR_NONE;
    EXPECT(write_one(&b, exec).integer == 2);
    EXPECT(reply_at(&b, 0).integer == 1 && reply_at(&b, 1).integer == 0);
    EXPECT(holds(&b, "k", "v"));
    begin(&b);
    watch(&b, "k", (uint64_t)VERSION_ANY);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("w"))});
    exec = exec_of(&b);
    exec.flags = REQUEST_ALL_OR_NONE;
    EXPECT(write_one(&b, exec).integer == 1);
    EXPECT(reply_at(&b, 0).kind == REPLY_ARRAY && reply_at(&b, 1).kind == REPLY_STATUS);
    EXPECT(holds(&b, "k", "w"));
    bench_close(&b);
}

TEST(all_or_none_undoes_what_stood_before_a_command_that_fails)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("list"), T("a"))});
    begin(&b);
    queue(&b, (struct request){.op = OP_DEL, ARGS(T("list"))});
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("text"))});
    queue(&b,
          (struct request){.op = OP_INCRBY, .flags = REQUEST_SAY_VERSION, .a = 1, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_SET, ARGS(T("later"), T("x"))});
    struct request exec = exec_of(&b);
    exec.flags = REQUEST_ALL_OR_NONE;
    EXPECT(write_one(&b, exec).integer == 2);
    EXPECT(reply_at(&b, 0).integer == 2 && reply_at(&b, 1).kind == REPLY_ERROR);
    EXPECT(version(&b, "k") == 0 && version(&b, "later") == 0);
    EXPECT(read_one(&b, (struct request){.op = OP_LLEN, ARGS(T("list"))}).integer == 1);
    EXPECT(b.machine.meta.list_count == 1);
    bench_close(&b);
}

TEST(a_command_that_fails_undoes_nothing)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("x"))});
    queue(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("a"))});
    queue(&b, (struct request){.op = OP_INCRBY, .a = 1, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k2"), T("y"))});
    EXPECT(write_one(&b, exec_of(&b)).integer == 4);
    EXPECT(reply_at(&b, 1).kind == REPLY_ERROR && reply_at(&b, 2).kind == REPLY_ERROR);
    EXPECT(reply_at(&b, 3).kind == REPLY_STATUS);
    EXPECT(holds(&b, "k", "x") && holds(&b, "k2", "y"));
    bench_close(&b);
}

TEST(a_repeated_id_gets_the_first_reply_whatever_is_watched)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    watch(&b, "k", 0);
    queue(&b, (struct request){.op = OP_INCRBY, .a = 1, ARGS(T("k"))});
    struct request exec = exec_of(&b);
    exec.request_id = T("1700000000000-a");
    EXPECT(write_one(&b, exec).kind == REPLY_ARRAY && reply_at(&b, 0).integer == 1);
    EXPECT(write_one(&b, exec).kind == REPLY_ARRAY && reply_at(&b, 0).integer == 1);
    EXPECT(holds(&b, "k", "1"));
    exec.request_id = T("1700000000000-b"); /* Nil is a reply to be remembered as any other. */
    EXPECT(write_one(&b, exec).kind == REPLY_NIL);
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    EXPECT(write_one(&b, exec).kind == REPLY_NIL);
    EXPECT(version(&b, "k") == 0);
    bench_close(&b);
}

/* Three values of 16 MiB are more than 32 MiB; two with their frames are, too. */
TEST(replies_too_large_in_sum_undo_the_whole_entry_and_only_it)
{
    struct bench b;
    bench_open(&b);
    uint8_t *big = heap_alloc(VALUE_SIZE_MAX);
    (void)apply(&b, (struct request){.op = OP_SET, ARGS(T("k"), bytes_of(big, VALUE_SIZE_MAX))});
    /* Not committed: what the transaction leaves of the batch must be this. */
    (void)apply(&b, (struct request){.op = OP_SET, ARGS(T("n"), T("7"))});
    begin(&b);
    queue(&b, (struct request){.op = OP_INCRBY, .a = 1, ARGS(T("n"))});
    queue(&b, (struct request){.op = OP_RPUSH, ARGS(T("l"), T("a"))});
    queue(&b, (struct request){.op = OP_GET, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    queue(&b, (struct request){.op = OP_GET, ARGS(T("n"))});
    struct request fits = exec_of(&b);
    fits.arg_count -= 2;
    queue(&b, (struct request){.op = OP_SET, ARGS(T("n"), T("8"))});
    b.args[b.command_count - 1] = b.args[3]; /* GET k again, instead of DEL k. */
    b.args[4] = b.args[3];
    const struct reply_item item = apply(&b, exec_of(&b));
    EXPECT(item.kind == REPLY_ERROR && memcmp(item.bytes.data, "TOOBIG ", 7) == 0);
    EXPECT(b.machine.meta.list_count == 0);
    EXPECT(apply(&b, (struct request){.op = OP_INCRBY, .a = 1, ARGS(T("n"))}).integer == 8);
    EXPECT(apply(&b, fits).kind == REPLY_ARRAY);
    REQUIRE(machine_commit(&b.machine) == Q_OK);
    EXPECT(holds(&b, "n", "9") && b.machine.meta.list_count == 1);
    heap_free(big);
    bench_close(&b);
}

/* A few bytes may ask for gigabytes, on every replica. */
TEST(a_transaction_that_writes_too_much_does_nothing)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    for (int i = 0; i < 9; i++) {
        const char *const keys[] = {"0", "1", "2", "3", "4", "5", "6", "7", "8"};
        queue(&b, (struct request){.op = OP_SETRANGE,
                                   .a = (int64_t)VALUE_SIZE_MAX - 1,
                                   ARGS(T(keys[i]), T("x"))});
    }
    EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_ERROR);
    EXPECT(read_one(&b, (struct request){.op = OP_EXISTS, ARGS(T("0"), T("8"))}).integer == 0);
    bench_close(&b);
}

TEST(msetnx_sets_all_or_none)
{
    struct bench b;
    bench_open(&b);
    const struct request first = {
        .op = OP_MSET, .flags = REQUEST_NX, ARGS(T("a"), T("1"), T("k"), T("2"))};
    EXPECT(write_one(&b, first).kind == REPLY_STATUS);
    EXPECT(holds(&b, "a", "1") && holds(&b, "k", "2"));
    EXPECT(write_one(&b, (struct request){.op = OP_MSET,
                                          .flags = REQUEST_NX,
                                          ARGS(T("c"), T("3"), T("a"), T("3"))})
               .kind == REPLY_NIL);
    EXPECT(version(&b, "c") == 0 && holds(&b, "a", "1"));
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("a"), T("k"))});
    EXPECT(write_one(&b, first).kind == REPLY_STATUS); /* A list would be in the way as well: */
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("a"), T("k"))});
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("x"))});
    EXPECT(write_one(&b, first).kind == REPLY_NIL && version(&b, "a") == 0);
    bench_close(&b);
}

/* An entry that a later version wrote: nothing of it may happen, and it may not be skipped. */
TEST(a_transaction_with_one_command_not_understood_is_not_applied)
{
    struct bench b;
    bench_open(&b);
    begin(&b);
    queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
    queue(&b, (struct request){.op = OP_GET, ARGS(T("k"))});
    b.blocks[1][0] = 200;
    uint8_t *block = NULL;
    const struct request exec = exec_of(&b);
    const struct raft_entry entry = {.term = 1,
                                     .hlc = MS0 << HLC_COUNTER_BITS,
                                     .kind = RAFT_ENTRY_COMMAND,
                                     .payload = encode(&exec, &block)};
    EXPECT(machine_apply(&b.machine, 1, &entry, &b.reply) == Q_EPROTO);
    EXPECT(b.machine.meta.applied_index == 0 && version(&b, "k") == 0);
    heap_free(block);
    bench_close(&b);
}

TEST(a_transaction_that_release_0_1_0_committed_without_effect_replays_without_effect)
{
    const enum op ops[] = {OP_INSPECT, OP_OUTCOME, OP_SIBLINGS, OP_REPLACE};
    struct bench b;
    bench_open(&b);
    for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++) {
        begin(&b);
        queue(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("1"))});
        queue(&b, (struct request){.op = ops[i], ARGS(T("k"))});
        EXPECT(write_one(&b, exec_of(&b)).kind == REPLY_ERROR);
        EXPECT(b.machine.meta.applied_index == i + 1 && version(&b, "k") == 0);
    }
    bench_close(&b);
}
