/* Fuzz: a page of a collection, and the contents of its key's row. No input may be read past its
 * end, and the cells of a page that is read make up the bytes it came from. */
#include "base/check.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void copy_cell(struct page *copy, const struct page *page, size_t index)
{
    if (page->level == 0) {
        page_insert(copy, index, page_key(page, index), page_value(page, index));
        return;
    }
    struct page below = {.number = page_child_number(page, index)};
    (void)page_insert_child(copy, index, page_key(page, index),
                            (struct child){&below, page->children[index].count});
    page_update_child(copy, index);
    copy->children[index].page = NULL;
}

static void check_page(struct bytes in)
{
    struct page *page = page_read(in);
    if (page == NULL) {
        return;
    }
    struct page *copy = page_new(page->level);
    for (size_t i = 0; i < page->count; i++) {
        copy_cell(copy, page, i);
        Q_CHECK(page_search(page, page_key(page, i)) <= page->count);
    }
    Q_CHECK(bytes_equal(copy->bytes, in) && page_entries(copy) == page->entries);
    page_free(copy);
    page_free(page);
}

/* The first byte is the size of the key's row; the rest stands in for the first pages. */
static void check_collection(struct bytes in)
{
    struct reader r = reader_of(in);
    const struct bytes contents = read_bytes(&r, read_u8(&r));
    struct machine machine = {.engine = memory_engine_new(), .purge_max = 4};
    machine.meta.layout.eviction_policy = in.size % 2; /* With a policy, removals read sizes. */
    for (uint64_t number = 1; number < 8 && !r.failed; number++) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        const struct bytes key =
            storage_key_page(room, machine.group, collection_id(contents), number);
        overlay_put(&machine.overlay, key, read_bytes(&r, read_u8(&r)));
    }
    struct collection collection;
    collection_open_contents(&collection, &machine, contents);
    struct tree *tree = &collection.trees[0];
    struct tree_entry entry;
    for (uint64_t rank = 0; rank < 100 && tree_at(tree, rank, &entry); rank++) {
        (void)tree_find(tree, entry.key, NULL, NULL);
    }
    tree_remove_range(tree, 1, 3);
    (void)collection_close(&collection);
    struct engine *engine = machine.engine;
    machine_deinit(&machine);
    engine->ops->close(engine);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_page(bytes_of(data, size));
    check_collection(bytes_of(data, size));
    return 0;
}
