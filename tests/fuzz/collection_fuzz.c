/* Fuzz: a page of a collection, and the contents of its key's row. No input may be read past its
 * end, and a page that is read is written as the bytes it came from. */
#include "base/check.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_page(struct bytes in)
{
    struct page page = {0};
    if (page_decode(&page, in)) {
        struct buf again = {0};
        page_encode(&page, &again);
        Q_CHECK(bytes_equal(buf_bytes(&again), in));
        buf_deinit(&again);
    }
    page_deinit(&page);
}

/* The first byte is the size of the key's row; the rest stands in for the first pages. */
static void check_collection(struct bytes in)
{
    struct reader r = reader_of(in);
    const struct bytes contents = read_bytes(&r, read_u8(&r));
    struct machine machine = {.engine = memory_engine_new(), .purge_max = 4};
    for (uint64_t number = 1; number < 8 && !r.failed; number++) {
        struct storage_key key;
        storage_key_page(&key, machine.group, collection_id(contents), number);
        overlay_put(&machine.overlay, storage_key_bytes(&key), read_bytes(&r, read_u8(&r)));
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
    machine.engine->ops->close(machine.engine);
    machine_deinit(&machine);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_page(bytes_of(data, size));
    check_collection(bytes_of(data, size));
    return 0;
}
