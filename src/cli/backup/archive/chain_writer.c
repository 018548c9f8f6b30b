#include "cli/backup/archive/chain_writer.h"

#include "base/check.h"
#include "base/err.h"
#include "cli/backup/archive/format/chain.h"

/* A full segment header, which contains the whole catalog, is written at least every this many
 * segments. That bounds how many segments depend on one. */
#define FULL_LINK_DISTANCE_MAX 1000
#define ITEMS_CAPACITY_MAX     ((size_t)8 * 1024 * 1024)

/* Handles a segment number that is already taken. Compares the contents to find out whether an
 * earlier attempt, whose answer was lost, or another writer has taken it. */
static int compare_with_stored(struct chain_writer *writer,
                               struct archive *archive,
                               const char *name)
{
    struct buf stored = {0};
    const int result = object_store_get(archive->store, name, buf_size(&writer->pending), &stored);
    writer->is_overtaken =
        result == Q_ETOOBIG || result == Q_ECORRUPT ||
        (result == Q_OK && !bytes_equal(buf_bytes(&stored), buf_bytes(&writer->pending)));
    buf_deinit(&stored);
    if (!writer->is_overtaken) {
        return archive_store_result(archive, result);
    }
    return archive_fail(archive, Q_ELOCKED,
                        "%s/%s was written by another archiver, which has taken over",
                        object_store_location(archive->store), name);
}

int chain_writer_flush(struct chain_writer *writer, struct archive *archive)
{
    if (buf_size(&writer->pending) == 0) {
        return Q_OK;
    }
    struct catalog *catalog = &archive->catalog;
    char name[ARCHIVE_NAME_SIZE];
    (void)archive_object_name(ENVELOPE_SEGMENT, catalog->end.segment, name);
    int result = object_store_put(archive->store, name, OBJECT_CREATE, buf_bytes(&writer->pending));
    result = result == Q_EEXIST ? compare_with_stored(writer, archive, name)
                                : archive_store_result(archive, result);
    if (result == Q_OK) {
        segment_header_advance(catalog, writer->pending_kind, writer->pending_hash,
                               writer->has_pending_items);
        catalog->end.log_size += buf_size(&writer->pending);
        buf_deinit(&writer->pending);
    }
    return result;
}

static enum segment_header_kind choose_commit(struct chain_writer *writer,
                                              const struct catalog *catalog)
{
    const uint64_t previous = writer->fingerprint;
    writer->fingerprint = segment_header_fingerprint(catalog);
    return writer->fingerprint == previous &&
                   catalog->end.segment - catalog->full_link < FULL_LINK_DISTANCE_MAX
               ? SEGMENT_HEADER_PROGRESS
               : SEGMENT_HEADER_FULL;
}

void chain_writer_seal(struct chain_writer *writer,
                       struct archive *archive,
                       struct buf *items,
                       bool commits)
{
    Q_CHECK(buf_size(&writer->pending) == 0);
    const struct catalog *catalog = &archive->catalog;
    struct buf body = {0};
    writer->pending_kind = commits ? choose_commit(writer, catalog) : SEGMENT_HEADER_PART;
    segment_header_write(&body, writer->pending_kind, catalog);
    buf_append(&body, buf_bytes(items));
    writer->has_pending_items = buf_size(items) > 0;
    buf_recycle(items, ITEMS_CAPACITY_MAX);
    writer->pending_hash = segment_header_hash(buf_bytes(&body));
    envelope_write(&writer->pending, archive_place(archive, ENVELOPE_SEGMENT, catalog->end.segment),
                   buf_bytes(&body));
    buf_deinit(&body);
}

/* ---- catalogs ---- */

/* Rewrites the object ARCHIVE_CATALOG if it is missing, damaged or not in format 2. Only that
 * object makes an archiver of format 1 refuse the archive. */
static int repair_root(struct archive *archive)
{
    struct buf body = {0};
    struct catalog root = {0};
    const int result = archive_get(archive, ENVELOPE_CATALOG, 0, &body);
    const bool is_sound = result == Q_OK && catalog_read(buf_bytes(&body), &root) &&
                          root.format == 2 && root.archive_id == archive->catalog.archive_id;
    catalog_deinit(&root);
    buf_deinit(&body);
    if (is_sound || (result != Q_OK && result != Q_ENOTFOUND && result != Q_ECORRUPT)) {
        return result;
    }
    return archive_put_catalog(archive, 0);
}

struct old_catalogs {
    struct object_store *store;
    const char *kept;
    int result;
};

static bool delete_old_catalog(void *context, const struct object_entry *entry)
{
    struct old_catalogs *old = context;
    if (strcmp(entry->name, old->kept) >= 0) {
        return false;
    }
    old->result = entry->is_folder ? Q_OK : object_store_delete(old->store, entry->name);
    return old->result == Q_OK;
}

/* Deletes the catalogs before `number`. Listing costs as much as a write, so it is skipped if only
 * one is known to exist. */
static int delete_old_catalogs(struct archive *archive, uint64_t number, bool is_only_one)
{
    char name[ARCHIVE_NAME_SIZE];
    if (is_only_one) {
        return object_store_delete(archive->store,
                                   archive_object_name(ENVELOPE_CATALOG, number - 1, name));
    }
    struct old_catalogs old = {.store = archive->store,
                               .kept = archive_object_name(ENVELOPE_CATALOG, number, name)};
    const int result =
        object_store_list(archive->store, &(struct object_query){.prefix = ARCHIVE_CATALOGS},
                          delete_old_catalog, &old);
    return result == Q_OK ? old.result : result;
}

int chain_writer_store_catalog(struct chain_writer *writer, struct archive *archive, bool is_final)
{
    uint64_t last = writer->catalog_number;
    const bool is_known = last != 0;
    writer->catalog_number = 0; /* After any failure, the next call lists the catalogs. */
    int result = is_known ? Q_OK : chain_find_catalog(archive, &last);
    if (result == Q_OK) {
        archive->catalog.is_final = is_final;
        result = archive_put_catalog(archive, last + 1);
        archive->catalog.is_final = false;
    }
    if (result != Q_OK) {
        return result;
    }
    if (delete_old_catalogs(archive, last + 1, is_known) == Q_OK) {
        writer->catalog_number = last + 1;
    }
    result = repair_root(archive);
    writer->catalog_end = result == Q_OK ? archive->catalog.end.segment : writer->catalog_end;
    return result;
}
