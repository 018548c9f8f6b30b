/* One shard of a backup: what has changed is fetched, the rest is taken from the old one. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/backup/backup.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* Leaders that die one after the other are no bad luck any more. */
#define TRIES_MAX 10
/* Well within a cut's lease of 60 s (node/control/backup/cut.h). */
#define RENEW_MS 15000
/* Slots that have not changed are fetched, too, when asking twice would cost more. */
#define GAP_MAX ((uint64_t)16 * 1024)

/* A node that does not answer, or not for one of its cuts, is not asked for the others either: they
 * are made anew when their turn comes. */
static void forget_cuts(struct backup *backup, const char *address)
{
    char lost[sizeof backup->shards->cut.address];
    (void)snprintf(lost, sizeof lost, "%s", address);
    for (size_t i = 0; i < backup->shard_count; i++) {
        struct cut *cut = &backup->shards[i].cut;
        if (strcmp(cut->address, lost) == 0) {
            cut->address[0] = '\0';
        }
    }
}

/* Cuts that are not read yet would be dropped. */
static void keep_cuts(struct backup *backup)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < backup->renew_at_ms) {
        return;
    }
    backup->renew_at_ms = now_ms + RENEW_MS;
    for (size_t i = 0; i < backup->shard_count; i++) {
        const struct backup_shard *shard = &backup->shards[i];
        if (shard->data == NULL && shard->cut.address[0] != '\0' &&
            !cut_renew(&backup->cuts, &shard->cut)) {
            forget_cuts(backup, shard->cut.address);
        }
    }
}

static void tell(struct backup *backup, const struct shard_writer *writer)
{
    const struct shard_table *table = writer->scan.table;
    const double part = table->count > 0 ? (double)writer->scan.at / (double)table->count : 1;
    progress_tell(&backup->progress,
                  ((double)backup->done_count + part) / (double)backup->shard_count,
                  backup->fetched + backup->reused);
}

/* Fetches the slots [at, end) of the table. */
static int fetch(struct backup *backup,
                 const struct cut *cut,
                 struct shard_writer *writer,
                 size_t at,
                 size_t end)
{
    const struct shard_slot *slots = writer->scan.table->slots;
    const struct cut_run run = {
        .content = "records", .from = slots[at].slot, .to = slots[end - 1].slot + 1u};
    uint64_t left = 0;
    for (size_t i = at; i < end; i++) {
        left += slots[i].size;
    }
    /* An END comes last, which is not kept. */
    size_t end_left = RECORD_END_SIZE;
    struct buf page = {0};
    int result = Q_OK;
    for (uint64_t number = 0; result == Q_OK && (left > 0 || end_left > 0); number++) {
        buf_clear(&page);
        result = cut_read_page(&backup->cuts, cut, &run, number, &page);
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
        if (result == Q_OK) { /* Else errno is still needed. */
            keep_cuts(backup);
            tell(backup, writer);
        }
    }
    buf_deinit(&page);
    return result;
}

/* Behind the last slot of the run to be fetched that begins at `at`. */
static size_t find_end(const struct backup *backup, const struct shard_table *table, size_t at)
{
    size_t end = at + 1;
    uint64_t gap = 0;
    for (size_t i = end; i < table->count && gap <= GAP_MAX; i++) {
        if (backup_old_find(&backup->old, &table->slots[i]) == NULL) {
            end = i + 1;
            gap = 0;
        } else {
            gap += table->slots[i].size;
        }
    }
    return end;
}

static int write_records(struct backup *backup, const struct cut *cut, struct shard_writer *writer)
{
    const struct shard_table *table = writer->scan.table;
    int result = Q_OK;
    size_t at = 0;
    while (at < table->count && result == Q_OK) {
        const struct old_slot *old = backup_old_find(&backup->old, &table->slots[at]);
        if (old != NULL) {
            result = backup_old_copy(&backup->old, old, writer);
            backup->reused += old->sums.size;
            at++;
        } else {
            const size_t end = find_end(backup, table, at);
            result = fetch(backup, cut, writer, at, end);
            at = end;
        }
    }
    return result == Q_OK ? shard_writer_finish(writer) : result;
}

static void set_data(struct backup_shard *shard, const struct shard_file *file)
{
    const struct cut *cut = &shard->cut;
    json_t *data = json_object();
    (void)json_object_set_new(data, "shard", json_integer(shard->id));
    (void)json_object_set_new(data, "index", json_integer(shard->index));
    (void)json_object_set_new(data, "log_index", json_integer((json_int_t)cut->index));
    (void)json_object_set_new(data, "term", json_integer((json_int_t)cut->term));
    (void)json_object_set_new(data, "time_ms", json_integer((json_int_t)cut->time_ms));
    (void)json_object_set_new(data, "file", json_integer(file->number));
    (void)json_object_set_new(data, "size", json_integer((json_int_t)file->size));
    (void)json_object_set_new(data, "checksum", manifest_hex(file->checksum));
    (void)json_object_set_new(data, "keys", json_integer((json_int_t)file->keys));
    (void)json_object_set_new(data, "digest", manifest_hex(file->digest));
    shard->data = data;
}

static void need_format(struct backup *backup, unsigned format)
{
    backup->format = format > backup->format ? format : backup->format;
}

/* Nothing has changed: the old file gets another name, where the file system can do that. */
static bool link_old(struct backup *backup,
                     struct backup_shard *shard,
                     const struct shard_table *table)
{
    struct shard_file file;
    char from[SHARD_FILE_NAME_SIZE];
    char to[SHARD_FILE_NAME_SIZE];
    unsigned format = 0;
    /* Before cluster version 2, a backup must stay readable by 0.1.0. */
    if (!backup_old_find_file(&backup->old, table, &file, &format) ||
        (format > RECORD_FORMAT_1 && cluster_number(backup->map, "cluster_version") < 2)) {
        return false;
    }
    shard_file_name(file.number, from);
    shard_file_name(backup->next_file, to);
    if (linkat(backup->old.directory_fd, from, backup->directory_fd, to, 0) != 0) {
        return false;
    }
    file.number = backup->next_file++;
    need_format(backup, format);
    backup->reused += table->size;
    set_data(shard, &file);
    return true;
}

/* A shard is written in format 1, which release 0.1.0 can restore, unless it turns out to hold
 * records of a later one. */
static int write_file(struct backup *backup,
                      struct backup_shard *shard,
                      const struct shard_table *table)
{
    struct shard_writer writer;
    const uint32_t number = backup->next_file++;
    int result = shard_writer_open(&writer, backup->directory_fd, number, table);
    if (result == Q_OK) {
        result = write_records(backup, &shard->cut, &writer);
    }
    if (result == Q_OK) {
        const struct shard_file file = {.number = number,
                                        .size = writer.size,
                                        .checksum = writer.checksum,
                                        .keys = table->keys,
                                        .digest = table->digest};
        set_data(shard, &file);
        need_format(backup, writer.scan.needed_format);
    } else {
        char name[SHARD_FILE_NAME_SIZE];
        const int reason = errno;
        shard_file_name(number, name);
        (void)unlinkat(backup->directory_fd, name, 0);
        errno = reason;
    }
    shard_writer_deinit(&writer);
    return result;
}

/* Q_EGONE: the cut is lost. */
static int try_copy(struct backup *backup, struct backup_shard *shard)
{
    struct shard_table table = {0};
    shard->cut.format = cut_record_format(backup->map, shard->keyspace);
    int result = cut_read_table(&backup->cuts, &shard->cut, 0, &table);
    if (result != Q_OK) {
        return result;
    }
    backup_old_turn_to(&backup->old, shard->keyspace, shard->index);
    need_format(backup, table.format);
    result = link_old(backup, shard, &table) ? Q_OK : write_file(backup, shard, &table);
    shard_table_deinit(&table);
    return result;
}

int backup_copy_shard(struct backup *backup, struct backup_shard *shard)
{
    const struct cluster_client *client = &backup->request->client;
    int result = Q_EGONE;
    for (int tries = 0; tries < TRIES_MAX && result == Q_EGONE; tries++) {
        if (tries > 0) {
            cluster_complain(
                client, "the cut of shard %" PRId64 " is lost with its node: it is copied anew",
                shard->id);
            const int opened = backup_cut_again(backup, shard);
            if (opened != Q_OK) {
                return opened;
            }
        }
        result = try_copy(backup, shard);
    }
    const int reason = errno;
    const struct cut last = shard->cut;
    cut_close(&backup->cuts, &shard->cut);
    if (result == Q_EGONE) {
        cluster_complain(client, "shard %" PRId64 " was lost %d times: the cluster is too restless",
                         shard->id, TRIES_MAX);
    } else if (result == Q_EIO) {
        cluster_complain(client, "writing the backup failed: %s", strerror(reason));
    } else if (result == Q_ECORRUPT) {
        cluster_complain(client,
                         "the backup %s is damaged: `quorate restore --verify-only` says where; do "
                         "without --since",
                         backup->request->since);
    } else if (result != Q_OK) {
        cluster_complain(client,
                         "%s did not send what it had announced for shard %" PRId64
                         ": if it runs a newer release than " QUORATE_VERSION
                         ", use that release's quorate backup",
                         last.address, shard->id);
    }
    return result;
}
