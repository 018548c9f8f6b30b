#include "cli/backup/archive/format/segment_header.h"

#include "base/check.h"
#include "base/hash.h"

uint64_t segment_header_hash(struct bytes body)
{
    const uint64_t hash = hash_bytes(body);
    return hash != 0 ? hash : 1;
}

static void set_end(struct catalog *catalog, struct catalog_position end)
{
    catalog->end = end;
    catalog_last_span(catalog)->end_segment = end.segment;
}

uint64_t segment_header_fingerprint(const struct catalog *catalog)
{
    struct catalog rest;
    struct buf bytes = {0};
    catalog_copy(&rest, catalog);
    set_end(&rest, (struct catalog_position){0});
    catalog_last_span(&rest)->complete_ms = 0;
    buf_clear(&rest.positions);
    rest.head_hash = 0;
    rest.full_link = 0;
    rest.item_end = 0;
    catalog_write(&bytes, &rest);
    const uint64_t hash = segment_header_hash(buf_bytes(&bytes));
    catalog_deinit(&rest);
    buf_deinit(&bytes);
    return hash;
}

/* A header holds the catalog's state before its own segment, whose hash and size are not known
 * yet. */
void segment_header_write(struct buf *out,
                          enum segment_header_kind kind,
                          const struct catalog *catalog)
{
    Q_CHECK(kind != SEGMENT_HEADER_NONE && catalog->format == 2);
    struct buf fields = {0};
    buf_append_uint(&fields, kind, 1);
    buf_append_uint(&fields, catalog->head_hash, 8);
    buf_append_uint(&fields, catalog->item_end, 8);
    if (kind == SEGMENT_HEADER_FULL) {
        catalog_write(&fields, catalog);
    } else if (kind == SEGMENT_HEADER_PROGRESS) {
        buf_append_uint(&fields, catalog->full_link, 8);
        catalog_position_write(&fields, &catalog->end);
        buf_append_uint(&fields, catalog_last_span(catalog)->complete_ms, 8);
        buf_append_sized(&fields, buf_bytes(&catalog->positions));
    }
    buf_append_uint(out, SEGMENT_HEADER_TAG, 1);
    buf_append_sized(out, buf_bytes(&fields));
    buf_deinit(&fields);
}

void segment_header_advance(struct catalog *catalog,
                            enum segment_header_kind kind,
                            uint64_t hash,
                            bool has_items)
{
    catalog->full_link = kind == SEGMENT_HEADER_FULL ? catalog->end.segment : catalog->full_link;
    catalog->head_hash = hash;
    catalog_last_span(catalog)->end_segment = ++catalog->end.segment;
    catalog->item_end = has_items ? catalog->end.segment : catalog->item_end;
}

bool segment_header_read(struct bytes body, struct segment_header *out_link)
{
    struct reader item = reader_of(body);
    if (read_u8(&item) != SEGMENT_HEADER_TAG) {
        *out_link = (struct segment_header){.kind = SEGMENT_HEADER_NONE};
        return true;
    }
    struct reader r = reader_of(read_sized(&item));
    const unsigned kind = read_u8(&r);
    if (item.failed || kind < SEGMENT_HEADER_PART || kind > SEGMENT_HEADER_FULL) {
        return false;
    }
    struct segment_header link = {.kind = (enum segment_header_kind)kind,
                                  .previous_hash = read_u64(&r),
                                  .has_items = reader_left(&item) > 0};
    link.item_end = read_u64(&r);
    if (kind == SEGMENT_HEADER_FULL) {
        link.catalog = read_bytes(&r, reader_left(&r));
    } else if (kind == SEGMENT_HEADER_PROGRESS) {
        link.full_link = read_u64(&r);
        catalog_position_read(&r, &link.end);
        link.complete_ms = read_u64(&r);
        link.positions = read_sized(&r);
    }
    if (!reader_is_done(&r)) {
        return false;
    }
    *out_link = link;
    return true;
}

struct bytes segment_header_items(struct bytes body)
{
    struct reader r = reader_of(body);
    if (read_u8(&r) != SEGMENT_HEADER_TAG) {
        return body;
    }
    (void)read_sized(&r);
    return read_bytes(&r, reader_left(&r));
}

static bool apply_full(const struct segment_header *link, uint64_t number, struct catalog *catalog)
{
    struct catalog read;
    if (!catalog_read(link->catalog, &read)) {
        return false;
    }
    if (read.format != 2 || read.end.segment != number) {
        catalog_deinit(&read);
        return false;
    }
    catalog_deinit(catalog);
    *catalog = read;
    return true;
}

static bool apply_progress(const struct segment_header *link,
                           uint64_t number,
                           struct catalog *catalog)
{
    if (link->end.segment != number || !catalog_has_full_link(catalog, link->full_link) ||
        number < catalog->end.segment) {
        return false;
    }
    set_end(catalog, link->end);
    catalog->item_end = link->item_end;
    catalog_last_span(catalog)->complete_ms = link->complete_ms;
    buf_clear(&catalog->positions);
    buf_append(&catalog->positions, link->positions);
    return true;
}

bool segment_header_apply(const struct segment_header *link,
                          uint64_t number,
                          uint64_t hash,
                          struct catalog *catalog)
{
    const bool is_applied =
        number < UINT64_MAX &&
        ((link->kind == SEGMENT_HEADER_FULL && apply_full(link, number, catalog)) ||
         (link->kind == SEGMENT_HEADER_PROGRESS && apply_progress(link, number, catalog)));
    if (is_applied) {
        segment_header_advance(catalog, link->kind, hash, link->has_items);
    }
    return is_applied;
}
