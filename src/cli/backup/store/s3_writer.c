/* Uploads objects to S3, with one PUT or, for an object larger than one part, a multipart upload.
 * The current part stays in memory, so that it can be sent again. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/s3.h"

#include <stdio.h>

#define PART_SIZE_FIRST    ((size_t)8 * 1024 * 1024)
#define PARTS_PER_DOUBLING 1000
#define DOUBLINGS_MAX      3

struct upload {
    struct object_store *store;
    const char *name;
    enum object_mode mode;
    char token[OBJECT_TOKEN_SIZE];
    char id[2048]; /* The multipart upload's id; empty if none is open. */
    struct buf part;
    size_t part_count;     /* The number of parts sent. */
    struct buf completion; /* The XML that lists the parts sent. */
    struct s3_response response;
};

/* The size of the object is not known in advance, so by default the parts grow with it. */
size_t s3_part_size(const struct s3_config *config, size_t part_count)
{
    if (config->part_size > 0) {
        return config->part_size;
    }
    return PART_SIZE_FIRST << min_u64(part_count / PARTS_PER_DOUBLING, DOUBLINGS_MAX);
}

int s3_open_writer(struct object_store *store,
                   const char *name,
                   enum object_mode mode,
                   void **out_handle)
{
    struct upload *upload = heap_alloc(sizeof *upload);
    *upload = (struct upload){.store = store, .name = name, .mode = mode};
    object_random_token(upload->token);
    *out_handle = upload;
    return Q_OK;
}

static int begin_multipart(struct upload *upload)
{
    const struct s3_request request = {.method = "POST",
                                       .name = upload->name,
                                       .query = {{"uploads", ""}},
                                       .headers = {{S3_WRITE_HEADER, upload->token}},
                                       .action = "written",
                                       .root = "InitiateMultipartUploadResult"};
    const int err = s3_call(upload->store, &request, &upload->response);
    if (err != Q_OK) {
        return err;
    }
    const char *id = s3_xml_text(upload->response.xml, "UploadId");
    if (id[0] == '\0' || strlen(id) >= sizeof upload->id) {
        return object_store_fail(upload->store, Q_EIO, upload->name,
                                 "cannot be written: the server gave no valid upload id");
    }
    memcpy(upload->id, id, strlen(id) + 1);
    buf_append_text(&upload->completion,
                    "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    return Q_OK;
}

static int send_part(struct upload *upload)
{
    if (upload->part_count == S3_PART_COUNT_MAX) {
        return object_store_fail(
            upload->store, Q_ETOOBIG, upload->name,
            "is too large for the %d parts that S3 allows; raise --s3-part-size",
            S3_PART_COUNT_MAX);
    }
    int err = upload->part_count == 0 ? begin_multipart(upload) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    char number[24];
    (void)snprintf(number, sizeof number, "%zu", ++upload->part_count);
    const struct s3_request request = {.method = "PUT",
                                       .name = upload->name,
                                       .query = {{"partNumber", number}, {"uploadId", upload->id}},
                                       .body = buf_bytes(&upload->part),
                                       .action = "written"};
    err = s3_call(upload->store, &request, &upload->response);
    buf_clear(&upload->part);
    buf_append_format(&upload->completion, "<Part><PartNumber>%s</PartNumber><ETag>", number);
    s3_xml_append_escaped(&upload->completion, upload->response.etag);
    buf_append_text(&upload->completion, "</ETag></Part>");
    return err;
}

int s3_append(void *handle, struct bytes bytes)
{
    struct upload *upload = handle;
    const struct s3 *s3 = upload->store->state;
    int err = Q_OK;
    for (size_t at = 0; at < bytes.size && err == Q_OK;) {
        const size_t part_size = s3_part_size(&s3->connection.config, upload->part_count);
        const size_t size = min_u64(bytes.size - at, part_size - buf_size(&upload->part));
        buf_append(&upload->part, bytes_of(bytes.data + at, size));
        at += size;
        err = at < bytes.size ? send_part(upload) : Q_OK;
    }
    return err;
}

/* Checks by the write token whether this upload has created the object. If the answer to a commit
 * is lost, the retry finds the name taken or the upload gone. */
static int recognise_own_object(struct upload *upload, int commit_err)
{
    const struct s3_request request = {.method = "HEAD", .name = upload->name, .action = "written"};
    const int err = s3_call(upload->store, &request, &upload->response);
    if (err == Q_OK && strcmp(upload->response.write_token, upload->token) == 0) {
        return Q_OK;
    }
    if (err != Q_OK && err != Q_ENOTFOUND) {
        return err;
    }
    const char *cause =
        commit_err == Q_EEXIST ? "exists already"
        : commit_err == Q_EUNAVAILABLE
            ? "cannot be written: its upload conflicted with another request, and must begin again"
            : "cannot be written: its upload was aborted";
    return object_store_fail(upload->store, commit_err, upload->name, "%s", cause);
}

int s3_commit(void *handle)
{
    struct upload *upload = handle;
    struct s3_request request = {
        .name = upload->name,
        .condition = {"if-none-match", upload->mode == OBJECT_CREATE ? "*" : NULL},
        .action = "written",
        .needs_lease = true};
    if (upload->part_count == 0) {
        request.method = "PUT";
        request.headers[0] = (struct s3_pair){S3_WRITE_HEADER, upload->token};
        request.body = buf_bytes(&upload->part);
    } else {
        const int err = send_part(upload);
        if (err != Q_OK) {
            return err;
        }
        buf_append_text(&upload->completion, "</CompleteMultipartUpload>");
        request.method = "POST";
        request.query[0] = (struct s3_pair){"uploadId", upload->id};
        request.body = buf_bytes(&upload->completion);
        request.root = "CompleteMultipartUploadResult";
        request.ends_at_conflict = true;
    }
    int err = s3_call(upload->store, &request, &upload->response);
    /* S3 then wants a new upload. The parts are not kept, so the caller has to write them again. */
    const bool has_conflict = request.ends_at_conflict &&
                              s3_response_has_code(&upload->response, "ConditionalRequestConflict");
    if (err == Q_EEXIST || has_conflict ||
        s3_response_has_code(&upload->response, "NoSuchUpload")) {
        err = recognise_own_object(upload, err);
    }
    if (err == Q_OK) {
        upload->id[0] = '\0';
    }
    return err;
}

void s3_abort_upload(struct object_store *store, const char *name, const char *upload_id)
{
    if (name[0] == '\0' || upload_id[0] == '\0') { /* The request would delete something else. */
        return;
    }
    char error[OBJECT_ERROR_SIZE];
    memcpy(error, store->error, sizeof error);
    const struct s3_request request = {.method = "DELETE",
                                       .name = name,
                                       .query = {{"uploadId", upload_id}},
                                       .action = "aborted",
                                       .gives_up_early = true};
    struct s3_response response = {0};
    (void)s3_call(store, &request, &response); /* On failure, the next sweep retries. */
    s3_response_deinit(&response);
    memcpy(store->error, error, sizeof error);
}

void s3_close_writer(void *handle)
{
    struct upload *upload = handle;
    s3_abort_upload(upload->store, upload->name, upload->id);
    s3_response_deinit(&upload->response);
    buf_deinit(&upload->part);
    buf_deinit(&upload->completion);
    heap_free(upload);
}
