/* The interface between an object store (object_store.h) and its backends, a directory or S3.
 * Private to this folder.
 *
 * Backends see only stored bytes and valid names. Encryption is done above them.
 */
#ifndef Q_CLI_BACKUP_STORE_BACKEND_H
#define Q_CLI_BACKUP_STORE_BACKEND_H

#include "base/min_max.h"
#include "cli/backup/store/cipher.h"
#include "cli/backup/store/object_store.h"

#include <limits.h>

struct object_store {
    const struct object_backend *backend;
    void *state; /* Owned by the backend. */
    char location[PATH_MAX];
    const char *key_file; /* NULL = no encryption. */
    struct cipher_key key;
    char error[OBJECT_ERROR_SIZE];
    bool was_full;
};

/* The contracts are those of object_store.h. An open function sets its handle even if it fails, and
 * the caller closes that. Names outlive the handles. */
struct object_backend {
    int (*open)(struct object_store *store, const struct object_store_options *options);
    /* Gives a shallow copy of a store its own backend state. */
    void (*clone)(struct object_store *store);
    void (*move_to_parent)(struct object_store *store);
    void (*close)(struct object_store *store);
    int (*lock)(struct object_store *store);
    int (*sweep)(struct object_store *store);

    int (*open_writer)(struct object_store *store,
                       const char *name,
                       enum object_mode mode,
                       void **out_handle);
    int (*append)(void *handle, struct bytes bytes);
    int (*commit)(void *handle);
    void (*close_writer)(void *handle);
    /* Copies an object without transferring its bytes. If this returns false, the caller reads and
     * writes them instead, and so finds any error. `source` has the same backend. */
    bool (*copy)(struct object_store *store,
                 const char *name,
                 struct object_store *source,
                 const char *source_name);
    int (*remove)(struct object_store *store, const char *name);

    /* Nothing from `end` on will be read. *out_size is the size of the whole object. */
    int (*open_reader)(struct object_store *store,
                       const char *name,
                       uint64_t offset,
                       uint64_t end,
                       void **out_handle,
                       uint64_t *out_size);
    /* Reads exactly `size` bytes, which lie within the object. */
    int (*read)(void *handle, uint8_t *data, size_t size);
    void (*close_reader)(void *handle);
    /* The query's prefix is not NULL. */
    int (*list)(struct object_store *store,
                const struct object_query *query,
                object_visit_fn visit,
                void *context);
};

/* Sets the error to "LOCATION/NAME TEXT", in printable characters, and returns `err`. An empty name
 * means the store itself. */
int object_store_fail(struct object_store *store,
                      int err,
                      const char *name,
                      const char *format,
                      ...) __attribute__((format(printf, 4, 5)));
/* Returns Q_OK for a valid name, or Q_EINVAL with the store's error set. */
int object_store_check_name(struct object_store *store, const char *name);
/* Returns the last component of a name. */
const char *object_base_name(const char *name);

#define OBJECT_TOKEN_SIZE 33
/* Writes 32 random hexadecimal digits. */
void object_random_token(char out[OBJECT_TOKEN_SIZE]);

static inline bool object_has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

#endif
