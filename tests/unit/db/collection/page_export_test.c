/* Exporting the pages on paths through a tree. */
#include "base/prng.h"
#include "db/collection/page_export.h"
#include "db/collection/rows.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "unit/db/line.h"

#include <stdio.h>

#define MEMBERS 200

/* Exports a path that went through its codec, and puts the pages into `copy`. */
static uint64_t copy_path(struct bench *bench,
                          struct bytes contents,
                          struct page_path path,
                          size_t room,
                          struct engine *copy)
{
    struct buf encoded = {0};
    struct buf pages = {0};
    page_path_write(&encoded, &path);
    struct reader r = reader_of(buf_bytes(&encoded));
    const struct page_path decoded = page_path_read(&r);
    REQUIRE(reader_is_done(&r));
    struct collection source;
    struct page_export export = {.out = &pages, .room = room};
    collection_open_contents(&source, &bench->machine, contents);
    page_export_path(&export, &source, &decoded);
    REQUIRE(collection_close(&source) == Q_OK);
    for (r = reader_of(buf_bytes(&pages)); !r.failed && reader_left(&r) > 0;) {
        uint8_t name[STORAGE_KEY_PAGE_SIZE];
        struct engine_operation put = {
            .kind = ENGINE_PUT,
            .key = storage_key_page(name, 0, collection_id(contents), read_u64(&r))};
        put.value = read_sized(&r);
        REQUIRE(copy->ops->write(copy, &put, 1) == Q_OK);
    }
    buf_deinit(&encoded);
    buf_deinit(&pages);
    return export.end_rank;
}

static size_t count_readable(struct engine *copy,
                             struct bytes contents,
                             uint64_t from,
                             uint64_t end)
{
    size_t count = 0;
    for (uint64_t rank = from; rank < end; rank++) {
        struct collection collection;
        struct tree_entry entry;
        collection_open_stored(&collection, copy, NULL, 0, contents);
        count += tree_at(&collection.trees[0], rank, &entry);
        (void)collection_close(&collection); /* It fails where a page is missing. */
    }
    return count;
}

static void check_paths(struct bench *bench, struct bytes contents, struct prng *prng)
{
    struct engine *copy = memory_engine_new();
    const uint64_t rank = prng_below(prng, MEMBERS);
    struct collection source;
    struct tree_entry entry = {0};
    collection_open_contents(&source, &bench->machine, contents);
    REQUIRE(tree_at(&source.trees[0], rank, &entry));
    (void)copy_path(bench, contents, (struct page_path){.key = entry.key, .level = UINT8_MAX}, 0,
                    copy);
    REQUIRE(collection_close(&source) == Q_OK);
    REQUIRE(count_readable(copy, contents, rank, rank + 1) == 1);
    REQUIRE(count_readable(copy, contents, 0, MEMBERS) <= 4);
    (void)copy_path(bench, contents, (struct page_path){.rank = rank, .read_ahead = INT32_MIN},
                    SIZE_MAX, copy);
    REQUIRE(count_readable(copy, contents, 0, rank) == rank);
    struct page_path part = {.rank = rank, .level = UINT8_MAX};
    while (part.rank < MEMBERS) {
        part.read_ahead = (int32_t)prng_below(prng, 1000);
        const uint64_t end = copy_path(bench, contents, part, prng_below(prng, 20000), copy);
        REQUIRE(end > part.rank);
        part.rank = end;
    }
    REQUIRE(count_readable(copy, contents, 0, MEMBERS) == MEMBERS);
    REQUIRE(copy_path(bench, contents, part, SIZE_MAX, copy) == 0);
    copy->ops->close(copy);
}

TEST(a_key_brings_one_leaf_and_parts_of_any_size_bring_all)
{
    struct bench bench;
    bench_open(&bench);
    bench_use_trees(&bench);
    bench.machine.purge_max = 1; /* Pages have four cells. */
    for (int i = 0; i < MEMBERS; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "SADD k m%d", i);
        (void)line_run(&bench, line);
    }
    struct value value;
    EXPECT(value_read(&bench.machine, bytes_of_text("k"), &value) == Q_OK);
    for (uint64_t seed = 0; seed < seeds_count(20, 1000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        check_paths(&bench, value.contents, &prng);
    }
    value_release(&bench.machine, &value);
    bench_close(&bench);
}
