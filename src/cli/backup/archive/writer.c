#include "cli/backup/archive/writer.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/format/chain.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#define SEGMENT_SIZE ((size_t)4 * 1024 * 1024)
/* Events are moved to a page object at this size, because every catalog repeats the events that are
 * not yet in a page. */
#define EVENT_PAGE_SIZE ((size_t)8 * 1024)
/* Attempts at the first commit, which a late request of a dead writer may overtake. */
#define TAKE_OVER_ATTEMPTS 3

/* Creates an object. An existing object of that name was never committed. It is deleted rather than
 * replaced, so that a late request of a dead writer cannot overwrite the new one. */
static int create_object(struct object_store *store, const char *name, struct bytes contents)
{
    int result = object_store_put(store, name, OBJECT_CREATE, contents);
    if (result != Q_EEXIST) {
        return result;
    }
    result = object_store_delete(store, name);
    return result == Q_OK ? object_store_put(store, name, OBJECT_CREATE, contents) : result;
}

static int store_events(struct archive *archive)
{
    struct catalog *catalog = &archive->catalog;
    if (buf_size(&catalog->events) < EVENT_PAGE_SIZE) {
        return Q_OK;
    }
    char name[ARCHIVE_NAME_SIZE];
    struct buf stored = {0};
    const uint64_t number = catalog->end.event_page;
    envelope_write(&stored, archive_place(archive, ENVELOPE_EVENTS, number),
                   buf_bytes(&catalog->events));
    const int result = create_object(
        archive->store, archive_object_name(ENVELOPE_EVENTS, number, name), buf_bytes(&stored));
    if (result == Q_OK) {
        catalog->end.event_page++;
        buf_clear(&catalog->events);
    }
    buf_deinit(&stored);
    return archive_store_result(archive, result);
}

static int store_buffers(struct archive_writer *writer, bool commits)
{
    struct archive *archive = writer->archive;
    int result = chain_writer_flush(&writer->chain, archive);
    result = result == Q_OK ? store_events(archive) : result;
    if (result != Q_OK || (!commits && buf_size(&writer->segment.body) < SEGMENT_SIZE)) {
        return result;
    }
    chain_writer_seal(&writer->chain, archive, &writer->segment.body, commits);
    return chain_writer_flush(&writer->chain, archive);
}

/* Commits once, so that no request of an earlier writer can succeed any more. If the store is full
 * or down, the next regular commit has that effect. */
static int take_over(struct archive_writer *writer)
{
    struct archive *archive = writer->archive;
    for (unsigned attempt = 1;; attempt++) {
        catalog_add_void(&archive->catalog, archive->stored_end);
        archive->catalog.is_rebuilt |= archive->is_damaged;
        archive->has_lost_end = false;
        int result = archive_writer_commit(writer);
        result = result == Q_OK ? archive_writer_store_catalog(writer, false) : result;
        if (!writer->chain.is_overtaken || attempt == TAKE_OVER_ATTEMPTS) {
            return result == Q_ELOCKED ? result : Q_OK;
        }
        buf_deinit(&writer->chain.pending);
        writer->chain = (struct chain_writer){0};
        result = chain_load(archive);
        if (result != Q_OK) {
            return result;
        }
    }
}

/* Begins the chain of segments in a new archive, or after the last commit of one in format 1. */
static bool begin_chain(struct archive_writer *writer, char error[ARCHIVE_ERROR_SIZE])
{
    struct archive *archive = writer->archive;
    struct catalog *catalog = &archive->catalog;
    Q_CHECK(catalog->head_hash == 0);
    catalog->format = 2;
    catalog->full_link = catalog->end.segment;
    catalog->item_end = catalog->end.segment;
    /* Lock out writers of format 1 before writing anything that they would overwrite. */
    int result = archive_put_catalog(archive, 0);
    result = result == Q_OK ? archive_writer_store_catalog(writer, false) : result;
    result = result == Q_OK ? chain_find_end(archive, &archive->stored_end) : result;
    if (result != Q_OK) {
        memcpy(error, archive->error, ARCHIVE_ERROR_SIZE);
        return false;
    }
    catalog_add_void(catalog, archive->stored_end);
    object_store_renew_on_demand(archive->store);
    return true;
}

static bool note_object(void *is_empty, const struct object_entry *entry)
{
    (void)entry;
    *(bool *)is_empty = false;
    return false;
}

static bool create_archive(struct archive_writer *writer,
                           struct object_store *store,
                           uint64_t cluster_id,
                           char error[ARCHIVE_ERROR_SIZE])
{
    uint64_t id = 0;
    const ssize_t size = getrandom(&id, sizeof id, 0);
    Q_CHECK(size == sizeof id);
    writer->archive = heap_alloc(sizeof *writer->archive);
    writer->archive->store = store;
    catalog_init(&writer->archive->catalog, id, cluster_id);
    return begin_chain(writer, error);
}

static bool resume_archive(struct archive_writer *writer,
                           struct object_store *store,
                           uint64_t cluster_id,
                           const json_t *status,
                           char error[ARCHIVE_ERROR_SIZE])
{
    writer->archive = archive_open(store, error);
    if (writer->archive == NULL) {
        /* A forgotten key or an outage must not suggest emptying an archive. */
        const bool is_other = object_store_stat(store, ARCHIVE_CATALOG, NULL) == Q_ENOTFOUND;
        const size_t size = strlen(error);
        (void)snprintf(error + size, ARCHIVE_ERROR_SIZE - size, "%s",
                       is_other ? "; a new archive needs an empty destination" : "");
        return false;
    }
    char owner[20];
    (void)snprintf(owner, sizeof owner, "%016" PRIx64, writer->archive->catalog.cluster_id);
    if (writer->archive->catalog.cluster_id != cluster_id && !cluster_succeeds(status, owner)) {
        (void)snprintf(error, ARCHIVE_ERROR_SIZE,
                       "%s is the archive of another cluster (%s, not %016" PRIx64
                       "): give each cluster its own destination",
                       object_store_location(store), owner, cluster_id);
        return false;
    }
    (void)object_store_sweep(store); /* Leftovers only waste space. */
    if (writer->archive->catalog.format == 1) {
        return begin_chain(writer, error);
    }
    if (archive_check_base_numbers(writer->archive) != Q_OK || take_over(writer) != Q_OK) {
        memcpy(error, writer->archive->error, ARCHIVE_ERROR_SIZE);
        return false;
    }
    object_store_renew_on_demand(store);
    return true;
}

bool archive_writer_open(struct archive_writer *writer,
                         struct object_store *store,
                         uint64_t cluster_id,
                         const json_t *status,
                         char error[ARCHIVE_ERROR_SIZE])
{
    *writer = (struct archive_writer){0};
    bool is_empty = true;
    if (object_store_lock(store) != Q_OK ||
        object_store_list(store, &(struct object_query){0}, note_object, &is_empty) != Q_OK) {
        (void)snprintf(error, ARCHIVE_ERROR_SIZE, "%s", object_store_error(store));
        return false;
    }
    const bool is_open = is_empty ? create_archive(writer, store, cluster_id, error)
                                  : resume_archive(writer, store, cluster_id, status, error);
    if (!is_open) {
        archive_writer_close(writer);
    }
    return is_open;
}

bool archive_rebuild_catalog(struct object_store *store, char message[ARCHIVE_ERROR_SIZE])
{
    /* Locking would create a directory that does not exist. */
    if (!object_store_is_missing(store) && object_store_lock(store) != Q_OK) {
        (void)snprintf(message, ARCHIVE_ERROR_SIZE, "%s", object_store_error(store));
        return false;
    }
    struct archive_writer writer = {.archive = archive_open(store, message)};
    if (writer.archive == NULL) {
        const size_t size = strlen(message);
        (void)snprintf(message + size, ARCHIVE_ERROR_SIZE - size,
                       "; only the catalog of an archive in format 2 can be rebuilt");
        return false;
    }
    const bool is_damaged = writer.archive->is_damaged;
    const bool is_sound =
        archive_check_base_numbers(writer.archive) == Q_OK &&
        (!is_damaged || (take_over(&writer) == Q_OK && !archive_writer_lacks_catalog(&writer)));
    char time[ARCHIVE_TIME_SIZE];
    if (!is_sound) {
        memcpy(message, writer.archive->error, ARCHIVE_ERROR_SIZE);
    } else if (is_damaged) {
        (void)snprintf(
            message, ARCHIVE_ERROR_SIZE,
            "the catalog is rebuilt up to %s; that end is unproven: later objects may be lost",
            archive_time_text(catalog_latest_ms(&writer.archive->catalog), time));
    } else {
        (void)snprintf(message, ARCHIVE_ERROR_SIZE, "the catalog is sound, and was not changed");
    }
    archive_writer_close(&writer);
    return is_sound;
}

void archive_writer_close(struct archive_writer *writer)
{
    buf_deinit(&writer->chain.pending);
    archive_close(writer->archive);
    buf_deinit(&writer->segment.body);
    *writer = (struct archive_writer){0};
}

void archive_writer_add_entry(struct archive_writer *writer, const struct archive_entry *entry)
{
    segment_write(&writer->segment, &(struct archive_item){.kind = ARCHIVE_ENTRY, .entry = *entry});
}

void archive_writer_add_event(struct archive_writer *writer, const struct catalog_event *event)
{
    catalog_event_write(&writer->archive->catalog.events, event);
    writer->archive->catalog.end.change_count++;
}

void archive_writer_add_watermark(struct archive_writer *writer, uint64_t time_ms)
{
    struct catalog_span *span = catalog_last_span(&writer->archive->catalog);
    if (time_ms <= span->complete_ms) {
        return;
    }
    span->complete_ms = time_ms;
    writer->archive->catalog.is_rebuilt = false; /* The cluster has supplied what follows. */
    if (buf_size(&writer->segment.body) > 0) {   /* A watermark alone is not worth a segment. */
        segment_write(&writer->segment,
                      &(struct archive_item){.kind = ARCHIVE_WATERMARK, .time_ms = time_ms});
    }
}

int archive_writer_spill(struct archive_writer *writer)
{
    return store_buffers(writer, false);
}

int archive_writer_commit(struct archive_writer *writer)
{
    return store_buffers(writer, true);
}

bool archive_writer_lacks_catalog(const struct archive_writer *writer)
{
    return writer->chain.catalog_end == 0 ||
           catalog_needs_segments_from(&writer->archive->catalog, writer->chain.catalog_end);
}

int archive_writer_store_catalog(struct archive_writer *writer, bool is_final)
{
    Q_CHECK(buf_size(&writer->chain.pending) == 0);
    return chain_writer_store_catalog(&writer->chain, writer->archive, is_final);
}
