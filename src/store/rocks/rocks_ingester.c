#include "store/rocks/rocks_ingester.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "store/ingester.h"
#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_load.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define PART_SIZE_MIN ((uint64_t)4 * 1024 * 1024)
/* From this many parts (table files to ingest) on, the target range is compacted before the
 * ingestion. Fewer parts may go to level 0, as flushes do. */
#define COMPACTED_PARTS_MIN 5
/* A table file's properties are within this many bytes of its end. */
#define TAIL_SIZE 8192

struct rocks_ingester {
    struct ingester base; /* First, so that a struct ingester is a struct rocks_ingester. */
    struct engine *table;
    struct rocks_handles rocks;
    rocksdb_envoptions_t *env;       /* Owned. */
    rocksdb_sstfilewriter_t *writer; /* Owned: the open part's writer, or NULL. */
    struct writeback writeback;      /* Open while `writer` is. */
    char directory[];
};

static struct rocks_ingester *self_of(struct ingester *ingester)
{
    return (struct rocks_ingester *)(void *)ingester;
}

/* The caller owns the result. */
static char *new_part_path(const struct rocks_ingester *self, uint32_t number)
{
    const size_t size = strlen(self->directory) + 1 + INGEST_PATH_SIZE;
    char *path = heap_alloc_raw(size);
    (void)snprintf(path, size, "%s/" INGEST_PART_PATH, self->directory, number);
    return path;
}

/* ---- parts ---- */

static int begin_part(struct ingester *ingester, uint32_t number)
{
    struct rocks_ingester *self = self_of(ingester);
    char *path = new_part_path(self, number);
    int err = Q_EIO;
    /* After a crash the name may be a second link to a file of the database. */
    if (unlink(path) == 0 || errno == ENOENT) {
        char *error = NULL;
        self->writer = rocksdb_sstfilewriter_create(self->env, self->rocks.options);
        rocksdb_sstfilewriter_open(self->writer, path, &error);
        self->writeback = writeback_open(path);
        err = rocks_error_code(error);
    }
    heap_free(path);
    return err;
}

static int put(struct ingester *ingester, struct bytes key, struct bytes value)
{
    char *error = NULL;
    rocksdb_sstfilewriter_put(self_of(ingester)->writer, (const char *)key.data, key.size,
                              (const char *)value.data, value.size, &error);
    writeback_step(&self_of(ingester)->writeback, key.size + value.size);
    return rocks_error_code(error);
}

static void abandon_part(struct ingester *ingester)
{
    struct rocks_ingester *self = self_of(ingester);
    if (self->writer != NULL) {
        rocksdb_sstfilewriter_destroy(self->writer);
        writeback_close(&self->writeback);
        self->writer = NULL;
    }
}

static int end_part(struct ingester *ingester)
{
    char *error = NULL;
    rocksdb_sstfilewriter_finish(self_of(ingester)->writer, &error);
    abandon_part(ingester);
    return rocks_error_code(error);
}

/* ---- ingestion ---- */

/* RocksDB 7 writes a sequence number into a file that it ingests, and then records the file in its
 * manifest. After a crash between these steps, it would refuse to ingest the file again, because
 * the file has a number. The C API cannot turn that off, so this zeroes the number in the file. */
static int clear_sequence_number(const char *path)
{
    static const char NAME[] = "external_sst_file.global_seqno";
    static const uint8_t ZERO[8] = {0};
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? Q_ECORRUPT : Q_EIO;
    }
    uint8_t tail[TAIL_SIZE];
    const off_t size = lseek(fd, 0, SEEK_END);
    const off_t start = size > TAIL_SIZE ? size - TAIL_SIZE : 0;
    const ssize_t got = pread(fd, tail, sizeof tail, start);
    const ssize_t name_size = sizeof NAME - 1;
    /* The last match is the property: rows, which could contain its name, come before it. */
    ssize_t at = got - (ssize_t)sizeof ZERO;
    while (at >= name_size && memcmp(tail + at - name_size, NAME, (size_t)name_size) != 0) {
        at--;
    }
    bool is_done = size >= 0 && got == size - start;
    if (is_done && at >= name_size && memcmp(tail + at, ZERO, sizeof ZERO) != 0) {
        is_done = pwrite(fd, ZERO, sizeof ZERO, start + at) == sizeof ZERO && fdatasync(fd) == 0;
    }
    (void)close(fd);
    return is_done ? Q_OK : Q_EIO;
}

static int restore_part(struct ingester *ingester, uint32_t number)
{
    char *path = new_part_path(self_of(ingester), number);
    const int err = clear_sequence_number(path);
    heap_free(path);
    return err;
}

static int ingest_files(rocksdb_t *db, char **paths, uint32_t count, bool is_compacted)
{
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    /* Giving a file a sequence number costs a sync under the database's mutex, so it is avoided
     * when the range has been compacted. Older snapshots still cannot see the new rows: a snapshot
     * from before the range's deletion keeps the tombstone from being compacted away, and RocksDB
     * always numbers a file that overlaps a tombstone. */
    rocksdb_ingestexternalfileoptions_set_snapshot_consistency(options, !is_compacted);
    /* Files in level 0 need sequence numbers, and an open snapshot forces RocksDB to assign
     * them. */
    const rocksdb_snapshot_t *snapshot = is_compacted ? NULL : rocksdb_create_snapshot(db);
    char *error = NULL;
    rocksdb_ingest_external_file(db, (const char *const *)paths, count, options, &error);
    if (snapshot != NULL) {
        rocksdb_release_snapshot(db, snapshot);
    }
    rocksdb_ingestexternalfileoptions_destroy(options);
    return rocks_error_code(error);
}

/* Ingests parts into a range that a compaction has emptied. A small database uses only level 0 and
 * the last level, where one file may span that range. The parts would then go to level 0, and be
 * rewritten in a single compaction. Lowering the base level's target size for the moment makes
 * RocksDB open another level for them. */
static int ingest_compacted(const struct rocks_handles *rocks, char **paths, uint32_t count)
{
    const uint64_t base_size = rocksdb_options_get_max_bytes_for_level_base(rocks->options);
    const uint64_t lower_size = reclaimer_usage(rocks->reclaimer).size / 4 + 1;
    if (lower_size < base_size) {
        reclaimer_set_base_level_size(rocks->reclaimer, lower_size);
    }
    const int err = ingest_files(rocks->db, paths, count, true);
    if (lower_size < base_size) {
        reclaimer_set_base_level_size(rocks->reclaimer, base_size);
    }
    return err;
}

static int ingest(struct ingester *ingester, struct bytes from, struct bytes to, uint32_t count)
{
    const struct rocks_ingester *self = self_of(ingester);
    char **paths = heap_alloc(count * sizeof(char *));
    int err = Q_OK;
    for (uint32_t i = 0; i < count && err == Q_OK; i++) {
        paths[i] = new_part_path(self, i);
        err = clear_sequence_number(paths[i]);
    }
    if (err == Q_OK) {
        /* RocksDB places a file above every level that overlaps it, even by a tombstone. Compacting
         * the deleted range first lets the parts go to a deep level. */
        const bool is_compacted =
            count >= COMPACTED_PARTS_MIN &&
            reclaimer_purge(self->rocks.reclaimer, from, to, rocks_free_space(self->directory));
        rocks_loader_set_ingesting(self->rocks.loader, true);
        err = is_compacted ? ingest_compacted(&self->rocks, paths, count)
                           : ingest_files(self->rocks.db, paths, count, false);
        rocks_loader_set_ingesting(self->rocks.loader, false);
        reclaimer_end_ingestion(self->rocks.reclaimer);
    }
    for (uint32_t i = 0; i < count; i++) {
        heap_free(paths[i]);
    }
    heap_free(paths);
    return err;
}

static int clear(struct ingester *ingester, struct bytes from, struct bytes to, bool wait)
{
    return write_cache_vacate(self_of(ingester)->table, from, to, wait);
}

static void reopen(struct ingester *ingester)
{
    rocks_filter_invalidate(self_of(ingester)->rocks.filter);
    write_cache_end_vacancy(self_of(ingester)->table);
}

static void destroy(struct ingester *ingester)
{
    abandon_part(ingester);
    rocksdb_envoptions_destroy(self_of(ingester)->env);
    heap_free(ingester);
}

struct ingester *rocks_ingester_new(struct engine *table,
                                    struct engine *rocks,
                                    const char *directory,
                                    struct flusher worker)
{
    const size_t size = strlen(directory) + 1;
    struct rocks_ingester *self = heap_alloc(sizeof *self + size);
    memcpy(self->directory, directory, size);
    self->table = table;
    self->rocks = rocks_handles_of(rocks);
    self->env = rocksdb_envoptions_create();
    self->base = (struct ingester){.worker = worker,
                                   .part_size_min = PART_SIZE_MIN,
                                   .begin_part = begin_part,
                                   .put = put,
                                   .end_part = end_part,
                                   .abandon_part = abandon_part,
                                   .restore_part = restore_part,
                                   .ingest = ingest,
                                   .clear = clear,
                                   .reopen = reopen,
                                   .destroy = destroy};
    return &self->base;
}

/* ---- after a failed ingestion ---- */

static bool find_part(const char *directory, uint32_t number, char out_path[PATH_MAX])
{
    (void)snprintf(out_path, PATH_MAX, "%s/../" INGEST_PART_PATH, directory, number);
    return access(out_path, F_OK) == 0;
}

static const char *table_path(const char *directory, uint64_t number, char room[PATH_MAX])
{
    (void)snprintf(room, PATH_MAX, "%s/%06" PRIu64 ".sst", directory, number);
    return room;
}

rocksdb_t *rocks_open_with_parts(const char *directory,
                                 const rocksdb_options_t *options,
                                 uint64_t missing)
{
    char part[PATH_MAX];
    char table[PATH_MAX];
    rocksdb_t *db = NULL;
    /* The parts were given consecutive file numbers, and the missing file can be any of the parts.
     * Try each possibility. */
    for (uint32_t i = 0; db == NULL && i < missing && find_part(directory, i, part); i++) {
        uint32_t linked = 0;
        while (find_part(directory, linked, part) &&
               link(part, table_path(directory, missing - i + linked, table)) == 0) {
            linked++;
        }
        db = linked > i ? rocks_open_relinked(directory, options) : NULL;
        while (db == NULL && linked > 0) {
            (void)unlink(table_path(directory, missing - i + --linked, table));
        }
    }
    return db;
}
