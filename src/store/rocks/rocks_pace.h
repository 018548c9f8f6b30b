/* Slows the store's background threads down, so that they do not delay clients. Internal to
 * store/rocks.
 *
 * A thread works in short slices, and rests after each. It rests to spare the CPU while clients are
 * being served, and to keep within the share of the disk's time that the node allows background
 * work (docs/decisions/0159). Urgent work never rests. All work, urgent or not,
 * waits for its earlier writes, so that a sync of the log finds a short queue at the disk.
 */
#ifndef Q_STORE_ROCKS_ROCKS_PACE_H
#define Q_STORE_ROCKS_ROCKS_PACE_H

#include "store/rocks/rocks_space.h"

#include <stdatomic.h>

enum pace_need { PACE_ANY_TIME, PACE_SOON, PACE_NOW };

/* Reasons for compactions to be urgent. */
enum pace_reason {
    PACE_FOR_WRITES = 1, /* The backlog of compactions would soon stall flushes. */
    PACE_FOR_SPACE = 2,
    PACE_FOR_INGESTION = 4, /* A snapshot cannot be installed until its range is compacted. */
};

/* Shared by all threads of one engine. Zeroed, it makes no thread rest. */
struct rocks_pace {
    _Atomic uint64_t reads; /* These three come from struct rocks_foreground. */
    _Atomic uint64_t written;
    atomic_uint disk_withheld;
    atomic_uint reasons;          /* Bits of enum pace_reason. */
    atomic_uint *process_reasons; /* See struct rocks_settings. */
};

void rocks_pace_follow(struct rocks_pace *pace, struct rocks_foreground foreground);
void rocks_pace_set_reason(struct rocks_pace *pace, enum pace_reason reason, bool holds);
/* Whether this engine, or another that shares its compaction thread, has a reason for urgency. */
bool rocks_pace_is_urgent(const struct rocks_pace *pace);
/* Removes this engine's reasons from the count in `process_reasons`. */
void rocks_pace_deinit(struct rocks_pace *pace);

/* The rest that follows a slice of `worked_us`, including its waits for the disk. */
uint64_t rocks_pace_rest_us(enum pace_need need,
                            bool has_clients,
                            unsigned disk_percent,
                            uint64_t worked_us);

/* One flush, compaction or scan. The caller sets the first three fields, and zeroes the others. */
struct paced_job {
    const struct rocks_pace *pace;
    enum pace_need (*need)(void *context); /* Also polled during a rest; PACE_NOW ends the rest. */
    void *context;
    size_t size; /* Bytes done since the clock was read. */
    uint64_t slice_began_us;
    uint64_t foreground_work; /* The sum of `reads` and `written` at the last rest. */
    uint64_t has_clients_until_us;
};

/* Counts bytes of work, and rests if they end a slice. */
void paced_job_step(struct paced_job *job, size_t size);

/* Bounds the queued writes of a file that RocksDB's SstFileWriter writes, for which the C API has
 * no option. Errors are ignored: the writer's own sync reports them. */
struct writeback {
    int fd;      /* Negative if the file could not be opened. */
    size_t size; /* Bytes added since the last wait. */
};
struct writeback writeback_open(const char *path);
void writeback_step(struct writeback *writeback, size_t size);
void writeback_close(struct writeback *writeback);

#endif
