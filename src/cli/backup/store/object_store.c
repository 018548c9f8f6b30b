#include "cli/backup/store/object_store.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/text/utf8.h"
#include "cli/backup/store/directory.h"
#include "cli/backup/store/s3.h"
#include "cli/text/text_file.h"

#include <sodium.h>
#include <stdarg.h>
#include <strings.h>
#include <unistd.h>

/* Leaves room for the folders of object_store_at. */
#define LOCATION_SIZE_MAX (PATH_MAX - 2 * OBJECT_NAME_SIZE)

static void copy_printable(const char *text, char *out, size_t size)
{
    out[utf8_copy_printable(bytes_of_text(text), out, size - 1)] = '\0';
}

int object_store_fail(
    struct object_store *store, int err, const char *name, const char *format, ...)
{
    char text[OBJECT_ERROR_SIZE];
    const size_t used = (size_t)snprintf(text, sizeof text, "%.300s%s%.200s ", store->location,
                                         name[0] != '\0' ? "/" : "", name);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + used, sizeof text - used, format, arguments);
    va_end(arguments);
    copy_printable(text, store->error, sizeof store->error);
    store->was_full |= err == Q_ENOSPC;
    return err;
}

static bool is_valid_prefix(const char *text)
{
    return strlen(text) < OBJECT_NAME_SIZE && text[0] != '/' && text[0] != '.' &&
           strstr(text, "//") == NULL && strstr(text, "/.") == NULL;
}

static bool is_valid_name(const char *name)
{
    return is_valid_prefix(name) && object_base_name(name)[0] != '\0';
}

int object_store_check_name(struct object_store *store, const char *name)
{
    return is_valid_name(name) ? Q_OK
                               : object_store_fail(store, Q_EINVAL, name, "is not a valid name");
}

const char *object_base_name(const char *name)
{
    const char *slash = strrchr(name, '/');
    return slash != NULL ? slash + 1 : name;
}

void object_random_token(char out[OBJECT_TOKEN_SIZE])
{
    uint8_t bytes[OBJECT_TOKEN_SIZE / 2];
    Q_CHECK(sodium_init() >= 0);
    randombytes_buf(bytes, sizeof bytes);
    (void)sodium_bin2hex(out, OBJECT_TOKEN_SIZE, bytes, sizeof bytes);
}

static bool load_key(struct object_store *store, const char *path)
{
    /* If the user has passed the key itself instead of a file name, the error must not print it. */
    if (path[0] == '\0' ||
        (access(path, F_OK) != 0 && cipher_key_parse(bytes_of_text(path), &store->key))) {
        (void)snprintf(store->error, sizeof store->error,
                       "--encryption-key-file needs the name of a file that holds the key");
        return false;
    }
    struct buf text = {0};
    char problem[OBJECT_ERROR_SIZE / 2];
    (void)snprintf(problem, sizeof problem, "%s does not hold a key", path);
    const bool is_loaded =
        text_file_read(path, TEXT_FILE_SECRET_SIZE_MAX, &text, problem, sizeof problem) &&
        cipher_key_parse(buf_bytes(&text), &store->key);
    if (!is_loaded) {
        (void)snprintf(store->error, sizeof store->error,
                       "%s; a key file has 32 random bytes in hexadecimal or base64, as `openssl "
                       "rand -hex 32` prints them",
                       problem);
    }
    if (text.data != NULL) {
        sodium_memzero(text.data, text.capacity);
    }
    buf_deinit(&text);
    store->key_file = path;
    return is_loaded;
}

/* Returns NULL, or why the location is refused. The message never quotes a URL, which may hold a
 * password. */
static const char *set_location(struct object_store *store, const char *location)
{
    size_t size = strlen(location);
    while (size > 1 && location[size - 1] == '/') {
        size--;
    }
    if (size == 0 || size > LOCATION_SIZE_MAX) {
        return "this is not a valid directory name";
    }
    memcpy(store->location, location, size);
    if (strncasecmp(location, S3_SCHEME, strlen(S3_SCHEME)) == 0) {
        store->backend = &s3_backend;
        return NULL;
    }
    /* "s3:/bucket" is a typing error, which must not become a local directory. */
    if (strncasecmp(location, "s3:", 3) == 0 || strstr(location, "://") != NULL) {
        return "a backup is in a directory or at s3://BUCKET/PREFIX, not at another kind of URL; "
               "give an S3 server's URL with --s3-endpoint";
    }
    store->backend = &directory_backend;
    return NULL;
}

struct object_store *object_store_open(const char *location,
                                       const struct object_store_options *options,
                                       char *error,
                                       size_t error_size)
{
    static const struct object_store_options defaults = {0};
    options = options != NULL ? options : &defaults;
    struct object_store *store = heap_alloc(sizeof *store);
    const char *problem = set_location(store, location);
    if (problem == NULL && (options->key_file == NULL || load_key(store, options->key_file)) &&
        store->backend->open(store, options) == Q_OK) {
        return store;
    }
    copy_printable(problem != NULL ? problem : store->error, error, error_size);
    object_store_close(store);
    return NULL;
}

struct object_store *object_store_at(const struct object_store *store, const char *folder)
{
    struct object_store *copy = heap_alloc(sizeof *copy);
    *copy = *store;
    copy->was_full = false;
    copy->backend->clone(copy);
    while (folder[0] != '\0') {
        const size_t size = strcspn(folder, "/");
        const size_t used = strlen(copy->location);
        if (bytes_equal(bytes_of(folder, size), bytes_of_text(".."))) {
            copy->backend->move_to_parent(copy);
        } else if (size > 0) {
            /* A location that is truncated here is too long for every later call, so those fail. */
            (void)snprintf(copy->location + used, sizeof copy->location - used, "/%.*s", (int)size,
                           folder);
        }
        folder += size + (folder[size] == '/');
    }
    return copy;
}

void object_store_close(struct object_store *store)
{
    if (store == NULL) {
        return;
    }
    if (store->state != NULL) {
        store->backend->close(store);
    }
    sodium_memzero(&store->key, sizeof store->key);
    heap_free(store);
}

const char *object_store_error(const struct object_store *store)
{
    return store->error;
}

bool object_store_was_full(const struct object_store *store)
{
    return store->was_full;
}

const char *object_store_location(const struct object_store *store)
{
    return store->location;
}

bool object_store_is_directory(const struct object_store *store)
{
    return store->backend == &directory_backend;
}

bool object_store_is_missing(const struct object_store *store)
{
    return object_store_is_directory(store) && access(store->location, F_OK) != 0;
}

bool object_store_is_encrypted(const struct object_store *store)
{
    return store->key_file != NULL;
}

int object_store_lock(struct object_store *store)
{
    return store->backend->lock(store);
}

void object_store_renew_on_demand(struct object_store *store)
{
    if (store->backend == &s3_backend && object_store_creates_atomically(store)) {
        s3_lease_renew_on_demand(store);
    }
}

bool object_store_creates_atomically(const struct object_store *store)
{
    return store->backend != &s3_backend || !((const struct s3 *)store->state)->lacks_conditions;
}

int object_store_sweep(struct object_store *store)
{
    return store->backend->sweep(store);
}

int object_store_delete(struct object_store *store, const char *name)
{
    const int err = object_store_check_name(store, name);
    return err != Q_OK ? err : store->backend->remove(store, name);
}

static uint64_t plain_size(const struct object_store *store, uint64_t stored_size)
{
    return object_store_is_encrypted(store) ? cipher_plain_size(stored_size) : stored_size;
}

int object_store_stat(struct object_store *store, const char *name, uint64_t *out_size)
{
    int err = object_store_check_name(store, name);
    if (err != Q_OK) {
        return err;
    }
    void *handle = NULL;
    uint64_t size = 0;
    err = store->backend->open_reader(store, name, 0, 0, &handle, &size);
    store->backend->close_reader(handle);
    if (err == Q_OK && out_size != NULL) {
        *out_size = plain_size(store, size);
    }
    return err;
}

struct listing {
    const struct object_store *store;
    object_visit_fn visit;
    void *context;
};

static bool visit_stored(void *context, const struct object_entry *stored)
{
    const struct listing *listing = context;
    struct object_entry entry = *stored;
    entry.size = plain_size(listing->store, stored->size);
    const bool is_valid = entry.is_folder ? is_valid_prefix(entry.name) : is_valid_name(entry.name);
    return !is_valid || listing->visit(listing->context, &entry);
}

int object_store_list(struct object_store *store,
                      const struct object_query *query,
                      object_visit_fn visit,
                      void *context)
{
    char prefix[OBJECT_NAME_SIZE + 1];
    (void)snprintf(prefix, sizeof prefix, "%s", query->prefix != NULL ? query->prefix : "");
    if (!is_valid_prefix(prefix)) {
        return object_store_check_name(store, prefix);
    }
    const struct object_query own = {prefix, query->is_recursive};
    struct listing listing = {store, visit, context};
    return store->backend->list(store, &own, visit_stored, &listing);
}
