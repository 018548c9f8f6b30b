/* Stores the files of backups as named objects in a directory or below s3://BUCKET/PREFIX,
 * optionally encrypted (docs/internals/backup-storage.md).
 *
 * A name is a relative path such as "log/20261230/0007.segment". No component is empty or begins
 * with a dot. Folders exist only through the objects in them. An object appears whole and durable,
 * or not at all. Sizes and offsets are those of the plaintext.
 *
 * Encryption binds an object to the last component of its name, so that folders can be moved and
 * opened by themselves. Objects that share that component must be told apart by their contents, for
 * example by a checksum in a manifest.
 *
 * Calls block, and retry transient failures. Every `int` result is Q_OK or one of these, and
 * object_store_error then names the object and the cause:
 *
 *   Q_ENOTFOUND     no such object
 *   Q_EEXIST        OBJECT_CREATE found the name taken
 *   Q_ECORRUPT      truncated, altered, or replaced while it was read
 *   Q_EINVAL        bad name, wrong or missing key, refused credentials, no such bucket
 *   Q_ELOCKED       another process holds the lock, or it was lost
 *   Q_EUNAVAILABLE  the retries are used up; a write may still have taken effect
 *   Q_ETOOBIG, Q_ENOSPC, Q_EIO
 *
 * A store, with its readers and writers, is for one thread at a time. Close those before the store.
 * On S3, a reader holds up to 8 MiB. So does a writer, and up to 64 MiB for objects above 8 GB.
 */
#ifndef Q_CLI_BACKUP_STORE_OBJECT_STORE_H
#define Q_CLI_BACKUP_STORE_OBJECT_STORE_H

#include "base/os/buf.h"

#define OBJECT_NAME_SIZE  512 /* Includes the terminating NUL. */
#define OBJECT_ERROR_SIZE 1024
#define OBJECT_TO_END     UINT64_MAX

struct object_store;
struct object_reader;
struct object_writer;

/* Zero means the default. The strings must outlive every store that is opened with them. */
struct object_store_options {
    const char *key_file; /* NULL = no encryption. */
    const char *s3_endpoint;
    const char *s3_region;
    const char *s3_addressing; /* "auto", "path" or "virtual". */
    const char *s3_ca_file;
    const char *s3_credentials_file;
    const char *s3_profile;
    uint64_t s3_part_size;  /* The size of every part of an upload. By default, parts grow. */
    uint64_t s3_timeout_ms; /* How long a request is retried without progress. */
};

/* Reads the key and the credentials, but neither creates nor contacts anything: a location that
 * does not exist is an empty store. `options` may be NULL. Returns NULL on failure, with a message
 * in `error`. */
struct object_store *object_store_open(const char *location,
                                       const struct object_store_options *options,
                                       char *error,
                                       size_t error_size);
/* Returns another store with the same key and settings, for a folder of this one: "" is the same
 * folder and ".." its parent. The new store may be used in another thread, and the two may be
 * closed in any order. Cannot fail. */
struct object_store *object_store_at(const struct object_store *store, const char *folder);
/* Releases the lock, if this store took it. Accepts NULL. */
void object_store_close(struct object_store *store);

/* Returns the last error of the store or of one of its readers and writers. Valid until the next
 * error. */
const char *object_store_error(const struct object_store *store);
/* Whether any call has failed with Q_ENOSPC. */
bool object_store_was_full(const struct object_store *store);
/* The path or URL, without a slash at its end. */
const char *object_store_location(const struct object_store *store);
bool object_store_is_directory(const struct object_store *store);
/* Whether the location is a directory that does not exist or cannot be reached; errno then says
 * why. Such a store lists as empty. On S3 a prefix is never missing, and a missing bucket fails. */
bool object_store_is_missing(const struct object_store *store);
bool object_store_is_encrypted(const struct object_store *store);

/* Keeps other writers out until the store is closed or the process dies. A directory is created,
 * but not its parents, and gets an flock. S3 gets a lease that a thread renews; this call waits up
 * to 30 s for the lease of a dead process on another machine to expire. Once a lease is lost, or
 * the directory is moved or deleted, commits and deletions fail with Q_ELOCKED, also in stores that
 * object_store_at has made from the locked one. */
int object_store_lock(struct object_store *store);
/* From now on the lease on S3 is rewritten only when another process asks for it, instead of every
 * 10 s. Release 0.4.0 would take such a lease for expired and write to the store, so the store's
 * contents must be in a format that 0.4.0 refuses. Does nothing for a directory, or for a server
 * that lacks conditional writes. */
void object_store_renew_on_demand(struct object_store *store);
/* False if object_store_lock has found that the server ignores or refuses conditional writes. Then
 * only the lease keeps two writers apart. */
bool object_store_creates_atomically(const struct object_store *store);
/* Discards what killed writers have left, at any depth: temporary files and unfinished uploads.
 * Call it under the lock, before writing. */
int object_store_sweep(struct object_store *store);

/* ---- writing ---- */

enum object_mode { OBJECT_CREATE, OBJECT_REPLACE };

int object_writer_open(struct object_store *store,
                       const char *name,
                       enum object_mode mode,
                       struct object_writer **out_writer);
/* After a failure, the writer can only be closed. */
int object_writer_append(struct object_writer *writer, struct bytes bytes);
int object_writer_commit(struct object_writer *writer);
/* Discards the object unless it was committed, and preserves the store's error. Accepts NULL. */
void object_writer_close(struct object_writer *writer);

int object_store_put(struct object_store *store,
                     const char *name,
                     enum object_mode mode,
                     struct bytes contents);
/* Creates `name` with the contents of an object of `source`. Any error message is set in `store`.
 * Where possible, this makes a hard link or a copy inside the S3 server, without verifying the
 * contents; with encryption, that needs the same last component in both names. Otherwise it reads
 * and writes the bytes. */
int object_store_copy(struct object_store *store,
                      const char *name,
                      struct object_store *source,
                      const char *source_name);
/* Also returns Q_OK if there is no such object. */
int object_store_delete(struct object_store *store, const char *name);

/* ---- reading ---- */

/* Opens `size` bytes from `offset`, or fewer if the object ends before. On S3 each open is a
 * request, and with encryption it reads up to 256 KiB before `offset`, so callers should merge
 * adjacent ranges. */
int object_reader_open(struct object_store *store,
                       const char *name,
                       uint64_t offset,
                       uint64_t size,
                       struct object_reader **out_reader);
/* Returns the size of the whole object. */
uint64_t object_reader_size(const struct object_reader *reader);
/* *out_size is less than `size` only at the end. With encryption, only authenticated bytes are
 * returned. After a failure, the reader can only be closed. */
int object_reader_read(struct object_reader *reader, void *data, size_t size, size_t *out_size);
/* Accepts NULL. */
void object_reader_close(struct object_reader *reader);

/* Appends the whole object to `out_contents`. Returns Q_ETOOBIG if it has more than `size_max`
 * bytes. */
int object_store_get(struct object_store *store,
                     const char *name,
                     size_t size_max,
                     struct buf *out_contents);
/* Returns Q_OK if the object exists. Its contents and key are not checked. `out_size` may be
 * NULL. */
int object_store_stat(struct object_store *store, const char *name, uint64_t *out_size);

/* ---- listing ---- */

struct object_query {
    const char *prefix; /* A name prefix, such as "log/" or "log/2026"; NULL = all. */
    bool is_recursive;  /* If false, each folder after the prefix is one entry. */
};

struct object_entry {
    const char *name; /* The full name. A folder's name ends with a slash. */
    uint64_t size;
    bool is_folder;
};

/* Returning false ends the listing, with Q_OK. The visitor may use the store, and delete entries
 * that it has seen. */
typedef bool (*object_visit_fn)(void *context, const struct object_entry *entry);

/* Visits the entries in the order of strcmp, holding one page of them at a time. Invalid names and
 * symbolic links to directories are left out. */
int object_store_list(struct object_store *store,
                      const struct object_query *query,
                      object_visit_fn visit,
                      void *context);

#endif
