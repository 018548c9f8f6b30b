/* db/machine/migration/slot_copy and staging: a source that is written to while its slots are
 * copied. */
#include "base/prng.h"
#include "core/cluster/slot.h"
#include "db/machine/layers/pinned_engine.h"
#include "db/machine/machine_private.h"
#include "db/machine/migration/copy_format.h"
#include "db/machine/migration/slot_copy.h"
#include "db/types/key/flush.h"
#include "harness/seeds.h"
#include "unit/db/collection/rows.h"
#include "unit/db/line.h"
#include "unit/db/machine/reshard_plan.h"

#define KEY_COUNT 8 /* The last one stays at the source. */

struct move {
    struct bench source;
    struct bench target;
    struct buf plan;
    struct slot_copy *copy;
    struct copy_head head;
    bool is_version_4;
    char keys[KEY_COUNT][32];
};

static void hand_over(struct move *move, struct bench *bench, int64_t b)
{
    const struct request request = {.op = OP_HAND_OVER,
                                    .a = bench == &move->source ? GIVER : TAKER,
                                    .b = b,
                                    ARGS(buf_bytes(&move->plan))};
    REQUIRE(write_one(bench, request).kind == REPLY_STATUS);
}

static void move_open(struct move *move, uint32_t purge_max)
{
    *move = (struct move){.plan = make_plan()};
    bench_open(&move->source);
    bench_open(&move->target);
    move->source.machine.purge_max = purge_max;
    move->target.machine.purge_max = purge_max;
    bench_use_trees(&move->target);
    hand_over(move, &move->source, 0);
    const struct migration_tables *tables = move->source.machine.ownership.tables;
    for (unsigned found = 0, n = 0; found < KEY_COUNT; n++) {
        (void)snprintf(move->keys[found], sizeof move->keys[found], "{%u}%u", n / 2, n % 2);
        const struct bytes key = T(move->keys[found]);
        found +=
            placement_index_of_key(&tables->before, key) == GIVER &&
            placement_index_of_key(&tables->after, key) == (found + 1 < KEY_COUNT ? TAKER : GIVER);
    }
}

static void move_close(struct move *move)
{
    slot_copy_free(move->copy);
    bench_close(&move->source);
    bench_close(&move->target);
    buf_deinit(&move->plan);
}

static void begin_copy(struct move *move)
{
    slot_copy_free(move->copy);
    move->copy = slot_copy_new(&move->source.machine, 0, SIZE_MAX);
    move->head =
        (struct copy_head){.copy_id = move->head.copy_id + 1, .defers_expiry = !move->is_version_4};
}

/* Offers the pending records as the part with that number, and returns the answer. */
static int64_t offer(struct move *move, uint32_t number)
{
    const struct slot_copy_status *status = slot_copy_status(move->copy);
    uint8_t heads[MIGRATION_HEAD_SIZE + COPY_HEAD_SIZE];
    struct writer w = writer_of(heads, sizeof heads);
    migration_head_write(&w, &(struct migration_head){.index = TAKER,
                                                      .giver = GIVER,
                                                      .end = status->end,
                                                      .is_last = status->is_complete});
    struct copy_head head = move->head;
    head.part = number;
    copy_head_write(&w, &head);
    const struct request request = {.op = OP_STAGE,
                                    ARGS(buf_bytes(&move->plan),
                                         bytes_of(heads, MIGRATION_HEAD_SIZE),
                                         bytes_of(heads + MIGRATION_HEAD_SIZE, COPY_HEAD_SIZE),
                                         buf_bytes(slot_copy_records(move->copy, TAKER)))};
    move->target.ms = move->source.ms;
    const struct reply_item reply = write_one(&move->target, request);
    REQUIRE(reply.kind == REPLY_INTEGER);
    return reply.integer;
}

/* Returns the view for end_scan. */
static struct engine *begin_scan(struct move *move)
{
    slot_copy_begin_scan(move->copy);
    struct engine *view = pinned_new(move->source.machine.engine);
    return view;
}

static void end_scan(struct move *move, struct engine *view, size_t size)
{
    REQUIRE(slot_copy_scan(move->copy, view, size, SIZE_MAX) == Q_OK);
    slot_copy_end_scan(move->copy);
    view->ops->close(view);
}

/* The part also comes too early, and twice. */
static void send_part(struct move *move, size_t size, bool is_frozen)
{
    REQUIRE(slot_copy_produce(move->copy, size, is_frozen) == Q_OK);
    end_scan(move, begin_scan(move), size);
    const uint32_t number = move->head.part++;
    REQUIRE(offer(move, number + 1) == number);
    for (int tries = 0; offer(move, number) != number + 1; tries++) {
        REQUIRE(number == 0 && tries < 10000); /* An earlier copy is being discarded. */
    }
    REQUIRE(offer(move, number) ==
            (slot_copy_status(move->copy)->is_complete ? -(int64_t)SLOT_COUNT : number + 1));
    buf_clear(slot_copy_records(move->copy, TAKER));
}

/* Returns the bytes that were sent while the keys were frozen. */
static uint64_t finish(struct move *move)
{
    const uint64_t before = slot_copy_status(move->copy)->produced;
    hand_over(move, &move->source,
              (int64_t)SLOT_COUNT << 16 | (move->is_version_4 ? 0 : MIGRATION_KEEPS_FROZEN));
    while (!slot_copy_status(move->copy)->is_complete) {
        send_part(move, 300, true);
        move->source.ms += 1;
        (void)write_one(&move->source, (struct request){.op = OP_TICK});
    }
    return slot_copy_status(move->copy)->produced - before;
}

static void write_randomly(struct move *move, struct prng *prng)
{
    /* K stands for a key, N for a number, and * for 20 numbers. */
    static const char *const COMMANDS[] = {
        "RPUSH K *",    "RPUSH K *",       "LPUSH K *",  "HSET K *",
        "HSET K *",     "SADD K *",        "ZADD K *",   "ZADD K *",
        "LTRIM K N -1", "LPOP K 9",        "HDEL K *",   "ZREMRANGEBYRANK K 3 N",
        "SET K N PX N", "DEL K",           "RENAME K K", "COPY K K REPLACE",
        "PEXPIRE K N",  "PEXPIRE K 99999", "PERSIST K"};
    struct buf line = {0};
    const char *command = COMMANDS[prng_below(prng, sizeof COMMANDS / sizeof COMMANDS[0])];
    for (const char *at = command; *at != '\0'; at++) {
        const bool is_placeholder = at > command && at[-1] == ' ' && strchr("KN*", *at) != NULL;
        if (!is_placeholder) {
            buf_append(&line, bytes_of(at, 1));
        } else if (*at == 'K') {
            buf_append_text(&line, move->keys[prng_below(prng, KEY_COUNT)]);
        } else {
            for (int i = *at == '*' ? 20 : 1; i > 0; i--) {
                buf_append_format(&line, "%u%s", (unsigned)prng_between(prng, 1, 90),
                                  i > 1 ? " " : "");
            }
        }
    }
    buf_append_uint(&line, 0, 1);
    move->source.ms += 1;
    for (int i = command[1] == 'P' && prng_chance(prng, 1, 8) ? 25 : 1; i > 0; i--) {
        (void)line_run(&move->source, (const char *)buf_bytes(&line).data);
    }
    buf_deinit(&line);
}

/* Appends what clients can see of a key. */
static void describe(struct bench *bench, const char *key, struct buf *out)
{
    static const char *const READS[] = {"TYPE", "DUMP", "PEXPIRETIME"};
    for (size_t i = 0; i < sizeof READS / sizeof READS[0]; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "%s %.31s", READS[i], key);
        (void)line_run(bench, line);
        REQUIRE(reply_error_text(buf_bytes(&bench->reply)).size == 0);
        buf_append(out, buf_bytes(&bench->reply));
    }
}

static void expect_no_rows(struct bench *bench)
{
    (void)maintain_fully(bench);
    for (enum space space = SPACE_KEY; space < SPACE_END; space++) {
        REQUIRE(rows_of_space(bench, space) == 0);
    }
    REQUIRE(bench->machine.meta.layout.key_count == 0 && bench->machine.meta.list_count == 0 &&
            bench->machine.meta.expiring_count == 0);
}

static void expect_same_keys_and_no_other_rows(struct move *move)
{
    move->source.machine.ownership.frozen = 0; /* So that it can be read. */
    move->target.ms = move->source.ms;
    (void)write_one(&move->target, (struct request){.op = OP_TICK});
    for (size_t i = 0; i + 1 < KEY_COUNT; i++) {
        struct buf seen[2] = {{0}};
        describe(&move->source, move->keys[i], &seen[0]);
        describe(&move->target, move->keys[i], &seen[1]);
        REQUIRE(bytes_equal(buf_bytes(&seen[0]), buf_bytes(&seen[1])));
        buf_deinit(&seen[0]);
        buf_deinit(&seen[1]);
        (void)write_one(&move->target, (struct request){.op = OP_DEL, ARGS(T(move->keys[i]))});
    }
    expect_no_rows(&move->target);
}

TEST(the_target_ends_with_exactly_the_keys_of_the_source_whatever_is_written_meanwhile)
{
    const struct seeds seeds = seeds_of("SLOT_COPY", seeds_count(60, 3000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct move move;
        struct prng prng;
        seeds_announce(seed);
        prng_init(&prng, seed);
        move_open(&move, 1);
        move.is_version_4 = seed % 3 == 0;
        if (seed % 4 == 0) { /* In the layout of 0.1.0. */
            (void)write_one(&move.source, (struct request){.op = OP_RPUSH,
                                                           ARGS(T(move.keys[0]), T("a"), T("b"))});
        }
        bench_use_trees(&move.source);
        for (uint64_t i = prng_below(&prng, 40); i > 0; i--) {
            write_randomly(&move, &prng);
        }
        begin_copy(&move);
        for (uint64_t i = prng_below(&prng, 120); i > 0; i--) {
            struct engine *view = prng_chance(&prng, 1, 3) ? begin_scan(&move) : NULL;
            write_randomly(&move, &prng);
            if (prng_chance(&prng, 1, 200)) {
                (void)write_one(&move.source, (struct request){.op = flush_op()});
            }
            if (view != NULL) {
                end_scan(&move, view, prng_between(&prng, 1, 500));
            }
            if (slot_copy_status(move.copy)->is_broken || prng_chance(&prng, 1, 60)) {
                begin_copy(&move);
            } else if (prng_chance(&prng, 1, 2)) {
                send_part(&move, prng_between(&prng, 1, 3000), false);
            }
        }
        (void)finish(&move);
        EXPECT(move.target.machine.ownership.received[GIVER] == SLOT_COUNT);
        expect_same_keys_and_no_other_rows(&move);
        move_close(&move);
    }
}

static void stage_large_key(struct move *move)
{
    move_open(move, 0);
    bench_use_trees(&move->source);
    fill_tree(&move->source, move->keys[0], 30000);
    begin_copy(move);
    while (!slot_copy_status(move->copy)->is_scanned) {
        send_part(move, 20000, false);
    }
}

TEST(a_large_key_is_frozen_only_for_its_last_changes_even_if_it_expires_or_is_renamed)
{
    struct move move;
    stage_large_key(&move);
    (void)write_one(&move.source,
                    (struct request){.op = OP_RENAME, ARGS(T(move.keys[0]), T(move.keys[1]))});
    (void)write_one(&move.source,
                    (struct request){.op = OP_EXPIRE, .a = 9999, ARGS(T(move.keys[1]))});
    EXPECT(finish(&move) < 2000);
    EXPECT(holds_numbers(&move.target, move.keys[1], 30000));
    move_close(&move);
}

TEST(a_reshard_that_ends_without_the_last_part_leaves_nothing_of_the_copy)
{
    struct move move;
    stage_large_key(&move);
    EXPECT(rows_of_space(&move.target, SPACE_PAGE) > 200);
    hand_over(&move, &move.target, SLOT_COUNT | (int64_t)SLOT_COUNT << 16 | MIGRATION_SETTLE);
    EXPECT(migration_is_settled(&move.target.machine.ownership));
    expect_no_rows(&move.target);
    move_close(&move);
}

/* Returns how many keys a tick reports as expired. */
static size_t tick(struct bench *bench)
{
    bench->ms++;
    (void)apply(bench, &(struct request){.op = OP_TICK});
    size_t count = 0;
    struct machine_change change;
    for (size_t at = 0; machine_next_change(&bench->machine, &at, &change);) {
        count += change.op == OP_TICK && change.is_gone;
    }
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    return count;
}

static size_t tick_often(struct bench *bench)
{
    size_t count = 0;
    for (int i = 0; i < 20; i++) {
        count += tick(bench);
    }
    return count;
}

TEST(a_key_that_is_overdue_while_it_is_staged_is_reported_by_the_target_once_it_owns_it)
{
    enum { STAGED_COUNT = 600 };
    struct move move;
    char line[96];
    move_open(&move, 0);
    bench_use_trees(&move.source);
    (void)line_run(&move.source, "Q.HOLDEXPIRY");
    for (int i = 0; i < STAGED_COUNT; i++) {
        (void)snprintf(line, sizeof line, "SET %.31s:%d v PX %d", move.keys[0], i, 1000 + i / 400);
        (void)line_run(&move.source, line);
    }
    begin_copy(&move);
    while (!slot_copy_status(move.copy)->is_scanned) {
        send_part(&move, 20000, false);
    }
    move.target.ms = move.source.ms += 5000;
    EXPECT(tick_often(&move.source) == 0 && tick_often(&move.target) == 0);
    EXPECT(!expiry_is_due(&move.target.machine, move.target.machine.meta.shard_time));
    (void)finish(&move);
    /* The repeat of the last part has purged the first ones. */
    EXPECT(tick_often(&move.target) == STAGED_COUNT - PURGE_PER_ENTRY);
    expect_no_rows(&move.target);
    move_close(&move);
}

TEST(the_source_does_not_report_the_expiry_of_a_key_that_the_target_may_own)
{
    for (int is_version_4 = 0; is_version_4 <= 1; is_version_4++) {
        struct move move;
        char line[64];
        move_open(&move, 0);
        move.is_version_4 = is_version_4;
        bench_use_trees(&move.source);
        for (size_t i = KEY_COUNT - 2; i < KEY_COUNT; i++) { /* One moves and one stays. */
            (void)snprintf(line, sizeof line, "SET %.31s v PX 1000", move.keys[i]);
            (void)line_run(&move.source, line);
        }
        begin_copy(&move);
        (void)finish(&move);
        move.target.ms = move.source.ms += 5000;
        EXPECT(tick_often(&move.source) == (is_version_4 ? 2 : 1));
        EXPECT(tick_often(&move.target) == 1);
        hand_over(&move, &move.source, SLOT_COUNT | (int64_t)SLOT_COUNT << 16 | MIGRATION_SETTLE);
        expect_no_rows(&move.source);
        move_close(&move);
    }
}

TEST(dirty_rows_do_not_pile_up_during_the_scan_of_a_large_key)
{
    struct move move;
    move_open(&move, 1);
    bench_use_trees(&move.source);
    fill_tree(&move.source, move.keys[0], 8000);
    begin_copy(&move);
    unsigned pushed = 0;
    for (; !slot_copy_status(move.copy)->is_scanned; pushed++) {
        char line[96];
        (void)snprintf(line, sizeof line, "RPUSH %.31s 1 2 3 4 5 6 7 8", move.keys[0]);
        (void)line_run(&move.source, line);
        send_part(&move, 1500, false);
        REQUIRE(slot_copy_status(move.copy)->dirty_count <= 16);
    }
    EXPECT(pushed > 32);
    (void)finish(&move);
    expect_same_keys_and_no_other_rows(&move);
    move_close(&move);
}

TEST(an_entry_reads_a_megabyte_of_moved_keys_and_skips_the_slots_that_stay)
{
    static const uint8_t value[256 * 1024];
    struct move move;
    move_open(&move, 0);
    for (int i = 0; i < 32; i++) {
        char key[48];
        (void)snprintf(key, sizeof key, "%.31s:%d", move.keys[i < 12 ? 0 : KEY_COUNT - 1], i);
        (void)write_one(
            &move.source,
            (struct request){.op = OP_SET, ARGS(T(key), bytes_of(value, sizeof value))});
    }
    hand_over(&move, &move.source, SLOT_COUNT | (int64_t)SLOT_COUNT << 16 | MIGRATION_BOUNDED);
    EXPECT(rows_of_space(&move.source, SPACE_KEY) == 28);
    for (int64_t halvings = 1; halvings <= 3; halvings++) {
        (void)write_one(&move.source,
                        (struct request){.op = OP_CLEAN, .b = halvings << CLEAN_HALVINGS_SHIFT});
    }
    EXPECT(rows_of_space(&move.source, SPACE_KEY) == 28 - 2 - 1 - 1);
    for (int i = 0; i < 2; i++) {
        (void)write_one(&move.source, (struct request){.op = OP_CLEAN});
    }
    EXPECT(migration_is_done(&move.source.machine.ownership));
    EXPECT(rows_of_space(&move.source, SPACE_KEY) == 20);
    move_close(&move);
}

TEST(a_throttle_holds_back_only_writes_to_moving_keys_and_ends_by_itself)
{
    struct move move;
    stage_large_key(&move);
    const struct request moving = {.op = OP_DEL, ARGS(T(move.keys[0]))};
    const struct request staying = {.op = OP_DEL, ARGS(T(move.keys[KEY_COUNT - 1]))};
    const struct request read = {.op = OP_GET, ARGS(T(move.keys[0]))};
    slot_copy_throttle(move.copy, 100, 50);
    EXPECT(!slot_copy_holds_back(move.copy, &moving, 99, 50));
    EXPECT(slot_copy_holds_back(move.copy, &moving, 99, 49) &&
           !slot_copy_holds_back(move.copy, &moving, 100, 49));
    EXPECT(!slot_copy_holds_back(move.copy, &staying, 99, 49) &&
           !slot_copy_holds_back(move.copy, &read, 99, 49));
    move_close(&move);
}
