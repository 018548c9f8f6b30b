#include "store/wal/kept.h"

#include "base/array.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/wal/internal.h"

#define ENCODED_SIZE ((size_t)44) /* Bytes of one run. */

/* The position of the first span that ends at or after that entry, or `count`. */
static size_t find_place(const struct wal_kept *kept, group_id stream, uint64_t index)
{
    const struct wal_kept_span *items = kept->items;
    return LOWER_BOUND(i, kept->count,
                       items[i].stream < stream ||
                           (items[i].stream == stream && items[i].span.last < index));
}

static void insert_span(struct wal_kept *kept, size_t place, struct wal_kept_span item)
{
    if (kept->count == kept->capacity) {
        kept->capacity = 2 * kept->capacity + 8;
        kept->items = heap_realloc(kept->items, kept->capacity * sizeof *kept->items);
    }
    ARRAY_INSERT(kept->items, kept->count, place, item);
}

/* Adds the parts of the span that are not kept yet. */
static void add_span(struct wal_kept *kept, group_id stream, struct wal_span rest)
{
    while (rest.first <= rest.last) {
        const size_t place = find_place(kept, stream, rest.first);
        const bool has_next = place < kept->count && kept->items[place].stream == stream;
        if (!has_next || kept->items[place].span.first > rest.first) {
            struct wal_span part = rest;
            part.last =
                min_u64(rest.last, has_next ? kept->items[place].span.first - 1 : rest.last);
            insert_span(kept, place, (struct wal_kept_span){.stream = stream, .span = part});
        }
        rest.first = kept->items[place].span.last + 1;
    }
}

/* Whether the position is in a durable batch of a segment that is in the log or retained. */
static bool is_on_disk(const struct wal *wal, struct wal_position at)
{
    const struct wal_retained *retained = wal_retained_find(wal, at.segment);
    uint64_t end = retained != NULL ? retained->end : 0;
    for (size_t i = 0; i < wal->segment_count && end == 0; i++) {
        end = wal->segments[i].number == at.segment ? wal->segments[i].end : 0;
    }
    return at.offset < end;
}

bool wal_keep(struct wal *wal, group_id stream, uint64_t after, uint64_t last)
{
    const struct wal_stream *found = wal_stream_find(wal, stream);
    if (found == NULL || after >= last) {
        return false;
    }
    const size_t before = wal->kept.count;
    for (size_t i = wal_span_find(found, after + 1); i < found->span_count; i++) {
        struct wal_span span = found->spans[i];
        span.first = max_u64(span.first, after + 1);
        span.last = min_u64(span.last, last);
        if (is_on_disk(wal, span.at)) {
            add_span(&wal->kept, stream, span);
        }
    }
    return wal->kept.count > before;
}

void wal_kept_drop(struct wal *wal, group_id stream, uint64_t index)
{
    struct wal_kept *kept = &wal->kept;
    const size_t first = find_place(kept, stream, 0);
    size_t end = first;
    while (end < kept->count && kept->items[end].stream == stream &&
           kept->items[end].span.last <= index) {
        end++;
    }
    if (end > first) {
        ARRAY_REMOVE(kept->items, kept->count, first, end - first);
    }
}

bool wal_kept_from(const struct wal *wal,
                   group_id stream,
                   uint64_t index,
                   struct wal_kept_run *out_run)
{
    const size_t place = find_place(&wal->kept, stream, index);
    if (place == wal->kept.count) {
        return false;
    }
    const struct wal_kept_span *item = &wal->kept.items[place];
    *out_run = (struct wal_kept_run){.stream = item->stream,
                                     .first = item->span.first,
                                     .last = item->span.last,
                                     .term = item->span.term};
    return true;
}

bool wal_kept_seek(const struct wal *wal,
                   struct wal_cursor *cursor,
                   group_id stream,
                   uint64_t first)
{
    const size_t place = find_place(&wal->kept, stream, first);
    const struct wal_kept_span *item = place < wal->kept.count ? &wal->kept.items[place] : NULL;
    if (item == NULL || item->stream != stream || item->span.first > first) {
        return false;
    }
    wal_cursor_aim(cursor, stream, &item->span, first, item->span.last);
    return true;
}

uint64_t wal_kept_size(const struct wal *wal)
{
    return wal_retained_size_from(&wal->history, wal_kept_oldest(&wal->kept));
}

void wal_kept_write(const struct wal *wal, struct buf *out)
{
    for (size_t i = 0; i < wal->kept.count; i++) {
        const struct wal_kept_span *item = &wal->kept.items[i];
        buf_append_uint(out, item->stream, 4);
        buf_append_uint(out, item->span.first, 8);
        buf_append_uint(out, item->span.last, 8);
        buf_append_uint(out, item->span.term, 8);
        buf_append_uint(out, item->span.at.segment, 8);
        buf_append_uint(out, item->span.at.offset, 8);
    }
}

bool wal_kept_read(struct wal *wal, struct bytes index)
{
    struct wal_kept *kept = &wal->kept;
    kept->count = 0;
    if (index.size % ENCODED_SIZE != 0) {
        return false;
    }
    struct wal_kept_span previous = {0};
    for (struct reader r = reader_of(index); reader_left(&r) > 0;) {
        struct wal_kept_span item = {.stream = read_u32(&r)};
        item.span.first = read_u64(&r);
        item.span.last = read_u64(&r);
        item.span.term = read_u64(&r);
        item.span.at.segment = read_u64(&r);
        item.span.at.offset = read_u64(&r);
        const uint64_t after = item.stream == previous.stream ? previous.span.last : 0;
        if (item.stream < previous.stream || item.span.first <= after ||
            item.span.last < item.span.first || item.span.last == WAL_INDEX_NONE) {
            kept->count = 0;
            return false;
        }
        if (is_on_disk(wal, item.span.at)) {
            insert_span(kept, kept->count, item);
        }
        previous = item;
    }
    return true;
}

/* ---- for the other parts of the log (internal.h) ---- */

uint64_t wal_kept_oldest(const struct wal_kept *kept)
{
    uint64_t oldest = WAL_SEGMENT_PENDING;
    for (size_t i = 0; i < kept->count; i++) {
        oldest = min_u64(oldest, kept->items[i].span.at.segment);
    }
    return oldest;
}

void wal_kept_trim_before(struct wal_kept *kept, uint64_t segment)
{
    size_t count = 0;
    for (size_t i = 0; i < kept->count; i++) {
        if (kept->items[i].span.at.segment >= segment) {
            kept->items[count++] = kept->items[i];
        }
    }
    kept->count = count;
}
