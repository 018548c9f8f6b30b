/* The loader writes sorted batches as RocksDB table files, and decides how urgent flushes and
 * compactions are. Internal to store/rocks. Going through RocksDB's memtable would copy a flush
 * twice more, and could not be paced (store/rocks/rocks_pace.h). */
#ifndef Q_STORE_ROCKS_ROCKS_LOAD_H
#define Q_STORE_ROCKS_ROCKS_LOAD_H

#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_level0.h"
#include "store/rocks/rocks_pace.h"

#include <rocksdb/c.h>

struct compaction_gate;
struct rocks_loader;

/* Call it before the database is opened with `options`, which are borrowed. The caller owns the
 * result, and frees it after the database is closed. */
struct rocks_loader *rocks_loader_new(const char *directory,
                                      rocksdb_options_t *options,
                                      const struct rocks_settings *settings);
void rocks_loader_free(struct rocks_loader *loader);
/* Call it once the database is open. Compactions then wait for disk space before they begin
 * (rocks_layout_await_space). */
void rocks_loader_note_open(struct rocks_loader *loader, rocksdb_t *db);
struct rocks_pace *rocks_loader_pace(struct rocks_loader *loader);
struct compaction_gate *rocks_loader_gate(struct rocks_loader *loader);

/* Call it, in any thread, before and after ingesting files that the loader has not written. The
 * loader does not know the row sizes of such files, or of files from before the start. So it
 * assumes that compactions need much memory, until a later flush finds no such file in level 0. */
void rocks_loader_set_ingesting(struct rocks_loader *loader, bool is_ingesting);

/* These four functions may be called from any thread. The plan (store/rocks/rocks_level0.h) says
 * when level 0 is compacted, and the backlog how far compactions are behind that plan. */
struct level0_history rocks_loader_history(struct rocks_loader *loader);
struct level0_plan rocks_loader_plan(struct rocks_loader *loader);
void rocks_loader_set_plan(struct rocks_loader *loader, rocksdb_t *db, struct level0_plan plan);
enum compaction_backlog rocks_loader_backlog(struct rocks_loader *loader, rocksdb_t *db);

/* Sets the pace of compactions by their backlog. Returns how many ms a flush may wait for them. */
uint64_t rocks_loader_check_backlog(struct rocks_loader *loader, rocksdb_t *db);
/* In any thread: slows compactions down again if their backlog has shrunk. Otherwise only a flush
 * would update their pace, and the next one may be far off. */
void rocks_loader_relax(struct rocks_loader *loader, rocksdb_t *db);
/* Call it before each batch. Blocks while the backlog of compactions requires the batch to wait. */
void rocks_loader_throttle(struct rocks_loader *loader, rocksdb_t *db);
/* Writes a batch, in the form that rocks_open_below_cache describes, atomically and durably.
 * Returns NULL, or RocksDB's error text, which the caller frees. */
char *rocks_load(struct rocks_loader *loader,
                 rocksdb_t *db,
                 const struct engine_operation *operations,
                 size_t count);

/* Repairs a database after a failed ingestion. When the sync of its manifest fails, RocksDB deletes
 * the file that it was ingesting, although the manifest may name it. If `*error` from an open
 * reports that file as missing, this puts the file back, opens the database, and frees and clears
 * the error. Otherwise it returns NULL and changes nothing. */
rocksdb_t *rocks_open_after_failed_load(const char *directory,
                                        const rocksdb_options_t *options,
                                        char **error);
/* Opens after files were linked into the directory. The manifest has each file's size and unique
 * id, so the result is NULL if one is wrong. */
rocksdb_t *rocks_open_relinked(const char *directory, const rocksdb_options_t *options);

#endif
