/* Stores one shard of a backup as a delta against the previous backup. When the deltas have grown
 * too large or too many, the shard is rewritten as one full file. */
#include "base/err.h"
#include "cli/backup/backup.h"
#include "cli/backup/shard_diff.h"

/* A shard smaller than this is always rewritten: a delta is not worth another file. */
#define SHARED_SIZE_MIN ((uint64_t)64 * 1024)

struct comparison {
    struct backup *backup;
    struct remote_snapshot *snapshot;
    uint64_t old_keys;
    struct shard_diff diff;
};

static int read_page(void *context,
                     const struct remote_snapshot_run *run,
                     uint64_t page,
                     struct buf *out)
{
    struct comparison *comparison = context;
    struct backup *backup = comparison->backup;
    const size_t size = buf_size(out);
    const int err =
        remote_snapshot_read_page(&backup->snapshots, comparison->snapshot, run, page, out);
    backup->fetched += buf_size(out) - size;
    backup->shard_progress = (double)comparison->diff.keys / (double)(comparison->old_keys + 1);
    return err == Q_OK && !backup_tick(backup) ? Q_EUNAVAILABLE : err;
}

static int add_old(void *context, const struct record *record)
{
    return shard_diff_add(context, record);
}

/* Limits the deltas, so that a backup needs at most about 1.5 times the space and reading time of a
 * full backup. */
static bool needs_rewrite(const struct shard_chain *chain, const struct shard_diff *diff)
{
    const uint64_t slots = diff->keys < SHARD_SLOTS_MAX ? diff->keys : SHARD_SLOTS_MAX;
    const uint64_t full_size = diff->size + slots * RECORD_SLOT_SIZE;
    return chain->count > SHARD_DELTAS_MAX || diff->size < SHARED_SIZE_MIN ||
           shard_chain_size(chain) + diff->delta->out.file.size > full_size + full_size / 2;
}

/* Merges the old files and the new delta into one shard file, and deletes the delta. Only the table
 * of slots is fetched from the node. */
static int rewrite(struct backup *backup,
                   struct backup_shard *shard,
                   const json_t *old,
                   const struct data_file *delta)
{
    struct shard_table table = {0};
    struct shard_writer writer = {0};
    int err = backup_read_table(backup, shard, &table);
    err = err == Q_OK ? shard_writer_open(&writer, backup->store, delta->number, &table) : err;
    err =
        err == Q_OK ? previous_backup_merge(&backup->old, old, backup->store, delta, &writer) : err;
    err = err == Q_OK ? backup_finish_file(backup, shard, &writer) : err;
    shard_writer_deinit(&writer);
    shard_table_deinit(&table);
    char name[DATA_FILE_NAME_SIZE];
    data_file_name(delta, name);
    return err != Q_EIO && object_store_delete(backup->store, name) == Q_OK ? err : Q_EIO;
}

static int store_result(struct backup *backup,
                        struct backup_shard *shard,
                        const json_t *old,
                        const struct shard_diff *diff)
{
    struct shard_chain chain;
    manifest_get_chain(old, &chain);
    const size_t shared_count = chain.count;
    /* A delta may hold records of a newer format than the shard file before it. */
    backup_need_format(backup, remote_snapshot_seen_format(&backup->snapshots, &shard->snapshot));
    if (diff->keys == chain.keys && diff->digest == chain.digest) {
        backup_need_format(backup, previous_backup_format(&backup->old, old));
        backup_set_data(shard, &chain, shared_count);
        return Q_OK;
    }
    const int err = delta_writer_commit(diff->delta);
    if (err != Q_OK) {
        return err;
    }
    if (needs_rewrite(&chain, diff)) {
        return rewrite(backup, shard, old, &diff->delta->out.file);
    }
    chain.files[chain.count++] = diff->delta->out.file;
    chain.keys = diff->keys;
    chain.digest = diff->digest;
    backup_need_format(backup, MANIFEST_FORMAT_CHAINS);
    backup_set_data(shard, &chain, shared_count);
    return Q_OK;
}

int backup_copy_changes(struct backup *backup, struct backup_shard *shard)
{
    const json_t *old = previous_backup_find_shard(&backup->old, shard->keyspace, shard->index);
    if (old == NULL || remote_snapshot_needs_share(shard->keyspace)) {
        return Q_ESTALE;
    }
    struct shard_chain chain;
    struct delta_writer delta;
    manifest_get_chain(old, &chain);
    struct comparison comparison = {.backup = backup,
                                    .snapshot = &shard->snapshot,
                                    .old_keys = chain.keys,
                                    .diff = {.read_page = read_page,
                                             .context = &comparison,
                                             .delta = &delta,
                                             .window = SHARD_DIFF_WINDOW}};
    struct shard_diff *diff = &comparison.diff;
    const struct data_file file = {.number = backup_file_number(backup, shard),
                                   .layer = (unsigned)chain.count};
    int err = delta_writer_open(&delta, backup->store, file);
    err = err == Q_OK ? previous_backup_read(&backup->old, old, add_old, diff) : err;
    err = err == Q_OK ? shard_diff_finish(diff) : err;
    shard_diff_deinit(diff);
    err = err == Q_OK ? store_result(backup, shard, old, diff) : err;
    backup->reused += err == Q_OK ? diff->kept_size : 0;
    delta_writer_close(&delta);
    /* If the old shard is damaged, copying by slots can still reuse its intact slots. */
    return err == Q_ECORRUPT ? Q_ESTALE : err;
}
