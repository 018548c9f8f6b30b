#include "db/collection/page.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"
#include "base/varint.h"

#include <endian.h>

#define LEAF_ITEM_WEIGHT  2
#define INNER_ITEM_WEIGHT 8
#define ROOM_SPARE        128

typedef uint32_t four_starts __attribute__((vector_size(16)));

/* ---- fields ---- */

/* take_number and skip_sized work on plain pointers, for speed. Each returns where the next field
 * begins, or NULL if this field is malformed. */
static inline const uint8_t *take_number(const uint8_t *at, const uint8_t *end, uint64_t *out_value)
{
    return varint_take(at, end, PAGE_VARINT_SIZE_MAX, out_value);
}

static inline const uint8_t *skip_sized(const uint8_t *at, const uint8_t *end)
{
    uint64_t size = 0;
    at = take_number(at, end, &size);
    return at != NULL && size <= (size_t)(end - at) ? at + size : NULL;
}

static inline struct bytes get_sized(const uint8_t *at)
{
    const size_t size = varint_get(&at);
    return bytes_of(at, size);
}

static inline uint8_t *put_sized(uint8_t *at, struct bytes bytes)
{
    at = varint_put(at, bytes.size);
    return at + short_bytes_copy(at, bytes).size;
}

static inline size_t sized_size(struct bytes bytes)
{
    return varint_size(bytes.size) + bytes.size;
}

/* ---- reading ---- */

static struct page *allocate_page(uint8_t level, size_t count, struct bytes bytes)
{
    const size_t children = level > 0 ? PAGE_ITEMS_ROOM : 0;
    struct page *page = heap_alloc_raw(sizeof *page + children * sizeof(struct child));
    memset(page, 0, offsetof(struct page, starts));
    page->level = level;
    page->loaded_from = PAGE_ITEMS_ROOM;
    page->count = count;
    page->bytes = bytes;
    page->starts[count] = (uint32_t)bytes.size;
    return page;
}

/* Fast path for the usual leaf, whose sizes take one byte each. Returns false for any other leaf,
 * or a malformed one. */
static bool find_short_entries(struct page *page)
{
    const int8_t *data = (const int8_t *)page->bytes.data;
    const size_t end = page->bytes.size;
    size_t at = PAGE_HEADER_SIZE;
    const uint32_t *last = page->starts + page->count;
    for (uint32_t *start = page->starts; start < last; start++) {
        *start = (uint32_t)at;
        if (at >= end) {
            return false;
        }
        /* The first byte of a longer size is negative, and so leads past the end. */
        at += (size_t)(uint32_t)data[at] + 1;
        if (at >= end) {
            return false;
        }
        at += (size_t)(uint32_t)data[at] + 1;
    }
    return at == end;
}

static bool find_entries(struct page *page)
{
    if (find_short_entries(page)) {
        return true;
    }
    const uint8_t *data = page->bytes.data;
    const uint8_t *end = data + page->bytes.size;
    const uint8_t *at = data + PAGE_HEADER_SIZE;
    for (size_t i = 0; i < page->count && at != NULL; i++) {
        page->starts[i] = (uint32_t)(at - data);
        at = skip_sized(at, end);
        at = at != NULL ? skip_sized(at, end) : NULL;
    }
    return at == end;
}

/* Progress of decoding an inner page. */
struct decoding {
    size_t at;
    size_t index;
    uint64_t entries;
};

/* Decodes further children as long as their page number and count have the given sizes, which are
 * compile-time constants. Both fields are then checked and read as one word. */
__attribute__((always_inline)) static inline void find_children_of_size(struct page *page,
                                                                        struct decoding *decoding,
                                                                        unsigned number_size,
                                                                        unsigned count_size)
{
    const unsigned size = number_size + count_size;
    const uint64_t flags = UINT64_C(0x8080808080808080) >> (64 - 8 * size);
    const uint64_t lasts = UINT64_C(1) << 8 * (number_size - 1) | UINT64_C(1) << 8 * (size - 1);
    const uint8_t *data = page->bytes.data;
    const size_t end = page->bytes.size;
    const size_t items = page->count;
    struct decoding now = *decoding;
    while (now.index < items && data[now.at] < 0x80 && now.at + data[now.at] + 8 < end) {
        const size_t key_size = data[now.at];
        uint64_t word = 0;
        memcpy(&word, data + now.at + 1 + key_size, sizeof word);
        word = le64toh(word);
        /* Only the last byte of a varint lacks the continuation bit. Adding 0x7f sets that bit,
         * unless the byte is 0. */
        if (((word ^ 0x80 * lasts) & (word + 0x7f * lasts) & flags) != flags) {
            break;
        }
        const uint64_t bits = word >> 8 * number_size;
        const uint64_t count = (bits & 0x7f) | (count_size > 1 ? bits >> 1 & 0x3f80 : 0) |
                               (count_size > 2 ? bits >> 2 & 0x1fc000 : 0);
        page->starts[now.index] = (uint32_t)now.at;
        page->children[now.index] = (struct child){.count = count};
        now = (struct decoding){now.at + 1 + key_size + size, now.index + 1, now.entries + count};
    }
    *decoding = now;
}

/* Neighbouring children mostly have page numbers and counts of the same sizes. Decodes a run of
 * such children if the sizes are common ones. */
static inline void find_like_children(struct page *page,
                                      struct decoding *decoding,
                                      ptrdiff_t number_size,
                                      ptrdiff_t count_size)
{
    if (number_size == 3 && count_size == 1) {
        find_children_of_size(page, decoding, 3, 1);
    } else if (number_size == 3 && count_size == 2) {
        find_children_of_size(page, decoding, 3, 2);
    } else if (number_size == 3 && count_size == 3) {
        find_children_of_size(page, decoding, 3, 3);
    } else if (number_size == 1 && count_size == 1) {
        find_children_of_size(page, decoding, 1, 1);
    }
}

/* Decodes the children of an inner page. Returns the number of entries below them; 0 if they are
 * malformed. */
static uint64_t find_children(struct page *page)
{
    const uint8_t *data = page->bytes.data;
    const uint8_t *end = data + page->bytes.size;
    struct decoding decoding = {.at = PAGE_HEADER_SIZE};
    while (decoding.index < page->count) {
        uint64_t number = 0;
        uint64_t count = 0;
        const uint8_t *number_at = skip_sized(data + decoding.at, end);
        const uint8_t *count_at = number_at != NULL ? take_number(number_at, end, &number) : NULL;
        const uint8_t *next = count_at != NULL ? take_number(count_at, end, &count) : NULL;
        if (next == NULL || number == 0 || count == 0) {
            return 0;
        }
        page->starts[decoding.index] = (uint32_t)decoding.at;
        page->children[decoding.index] = (struct child){.count = count};
        decoding =
            (struct decoding){(size_t)(next - data), decoding.index + 1, decoding.entries + count};
        if (next < end) {
            find_like_children(page, &decoding, count_at - number_at, next - count_at);
        }
    }
    return data + decoding.at == end && data[PAGE_HEADER_SIZE] == 0 ? decoding.entries : 0;
}

struct page *page_new(uint8_t level)
{
    static const uint8_t header[PAGE_HEADER_SIZE] = {0}; /* The first change copies and fills it. */
    return allocate_page(level, 0, bytes_of(header, sizeof header));
}

Q_NOINLINE struct page *page_read(struct bytes in)
{
    struct reader r = reader_of(in);
    const uint8_t level = read_u8(&r);
    const size_t count = read_u8(&r);
    if (level >= PAGE_LEVELS_MAX || count == 0 || count > PAGE_ITEMS_MAX || in.size > INT32_MAX) {
        return NULL;
    }
    struct page *page = allocate_page(level, count, in);
    const uint64_t entries = level > 0 ? find_children(page) : find_entries(page) ? count : 0;
    if (entries == 0) {
        page_free(page);
        return NULL;
    }
    page->entries = entries;
    return page;
}

Q_NOINLINE void page_keep_copy(struct page *page)
{
    Q_CHECK(page->room == NULL);
    page->room_size = page->bytes.size + ROOM_SPARE;
    page->room = memcpy(heap_alloc_raw(page->room_size), page->bytes.data, page->bytes.size);
}

void page_free(struct page *page)
{
    if (page != NULL && page->room != NULL) {
        heap_free(page->room);
    }
    if (page != NULL && page->old_room != NULL) {
        heap_free(page->old_room);
    }
    heap_free(page);
}

void page_end_use(struct page *page)
{
    if (page->old_room != NULL) {
        heap_free(page->old_room);
        page->old_room = NULL;
    }
    page->is_lent = false;
    const size_t end = page->loaded_end < page->count ? page->loaded_end : page->count;
    for (size_t i = page->loaded_from; i < end; i++) {
        page->children[i].page = NULL;
    }
    page->loaded_from = PAGE_ITEMS_ROOM;
    page->loaded_end = 0;
}

static inline struct bytes key_at(const struct page *page, size_t index)
{
    return get_sized(page->bytes.data + page->starts[index]);
}

static inline const uint8_t *behind_key(const struct page *page, size_t index)
{
    const struct bytes key = key_at(page, index);
    return key.data + key.size;
}

struct bytes page_key(const struct page *page, size_t index)
{
    return key_at(page, index);
}

struct bytes page_value(const struct page *page, size_t index)
{
    return get_sized(behind_key(page, index));
}

struct tree_entry page_lend(struct page *page, size_t index)
{
    const struct bytes key = key_at(page, index);
    page->is_lent = page->bytes.data == page->room;
    return (struct tree_entry){key, get_sized(key.data + key.size)};
}

uint64_t page_child_number(const struct page *page, size_t index)
{
    const struct page *child = page->children[index].page;
    const uint8_t *at = behind_key(page, index);
    return child != NULL ? child->number : varint_get(&at);
}

/* Returns the first eight bytes of a key as a big-endian number, padded with zeros. Keys whose
 * prefixes differ are ordered like their prefixes. Eight bytes must be readable. */
static inline uint64_t prefix_at(const uint8_t *key, size_t size)
{
    static const uint64_t masks[] = {0,          0xff,         0xffff,         0xffffff,
                                     0xffffffff, 0xffffffffff, 0xffffffffffff, 0xffffffffffffff};
    uint64_t word = 0;
    memcpy(&word, key, sizeof word);
    return be64toh(size < sizeof word ? word & masks[size] : word);
}

static inline uint64_t prefix_of(struct bytes key)
{
    if (key.size >= sizeof(uint64_t)) {
        return prefix_at(key.data, key.size);
    }
    uint64_t word = 0;
    for (size_t i = 0; i < key.size; i++) {
        word |= (uint64_t)key.data[i] << (56 - 8 * i);
    }
    return word;
}

/* Returns false if the item's key is long, or too near the end of the page. */
static inline bool read_prefix(const struct page *page, size_t index, uint64_t *out_prefix)
{
    const size_t at = page->starts[index];
    const uint8_t *item = page->bytes.data + at;
    if (__builtin_expect(at + sizeof *out_prefix >= page->bytes.size || *item >= 0x80, 0)) {
        return false;
    }
    *out_prefix = prefix_at(item + 1, *item);
    return true;
}

/* Binary search: returns the first of the `left` items from `low` on that is not before the key. */
Q_NOINLINE static size_t search_whole_keys(const struct page *page,
                                           struct bytes key,
                                           size_t low,
                                           size_t left)
{
    while (left > 0) {
        const size_t half = left / 2;
        const struct bytes item_key = key_at(page, low + half);
        const int order = short_bytes_equal(item_key, key) ? 0 : bytes_compare(item_key, key);
        if (order == 0 && key.size > 0) {
            return low + half + (page->level > 0);
        }
        low += order < (page->level > 0) ? left - half : 0;
        left = half;
    }
    return low;
}

/* As search_whole_keys, but compares 8-byte prefixes for as long as they differ. */
static size_t search_by_prefix(const struct page *page, struct bytes key, size_t low, size_t left)
{
    const uint64_t wanted = prefix_of(key);
    while (left > 0) {
        const size_t half = left / 2;
        uint64_t prefix = 0;
        if (!read_prefix(page, low + half, &prefix) || prefix == wanted) {
            return search_whole_keys(page, key, low, left);
        }
        /* Without a branch, which would be mispredicted every other time. */
        low += (left - half) & -(size_t)(prefix < wanted);
        left = half;
    }
    return low;
}

Q_FLATTEN Q_NOINLINE size_t page_search(struct page *page, struct bytes key)
{
    const size_t first = page->level > 0;
    const size_t count = page->count;
    /* Keys that arrive in ascending order take one comparison, with the last item. */
    if (page->is_ascending && count > first && search_by_prefix(page, key, count - 1, 1) == count) {
        return count - first;
    }
    const size_t index = search_by_prefix(page, key, first, count - first);
    page->is_ascending = index == count;
    return index - first;
}

/* ---- changing ---- */

Q_NOINLINE static void move_to_new_room(struct page *page, size_t at, size_t removed, size_t added)
{
    const struct bytes old = page->bytes;
    const size_t size = old.size - removed + added;
    /* A page that is changed a second time is likely to be filled up, so reserve room for that. A
     * full page is split soon after. */
    const size_t unfilled =
        page->room != NULL && size < PAGE_WEIGHT_MAX ? PAGE_WEIGHT_MAX - size : 0;
    page->room_size = size + (unfilled < size ? unfilled : size) + ROOM_SPARE;
    uint8_t *room = heap_alloc_raw(page->room_size);
    memcpy(room, old.data, at);
    memcpy(room + at + added, old.data + at + removed, old.size - at - removed);
    if (page->is_lent) {
        heap_free(page->old_room);
        page->old_room = page->room;
    } else if (page->room != NULL) {
        heap_free(page->room);
    }
    page->room = room;
    page->is_lent = false;
}

/* Replaces `removed` bytes at offset `at` by a gap of `added` bytes, and returns the gap. The items
 * from index `next` on follow the removed bytes. */
static uint8_t *splice_bytes(
    struct page *page, size_t at, size_t removed, size_t added, size_t next)
{
    const size_t size = page->bytes.size - removed + added;
    Q_CHECK(at + removed <= page->bytes.size && size <= INT32_MAX);
    /* Reallocate after removing a large entry: the memory meter does not count unused room. */
    const bool leaves_room = added == 0 && removed > PAGE_WEIGHT_MAX;
    if (page->room == NULL || size > page->room_size || page->is_lent || leaves_room) {
        move_to_new_room(page, at, removed, added);
    } else if (added != removed && at + added < size) {
        memmove(page->room + at + added, page->room + at + removed, size - at - added);
    }
    page->bytes = bytes_of(page->room, size);
    page->is_dirty = true;
    if (added != removed) {
        const uint32_t shift = (uint32_t)(added - removed);
        const size_t count = page->count;
        for (four_starts four; next + 4 <= count; next += 4) {
            memcpy(&four, &page->starts[next], sizeof four);
            four += shift;
            __builtin_memcpy(&page->starts[next], &four, sizeof four);
        }
        for (; next < count; next++) {
            page->starts[next] += shift;
        }
        page->starts[count] = (uint32_t)size;
    }
    return page->room + at;
}

/* After a splice: the items from index `from` on become those from `to` on. */
static void renumber_items(struct page *page, size_t from, size_t to)
{
    const size_t moved = page->count - from;
    Q_CHECK(from <= page->count && to + moved <= PAGE_ITEMS_ROOM);
    memmove(&page->starts[to], &page->starts[from], (moved + 1) * sizeof *page->starts);
    if (page->level > 0) {
        memmove(&page->children[to], &page->children[from], moved * sizeof *page->children);
        page->loaded_from = 0;
        page->loaded_end = PAGE_ITEMS_ROOM;
    }
    page->count = to + moved;
    page->room[0] = page->level;
    page->room[1] = (uint8_t)page->count;
}

static uint8_t *insert_item(struct page *page, size_t index, size_t size)
{
    Q_CHECK(index <= page->count);
    const uint32_t at = page->starts[index];
    uint8_t *item = splice_bytes(page, at, 0, size, index);
    renumber_items(page, index, index + 1);
    page->starts[index] = at;
    return item;
}

/* Replaces what follows an item's key by a gap of `size` bytes, and returns the gap. */
static uint8_t *replace_rest(struct page *page, size_t index, size_t size)
{
    const size_t at = (size_t)(behind_key(page, index) - page->bytes.data);
    return splice_bytes(page, at, page->starts[index + 1] - at, size, index + 1);
}

static void set_key(struct page *page, size_t index, struct bytes key)
{
    const size_t old_size = sized_size(key_at(page, index));
    (void)put_sized(splice_bytes(page, page->starts[index], old_size, sized_size(key), index + 1),
                    key);
}

Q_FLATTEN void page_insert(struct page *leaf, size_t index, struct bytes key, struct bytes value)
{
    uint8_t *item = insert_item(leaf, index, sized_size(key) + sized_size(value));
    (void)put_sized(put_sized(item, key), value);
}

void page_set_value(struct page *leaf, size_t index, struct bytes value)
{
    (void)put_sized(replace_rest(leaf, index, sized_size(value)), value);
}

uint8_t *page_insert_child(struct page *page, size_t index, struct bytes key, struct child child)
{
    /* The number and the count are left to page_update_child. */
    uint8_t *key_end = put_sized(insert_item(page, index, sized_size(key)), key);
    page->children[index] = child;
    return key_end - key.size;
}

void page_append(struct page *page, const struct page *other, size_t index, struct bytes key)
{
    Q_CHECK(page != other && page->level == other->level && index < other->count);
    const size_t first = page->count;
    const size_t count = other->count - index;
    const uint32_t at = page->starts[first];
    const uint32_t from = other->starts[index];
    const size_t size = other->bytes.size - from;
    memcpy(splice_bytes(page, at, 0, size, first), other->bytes.data + from, size);
    renumber_items(page, first, first + count);
    for (size_t i = 0; i < count; i++) {
        page->starts[first + i] = other->starts[index + i] - from + at;
    }
    if (page->level > 0) {
        memcpy(&page->children[first], &other->children[index], count * sizeof *page->children);
        set_key(page, first, key);
    }
}

void page_remove(struct page *page, size_t index, size_t count)
{
    const size_t end = index + count;
    Q_CHECK(end <= page->count);
    (void)splice_bytes(page, page->starts[index], page->starts[end] - page->starts[index], 0, end);
    renumber_items(page, end, index);
    if (page->level > 0 && index == 0 && page->count > 0) {
        set_key(page, 0, bytes_of(NULL, 0));
    }
}

Q_NOINLINE static void rewrite_child(struct page *page, size_t index)
{
    const struct child *child = &page->children[index];
    const size_t size = varint_size(child->page->number) + varint_size(child->count);
    uint8_t *rest = replace_rest(page, index, size);
    (void)varint_put(varint_put(rest, child->page->number), child->count);
}

void page_update_child(struct page *page, size_t index)
{
    const struct child *child = &page->children[index];
    Q_CHECK(child->page->number != 0 && child->count != 0);
    const uint8_t *at = behind_key(page, index);
    const bool is_blank = at == page->bytes.data + page->starts[index + 1];
    if (is_blank || varint_get(&at) != child->page->number) {
        rewrite_child(page, index);
        return;
    }
    const size_t count_at = (size_t)(at - page->bytes.data);
    const uint64_t changed_bits = varint_get(&at) ^ child->count;
    if (changed_bits == 0) {
        return;
    }
    if (changed_bits >= 0x80 || page->room == NULL) {
        rewrite_child(page, index);
        return;
    }
    page->room[count_at] ^= (uint8_t)changed_bits;
    page->bytes.data = page->room;
    page->is_dirty = true;
}

/* ---- sizes ---- */

size_t page_entry_size(struct bytes key, struct bytes value)
{
    return sized_size(key) + sized_size(value);
}

size_t entry_weight(struct bytes key, struct bytes value)
{
    return key.size + value.size + LEAF_ITEM_WEIGHT;
}

size_t page_item_weight(const struct page *page, size_t index)
{
    const struct bytes key = key_at(page, index);
    return page->level > 0 ? key.size + INNER_ITEM_WEIGHT
                           : entry_weight(key, get_sized(key.data + key.size));
}

size_t page_weight(const struct page *page)
{
    size_t weight = 0;
    for (size_t i = 0; i < page->count; i++) {
        weight += page_item_weight(page, i);
    }
    return weight;
}

bool page_has_room(const struct page *page, size_t weight)
{
    /* An entry weighs no more than its bytes. */
    return (page->level == 0 && page->bytes.size - PAGE_HEADER_SIZE + weight <= PAGE_WEIGHT_MAX) ||
           page_weight(page) + weight <= PAGE_WEIGHT_MAX;
}

uint64_t page_entries(const struct page *page)
{
    if (page->level == 0) {
        return page->count;
    }
    uint64_t entries = 0;
    for (size_t i = 0; i < page->count; i++) {
        entries += page->children[i].count;
    }
    return entries;
}

uint64_t page_varint_read(struct reader *r)
{
    return read_varint_within(r, PAGE_VARINT_SIZE_MAX);
}

void page_varint_append(struct buf *out, uint64_t value)
{
    uint8_t *start = buf_reserve(out, PAGE_VARINT_SIZE_MAX);
    buf_added(out, (size_t)(page_varint_put(start, value) - start));
}

uint8_t *page_varint_put(uint8_t *at, uint64_t value)
{
    Q_CHECK(value >> PAGE_NUMBER_BITS == 0);
    return varint_put(at, value);
}
