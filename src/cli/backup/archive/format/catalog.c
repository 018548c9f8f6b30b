#include "cli/backup/archive/format/catalog.h"

#include "base/check.h"
#include "base/os/heap_array.h"

#include <inttypes.h>
#include <stdio.h>

/* A void (a range of uncommitted segments) is encoded as its first segment and its exclusive
 * end. */
#define VOID_SIZE    16
#define FLAG_REBUILT 1U
#define FLAG_FINAL   2U
/* In the reason for a span's end, these precede the size and the target of a step back. */
#define STEP_BACK_BY "the cluster's clock went back by "
#define STEP_BACK_TO " s, to Unix time "

static void add_span(struct catalog *catalog, const struct catalog_span *span)
{
    ARRAY_APPEND(catalog->spans, catalog->span_count, *span);
}

const struct catalog_span *catalog_find_span(const struct catalog *catalog, uint64_t number)
{
    for (size_t i = 0; i < catalog->span_count; i++) {
        if (catalog->spans[i].number == number) {
            return &catalog->spans[i];
        }
    }
    return NULL;
}

void catalog_init(struct catalog *catalog, uint64_t archive_id, uint64_t cluster_id)
{
    *catalog = (struct catalog){
        .format = 2, .archive_id = archive_id, .cluster_id = cluster_id, .next_base = 1};
    add_span(catalog, &(struct catalog_span){0});
}

void catalog_deinit(struct catalog *catalog)
{
    heap_free(catalog->spans);
    heap_free(catalog->bases);
    buf_deinit(&catalog->events);
    buf_deinit(&catalog->map);
    buf_deinit(&catalog->positions);
    buf_deinit(&catalog->voids);
    *catalog = (struct catalog){0};
}

/* ---- encoding ---- */

uint64_t catalog_leading_number(const char *text)
{
    const char *digits = text + strspn(text, "0");
    int64_t number = 0;
    return bytes_to_int64(bytes_of(digits, strspn(digits, "0123456789")), &number)
               ? (uint64_t)number
               : 0;
}

void catalog_position_write(struct buf *out, const struct catalog_position *position)
{
    buf_append_uint(out, position->segment, 8);
    buf_append_uint(out, position->event_page, 8);
    buf_append_uint(out, position->log_size, 8);
    buf_append_uint(out, position->change_count, 8);
}

void catalog_position_read(struct reader *r, struct catalog_position *out_position)
{
    out_position->segment = read_u64(r);
    out_position->event_page = read_u64(r);
    out_position->log_size = read_u64(r);
    out_position->change_count = read_u64(r);
}

/* Texts are printed, so anything but printable ASCII becomes a question mark. */
static void read_text(struct reader *r, char *out, size_t size)
{
    const struct bytes text = read_sized(r);
    r->failed = r->failed || text.size >= size;
    memset(out, 0, size);
    for (size_t i = 0; i < text.size && !r->failed; i++) {
        out[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
}

static void write_base(struct buf *out, const struct catalog_base *base)
{
    buf_append_uint(out, base->number, 8);
    buf_append_uint(out, base->span, 8);
    buf_append_uint(out, base->is_full, 1);
    buf_append_uint(out, base->id, 8);
    buf_append_uint(out, base->time_ms, 8);
    buf_append_uint(out, base->rows_size, 8);
    buf_append_uint(out, base->cluster_size, 8);
    catalog_position_write(out, &base->start);
}

static void read_base(struct reader *r, struct catalog *catalog)
{
    struct catalog_base base = {.number = read_u64(r)};
    base.span = read_u64(r);
    base.is_full = read_u8(r) != 0;
    base.id = read_u64(r);
    base.time_ms = read_u64(r);
    base.rows_size = read_u64(r);
    base.cluster_size = read_u64(r);
    catalog_position_read(r, &base.start);
    const struct catalog_span *span = catalog_find_span(catalog, base.span);
    const struct catalog_base *last =
        catalog->base_count > 0 ? &catalog->bases[catalog->base_count - 1] : NULL;
    const bool is_in_order = last == NULL ? base.is_full
                                          : base.number > last->number && base.span >= last->span &&
                                                base.start.segment >= last->start.segment;
    r->failed = r->failed || !is_in_order || base.number >= catalog->next_base || span == NULL ||
                base.start.segment > span->end_segment;
    catalog_add_base(catalog, &base);
}

static void read_span(struct reader *r, struct catalog *catalog)
{
    struct catalog_span span = {.number = read_u64(r)};
    span.end_segment = read_u64(r);
    span.complete_ms = read_u64(r);
    read_text(r, span.reason, sizeof span.reason);
    r->failed = r->failed || span.end_segment > catalog->end.segment ||
                (catalog->span_count > 0 && span.number <= catalog_last_span(catalog)->number);
    add_span(catalog, &span);
}

void catalog_write(struct buf *out, const struct catalog *catalog)
{
    buf_append_uint(out, catalog->archive_id, 8);
    buf_append_uint(out, catalog->cluster_id, 8);
    catalog_position_write(out, &catalog->end);
    buf_append_uint(out, catalog->next_base, 8);
    buf_append_uint(out, catalog->next_pack, 8);
    buf_append_uint(out, catalog->span_count, 4);
    for (size_t i = 0; i < catalog->span_count; i++) {
        const struct catalog_span *span = &catalog->spans[i];
        buf_append_uint(out, span->number, 8);
        buf_append_uint(out, span->end_segment, 8);
        buf_append_uint(out, span->complete_ms, 8);
        buf_append_sized(out, bytes_of_text(span->reason));
    }
    buf_append_uint(out, catalog->base_count, 4);
    for (size_t i = 0; i < catalog->base_count; i++) {
        write_base(out, &catalog->bases[i]);
    }
    buf_append_sized(out, buf_bytes(&catalog->events));
    buf_append_sized(out, buf_bytes(&catalog->map));
    buf_append_sized(out, buf_bytes(&catalog->positions));
    if (catalog->format == 2) {
        buf_append_uint(out, catalog->head_hash, 8);
        buf_append_uint(out, catalog->full_link, 8);
        buf_append_uint(out, catalog->item_end, 8);
        buf_append_uint(
            out, (catalog->is_rebuilt ? FLAG_REBUILT : 0) | (catalog->is_final ? FLAG_FINAL : 0),
            1);
        buf_append_sized(out, buf_bytes(&catalog->voids));
    }
}

static void read_chain_fields(struct reader *r, struct catalog *catalog)
{
    catalog->format = 2;
    catalog->head_hash = read_u64(r);
    catalog->full_link = read_u64(r);
    catalog->item_end = read_u64(r);
    const unsigned flags = read_u8(r);
    catalog->is_rebuilt = (flags & FLAG_REBUILT) != 0;
    catalog->is_final = (flags & FLAG_FINAL) != 0;
    buf_append(&catalog->voids, read_sized(r));
    r->failed = r->failed || buf_size(&catalog->voids) % VOID_SIZE != 0;
}

bool catalog_read(struct bytes in, struct catalog *out_catalog)
{
    struct reader r = reader_of(in);
    struct catalog catalog = {.format = 1, .archive_id = read_u64(&r)};
    catalog.cluster_id = read_u64(&r);
    catalog_position_read(&r, &catalog.end);
    catalog.next_base = read_u64(&r);
    catalog.next_pack = read_u64(&r);
    for (uint32_t left = read_u32(&r); left > 0 && !r.failed; left--) {
        read_span(&r, &catalog);
    }
    for (uint32_t left = read_u32(&r); left > 0 && !r.failed; left--) {
        read_base(&r, &catalog);
    }
    buf_append(&catalog.events, read_sized(&r));
    buf_append(&catalog.map, read_sized(&r));
    buf_append(&catalog.positions, read_sized(&r));
    if (reader_left(&r) > 0) {
        read_chain_fields(&r, &catalog);
    }
    if (!reader_is_done(&r) || catalog.span_count == 0) {
        catalog_deinit(&catalog);
        return false;
    }
    *out_catalog = catalog;
    return true;
}

void catalog_copy(struct catalog *to, const struct catalog *from)
{
    struct buf bytes = {0};
    catalog_write(&bytes, from);
    const bool is_valid = catalog_read(buf_bytes(&bytes), to);
    Q_CHECK(is_valid);
    buf_deinit(&bytes);
}

void catalog_event_write(struct buf *out, const struct catalog_event *event)
{
    buf_append_uint(out, event->kind, 1);
    buf_append_uint(out, event->time_ms, 8);
    buf_append_uint(out, event->group, 4);
    buf_append_uint(out, event->keyspace, 4);
    buf_append_sized(out, bytes_of_text(event->name));
}

bool catalog_event_read(struct reader *r, struct catalog_event *out_event)
{
    const uint8_t kind = read_u8(r);
    out_event->kind = kind == CATALOG_FLUSH ? CATALOG_FLUSH : CATALOG_DROP;
    out_event->time_ms = read_u64(r);
    out_event->group = read_u32(r);
    out_event->keyspace = read_u32(r);
    read_text(r, out_event->name, sizeof out_event->name);
    return !r->failed && kind == out_event->kind;
}

/* A marker is stored as a flush at time 0, which every reader of format 1 leaves unlisted. */
bool catalog_event_is_marker(const struct catalog_event *event)
{
    return event->kind == CATALOG_FLUSH && event->time_ms == 0;
}

/* ---- spans and bases ---- */

struct catalog_span *catalog_last_span(const struct catalog *catalog)
{
    Q_CHECK(catalog->span_count > 0);
    return &catalog->spans[catalog->span_count - 1];
}

void catalog_step_back_reason(uint64_t by_ms, uint64_t to_ms, char out[CATALOG_REASON_SIZE])
{
    (void)snprintf(out, CATALOG_REASON_SIZE,
                   STEP_BACK_BY "%" PRIu64 STEP_BACK_TO "%" PRIu64 " or later",
                   (by_ms + 500) / 1000, to_ms / 1000);
}

static uint64_t step_back_target_ms(const char *reason)
{
    const char *found = strstr(reason, STEP_BACK_TO);
    return found != NULL ? catalog_leading_number(found + strlen(STEP_BACK_TO)) * 1000 : UINT64_MAX;
}

uint64_t catalog_stepped_back_from(const struct catalog_span *span)
{
    const char *found = strstr(span->reason, STEP_BACK_BY);
    const uint64_t target_ms = step_back_target_ms(span->reason);
    return found != NULL && target_ms != UINT64_MAX
               ? target_ms + catalog_leading_number(found + strlen(STEP_BACK_BY)) * 1000
               : 0;
}

uint64_t catalog_repeated_from(const struct catalog *catalog, const struct catalog_span *span)
{
    uint64_t from_ms = UINT64_MAX;
    for (const struct catalog_span *later = span; later <= catalog_last_span(catalog); later++) {
        const uint64_t target_ms = step_back_target_ms(later->reason);
        from_ms = target_ms < from_ms ? target_ms : from_ms;
    }
    return from_ms <= span->complete_ms ? from_ms : UINT64_MAX;
}

void catalog_end_span(struct catalog *catalog, const char *reason)
{
    struct catalog_span *last = catalog_last_span(catalog);
    const struct catalog_span next = {.number = last->number + 1,
                                      .end_segment = catalog->end.segment};
    (void)snprintf(last->reason, sizeof last->reason, "%s", reason);
    if (catalog_base_at(catalog, last, UINT64_MAX, false) == NULL) {
        catalog->span_count--;
        if (catalog->span_count > 0 &&
            step_back_target_ms(reason) < step_back_target_ms(last[-1].reason)) {
            memcpy(last[-1].reason, last->reason, sizeof last->reason);
        }
    }
    add_span(catalog, &next);
    catalog_event_write(&catalog->events, &(struct catalog_event){.kind = CATALOG_FLUSH,
                                                                  .group = (group_id)next.number});
    buf_clear(&catalog->map);
    buf_clear(&catalog->positions);
}

void catalog_add_base(struct catalog *catalog, const struct catalog_base *base)
{
    ARRAY_APPEND(catalog->bases, catalog->base_count, *base);
}

bool catalog_range_of(const struct catalog *catalog,
                      const struct catalog_span *span,
                      struct catalog_range *out_range)
{
    uint64_t from_ms = UINT64_MAX;
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        if (base->span == span->number && base->is_full && base->time_ms < from_ms) {
            from_ms = base->time_ms;
        }
    }
    if (from_ms == UINT64_MAX || from_ms > span->complete_ms) {
        return false;
    }
    *out_range = (struct catalog_range){.from_ms = from_ms, .to_ms = span->complete_ms};
    return true;
}

const struct catalog_base *catalog_base_at(const struct catalog *catalog,
                                           const struct catalog_span *span,
                                           uint64_t at_ms,
                                           bool must_be_full)
{
    for (size_t i = catalog->base_count; i > 0; i--) {
        const struct catalog_base *base = &catalog->bases[i - 1];
        if (base->span == span->number && base->time_ms <= at_ms &&
            (base->is_full || !must_be_full)) {
            return base;
        }
    }
    return NULL;
}

uint64_t catalog_latest_ms(const struct catalog *catalog)
{
    struct catalog_range range;
    for (size_t i = catalog->span_count; i > 0; i--) {
        if (catalog_range_of(catalog, &catalog->spans[i - 1], &range)) {
            return range.to_ms;
        }
    }
    return 0;
}

/* ---- the chain of segments in format 2 ---- */

uint64_t catalog_first_segment(const struct catalog *catalog)
{
    const uint64_t first =
        catalog->base_count > 0 ? catalog->bases[0].start.segment : catalog->end.segment;
    return catalog->format == 2 && catalog->full_link < first ? catalog->full_link : first;
}

bool catalog_has_full_link(const struct catalog *catalog, uint64_t number)
{
    return catalog->format == 2 && catalog->head_hash != 0 && catalog->full_link == number;
}

bool catalog_needs_segments_from(const struct catalog *catalog, uint64_t first)
{
    return catalog->item_end > first || (catalog->head_hash != 0 && catalog->full_link >= first);
}

void catalog_add_void(struct catalog *catalog, uint64_t end_segment)
{
    if (end_segment <= catalog->end.segment) {
        return;
    }
    struct buf voids = {0};
    for (struct reader r = reader_of(buf_bytes(&catalog->voids)); reader_left(&r) > 0;) {
        const uint64_t first = read_u64(&r);
        const uint64_t end = read_u64(&r);
        if (end > catalog_first_segment(catalog)) {
            buf_append_uint(&voids, first, 8);
            buf_append_uint(&voids, end, 8);
        }
    }
    buf_append_uint(&voids, catalog->end.segment, 8);
    buf_append_uint(&voids, end_segment, 8);
    buf_deinit(&catalog->voids);
    catalog->voids = voids;
    catalog->end.segment = end_segment;
    catalog_last_span(catalog)->end_segment = end_segment;
}

bool catalog_is_void(const struct catalog *catalog, uint64_t segment)
{
    for (struct reader r = reader_of(buf_bytes(&catalog->voids)); reader_left(&r) > 0;) {
        const uint64_t first = read_u64(&r);
        const uint64_t end = read_u64(&r);
        if (first <= segment && segment < end) {
            return true;
        }
    }
    return false;
}
