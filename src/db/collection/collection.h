/* Stores the value of one key as counted B+trees whose pages are engine rows (docs/decisions/0059).
 * Such a value is called a collection.
 *
 * The root pages are in the key's row, so a small collection is one row. The other pages are rows
 * under the collection's id, and are only read by point gets. An inner page counts the entries
 * below each child, so lookups by key and by rank (position) both take logarithmic time. To
 * iterate, step through the ranks.
 *
 * A command opens a collection, changes it in memory, and saves it. Nothing is visible before that,
 * so closing without saving abandons the changes. Errors are sticky: after one, every tree is
 * empty, changes do nothing, and collection_close returns the error. The exception is a trial run,
 * which finds the rows to prefetch (db/machine/trial.h): there, even after a page was missing,
 * tree_remove and a tree_find with a NULL `out_rank` still find entries whose pages are loaded.
 */
#ifndef Q_DB_COLLECTION_COLLECTION_H
#define Q_DB_COLLECTION_COLLECTION_H

#include "db/machine/machine_private.h"

#define COLLECTION_TREES_MAX   4
#define COLLECTION_HEADER_SIZE 64

/* Borrowed until the next tree_at or tree_find on the same tree has returned. */
struct tree_entry {
    struct bytes key;
    struct bytes value;
};

/* A tree's entries are ordered either by key, or by position alone, in which case their keys are
 * empty. */
struct tree {
    struct collection *collection;
    struct page *root; /* NULL = the tree is empty. */
    uint64_t count;
    struct page *leaf;     /* The leaf read last; NULL after a change. */
    uint64_t leaf_rank;    /* Rank of the first entry of `leaf`; above all ranks if unknown. */
    size_t leaf_index;     /* Index in `leaf` where the last read ended. */
    struct page *lent;     /* The leaf read last, even after a change; entries borrow from it. */
    struct child *passing; /* A child loaded only for a read; unloaded when the next is loaded. */
    /* The next two follow changes only if the collection keeps sizes (tree_size.c). */
    uint64_t bytes; /* The size of all entries but the last `unmeasured`. */
    uint64_t unmeasured;
};

/* Must not be copied or moved while it is open. */
struct collection {
    struct tree trees[COLLECTION_TREES_MAX];
    uint8_t header[COLLECTION_HEADER_SIZE]; /* For the type's own use; zero in a new key. */
    uint64_t expires_ms;            /* The key's own expiry time; 0 = never. May be changed. */
    struct field_times field_times; /* Expiry times of a hash's fields; `key_ms` is not used. */
    int err;
    bool exists;        /* The key is stored. */
    bool keeps_empty;   /* Set by the type: the key stays when it has no entries. */
    bool always_spills; /* Set by the type: collection_spill acts even without a memory limit. */

    /* The rest is private. */
    bool replaces;
    bool keeps_sizes;  /* The shard has an eviction policy. */
    bool shares_pages; /* Pages are shared with other commands of the batch (page_cache.c). */
    uint8_t tag;
    struct machine *machine; /* NULL = read-only, directly from `engine`. */
    struct engine *engine;
    struct engine_snapshot *snapshot;
    struct bytes key;
    struct value row;
    uint64_t id;         /* 0 = the collection never had a page outside the key's row. */
    uint64_t last_page;  /* Page numbers are not reused. */
    uint64_t changes;    /* Number of changes begun since the collection was opened. */
    uint64_t edits;      /* Grows with each change that alters a page. */
    struct list pages;   /* Owned: the loaded pages. */
    struct buf freed;    /* Owned: references to the pages to delete on save. */
    struct meter *meter; /* Memory meter of the running command; NULL = not metered. */
    uint64_t charged;    /* Bytes charged to `meter`. */
    uint64_t trimmed_to; /* `charged` after the last collection_trim. */
    uint64_t load_count; /* Number of pages loaded. */
    uint32_t spill_count;
    group_id group;
};

/* Opens the collection stored at `key`, which is borrowed until the collection is closed. An absent
 * key opens as an empty collection. Returns false if WRONGTYPE was replied or the read failed.
 * Close the collection in either case. */
bool collection_open(struct collection *collection,
                     struct machine *machine,
                     struct bytes key,
                     uint8_t tag,
                     struct buf *reply);
/* As collection_open, for a value that was read already, and is absent or has the type `tag`. Takes
 * ownership of `value`. */
void collection_open_value(struct collection *collection,
                           struct machine *machine,
                           struct bytes key,
                           uint8_t tag,
                           struct value *value);
/* Opens an empty collection. Saving it replaces whatever the key holds then. */
void collection_open_new(struct collection *collection,
                         struct machine *machine,
                         struct bytes key,
                         uint8_t tag);
/* Opens a collection read-only from the contents of the key's row, which are borrowed until it is
 * closed. Without a snapshot it reads the engine's newest state. */
void collection_open_stored(struct collection *collection,
                            struct engine *engine,
                            struct engine_snapshot *snapshot,
                            group_id group,
                            struct bytes contents);
/* Bounds the memory of a new collection that may grow large: may write its pages to the engine and
 * free them (spill.c). Call it between two changes. Borrowed tree entries become invalid. */
void collection_spill(struct collection *collection);
/* Writes the changed pages and the key's row, which gets a new version. Removes the key if there
 * are no entries. Of several collections that are open on one key, only one may be saved. */
void collection_save(struct collection *collection);
/* The type's header in the contents of a key's row, without its trailing zeros. */
struct bytes collection_stored_header(struct bytes contents);
/* Returns Q_OK or the first error. A zeroed collection may be closed. */
int collection_close(struct collection *collection);

uint64_t tree_count(const struct tree *tree);
/* Returns false if there is no such rank. Takes constant time if the entry is in the leaf that was
 * read last, and tree->leaf_rank is known. */
bool tree_at(struct tree *tree, uint64_t rank, struct tree_entry *out_entry);
/* *out_rank is the number of smaller keys, also when the key is absent. Outputs may be NULL. */
bool tree_find(struct tree *tree,
               struct bytes key,
               uint64_t *out_rank,
               struct tree_entry *out_entry);
/* Looks up an entry after tree_at has failed. In a trial run that has missed a page, it still finds
 * an entry whose page is available, so that a loop can go on to find more rows to prefetch. The
 * caller must bound that loop. `out_entry` may be NULL. */
bool tree_look_ahead(struct tree *tree, uint64_t rank, struct tree_entry *out_entry);

/* Returns true if the key is new. All functions that change a tree copy their arguments. */
bool tree_put(struct tree *tree, struct bytes key, struct bytes value);
/* Returns true if the key was present. */
bool tree_remove(struct tree *tree, struct bytes key);
/* For trees that are ordered by position. `rank` is at most the count. */
void tree_insert_at(struct tree *tree, uint64_t rank, struct bytes value);
void tree_set_at(struct tree *tree, uint64_t rank, struct bytes value);
/* Removes the ranks [from, end), as far as they exist, in logarithmic time. */
void tree_remove_range(struct tree *tree, uint64_t from, uint64_t end);

#endif
