/* Copies one shard into a backup. Changed data is fetched from the shard's backup snapshot, and the
 * rest is taken from the previous backup. */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "cli/backup/backup.h"
#include "cli/backup/format/shard_spool.h"
#include "db/archive/row_page.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

/* Attempts per shard. Losing this many snapshots in a row means that the cluster is unstable. */
#define TRIES_MAX 10
/* Interval between renewals, well within a snapshot's lease of 60 s
 * (node/control/backup/backup_snapshot.h). */
#define RENEW_MS 15000
/* Up to this many bytes of unchanged slots between changed ones are fetched too, because a second
 * request would cost more. */
#define GAP_MAX               ((uint64_t)16 * 1024)
#define FETCH_SHARE_DIRECTORY 0.9
#define FETCH_SHARE_S3        0.5

/* Marks all snapshots on the node at `address` as lost, after it failed to renew one. Each is taken
 * again when its shard is copied. */
static void forget_snapshots(struct backup *backup, const char *address)
{
    char lost[sizeof backup->shards->snapshot.address];
    (void)snprintf(lost, sizeof lost, "%s", address);
    for (size_t i = 0; i < backup->shard_count; i++) {
        struct remote_snapshot *snapshot = &backup->shards[i].snapshot;
        if (strcmp(snapshot->address, lost) == 0) {
            snapshot->address[0] = '\0';
        }
    }
}

/* Renews the snapshots that have not been read yet, which their nodes would otherwise drop. */
static void renew_snapshots(struct backup *backup)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < backup->renew_at_ms) {
        return;
    }
    backup->renew_at_ms = now_ms + RENEW_MS;
    for (size_t i = 0; i < backup->shard_count; i++) {
        const struct backup_shard *shard = &backup->shards[i];
        if (shard->data == NULL && shard->snapshot.address[0] != '\0' &&
            !remote_snapshot_renew(&backup->snapshots, &shard->snapshot)) {
            forget_snapshots(backup, shard->snapshot.address);
        }
    }
}

/* Shards count by their size. */
static double part_done(const struct backup *backup)
{
    const double part = backup->shard_progress < 1 ? backup->shard_progress : 1;
    double done = 0;
    double total = 0;
    for (size_t i = 0; i < backup->shard_count; i++) {
        const double size = (double)backup->shards[i].snapshot.size + 1;
        done += i < backup->done_count ? size : i == backup->done_count ? size * part : 0;
        total += size;
    }
    return total > 0 ? done / total : 0;
}

bool backup_tick(void *context)
{
    struct backup *backup = context;
    const struct backup_request *request = backup->request;
    renew_snapshots(backup);
    progress_update(&backup->progress, part_done(backup), backup->fetched + backup->reused);
    backup->is_cancelled |= request->on_progress != NULL && !request->on_progress(request->context);
    return !backup->is_cancelled;
}

/* Fetches the slots [at, end) of the table. */
static int fetch(struct backup *backup,
                 struct remote_snapshot *snapshot,
                 struct shard_writer *writer,
                 size_t at,
                 size_t end)
{
    const struct shard_slot *slots = writer->scan.table->slots;
    const struct remote_snapshot_run run = {
        .content = "records", .from = slots[at].slot, .to = slots[end - 1].slot + 1u};
    uint64_t left = 0;
    for (size_t i = at; i < end; i++) {
        left += slots[i].size;
    }
    /* The last record is an END, which is not stored. */
    size_t end_left = RECORD_END_SIZE;
    struct buf page = {0};
    int result = Q_OK;
    for (uint64_t number = 0; result == Q_OK && (left > 0 || end_left > 0); number++) {
        buf_clear(&page);
        result = remote_snapshot_read_page(&backup->snapshots, snapshot, &run, number, &page);
        const struct bytes bytes = buf_bytes(&page);
        const size_t size = bytes.size < left ? bytes.size : (size_t)left;
        if (result == Q_OK && bytes.size - size > end_left) {
            result = Q_EPROTO;
        }
        if (result == Q_OK) {
            left -= size;
            end_left -= bytes.size - size;
            backup->fetched += size;
            result = shard_writer_add(writer, bytes_of(bytes.data, size));
            result = result == Q_ECORRUPT ? Q_EPROTO : result;
        }
        backup->shard_progress = (double)writer->scan.at / (double)writer->scan.table->count;
        result = result == Q_OK && !backup_tick(backup) ? Q_EUNAVAILABLE : result;
    }
    buf_deinit(&page);
    return result;
}

/* Returns the end (exclusive) of the run of slots to fetch that begins at index `at` of the
 * table. */
static size_t find_end(const struct backup *backup, const struct shard_table *table, size_t at)
{
    size_t end = at + 1;
    uint64_t gap = 0;
    for (size_t i = end; i < table->count && gap <= GAP_MAX; i++) {
        if (previous_backup_find(&backup->old, &table->slots[i]) == NULL) {
            end = i + 1;
            gap = 0;
        } else {
            gap += table->slots[i].size;
        }
    }
    return end;
}

static int write_records(struct backup *backup,
                         struct remote_snapshot *snapshot,
                         struct shard_writer *writer)
{
    const struct shard_table *table = writer->scan.table;
    int result = Q_OK;
    size_t at = 0;
    while (at < table->count && result == Q_OK) {
        const struct old_slot *old = previous_backup_find(&backup->old, &table->slots[at]);
        if (old != NULL) {
            result = previous_backup_copy(&backup->old, old, writer);
            backup->reused += old->sums.size;
            at++;
        } else {
            const size_t end = find_end(backup, table, at);
            result = fetch(backup, snapshot, writer, at, end);
            at = end;
        }
    }
    return result;
}

void backup_set_data(struct backup_shard *shard,
                     const struct shard_chain *chain,
                     size_t shared_count)
{
    const struct remote_snapshot *snapshot = &shard->snapshot;
    shard->data =
        json_pack("{sI sI sI sI sI}", "shard", (json_int_t)shard->id, "index",
                  (json_int_t)shard->index, "log_index", (json_int_t)snapshot->index, "term",
                  (json_int_t)snapshot->term, "time_ms", (json_int_t)snapshot->time_ms);
    manifest_set_chain(shard->data, chain);
    shard->shared_count = shared_count;
}

void backup_need_format(struct backup *backup, unsigned format)
{
    backup->format = format > backup->format ? format : backup->format;
}

uint32_t backup_file_number(const struct backup *backup, const struct backup_shard *shard)
{
    return (uint32_t)(shard - backup->shards);
}

/* Sets the table's record format. Call it only after the node has read all keys of the snapshot. */
static void choose_format(struct backup *backup,
                          const struct remote_snapshot *snapshot,
                          struct shard_table *table)
{
    if (table->keys == 0 || table->format > RECORD_FORMAT_1) {
        return;
    }
    const unsigned seen = remote_snapshot_seen_format(&backup->snapshots, snapshot);
    const bool may_have_bitmaps = seen == 0 || seen >= RECORD_FORMAT_5;
    table->format = may_have_bitmaps ? RECORD_FORMAT_5 : (unsigned)min_u64(seen, RECORD_FORMAT_3);
}

int backup_read_table(struct backup *backup,
                      struct backup_shard *shard,
                      struct shard_table *out_table)
{
    const int result =
        remote_snapshot_read_table(&backup->snapshots, &shard->snapshot, 0, out_table);
    if (result == Q_OK) {
        choose_format(backup, &shard->snapshot, out_table);
    }
    return result;
}

int backup_finish_file(struct backup *backup,
                       struct backup_shard *shard,
                       struct shard_writer *writer)
{
    const struct shard_table *table = writer->scan.table;
    const int result = shard_writer_finish(writer);
    if (result == Q_OK) {
        const struct shard_chain chain = {
            .files = {writer->out.file}, .count = 1, .keys = table->keys, .digest = table->digest};
        backup_set_data(shard, &chain, 0);
        backup_need_format(backup, table->format);
    }
    return result;
}

/* Reuses the files of an old shard that has the same contents, if they are intact. Returns whether
 * it did. */
static bool share_old(struct backup *backup,
                      struct backup_shard *shard,
                      const struct shard_table *table)
{
    const json_t *old = previous_backup_find_same(&backup->old, table);
    if (old == NULL || previous_backup_read(&backup->old, old, NULL, NULL) != Q_OK) {
        return false;
    }
    struct shard_chain chain;
    manifest_get_chain(old, &chain);
    backup_set_data(shard, &chain, chain.count);
    backup_need_format(backup, previous_backup_format(&backup->old, old));
    backup->reused += table->size;
    return true;
}

static int copy_slots(struct backup *backup, struct backup_shard *shard)
{
    struct shard_table table = {0};
    int result = backup_read_table(backup, shard, &table);
    if (result != Q_OK) {
        return result;
    }
    previous_backup_select_shard(&backup->old, shard->keyspace, shard->index);
    if (!share_old(backup, shard, &table)) {
        struct shard_writer writer;
        result =
            shard_writer_open(&writer, backup->store, backup_file_number(backup, shard), &table);
        result = result == Q_OK ? write_records(backup, &shard->snapshot, &writer) : result;
        result = result == Q_OK ? backup_finish_file(backup, shard, &writer) : result;
        shard_writer_deinit(&writer);
    }
    shard_table_deinit(&table);
    return result;
}

/* A guess at the share of a shard's time that goes into fetching it, before it is written. */
static double fetch_share(const struct backup *backup)
{
    return object_store_is_directory(backup->store) ? FETCH_SHARE_DIRECTORY : FETCH_SHARE_S3;
}

/* Fetches all records of the shard into the spool, and builds `table` from them. Returns Q_ESTALE
 * if the spool fails. */
static int fill_spool(struct backup *backup,
                      struct backup_shard *shard,
                      struct shard_spool *spool,
                      struct shard_table *table)
{
    const struct remote_snapshot_run run = {.content = "records", .to = SHARD_SLOTS_MAX};
    const char *placement = cluster_string(shard->keyspace, "placement");
    const int64_t slot_sharers =
        strcmp(placement, "slots") == 0 ? cluster_number(shard->keyspace, "shards") : 1;
    const uint64_t fetched_before = backup->fetched;
    struct buf page = {0};
    int result = Q_EAGAIN;
    for (uint64_t number = 0; result == Q_EAGAIN; number++) {
        buf_clear(&page);
        result =
            remote_snapshot_read_page(&backup->snapshots, &shard->snapshot, &run, number, &page);
        result = result == Q_OK ? shard_spool_add(spool, buf_bytes(&page), table) : result;
        backup->fetched += buf_size(&page) - (result == Q_OK ? RECORD_END_SIZE : 0);
        /* The size is an estimate, and slots tell nothing if there are few keys. */
        const double by_slots = (double)table->count * (double)slot_sharers / SHARD_SLOTS_MAX;
        const double by_size =
            (double)(backup->fetched - fetched_before) / ((double)shard->snapshot.size + 1);
        const bool has_many_keys = shard->snapshot.size == 0 || table->keys > 2 * table->count;
        backup->shard_progress = fetch_share(backup) * fmin(has_many_keys ? by_slots : by_size, 1);
        result = result == Q_EAGAIN && !backup_tick(backup) ? Q_EUNAVAILABLE : result;
    }
    buf_deinit(&page);
    return result == Q_EIO ? Q_ESTALE : result;
}

/* Moves the spooled records to `writer`. Returns Q_ESTALE if the spool fails. */
static int drain_spool(struct backup *backup,
                       struct shard_spool *spool,
                       struct shard_writer *writer)
{
    struct bytes records;
    int result = Q_OK;
    do {
        result = shard_spool_take(spool, &records) ? shard_writer_add(writer, records) : Q_ECORRUPT;
        const double part = (double)writer->scan.at / (double)(writer->scan.table->count + 1);
        backup->shard_progress = fetch_share(backup) + (1 - fetch_share(backup)) * part;
        result = result == Q_OK && !backup_tick(backup) ? Q_EUNAVAILABLE : result;
    } while (result == Q_OK && records.size > 0);
    return result == Q_ECORRUPT ? Q_ESTALE : result;
}

/* Copies a shard through a temporary spool and computes the slot table from the records, so that
 * the node reads the shard only once. Returns Q_ESTALE if the spool cannot be created or fails. */
static int copy_through_spool(struct backup *backup, struct backup_shard *shard)
{
    struct shard_spool *spool = shard_spool_new(backup->store);
    struct shard_table table = {.format = shard->snapshot.format};
    int result = spool != NULL ? fill_spool(backup, shard, spool, &table) : Q_ESTALE;
    if (result == Q_OK) {
        struct shard_writer writer;
        choose_format(backup, &shard->snapshot, &table);
        result =
            shard_writer_open(&writer, backup->store, backup_file_number(backup, shard), &table);
        result = result == Q_OK ? drain_spool(backup, spool, &writer) : result;
        result = result == Q_OK ? backup_finish_file(backup, shard, &writer) : result;
        shard_writer_deinit(&writer);
    }
    shard_table_deinit(&table);
    shard_spool_free(spool);
    return result;
}

static int copy_rows(struct backup *backup, struct backup_shard *shard)
{
    const struct remote_snapshot_run run = {.content = "rows"};
    struct data_writer writer;
    struct buf page = {0};
    bool is_last = false;
    int result = rows_file_open(&writer, backup->store, backup_file_number(backup, shard));
    for (uint64_t number = 0; result == Q_OK && !is_last; number++) {
        buf_clear(&page);
        result =
            remote_snapshot_read_page(&backup->snapshots, &shard->snapshot, &run, number, &page);
        backup->fetched += buf_size(&page);
        backup->shard_progress +=
            shard->snapshot.size > 0 ? (double)buf_size(&page) / (double)shard->snapshot.size : 0;
        result = result == Q_OK ? rows_file_add(&writer, buf_bytes(&page)) : result;
        result = result == Q_OK && !backup_tick(backup) ? Q_EUNAVAILABLE : result;
        is_last = result == Q_OK && row_page_is_last(buf_bytes(&page));
    }
    result = result == Q_OK ? data_writer_commit(&writer) : result;
    if (result == Q_OK) {
        backup_set_data(shard, &(struct shard_chain){.files = {writer.file}, .count = 1}, 0);
        backup_need_format(backup, MANIFEST_FORMAT_CHAINS);
    }
    data_writer_close(&writer);
    buf_deinit(&page);
    return result;
}

/* Makes one attempt to copy the shard. Returns Q_EGONE if its snapshot is lost. */
static int try_copy(struct backup *backup, struct backup_shard *shard)
{
    backup->shard_progress = 0;
    if (shard->has_rows) {
        return copy_rows(backup, shard);
    }
    shard->snapshot.format = remote_snapshot_record_format(shard->keyspace);
    const int result = backup->old.manifest != NULL ? backup_copy_changes(backup, shard)
                                                    : copy_through_spool(backup, shard);
    return result == Q_ESTALE ? copy_slots(backup, shard) : result;
}

int backup_copy_shard(struct backup *backup, struct backup_shard *shard)
{
    const struct cluster_client *client = &backup->request->client;
    int result = Q_EGONE;
    for (int tries = 0; tries < TRIES_MAX && result == Q_EGONE; tries++) {
        if (backup->snapshots.failed_shard == shard->id &&
            backup->snapshots.failure_count >= READ_FAILURES_MAX) {
            cluster_error(client,
                          "no sound replica of shard %" PRId64 " was found: see `quorate doctor`",
                          shard->id);
            return Q_EUNAVAILABLE;
        }
        if (tries > 0) {
            cluster_error(client, "the cut of shard %" PRId64 " is lost: it is copied anew",
                          shard->id);
            const int opened = backup_snapshot_again(backup, shard);
            if (opened != Q_OK) {
                return opened;
            }
        }
        result = try_copy(backup, shard);
    }
    const struct remote_snapshot last = shard->snapshot;
    remote_snapshot_close(&backup->snapshots, &shard->snapshot);
    if (backup->is_cancelled) {
        return Q_EUNAVAILABLE;
    }
    if (result == Q_EGONE) {
        cluster_error(client, "shard %" PRId64 " was lost %d times: the cluster is too unstable",
                      shard->id, TRIES_MAX);
    } else if (result == Q_EIO) {
        cluster_error(client, "writing the backup failed: %s", object_store_error(backup->store));
    } else if (result == Q_ECORRUPT) {
        cluster_error(client, "the backup %s is damaged or cannot be read; do without --since: %s",
                      backup->request->since, backup->old.error);
    } else if (result != Q_OK) {
        cluster_error(client,
                      "%s did not send what it had announced for shard %" PRId64
                      ": if it runs a newer release than " QUORATE_VERSION
                      ", use that release's quorate backup",
                      last.address, shard->id);
    }
    return result;
}
