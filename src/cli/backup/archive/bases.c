#include "cli/backup/archive/bases.h"

#include "base/err.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/folder.h"
#include "cli/backup/format/manifest.h"

static const struct catalog_base *find_base(const struct catalog *catalog, const char *folder)
{
    for (size_t i = 0; i < catalog->base_count; i++) {
        char name[ARCHIVE_FOLDER_SIZE];
        if (strcmp(archive_base_folder(catalog->bases[i].number, name), folder) == 0) {
            return &catalog->bases[i];
        }
    }
    return NULL;
}

static const char *manifest_name(const char *folder, char out[ARCHIVE_NAME_SIZE])
{
    (void)snprintf(out, ARCHIVE_NAME_SIZE, "%s/" MANIFEST_NAME, folder);
    return out;
}

int archive_load_manifest(struct archive *archive, const char *folder, json_t **out_manifest)
{
    const struct catalog_base *base = find_base(&archive->catalog, folder);
    struct object_store *store = object_store_at(archive->store, folder);
    json_t *manifest = NULL;
    uint64_t id = 0;
    const int result = manifest_read(store, &manifest, &id, archive->error, sizeof archive->error);
    object_store_close(store);
    if (result != Q_OK) {
        return result;
    }
    if (base == NULL || base->id != id) {
        char name[ARCHIVE_NAME_SIZE];
        json_decref(manifest);
        return archive_decode_result(archive, manifest_name(folder, name), Q_ECORRUPT);
    }
    *out_manifest = manifest;
    return Q_OK;
}

/* Returns the sorted names of the folders in `bases`, which the caller owns. Returns NULL on
 * failure, with the archive's error set. */
static json_t *list_bases(struct archive *archive)
{
    struct object_store *bases = object_store_at(archive->store, ARCHIVE_BASES);
    json_t *names = backup_folders_list(bases, BASE_PATTERN);
    if (names == NULL) {
        (void)snprintf(archive->error, sizeof archive->error, "%s", object_store_error(bases));
    }
    object_store_close(bases);
    return names;
}

int archive_check_base_numbers(struct archive *archive)
{
    json_t *names = list_bases(archive);
    const char *last = json_string_value(json_array_get(names, json_array_size(names) - 1));
    char next[ARCHIVE_FOLDER_SIZE];
    (void)archive_base_folder(archive->catalog.next_base, next);
    int result = names != NULL ? Q_OK : Q_EIO;
    if (last != NULL && strcmp(last, next + strlen(ARCHIVE_BASES "/")) >= 0) {
        result = Q_ECORRUPT;
        (void)snprintf(archive->error, sizeof archive->error,
                       "%s/" ARCHIVE_BASES "/%s is newer than the archive's log, so objects are "
                       "missing. Bring back log/ and catalogs/, or archive to a new destination; "
                       "each base can still be restored alone",
                       object_store_location(archive->store), last);
    }
    json_decref(names);
    return result;
}

int archive_delete_bases(struct archive *archive)
{
    json_t *names = list_bases(archive);
    int result = names != NULL ? Q_OK : Q_EIO;
    for (size_t i = 0; i < json_array_size(names) && result == Q_OK; i++) {
        char folder[ARCHIVE_FOLDER_SIZE];
        char name[ARCHIVE_NAME_SIZE];
        (void)snprintf(folder, sizeof folder, ARCHIVE_BASES "/%s",
                       json_string_value(json_array_get(names, i)));
        (void)manifest_name(folder, name);
        /* If a base that is kept has lost its manifest, its files must not be collected. */
        result = archive_store_result(archive, find_base(&archive->catalog, folder) != NULL
                                                   ? object_store_stat(archive->store, name, NULL)
                                                   : object_store_delete(archive->store, name));
    }
    json_decref(names);
    if (result != Q_OK) {
        return result;
    }
    struct object_store *bases = object_store_at(archive->store, ARCHIVE_BASES);
    result = backup_folders_collect(bases, BASE_PATTERN, archive->error, sizeof archive->error);
    object_store_close(bases);
    return result;
}
