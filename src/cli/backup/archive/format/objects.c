#include "cli/backup/archive/format/objects.h"

#include "base/err.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

const char *archive_object_name(enum envelope_kind kind,
                                uint64_t number,
                                char out[ARCHIVE_NAME_SIZE])
{
    switch (kind) {
    case ENVELOPE_CATALOG:
        if (number == 0) {
            (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_CATALOG);
        } else {
            (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_CATALOGS "%012" PRIu64 ".catalog",
                           number);
        }
        break;
    case ENVELOPE_SEGMENT:
        (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_LOG "%09" PRIu64 "/%012" PRIu64 ".segment",
                       number / ARCHIVE_PACK_SEGMENTS, number);
        break;
    case ENVELOPE_EVENTS:
        (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_EVENTS "%012" PRIu64 ".events", number);
        break;
    }
    return out;
}

const char *archive_pack_name(uint64_t pack, char out[ARCHIVE_NAME_SIZE])
{
    (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_LOG "%09" PRIu64 ".pack", pack);
    return out;
}

const char *archive_pack_folder(uint64_t pack, char out[ARCHIVE_NAME_SIZE])
{
    (void)snprintf(out, ARCHIVE_NAME_SIZE, ARCHIVE_LOG "%09" PRIu64 "/", pack);
    return out;
}

const char *archive_base_folder(uint64_t number, char out[ARCHIVE_FOLDER_SIZE])
{
    (void)snprintf(out, ARCHIVE_FOLDER_SIZE, ARCHIVE_BASES "/%08" PRIu64, number);
    return out;
}

struct envelope_place archive_place(const struct archive *archive,
                                    enum envelope_kind kind,
                                    uint64_t number)
{
    const uint64_t id = kind == ENVELOPE_CATALOG ? 0 : archive->catalog.archive_id;
    return (struct envelope_place){.kind = kind,
                                   .archive_id = id,
                                   .number = number,
                                   .is_format_2 = archive->catalog.format == 2};
}

int archive_fail(struct archive *archive, int result, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(archive->error, sizeof archive->error, format, arguments);
    va_end(arguments);
    return result;
}

int archive_store_result(struct archive *archive, int result)
{
    return result == Q_OK ? Q_OK
                          : archive_fail(archive, result, "%s", object_store_error(archive->store));
}

int archive_decode_result(struct archive *archive, const char *name, int result)
{
    if (result != Q_OK) {
        (void)snprintf(archive->error, sizeof archive->error, "%s/%s %s",
                       object_store_location(archive->store), name,
                       result == Q_EPROTO ? "has the format of a later release: use that release"
                                          : "is damaged, or is not of this archive");
    }
    return result;
}

int archive_get(struct archive *archive,
                enum envelope_kind kind,
                uint64_t number,
                struct buf *out_body)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf stored = {0};
    int result = object_store_get(archive->store, archive_object_name(kind, number, name),
                                  ENVELOPE_SIZE_MAX, &stored);
    if (archive_store_result(archive, result) == Q_OK) {
        const struct envelope_place place = archive_place(archive, kind, number);
        result = archive_decode_result(archive, name,
                                       envelope_read(buf_bytes(&stored), place, out_body));
    }
    buf_deinit(&stored);
    return result;
}

static int append_from_pack(struct archive *archive,
                            const char *name,
                            struct object_reader *pack,
                            size_t size,
                            struct buf *out)
{
    size_t got = 0;
    const int result = object_reader_read(pack, buf_reserve(out, size), size, &got);
    if (result != Q_OK) {
        return archive_store_result(archive, result);
    }
    buf_added(out, got);
    return archive_decode_result(archive, name, got == size ? Q_OK : Q_ECORRUPT);
}

int archive_take_envelope(struct archive *archive,
                          const char *name,
                          struct object_reader *pack,
                          struct buf *out_stored)
{
    size_t size = 0;
    buf_clear(out_stored);
    int result = append_from_pack(archive, name, pack, ENVELOPE_HEAD_SIZE, out_stored);
    if (result == Q_OK) {
        result = archive_decode_result(archive, name, envelope_size(buf_bytes(out_stored), &size));
    }
    return result == Q_OK
               ? append_from_pack(archive, name, pack, size - ENVELOPE_HEAD_SIZE, out_stored)
               : result;
}

int archive_get_segment(struct archive *archive, uint64_t number, struct buf *out_body)
{
    int result = archive_get(archive, ENVELOPE_SEGMENT, number, out_body);
    if (result != Q_ENOTFOUND) {
        return result;
    }
    char name[ARCHIVE_NAME_SIZE];
    struct object_reader *pack = NULL;
    result =
        object_reader_open(archive->store, archive_pack_name(number / ARCHIVE_PACK_SEGMENTS, name),
                           0, OBJECT_TO_END, &pack);
    if (result != Q_OK) { /* If there is no pack either, keep the error that names the segment. */
        return result == Q_ENOTFOUND ? result : archive_store_result(archive, result);
    }
    struct buf stored = {0};
    for (uint64_t i = 0; i <= number % ARCHIVE_PACK_SEGMENTS && result == Q_OK; i++) {
        result = archive_take_envelope(archive, name, pack, &stored);
    }
    if (result == Q_OK) {
        const struct envelope_place place = archive_place(archive, ENVELOPE_SEGMENT, number);
        result = archive_decode_result(archive, name,
                                       envelope_read(buf_bytes(&stored), place, out_body));
    }
    object_reader_close(pack);
    buf_deinit(&stored);
    return result;
}

int archive_put_catalog(struct archive *archive, uint64_t number)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf body = {0};
    struct buf stored = {0};
    catalog_write(&body, &archive->catalog);
    envelope_write(&stored, archive_place(archive, ENVELOPE_CATALOG, number), buf_bytes(&body));
    const int result =
        object_store_put(archive->store, archive_object_name(ENVELOPE_CATALOG, number, name),
                         number == 0 ? OBJECT_REPLACE : OBJECT_CREATE, buf_bytes(&stored));
    buf_deinit(&body);
    buf_deinit(&stored);
    return archive_store_result(archive, result);
}

static int visit_events(const struct buf *events, archive_event_fn visit, void *context)
{
    for (struct reader r = reader_of(buf_bytes(events)); !reader_is_done(&r);) {
        struct catalog_event event;
        if (!catalog_event_read(&r, &event)) {
            return Q_ECORRUPT;
        }
        visit(context, &event);
    }
    return Q_OK;
}

int archive_read_events(struct archive *archive, archive_event_fn visit, void *context)
{
    const struct catalog *catalog = &archive->catalog;
    if (catalog->base_count == 0) {
        return Q_OK;
    }
    struct buf page = {0};
    int result = Q_OK;
    for (uint64_t number = catalog->bases[0].start.event_page;
         number < catalog->end.event_page && result == Q_OK; number++) {
        char name[ARCHIVE_NAME_SIZE];
        result = archive_get(archive, ENVELOPE_EVENTS, number, &page);
        if (result == Q_OK) {
            result =
                archive_decode_result(archive, archive_object_name(ENVELOPE_EVENTS, number, name),
                                      visit_events(&page, visit, context));
        }
    }
    buf_deinit(&page);
    if (result != Q_OK) {
        return result;
    }
    return archive_decode_result(archive, ARCHIVE_CATALOG,
                                 visit_events(&catalog->events, visit, context));
}
