/* Replaces a range of an engine's keys with sorted files that were written beside the engine.
 *
 * The rows are written as numbered parts, in key order, while the old rows stay readable. Then the
 * owner calls `clear` until the old rows are gone, `ingest`, and `reopen`. After a crash the range
 * has its old rows, none, or all new ones; in the first two cases these steps can be repeated.
 */
#ifndef Q_STORE_INGESTER_H
#define Q_STORE_INGESTER_H

#include "store/cache/write_cache.h"
#include "store/file.h"

/* Below the data directory. The caller creates and syncs the directory, and removes the parts. */
#define INGEST_DIRECTORY   "snapshots"
#define INGEST_PART_PREFIX "part-"
#define INGEST_PART_PATH   INGEST_DIRECTORY "/" INGEST_PART_PREFIX "%u"
#define INGEST_PATH_SIZE   32

struct ingester {
    struct flusher worker;  /* Runs jobs away from the owner's thread. */
    uint64_t part_size_min; /* Smaller parts are not worth a separate file. */

    /* The following functions block, so call them in jobs. They return an engine's errors. */

    /* Starts a part, replacing any file of that name. No other part may be open. */
    int (*begin_part)(struct ingester *ingester, uint32_t number);
    int (*put)(struct ingester *ingester, struct bytes key, struct bytes value);
    /* Closes the part, which has at least one row, and syncs it. */
    int (*end_part)(struct ingester *ingester);
    /* Closes the open part, if there is one, without completing it. */
    void (*abandon_part)(struct ingester *ingester);
    /* Undoes what an interrupted `ingest` has written into a part. NULL if `ingest` never does
     * that. */
    int (*restore_part)(struct ingester *ingester, uint32_t number);
    /* Adds the first `count` parts to the cleared range, atomically. Their files may be gone
     * afterwards. The rows are persistent after the engine's next flush at the latest. */
    int (*ingest)(struct ingester *ingester, struct bytes from, struct bytes to, uint32_t count);

    /* The following are for the owner's thread. */

    /* Deletes the keys [from, to). Q_EAGAIN, only without `wait`: call again later. The owner must
     * not write them before `reopen`. */
    int (*clear)(struct ingester *ingester, struct bytes from, struct bytes to, bool wait);
    /* Ends the state that `clear` began; no job may be running. Reads then find the ingested
     * rows. */
    void (*reopen)(struct ingester *ingester);
    void (*destroy)(struct ingester *ingester);
};

/* For an engine in memory: it holds all rows at once, and runs jobs in the caller's thread. Both
 * arguments are borrowed. The caller owns the result. */
struct ingester *memory_ingester_new(struct engine *engine, struct files *files);

/* For the write-back cache `table` in front of an engine from rocks_open_below_cache; both are
 * borrowed. The parts are RocksDB's table files. `directory` is the absolute data directory. The
 * caller owns the result. */
struct ingester *rocks_ingester_new(struct engine *table,
                                    struct engine *rocks,
                                    const char *directory,
                                    struct flusher worker);

#endif
