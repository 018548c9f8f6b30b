/* Expiry in the state machine: when a key is gone, and that nothing of it stays behind. */
#include "base/prng.h"
#include "db/machine/machine_private.h"
#include "unit/db/line.h"

#include <stdio.h>

static struct reply_item set_for(struct bench *b, const char *key, int64_t ms)
{
    return write_one(
        b, (struct request){.op = OP_SET, .flags = REQUEST_EXPIRES, .a = ms, ARGS(T(key), T("v"))});
}

static struct reply_item expire(struct bench *b, const char *key, int64_t ms, uint32_t flags)
{
    return write_one(b, (struct request){.op = OP_EXPIRE, .flags = flags, .a = ms, ARGS(T(key))});
}

static int64_t pttl(struct bench *b, const char *key)
{
    return read_one(b, (struct request){.op = OP_TTL, .a = 1, ARGS(T(key))}).integer;
}

static struct reply_item get(struct bench *b, const char *key)
{
    return read_one(b, (struct request){.op = OP_GET, ARGS(T(key))});
}

static void tick(struct bench *b)
{
    (void)write_one(b, (struct request){.op = OP_TICK});
}

/* Storage keys of a space. */
static size_t rows_in(struct bench *b, enum space space)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, 1, space);
    storage_key_space(&to, 1, space + 1);
    struct engine_iterator *iterator = b->engine->ops->iterator_new(
        b->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t count = 0;
    while (b->engine->ops->iterator_next(iterator)) {
        count++;
    }
    b->engine->ops->iterator_free(iterator);
    return count;
}

static bool is_empty(struct bench *b)
{
    const struct shard_meta *meta = &b->machine.meta;
    return rows_in(b, SPACE_KEY) == 0 && rows_in(b, SPACE_ELEMENT) == 0 &&
           rows_in(b, SPACE_EXPIRY) == 0 && meta->list_count == 0 && meta->expiring_count == 0 &&
           meta->expiring_from_ms == 0;
}

TEST(a_key_lives_until_shard_time_reaches_its_time_and_not_longer)
{
    struct bench b;
    bench_open(&b);
    EXPECT(is_text(set_for(&b, "k", 100), "OK"));
    EXPECT(b.machine.meta.expiring_count == 1 && b.machine.meta.expiring_from_ms == MS0 + 100);
    b.ms = MS0 + 99;
    tick(&b);
    EXPECT(is_text(get(&b, "k"), "v") && pttl(&b, "k") == 1);
    b.ms = MS0 + 100;
    tick(&b);
    EXPECT(get(&b, "k").kind == REPLY_NIL && pttl(&b, "k") == -2);
    EXPECT(is_empty(&b));
    bench_close(&b);
}

TEST(a_time_is_taken_from_the_stamp_of_the_entry)
{
    struct bench b;
    bench_open(&b);
    b.ms = MS0 + 5000;
    (void)set_for(&b, "k", 100);
    const struct request when = {.op = OP_TTL, .flags = REQUEST_ABSOLUTE, .a = 1, ARGS(T("k"))};
    EXPECT(read_one(&b, when).integer == (int64_t)MS0 + 5100);
    (void)write_one(&b, (struct request){.op = OP_SET,
                                         .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE,
                                         .a = (int64_t)MS0 + 9000,
                                         ARGS(T("k"), T("w"))});
    EXPECT(read_one(&b, when).integer == (int64_t)MS0 + 9000);
    /* The first time is forgotten with its row. */
    b.ms = MS0 + 5100;
    tick(&b);
    EXPECT(is_text(get(&b, "k"), "w"));
    EXPECT(b.machine.meta.expiring_from_ms == MS0 + 9000 && rows_in(&b, SPACE_EXPIRY) == 1);
    bench_close(&b);
}

TEST(remaining_times_are_told_in_both_units)
{
    struct bench b;
    bench_open(&b);
    (void)set_for(&b, "k", 1499);
    EXPECT(pttl(&b, "k") == 1499);
    const struct request seconds = {.op = OP_TTL, .a = 1000, ARGS(T("k"))};
    EXPECT(read_one(&b, seconds).integer == 1);
    (void)set_for(&b, "k", 1500);
    EXPECT(read_one(&b, seconds).integer == 2);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    EXPECT(read_one(&b, seconds).integer == -1);
    EXPECT(pttl(&b, "none") == -2);
    bench_close(&b);
}

TEST(a_write_clears_the_time_unless_it_keeps_it)
{
    struct bench b;
    bench_open(&b);
    (void)set_for(&b, "k", 100);
    EXPECT(write_one(&b, (struct request){.op = OP_APPEND, ARGS(T("k"), T("w"))}).integer == 2);
    EXPECT(pttl(&b, "k") == 100);
    (void)write_one(
        &b, (struct request){.op = OP_SET, .flags = REQUEST_KEEP_TTL, ARGS(T("k"), T("7"))});
    EXPECT(pttl(&b, "k") == 100);
    (void)write_one(&b, (struct request){.op = OP_INCRBY, .a = 1, ARGS(T("k"))});
    EXPECT(pttl(&b, "k") == 100);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    EXPECT(pttl(&b, "k") == -1 && b.machine.meta.expiring_count == 0);
    (void)set_for(&b, "k", 100);
    (void)write_one(&b, (struct request){.op = OP_MSET, ARGS(T("k"), T("v"), T("k"), T("w"))});
    EXPECT(pttl(&b, "k") == -1);
    (void)set_for(&b, "k", 100);
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("k"))});
    EXPECT(is_empty(&b));
    bench_close(&b);
}

TEST(a_key_that_is_gone_is_not_there_for_any_condition)
{
    struct bench b;
    bench_open(&b);
    /* Nothing purges between: each operation itself meets the key beyond its time. */
    for (int i = 0; i < 8; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "k%d", i);
        (void)set_for(&b, key, 100);
        b.machine.meta.expiring_from_ms = MS0 + 1000000;
    }
    b.ms = MS0 + 100;
    EXPECT(is_text(
        write_one(&b, (struct request){.op = OP_SET, .flags = REQUEST_NX, ARGS(T("k0"), T("w"))}),
        "OK"));
    EXPECT(pttl(&b, "k0") == -1);
    EXPECT(write_one(&b, (struct request){.op = OP_SET, .flags = REQUEST_XX, ARGS(T("k1"), T("w"))})
               .kind == REPLY_NIL);
    EXPECT(write_one(
               &b,
               (struct request){.op = OP_SET, .flags = REQUEST_IFEQ, ARGS(T("k2"), T("w"), T("v"))})
               .kind == REPLY_NIL);
    EXPECT(write_one(&b, (struct request){.op = OP_DEL, ARGS(T("k3"))}).integer == 0);
    EXPECT(write_one(&b, (struct request){.op = OP_APPEND, ARGS(T("k4"), T("w"))}).integer == 1);
    EXPECT(write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("k5"), T("w"))}).integer == 1);
    EXPECT(expire(&b, "k6", 100, 0).integer == 0);
    EXPECT(write_one(&b, (struct request){.op = OP_GETDEL, ARGS(T("k7"))}).kind == REPLY_NIL);
    EXPECT(b.machine.meta.expiring_count == 0 && rows_in(&b, SPACE_EXPIRY) == 0);
    EXPECT(rows_in(&b, SPACE_KEY) == 3);
    bench_close(&b);
}

TEST(reads_do_not_see_what_is_gone_and_not_removed_yet)
{
    struct bench b;
    bench_open(&b);
    (void)set_for(&b, "k", 100);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("stays"), T("v"))});
    b.machine.meta.expiring_from_ms = MS0 + 1000000; /* Nothing purges. */
    b.ms = MS0 + 100;
    tick(&b);
    EXPECT(rows_in(&b, SPACE_KEY) == 2);
    EXPECT(get(&b, "k").kind == REPLY_NIL);
    EXPECT(read_one(&b, (struct request){.op = OP_EXISTS, ARGS(T("k"), T("stays"))}).integer == 1);
    EXPECT(is_text(read_one(&b, (struct request){.op = OP_TYPE, ARGS(T("k"))}), "none"));
    EXPECT(read_one(&b, (struct request){.op = OP_STRLEN, ARGS(T("k"))}).integer == 0);
    (void)read_one(&b, (struct request){.op = OP_MGET, ARGS(T("k"))});
    struct reader r = reader_of(buf_bytes(&b.reply));
    struct reply_item item;
    EXPECT(reply_read(&r, &item) && reply_read(&r, &item) && item.kind == REPLY_NIL);
    (void)read_one(&b, (struct request){.op = OP_SCAN, .b = 10});
    r = reader_of(buf_bytes(&b.reply));
    EXPECT(reply_read(&r, &item) && reply_read(&r, &item) && reply_read(&r, &item));
    EXPECT(item.integer == 1 && reply_read(&r, &item) && is_text(item, "stays"));
    bench_close(&b);
}

TEST(lists_expire_with_their_elements)
{
    struct bench b;
    bench_open(&b);
    for (int i = 0; i < 100; i++) {
        (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("l"), T("x"))});
    }
    EXPECT(expire(&b, "l", 100, 0).integer == 1);
    EXPECT(write_one(&b, (struct request){.op = OP_LPOP, .a = 3, ARGS(T("l"))}).integer == 3);
    EXPECT(write_one(&b, (struct request){.op = OP_LPUSH, ARGS(T("l"), T("y"))}).integer == 98);
    EXPECT(pttl(&b, "l") == 100);
    b.ms = MS0 + 100;
    tick(&b);
    EXPECT(is_empty(&b));
    /* One that is emptied before its time leaves no row behind. */
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("l"), T("x"))});
    (void)expire(&b, "l", 100, 0);
    (void)write_one(&b, (struct request){.op = OP_RPOP, .a = -1, ARGS(T("l"))});
    EXPECT(is_empty(&b));
    /* One that is replaced by a string keeps its time when that is asked for. */
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("l"), T("x"))});
    (void)expire(&b, "l", 100, 0);
    (void)write_one(
        &b, (struct request){.op = OP_SET, .flags = REQUEST_KEEP_TTL, ARGS(T("l"), T("s"))});
    EXPECT(pttl(&b, "l") == 100 && rows_in(&b, SPACE_EXPIRY) == 1);
    EXPECT(b.machine.meta.list_count == 0 && rows_in(&b, SPACE_ELEMENT) == 0);
    bench_close(&b);
}

TEST(conditions_of_expire_follow_redis)
{
    struct bench b;
    bench_open(&b);
    EXPECT(expire(&b, "k", 100, 0).integer == 0);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    EXPECT(expire(&b, "k", 100, REQUEST_XX).integer == 0);
    EXPECT(expire(&b, "k", 100, REQUEST_GT).integer == 0);
    EXPECT(expire(&b, "k", 100, REQUEST_NX).integer == 1);
    EXPECT(expire(&b, "k", 100, REQUEST_NX).integer == 0);
    EXPECT(expire(&b, "k", 100, REQUEST_GT).integer == 0);
    EXPECT(expire(&b, "k", 100, REQUEST_LT).integer == 0);
    EXPECT(expire(&b, "k", 101, REQUEST_GT).integer == 1 && pttl(&b, "k") == 101);
    EXPECT(expire(&b, "k", 99, REQUEST_LT | REQUEST_XX).integer == 1 && pttl(&b, "k") == 99);
    EXPECT(write_one(&b, (struct request){.op = OP_PERSIST, ARGS(T("k"))}).integer == 1);
    EXPECT(write_one(&b, (struct request){.op = OP_PERSIST, ARGS(T("k"))}).integer == 0);
    EXPECT(expire(&b, "k", 50, REQUEST_LT).integer == 1 && pttl(&b, "k") == 50);
    bench_close(&b);
}

TEST(a_time_that_has_passed_removes_the_key)
{
    struct bench b;
    bench_open(&b);
    const int64_t passed[] = {0, -1, INT64_MIN};
    for (size_t i = 0; i < sizeof passed / sizeof passed[0]; i++) {
        (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
        EXPECT(expire(&b, "k", passed[i], 0).integer == 1);
        EXPECT(is_empty(&b));
    }
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("k"), T("v"))});
    const struct request set = {.op = OP_SET,
                                .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE,
                                .a = (int64_t)MS0,
                                ARGS(T("k"), T("v"))};
    EXPECT(is_text(write_one(&b, set), "OK"));
    EXPECT(is_empty(&b));
    /* A shard in which nothing expires and no list is writes blindly, but not then. */
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    EXPECT(is_text(write_one(&b, set), "OK"));
    EXPECT(is_empty(&b));
    (void)set_for(&b, "k", 100);
    const struct request getex = {
        .op = OP_GETEX, .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE, .a = 1, ARGS(T("k"))};
    EXPECT(is_text(write_one(&b, getex), "v"));
    EXPECT(is_empty(&b));
    bench_close(&b);
}

TEST(a_time_that_would_overflow_is_the_last_there_is)
{
    struct bench b;
    bench_open(&b);
    (void)set_for(&b, "k", INT64_MAX);
    const struct request when = {.op = OP_TTL, .flags = REQUEST_ABSOLUTE, .a = 1, ARGS(T("k"))};
    EXPECT(read_one(&b, when).integer == INT64_MAX);
    b.ms = (UINT64_C(1) << 47);
    tick(&b);
    EXPECT(is_text(get(&b, "k"), "v"));
    bench_close(&b);
}

TEST(getex_and_getdel_read_and_change)
{
    struct bench b;
    bench_open(&b);
    const struct request plain = {.op = OP_GETEX, ARGS(T("k"))};
    EXPECT(write_one(&b, plain).kind == REPLY_NIL);
    (void)set_for(&b, "k", 100);
    EXPECT(is_text(write_one(&b, plain), "v") && pttl(&b, "k") == 100);
    EXPECT(is_text(
        write_one(
            &b, (struct request){.op = OP_GETEX, .flags = REQUEST_EXPIRES, .a = 700, ARGS(T("k"))}),
        "v"));
    EXPECT(pttl(&b, "k") == 700);
    EXPECT(is_text(
        write_one(&b, (struct request){.op = OP_GETEX, .flags = REQUEST_PERSIST, ARGS(T("k"))}),
        "v"));
    EXPECT(pttl(&b, "k") == -1);
    EXPECT(is_text(write_one(&b, (struct request){.op = OP_GETDEL, ARGS(T("k"))}), "v"));
    EXPECT(is_empty(&b));
    (void)write_one(&b, (struct request){.op = OP_RPUSH, ARGS(T("l"), T("x"))});
    EXPECT(write_one(&b, (struct request){.op = OP_GETDEL, ARGS(T("l"))}).kind == REPLY_ERROR);
    EXPECT(write_one(&b, (struct request){.op = OP_GETEX, ARGS(T("l"))}).kind == REPLY_ERROR);
    EXPECT(b.machine.meta.list_count == 1);
    bench_close(&b);
}

static void fill(struct bench *b, int count, int64_t ms)
{
    for (int i = 0; i < count; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "fill%d", i);
        (void)set_for(b, key, ms);
    }
}

TEST(an_entry_removes_its_share_and_leaves_the_rest_to_the_next)
{
    struct bench b;
    bench_open(&b);
    fill(&b, 3 * PURGE_PER_ENTRY + 1, 100);
    b.ms = MS0 + 100;
    const struct request other = {.op = OP_DEL, ARGS(T("none"))};
    (void)write_one(&b, other);
    EXPECT(b.machine.meta.expiring_count == 2 * PURGE_PER_ENTRY + 1);
    EXPECT(b.machine.meta.expiring_from_ms == MS0 + 100);
    EXPECT(get(&b, "fill0").kind == REPLY_NIL);
    (void)write_one(&b, other);
    (void)write_one(&b, other);
    EXPECT(b.machine.meta.expiring_count == 1);
    (void)write_one(&b, other);
    EXPECT(is_empty(&b));
    bench_close(&b);
}

TEST(a_tick_removes_more_than_other_entries)
{
    struct bench b;
    bench_open(&b);
    fill(&b, PURGE_PER_TICK + 1, 100);
    b.ms = MS0 + 100;
    tick(&b);
    EXPECT(b.machine.meta.expiring_count == 1);
    tick(&b);
    EXPECT(is_empty(&b));
    bench_close(&b);
}

TEST(without_keys_that_expire_a_set_reads_nothing)
{
    struct bench b;
    bench_open(&b);
    (void)write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("v"))});
    /* What is there is damaged, and nobody notices. */
    struct storage_key key;
    storage_key_of(&key, 1, T("k"));
    const struct engine_operation damage = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&key), .value = T("")};
    EXPECT(b.engine->ops->write(b.engine, &damage, 1) == Q_OK);
    EXPECT(is_text(write_one(&b, (struct request){.op = OP_SET, ARGS(T("k"), T("w"))}), "OK"));
    EXPECT(b.engine->ops->write(b.engine, &damage, 1) == Q_OK);
    EXPECT(is_text(set_for(&b, "k", 100), "OK"));
    EXPECT(b.machine.meta.expiring_count == 1);
    bench_close(&b);
}

TEST(the_earliest_time_is_found_and_follows_what_changes)
{
    struct bench b;
    uint64_t ms = 0;
    bench_open(&b);
    EXPECT(machine_next_expiry(&b.machine, &ms) == Q_OK && ms == UINT64_MAX);
    (void)set_for(&b, "a", 300);
    (void)set_for(&b, "b", 100);
    EXPECT(machine_next_expiry(&b.machine, &ms) == Q_OK && ms == MS0 + 100);
    (void)write_one(&b, (struct request){.op = OP_DEL, ARGS(T("b"))});
    EXPECT(machine_next_expiry(&b.machine, &ms) == Q_OK && ms == MS0 + 300);
    EXPECT(b.machine.meta.expiring_from_ms == MS0 + 100); /* A bound: no look at the engine. */
    b.ms = MS0 + 100;
    tick(&b);
    EXPECT(b.machine.meta.expiring_from_ms == MS0 + 300);
    bench_close(&b);
}

TEST(a_reader_is_told_what_its_clock_has_passed_and_shard_time_has_not)
{
    struct bench b;
    uint64_t due = 7;
    bench_open(&b);
    (void)set_for(&b, "a", 100);
    (void)set_for(&b, "b", 200);
    const struct request both = {.op = OP_EXISTS, ARGS(T("a"), T("b"))};
    buf_clear(&b.reply);
    EXPECT(machine_read_at(&b.machine, &both, MS0 + 99, &b.reply, &due) == Q_OK && due == 0);
    EXPECT(machine_read_at(&b.machine, &both, MS0 + 100, &b.reply, &due) == Q_OK);
    EXPECT(due == MS0 + 100);
    EXPECT(machine_read_at(&b.machine, &both, MS0 + 900, &b.reply, &due) == Q_OK);
    EXPECT(due == MS0 + 200);
    /* Remaining times are by the reader's clock. */
    const struct request ttl = {.op = OP_TTL, .a = 1, ARGS(T("b"))};
    buf_clear(&b.reply);
    EXPECT(machine_read_at(&b.machine, &ttl, MS0 + 150, &b.reply, &due) == Q_OK && due == 0);
    struct reader r = reader_of(buf_bytes(&b.reply));
    struct reply_item item;
    EXPECT(reply_read(&r, &item) && item.integer == 50);
    b.ms = MS0 + 200;
    tick(&b);
    EXPECT(machine_read_at(&b.machine, &both, MS0 + 900, &b.reply, &due) == Q_OK && due == 0);
    bench_close(&b);
}

TEST(an_index_that_does_not_match_its_keys_stops_the_machine)
{
    struct bench b;
    bench_open(&b);
    (void)set_for(&b, "k", 100);
    struct storage_key key;
    storage_key_of(&key, 1, T("k"));
    const struct engine_operation lose = {.kind = ENGINE_DELETE, .key = storage_key_bytes(&key)};
    EXPECT(b.engine->ops->write(b.engine, &lose, 1) == Q_OK);
    const struct raft_entry entry = {
        .term = 1, .hlc = ((MS0 + 100) << HLC_COUNTER_BITS), .kind = RAFT_ENTRY_NOOP};
    EXPECT(machine_apply(&b.machine, b.index + 1, &entry, &b.reply) == Q_ECORRUPT);
    bench_close(&b);
}

TEST(a_header_with_unknown_flags_or_no_time_is_damage)
{
    const uint8_t wrong[][VALUE_HEADER_SIZE_MAX] = {{'S', 2},
                                                    {'S', 4},
                                                    {'h', VALUE_FIELDS_EXPIRE},
                                                    {'S', VALUE_EXPIRES},
                                                    {'S', 0xff, 0, 0, 0, 0, 0, 0, 0, 0, 1}};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct reader r = reader_of(bytes_of(wrong[i], sizeof wrong[i]));
        struct value_header header;
        value_header_read(&r, &header);
        EXPECT(r.failed);
    }
    uint8_t memory[18];
    struct writer w = writer_of(memory, sizeof memory);
    value_header_write(&w, &(struct value_header){.type = 'L', .hlc = 5, .expires_ms = 9});
    EXPECT(!w.failed && writer_size(&w) == sizeof memory);
    struct reader r = reader_of(bytes_of(memory, sizeof memory));
    struct value_header header;
    value_header_read(&r, &header);
    EXPECT(reader_is_done(&r) && header.type == 'L' && header.hlc == 5 && header.expires_ms == 9);
}

TEST(a_state_from_before_expiry_is_read)
{
    struct engine *engine = memory_engine_new();
    struct storage_key key;
    storage_key_meta(&key, 1);
    uint8_t meta[57] = {9};
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&key), .value = bytes_of(meta, 56)};
    EXPECT(engine->ops->write(engine, &put, 1) == Q_OK);
    struct machine machine;
    EXPECT(machine_init(&machine, engine, 1) == Q_OK);
    EXPECT(machine.meta.applied_index == 9 && machine.meta.expiring_count == 0);
    machine_deinit(&machine);
    const struct engine_operation longer = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&key), .value = bytes_of(meta, 57)};
    EXPECT(engine->ops->write(engine, &longer, 1) == Q_OK);
    EXPECT(machine_init(&machine, engine, 1) == Q_ECORRUPT);
    engine->ops->close(engine);
}

static int init_with_meta(struct engine *engine, struct machine *machine, struct bytes meta)
{
    struct storage_key key;
    storage_key_meta(&key, 1);
    const struct engine_operation put = {
        .kind = ENGINE_PUT, .key = storage_key_bytes(&key), .value = meta};
    REQUIRE(engine->ops->write(engine, &put, 1) == Q_OK);
    return machine_init(machine, engine, 1);
}

TEST(a_state_from_before_members_were_in_it_is_told_them)
{
    struct engine *engine = memory_engine_new();
    struct machine machine;
    struct raft_configuration three;
    struct raft_configuration five;
    raft_configuration_first(&three, 3);
    raft_configuration_first(&five, 5);
    uint8_t meta[72 + RAFT_CONFIGURATION_SIZE_MAX] = {9};
    EXPECT(init_with_meta(engine, &machine, bytes_of(meta, 72)) == Q_OK);
    EXPECT(raft_configuration_is_none(&machine.meta.members));
    machine_set_members(&machine, &three);
    machine_set_members(&machine, &five); /* It knows them by now. */
    EXPECT(raft_configuration_equal(&machine.meta.members, &three));
    EXPECT(machine_commit(&machine) == Q_OK);
    machine_deinit(&machine);
    EXPECT(machine_init(&machine, engine, 1) == Q_OK);
    EXPECT(raft_configuration_equal(&machine.meta.members, &three));
    machine_deinit(&machine);
    /* Cut off, too long, or not valid. */
    struct writer w = writer_of(meta + 72, sizeof meta - 72);
    raft_configuration_encode(&five, &w);
    const size_t size = 72 + writer_size(&w);
    EXPECT(init_with_meta(engine, &machine, bytes_of(meta, size - 1)) == Q_ECORRUPT);
    EXPECT(init_with_meta(engine, &machine, bytes_of(meta, size + 1)) == Q_ECORRUPT);
    meta[76] = 2;
    EXPECT(init_with_meta(engine, &machine, bytes_of(meta, size)) == Q_ECORRUPT);
    engine->ops->close(engine);
}

TEST(nothing_expires_during_a_hold_and_all_that_is_overdue_does_after_it)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    EXPECT(line_says(&b, RESP2, "Q.HOLDEXPIRY", ":1"));
    EXPECT(line_says(&b, RESP2, "Q.HOLDEXPIRY", ":0"));
    EXPECT(line_says(&b, RESP2, "SET old v PXAT 1000", "+OK"));
    EXPECT(line_says(&b, RESP2, "SET kept v PX 10", "+OK"));
    EXPECT(line_says(&b, RESP2, "HSET hash a 1 b 2", ":2"));
    EXPECT(line_says(&b, RESP2, "HPEXPIRE hash 10 FIELDS 1 a", "*1 :1"));
    b.ms += 1000;
    tick(&b);
    struct machine restarted;
    uint64_t due_ms = 0;
    REQUIRE(machine_init(&restarted, b.engine, 1) == Q_OK);
    EXPECT(machine_next_expiry(&restarted, &due_ms) == Q_OK && due_ms == UINT64_MAX);
    EXPECT(machine_last_due(&restarted, b.ms + 1000, &due_ms) == Q_OK && due_ms == 0);
    machine_deinit(&restarted);
    EXPECT(line_says(&b, RESP2, "PEXPIRETIME old", ":1000"));
    EXPECT(line_says(&b, RESP2, "HLEN hash", ":2"));
    EXPECT(line_says(&b, RESP2, "PERSIST kept", ":1"));
    EXPECT(line_says(&b, RESP2, "Q.RESUMEEXPIRY", ":1"));
    EXPECT(line_says(&b, RESP2, "EXISTS old kept", ":1"));
    EXPECT(line_says(&b, RESP2, "HKEYS hash", "*1 $1 b"));
    tick(&b);
    EXPECT(rows_in(&b, SPACE_EXPIRY) == 0);
    bench_close(&b);
}

TEST(a_hold_brings_no_expired_key_back_and_ends_with_a_flush)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    b.machine.purge_max = 1;
    EXPECT(line_says(&b, RESP2, "MSETEX 3 a v b v c v PX 10", ":1"));
    EXPECT(line_says(&b, RESP2, "SET later v PX 500", "+OK"));
    b.ms += 100;
    EXPECT(line_says(&b, RESP2, "Q.HOLDEXPIRY", ":1"));
    EXPECT(rows_in(&b, SPACE_KEY) == 3);
    b.ms += 1000;
    EXPECT(line_says(&b, RESP2, "EXISTS a b c", ":0"));
    tick(&b);
    tick(&b);
    tick(&b);
    EXPECT(rows_in(&b, SPACE_KEY) == 1 && line_says(&b, RESP2, "EXISTS later", ":1"));
    for (int i = 0; i < 2; i++) { /* With keys, and without. */
        EXPECT(line_says(&b, RESP2, "FLUSHDB", "+OK"));
        EXPECT(line_says(&b, RESP2, "Q.HOLDEXPIRY", ":1"));
    }
    bench_close(&b);
}
