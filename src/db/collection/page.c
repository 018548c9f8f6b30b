#include "db/collection/page.h"

#include "base/check.h"
#include "base/os/heap.h"

#define VARINT_SIZE_MAX   (PAGE_NUMBER_BITS / 7)
#define LEAF_CELL_WEIGHT  2
#define INNER_CELL_WEIGHT 8

/* Decoding is the largest cost of most commands, so these work on plain pointers. Each returns
 * where the next field begins, or NULL if this one is malformed. */
static inline const uint8_t *take_varint(const uint8_t *at, const uint8_t *end, uint64_t *out_value)
{
    if (__builtin_expect(at < end && *at < 0x80, 1)) {
        *out_value = *at;
        return at + 1;
    }
    uint64_t value = 0;
    for (unsigned shift = 0; shift < PAGE_NUMBER_BITS && at < end; shift += 7) {
        const uint8_t byte = *at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *out_value = value;
            return byte != 0 ? at : NULL;
        }
    }
    return NULL;
}

static inline const uint8_t *take_sized(const uint8_t *at, const uint8_t *end, struct bytes *out)
{
    uint64_t size = 0;
    at = take_varint(at, end, &size);
    if (at == NULL || size > (size_t)(end - at)) {
        return NULL;
    }
    *out = bytes_of(at, size);
    return at + size;
}

static const uint8_t *take_entries(const uint8_t *at, const uint8_t *end, struct page *page)
{
    const struct cell *last = page->cells + page->count;
    for (struct cell *cell = page->cells; cell < last && at != NULL; cell++) {
        at = take_sized(at, end, &cell->key);
        at = at != NULL ? take_sized(at, end, &cell->value) : NULL;
        cell->child = NULL;
        cell->stored_end = at;
    }
    return at;
}

static const uint8_t *take_children(const uint8_t *at, const uint8_t *end, struct page *page)
{
    const struct cell *last = page->cells + page->count;
    for (struct cell *cell = page->cells; cell < last; cell++) {
        uint64_t number = 0;
        uint64_t count = 0;
        at = take_sized(at, end, &cell->key);
        at = at != NULL ? take_varint(at, end, &number) : NULL;
        at = at != NULL ? take_varint(at, end, &count) : NULL;
        if (at == NULL || number == 0 || count == 0) {
            return NULL;
        }
        cell->number = number;
        cell->count = count;
        cell->child = NULL;
        cell->stored_end = at;
    }
    return page->cells[0].key.size == 0 ? at : NULL;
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
    page->count = count;
    if ((page->level == 0 ? take_entries : take_children)(r.at, r.end, page) != r.end) {
        page->count = 0;
        return false;
    }
    return true;
}

static void append_cell(struct buf *out, const struct cell *cell, uint8_t level)
{
    uint8_t *start = buf_reserve(out, cell_weight(cell, level) + (size_t)3 * VARINT_SIZE_MAX);
    uint8_t *at = put_sized(start, cell->key);
    at = level == 0 ? put_sized(at, cell->value)
                    : put_varint(put_varint(at, cell->number), cell->count);
    buf_added(out, (size_t)(at - start));
}

/* Whether the cell is unchanged, and was stored at `at` with a key size of one byte. */
static bool is_stored_at(const struct cell *cell, const uint8_t *at)
{
    return cell->key.data == at + 1 && cell->child == NULL && cell->stored_end != NULL;
}

void page_encode(const struct page *page, struct buf *out)
{
    Q_CHECK(page->count > 0 && page->count <= PAGE_CELLS_MAX);
    buf_append_uint(out, page->level | page->count << 8, 2);
    const struct cell *last = page->cells + page->count;
    for (const struct cell *cell = page->cells; cell < last;) {
        append_cell(out, cell, page->level);
        /* Most cells are as they were stored, and are copied in one piece. */
        const uint8_t *from = cell++->stored_end;
        const uint8_t *to = from;
        if (from != NULL) {
            while (cell < last && is_stored_at(cell, to)) {
                to = cell++->stored_end;
            }
            buf_append(out, bytes_of(from, (size_t)(to - from)));
        }
    }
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
    uint64_t value = 0;
    const uint8_t *next = r->failed ? NULL : take_varint(r->at, r->end, &value);
    if (next == NULL) {
        r->failed = true;
        return 0;
    }
    r->at = next;
    return value;
}

void varint_append(struct buf *out, uint64_t value)
{
    Q_CHECK(value >> PAGE_NUMBER_BITS == 0);
    uint8_t *start = buf_reserve(out, VARINT_SIZE_MAX);
    buf_added(out, (size_t)(put_varint(start, value) - start));
}
