#include "node/router/scan/scan_page.h"

#include "base/os/heap_array.h"
#include "db/keys/key_cursor.h"
#include "db/machine/machine.h"
#include "db/reply.h"
#include "node/router/scan/scan_cursor.h"

#include <stdlib.h>

/* Extra keys in each shard's share. A page ends where the first shard stops, so small shares would
 * waste most of what is read. */
#define SHARE_SLACK 16
/* With more shards than this, a page has at least as many keys as shards, whatever count was asked
 * for: it costs one read of each shard anyway. */
#define FEW_SHARDS 16

bool scan_reply_read(struct bytes reply,
                     uint64_t *out_cursor,
                     size_t *out_count,
                     struct bytes *out_keys)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    int64_t cursor = 0;
    if (!reply_read(&r, &item) || item.kind != REPLY_ARRAY || item.integer != 2 ||
        !reply_read(&r, &item) || item.kind != REPLY_BULK || !bytes_to_int64(item.bytes, &cursor) ||
        cursor < 0 || !reply_read(&r, &item) || item.kind != REPLY_ARRAY) {
        return false;
    }
    *out_cursor = (uint64_t)cursor;
    *out_count = (size_t)item.integer;
    *out_keys = bytes_of(r.at, reader_left(&r));
    return true;
}

void scan_page_init(struct scan_page *page, const struct request *request)
{
    *page = (struct scan_page){.has_values = (request->flags & REQUEST_SCAN_VALUES) != 0,
                               .end = KEY_PLACE_END};
}

void scan_page_deinit(struct scan_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        heap_free(page->items[i]);
    }
    heap_free((void *)page->items);
    *page = (struct scan_page){0};
}

static void append_item(struct scan_page *page, struct scan_item *item)
{
    ARRAY_RESERVE(page->items, page->count, page->capacity, 64);
    page->items[page->count++] = item;
    page->size += item->size;
}

/* Adds the next key of a reply. Returns false at the end of the reply, or at a key past the page's
 * end. */
static bool add_item(struct scan_page *page, struct reader *r)
{
    const uint8_t *from = r->at;
    struct reply_item key;
    struct reply_item value;
    struct reply_item version = {0};
    if (!reply_read(r, &key) || key.kind != REPLY_BULK ||
        (page->has_values && (!reply_read(r, &value) || !reply_read(r, &version)))) {
        return false;
    }
    const uint64_t place = key_place(key.bytes);
    if (place >= page->end) {
        return false;
    }
    const size_t size = (size_t)(r->at - from);
    struct scan_item *item = heap_alloc_raw(sizeof *item + size);
    *item =
        (struct scan_item){.place = place,
                           .version = version.integer,
                           .reply_count = 1,
                           .key = bytes_of(item->encoded + (key.bytes.data - from), key.bytes.size),
                           .size = size};
    memcpy(item->encoded, from, size);
    append_item(page, item);
    return true;
}

bool scan_page_add(struct scan_page *page, struct bytes reply)
{
    uint64_t cursor = 0;
    size_t count = 0;
    struct bytes keys;
    if (!scan_reply_read(reply, &cursor, &count, &keys)) {
        return false;
    }
    if (cursor != 0 && cursor < page->end) {
        page->end = cursor;
    }
    struct reader r = reader_of(keys);
    bool has_more = true;
    while (has_more) {
        has_more = add_item(page, &r);
    }
    if (page->size > 2 * SCAN_PAGE_BYTES) {
        scan_page_cut(page, SIZE_MAX);
    }
    return true;
}

/* Sorts in storage order; of two versions of a key the newer one is first. */
static int compare_items(const void *left, const void *right)
{
    const struct scan_item *a = *(struct scan_item *const *)left;
    const struct scan_item *b = *(struct scan_item *const *)right;
    if (a->place != b->place) {
        return a->place < b->place ? -1 : 1;
    }
    const int order = bytes_compare(a->key, b->key);
    return order != 0 ? order : (a->version < b->version) - (a->version > b->version);
}

void scan_page_cut(struct scan_page *page, size_t count)
{
    const size_t total = page->count;
    if (total > 1) {
        qsort((void *)page->items, total, sizeof *page->items, compare_items);
    }
    page->count = 0;
    page->size = 0;
    struct scan_item *last = NULL;
    for (size_t i = 0; i < total; i++) {
        struct scan_item *item = page->items[i];
        const uint64_t place = last != NULL ? key_cursor_boundary(last->place, item->place) : 0;
        const bool is_full = page->count >= count || page->size >= SCAN_PAGE_BYTES;
        if (is_full && place != 0 && place < page->end) {
            page->end = place;
        }
        if (item->place >= page->end) {
            heap_free(item);
        } else if (last != NULL && bytes_equal(last->key, item->key)) {
            last->reply_count += item->reply_count;
            heap_free(item);
        } else {
            append_item(page, item);
            last = item;
        }
    }
}

void scan_page_reply(const struct scan_page *page, uint64_t cursor, struct buf *out)
{
    size_t count = 0;
    for (size_t i = 0; i < page->count; i++) {
        count += !page->items[i]->is_dropped;
    }
    uint8_t text[20];
    reply_array(out, 2);
    reply_bulk(out, bytes_of(text, bytes_from_int64((int64_t)cursor, text)));
    reply_array(out, page->has_values ? 3 * count : count);
    for (size_t i = 0; i < page->count; i++) {
        if (!page->items[i]->is_dropped) {
            buf_append(out, bytes_of(page->items[i]->encoded, page->items[i]->size));
        }
    }
}

static size_t merged_count(int64_t count, size_t shard_count)
{
    const size_t asked = count < 1 ? 1 : (size_t)(count < SCAN_COUNT_MAX ? count : SCAN_COUNT_MAX);
    return shard_count > FEW_SHARDS && shard_count > asked ? shard_count : asked;
}

int64_t scan_merged_share(int64_t count, size_t shard_count)
{
    const size_t total = merged_count(count, shard_count);
    const size_t share = total * 5 / 4 / shard_count + SHARE_SLACK;
    return (int64_t)(share < total ? share : total);
}

void scan_merged_reply(struct scan_page *page,
                       enum scan_order order,
                       int64_t count,
                       size_t shard_count,
                       struct buf *out)
{
    scan_page_cut(page, merged_count(count, shard_count));
    const bool is_last = page->end == KEY_PLACE_END;
    scan_page_reply(page, is_last ? 0 : scan_cursor_at(order, page->end), out);
}
