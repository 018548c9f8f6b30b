/* A page of a counted B+tree, decoded, and its stored form (docs/formats/storage.md). */
#ifndef Q_DB_COLLECTION_PAGE_H
#define Q_DB_COLLECTION_PAGE_H

#include "base/cursor.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "store/engine.h"

/* Every change rewrites one page on each level, so pages are small. A page is heavier only when it
 * cannot be split: a leaf with one entry, or an inner page with at most three children. */
#define PAGE_WEIGHT_MAX 1024
#define PAGE_CELLS_MAX  64
/* An inner page splits into halves of at least two children, so no tree reaches this height. */
#define PAGE_LEVELS_MAX 64
/* Page numbers and counts are below 2^56. */
#define PAGE_NUMBER_BITS 56

struct cell {
    /* In an inner page: a lower bound of the child's keys; empty for the first child. */
    struct bytes key;
    union {
        struct bytes value; /* In a leaf. */
        struct {
            uint64_t number; /* Of the child's row; 0 = it has none yet. */
            uint64_t count;  /* Entries below the child. */
        };
    };
    struct page *child; /* NULL = not loaded; then `number` and `count` are as stored. */
    /* In the bytes that it was decoded from. NULL = it is new, or has a new key or value. */
    const uint8_t *stored_end;
};

struct page {
    struct list link;   /* Among the loaded pages of its collection. */
    struct cell *cells; /* Owned; their bytes are borrowed. */
    size_t count;
    size_t capacity;
    struct engine_value row; /* What it was decoded from, unless it is a root or new. */
    uint8_t level;           /* 0 = a leaf. */
    bool is_pinned;          /* `row` is to be released. */
    bool is_dirty;
};

/* A page and all below it, as a u64: its level, then its number. */
static inline uint64_t page_reference(uint8_t level, uint64_t number)
{
    return (uint64_t)level << PAGE_NUMBER_BITS | number;
}

/* Fills a zeroed page. False: `in` is malformed. In either case the caller calls page_deinit. */
bool page_decode(struct page *page, struct bytes in);
void page_encode(const struct page *page, struct buf *out);
void page_deinit(struct page *page);

/* Copies `count` cells, which are not the page's own, to `index`. */
void page_insert(struct page *page, size_t index, const struct cell *cells, size_t count);
void page_remove(struct page *page, size_t index, size_t count);

/* About the stored size. Splits go by it, so it is part of what a log entry does. */
size_t cell_weight(const struct cell *cell, uint8_t level);
size_t page_weight(const struct page *page);
/* In it or below it. */
uint64_t page_entries(const struct page *page);

/* LEB128 in its shortest form, of at most PAGE_NUMBER_BITS bits. */
uint64_t varint_read(struct reader *r);
void varint_append(struct buf *out, uint64_t value);

#endif
