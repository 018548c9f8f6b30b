/* A page of a counted B+tree (docs/formats/storage.md).
 *
 * It stays in its stored form. Reading it only finds where its cells start, and the first change
 * copies the bytes, which are then edited in place. So writing it takes no encoding.
 */
#ifndef Q_DB_COLLECTION_PAGE_H
#define Q_DB_COLLECTION_PAGE_H

#include "base/cursor.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "db/collection/collection.h"

/* Every change rewrites a leaf, so pages are small. A page is heavier only when it cannot be split:
 * a leaf with one entry, or an inner page with at most three children. */
#define PAGE_WEIGHT_MAX 1024
#define PAGE_ITEMS_MAX  64
/* Until it is split: a full page, one of whose children was split into single cells. */
#define PAGE_ITEMS_ROOM (2 * PAGE_ITEMS_MAX + 1)
_Static_assert(PAGE_ITEMS_ROOM <= UINT8_MAX, "an index fits into a byte");
/* An inner page splits into halves of at least two children, so no tree reaches this height. */
#define PAGE_LEVELS_MAX 64
/* Page numbers and counts are below 2^56. */
#define PAGE_NUMBER_BITS 56
#define VARINT_SIZE_MAX  ((size_t)PAGE_NUMBER_BITS / 7)

/* While a child is loaded, the number and count in its parent's bytes may be out of date. */
struct child {
    struct page *page; /* NULL = not loaded. */
    uint64_t count;    /* Entries below it. */
};

/* The row whose bytes a page has unless it is dirty, for as long as the mark is current. */
struct page_origin {
    struct overlay_mark mark;
    uint64_t id; /* Of the collection. */
    uint64_t number;
};

struct page {
    struct list link;   /* Among the loaded pages of its collection. */
    struct bytes bytes; /* Borrowed, or in `room`. */
    uint8_t *room;      /* Owned: the same bytes. NULL until it is changed or cached. */
    size_t room_size;
    uint8_t *old_room;       /* Owned: an entry that page_lend returned may still be in it. */
    struct engine_value row; /* What it was read from, unless it is a root or new. */
    uint64_t number;         /* Of its row; 0 = it has none. */
    struct page_origin origin;
    size_t count;         /* Of cells. */
    uint64_t entries;     /* In it or below it, when it was last read or saved. */
    uint64_t saved_edits; /* The edits of its collection when it was last saved. */
    uint32_t charged;     /* To the memory meter, when its collection took it. */
    uint32_t cache_hash;  /* Its place in the page cache; 0 = it is not to be cached. */
    uint8_t level;        /* 0 = a leaf. */
    uint8_t loaded_from;  /* No child before this one is loaded, ... */
    uint8_t loaded_end;   /* ... and none from this one on. */
    bool is_pinned;       /* `row` is to be released. */
    bool is_dirty;
    bool is_lent;
    bool is_ascending;                    /* The last search ended behind all of its keys. */
    uint32_t starts[PAGE_ITEMS_ROOM + 1]; /* Of each cell in `bytes`, and then their size. */
    struct child children[];              /* Of an inner page. */
};

/* A page and all below it, as a u64: its level, then its number. */
static inline uint64_t page_reference(uint8_t level, uint64_t number)
{
    return (uint64_t)level << PAGE_NUMBER_BITS | number;
}

static inline size_t page_memory(const struct page *page)
{
    return sizeof *page + page->room_size +
           (page->level > 0 ? PAGE_ITEMS_ROOM * sizeof(struct child) : 0);
}

/* An empty one. The caller owns it. */
struct page *page_new(uint8_t level);
/* The caller owns the result, which borrows `in`. NULL: that is malformed. */
struct page *page_read(struct bytes in);
/* Copies the bytes of a page that was just read into `room`. */
void page_keep_copy(struct page *page);
/* Not its children. NULL is fine. */
void page_free(struct page *page);

/* Forgets what it has lent, and which children are loaded; its bytes are up to date with them. */
void page_end_use(struct page *page);

/* In an inner page: a lower bound of the child's keys, and empty for the first child. Borrowed
 * until the page is changed. */
struct bytes page_key(const struct page *page, size_t index);
struct bytes page_value(const struct page *page, size_t index);
/* Of a leaf. It stays valid through changes, until the page lends another one. */
struct tree_entry page_lend(struct page *page, size_t index);
/* 0 = the child has no row yet. */
uint64_t page_child_number(const struct page *page, size_t index);
/* In a leaf, the first cell that is not below the key; else the last one that is not above it. */
size_t page_search(struct page *page, struct bytes key);

/* Changes copy their arguments, which are not in the same page unless it has lent them. */

void page_insert(struct page *leaf, size_t index, struct bytes key, struct bytes value);
void page_set_value(struct page *leaf, size_t index, struct bytes value);
/* The child is loaded. Returns the copy of the key. */
uint8_t *page_insert_child(struct page *page, size_t index, struct bytes key, struct child child);
/* Appends the cells of another page from `index` on. If they are children, the first gets `key`. */
void page_append(struct page *page, const struct page *other, size_t index, struct bytes key);
void page_remove(struct page *page, size_t index, size_t count);
/* Brings the bytes up to date with the number and count of a loaded child. */
void page_update_child(struct page *page, size_t index);

/* About the stored size. Splits go by it, so it is part of what a log entry does. */
size_t entry_weight(struct bytes key, struct bytes value);
size_t page_item_weight(const struct page *page, size_t index);
size_t page_weight(const struct page *page);
/* Whether it would be within PAGE_WEIGHT_MAX with so much more. */
bool page_has_room(const struct page *page, size_t weight);
/* In it or below it. */
uint64_t page_entries(const struct page *page);

/* LEB128 in its shortest form, of at most PAGE_NUMBER_BITS bits. */
uint64_t varint_read(struct reader *r);
void varint_append(struct buf *out, uint64_t value);
/* Writes at most VARINT_SIZE_MAX bytes, and returns their end. */
uint8_t *varint_put(uint8_t *at, uint64_t value);

#endif
