/* Internal declarations of db/collection: the pages of an open B+tree in memory, and paths through
 * them. */
#ifndef Q_DB_COLLECTION_PRIVATE_H
#define Q_DB_COLLECTION_PRIVATE_H

#include "base/err.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"

struct step {
    struct page *page;
    size_t index; /* Index of an item. In a leaf it may equal the count: after the last entry. */
};

struct path {
    struct step steps[PAGE_LEVELS_MAX]; /* From the root down. */
    size_t depth;
    bool has_loaded_leaf;
};

/* Reads the row of page `number`. A missing row is no error, and leaves the contents empty.
 * *out_mark is set only if pages are shared. */
int collection_read_row(struct collection *collection,
                        uint64_t number,
                        struct value *out_row,
                        struct overlay_mark *out_mark);
/* Pages live until the collection is closed, or until collection_drop_page. */
struct page *collection_new_page(struct collection *collection, uint8_t level);
void collection_drop_page(struct collection *collection, struct page *page);
/* Returns a child, loading it if necessary. Returns NULL after an error. */
struct page *collection_child(struct collection *collection, struct page *parent, size_t index);

/* Called before a change to a collection whose memory is metered. May free pages, but none that an
 * entry is borrowed from. */
void collection_trim(struct collection *collection);

/* Writes the changed pages below the roots. */
void collection_write_trees(struct collection *collection);
/* Called before a new collection is saved. If it is large, its pages will be written to the engine
 * one by one, and not in the entry's batch, which cannot give way. Their numbers stay the same. */
void collection_spill_rest(struct collection *collection);
void collection_write_spilled(struct collection *collection, struct bytes key, struct bytes page);

static inline void collection_charge(struct collection *collection, uint64_t bytes)
{
    if (collection->meter != NULL) {
        collection->charged += bytes;
        collection->meter->pages += bytes;
    }
}

static inline void collection_refund(struct collection *collection, uint64_t bytes)
{
    if (collection->meter != NULL) {
        collection->charged -= bytes;
        collection->meter->pages -= bytes;
    }
}

/* Returns false if the collection has an error. Exceeding the command's memory limit sets one. */
static inline bool collection_fits(struct collection *collection)
{
    if (collection->meter != NULL && collection->err == Q_OK &&
        !meter_check(collection->machine, 0)) {
        collection->err = Q_ENOMEM;
    }
    return collection->err == Q_OK;
}

/* As collection_fits, after counting `steps` toward the command's time slice. */
static inline bool collection_spend(struct collection *collection, uint64_t steps)
{
    if (collection->machine != NULL && !slice_spend(&collection->machine->slice, steps) &&
        collection->err == Q_OK) {
        collection->err = SLICE_INTERRUPTED;
    }
    return collection_fits(collection);
}

/* As page_read, but through the page cache. `name` should differ between pages. `caches` may be
 * NULL. */
struct page *page_cache_read(struct machine_caches *caches, uint64_t name, struct bytes row);
/* Takes the page called `name` out of the cache if it is known to equal its row, which then need
 * not be read. Otherwise returns NULL. */
struct page *page_cache_take_current(struct machine *machine,
                                     uint64_t name,
                                     uint64_t id,
                                     uint64_t number);
/* Takes ownership of a page that has a cache_hash, and whose bytes and `entries` are up to date. */
void page_cache_put(struct machine_caches *caches, struct page *page);

/* The next three functions (look_ahead.c) are called only after an error. They do nothing outside a
 * trial run, which finds the rows to prefetch (db/machine/trial.h). */
/* Reports a descent that failed on a missing page. The descent was looking for `key` or, if that is
 * empty, for `rank` within the missing child. */
void tree_note_miss(const struct tree *tree, struct bytes key, uint64_t rank);
bool tree_look_ahead_to_key(struct tree *tree, struct bytes key, struct path *out_path);
/* Looks up the pages needed to give `key` a value of `value_size` bytes (0 = to remove it). Returns
 * true if the key was found. */
bool tree_look_ahead_to_change(struct tree *tree, struct bytes key, size_t value_size);

/* The next four functions (tree_size.c) are called only if the collection keeps sizes, and the
 * first three before the change that they describe. A size is that of page_entry_size. */
void tree_size_insert(struct tree *tree, const struct path *path, size_t size);
/* The entry where the path ends gets this size; 0 = it is removed. */
void tree_size_replace(struct tree *tree, const struct path *path, size_t size);
/* The ranks [from, end) are removed. Returns true if tree_size_rest is to be called afterwards. May
 * give the collection an error. */
bool tree_size_remove(struct tree *tree, uint64_t from, uint64_t end);
void tree_size_rest(struct tree *tree);

/* path_to_rank and path_to_key need a tree with a root, and return false after an error. */

/* Finds the path to the entry with `rank`; a rank equal to the count leads past the last entry.
 * Stops early at a child that begins with that entry and has at most `whole` entries. */
bool path_to_rank(struct path *path, struct tree *tree, uint64_t rank, uint64_t whole);
/* Finds the path to the position in a leaf where the key is, or would be. */
bool path_to_key(struct path *path, struct tree *tree, struct bytes key);
/* Returns the rank of the leaf position where the path ends. */
uint64_t path_rank(const struct path *path);
/* Whether the path ends at an entry with this key. */
bool path_has_key(const struct path *path, struct bytes key);

#endif
