/* cli/backup/archive: links, the commits of format 2, spans that overlap, and names of flushes. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "cli/backup/archive/archiver/event_names.h"
#include "cli/backup/archive/archiver/upkeep.h"
#include "cli/backup/archive/format/chain.h"
#include "cli/backup/archive/writer.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"

#define CLUSTER 7

static const atomic_bool goes_on = false;

static void add_base(struct catalog *catalog, uint64_t time_ms)
{
    catalog_add_base(catalog, &(struct catalog_base){.number = catalog->next_base++,
                                                     .span = catalog_last_span(catalog)->number,
                                                     .is_full = true,
                                                     .time_ms = time_ms,
                                                     .start = catalog->end});
}

static bool is_same_catalog(const struct catalog *left, const struct catalog *right)
{
    struct buf a = {0};
    struct buf b = {0};
    catalog_write(&a, left);
    catalog_write(&b, right);
    const bool is_same = bytes_equal(buf_bytes(&a), buf_bytes(&b));
    buf_deinit(&a);
    buf_deinit(&b);
    return is_same;
}

/* ---- links ---- */

static void change_catalog(struct prng *prng, struct catalog *catalog)
{
    catalog_last_span(catalog)->complete_ms += prng_below(prng, 1000);
    catalog->end.change_count += prng_below(prng, 3);
    catalog->end.log_size += prng_below(prng, 1000);
    buf_clear(&catalog->positions);
    buf_append_uint(&catalog->positions, prng_next(prng), 8);
    switch (prng_below(prng, 24)) {
    case 0: add_base(catalog, prng_next(prng)); break;
    case 1: catalog_end_span(catalog, "a reason"); break;
    case 2: buf_append_uint(&catalog->map, prng_next(prng), 4); break;
    case 3:
        catalog_event_write(&catalog->events, &(struct catalog_event){.kind = CATALOG_DROP});
        break;
    case 4: catalog_add_void(catalog, catalog->end.segment + prng_below(prng, 3)); break;
    case 5: catalog->next_pack++; break;
    case 6: catalog->is_rebuilt = !catalog->is_rebuilt; break;
    default: break;
    }
}

static void expect_cut_link_is_refused(struct bytes body, size_t link_size)
{
    struct segment_header link;
    for (size_t size = 1; size < link_size; size++) {
        REQUIRE(!segment_header_read(bytes_of(body.data, size), &link));
    }
}

TEST(links_carry_every_change_of_the_catalog)
{
    const struct seeds seeds = seeds_of("ARCHIVE", seeds_count(50, 5000));
    struct buf body = {0};
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        struct catalog written;
        struct catalog read = {0};
        uint64_t fingerprint = 0;
        seeds_announce(seed);
        prng_init(&prng, seed);
        catalog_init(&written, seed, CLUSTER);
        for (int step = 0; step < 60; step++) {
            change_catalog(&prng, &written);
            enum segment_header_kind kind = segment_header_fingerprint(&written) == fingerprint
                                                ? SEGMENT_HEADER_PROGRESS
                                                : SEGMENT_HEADER_FULL;
            kind = prng_chance(&prng, 1, 5) ? SEGMENT_HEADER_PART : kind;
            fingerprint =
                kind == SEGMENT_HEADER_FULL ? segment_header_fingerprint(&written) : fingerprint;
            buf_clear(&body);
            segment_header_write(&body, kind, &written);
            expect_cut_link_is_refused(buf_bytes(&body), buf_size(&body));
            const struct bytes items = bytes_of("items", prng_below(&prng, 3));
            buf_append(&body, items);
            const uint64_t number = written.end.segment;
            const uint64_t hash = segment_header_hash(buf_bytes(&body));
            struct segment_header link;
            REQUIRE(segment_header_read(buf_bytes(&body), &link) && link.kind == kind);
            REQUIRE(link.previous_hash == written.head_hash);
            REQUIRE(bytes_equal(segment_header_items(buf_bytes(&body)), items));
            segment_header_advance(&written, kind, hash, items.size > 0);
            REQUIRE(!segment_header_apply(&link, number + 1, hash, &read));
            REQUIRE(segment_header_apply(&link, number, hash, &read) ==
                    (kind != SEGMENT_HEADER_PART));
            EXPECT(kind == SEGMENT_HEADER_PART || is_same_catalog(&read, &written));
        }
        catalog_deinit(&written);
        catalog_deinit(&read);
    }
    buf_deinit(&body);
}

TEST(any_flipped_bit_of_an_envelope_in_format_2_is_damage)
{
    const struct envelope_place place = {ENVELOPE_SEGMENT, 1, 2, true};
    const struct envelope_place any_archive = {.kind = ENVELOPE_SEGMENT, .number = 2};
    struct buf stored = {0};
    struct buf body = {0};
    envelope_write(&stored, place, bytes_of_text("again and again and again and again"));
    for (size_t bit = 0; bit < 8 * buf_size(&stored); bit++) {
        stored.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        EXPECT(envelope_read(buf_bytes(&stored), place, &body) == Q_ECORRUPT);
        EXPECT(envelope_read(buf_bytes(&stored), any_archive, &body) == Q_ECORRUPT);
        stored.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    EXPECT(envelope_read(buf_bytes(&stored), any_archive, &body) == Q_OK);
    const struct envelope_place other = {ENVELOPE_SEGMENT, 3, 2, true};
    EXPECT(envelope_read(buf_bytes(&stored), other, &body) == Q_ECORRUPT);
    buf_deinit(&stored);
    buf_deinit(&body);
}

/* ---- in a directory ---- */

/* Entry N is written at time N. */
struct scene {
    struct temporary_directory directory;
    struct object_store *store;
    struct archive_writer writer;
    char error[ARCHIVE_ERROR_SIZE];
    bool is_end_unproven;
};

static void restart(struct scene *scene)
{
    archive_writer_close(&scene->writer);
    object_store_close(scene->store);
    scene->store = object_store_open(scene->directory.path, NULL, scene->error, ARCHIVE_ERROR_SIZE);
    REQUIRE(archive_writer_open(&scene->writer, scene->store, CLUSTER, NULL, scene->error));
}

static int commit_entry(struct archive_writer *writer, uint64_t index, uint64_t term)
{
    archive_writer_add_entry(writer,
                             &(struct archive_entry){.index = index, .term = term, .kind = 1});
    archive_writer_add_watermark(writer, index);
    return archive_writer_commit(writer);
}

static void commit_entries(struct scene *scene, uint64_t first, uint64_t last)
{
    for (uint64_t i = first; i <= last; i++) {
        REQUIRE(commit_entry(&scene->writer, i, 1) == Q_OK);
    }
}

static void store_catalog(struct scene *scene, bool is_final)
{
    REQUIRE(archive_writer_store_catalog(&scene->writer, is_final) == Q_OK);
    REQUIRE(!archive_writer_lacks_catalog(&scene->writer));
}

/* Stores entry `index` as releases 0.4.0 to 0.7.0 did in format 1: in a segment without a header,
 * which the catalog then commits. */
static void commit_in_format_1(struct archive *old, uint64_t index)
{
    char name[ARCHIVE_NAME_SIZE];
    struct segment_writer segment = {0};
    struct buf stored = {0};
    struct catalog *catalog = &old->catalog;
    segment_write(&segment,
                  &(struct archive_item){.kind = ARCHIVE_ENTRY,
                                         .entry = {.index = index, .term = 1, .kind = 1}});
    segment_write(&segment, &(struct archive_item){.kind = ARCHIVE_WATERMARK, .time_ms = index});
    envelope_write(&stored, archive_place(old, ENVELOPE_SEGMENT, catalog->end.segment),
                   buf_bytes(&segment.body));
    (void)archive_object_name(ENVELOPE_SEGMENT, catalog->end.segment++, name);
    REQUIRE(object_store_put(old->store, name, OBJECT_CREATE, buf_bytes(&stored)) == Q_OK);
    catalog_last_span(catalog)->end_segment = catalog->end.segment;
    catalog_last_span(catalog)->complete_ms = index;
    REQUIRE(archive_put_catalog(old, 0) == Q_OK);
    buf_deinit(&segment.body);
    buf_deinit(&stored);
}

/* Entries 1 and 2 are of format 1, and entry N is in segment N - 1. */
static void begin(struct scene *scene)
{
    *scene = (struct scene){0};
    temporary_directory_prefer_memory();
    temporary_directory_make(&scene->directory);
    scene->store = object_store_open(scene->directory.path, NULL, scene->error, ARCHIVE_ERROR_SIZE);
    REQUIRE(object_store_lock(scene->store) == Q_OK);
    struct archive old = {.store = scene->store};
    catalog_init(&old.catalog, 1, CLUSTER);
    old.catalog.format = 1;
    add_base(&old.catalog, 1);
    commit_in_format_1(&old, 1);
    commit_in_format_1(&old, 2);
    catalog_deinit(&old.catalog);
    restart(scene);
}

static void end(struct scene *scene)
{
    archive_writer_close(&scene->writer);
    object_store_close(scene->store);
    temporary_directory_remove(&scene->directory);
}

/* Returns the last index before the end or an error. */
static uint64_t read_entries(struct scene *scene)
{
    struct archive *archive = archive_open(scene->store, scene->error);
    struct archive_plan plan;
    struct archive_item item;
    uint64_t index = 0;
    REQUIRE(archive != NULL && archive_plan(archive, 1, &plan) == Q_OK);
    archive->error[0] = '\0';
    struct archive_cursor *cursor = archive_cursor_new(archive, &plan);
    while (archive_cursor_next(cursor, &item) == Q_OK && item.kind != ARCHIVE_END) {
        index += item.kind == ARCHIVE_ENTRY;
        REQUIRE(index == (item.kind == ARCHIVE_ENTRY ? item.entry.index : item.time_ms));
    }
    memcpy(scene->error, archive->error, ARCHIVE_ERROR_SIZE);
    scene->is_end_unproven = archive_end_warning(archive) != NULL;
    archive_cursor_free(cursor);
    archive_close(archive);
    return index;
}

static void spill_entry(struct archive_writer *writer)
{
    static uint8_t large[4 * 1024 * 1024];
    archive_writer_add_entry(
        writer, &(struct archive_entry){
                    .index = 9999, .kind = 2, .payload = bytes_of(large, sizeof large)});
    REQUIRE(archive_writer_spill(writer) == Q_OK);
}

static void damage(struct scene *scene, enum envelope_kind kind, uint64_t number, bool deletes)
{
    char name[ARCHIVE_NAME_SIZE];
    (void)archive_object_name(kind, number, name);
    REQUIRE((deletes ? object_store_delete(scene->store, name)
                     : object_store_put(scene->store, name, OBJECT_REPLACE,
                                        bytes_of_text("QRTA"))) == Q_OK);
}

static void damage_catalogs(struct scene *scene, uint64_t choice)
{
    uint64_t number = 0;
    REQUIRE(chain_find_catalog(scene->writer.archive, &number) == Q_OK && number > 0);
    if (choice % 3 != 0) {
        damage(scene, ENVELOPE_CATALOG, 0, choice % 2 == 0);
    }
    if (choice % 3 != 1) {
        damage(scene, ENVELOPE_CATALOG, number, choice % 2 == 0);
    }
}

TEST(what_was_committed_is_read_after_any_kills_and_lost_catalogs)
{
    const struct seeds seeds = seeds_of("ARCHIVE", seeds_count(10, 500));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        struct scene scene;
        seeds_announce(seed);
        prng_init(&prng, seed);
        begin(&scene);
        for (uint64_t index = 3; index < 25; index++) {
            scene.writer.archive->catalog.next_base += prng_chance(&prng, 1, 5);
            commit_entries(&scene, index, index);
            if (prng_chance(&prng, 1, 5) || scene.is_end_unproven) {
                store_catalog(&scene, false);
            }
            const uint64_t choice = prng_below(&prng, 16);
            if (choice < 6) {
                damage_catalogs(&scene, choice);
            }
            if (choice % 5 == 0) {
                spill_entry(&scene.writer);
            }
            REQUIRE(read_entries(&scene) == index && scene.error[0] == '\0');
            EXPECT(scene.is_end_unproven == (choice < 6));
            if (choice < 8 || choice % 5 == 0) {
                restart(&scene);
                REQUIRE(read_entries(&scene) == index && scene.is_end_unproven == (choice < 6));
            }
        }
        end(&scene);
    }
}

TEST(a_writer_that_was_overtaken_commits_nothing)
{
    struct scene scene;
    begin(&scene);
    commit_entries(&scene, 3, 4);
    /* The rival ignores the lock, as a request does that was sent before the lock was lost. */
    struct archive_writer rival = {.archive = archive_open(scene.store, scene.error)};
    commit_entries(&scene, 5, 5);
    EXPECT(commit_entry(&rival, 5, 2) == Q_ELOCKED && archive_writer_commit(&rival) == Q_ELOCKED);
    EXPECT(strstr(rival.archive->error, "another archiver") != NULL);
    archive_writer_close(&rival);
    commit_entries(&scene, 6, 6);
    EXPECT(read_entries(&scene) == 6);
    end(&scene);
}

TEST(a_late_catalog_of_format_1_undoes_no_commit_and_is_replaced)
{
    struct scene scene;
    struct buf root = {0};
    begin(&scene);
    struct archive old = {.store = scene.store};
    catalog_copy(&old.catalog, &scene.writer.archive->catalog);
    old.catalog.format = 1;
    commit_entries(&scene, 3, 4);
    EXPECT(archive_put_catalog(&old, 0) == Q_OK && read_entries(&scene) == 4);
    commit_entries(&scene, 5, 5);
    store_catalog(&scene, false);
    EXPECT(object_store_get(scene.store, ARCHIVE_CATALOG, ENVELOPE_SIZE_MAX, &root) == Q_OK);
    EXPECT(root.data[4] == 2 && read_entries(&scene) == 5 && !scene.is_end_unproven);
    buf_deinit(&root);
    catalog_deinit(&old.catalog);
    end(&scene);
}

TEST(a_commit_whose_answer_was_lost_counts_once)
{
    char name[ARCHIVE_NAME_SIZE];
    struct scene scene;
    begin(&scene);
    struct archive_writer *writer = &scene.writer;
    archive_writer_add_entry(writer, &(struct archive_entry){.index = 3, .kind = 1});
    chain_writer_seal(&writer->chain, writer->archive, &writer->segment.body, true);
    EXPECT(object_store_put(scene.store, archive_object_name(ENVELOPE_SEGMENT, 2, name),
                            OBJECT_CREATE, buf_bytes(&writer->chain.pending)) == Q_OK);
    commit_entries(&scene, 4, 5);
    EXPECT(read_entries(&scene) == 5);
    end(&scene);
}

TEST(a_segment_of_another_copy_of_the_archive_is_refused)
{
    char name[ARCHIVE_NAME_SIZE];
    struct scene scene;
    begin(&scene);
    commit_entries(&scene, 3, 4);
    struct archive_writer copy = {.archive = archive_open(scene.store, scene.error)};
    commit_entries(&scene, 5, 6);
    damage(&scene, ENVELOPE_SEGMENT, 4, true);
    EXPECT(commit_entry(&copy, 5, 2) == Q_OK);
    archive_writer_close(&copy);
    commit_entries(&scene, 7, 7);
    store_catalog(&scene, false);
    EXPECT(read_entries(&scene) == 5);
    EXPECT(strstr(scene.error, archive_object_name(ENVELOPE_SEGMENT, 5, name)) != NULL);
    EXPECT(strstr(scene.error, "does not continue") != NULL);
    end(&scene);
}

TEST(a_damaged_last_commit_is_named_and_then_continued_from_the_one_before)
{
    struct scene scene;
    struct archive_plan plan;
    begin(&scene);
    commit_entries(&scene, 3, 6);
    damage(&scene, ENVELOPE_SEGMENT, 5, false);
    struct archive *archive = archive_open(scene.store, scene.error);
    EXPECT(archive_plan(archive, ARCHIVE_LATEST, &plan) == Q_ENOTFOUND);
    EXPECT(strstr(archive->error, "5.segment is damaged") && strstr(archive->error, "00.005Z"));
    archive_close(archive);
    EXPECT(read_entries(&scene) == 5 && scene.is_end_unproven);
    restart(&scene);
    commit_entries(&scene, 6, 7);
    EXPECT(read_entries(&scene) == 7 && !scene.is_end_unproven);
    end(&scene);
}

TEST(the_last_commit_is_found_in_a_pack_and_outlives_deletion)
{
    struct scene scene;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_entries(&scene, 3, 1000);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_OK && archive->catalog.next_pack == 1);
    damage_catalogs(&scene, 2);
    EXPECT(read_entries(&scene) == 1000);
    archive->catalog.base_count = 0;
    commit_entries(&scene, 1001, 1003);
    EXPECT(archive_delete_log(archive, &goes_on) == Q_OK);
    struct archive *read = archive_open(scene.store, scene.error);
    EXPECT(read != NULL && read->catalog.end.segment == 1003 && !read->has_lost_end);
    archive_close(read);
    end(&scene);
}

static void expect_end(struct scene *scene, uint64_t proven_ms, bool is_recorded)
{
    struct archive *archive = archive_open(scene->store, scene->error);
    REQUIRE(archive != NULL);
    REQUIRE(archive->proven_ms == proven_ms && archive->is_end_recorded == is_recorded);
    archive_close(archive);
}

static void commit_idle(struct scene *scene, uint64_t time_ms, size_t count)
{
    archive_writer_add_watermark(&scene->writer, time_ms);
    for (size_t i = 0; i < count; i++) {
        REQUIRE(archive_writer_commit(&scene->writer) == Q_OK);
    }
}

TEST(the_end_is_proven_as_far_as_a_catalog_covers_the_entries)
{
    struct scene scene;
    begin(&scene);
    commit_entries(&scene, 3, 4);
    EXPECT(archive_writer_lacks_catalog(&scene.writer));
    expect_end(&scene, 2, false);
    store_catalog(&scene, false);
    commit_idle(&scene, 9, 2);
    EXPECT(!archive_writer_lacks_catalog(&scene.writer));
    expect_end(&scene, 9, false);
    scene.writer.archive->catalog.next_base++; /* Later commits depend on this full link. */
    commit_idle(&scene, 10, 1);
    EXPECT(archive_writer_lacks_catalog(&scene.writer));
    store_catalog(&scene, true);
    expect_end(&scene, 10, true);
    restart(&scene);
    expect_end(&scene, 10, false);
    store_catalog(&scene, true);
    damage_catalogs(&scene, 0);
    expect_end(&scene, 0, false);
    end(&scene);
}

TEST(a_lost_segment_is_skipped_only_if_it_was_empty)
{
    for (uint64_t choice = 0; choice < UINT64_C(2) * 10; choice++) {
        const uint64_t number = 2 + choice / 2;
        const bool has_items = number == 2 || number == 6 || number >= 9;
        struct scene scene;
        begin(&scene);
        commit_entries(&scene, 3, 3);
        commit_idle(&scene, 3, 3);
        commit_entries(&scene, 4, 4);
        commit_idle(&scene, 4, 2);
        static uint8_t large[4 * 1024 * 1024];
        archive_writer_add_entry(
            &scene.writer,
            &(struct archive_entry){.index = 5, .kind = 1, .payload = {large, sizeof large}});
        REQUIRE(archive_writer_spill(&scene.writer) == Q_OK);
        commit_entries(&scene, 6, 7);
        store_catalog(&scene, false);
        damage(&scene, ENVELOPE_SEGMENT, number, choice % 2 == 0);
        EXPECT((read_entries(&scene) == 7) == !has_items);
        char name[ARCHIVE_NAME_SIZE];
        EXPECT(!has_items ||
               strstr(scene.error, archive_object_name(ENVELOPE_SEGMENT, number, name)) != NULL);
        end(&scene);
    }
}

TEST(a_lost_pack_of_empty_segments_is_skipped_but_not_by_a_verification)
{
    char name[ARCHIVE_NAME_SIZE];
    struct scene scene;
    begin(&scene);
    struct archive *archive = scene.writer.archive;
    commit_idle(&scene, 2, 2000);
    commit_entries(&scene, 3, 4);
    store_catalog(&scene, false);
    EXPECT(archive_pack_segments(archive, &goes_on) == Q_OK && archive->catalog.next_pack == 2);
    EXPECT(object_store_delete(scene.store, archive_pack_name(1, name)) == Q_OK);
    EXPECT(read_entries(&scene) == 4);
    struct archive_item item;
    struct archive_cursor *cursor = archive_cursor_new(
        archive, &(struct archive_plan){.first_segment = 1000, .end_segment = 2004});
    EXPECT(archive_cursor_next(cursor, &item) == Q_ENOTFOUND);
    archive_cursor_free(cursor);
    end(&scene);
}

TEST(an_idle_time_does_not_need_the_next_entry)
{
    struct scene scene;
    struct archive_plan plan;
    begin(&scene);
    commit_entries(&scene, 3, 3);
    commit_idle(&scene, 50, 1);
    commit_entries(&scene, 60, 61);
    damage(&scene, ENVELOPE_SEGMENT, 4, false);
    struct archive *archive = archive_open(scene.store, scene.error);
    REQUIRE(archive != NULL && archive_plan(archive, 40, &plan) == Q_OK);
    struct archive_cursor *cursor = archive_cursor_new(archive, &plan);
    struct archive_item item = {0};
    while (item.kind != ARCHIVE_WATERMARK || item.time_ms <= plan.at_ms) {
        REQUIRE(archive_cursor_next(cursor, &item) == Q_OK);
    }
    EXPECT(item.time_ms == 50);
    archive_cursor_free(cursor);
    archive_close(archive);
    end(&scene);
}

/* ---- plans and names ---- */

TEST(a_time_that_was_not_archived_is_not_taken_from_a_later_span_that_passed_it_again)
{
    struct archive archive = {0};
    struct archive_plan plan;
    struct catalog *catalog = &archive.catalog;
    catalog_init(catalog, 1, CLUSTER);
    static const uint64_t ranges[][2] = {{100, 200}, {300, 400}, {50, 900}};
    for (size_t i = 0; i < 3; i++) {
        add_base(catalog, ranges[i][0]);
        catalog_last_span(catalog)->complete_ms = ranges[i][1];
        catalog_end_span(catalog, "a gap");
    }
    EXPECT(archive_plan(&archive, 250, &plan) == Q_EINVAL);
    EXPECT(strstr(archive.error, "--span 2") != NULL);
    EXPECT(archive_plan(&archive, 70, &plan) == Q_EINVAL); /* Before the first span. */
    EXPECT(strstr(archive.error, "--span 2") != NULL);
    archive.error[0] = '\0';
    EXPECT(archive_needs_span(&archive, 70) && !archive_needs_span(&archive, 500));
    EXPECT(archive.error[0] == '\0');
    const struct archive_query query = {.at_ms = 250, .span = 2};
    EXPECT(archive_plan_query(&archive, &query, &plan) == Q_OK);
    EXPECT(archive_plan(&archive, 500, &plan) == Q_OK && plan.span == 2);
    catalog_deinit(catalog);
}

TEST(a_time_that_a_span_without_a_base_passed_before_a_step_back_needs_a_span)
{
    struct archive archive = {0};
    struct catalog *catalog = &archive.catalog;
    char reason[CATALOG_REASON_SIZE];
    catalog_init(catalog, 1, CLUSTER);
    add_base(catalog, 100000);
    catalog_last_span(catalog)->complete_ms = 200000;
    catalog_end_span(catalog, "a gap");
    catalog_last_span(catalog)->complete_ms = 300000;
    catalog_step_back_reason(50000, 250000, reason);
    catalog_end_span(catalog, reason);
    add_base(catalog, 255000);
    catalog_last_span(catalog)->complete_ms = 400000;
    EXPECT(archive_needs_span(&archive, 255000) && archive_needs_span(&archive, 299999));
    EXPECT(!archive_needs_span(&archive, 150000) && !archive_needs_span(&archive, 300001));
    catalog_deinit(catalog);
}

TEST(a_time_in_two_spans_needs_a_span_and_a_plan_may_use_an_older_base)
{
    struct archive archive = {0};
    struct archive_plan plan;
    struct catalog *catalog = &archive.catalog;
    catalog_init(catalog, 1, CLUSTER);
    add_base(catalog, 100);
    add_base(catalog, 150);
    catalog_last_span(catalog)->complete_ms = 900;
    catalog_end_span(catalog, "time went back");
    add_base(catalog, 200);
    catalog_last_span(catalog)->complete_ms = 300;
    EXPECT(archive_plan(&archive, 250, &plan) == Q_EINVAL);
    EXPECT(strstr(archive.error, "--span 0") != NULL && strstr(archive.error, "--span 1") != NULL);
    EXPECT(archive_plan(&archive, ARCHIVE_LATEST, &plan) == Q_OK && plan.at_ms == 300);
    EXPECT(archive_plan(&archive, 120, &plan) == Q_OK && plan.next_base_ms == 150);
    struct archive_query query = {.at_ms = 250, .span = 1};
    EXPECT(archive_plan_query(&archive, &query, &plan) == Q_OK && plan.base_number == 3);
    query.span = 0;
    for (uint64_t base = 2; base > 0; base--) {
        EXPECT(archive_plan_query(&archive, &query, &plan) == Q_OK && plan.base_number == base);
        query.below_base = base;
    }
    EXPECT(archive_plan_query(&archive, &query, &plan) == Q_ENOTFOUND);
    query = (struct archive_query){.at_ms = 250, .span = 2};
    EXPECT(archive_plan_query(&archive, &query, &plan) == Q_ENOTFOUND);
    catalog_deinit(catalog);
}

TEST(a_time_between_a_step_back_and_the_next_base_needs_a_span)
{
    struct archive archive = {0};
    struct archive_plan plan;
    struct catalog *catalog = &archive.catalog;
    char reason[CATALOG_REASON_SIZE];
    catalog_init(catalog, 1, CLUSTER);
    add_base(catalog, 1000);
    catalog_last_span(catalog)->complete_ms = 90000;
    for (uint64_t to_ms = 7000; to_ms >= 5000; to_ms -= 2000) { /* The second span has no base. */
        catalog_step_back_reason(90000 - to_ms, to_ms, reason);
        catalog_end_span(catalog, reason);
        EXPECT(archive_plan(&archive, to_ms - 1, &plan) == Q_OK);
        EXPECT(archive_plan(&archive, to_ms, &plan) == Q_EINVAL);
        EXPECT(strstr(archive.error, "--span 0") != NULL);
    }
    EXPECT(archive_plan_query(&archive, &(struct archive_query){.at_ms = 6000}, &plan) == Q_OK);
    catalog_deinit(catalog);
}

TEST(a_flush_has_the_name_of_its_time)
{
    struct cluster_map *before = heap_alloc(sizeof *before);
    struct cluster_map *after = heap_alloc(sizeof *after);
    struct event_names names = {0};
    before->keyspace_count = after->keyspace_count = 1;
    before->keyspaces[0] = (struct cluster_keyspace){.id = 1, .name.text = "blue"};
    after->keyspaces[0] = (struct cluster_keyspace){.id = 1, .name.text = "green"};
    event_names_note_change(&names, before, after, 100);
    event_names_forget(&names, 99);
    struct catalog_event event = {.keyspace = 1, .time_ms = 99};
    event_names_resolve(&names, after, &event);
    EXPECT(strcmp(event.name, "blue") == 0);
    event.time_ms = 101;
    event_names_resolve(&names, after, &event);
    EXPECT(strcmp(event.name, "green") == 0);
    event_names_forget(&names, 101);
    EXPECT(buf_size(&names.former) == 0);
    event_names_deinit(&names);
    heap_free(before);
    heap_free(after);
}
