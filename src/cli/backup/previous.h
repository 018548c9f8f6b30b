/* Reads the previous backup, so that a new backup can reuse the data that has not changed. */
#ifndef Q_CLI_BACKUP_PREVIOUS_H
#define Q_CLI_BACKUP_PREVIOUS_H

#include "cli/backup/format/shard_reader.h"

/* The location of one hash slot's records in the previous backup. */
struct old_slot {
    /* The slot's key count and digest. A count of 0 means that the slot is absent. */
    struct shard_slot sums;
    const json_t *data; /* The manifest entry of the slot's shard. */
    uint64_t offset;    /* Offset within that shard's records. */
};

/* A zeroed struct means that there is no previous backup. */
struct previous_backup {
    struct object_store *store; /* Owned. */
    json_t *manifest;           /* Owned. */
    /* Set by the caller, and called periodically during long reads. Returning false cancels the
     * read. */
    bool (*tick)(void *context);
    void *context;
    char error[OBJECT_ERROR_SIZE];
    /* Owned: SHARD_SLOTS_MAX entries, for the shard last passed to previous_backup_select_shard. */
    struct old_slot *slots;
    char keyspace[64];
    int64_t index;
    struct shard_reader stream;
    const json_t *stream_data; /* The manifest entry that `stream` reads; NULL if it is closed. */
};

/* Returns false on failure, with a message in old->error. `old` must be closed in either case. */
bool previous_backup_open(struct previous_backup *old,
                          const char *location,
                          const struct object_store_options *options);
void previous_backup_close(struct previous_backup *old);

/* Returns the manifest entry of shard `index`, or NULL if there is none or the keyspace's layout
 * has changed. */
const json_t *previous_backup_find_shard(const struct previous_backup *old,
                                         const json_t *keyspace,
                                         int64_t index);
/* Reads the shard with the manifest entry `data`, like shard_read. Any failure of the files gives
 * Q_ECORRUPT, with a message in old->error. */
int previous_backup_read(struct previous_backup *old,
                         const json_t *data,
                         record_visit_fn visit,
                         void *context);
/* Returns the manifest format that a backup needs in order to share the shard with the entry
 * `data`. */
unsigned previous_backup_format(const struct previous_backup *old, const json_t *data);

/* Selects the shard for the lookups that follow. With placement by hash slots, a slot is found even
 * if it was in another shard. With other placements every shard has keys of each slot, so only the
 * shard with the same index is searched. */
void previous_backup_select_shard(struct previous_backup *old,
                                  const json_t *keyspace,
                                  int64_t index);
/* Returns the old slot with the same number and contents as `slot`, or NULL. */
const struct old_slot *previous_backup_find(const struct previous_backup *old,
                                            const struct shard_slot *slot);
/* Returns the manifest entry of the old shard whose recorded contents equal `table`, or NULL. */
const json_t *previous_backup_find_same(const struct previous_backup *old,
                                        const struct shard_table *table);

/* Copies the records of an old slot to `writer`. This and previous_backup_merge return Q_OK,
 * Q_ECORRUPT with a message in old->error, or Q_EIO if the writer fails. */
int previous_backup_copy(struct previous_backup *old,
                         const struct old_slot *slot,
                         struct shard_writer *writer);
/* Writes the whole old shard `data` to `writer`, with one more `delta` applied, which is in
 * `store`. */
int previous_backup_merge(struct previous_backup *old,
                          const json_t *data,
                          const struct object_store *store,
                          const struct data_file *delta,
                          struct shard_writer *writer);

#endif
