/* db/machine/request_ids/id_store and id_page: request ids in pages and in rows. */
#include "base/prng.h"
#include "db/machine/machine_private.h"
#include "db/machine/request_ids/id_page.h"
#include "db/text/request_id.h"
#include "unit/db/bench.h"

#include <stdio.h>

#define ID_SIZE 48

/* Counts up key `key` under the id `ms`-`name`. Returns the reply, or -1 for an error. */
static int64_t count(struct bench *bench, uint64_t ms, size_t name, size_t key, uint32_t flags)
{
    char id[ID_SIZE];
    char text[24];
    (void)snprintf(id, sizeof id, "%llu-%zu", (unsigned long long)ms, name);
    (void)snprintf(text, sizeof text, "key%zu", key);
    const struct request request = {.op = OP_INCRBY,
                                    .a = 1,
                                    .flags = flags,
                                    .request_id = T(id),
                                    .fingerprint = 1,
                                    ARGS(T(text))};
    const struct reply_item reply = apply(bench, &request);
    return reply.kind == REPLY_INTEGER ? reply.integer : -1;
}

static void restart(struct bench *bench)
{
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    machine_deinit(&bench->machine);
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
}

/* The rows of ID_ORDER, which must add up to the counters in META. */
static size_t stored_rows(struct bench *bench)
{
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, 1, SPACE_ID_ORDER);
    storage_key_space(&to, 1, SPACE_EXPIRY);
    const struct engine_ops *ops = bench->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(bench->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    size_t rows = 0;
    uint64_t ids = 0;
    uint64_t bytes = 0;
    for (; ops->iterator_next(iterator); rows++) {
        uint64_t held = 0;
        uint64_t size = 0;
        id_store_weigh(ops->iterator_key(iterator), ops->iterator_value(iterator), &held, &size);
        ids += held;
        bytes += size;
    }
    ops->iterator_free(iterator);
    REQUIRE(ids == bench->machine.meta.id_rows && bytes == bench->machine.meta.id_bytes);
    return rows;
}

struct sent {
    uint64_t ms;
    size_t name;
    size_t key;
    int64_t reply;
};

/* Mostly in bursts of one time; some ids are ahead, and some about to leave the window. */
static uint64_t draw_time(struct prng *prng, uint64_t now_ms)
{
    switch (prng_below(prng, 10)) {
    case 0: return now_ms + prng_below(prng, ID_AHEAD_MS);
    case 1: return now_ms - ID_KEEP_MS + prng_below(prng, 3);
    case 2: return now_ms - prng_below(prng, 100);
    default: return now_ms;
    }
}

TEST(repeats_get_the_first_reply_and_replicas_agree_whenever_they_commit_or_restart)
{
    static struct sent sent[600];
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct bench steady;
        struct bench restarted;
        struct prng prng;
        bench_open(&steady);
        bench_open(&restarted);
        prng_init(&prng, seed);
        for (size_t i = 0; i < sizeof sent / sizeof *sent; i++) {
            steady.ms += prng_below(&prng, prng_chance(&prng, 1, 40) ? ID_KEEP_MS / 2 : 2);
            restarted.ms = steady.ms;
            const bool repeats = i > 0 && prng_chance(&prng, 1, 3);
            sent[i] = repeats ? sent[i - 1 - prng_below(&prng, i < 80 ? i : 80)]
                              : (struct sent){draw_time(&prng, steady.ms), i / 2, i % 2, -1};
            const uint32_t flags = prng_chance(&prng, 4, 5) ? REQUEST_PACK_ID : 0;
            const int64_t reply = count(&steady, sent[i].ms, sent[i].name, sent[i].key, flags);
            REQUIRE(reply == count(&restarted, sent[i].ms, sent[i].name, sent[i].key, flags));
            REQUIRE(reply > 0 || sent[i].ms + ID_KEEP_MS < steady.ms);
            REQUIRE(!repeats || reply == sent[i].reply || reply == -1);
            sent[i].reply = repeats ? sent[i].reply : reply;
            restart(&restarted);
        }
        EXPECT(stored_rows(&steady) == stored_rows(&restarted));
        EXPECT(steady.machine.meta.id_evicted_ms > 0);
        EXPECT(machine_hash(&steady.machine) == machine_hash(&restarted.machine));
        bench_close(&steady);
        bench_close(&restarted);
    }
}

TEST(the_ids_of_a_millisecond_share_a_row_until_it_is_full)
{
    struct bench bench;
    bench_open(&bench);
    for (size_t i = 0; i < 3000; i++) {
        REQUIRE(count(&bench, MS0, i, 0, REQUEST_PACK_ID) == (int64_t)i + 1);
        REQUIRE(i != 1000 || stored_rows(&bench) == 1);
    }
    EXPECT(stored_rows(&bench) > 1);
    restart(&bench);
    for (size_t i = 0; i < 3000; i += 7) {
        REQUIRE(count(&bench, MS0, i, 0, 0) == (int64_t)i + 1);
    }
    bench_close(&bench);
}

TEST(over_the_cap_a_page_goes_with_the_id_that_its_last_entry_added)
{
    struct bench bench;
    bench_open(&bench);
    EXPECT(count(&bench, MS0, 0, 0, REQUEST_PACK_ID) == 1);
    bench.machine.meta.id_rows += ID_ROWS_MAX - 1;
    EXPECT(count(&bench, MS0, 1, 0, REQUEST_PACK_ID) == 2);
    bench.machine.meta.id_rows -= ID_ROWS_MAX - 1;
    EXPECT(stored_rows(&bench) == 0);
    EXPECT(count(&bench, MS0, 1, 0, REQUEST_PACK_ID) == -1);
    EXPECT(count(&bench, MS0 + 1, 1, 0, REQUEST_PACK_ID) == 3);
    bench_close(&bench);
}

TEST(a_page_reads_back_as_written_and_no_part_of_one_is_accepted)
{
    static const uint8_t bytes[64] =
        "-abcdefghijklmnopqrstuvwxyz0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct prng prng;
        struct id_record records[30];
        struct id_page page = {0};
        struct buf stored = {0};
        prng_init(&prng, seed);
        const size_t total = prng_between(&prng, 1, 30);
        for (size_t i = 0; i < total; i++) {
            records[i] =
                (struct id_record){(uint16_t)i, bytes_of(bytes, prng_between(&prng, 1, 41)),
                                   bytes_of(bytes, prng_below(&prng, 64))};
            REQUIRE(id_page_add(&page, &records[i]));
        }
        id_page_write(&page, &stored);
        for (size_t size = 0; size < buf_size(&stored); size++) {
            REQUIRE(!id_page_read(&page, bytes_of(buf_bytes(&stored).data, size)));
        }
        REQUIRE(id_page_read(&page, buf_bytes(&stored)) && id_page_count(&page) == total);
        for (size_t i = 0; i < total; i++) {
            struct bytes contents = {0};
            EXPECT(id_page_find(&page, records[i].slot, records[i].name, &contents));
            EXPECT(bytes_equal(contents, records[i].contents));
            EXPECT(!id_page_find(&page, 99, records[i].name, &contents));
        }
        id_page_deinit(&page);
        buf_deinit(&stored);
    }
}

/* As count, for one id and key. Without a user, it is the request of a node at version 7. */
static int64_t count_as(struct bench *bench, uint64_t ms, const char *user, uint32_t flags)
{
    char id[ID_SIZE];
    uint8_t room[REQUEST_ID_OWNED_SIZE_MAX];
    (void)snprintf(id, sizeof id, "%llu-same", (unsigned long long)ms);
    const struct request request = {.op = OP_INCRBY,
                                    .a = 1,
                                    .flags = flags,
                                    .request_id =
                                        user != NULL ? request_id_own(T(id), user, room) : T(id),
                                    .fingerprint = 1,
                                    ARGS(T("key"))};
    const struct reply_item reply = apply(bench, &request);
    return reply.kind == REPLY_INTEGER ? reply.integer : -1;
}

TEST(users_have_their_own_ids_and_an_id_without_a_user_matches_in_both_orders)
{
    for (int round = 0; round < 4; round++) {
        const uint32_t flags = round % 2 == 0 ? REQUEST_PACK_ID : 0;
        const bool is_old_first = round >= 2;
        struct bench bench;
        bench_open(&bench);
        const uint64_t ms = bench.ms;
        EXPECT(count_as(&bench, ms, is_old_first ? NULL : "ann", flags) == 1);
        for (int attempt = 0; attempt < 2; attempt++) {
            EXPECT(count_as(&bench, ms, "bob", flags) == (is_old_first ? 1 : 2));
            EXPECT(count_as(&bench, ms, "cy", flags) == (is_old_first ? 1 : 3));
            EXPECT(count_as(&bench, ms, "ann", flags) == 1);
            EXPECT(count_as(&bench, ms, NULL, flags) == 1);
            EXPECT(stored_rows(&bench) == (is_old_first || flags != 0 ? 1 : 3));
            restart(&bench);
        }
        bench_close(&bench);
    }
}

/* Copies the rows of ids, as a reshard does. */
static void copy_ids(struct bench *source, struct bench *target)
{
    REQUIRE(machine_commit(&source->machine) == Q_OK);
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, 1, SPACE_ID);
    storage_key_space(&to, 1, SPACE_ID_ORDER);
    const struct engine_ops *ops = source->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(source->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    while (ops->iterator_next(iterator)) {
        REQUIRE(ids_take(&target->machine, ops->iterator_key(iterator),
                         ops->iterator_value(iterator)) == Q_OK);
    }
    ops->iterator_free(iterator);
}

/* On a ring, the keys of one hash slot can be in several shards. */
TEST(a_reshard_keeps_the_id_of_a_user_although_another_has_it_in_the_target)
{
    struct bench source;
    struct bench target;
    bench_open(&source);
    bench_open(&target);
    const uint64_t ms = source.ms;
    EXPECT(count(&source, ms, 0, 0, 0) == 1);
    EXPECT(count_as(&source, ms, "ann", 0) == 1 && count_as(&source, ms, "cy", 0) == 2);
    EXPECT(count_as(&target, ms, "bob", 0) == 1);
    for (int round = 0; round < 2; round++) {
        copy_ids(&source, &target);
        EXPECT(stored_rows(&target) == 4);
    }
    EXPECT(count_as(&target, ms, "ann", 0) == 1 && count_as(&target, ms, "cy", 0) == 2);
    EXPECT(count_as(&target, ms, "bob", 0) == 1);
    bench_close(&source);
    bench_close(&target);
}

TEST(a_reshard_keeps_an_id_without_a_user_and_the_same_id_of_a_user_in_both_directions)
{
    for (int round = 0; round < 4; round++) {
        const uint32_t flags = round % 2 == 0 ? REQUEST_PACK_ID : 0;
        const bool is_old_copied = round < 2;
        struct bench source;
        struct bench target;
        struct bench next;
        bench_open(&source);
        bench_open(&target);
        bench_open(&next);
        const uint64_t ms = source.ms;
        struct bench *of_user = is_old_copied ? &target : &source;
        (void)apply(of_user, &(struct request){.op = OP_INCRBY, .a = 10, ARGS(T("key"))});
        EXPECT(count_as(&source, ms, is_old_copied ? NULL : "bob", 0) > 0);
        EXPECT(count_as(&target, ms, is_old_copied ? "bob" : NULL, flags) > 0);
        copy_ids(&source, &target);
        copy_ids(&source, &target);
        EXPECT(stored_rows(&target) == 2);
        restart(&target);
        copy_ids(&target, &next);
        struct bench *asked = flags != 0 ? &target : &next; /* copy_ids leaves pages behind. */
        EXPECT(count_as(asked, ms, "ann", 0) == 1 && count_as(asked, ms, NULL, 0) == 1);
        EXPECT(count_as(asked, ms, "bob", 0) == 11);
        bench_close(&source);
        bench_close(&target);
        bench_close(&next);
    }
}
