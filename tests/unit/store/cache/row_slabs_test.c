/* store/cache/row_slabs: which slab is emptied when the cache shrinks. */
#include "harness/test.h"
#include "store/cache/row_slabs.h"

#define VALUE_SIZE 15000
#define ROWS       40 /* These rows fill two slabs and a half. */

static void free_row(struct row **row)
{
    (*row)->is_orphan = true;
    row_slab_free_row(*row);
    *row = NULL;
}

TEST(the_slab_with_unused_pages_is_drained_first)
{
    static struct row_slabs slabs;
    struct row *rows[ROWS];
    row_slabs_init(&slabs);
    for (size_t i = 0; i < ROWS; i++) {
        rows[i] = row_slabs_allocate(&slabs, row_slab_size_for(sizeof(struct row) + VALUE_SIZE));
        rows[i]->value_size = VALUE_SIZE;
    }
    for (size_t i = 0; i < ROWS - 1; i += 2) {
        free_row(&rows[i]);
    }
    struct row_slab *slab = row_slabs_begin_drain(&slabs);
    REQUIRE(slab != NULL);
    bool has_last_row = false;
    for (size_t i = 0; row_slab_row_at(slab, i) != NULL; i++) {
        has_last_row |= row_slab_row_at(slab, i) == rows[ROWS - 1];
    }
    EXPECT(has_last_row);
    row_slab_end_drain(slab);
    for (size_t i = 1; i < ROWS; i += 2) {
        free_row(&rows[i]);
    }
    row_slabs_deinit(&slabs);
}
