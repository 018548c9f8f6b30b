/* cli/backup/archive: what expires under clock steps, restarts and changes of the retention, and
 * how the cost of replay schedules bases. */
#include "base/err.h"
#include "base/prng.h"
#include "cli/backup/archive/archiver/schedule.h"
#include "cli/backup/archive/retention.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define ARCHIVE_ID 5
#define HOUR_MS    (UINT64_C(3600) * 1000)
#define DAY_MS     (24 * HOUR_MS)
#define STEPS      1500

/* An archiver, and the truth that it cannot see. */
struct world {
    struct prng prng;
    struct catalog catalog;
    struct retention retention;
    struct buf stored; /* Empty = no retention is stored. */
    struct retention_clock clock;
    uint64_t true_ms;
    uint64_t cluster_ms;
    uint64_t taken_at_ms[STEPS + 100]; /* True times, by the number of the base. */
    uint64_t promised_ms;              /* Nothing younger may expire. */
    uint64_t announced_ms;             /* A shorter retention, or 0, ... */
    uint64_t announced_at_ms;          /* ... and the true time of its first announcement. */
};

static void add_base(struct world *world, bool is_full)
{
    struct catalog *catalog = &world->catalog;
    const struct catalog_span *span = catalog_last_span(catalog);
    const bool is_first = catalog_base_at(catalog, span, UINT64_MAX, true) == NULL;
    world->taken_at_ms[catalog->next_base] = world->true_ms;
    catalog_add_base(catalog, &(struct catalog_base){.number = catalog->next_base++,
                                                     .span = span->number,
                                                     .is_full = is_full || is_first,
                                                     .time_ms = world->cluster_ms});
}

static void pass(struct world *world, uint64_t duration_ms)
{
    world->true_ms += duration_ms;
    world->cluster_ms += duration_ms;
    world->clock.now_ms += duration_ms;
    catalog_last_span(&world->catalog)->complete_ms = world->cluster_ms;
}

static void advance(struct world *world)
{
    (void)retention_advance(&world->retention, &world->catalog, world->clock);
}

static void save(struct world *world)
{
    buf_clear(&world->stored);
    retention_write(&world->stored, &world->retention, ARCHIVE_ID);
}

static void start(struct world *world, uint64_t wanted_ms, bool is_confirmed)
{
    retention_init(&world->retention, &world->catalog, world->clock);
    if (buf_size(&world->stored) > 0) {
        REQUIRE(retention_read(buf_bytes(&world->stored), ARCHIVE_ID, &world->retention) == Q_OK);
    }
    retention_resume(&world->retention, &world->catalog, world->clock);
    retention_request(&world->retention, wanted_ms, is_confirmed);
    save(world);
}

/* The archive has `day_count` daily bases, and has stored no retention. */
static void begin(struct world *world, uint64_t seed, uint64_t day_count)
{
    *world = (struct world){.clock = {.boot = 1}, .cluster_ms = 20000 * DAY_MS};
    prng_init(&world->prng, seed);
    catalog_init(&world->catalog, ARCHIVE_ID, 1);
    for (uint64_t i = 0; i < day_count; i++) {
        add_base(world, true);
        pass(world, DAY_MS);
    }
}

static void end(struct world *world)
{
    catalog_deinit(&world->catalog);
    buf_deinit(&world->stored);
}

static size_t expired(struct world *world)
{
    advance(world);
    return retention_expired_count(&world->retention, &world->catalog);
}

static void restart_at_random(struct world *world)
{
    struct prng *prng = &world->prng;
    const uint64_t wanted_ms = prng_chance(prng, 1, 3) ? 0 : HOUR_MS << prng_below(prng, 8);
    const bool is_confirmed = wanted_ms != 0 && prng_chance(prng, 1, 4);
    pass(world, prng_below(prng, 2 * DAY_MS));
    if (prng_chance(prng, 1, 2)) {
        world->clock = (struct retention_clock){world->clock.boot + 1, prng_next(prng) >> 20};
    }
    start(world, wanted_ms, is_confirmed);
    if (wanted_ms == 0 || is_confirmed || wanted_ms >= world->promised_ms) {
        world->promised_ms = wanted_ms != 0 ? wanted_ms : world->promised_ms;
        world->announced_ms = 0;
    } else if (wanted_ms != world->announced_ms) {
        world->announced_ms = wanted_ms;
        world->announced_at_ms = world->true_ms;
    }
}

static void step_clock(struct world *world)
{
    const uint64_t to_ms = (15000 + prng_below(&world->prng, 10000)) * DAY_MS;
    if (to_ms < world->cluster_ms) {
        catalog_end_span(&world->catalog, "time went back");
    }
    world->cluster_ms = to_ms;
    pass(world, 0);
}

/* The base that stays first must truly be as old as the retention. */
static void expect_old(const struct world *world, size_t count, uint64_t retain_ms)
{
    const struct catalog_base *first = &world->catalog.bases[count];
    REQUIRE(count == 0 ||
            (first->is_full && world->true_ms - world->taken_at_ms[first->number] >= retain_ms));
}

static void step_at_random(struct world *world)
{
    const uint64_t choice = prng_below(&world->prng, 100);
    pass(world, prng_below(&world->prng, HOUR_MS));
    if (choice < 2) {
        restart_at_random(world);
    } else if (choice < 5) {
        step_clock(world);
    } else if (choice < 70) {
        add_base(world, choice < 55);
    }
    const size_t count = expired(world);
    if (world->announced_ms != 0 && world->retention.pending_ms == 0) {
        const uint64_t grace_ms = world->promised_ms < DAY_MS ? world->promised_ms : DAY_MS;
        REQUIRE(world->true_ms - world->announced_at_ms >= grace_ms);
        world->promised_ms = world->announced_ms;
        world->announced_ms = 0;
        save(world);
    }
    expect_old(world, count, world->promised_ms);
    catalog_drop_bases(&world->catalog, count);
    expect_old(world, retention_spare_count(&world->retention, &world->catalog),
               world->promised_ms);
    if (prng_chance(&world->prng, 1, 3)) {
        save(world);
    }
}

TEST(nothing_expires_early_and_all_expires_in_the_end)
{
    const struct seeds seeds = seeds_of("ARCHIVE", seeds_count(40, 4000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct world world;
        seeds_announce(seed);
        begin(&world, seed, 0);
        start(&world, 0, false);
        world.promised_ms = RETENTION_DEFAULT_MS;
        for (size_t i = 0; i < STEPS; i++) {
            step_at_random(&world);
        }
        add_base(&world, true);
        advance(&world);
        pass(&world, RETENTION_DEFAULT_MS);
        EXPECT(expired(&world) == world.catalog.base_count - 1);
        end(&world);
    }
}

TEST(an_archive_without_a_stored_retention_gets_a_day_of_grace)
{
    struct world world;
    begin(&world, 0, 30);
    start(&world, 0, false);
    pass(&world, DAY_MS - 1);
    EXPECT(expired(&world) == 0 && world.retention.pending_ms == RETENTION_DEFAULT_MS);
    EXPECT(retention_spare_count(&world.retention, &world.catalog) == 0);
    save(&world);
    pass(&world, DAY_MS); /* No archiver runs. */
    start(&world, 0, false);
    EXPECT(expired(&world) == 0);
    pass(&world, 1);
    EXPECT(expired(&world) == 25);
    EXPECT(retention_spare_count(&world.retention, &world.catalog) == 1);
    end(&world);
}

TEST(a_start_without_the_flag_withdraws_a_shortening)
{
    struct world world;
    begin(&world, 0, 30);
    start(&world, 30 * DAY_MS, true);
    start(&world, 7000, false);
    EXPECT(retention_base_interval_ms(&world.retention) == 30 * DAY_MS);
    start(&world, 0, false);
    pass(&world, 2 * DAY_MS);
    EXPECT(expired(&world) == 2);
    world.retention.damaged_base = 3;
    EXPECT(expired(&world) == 1);
    start(&world, 7000, true);
    EXPECT(expired(&world) == 29);
    end(&world);
}

TEST(more_bases_than_marks_expire_at_most_a_twentieth_late)
{
    struct world world;
    begin(&world, 0, 0);
    start(&world, 500 * HOUR_MS, false);
    for (size_t i = 0; i < STEPS; i++) {
        add_base(&world, true);
        catalog_drop_bases(&world.catalog, expired(&world));
        EXPECT(world.catalog.base_count <= 525 && (i < 500 || world.catalog.base_count > 500));
        pass(&world, HOUR_MS);
    }
    end(&world);
}

TEST(a_damaged_or_foreign_object_is_refused)
{
    struct world world;
    struct retention read;
    begin(&world, 0, 3);
    start(&world, 0, false);
    const struct bytes stored = buf_bytes(&world.stored);
    EXPECT(retention_read(stored, ARCHIVE_ID + 1, &read) == Q_ECORRUPT);
    for (size_t i = 0; i < stored.size; i++) {
        EXPECT(retention_read(bytes_of(stored.data, i), ARCHIVE_ID, &read) == Q_ECORRUPT);
        world.stored.data[i] ^= 4;
        EXPECT(retention_read(stored, ARCHIVE_ID, &read) == Q_ECORRUPT);
        world.stored.data[i] ^= 4;
    }
    end(&world);
}

TEST(many_small_writes_bring_a_base_although_they_compress_well)
{
    struct world world;
    begin(&world, 0, 1);
    struct schedule_input input = {
        .now_ms = world.cluster_ms, .base_interval_ms = 7 * DAY_MS, .replay_limit_ms = 60000};
    world.catalog.end = (struct catalog_position){.change_count = 3000000, .log_size = 21000000};
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_NOTHING);
    world.catalog.end.change_count = 4000000;
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_FULL_BASE);
    world.catalog.end.change_count = 1000000;
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_NOTHING);
    input.cluster_size = UINT64_C(100000000); /* More than a restore caches. */
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_FULL_BASE);
    world.catalog.end.change_count = 900000;
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_NOTHING);
    world.catalog.end.change_count = 4000000;
    input.cluster_size = UINT64_C(5000000000);
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_NOTHING);
    input.replay_ns = UINT64_C(600000000000);
    EXPECT(schedule_next_base(&world.catalog, &input) == SCHEDULE_FULL_BASE);
    end(&world);
}
