/* cli/backup/archive: the format, commits, retention, packs and the schedule of bases. */
#include "base/err.h"
#include "base/prng.h"
#include "cli/backup/archive/archiver/schedule.h"
#include "cli/backup/archive/archiver/upkeep.h"
#include "cli/backup/archive/inspect.h"
#include "cli/backup/archive/retention.h"
#include "cli/backup/archive/writer.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"

#define CLUSTER 7
#define MIB     (UINT64_C(1024) * 1024)

static const atomic_bool goes_on = false;

static uint64_t any_number(struct prng *prng)
{
    const uint64_t shift = prng_below(prng, 64);
    return prng_next(prng) >> shift;
}

static void change_item(struct prng *prng, struct archive_item *item)
{
    static const uint8_t noise[300] = "only the size and the start of a payload vary";
    struct archive_entry *entry = &item->entry;
    item->kind = prng_chance(prng, 1, 8) ? ARCHIVE_WATERMARK : ARCHIVE_ENTRY;
    item->kind = prng_chance(prng, 1, 10) ? ARCHIVE_CHECKSUM : item->kind;
    item->hash = any_number(prng);
    item->time_ms = any_number(prng);
    entry->shard = prng_chance(prng, 1, 8) ? (group_id)any_number(prng) : entry->shard;
    entry->index = prng_chance(prng, 1, 8) ? any_number(prng) : entry->index + 1;
    entry->term = prng_chance(prng, 1, 8) ? any_number(prng) : entry->term;
    entry->read_at_ms = prng_chance(prng, 1, 8) ? any_number(prng) : entry->read_at_ms;
    entry->hlc += any_number(prng);
    entry->kind = (uint8_t)prng_between(prng, 1, 4);
    entry->payload = bytes_of(noise + entry->hlc % 40, prng_below(prng, 260));
}

static bool is_same_item(const struct archive_item *left, const struct archive_item *right)
{
    const struct archive_entry *a = &left->entry;
    const struct archive_entry *b = &right->entry;
    if (left->kind == ARCHIVE_CHECKSUM && right->kind == ARCHIVE_CHECKSUM) {
        return a->shard == b->shard && a->index == b->index && left->hash == right->hash;
    }
    if (left->kind != ARCHIVE_ENTRY || right->kind != ARCHIVE_ENTRY) {
        return left->kind == right->kind && left->time_ms == right->time_ms;
    }
    return a->shard == b->shard && a->index == b->index && a->term == b->term && a->hlc == b->hlc &&
           a->kind == b->kind && a->read_at_ms == b->read_at_ms &&
           bytes_equal(a->payload, b->payload);
}

TEST(any_items_are_read_back_from_a_segment)
{
    const struct seeds seeds = seeds_of("ARCHIVE", seeds_count(200, 20000));
    struct segment_writer writer = {0};
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        struct archive_item items[50];
        struct archive_item item = {0};
        seeds_announce(seed);
        prng_init(&prng, seed);
        buf_clear(&writer.body);
        for (size_t i = 0; i < seed % 50; i++) {
            change_item(&prng, &item);
            items[i] = item;
            segment_write(&writer, &item);
        }
        struct segment_reader reader = {.in = reader_of(buf_bytes(&writer.body))};
        for (size_t i = 0; i < seed % 50; i++) {
            EXPECT(segment_read(&reader, &item) && is_same_item(&item, &items[i]));
        }
        EXPECT(segment_read(&reader, &item) && item.kind == ARCHIVE_END);
    }
    buf_deinit(&writer.body);
}

TEST(an_envelope_that_is_altered_cut_or_moved_is_refused)
{
    const struct envelope_place place = {ENVELOPE_SEGMENT, 1, 2, false};
    const struct envelope_place others[] = {{ENVELOPE_EVENTS, 1, 2, false},
                                            {ENVELOPE_SEGMENT, 3, 2, false},
                                            {ENVELOPE_SEGMENT, 1, 3, false}};
    struct buf stored = {0};
    struct buf body = {0};
    envelope_write(&stored, place, bytes_of_text("again and again and again and again"));
    for (size_t bit = 0; bit < 8 * buf_size(&stored); bit++) {
        stored.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        EXPECT(envelope_read(buf_bytes(&stored), place, &body) != Q_OK);
        stored.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        EXPECT(envelope_read(bytes_of(stored.data, bit / 8), place, &body) == Q_ECORRUPT);
    }
    for (size_t i = 0; i < 3; i++) {
        EXPECT(envelope_read(buf_bytes(&stored), others[i], &body) == Q_ECORRUPT);
    }
    EXPECT(envelope_read(buf_bytes(&stored), place, &body) == Q_OK);
    stored.data[4] = ARCHIVE_FORMAT + 1;
    EXPECT(envelope_read(buf_bytes(&stored), place, &body) == Q_EPROTO);
    buf_deinit(&stored);
    buf_deinit(&body);
}

/* ---- the catalog ---- */

static struct catalog_base *add_base(struct catalog *catalog, uint64_t time_ms, bool is_full)
{
    catalog_add_base(catalog, &(struct catalog_base){.number = catalog->next_base++,
                                                     .span = catalog_last_span(catalog)->number,
                                                     .is_full = is_full,
                                                     .time_ms = time_ms,
                                                     .start = catalog->end});
    return &catalog->bases[catalog->base_count - 1];
}

static void advance(struct catalog *catalog, uint64_t now_ms, uint64_t choice)
{
    struct catalog_span *span = catalog_last_span(catalog);
    span->end_segment = ++catalog->end.segment;
    span->complete_ms = now_ms;
    if (choice == 0) {
        catalog_end_span(catalog, "a reason");
    } else if (choice < 7) {
        const bool is_first = catalog_base_at(catalog, span, UINT64_MAX, true) == NULL;
        (void)add_base(catalog, now_ms + choice % 3, is_first || choice < 4);
    }
}

/* With the ages that the catalog gives. True if any base has expired. */
static bool expire(struct catalog *catalog, uint64_t retain_ms)
{
    struct retention retention;
    retention_init(&retention, catalog, (struct retention_clock){0});
    retention_request(&retention, retain_ms, true);
    const size_t count = retention_expired_count(&retention, catalog);
    catalog_drop_bases(catalog, count);
    return count > 0;
}

static void store_and_load(struct catalog *catalog)
{
    struct buf bytes = {0};
    catalog_write(&bytes, catalog);
    catalog_deinit(catalog);
    REQUIRE(!catalog_read(bytes_of(bytes.data, buf_size(&bytes) - 1), catalog));
    REQUIRE(catalog_read(buf_bytes(&bytes), catalog));
    buf_deinit(&bytes);
}

static void expect_same_plan(struct archive *all, struct archive *kept, uint64_t at_ms)
{
    struct archive_plan wanted = {0};
    struct archive_plan got = {0};
    REQUIRE(archive_plan(all, at_ms, &wanted) == archive_plan(kept, at_ms, &got));
    REQUIRE(got.at_ms == wanted.at_ms && got.complete_ms == wanted.complete_ms);
    REQUIRE(strcmp(got.base, wanted.base) == 0);
    REQUIRE(got.base_number == wanted.base_number && got.base_ms == wanted.base_ms);
    REQUIRE(strcmp(got.leaderless_base, wanted.leaderless_base) == 0);
    REQUIRE(got.leaderless_ms == wanted.leaderless_ms);
    REQUIRE(got.first_segment == wanted.first_segment && got.end_segment == wanted.end_segment);
    REQUIRE(got.span == wanted.span && got.skips_empty == wanted.skips_empty);
    REQUIRE(got.next_base_ms == wanted.next_base_ms);
}

TEST(retention_changes_the_plan_of_no_time_that_is_kept)
{
    const struct seeds seeds = seeds_of("ARCHIVE", seeds_count(20, 2000));
    struct archive all = {0};
    all.store = object_store_open("unused", NULL, all.error, sizeof all.error);
    struct archive kept = all;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        const uint64_t retain_ms = 1 + seed % 20;
        struct prng prng;
        seeds_announce(seed);
        prng_init(&prng, seed);
        catalog_init(&all.catalog, 1, CLUSTER);
        catalog_init(&kept.catalog, 1, CLUSTER);
        for (uint64_t now_ms = 100; now_ms < 250; now_ms++) {
            const uint64_t choice = prng_below(&prng, 16);
            advance(&all.catalog, now_ms, choice);
            advance(&kept.catalog, now_ms, choice);
            (void)expire(&kept.catalog, retain_ms);
            store_and_load(&kept.catalog);
            for (uint64_t at = catalog_latest_ms(&all.catalog) - retain_ms; at <= now_ms; at++) {
                expect_same_plan(&all, &kept, at);
            }
        }
        EXPECT(kept.catalog.base_count < all.catalog.base_count);
        catalog_deinit(&all.catalog);
        catalog_deinit(&kept.catalog);
    }
    object_store_close(all.store);
}

TEST(bases_add_at_most_a_quarter_to_the_log_however_the_data_grows)
{
    for (uint64_t new_percent = 0; new_percent <= 100; new_percent += 5) {
        struct catalog catalog;
        struct schedule_input input = {
            .now_ms = 1, .cluster_size = 500 * MIB, .base_interval_ms = 9, .replay_limit_ms = 1000};
        uint64_t bases_size = 0;
        catalog_init(&catalog, 1, CLUSTER);
        for (; catalog.end.log_size < 100000 * MIB; catalog.end.log_size += 100 * MIB) {
            if (schedule_next_base(&catalog, &input) == SCHEDULE_FULL_BASE) {
                struct catalog_base *base = add_base(&catalog, 1, true);
                base->rows_size = base->cluster_size = input.cluster_size;
                bases_size += base->rows_size;
            }
            EXPECT(bases_size - 500 * MIB <= catalog.end.log_size / 4);
            EXPECT(catalog.end.log_size - catalog.bases[catalog.base_count - 1].start.log_size <
                   4 * input.cluster_size);
            input.cluster_size += new_percent * MIB;
        }
        catalog_deinit(&catalog);
    }
}

TEST(age_brings_a_full_base_only_after_a_change)
{
    struct catalog catalog;
    struct schedule_input input = {.now_ms = 1100,
                                   .base_interval_ms = 100,
                                   .leaderless_interval_ms = 10,
                                   .replay_limit_ms = 60000};
    catalog_init(&catalog, 1, CLUSTER);
    (void)add_base(&catalog, input.now_ms + SCHEDULE_FUTURE_MS + 1, true);
    EXPECT(schedule_next_base(&catalog, &input) == SCHEDULE_FULL_BASE);
    (void)add_base(&catalog, 1000, true);
    EXPECT(schedule_next_base(&catalog, &input) == SCHEDULE_NOTHING);
    catalog.end.change_count++;
    EXPECT(schedule_next_base(&catalog, &input) == SCHEDULE_FULL_BASE);
    input.now_ms--;
    EXPECT(schedule_next_base(&catalog, &input) == SCHEDULE_NOTHING);
    input.has_leaderless = true;
    EXPECT(schedule_next_base(&catalog, &input) == SCHEDULE_LEADERLESS_BASE);
    catalog_deinit(&catalog);
}

/* ---- in a directory ---- */

/* Entry N is written at time N. */
struct scene {
    struct temporary_directory directory;
    struct object_store *store;
    struct archive_writer writer;
    char error[ARCHIVE_ERROR_SIZE];
};

static void restart(struct scene *scene)
{
    archive_writer_close(&scene->writer);
    object_store_close(scene->store);
    scene->store = object_store_open(scene->directory.path, NULL, scene->error, ARCHIVE_ERROR_SIZE);
    REQUIRE(archive_writer_open(&scene->writer, scene->store, CLUSTER, NULL, scene->error));
}

static void begin(struct scene *scene)
{
    *scene = (struct scene){0};
    temporary_directory_prefer_memory();
    temporary_directory_make(&scene->directory);
    restart(scene);
    (void)add_base(&scene->writer.archive->catalog, 1, true);
}

static void end(struct scene *scene)
{
    archive_writer_close(&scene->writer);
    object_store_close(scene->store);
    temporary_directory_remove(&scene->directory);
}

static void commit_entries(struct scene *scene, uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++) {
        archive_writer_add_entry(&scene->writer, &(struct archive_entry){.index = i, .kind = 1});
        archive_writer_add_event(&scene->writer,
                                 &(struct catalog_event){.kind = CATALOG_FLUSH, .time_ms = i});
        archive_writer_add_watermark(&scene->writer, i);
        REQUIRE(archive_writer_commit(&scene->writer) == Q_OK);
    }
}

/* Reads from the base at time `first`. Returns the last index before the end or an error. */
static uint64_t read_entries(struct scene *scene, uint64_t first)
{
    struct archive *archive = archive_open(scene->store, scene->error);
    struct archive_plan plan;
    struct archive_item item;
    uint64_t index = first - 1;
    REQUIRE(archive != NULL && archive_plan(archive, first, &plan) == Q_OK);
    struct archive_cursor *cursor = archive_cursor_new(archive, &plan);
    while (archive_cursor_next(cursor, &item) == Q_OK && item.kind != ARCHIVE_END) {
        index += item.kind == ARCHIVE_ENTRY;
        REQUIRE(index == (item.kind == ARCHIVE_ENTRY ? item.entry.index : item.time_ms));
    }
    memcpy(scene->error, archive->error, ARCHIVE_ERROR_SIZE);
    archive_cursor_free(cursor);
    archive_close(archive);
    return index;
}

static bool has(struct scene *scene, const char *name)
{
    return object_store_stat(scene->store, name, NULL) == Q_OK;
}

static void count_event(void *count, const struct catalog_event *event)
{
    ++*(uint64_t *)count;
    REQUIRE(event->time_ms == *(uint64_t *)count);
}

TEST(a_segment_that_was_not_committed_is_ignored_and_replaced)
{
    static uint8_t large[4 * MIB];
    struct scene scene;
    begin(&scene);
    commit_entries(&scene, 1, 2);
    archive_writer_add_entry(
        &scene.writer,
        &(struct archive_entry){.index = 99, .kind = 2, .payload = bytes_of(large, sizeof large)});
    EXPECT(archive_writer_spill(&scene.writer) == Q_OK);
    EXPECT(has(&scene, "log/000000000/000000000002.segment") && read_entries(&scene, 1) == 2);
    restart(&scene);
    commit_entries(&scene, 3, 4);
    EXPECT(read_entries(&scene, 1) == 4);
    end(&scene);
}

TEST(packs_replace_segments_and_expire_like_them)
{
    struct scene scene;
    uint64_t event_count = 0;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_entries(&scene, 1, 1500);
    (void)add_base(&archive->catalog, 1501, true);
    commit_entries(&scene, 1501, 2010);
    EXPECT(archive_read_events(archive, count_event, &event_count) == Q_OK && event_count == 2010);

    const char *left_over = "log/000000001/000000001500.segment";
    EXPECT(object_store_copy(scene.store, "saved", scene.store, left_over) == Q_OK);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_OK && !has(&scene, left_over));
    /* As after a crash while the packed segments were deleted. */
    EXPECT(object_store_copy(scene.store, left_over, scene.store, "saved") == Q_OK);
    archive->catalog.next_pack = 0;
    EXPECT(read_entries(&scene, 1) == 2010 && read_entries(&scene, 1501) == 2010);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_OK && !has(&scene, left_over));

    EXPECT(!expire(&archive->catalog, 510) && expire(&archive->catalog, 509));
    EXPECT(archive_writer_commit(&scene.writer) == Q_OK);
    EXPECT(archive_delete_log(archive, &goes_on) == Q_OK && read_entries(&scene, 1501) == 2010);
    EXPECT(!has(&scene, "log/000000000.pack") && !has(&scene, "events/000000000000.events"));

    char path[200];
    (void)snprintf(path, sizeof path, "%s/log/000000001.pack", scene.directory.path);
    EXPECT(truncate(path, 1000) == 0 && read_entries(&scene, 1501) == 1500);
    EXPECT(strstr(scene.error, "000000001.pack is damaged") != NULL);
    end(&scene);
}

TEST(a_damaged_segment_is_not_packed_with_sound_ones)
{
    const char *damaged = "log/000000000/000000000005.segment";
    struct scene scene;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_entries(&scene, 1, 10);
    (void)add_base(&archive->catalog, 11, true);
    commit_entries(&scene, 11, 1000);
    EXPECT(object_store_put(scene.store, damaged, OBJECT_REPLACE, bytes_of_text("QRTA")) == Q_OK);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_ECORRUPT);
    EXPECT(strstr(archive->error, damaged) != NULL && archive->catalog.next_pack == 1);
    EXPECT(read_entries(&scene, 1) == 5 && read_entries(&scene, 11) == 1000);
    end(&scene);
}

TEST(a_damaged_segment_is_reported_until_a_base_makes_it_unnecessary)
{
    const char *damaged = "log/000000000/000000000005.segment";
    struct scene scene;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_entries(&scene, 1, 1000);
    EXPECT(object_store_put(scene.store, damaged, OBJECT_REPLACE, bytes_of_text("QRTA")) == Q_OK);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_EGONE);
    EXPECT(strstr(archive->error, damaged) != NULL && archive->catalog.next_pack == 0);
    (void)add_base(&archive->catalog, 1001, true);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_ECORRUPT);
    EXPECT(archive->catalog.next_pack == 1);
    end(&scene);
}

TEST(a_lost_segment_or_pack_is_noticed_only_after_the_last_full_base)
{
    static const char *const lost[][2] = {
        {"log/000000001/000000001009.segment", "000000001009.segment is missing"},
        {"log/000000001/000000001000.segment", "000000001000.segment is missing"},
        {"log/000000000.pack", "000000000010.segment is missing"}};
    struct scene scene;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_entries(&scene, 1, 10);
    (void)add_base(&archive->catalog, 11, true);
    commit_entries(&scene, 11, 1010);
    EXPECT(archive_check_log(archive, &goes_on) == Q_OK);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_OK);
    EXPECT(archive_check_log(archive, &goes_on) == Q_OK);
    for (size_t i = 0; i < sizeof lost / sizeof *lost; i++) {
        EXPECT(object_store_delete(scene.store, lost[i][0]) == Q_OK);
        EXPECT(archive_check_log(archive, &goes_on) == Q_ENOTFOUND);
        EXPECT(strstr(archive->error, lost[i][1]) != NULL);
    }
    (void)add_base(&archive->catalog, 1011, true);
    commit_entries(&scene, 1011, 1012);
    EXPECT(archive_check_log(archive, &goes_on) == Q_OK);
    end(&scene);
}

static bool listing_says(struct scene *scene, const char *text)
{
    char said[2000] = "";
    FILE *out = fmemopen(said, sizeof said - 1, "w");
    const struct cluster_client client = {.command = "backup", .out = out, .errors = out};
    REQUIRE(archive_list(&client, scene->writer.archive) == CLI_OK && fclose(out) == 0);
    return strstr(said, text) != NULL;
}

TEST(the_listing_warns_if_undoing_a_flush_loses_earlier_writes)
{
    struct scene scene;
    begin(&scene);
    struct catalog *catalog = &scene.writer.archive->catalog;
    for (uint64_t time_ms = 61000; time_ms <= 121000; time_ms += 60000) {
        archive_writer_add_event(
            &scene.writer,
            &(struct catalog_event){.kind = CATALOG_FLUSH, .time_ms = time_ms, .name = "shop"});
    }
    archive_writer_add_watermark(&scene.writer, 1000);
    EXPECT(listing_says(&scene, "loses the 60 s before it, which are not archived yet"));
    archive_writer_add_watermark(&scene.writer, 119999);
    EXPECT(listing_says(&scene, "loses the 1 s before it"));
    archive_writer_add_watermark(&scene.writer, 120000);
    EXPECT(!listing_says(&scene, "warning"));

    archive_writer_add_event(&scene.writer,
                             &(struct catalog_event){.kind = CATALOG_DROP, .time_ms = 125000});
    catalog_end_span(catalog, "a reason");
    (void)add_base(catalog, 200000, true);
    archive_writer_add_watermark(&scene.writer, 200000);
    EXPECT(listing_says(&scene, "loses the 5 s before it, which are in a gap"));
    end(&scene);
}

TEST(the_listing_names_the_span_of_a_flush_if_a_restore_needs_it)
{
    struct scene scene;
    begin(&scene);
    struct catalog *catalog = &scene.writer.archive->catalog;
    static const uint64_t begins_ms[] = {300000, 100000};
    archive_writer_add_watermark(&scene.writer, 1000);
    for (size_t i = 0; i < 2; i++) {
        catalog_end_span(catalog, "a reason");
        (void)add_base(catalog, begins_ms[i], true);
        archive_writer_add_watermark(&scene.writer, begins_ms[i] + 60000);
    }
    archive_writer_add_event(
        &scene.writer,
        &(struct catalog_event){.kind = CATALOG_FLUSH, .time_ms = 130000, .name = "shop"});
    EXPECT(listing_says(&scene, "--span 2"));
    end(&scene);
}
