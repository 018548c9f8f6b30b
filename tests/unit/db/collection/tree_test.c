/* Counted B+trees against a sorted array, and the rows that their operations touch. */
#include "base/prng.h"
#include "db/collection/page.h"
#include "unit/db/collection/rows.h"

#include <stdlib.h>

#define MODEL_MAX 600
#define BYTES_MAX 3000

/* Its key is `number`, big endian, behind `padding` zeros; its value begins at `value_at`. */
struct item {
    uint16_t padding;
    uint16_t number;
    uint16_t value_at;
    uint16_t value_size;
};

struct model {
    struct item items[MODEL_MAX];
    size_t count;
};

struct run {
    struct bench bench;
    struct prng prng;
    struct model models[2]; /* By key, and by position. */
    struct collection collection;
    uint8_t noise[2 * BYTES_MAX];
    uint8_t keys[2][BYTES_MAX + 2];
    bool has_large_entries;
};

static struct bytes key_of(struct run *run, const struct item *item, size_t slot)
{
    uint8_t *key = run->keys[slot];
    memset(key, 0, item->padding);
    key[item->padding] = (uint8_t)(item->number >> 8);
    key[item->padding + 1] = (uint8_t)item->number;
    return bytes_of(key, (size_t)item->padding + 2);
}

static struct bytes value_of(const struct run *run, const struct item *item)
{
    return bytes_of(run->noise + item->value_at, item->value_size);
}

static uint16_t below(struct run *run, size_t end)
{
    return (uint16_t)prng_below(&run->prng, end);
}

static struct item draw_item(struct run *run)
{
    const bool is_large = run->has_large_entries;
    return (struct item){.padding = is_large && below(run, 8) == 0 ? 1500 : below(run, 3),
                         .number = below(run, 500),
                         .value_at = below(run, BYTES_MAX),
                         .value_size = below(run, is_large && below(run, 8) == 0 ? BYTES_MAX : 40)};
}

static void model_insert(struct model *model, size_t at, struct item item)
{
    memmove(&model->items[at + 1], &model->items[at], (model->count++ - at) * sizeof item);
    model->items[at] = item;
}

static void model_remove(struct model *model, size_t from, size_t end)
{
    memmove(&model->items[from], &model->items[end], (model->count - end) * sizeof *model->items);
    model->count -= end - from;
}

static void step_by_key(struct run *run)
{
    struct model *model = &run->models[0];
    struct tree *tree = &run->collection.trees[0];
    struct item item = draw_item(run);
    const struct bytes key = key_of(run, &item, 0);
    size_t at = 0;
    while (at < model->count && bytes_compare(key_of(run, &model->items[at], 1), key) < 0) {
        at++;
    }
    const bool exists = at < model->count && bytes_equal(key_of(run, &model->items[at], 1), key);
    uint64_t rank = at;
    struct tree_entry first;
    REQUIRE(tree_find(tree, key, below(run, 2) == 0 ? &rank : NULL, NULL) == exists && rank == at);
    if (below(run, 4) == 0 && tree_at(tree, 0, &first)) {
        REQUIRE(bytes_equal(first.key, key_of(run, &model->items[0], 1)));
    }
    if (exists) {
        item.value_size = below(run, 2) == 0 ? model->items[at].value_size : item.value_size;
        model_remove(model, at, at + 1);
    }
    if (below(run, 4) == 0 || model->count == MODEL_MAX) {
        REQUIRE(tree_remove(tree, key) == exists);
        return;
    }
    REQUIRE(tree_put(tree, key, value_of(run, &item)) == !exists);
    model_insert(model, at, item);
}

static void step_by_position(struct run *run)
{
    struct model *model = &run->models[1];
    struct tree *tree = &run->collection.trees[2];
    const struct item item = draw_item(run);
    const size_t places[] = {0, model->count, below(run, model->count + 1)};
    const size_t at = places[below(run, 3)];
    if (at < model->count && below(run, 4) == 0) {
        tree_set_at(tree, at, value_of(run, &item));
        model->items[at] = item;
    } else if (model->count < MODEL_MAX) {
        tree_insert_at(tree, at, value_of(run, &item));
        model_insert(model, at, item);
    }
}

static void remove_some(struct run *run, size_t which)
{
    struct model *model = &run->models[which];
    const size_t from = below(run, 4) == 0 ? 0 : below(run, model->count + 1);
    const size_t end = from + below(run, below(run, 40) == 0 ? MODEL_MAX : 4);
    tree_remove_range(&run->collection.trees[2 * which], from, end);
    model_remove(model, from, end < model->count ? end : model->count);
}

static void count_page(void *context, uint64_t number, struct bytes row)
{
    REQUIRE(number > 0 && row.size > 0);
    ++*(size_t *)context;
}

static void compare(struct run *run, size_t which)
{
    const struct model *model = &run->models[which];
    struct tree *tree = &run->collection.trees[2 * which];
    const bool is_backwards = below(run, 2) == 0;
    struct tree_entry entry;
    REQUIRE(tree_count(tree) == model->count && !tree_at(tree, model->count, &entry));
    for (size_t i = 0; i < model->count; i++) {
        const size_t at = is_backwards ? model->count - 1 - i : i;
        REQUIRE(tree_at(tree, at, &entry));
        REQUIRE(bytes_equal(entry.value, value_of(run, &model->items[at])));
        REQUIRE(bytes_equal(entry.key, which == 0 ? key_of(run, &model->items[at], 0) : T("")));
    }
}

/* Every stored page belongs to a tree. */
static void check_pages(struct run *run)
{
    (void)maintain_fully(&run->bench);
    size_t pages = 0;
    open_tree(&run->bench, "k", &run->collection);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree *tree = &run->collection.trees[i];
        for (uint64_t rank = 0; rank < tree_count(tree);) {
            rank = tree_visit_pages(tree, rank, count_page, &pages);
        }
    }
    REQUIRE(collection_close(&run->collection) == Q_OK);
    REQUIRE(rows_of_space(&run->bench, SPACE_PAGE) == pages);
}

static void run_command(struct run *run)
{
    open_tree(&run->bench, "k", &run->collection);
    for (size_t i = below(run, below(run, 5) == 0 ? 150 : 4); i > 0; i--) {
        const size_t kind = below(run, 10);
        if (kind < 8) {
            (kind < 4 ? step_by_key : step_by_position)(run);
        } else {
            remove_some(run, kind - 8);
        }
    }
    if (below(run, 10) == 0) {
        compare(run, 0);
        compare(run, 1);
    }
    collection_save(&run->collection);
    REQUIRE(collection_close(&run->collection) == Q_OK);
    overlay_recycle(&run->bench.machine.overlay, 0);
    if (below(run, 10) == 0) {
        REQUIRE(machine_commit(&run->bench.machine) == Q_OK);
        check_pages(run);
    }
}

TEST(trees_agree_with_a_sorted_array_and_leak_no_page)
{
    const uint64_t seeds = getenv("QUORATE_LONG") != NULL ? 400 : 8;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        struct run *run = heap_alloc(sizeof *run);
        bench_open(&run->bench);
        prng_init(&run->prng, seed);
        run->bench.machine.purge_max = seed % 2 == 0 ? 7 : 0;
        run->has_large_entries = seed % 4 >= 2;
        for (size_t i = 0; i < sizeof run->noise; i++) {
            run->noise[i] = (uint8_t)below(run, 256);
        }
        for (int i = 0; i < 150; i++) {
            run_command(run);
        }
        (void)write_one(&run->bench, (struct request){.op = OP_DEL, ARGS(T("k"))});
        check_pages(run);
        EXPECT(rows_of_space(&run->bench, SPACE_WORK) == 0);
        bench_close(&run->bench);
        heap_free(run);
    }
}

TEST(a_small_collection_is_one_row_also_after_it_was_large)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 50);
    EXPECT(rows_of_space(&b, SPACE_KEY) == 1 && rows_of_space(&b, SPACE_PAGE) == 0);
    fill_tree(&b, "k", 20000);
    EXPECT(rows_of_space(&b, SPACE_PAGE) < 20050 / 60); /* Appending fills its pages. */
    struct collection c;
    open_tree(&b, "k", &c);
    tree_remove_range(&c.trees[0], 5, 20045);
    EXPECT(save_tree(&b, &c) <= 4);
    (void)maintain_fully(&b);
    EXPECT(rows_of_space(&b, SPACE_KEY) == 1 && rows_of_space(&b, SPACE_PAGE) == 0);
    bench_close(&b);
}

TEST(an_operation_touches_at_most_one_row_on_each_level)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 30000); /* Three levels. */
    struct collection c;
    struct tree_entry entry;
    uint64_t before = b.machine.rows_read;
    open_tree(&b, "k", &c);
    EXPECT(tree_at(&c.trees[0], 12345, &entry) && b.machine.rows_read - before == 3);
    tree_set_at(&c.trees[0], 12345, T("8 bytes!"));
    EXPECT(b.machine.rows_read - before == 3);
    EXPECT(save_tree(&b, &c) == 2); /* No count has changed, so the inner page stays. */
    open_tree(&b, "k", &c);
    tree_remove_range(&c.trees[0], 12345, 12346);
    EXPECT(save_tree(&b, &c) == 3);
    before = b.machine.rows_read;
    open_tree(&b, "k", &c);
    tree_remove_range(&c.trees[0], 1000, 29000);
    EXPECT(b.machine.rows_read - before <= 10 && save_tree(&b, &c) <= 8);
    bench_close(&b);
}

TEST(a_pop_from_a_long_queue_reads_no_neighbour)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    struct collection c;
    for (uint64_t i = 0; i < 100; i++) {
        const uint64_t before = b.machine.rows_read;
        open_tree(&b, "k", &c);
        tree_remove_range(&c.trees[0], 0, 1);
        EXPECT(b.machine.rows_read - before == 2);
        (void)save_tree(&b, &c);
    }
    bench_close(&b);
}

TEST(pushing_beside_a_large_value_does_not_write_it_again)
{
    static const uint8_t large[100000];
    struct bench b;
    bench_open(&b);
    struct collection c;
    for (uint64_t i = 0; i < 6; i++) {
        open_tree(&b, "k", &c);
        tree_insert_at(&c.trees[0], i % 2 == 0 ? 0 : i, bytes_of(large, sizeof large));
        collection_save(&c);
        EXPECT(collection_close(&c) == Q_OK && b.machine.overlay.bytes < sizeof large + 200);
        REQUIRE(machine_commit(&b.machine) == Q_OK);
    }
    bench_close(&b);
}

TEST(pages_that_a_batch_rewrites_do_not_pile_up)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    struct collection c;
    for (uint64_t i = 0; i < 500; i++) {
        open_tree(&b, "k", &c);
        tree_set_at(&c.trees[0], 7, bytes_of(&i, 8));
        collection_save(&c);
        REQUIRE(collection_close(&c) == Q_OK);
        overlay_recycle(&b.machine.overlay, 0);
    }
    EXPECT(b.machine.overlay.bytes < (size_t)500 * 150); /* A leaf has 640 bytes. */
    overlay_compact(&b.machine.overlay);
    EXPECT(b.machine.overlay.operation_count == 2);
    bench_close(&b);
}

TEST(closing_without_saving_changes_nothing)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    struct collection c;
    open_tree(&b, "k", &c);
    tree_remove_range(&c.trees[0], 10, 900);
    EXPECT(collection_close(&c) == Q_OK && b.machine.overlay.operation_count == 0);
    EXPECT(holds_numbers(&b, "k", 1000) && b.machine.meta.layout.garbage_rows == 0);
    bench_close(&b);
}

TEST(a_missing_page_is_corruption)
{
    struct bench b;
    bench_open(&b);
    fill_tree(&b, "k", 1000);
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    overlay_delete(&b.machine.overlay, storage_key_page(room, b.machine.group, 1, 1));
    struct collection c;
    struct tree_entry entry;
    open_tree(&b, "k", &c);
    EXPECT(!tree_at(&c.trees[0], 0, &entry) && tree_count(&c.trees[0]) == 0);
    tree_insert_at(&c.trees[0], 500, T("x"));
    collection_save(&c);
    EXPECT(collection_close(&c) == Q_ECORRUPT && b.machine.overlay.operation_count == 1);
    bench_close(&b);
}

TEST(a_page_has_its_documented_bytes)
{
    static const uint8_t inner[] = {1, 2, 0, 5, 0x80, 1, 1, 'm', 0x81, 2, 3};
    struct page *page = page_read(bytes_of(inner, sizeof inner));
    REQUIRE(page != NULL);
    EXPECT(page->level == 1 && page->count == 2 && page->entries == 131);
    EXPECT(page_child_number(page, 1) == 257 && bytes_equal(page_key(page, 1), T("m")));
    page_free(page);
    for (size_t size = 0; size < sizeof inner; size++) {
        EXPECT(page_read(bytes_of(inner, size)) == NULL);
    }
    struct page first = {.number = 5};
    struct page second = {.number = 257};
    page = page_new(1);
    (void)page_insert_child(page, 0, T(""), (struct child){&first, 128});
    (void)page_insert_child(page, 1, T("m"), (struct child){&second, 3});
    page_update_child(page, 0);
    page_update_child(page, 1);
    EXPECT(bytes_equal(page->bytes, bytes_of(inner, sizeof inner)));
    page_free(page);
}

TEST(an_entry_that_was_read_outlasts_changes_of_its_page)
{
    struct bench b;
    bench_open(&b);
    struct collection c;
    struct tree_entry entry;
    open_tree(&b, "k", &c);
    tree_insert_at(&c.trees[0], 0, T("first"));
    for (size_t i = 0; i < 100; i++) {
        REQUIRE(tree_at(&c.trees[0], i, &entry));
        tree_set_at(&c.trees[0], i, T("other"));
        tree_insert_at(&c.trees[0], 0, T("ahead"));
        tree_set_at(&c.trees[0], i + 1, entry.value);
        REQUIRE(bytes_equal(entry.value, T("first")));
    }
    EXPECT(collection_close(&c) == Q_OK);
    bench_close(&b);
}
