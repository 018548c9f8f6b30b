#include "cli/backup/store/s3.h"

#include "base/err.h"
#include "base/os/heap.h"

#include <stdio.h>

/* Returns the slash after the bucket name in the location, or NULL. */
static const char *find_prefix(const struct object_store *store)
{
    return strchr(store->location + strlen(S3_SCHEME), '/');
}

void s3_key(const struct object_store *store, const char *name, char out[S3_KEY_SIZE])
{
    const char *slash = find_prefix(store);
    (void)snprintf(out, S3_KEY_SIZE, "%s%s%s", slash != NULL ? slash + 1 : "",
                   slash != NULL ? "/" : "", name);
}

static int open_store(struct object_store *store, const struct object_store_options *options)
{
    struct s3 *s3 = heap_alloc(sizeof *s3);
    store->state = s3;
    if (!s3_config_load(&s3->connection.config, store->location, options, store->error)) {
        return Q_EINVAL;
    }
    if (s3_config_has_web_identity(&s3->connection.config)) {
        s3->identity = s3_identity_new();
    }
    return Q_OK;
}

static void clone_store(struct object_store *store)
{
    const struct s3 *original = store->state;
    struct s3 *s3 = heap_alloc(sizeof *s3);
    s3->connection.config = original->connection.config;
    s3->lacks_conditions = original->lacks_conditions;
    s3->identity = s3_identity_share(original->identity);
    s3_lease_share(s3, original);
    store->state = s3;
}

static void move_to_parent(struct object_store *store)
{
    if (find_prefix(store) != NULL) {
        *strrchr(store->location, '/') = '\0';
    }
}

static void close_store(struct object_store *store)
{
    struct s3 *s3 = store->state;
    s3_lease_drop(s3);
    s3_identity_drop(s3->identity);
    s3_connection_deinit(&s3->connection);
    heap_free(s3);
}

/* Tries a server-side copy. Checks first that the target does not exist, because many servers
 * accept no condition on CopyObject. The copy fails for objects above 5 GB. */
static bool copy_object(struct object_store *store,
                        const char *name,
                        struct object_store *source,
                        const char *source_name)
{
    const struct s3 *to = store->state;
    const struct s3 *from = source->state;
    if (strcmp(to->connection.config.bucket_url, from->connection.config.bucket_url) != 0 ||
        object_store_stat(store, name, NULL) != Q_ENOTFOUND) {
        return false;
    }
    char key[S3_KEY_SIZE];
    s3_key(source, source_name, key);
    struct buf path = {0};
    buf_append_format(&path, "/%s/", from->connection.config.bucket);
    s3_url_encode(&path, key, true);
    buf_append_uint(&path, 0, 1);
    const struct s3_request request = {
        .method = "PUT",
        .name = name,
        .headers = {{"x-amz-copy-source", (const char *)buf_bytes(&path).data}},
        .action = "written",
        .root = "CopyObjectResult",
        .needs_lease = true};
    struct s3_response response = {0};
    const int err = s3_call(store, &request, &response);
    s3_response_deinit(&response);
    buf_deinit(&path);
    return err == Q_OK;
}

static int remove_object(struct object_store *store, const char *name)
{
    const struct s3_request request = {
        .method = "DELETE", .name = name, .action = "deleted", .needs_lease = true};
    struct s3_response response = {0};
    const int err = s3_call(store, &request, &response);
    s3_response_deinit(&response);
    return err == Q_ENOTFOUND ? Q_OK : err;
}

const struct object_backend s3_backend = {
    .open = open_store,
    .clone = clone_store,
    .move_to_parent = move_to_parent,
    .close = close_store,
    .lock = s3_lease_acquire,
    .sweep = s3_sweep,
    .open_writer = s3_open_writer,
    .append = s3_append,
    .commit = s3_commit,
    .close_writer = s3_close_writer,
    .copy = copy_object,
    .remove = remove_object,
    .open_reader = s3_open_reader,
    .read = s3_read,
    .close_reader = s3_close_reader,
    .list = s3_list,
};
