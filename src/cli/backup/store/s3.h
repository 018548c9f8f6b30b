/* The object store backend for an S3 bucket (docs/internals/backup-storage.md). This header
 * declares what the s3_*.c files share. */
#ifndef Q_CLI_BACKUP_STORE_S3_H
#define Q_CLI_BACKUP_STORE_S3_H

#include "cli/backup/store/backend.h"
#include "cli/backup/store/s3_identity.h"

#define S3_KEY_SIZE       (PATH_MAX + OBJECT_NAME_SIZE)
#define S3_PART_COUNT_MAX 10000
#define S3_WITHHELD       "(withheld, because it quotes a secret)"

/* The state of a store. */
struct s3 {
    struct s3_connection connection;
    bool lacks_conditions;  /* The server ignores conditional writes, or refuses them. */
    struct s3_lease *lease; /* Counted reference; NULL = none. */
    bool owns_lease;
    struct s3_identity *identity; /* Counted reference; NULL without web identity. */
};

extern const struct object_backend s3_backend;

/* Writes the S3 key of `name`: the store's prefix, followed by `name`. */
void s3_key(const struct object_store *store, const char *name, char out[S3_KEY_SIZE]);

/* s3_call.c: sends a request until it succeeds, fails permanently or runs out of time. The results
 * are those of object_store.h; a failed condition is Q_EEXIST. A range read that is interrupted
 * after its first byte counts as a success. */
int s3_call(struct object_store *store,
            const struct s3_request *request,
            struct s3_response *response);

/* s3_writer.c */
int s3_open_writer(struct object_store *store,
                   const char *name,
                   enum object_mode mode,
                   void **out_handle);
int s3_append(void *handle, struct bytes bytes);
int s3_commit(void *handle);
void s3_close_writer(void *handle);
/* Returns the size of the next part of an upload that has sent `part_count` parts. */
size_t s3_part_size(const struct s3_config *config, size_t part_count);
/* Best effort; preserves the store's error. */
void s3_abort_upload(struct object_store *store, const char *name, const char *upload_id);

/* s3_reader.c */
int s3_open_reader(struct object_store *store,
                   const char *name,
                   uint64_t offset,
                   uint64_t end,
                   void **out_handle,
                   uint64_t *out_size);
int s3_read(void *handle, uint8_t *data, size_t size);
void s3_close_reader(void *handle);

/* s3_list.c */
int s3_list(struct object_store *store,
            const struct object_query *query,
            object_visit_fn visit,
            void *context);
int s3_sweep(struct object_store *store);

/* s3_lease.c. All functions but s3_lease_acquire do nothing for a store without a lease. */
int s3_lease_acquire(struct object_store *store);
/* Q_OK if the lease is still held; renews it first if it is about to expire. */
int s3_lease_check(struct object_store *store);
void s3_lease_renew_on_demand(struct object_store *store);
void s3_lease_share(struct s3 *s3, const struct s3 *original);
/* Drops the reference, and releases the lease if this store took it. */
void s3_lease_drop(struct s3 *s3);

/* Google's storage sends this code with the status 400. */
static inline bool s3_response_is_unimplemented(const struct s3_response *response)
{
    return response->status == 501 || s3_response_has_code(response, "NotImplemented");
}

#endif
