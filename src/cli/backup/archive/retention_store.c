#include "cli/backup/archive/retention_store.h"

#include "base/err.h"
#include "cli/backup/archive/format/objects.h"

#include <inttypes.h>
#include <stdio.h>

#define FOLDER          "retention/"
#define OBJECT_SIZE_MAX ((size_t)1024 * 1024)

struct search {
    struct object_store *store;
    uint64_t first_kept; /* Objects with lower numbers are deleted. */
    uint64_t newest;
};

static const char *name_of(uint64_t number, char out[ARCHIVE_NAME_SIZE])
{
    (void)snprintf(out, ARCHIVE_NAME_SIZE, FOLDER "%012" PRIu64 ".retention", number);
    return out;
}

static bool visit_object(void *context, const struct object_entry *entry)
{
    struct search *search = context;
    char name[ARCHIVE_NAME_SIZE];
    const uint64_t number = catalog_leading_number(entry->name + strlen(FOLDER));
    if (strcmp(entry->name, name_of(number, name)) != 0) {
        return true;
    }
    search->newest = number > search->newest ? number : search->newest;
    return number >= search->first_kept || object_store_delete(search->store, name) == Q_OK;
}

static int search_objects(struct archive *archive, struct search *search)
{
    const struct object_query query = {.prefix = FOLDER};
    search->store = archive->store;
    return archive_store_result(archive,
                                object_store_list(archive->store, &query, visit_object, search));
}

int retention_store_find(struct archive *archive, uint64_t *out_number)
{
    struct search search = {0};
    const int result = search_objects(archive, &search);
    if (result == Q_OK) {
        *out_number = search.newest;
    }
    return result;
}

int retention_store_load(struct archive *archive, uint64_t number, struct retention *out_retention)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf stored = {0};
    int result = object_store_get(archive->store, name_of(number, name), OBJECT_SIZE_MAX, &stored);
    if (archive_store_result(archive, result) == Q_OK) {
        result = archive_decode_result(
            archive, name,
            retention_read(buf_bytes(&stored), archive->catalog.archive_id, out_retention));
    }
    buf_deinit(&stored);
    return result == Q_ETOOBIG ? Q_ECORRUPT : result;
}

int retention_store_save(struct archive *archive,
                         const struct retention *retention,
                         uint64_t *number)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf stored = {0};
    retention_write(&stored, retention, archive->catalog.archive_id);
    int result = Q_EEXIST;
    /* A write that was reported as failed may have taken a number. */
    while (result == Q_EEXIST) {
        result = object_store_put(archive->store, name_of(*number + 1, name), OBJECT_CREATE,
                                  buf_bytes(&stored));
        *number += result == Q_OK || result == Q_EEXIST;
    }
    buf_deinit(&stored);
    if (archive_store_result(archive, result) == Q_OK) {
        /* If this deletion of old objects fails, the next save repeats it. */
        (void)search_objects(archive, &(struct search){.first_kept = *number - 1});
    }
    return result;
}
