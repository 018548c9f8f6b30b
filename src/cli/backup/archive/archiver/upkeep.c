#include "cli/backup/archive/archiver/upkeep.h"

#include "base/err.h"

/* A folder with more bytes is not packed: its segments would gain little, and be transferred twice
 * more. */
#define PACK_SIZE_MAX (UINT64_C(256) * 1024 * 1024)

struct deletion {
    struct object_store *store;
    const char *end; /* The first name to keep; NULL = delete all. */
    const char *spared;
    const atomic_bool *is_cancelled;
    int result;
};

static bool delete_object(void *context, const struct object_entry *entry)
{
    struct deletion *deletion = context;
    if (*deletion->is_cancelled ||
        (deletion->end != NULL && strcmp(entry->name, deletion->end) >= 0)) {
        return false;
    }
    if (deletion->spared == NULL || strcmp(entry->name, deletion->spared) != 0) {
        deletion->result = object_store_delete(deletion->store, entry->name);
    }
    return deletion->result == Q_OK;
}

static int delete_objects(struct archive *archive, const char *prefix, struct deletion deletion)
{
    const struct object_query query = {.prefix = prefix, .is_recursive = true};
    deletion.store = archive->store;
    const int result = object_store_list(archive->store, &query, delete_object, &deletion);
    return archive_store_result(archive, result != Q_OK ? result : deletion.result);
}

int archive_delete_log(struct archive *archive, const atomic_bool *is_cancelled)
{
    const struct catalog *catalog = &archive->catalog;
    const struct catalog_position *first =
        catalog->base_count > 0 ? &catalog->bases[0].start : &catalog->end;
    const uint64_t first_segment = catalog_first_segment(catalog);
    char segment[ARCHIVE_NAME_SIZE];
    char pack[ARCHIVE_NAME_SIZE];
    char page[ARCHIVE_NAME_SIZE];
    const struct deletion log = {
        .end = archive_object_name(ENVELOPE_SEGMENT, first_segment, segment),
        .spared = archive_pack_name(first_segment / ARCHIVE_PACK_SEGMENTS, pack),
        .is_cancelled = is_cancelled};
    const struct deletion events = {
        .end = archive_object_name(ENVELOPE_EVENTS, first->event_page, page),
        .is_cancelled = is_cancelled};
    const int result = delete_objects(archive, ARCHIVE_LOG, log);
    return result == Q_OK ? delete_objects(archive, ARCHIVE_EVENTS, events) : result;
}

/* ---- lost segments ---- */

/* Returns the first segment that a restore of the latest time needs. */
static uint64_t first_current_segment(const struct catalog *catalog)
{
    const struct catalog_base *full =
        catalog_base_at(catalog, catalog_last_span(catalog), UINT64_MAX, true);
    return full != NULL ? full->start.segment : catalog->end.segment;
}

struct segment_search {
    uint64_t next; /* The first segment that was not seen. */
    uint64_t end;
};

static bool note_segment(void *context, const struct object_entry *entry)
{
    struct segment_search *search = context;
    char name[ARCHIVE_NAME_SIZE];
    if (strcmp(entry->name, archive_pack_name(search->next / ARCHIVE_PACK_SEGMENTS, name)) == 0) {
        search->next = search->end;
    } else if (strcmp(entry->name, archive_object_name(ENVELOPE_SEGMENT, search->next, name)) ==
               0) {
        search->next++;
    }
    return search->next < search->end;
}

/* Checks that the segments from *next to the end of their folder exist, and advances *next. */
static int check_folder(struct archive *archive, uint64_t *next)
{
    char name[ARCHIVE_NAME_SIZE];
    const uint64_t pack = *next / ARCHIVE_PACK_SEGMENTS;
    const uint64_t folder_end = (pack + 1) * ARCHIVE_PACK_SEGMENTS;
    const uint64_t log_end = archive->catalog.end.segment;
    struct segment_search search = {*next, folder_end < log_end ? folder_end : log_end};
    const size_t size = strlen(archive_pack_folder(pack, name));
    name[size - 1] = '\0'; /* Without its slash, the prefix also matches the pack. */
    const struct object_query query = {.prefix = name, .is_recursive = true};
    int result = object_store_list(archive->store, &query, note_segment, &search);
    if (result == Q_OK && search.next < search.end) {
        result = object_store_stat(
            archive->store, archive_object_name(ENVELOPE_SEGMENT, search.next++, name), NULL);
    }
    *next = search.next;
    return archive_store_result(archive, result);
}

int archive_check_log(struct archive *archive, const atomic_bool *is_cancelled)
{
    int result = Q_OK;
    for (uint64_t next = first_current_segment(&archive->catalog);
         result == Q_OK && next < archive->catalog.end.segment && !*is_cancelled;) {
        result = check_folder(archive, &next);
    }
    return result;
}

/* ---- packs ---- */

struct folder_total {
    uint64_t count;
    uint64_t size;
};

static bool count_object(void *context, const struct object_entry *entry)
{
    struct folder_total *total = context;
    total->count++;
    total->size += entry->size;
    return true;
}

/* Copies a folder's segments into one pack. Each segment is verified, because damage inside a pack
 * would also hide the segments after it. */
static int write_pack(struct archive *archive, uint64_t pack, const atomic_bool *is_cancelled)
{
    char name[ARCHIVE_NAME_SIZE];
    struct object_writer *writer = NULL;
    struct buf body = {0};
    struct buf stored = {0};
    int result = archive_store_result(
        archive,
        object_writer_open(archive->store, archive_pack_name(pack, name), OBJECT_CREATE, &writer));
    for (uint64_t i = 0; i < ARCHIVE_PACK_SEGMENTS && result == Q_OK; i++) {
        const uint64_t number = pack * ARCHIVE_PACK_SEGMENTS + i;
        result = *is_cancelled ? Q_EAGAIN : archive_get(archive, ENVELOPE_SEGMENT, number, &body);
        if (result == Q_OK) {
            buf_clear(&stored);
            envelope_write(&stored, archive_place(archive, ENVELOPE_SEGMENT, number),
                           buf_bytes(&body));
            result =
                archive_store_result(archive, object_writer_append(writer, buf_bytes(&stored)));
        } else if (result == Q_ECORRUPT && number >= first_current_segment(&archive->catalog)) {
            result = Q_EGONE;
        }
    }
    if (result == Q_OK) {
        result = archive_store_result(archive, object_writer_commit(writer));
    }
    object_writer_close(writer);
    buf_deinit(&body);
    buf_deinit(&stored);
    return result;
}

static int pack_folder(struct archive *archive, uint64_t pack, const atomic_bool *is_cancelled)
{
    char name[ARCHIVE_NAME_SIZE];
    char folder[ARCHIVE_NAME_SIZE];
    const struct object_query query = {.prefix = archive_pack_folder(pack, folder)};
    int result = object_store_stat(archive->store, archive_pack_name(pack, name), NULL);
    if (archive_store_result(archive, result) == Q_ENOTFOUND) {
        struct folder_total total = {0};
        result = object_store_list(archive->store, &query, count_object, &total);
        if (result != Q_OK || total.count != ARCHIVE_PACK_SEGMENTS || total.size > PACK_SIZE_MAX) {
            return archive_store_result(archive, result);
        }
        result = write_pack(archive, pack, is_cancelled);
    }
    if (result != Q_OK) {
        return result;
    }
    return delete_objects(archive, folder, (struct deletion){.is_cancelled = is_cancelled});
}

int archive_pack_segments(struct archive *archive, const atomic_bool *is_cancelled)
{
    struct catalog *catalog = &archive->catalog;
    int result = Q_OK;
    while (result == Q_OK && catalog->next_pack < catalog->end.segment / ARCHIVE_PACK_SEGMENTS) {
        result = pack_folder(archive, catalog->next_pack, is_cancelled);
        if (*is_cancelled) {
            return Q_OK;
        }
        catalog->next_pack += result == Q_OK || result == Q_ECORRUPT;
    }
    return result;
}
