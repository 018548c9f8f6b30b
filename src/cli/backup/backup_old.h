/* An earlier backup, of which the next one takes what has not changed. */
#ifndef Q_CLI_BACKUP_BACKUP_OLD_H
#define Q_CLI_BACKUP_BACKUP_OLD_H

#include "cli/backup/manifest.h"

/* Where a hash slot lies in it. */
struct old_slot {
    unsigned format;        /* Of its file. */
    struct shard_slot sums; /* No keys = there is none. */
    uint32_t file;
    uint64_t offset;
};

/* All zero = there is none. */
struct backup_old {
    json_t *manifest; /* Owned. */
    int directory_fd; /* Owned. */
    /* Owned: SHARD_SLOTS_MAX, of the keyspace and shard that were asked for last. */
    struct old_slot *slots;
    char keyspace[64];
    int64_t index;
    int fd; /* Owned: of `file`; -1 = none is open. */
    uint32_t file;
};

/* False: `error` says what is wrong with it. */
bool backup_old_open(struct backup_old *old, const char *directory, char *error, size_t error_size);
void backup_old_close(struct backup_old *old);

/* Turns to a shard. Where keys are placed by hash slots a slot may have been in another shard; in
 * the other placements a slot has keys in every shard, and only the same one will do. */
void backup_old_turn_to(struct backup_old *old, const json_t *keyspace, int64_t index);
/* The same slot with the same contents; NULL when there is none. */
const struct old_slot *backup_old_find(const struct backup_old *old, const struct shard_slot *slot);
/* Its records are given to the writer. Q_OK, Q_ECORRUPT, Q_EIO. */
int backup_old_copy(struct backup_old *old,
                    const struct old_slot *slot,
                    struct shard_writer *writer);
/* The file that has exactly what the table says and is sound: false when there is none. */
bool backup_old_find_file(const struct backup_old *old,
                          const struct shard_table *table,
                          struct shard_file *out_file,
                          unsigned *out_format);

#endif
