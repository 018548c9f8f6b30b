/* Downloads objects from S3, as a series of range requests. No request is open while the caller
 * works, and a range that is interrupted is continued by the next request. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/s3.h"

#include <inttypes.h>
#include <stdio.h>

/* The first range is small, because many readers want only the start of an object. */
#define RANGE_SIZE_FIRST ((uint64_t)1024 * 1024)
#define RANGE_SIZE       ((uint64_t)8 * 1024 * 1024)

struct download {
    struct object_store *store;
    const char *name;
    uint64_t offset; /* The start of the next range. */
    uint64_t end;
    uint64_t size; /* The size of the whole object. */
    char etag[S3_ETAG_SIZE];
    struct s3_response response; /* Its body holds the bytes that the caller has not read yet. */
};

/* Finds the object's size in a response. Returns false unless the response has bytes from `offset`
 * on, or is the whole object. */
static bool find_object_size(const struct s3_response *response,
                             uint64_t offset,
                             uint64_t *out_size)
{
    const size_t received = buf_size(&response->body);
    if (response->status == 200) {
        *out_size = received;
        return offset == 0 && response->etag[0] != '\0';
    }
    char start[32];
    (void)snprintf(start, sizeof start, "bytes %" PRIu64 "-", offset);
    const char *slash = strchr(response->content_range, '/');
    int64_t size = 0;
    if (!object_has_prefix(response->content_range, start) || slash == NULL ||
        !bytes_to_int64(bytes_of_text(slash + 1), &size) || size < 0) {
        return false;
    }
    *out_size = (uint64_t)size;
    return received > 0 && offset + received <= *out_size;
}

/* Fetches at least one byte. Returns Q_ETOOBIG if the object ends before that byte. */
static int fetch(struct download *download, uint64_t size_max, uint64_t *out_object_size)
{
    const uint64_t offset = download->offset;
    const uint64_t size = download->end > offset ? min_u64(download->end - offset, size_max) : 1;
    char range[64];
    (void)snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, offset, offset + size - 1);
    const struct s3_request request = {
        .method = "GET", .name = download->name, .headers = {{"range", range}}, .action = "read"};
    const int err = s3_call(download->store, &request, &download->response);
    if (err != Q_OK) {
        buf_clear(&download->response.body);
        return download->response.status == 416 ? Q_ETOOBIG : err;
    }
    if (!find_object_size(&download->response, offset, out_object_size)) {
        return object_store_fail(
            download->store, Q_EIO, download->name,
            "cannot be read: the server did not send the range %s; check --s3-endpoint", range);
    }
    download->offset += buf_size(&download->response.body);
    return Q_OK;
}

/* Finds the object's size after a range request beyond its end. Often the object is just empty. */
static int fetch_size_only(struct download *download)
{
    const uint64_t offset = download->offset;
    download->offset = 0;
    const int err = offset > 0 ? fetch(download, 1, &download->size) : Q_OK;
    download->offset = offset;
    buf_clear(&download->response.body);
    return err == Q_ETOOBIG ? Q_OK : err;
}

int s3_open_reader(struct object_store *store,
                   const char *name,
                   uint64_t offset,
                   uint64_t end,
                   void **out_handle,
                   uint64_t *out_size)
{
    struct download *download = heap_alloc(sizeof *download);
    *download = (struct download){.store = store, .name = name, .offset = offset, .end = end};
    *out_handle = download;
    int err = fetch(download, RANGE_SIZE_FIRST, &download->size);
    if (err == Q_ETOOBIG) {
        err = fetch_size_only(download);
    }
    memcpy(download->etag, download->response.etag, sizeof download->etag);
    *out_size = download->size;
    return err;
}

static int fetch_next(struct download *download)
{
    uint64_t size = 0;
    const int err = fetch(download, RANGE_SIZE, &size);
    if (err == Q_ETOOBIG ||
        (err == Q_OK &&
         (size != download->size || strcmp(download->etag, download->response.etag) != 0))) {
        return object_store_fail(download->store, Q_ECORRUPT, download->name,
                                 "was replaced while it was read");
    }
    return err;
}

int s3_read(void *handle, uint8_t *data, size_t size)
{
    struct download *download = handle;
    struct buf *body = &download->response.body;
    int err = Q_OK;
    for (size_t done = 0; done < size && err == Q_OK;) {
        const size_t part = min_u64(size - done, buf_size(body));
        memcpy(data + done, buf_bytes(body).data, part);
        buf_trim(body, part);
        done += part;
        err = done < size ? fetch_next(download) : Q_OK;
    }
    return err;
}

void s3_close_reader(void *handle)
{
    struct download *download = handle;
    s3_response_deinit(&download->response);
    heap_free(download);
}
