/* Implements the cursor of archive.h: reads the log segments of an archive in order, each from its
 * own object or from a pack (one object that holds many segments).
 *
 * A pack is written before its segments are deleted. So a segment that is not found is in a pack,
 * or is missing.
 */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "cli/backup/archive/format/chain.h"
#include "cli/backup/archive/format/segment.h"
#include "cli/backup/archive/format/segment_header.h"
#include "cli/backup/archive/read_ahead.h"

#include <stdio.h>

struct archive_cursor {
    struct archive *archive;
    uint64_t next_segment;
    uint64_t end_segment;
    bool skips_empty;
    /* An idle cluster's watermark advances only in segment headers and in the catalog, without an
     * item, so the cursor synthesizes items. These are the watermarks of the last header and of the
     * span's end; each is 0 once it has been returned. */
    uint64_t link_watermark_ms;
    uint64_t final_watermark_ms;
    struct object_reader *pack;   /* Owned, and positioned at next_segment; NULL if none is open. */
    char name[ARCHIVE_NAME_SIZE]; /* The name of the object that is being read. */
    struct read_ahead *ahead;     /* Owned. */
    struct buf body;
    uint64_t hash; /* The previous segment's hash, for chain_check_link. */
    struct segment_reader reader;
};

static int read_from_pack(struct archive_cursor *cursor, uint64_t number)
{
    struct archive *archive = cursor->archive;
    struct buf stored = {0};
    int result = archive_take_envelope(archive, cursor->name, cursor->pack, &stored);
    if (result == Q_OK) {
        const struct envelope_place place = archive_place(archive, ENVELOPE_SEGMENT, number);
        result = archive_decode_result(archive, cursor->name,
                                       envelope_read(buf_bytes(&stored), place, &cursor->body));
    }
    buf_deinit(&stored);
    return result;
}

static int find_in_pack(struct archive_cursor *cursor, uint64_t number)
{
    struct archive *archive = cursor->archive;
    const uint64_t pack = number / ARCHIVE_PACK_SEGMENTS;
    int result = object_reader_open(archive->store, archive_pack_name(pack, cursor->name), 0,
                                    OBJECT_TO_END, &cursor->pack);
    if (archive_store_result(archive, result) == Q_ENOTFOUND) {
        char name[ARCHIVE_NAME_SIZE];
        (void)snprintf(archive->error, sizeof archive->error,
                       "%s/%s is missing, and there is no %s in its place",
                       object_store_location(archive->store),
                       archive_object_name(ENVELOPE_SEGMENT, number, name), cursor->name);
    }
    /* Earlier segments are skipped without verification, so only damage to their sizes matters. */
    for (uint64_t i = pack * ARCHIVE_PACK_SEGMENTS; i < number && result == Q_OK; i++) {
        result = archive_take_envelope(archive, cursor->name, cursor->pack, &cursor->body);
    }
    return result == Q_OK ? read_from_pack(cursor, number) : result;
}

/* Reads a segment from its own object. */
static int read_single(struct archive_cursor *cursor, uint64_t number)
{
    struct archive *archive = cursor->archive;
    struct buf stored = {0};
    if (!read_ahead_take(cursor->ahead, number, &stored)) {
        return archive_get(archive, ENVELOPE_SEGMENT, number, &cursor->body);
    }
    const struct envelope_place place = archive_place(archive, ENVELOPE_SEGMENT, number);
    const int result = envelope_read(buf_bytes(&stored), place, &cursor->body);
    buf_deinit(&stored);
    return archive_decode_result(archive, cursor->name, result);
}

static int load_segment(struct archive_cursor *cursor, uint64_t number)
{
    if (cursor->pack != NULL && number % ARCHIVE_PACK_SEGMENTS != 0) {
        return read_from_pack(cursor, number);
    }
    object_reader_close(cursor->pack);
    cursor->pack = NULL;
    (void)archive_object_name(ENVELOPE_SEGMENT, number, cursor->name);
    const int result = read_single(cursor, number);
    if (result == Q_OK) {
        /* Read ahead only within this folder, because the next one may have been packed. */
        const uint64_t folder_end = (number / ARCHIVE_PACK_SEGMENTS + 1) * ARCHIVE_PACK_SEGMENTS;
        read_ahead_start(cursor->ahead, number + 1, min_u64(folder_end, cursor->end_segment),
                         buf_size(&cursor->body));
    }
    return result == Q_ENOTFOUND ? find_in_pack(cursor, number) : result;
}

static void skip_to(struct archive_cursor *cursor, uint64_t number)
{
    object_reader_close(cursor->pack);
    cursor->pack = NULL;
    cursor->next_segment = number;
}

/* Opens the next segment, or skips segments that are void or known to be empty. */
static int open_next_segment(struct archive_cursor *cursor)
{
    struct archive *archive = cursor->archive;
    const uint64_t number = cursor->next_segment;
    cursor->reader = (struct segment_reader){0};
    if (catalog_is_void(&archive->catalog, number)) {
        skip_to(cursor, number + 1);
        return Q_OK;
    }
    int result = load_segment(cursor, number);
    if (cursor->skips_empty && (result == Q_ENOTFOUND || result == Q_ECORRUPT)) {
        skip_to(cursor, chain_find_empty_end(archive, number));
        cursor->hash = 0;
        return cursor->next_segment > number ? Q_OK : result;
    }
    const struct bytes body = buf_bytes(&cursor->body);
    result = result == Q_OK ? chain_check_link(archive, number, body, &cursor->hash) : result;
    if (result != Q_OK) {
        return result;
    }
    struct segment_header link;
    if (segment_header_read(body, &link) && link.kind == SEGMENT_HEADER_PROGRESS &&
        !link.has_items) {
        cursor->link_watermark_ms = link.complete_ms;
    }
    cursor->next_segment++;
    cursor->reader = (struct segment_reader){.in = reader_of(segment_header_items(body))};
    return Q_OK;
}

struct archive_cursor *archive_cursor_new(struct archive *archive, const struct archive_plan *plan)
{
    struct archive_cursor *cursor = heap_alloc(sizeof *cursor);
    *cursor = (struct archive_cursor){.archive = archive,
                                      .ahead = read_ahead_new(archive->store),
                                      .next_segment = plan->first_segment,
                                      .end_segment = plan->end_segment,
                                      .skips_empty = plan->skips_empty,
                                      .final_watermark_ms = plan->complete_ms};
    return cursor;
}

int archive_cursor_next(struct archive_cursor *cursor, struct archive_item *out_item)
{
    while (reader_is_done(&cursor->reader.in) && cursor->next_segment < cursor->end_segment) {
        const int result = open_next_segment(cursor);
        if (result != Q_OK) {
            return result;
        }
        if (cursor->link_watermark_ms != 0) {
            *out_item = (struct archive_item){.kind = ARCHIVE_WATERMARK,
                                              .time_ms = cursor->link_watermark_ms};
            cursor->link_watermark_ms = 0;
            return Q_OK;
        }
    }
    if (!segment_read(&cursor->reader, out_item)) {
        return archive_decode_result(cursor->archive, cursor->name, Q_ECORRUPT);
    }
    if (out_item->kind == ARCHIVE_END && cursor->final_watermark_ms != 0) {
        *out_item =
            (struct archive_item){.kind = ARCHIVE_WATERMARK, .time_ms = cursor->final_watermark_ms};
        cursor->final_watermark_ms = 0;
    }
    return Q_OK;
}

void archive_cursor_free(struct archive_cursor *cursor)
{
    if (cursor != NULL) {
        object_reader_close(cursor->pack);
        read_ahead_free(cursor->ahead);
        buf_deinit(&cursor->body);
        heap_free(cursor);
    }
}
