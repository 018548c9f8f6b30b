/* The rows of collections, for code that handles keys of any type: deletion, slot migration and the
 * conversion of 0.1.0's layout. `contents` are those of a key's row, behind the value header. */
#ifndef Q_DB_COLLECTION_ROWS_H
#define Q_DB_COLLECTION_ROWS_H

#include "db/collection/collection.h"

/* Opens contents that are kept in some other row than a key's, and borrows them. */
void collection_open_contents(struct collection *collection,
                              struct machine *machine,
                              struct bytes contents);
/* Writes the changed pages, and appends the contents that lead to them. */
void collection_write_pages(struct collection *collection, struct buf *out_contents);
/* Hands all its pages to the background deletion. */
void collection_free_pages(struct collection *collection);
/* The same for one that is not open. Q_OK or Q_ECORRUPT. */
int collection_discard(struct machine *machine, struct bytes contents);

/* 0: it has no pages outside the key's row. */
uint64_t collection_id(struct bytes contents);
/* Appends the same contents with another id. */
void collection_change_id(struct bytes contents, uint64_t id, struct buf *out);

bool tree_is_in_key_row(const struct tree *tree);
/* Visits the rows of the pages whose first entry has that rank, parents first, and returns the
 * first rank of the next leaf. From rank 0 on, that visits each page once. */
typedef void (*page_visit_fn)(void *context, uint64_t number, struct bytes row);
uint64_t tree_visit_pages(struct tree *tree, uint64_t rank, page_visit_fn visit, void *context);

/* The cache of decoded pages (page_cache.c), which may be NULL. */
struct page_cache;
size_t page_cache_size(const struct page_cache *cache);
void page_cache_free(struct page_cache *cache);

/* Deletes the spilled pages of a collection that is not kept. Q_OK or the engine's error. */
int collection_delete_spilled(struct machine *machine, uint64_t id);
/* After the state is loaded: deletes those of an entry that a crash has interrupted. Q_OK, or the
 * error of the read that looks for them. */
int collection_recover_spill(struct machine *machine);

/* ---- background deletion (garbage.c) ---- */

/* `references` are page references (page.h), u64 each. */
void garbage_add(struct machine *machine, uint64_t id, struct bytes references);
/* Deletes up to `limit` pages. Q_OK, Q_ECORRUPT or the engine's error. */
int garbage_sweep(struct machine *machine, size_t limit);

#endif
