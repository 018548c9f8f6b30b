/* Access to the stored rows of collections (values kept as B+trees), for code that handles keys of
 * any type: deletion, slot migration and the conversion of release 0.1.0's layout.
 *
 * `contents` is the part of a key's row after the value header.
 */
#ifndef Q_DB_COLLECTION_ROWS_H
#define Q_DB_COLLECTION_ROWS_H

#include "db/collection/collection.h"

/* Opens a collection whose contents are stored in a row other than a key's. Borrows `contents`. */
void collection_open_contents(struct collection *collection,
                              struct machine *machine,
                              struct bytes contents);
/* Writes the changed pages, and appends the collection's new contents to `out_contents`. */
void collection_write_pages(struct collection *collection, struct buf *out_contents);
/* Queues all of the collection's pages for background deletion. */
void collection_free_pages(struct collection *collection);
/* As collection_free_pages, for a collection that is not open. Returns Q_OK or Q_ECORRUPT. */
int collection_discard(struct machine *machine, struct bytes contents);

/* Returns the collection's id; 0 = it has no pages outside the key's row. */
uint64_t collection_id(struct bytes contents);
/* Appends a copy of `contents` with the id replaced. */
void collection_change_id(struct bytes contents, uint64_t id, struct buf *out);

bool tree_is_in_key_row(const struct tree *tree);
/* tree_visit_pages visits the rows of the pages whose first entry has `rank`, parents first, and
 * returns the first rank of the next leaf. Repeating that from rank 0 visits each page once. */
typedef void (*page_visit_fn)(void *context, uint64_t number, struct bytes row);
uint64_t tree_visit_pages(struct tree *tree, uint64_t rank, page_visit_fn visit, void *context);

/* Outputs the size of each tree's entries, as far as `contents` records it. Takes constant time. */
void collection_stored_sizes(struct bytes contents,
                             struct live_size out_sizes[COLLECTION_TREES_MAX]);

/* Whether a tree only repeats the entries of another in a second order (docs/formats/storage.md).
 * Such an index does not count as data. */
static inline bool tree_is_index(uint8_t tag, size_t tree)
{
    return tree == 3 || (tree == 1 && tag != VALUE_STREAM_TREE);
}

/* How many more leaves may be read, and how many bytes of them. */
struct leaf_budget {
    size_t leaves;
    size_t bytes;
};

static inline bool leaf_budget_is_spent(const struct leaf_budget *budget)
{
    return budget->leaves == 0 || budget->bytes == 0;
}

/* Adds unmeasured entries to the tree's size, until the budget is spent (tree_size.c). */
void tree_measure(struct tree *tree, struct leaf_budget *budget);

/* The cache of decoded pages (page_cache.c). Its functions accept NULL. */
struct page_cache;
size_t page_cache_size(const struct page_cache *cache);
void page_cache_free(struct page_cache *cache);

/* Deletes the pages that a discarded collection has written to the engine early (spill.c). Returns
 * Q_OK, the engine's error, or SLICE_INTERRUPTED. */
int collection_delete_spilled(struct machine *machine, uint64_t id);
/* Call after loading the shard's state: deletes the spilled pages of a log entry that a crash
 * interrupted. Returns Q_OK, or the error of the read that looks for them. */
int collection_recover_spill(struct machine *machine);

/* ---- background deletion (garbage.c) ---- */

/* `references` are page references (page.h), u64 each. */
void garbage_add(struct machine *machine, uint64_t id, struct bytes references);
/* Deletes up to `limit` pages. Q_OK, Q_ECORRUPT or the engine's error. */
int garbage_sweep(struct machine *machine, size_t limit);

#endif
