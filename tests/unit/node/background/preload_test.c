/* node/background/preload: damage in the stored rows, and when the job wakes its node. */
#include "base/err.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "node/background/bulk_scan.h"
#include "node/background/preload.h"
#include "node/context/context.h"
#include "store/cache/write_cache.h"

#include <stdio.h>

#define KEYS       2000
#define KEY_SIZE   16
#define VALUE_SIZE 100
#define MEMORY     ((size_t)4 * 1024 * 1024)

/* The engine below the cache is a memory engine whose scans fail at the keys of a bad block. */
static const struct engine_ops *sound_ops;
static struct engine_ops damaged_ops;
static struct engine *below;
static unsigned bad_first;
static unsigned bad_end;
static bool has_failed;
static uint64_t failure_count;

static struct node_context ctx;
static struct env env;
static struct list running;

static struct bytes key_of(unsigned number, char room[KEY_SIZE])
{
    (void)snprintf(room, KEY_SIZE, "%c/key:%05u", number < KEYS / 2 ? 'a' : 'q', number);
    return bytes_of_text(room);
}

static bool next_unless_damaged(struct engine_iterator *iterator)
{
    char room[2][KEY_SIZE];
    const bool has_row = sound_ops->iterator_next(iterator);
    has_failed =
        has_row &&
        bytes_compare(sound_ops->iterator_key(iterator), key_of(bad_first, room[0])) >= 0 &&
        bytes_compare(sound_ops->iterator_key(iterator), key_of(bad_end, room[1])) < 0;
    failure_count += has_failed;
    return has_row && !has_failed;
}

static int error_of(const struct engine_iterator *iterator)
{
    (void)iterator;
    return has_failed ? Q_ECORRUPT : Q_OK;
}

static bool measure_rows(struct engine *engine, struct row_total *out_total)
{
    (void)engine;
    *out_total = (struct row_total){KEYS, (uint64_t)KEYS * (VALUE_SIZE + 11)};
    return true;
}

static void start(void *context, struct fetch *fetch)
{
    (void)context;
    list_append(&running, &fetch->link);
}

static void cancel(void *context, struct fetch *fetch)
{
    (void)context;
    list_remove(&fetch->link);
    fetch->run(fetch);
}

static void open_node(size_t memory)
{
    static const struct fetcher fetcher = {.start = start, .cancel = cancel};
    static const uint8_t value[VALUE_SIZE];
    static struct memory_ledger unlimited;
    log_configure(LOG_OFF, false);
    below = memory_engine_new();
    for (unsigned i = 0; i < KEYS; i++) {
        char room[KEY_SIZE];
        const struct engine_operation put = {ENGINE_PUT, key_of(i, room),
                                             bytes_of(value, sizeof value)};
        REQUIRE(below->ops->write(below, &put, 1) == Q_OK);
    }
    sound_ops = below->ops;
    damaged_ops = *sound_ops;
    damaged_ops.iterator_next = next_unless_damaged;
    damaged_ops.iterator_error = error_of;
    below->ops = &damaged_ops;
    bad_first = bad_end = 0;
    struct engine *cache =
        write_cache_new(below, &(struct write_cache_options){.memory_max = memory});
    env = (struct env){.fetcher = &fetcher, .cache_loader = cache_loader_new(cache, measure_rows)};
    ctx = (struct node_context){.env = &env, .engine = cache, .ledger = &unlimited, .now_ms = 1000};
    ctx.options.preloads = true;
    ctx.pacer = pacer_new(&ctx);
    ctx.scans = bulk_scans_new(&ctx);
    ctx.preload = preload_new(&ctx);
    list_init(&running);
}

static void close_node(void)
{
    preload_free(ctx.preload);
    bulk_scans_free(ctx.scans);
    pacer_free(ctx.pacer);
    ctx.engine->ops->close(ctx.engine);
    below->ops->close(below);
}

/* Runs a node that has nothing else to do. Returns how often the job woke it. */
static uint64_t run_for(uint64_t duration_ms)
{
    uint64_t wake_count = 0;
    for (const uint64_t until_ms = ctx.now_ms + duration_ms; ctx.now_ms < until_ms; ctx.now_ms++) {
        while (!list_is_empty(&running)) {
            struct fetch *fetch = LIST_ITEM(running.next, struct fetch, link);
            list_remove(&fetch->link);
            fetch->run(fetch);
            bulk_scans_fetched(fetch);
        }
        const bool is_woken = preload_deadline(&ctx) <= ctx.now_ms;
        wake_count += is_woken;
        if (is_woken || bulk_scans_deadline(ctx.scans) <= ctx.now_ms) {
            bulk_scans_finish(ctx.scans);
            preload_turn(&ctx);
            bulk_scans_start(ctx.scans);
        }
    }
    return wake_count;
}

static struct residency residency(void)
{
    return preload_status(&ctx).residency;
}

TEST(loading_goes_on_after_a_bad_block_and_retries_it_less_and_less_often)
{
    static const unsigned BLOCKS[][2] = {
        {0, 30}, {300, 340}, {KEYS / 2 - 20, KEYS / 2 + 20}, {KEYS - 30, KEYS}};
    for (size_t i = 0; i < sizeof BLOCKS / sizeof BLOCKS[0]; i++) {
        open_node(MEMORY);
        bad_first = BLOCKS[i][0];
        bad_end = BLOCKS[i][1];
        (void)run_for(5000);
        EXPECT(residency().resident.count == KEYS - (bad_end - bad_first));
        EXPECT(residency().missing.count == bad_end - bad_first &&
               !preload_status(&ctx).is_loading);
        (void)run_for(60000);
        const uint64_t failures_before = failure_count;
        (void)run_for(100000);
        EXPECT(failure_count == failures_before);
        bad_first = bad_end = 0;
        (void)run_for(30000);
        EXPECT(residency().resident.count == KEYS && residency().missing.size == 0);
        close_node();
    }
}

TEST(a_disk_that_fails_every_read_is_asked_only_a_few_times)
{
    open_node(MEMORY);
    bad_end = KEYS;
    failure_count = 0;
    (void)run_for(50000);
    EXPECT(failure_count > 0 && failure_count < 200 && residency().missing.count == KEYS);
    close_node();
}

TEST(rows_that_do_not_fit_do_not_wake_an_idle_node_and_load_at_a_turn_with_room)
{
    open_node(MEMORY / 32);
    (void)run_for(5000);
    EXPECT(residency().resident.count > 0 && residency().missing.count > 0);
    EXPECT(run_for(10000) == 0);
    write_cache_resize(ctx.engine, MEMORY);
    preload_turn(&ctx);
    (void)run_for(5000);
    EXPECT(residency().resident.count == KEYS && run_for(10000) == 0);
    close_node();
}
