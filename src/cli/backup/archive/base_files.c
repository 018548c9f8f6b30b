#include "cli/backup/archive/base_files.h"

#include "base/err.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/backup/format/manifest.h"

#include <inttypes.h>
#include <limits.h>
#include <sys/stat.h>

#define FILE_KEY_SIZE     (PATH_MAX + 100)
#define REREAD_BLOCK_SIZE ((size_t)64 * 1024)

struct base_check {
    struct archive *archive;
    struct object_store *store; /* The base's folder. */
    json_t *known;
    base_files_pace_fn pace; /* Used only by base_files_reread. */
    void *context;
};

/* Returns the file's key in `known`. In a directory the key is the inode, because bases share files
 * by hard links, which copying the archive may have turned into separate files. */
static const char *file_key(const struct object_store *base,
                            const struct data_file *file,
                            char out[FILE_KEY_SIZE])
{
    char name[DATA_FILE_NAME_SIZE];
    struct stat status;
    struct object_store *store = data_file_store(base, file);
    data_file_name(file, name);
    (void)snprintf(out, FILE_KEY_SIZE, "%s/%s", object_store_location(store), name);
    if (object_store_is_directory(store) && stat(out, &status) == 0) {
        (void)snprintf(out, FILE_KEY_SIZE, "%ju %ju %" PRIu64 " %s", (uintmax_t)status.st_dev,
                       (uintmax_t)status.st_ino, file->checksum, name);
    }
    object_store_close(store);
    return out;
}

static void add_known(const struct base_check *check, const json_t *data)
{
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    for (size_t i = 0; i < chain.count; i++) {
        char key[FILE_KEY_SIZE];
        (void)json_object_set_new_nocheck(
            check->known, file_key(check->store, &chain.files[i], key), json_true());
    }
}

static int stat_shard(const struct base_check *check, const json_t *data)
{
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    int result = Q_OK;
    for (size_t i = 0; i < chain.count && result == Q_OK; i++) {
        char name[DATA_FILE_NAME_SIZE];
        struct object_store *store = data_file_store(check->store, &chain.files[i]);
        data_file_name(&chain.files[i], name);
        result = object_store_stat(store, name, NULL);
        (void)snprintf(check->archive->error, ARCHIVE_ERROR_SIZE, "%s", object_store_error(store));
        object_store_close(store);
    }
    return result;
}

static int verify_shard(const struct base_check *check, const json_t *data)
{
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    for (size_t i = 0; i < chain.count; i++) {
        char key[FILE_KEY_SIZE];
        if (json_object_get(check->known, file_key(check->store, &chain.files[i], key)) == NULL) {
            return manifest_verify_entry(check->store, data, check->archive->error,
                                         ARCHIVE_ERROR_SIZE);
        }
    }
    return Q_OK;
}

static int reread_file(const struct base_check *check, const struct data_file *file)
{
    struct data_reader reader;
    data_reader_init(&reader, check->store, file);
    int result = Q_OK;
    while (result == Q_OK && data_reader_left(&reader) > 0) {
        const uint64_t left = data_reader_left(&reader);
        struct bytes block;
        result = data_reader_take(
            &reader, left < REREAD_BLOCK_SIZE ? (size_t)left : REREAD_BLOCK_SIZE, &block);
        if (result == Q_OK && !check->pace(check->context, block.size)) {
            result = Q_EAGAIN;
        }
    }
    result = result == Q_OK ? data_reader_verify(&reader) : result;
    if (result != Q_OK) {
        data_reader_explain(&reader, result, check->archive->error, ARCHIVE_ERROR_SIZE);
    }
    data_reader_deinit(&reader);
    return result;
}

static int reread_shard(const struct base_check *check, const json_t *data)
{
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    int result = Q_OK;
    for (size_t i = 0; i < chain.count && result == Q_OK; i++) {
        char key[FILE_KEY_SIZE];
        if (json_object_get(check->known, file_key(check->store, &chain.files[i], key)) == NULL) {
            result = reread_file(check, &chain.files[i]);
        }
    }
    return result;
}

static int check_base(struct base_check check,
                      uint64_t number,
                      int (*check_shard)(const struct base_check *check, const json_t *data))
{
    char folder[ARCHIVE_FOLDER_SIZE];
    json_t *manifest = NULL;
    int result =
        archive_load_manifest(check.archive, archive_base_folder(number, folder), &manifest);
    if (result != Q_OK) {
        return result;
    }
    check.store = object_store_at(check.archive->store, folder);
    json_t *entries = manifest_entries(manifest);
    for (size_t i = 0; i < json_array_size(entries) && result == Q_OK; i++) {
        result = check_shard(&check, json_array_get(entries, i));
        if (result == Q_OK) {
            add_known(&check, json_array_get(entries, i));
        }
    }
    json_decref(entries);
    json_decref(manifest);
    object_store_close(check.store);
    return result;
}

int base_files_stat(struct archive *archive, uint64_t number, json_t *known)
{
    return check_base((struct base_check){.archive = archive, .known = known}, number, stat_shard);
}

int base_files_verify(struct archive *archive, uint64_t number, json_t *known)
{
    return check_base((struct base_check){.archive = archive, .known = known}, number,
                      verify_shard);
}

int base_files_reread(
    struct archive *archive, uint64_t number, json_t *known, base_files_pace_fn pace, void *context)
{
    const struct base_check check = {
        .archive = archive, .known = known, .pace = pace, .context = context};
    return check_base(check, number, reread_shard);
}
