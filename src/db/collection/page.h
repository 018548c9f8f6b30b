/* A page of a counted B+tree, in memory (docs/formats/storage.md).
 *
 * A page stays in its stored form: a sequence of items, each an entry (in a leaf) or a child (in an
 * inner page). Reading a page only finds where its items start. The first change copies the bytes,
 * which are then edited in place, so writing a page needs no encoding.
 */
#ifndef Q_DB_COLLECTION_PAGE_H
#define Q_DB_COLLECTION_PAGE_H

#include "base/cursor.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "db/collection/collection.h"

/* Every change rewrites a leaf, so pages are small. A page's weight (about its stored size) exceeds
 * the maximum only when the page cannot be split: a leaf with one entry, or an inner page with at
 * most three children. */
#define PAGE_WEIGHT_MAX  1024
#define PAGE_ITEMS_MAX   64
#define PAGE_HEADER_SIZE 2 /* The level and the number of items. */
/* The most items that a page holds just before it is split: a full page, one of whose children was
 * split into single items. */
#define PAGE_ITEMS_ROOM (2 * PAGE_ITEMS_MAX + 1)
_Static_assert(PAGE_ITEMS_ROOM <= UINT8_MAX, "an index fits into a byte");
/* An inner page splits into halves of at least two children, so no tree reaches this height. */
#define PAGE_LEVELS_MAX 64
/* Page numbers and counts are below 2^56. */
#define PAGE_NUMBER_BITS     56
#define PAGE_VARINT_SIZE_MAX ((size_t)PAGE_NUMBER_BITS / 7)

/* While a child is loaded, the number and count in its parent's bytes may be out of date. */
struct child {
    struct page *page; /* NULL = not loaded. */
    uint64_t count;    /* Number of entries below this child. */
};

/* Identifies the row that a page's bytes equal, provided that the page is not dirty and `mark` is
 * current. */
struct page_origin {
    struct overlay_mark mark;
    uint64_t id; /* The collection's id. */
    uint64_t number;
};

struct page {
    struct list link;   /* In its collection's list of loaded pages. */
    struct bytes bytes; /* Borrowed, or in `room`. */
    uint8_t *room;      /* Owned copy of the bytes; NULL until the page is changed or cached. */
    size_t room_size;
    uint8_t *old_room;       /* Owned: a previous `room` that page_lend's entry may point into. */
    struct engine_value row; /* The row that the page was read from, unless it is a root or new. */
    uint64_t number;         /* Page number, which names its row; 0 = no row yet. */
    struct page_origin origin;
    size_t count;         /* Number of items. */
    uint64_t entries;     /* Entries in or below the page when it was last read or saved. */
    uint64_t saved_edits; /* The collection's `edits` when the page was last saved. */
    uint32_t charged;     /* Bytes charged to the memory meter when the page was loaded. */
    uint32_t cache_hash;  /* Position in the page cache; 0 = not to be cached. */
    uint8_t level;        /* 0 = a leaf. */
    uint8_t loaded_from;  /* No child before this index is loaded. */
    uint8_t loaded_end;   /* No child from this index on is loaded. */
    bool is_pinned;       /* `row` must be released. */
    bool is_dirty;
    bool is_lent;
    bool is_ascending;                    /* The last search ended after all of the page's keys. */
    uint32_t starts[PAGE_ITEMS_ROOM + 1]; /* Offset of each item in `bytes`, then the total size. */
    struct child children[];              /* Only in an inner page. */
};

/* Returns a reference to a page and its subtree: the level and the number in one u64. */
static inline uint64_t page_reference(uint8_t level, uint64_t number)
{
    return (uint64_t)level << PAGE_NUMBER_BITS | number;
}

static inline size_t page_memory(const struct page *page)
{
    return sizeof *page + page->room_size +
           (page->level > 0 ? PAGE_ITEMS_ROOM * sizeof(struct child) : 0);
}

/* Returns an empty page, which the caller owns. */
struct page *page_new(uint8_t level);
/* Decodes a stored page. The caller owns the result, which borrows `in`. Returns NULL if `in` is
 * malformed. */
struct page *page_read(struct bytes in);
/* Copies the bytes of a page that was just read into `room`. */
void page_keep_copy(struct page *page);
/* Frees the page, but not its children. Accepts NULL. */
void page_free(struct page *page);

/* Forgets the page's lent entry and which children are loaded. The page's bytes must be up to date
 * with those children. */
void page_end_use(struct page *page);

/* Returns an item's key, borrowed until the page is changed. In an inner page that is a lower bound
 * of the child's keys, and empty for the first child. */
struct bytes page_key(const struct page *page, size_t index);
struct bytes page_value(const struct page *page, size_t index);
/* Returns an entry of a leaf. The entry stays valid through changes, until the page lends another
 * one. */
struct tree_entry page_lend(struct page *page, size_t index);
/* 0 = the child has no row yet. */
uint64_t page_child_number(const struct page *page, size_t index);
/* In a leaf, returns the first item whose key is not below `key`; in an inner page, the last item
 * whose key is not above it. */
size_t page_search(struct page *page, struct bytes key);

/* Functions that change a page copy their arguments. An argument may point into the same page only
 * if page_lend returned it. */

void page_insert(struct page *leaf, size_t index, struct bytes key, struct bytes value);
void page_set_value(struct page *leaf, size_t index, struct bytes value);
/* The child must be loaded. Returns the page's copy of the key. */
uint8_t *page_insert_child(struct page *page, size_t index, struct bytes key, struct child child);
/* Appends the items of `other` from `index` on. If they are children, the first gets `key`. */
void page_append(struct page *page, const struct page *other, size_t index, struct bytes key);
void page_remove(struct page *page, size_t index, size_t count);
/* Brings the bytes up to date with the number and count of a loaded child. */
void page_update_child(struct page *page, size_t index);

/* Returns the stored size of an entry in a leaf. */
size_t page_entry_size(struct bytes key, struct bytes value);

/* Weights approximate the stored size. They decide splits, so they are part of the replicated state
 * machine and must not change. */
size_t entry_weight(struct bytes key, struct bytes value);
size_t page_item_weight(const struct page *page, size_t index);
size_t page_weight(const struct page *page);
/* Whether the page would be within PAGE_WEIGHT_MAX with `weight` added. */
bool page_has_room(const struct page *page, size_t weight);
/* Returns the number of entries in or below the page. */
uint64_t page_entries(const struct page *page);

/* The varints (base/varint.h) of collections, which have at most PAGE_NUMBER_BITS bits. */
uint64_t page_varint_read(struct reader *r);
void page_varint_append(struct buf *out, uint64_t value);
/* Writes at most PAGE_VARINT_SIZE_MAX bytes, and returns their end. */
uint8_t *page_varint_put(uint8_t *at, uint64_t value);

#endif
