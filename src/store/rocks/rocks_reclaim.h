/* The reclaimer implements store/rocks/rocks_space.h: it tracks the garbage that deletions leave,
 * and compacts it away. Internal to store/rocks. */
#ifndef Q_STORE_ROCKS_ROCKS_RECLAIM_H
#define Q_STORE_ROCKS_ROCKS_RECLAIM_H

#include "store/rocks/rocks_load.h"
#include "store/rocks/rocks_space.h"

#include <rocksdb/c.h>

struct reclaimer;

/* `db` and `loader` are borrowed. The caller owns the result, and frees it before the database is
 * closed. */
struct reclaimer *reclaimer_new(const char *directory, rocksdb_t *db, struct rocks_loader *loader);
/* Cancels a running compaction. NULL is fine. */
void reclaimer_free(struct reclaimer *reclaimer);
/* Tells the reclaimer the options that the database was opened with, which may disable automatic
 * compactions. */
void reclaimer_note_options(struct reclaimer *reclaimer, rocksdb_options_t *options);

/* In the flusher's thread, before a sorted batch is loaded: estimates the bytes that it makes
 * obsolete. */
void reclaimer_sample(struct reclaimer *reclaimer,
                      const struct engine_operation *operations,
                      size_t count);
/* After that batch is loaded: adds the estimate to the garbage. */
void reclaimer_loaded(struct reclaimer *reclaimer);

/* Prepares the deleted range [from, to) for an ingestion, by compacting away its rows and its
 * tombstone. Blocks; for any thread. Returns false, without compacting, if `free` bytes of disk may
 * not be enough. In both cases LEVEL0_DEFERRED is not used until reclaimer_end_ingestion, because
 * that policy leaves no intermediate levels for the ingested files. */
bool reclaimer_purge(struct reclaimer *reclaimer,
                     struct bytes from,
                     struct bytes to,
                     uint64_t free);
void reclaimer_end_ingestion(struct reclaimer *reclaimer);
/* In any thread, and blocking: sets the target size of the level below level 0. */
void reclaimer_set_base_level_size(struct reclaimer *reclaimer, uint64_t size);

struct rocks_usage reclaimer_usage(struct reclaimer *reclaimer);
uint64_t reclaimer_garbage_of(struct reclaimer *reclaimer, struct bytes from, struct bytes to);
uint64_t reclaimer_size_of(const struct reclaimer *reclaimer, struct bytes from, struct bytes to);
void reclaimer_run(struct reclaimer *reclaimer, struct reclaim_order order);

#endif
