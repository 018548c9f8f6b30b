#include "db/collection/page.h"

#include "base/check.h"
#include "base/os/heap.h"

#define VARINT_SIZE_MAX   (PAGE_NUMBER_BITS / 7)
#define LEAF_CELL_WEIGHT  2
#define INNER_CELL_WEIGHT 8

static inline uint64_t read_varint(struct reader *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < PAGE_NUMBER_BITS && r->at < r->end; shift += 7) {
        const uint8_t byte = *r->at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            r->failed = r->failed || (byte == 0 && shift > 0);
            return value;
        }
    }
    r->failed = true;
    return 0;
}

static inline uint8_t *put_varint(uint8_t *at, uint64_t value)
{
    while (value >= 0x80) {
        *at++ = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    *at = (uint8_t)value;
    return at + 1;
}

static inline uint8_t *put_sized(uint8_t *at, struct bytes bytes)
{
    at = put_varint(at, bytes.size);
    if (bytes.size > 0) {
        memcpy(at, bytes.data, bytes.size);
    }
    return at + bytes.size;
}

static void reserve(struct page *page, size_t count)
{
    if (count > page->capacity) {
        page->capacity = count + count / 4 + 2;
        page->cells = heap_realloc(page->cells, page->capacity * sizeof *page->cells);
    }
}

bool page_decode(struct page *page, struct bytes in)
{
    struct reader r = reader_of(in);
    page->level = read_u8(&r);
    const size_t count = read_u8(&r);
    if (page->level >= PAGE_LEVELS_MAX || count == 0 || count > PAGE_CELLS_MAX) {
        return false;
    }
    reserve(page, count);
    for (size_t i = 0; i < count; i++) {
        struct cell *cell = &page->cells[i];
        cell->child = NULL;
        cell->key = read_bytes(&r, read_varint(&r));
        if (page->level == 0) {
            cell->value = read_bytes(&r, read_varint(&r));
            continue;
        }
        cell->number = read_varint(&r);
        cell->count = read_varint(&r);
        r.failed = r.failed || cell->number == 0 || cell->count == 0;
    }
    page->count = count;
    return reader_is_done(&r) && (page->level == 0 || page->cells[0].key.size == 0);
}

void page_encode(const struct page *page, struct buf *out)
{
    Q_CHECK(page->count > 0 && page->count <= PAGE_CELLS_MAX);
    uint8_t *start = buf_reserve(out, 2 + page_weight(page) + page->count * 3 * VARINT_SIZE_MAX);
    uint8_t *at = start;
    *at++ = page->level;
    *at++ = (uint8_t)page->count;
    for (size_t i = 0; i < page->count; i++) {
        const struct cell *cell = &page->cells[i];
        at = put_sized(at, cell->key);
        at = page->level == 0 ? put_sized(at, cell->value)
                              : put_varint(put_varint(at, cell->number), cell->count);
    }
    buf_added(out, (size_t)(at - start));
}

void page_deinit(struct page *page)
{
    heap_free(page->cells);
    *page = (struct page){0};
}

void page_insert(struct page *page, size_t index, const struct cell *cells, size_t count)
{
    Q_CHECK(index <= page->count && count > 0);
    reserve(page, page->count + count);
    struct cell *at = page->cells + index;
    memmove(at + count, at, (page->count - index) * sizeof *at);
    memcpy(at, cells, count * sizeof *at);
    page->count += count;
    page->is_dirty = true;
}

void page_remove(struct page *page, size_t index, size_t count)
{
    Q_CHECK(index + count <= page->count);
    struct cell *at = page->cells + index;
    page->count -= count;
    memmove(at, at + count, (page->count - index) * sizeof *at);
    if (page->level > 0 && page->count > 0) {
        page->cells[0].key.size = 0;
    }
    page->is_dirty = true;
}

size_t cell_weight(const struct cell *cell, uint8_t level)
{
    return cell->key.size + (level == 0 ? cell->value.size + LEAF_CELL_WEIGHT : INNER_CELL_WEIGHT);
}

size_t page_weight(const struct page *page)
{
    size_t weight = 0;
    for (size_t i = 0; i < page->count; i++) {
        weight += cell_weight(&page->cells[i], page->level);
    }
    return weight;
}

uint64_t page_entries(const struct page *page)
{
    if (page->level == 0) {
        return page->count;
    }
    uint64_t entries = 0;
    for (size_t i = 0; i < page->count; i++) {
        entries += page->cells[i].count;
    }
    return entries;
}

uint64_t varint_read(struct reader *r)
{
    return read_varint(r);
}

void varint_append(struct buf *out, uint64_t value)
{
    Q_CHECK(value >> PAGE_NUMBER_BITS == 0);
    uint8_t *start = buf_reserve(out, VARINT_SIZE_MAX);
    buf_added(out, (size_t)(put_varint(start, value) - start));
}
