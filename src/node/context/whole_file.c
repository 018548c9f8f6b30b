#include "node/context/whole_file.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/mark.h"

#define MAGIC_SIZE 8
#define HEAD_SIZE  14 /* Magic, version, size of the body. */
#define TAIL_SIZE  8

/* Validates `contents`, and appends the body to `out`. Returns Q_OK, Q_ECORRUPT or Q_ESTALE. */
static int take_apart(const struct whole_file *kind, struct bytes contents, struct buf *out)
{
    if (contents.size < HEAD_SIZE + TAIL_SIZE) {
        return Q_ECORRUPT;
    }
    const struct bytes covered = bytes_of(contents.data, contents.size - TAIL_SIZE);
    struct reader tail = reader_of(bytes_of(contents.data + covered.size, TAIL_SIZE));
    struct reader r = reader_of(covered);
    const struct bytes start = read_bytes(&r, MAGIC_SIZE);
    const uint16_t version = read_u16(&r);
    const struct bytes body = read_sized(&r);
    const bool is_whole = bytes_equal(start, bytes_of(kind->magic, MAGIC_SIZE)) && version > 0 &&
                          version <= kind->version && reader_is_done(&r) &&
                          read_u64(&tail) == hash_bytes(covered);
    if (!is_whole || version < kind->version) {
        return is_whole ? Q_ESTALE : Q_ECORRUPT;
    }
    buf_append(out, body);
    return Q_OK;
}

int whole_file_load(const struct whole_file *kind, struct files *files, struct buf *body)
{
    struct buf contents = {0};
    int result =
        whole_file_read(files, kind->path, HEAD_SIZE + kind->body_max + TAIL_SIZE, &contents);
    if (result == Q_OK) {
        result = take_apart(kind, buf_bytes(&contents), body);
    }
    buf_deinit(&contents);
    return result;
}

int whole_file_read(struct files *files, const char *path, uint64_t size_max, struct buf *out)
{
    struct file *file = NULL;
    uint64_t size = 0;
    size_t got = 0;
    int result = files->open(files->context, path, false, &file);
    if (result != Q_OK) {
        return result;
    }
    result = files->size(files->context, file, &size);
    if (result == Q_OK && size > size_max) {
        result = Q_ECORRUPT;
    }
    if (result == Q_OK) {
        uint8_t *room = buf_reserve(out, (size_t)size + 1); /* Not NULL, even for an empty file. */
        result = files->read(files->context, file, 0, room, (size_t)size, &got);
        buf_added(out, got);
    }
    files->close(files->context, file);
    /* A short read must not be mistaken for a damaged file. */
    return result == Q_OK && got != size ? Q_EIO : result;
}

int whole_file_write(struct files *files, const char *path, struct bytes contents)
{
    struct file *file = NULL;
    /* An earlier try that crashed may have left the file behind. */
    int result = files->remove(files->context, path);
    Q_MARK_IF(IDENTITY_LEFTOVER, result == Q_OK);
    if (result != Q_OK && result != Q_ENOTFOUND) {
        return result;
    }
    result = files->open(files->context, path, true, &file);
    if (result != Q_OK) {
        return result;
    }
    result = files->write(files->context, file, 0, contents);
    if (result == Q_OK) {
        result = files->sync(files->context, file);
    }
    files->close(files->context, file);
    return result;
}

int whole_file_replace(struct files *files,
                       const char *path,
                       const char *path_new,
                       struct bytes contents)
{
    int result = whole_file_write(files, path_new, contents);
    if (result == Q_OK) {
        result = files->rename(files->context, path_new, path);
    }
    return result == Q_OK ? files->sync_directory(files->context, "") : result;
}

int whole_file_store(const struct whole_file *kind, struct files *files, struct bytes body)
{
    Q_CHECK(body.size <= kind->body_max);
    struct buf contents = {0};
    const size_t size = HEAD_SIZE + body.size + TAIL_SIZE;
    uint8_t *room = buf_reserve(&contents, size);
    struct writer w = writer_of(room, size);
    write_bytes(&w, bytes_of(kind->magic, MAGIC_SIZE));
    write_u16(&w, kind->version);
    write_sized(&w, body);
    write_u64(&w, hash_bytes(bytes_of(room, writer_size(&w))));
    Q_CHECK(!w.failed && writer_size(&w) == size);
    buf_added(&contents, size);
    const int result = whole_file_replace(files, kind->path, kind->path_new, buf_bytes(&contents));
    buf_deinit(&contents);
    return result;
}

int whole_file_remove(struct files *files, const char *path)
{
    const int err = files->remove(files->context, path);
    return err == Q_OK || err == Q_ENOTFOUND ? files->sync_directory(files->context, "") : err;
}
