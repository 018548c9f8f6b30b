/* Fuzz: the data files of a backup. The input is a shard file and its deltas, each after its size
 * in one byte; the first is also read as a file of rows. Their checksums are right, so the parsers
 * see all of them. Skipping through the chain must agree with reading it. */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "cli/backup/format/shard_reader.h"

#include <stdlib.h>
#include <unistd.h>

#define FILES_MAX 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct folder {
    char path[32];
    char files[FILES_MAX + 1][32 + DATA_FILE_NAME_SIZE];
    size_t count;
};

/* Without the store, which would sync it. */
static struct data_file put(struct folder *folder, struct data_file file, struct bytes contents)
{
    char name[DATA_FILE_NAME_SIZE];
    char path[sizeof folder->files[0]];
    data_file_name(&file, name);
    (void)snprintf(path, sizeof path, "%s/%s", folder->path, name);
    memcpy(folder->files[folder->count++], path, sizeof path);
    FILE *out = fopen(path, "we");
    Q_CHECK(out != NULL && fwrite(contents.data, 1, contents.size, out) == contents.size);
    Q_CHECK(fclose(out) == 0);
    file.size = contents.size;
    file.checksum = hash_bytes_seeded(contents, 0);
    return file;
}

static void read_from(const struct object_store *store,
                      const struct shard_chain *chain,
                      size_t offset,
                      struct buf *out)
{
    struct shard_reader stream;
    struct bytes bytes;
    if (shard_stream_open(&stream, store, chain) == Q_OK &&
        shard_stream_skip(&stream, offset) == Q_OK) {
        while (shard_stream_read(&stream, 7, &bytes) == Q_OK && bytes.size > 0) {
            buf_append(out, bytes);
        }
    }
    shard_stream_close(&stream);
}

static void verify(const struct object_store *store, const struct shard_chain *chain)
{
    char error[OBJECT_ERROR_SIZE] = "";
    uint64_t unused = 0;
    json_t *manifest = json_pack("{s{}}", "root");
    manifest_set_chain(json_object_get(manifest, "root"), chain);
    const int err = manifest_verify(store, manifest, &unused, &unused, error, sizeof error);
    Q_CHECK((err == Q_OK) == (error[0] == '\0'));
    json_decref(manifest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct folder folder = {.path = "/tmp/quorate-fuzz-XXXXXX"};
    char error[OBJECT_ERROR_SIZE];
    Q_CHECK(mkdtemp(folder.path) != NULL);
    struct object_store *store = object_store_open(folder.path, NULL, error, sizeof error);
    struct reader r = reader_of(bytes_of(data, size));
    struct shard_chain chain = {0};
    struct shard_chain rows = {.count = 1};
    do {
        const struct bytes contents = read_bytes(&r, read_u8(&r));
        if (chain.count == 0) {
            rows.files[0] = put(&folder, (struct data_file){.has_rows = true}, contents);
        }
        chain.files[chain.count] =
            put(&folder, (struct data_file){.layer = (unsigned)chain.count}, contents);
    } while (++chain.count < FILES_MAX && reader_left(&r) > 0);
    verify(store, &chain);
    verify(store, &rows);

    struct buf all = {0};
    struct buf rest = {0};
    read_from(store, &chain, 0, &all);
    read_from(store, &chain, buf_size(&all) / 2, &rest);
    Q_CHECK(buf_size(&all) <= size);
    buf_trim(&all, buf_size(&all) / 2);
    Q_CHECK(bytes_equal(buf_bytes(&all), buf_bytes(&rest)));
    buf_deinit(&all);
    buf_deinit(&rest);
    object_store_close(store);
    for (size_t i = 0; i < folder.count; i++) {
        Q_CHECK(unlink(folder.files[i]) == 0);
    }
    Q_CHECK(rmdir(folder.path) == 0);
    return 0;
}
