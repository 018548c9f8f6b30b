/* An earlier backup, from which the next one takes what has not changed. */
#ifndef Q_CLI_BACKUP_PREVIOUS_H
#define Q_CLI_BACKUP_PREVIOUS_H

#include "cli/backup/format/shard_reader.h"

/* Where a hash slot lies in it. */
struct old_slot {
    struct shard_slot sums; /* No keys = there is none. */
    const json_t *data;     /* Its shard in the manifest. */
    uint64_t offset;        /* In that shard's records. */
};

/* All zero = there is none. */
struct previous_backup {
    struct object_store *store; /* Owned. */
    json_t *manifest;           /* Owned. */
    /* Set by the caller, and called now and then during long reads. False cancels them. */
    bool (*tick)(void *context);
    void *context;
    char error[OBJECT_ERROR_SIZE];
    /* Owned: SHARD_SLOTS_MAX, of the keyspace and shard that were asked for last. */
    struct old_slot *slots;
    char keyspace[64];
    int64_t index;
    struct shard_reader stream;
    const json_t *stream_data; /* NULL = `stream` is closed. */
};

/* False: old->error says what is wrong. It must be closed in any case. */
bool previous_backup_open(struct previous_backup *old,
                          const char *location,
                          const struct object_store_options *options);
void previous_backup_close(struct previous_backup *old);

/* The shard of that index, if the keyspace has kept its layout; else NULL. */
const json_t *previous_backup_find_shard(const struct previous_backup *old,
                                         const json_t *keyspace,
                                         int64_t index);
/* As shard_read. Any failure of the files is Q_ECORRUPT, with old->error. */
int previous_backup_read(struct previous_backup *old,
                         const json_t *data,
                         record_visit_fn visit,
                         void *context);
/* The format that a manifest needs to share that shard. */
unsigned previous_backup_format(const struct previous_backup *old, const json_t *data);

/* Turns to a shard. Where keys are placed by hash slots a slot may have been in another shard; in
 * the other placements a slot has keys in every shard, and only the same one will do. */
void previous_backup_select_shard(struct previous_backup *old,
                                  const json_t *keyspace,
                                  int64_t index);
/* The same slot with the same contents; NULL when there is none. */
const struct old_slot *previous_backup_find(const struct previous_backup *old,
                                            const struct shard_slot *slot);
/* The shard that claims exactly the contents of the table; NULL when there is none. */
const json_t *previous_backup_find_same(const struct previous_backup *old,
                                        const struct shard_table *table);

/* These give records to the writer. Q_OK; Q_ECORRUPT with old->error; Q_EIO of the writer. */
int previous_backup_copy(struct previous_backup *old,
                         const struct old_slot *slot,
                         struct shard_writer *writer);
/* A whole shard, with one more delta, which is in `store`. */
int previous_backup_merge(struct previous_backup *old,
                          const json_t *data,
                          const struct object_store *store,
                          const struct data_file *delta,
                          struct shard_writer *writer);

#endif
