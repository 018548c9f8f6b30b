/* The write-ahead log of a node, shared by all replication groups. Each group's records form a
 * stream. docs/formats/wal.md has the format and the recovery algorithm.
 *
 * Records are appended to a buffer in memory. A *job* takes the buffer, writes it as one batch and
 * syncs it. One job is in flight at a time, which batches syncs: what is appended during a job
 * forms the next batch. The owner (the node's thread) calls everything except wal_job_write and
 * wal_job_sync. Those two block, touch only the job and the files, and are called by the job's
 * executor: the log thread in the server, or the simulator's disk.
 *
 * There are two main kinds of record. An ENTRY has a stream and an index; a later one with a lower
 * or equal index replaces the stream's entries from that index on. A STATE is a small value per
 * stream, of which the latest counts. The log rewrites every stream's latest STATE at the head of
 * each new segment, so that old segments can be recycled once wal_release has released their
 * entries. A FORGET record ends a stream.
 *
 * A failed write or sync is final: the log refuses everything afterwards, and the node must stop.
 */
#ifndef Q_STORE_WAL_WAL_H
#define Q_STORE_WAL_WAL_H

#include "base/bytes.h"
#include "base/ids.h"
#include "store/file.h"

struct wal;

/* A log sequence number: the bytes of all records that this process has appended. A record is
 * durable when wal_durable() >= the value returned by its append. */
typedef uint64_t wal_lsn;

#define WAL_SEGMENT_SIZE_DEFAULT ((uint64_t)64 * 1024 * 1024)
/* Twice the maximum number of groups, because removed groups may not be forgotten yet when new ones
 * are created. */
#define WAL_STREAMS_MAX    8192
#define WAL_STATE_SIZE_MAX 1024

struct wal_entry {
    group_id stream;
    uint64_t index;
    uint64_t term;
    hlc_time hlc;
    uint8_t kind;
    struct bytes payload;
};

/* Receives the log's records, in log order, during recovery. Arguments are borrowed during the
 * call. */
struct wal_visitor {
    void *context;
    void (*entry)(void *context, const struct wal_entry *entry);
    void (*state)(void *context, group_id stream, struct bytes state);
    /* Every earlier entry of the stream is void. */
    void (*reset)(void *context, group_id stream);
    /* Like `reset`, but the stream's state is void too: the stream no longer exists. */
    void (*forget)(void *context, group_id stream);
};

struct wal_options {
    uint64_t segment_size; /* Simulator and tests use small ones. */
    uint32_t spare_max;    /* Recycled segments kept; default 2. */
    uint64_t seed;         /* The first segment number, used only in an empty directory. */
};

/* Opens and recovers the log, creating the directory `wal/` if needed. Returns Q_OK, Q_EIO,
 * Q_ENOSPC, or Q_ECORRUPT if a record that is known to be durable is damaged. `error` then names
 * the file and the offset, and says what to do. An unreadable last batch is dropped and zeroed, and
 * is not an error: see wal_is_cut. */
int wal_open(struct files *files,
             const struct wal_options *options,
             const struct wal_visitor *visitor,
             struct wal **out_wal,
             char *error,
             size_t error_size);
/* Returns false to stop. The entry is borrowed during the call. */
typedef bool (*wal_entry_fn)(void *context, const struct wal_entry *entry);
/* Reads the entries that wal_open visited once more, in the same order. Allowed only before the
 * first job. Returns Q_OK, also if `visit` has stopped it, or a file error with a text in
 * `error`. */
int wal_replay(struct wal *wal, wal_entry_fn visit, void *context, char *error, size_t error_size);
/* Whether this start or an earlier one has dropped an unreadable last batch. That batch was torn by
 * a crash, or it was synced and then damaged: the log cannot tell. */
bool wal_is_cut(const struct wal *wal);
/* Call once nothing depends on the dropped batch. Returns Q_OK or a file error. A power cut soon
 * afterwards may undo it. */
int wal_forget_cut(struct wal *wal);
/* Must not be called while a job is being executed. NULL is fine. */
void wal_close(struct wal *wal);

/* Copies the record into the pending batch. Cannot fail. */
wal_lsn wal_append_entry(struct wal *wal, const struct wal_entry *entry);
wal_lsn wal_append_state(struct wal *wal, group_id stream, struct bytes state);
/* Voids every earlier entry of the stream (a snapshot replaced them). */
wal_lsn wal_append_reset(struct wal *wal, group_id stream);
/* Ends a stream: voids its entries and its state (the replica is not here any more). */
wal_lsn wal_append_forget(struct wal *wal, group_id stream);
/* Entries of the stream with an index <= upto are not needed any more. */
void wal_release(struct wal *wal, group_id stream, uint64_t upto);

/* Frees disk space with the next job, by deleting spare files and released segments. If the newest
 * segment holds more than `tail_max` bytes, a new one is begun so that the old one can be freed
 * later. Appends a record if a job is needed and nothing else would start one. Call it repeatedly
 * until wal_stats shows that enough is freed. */
void wal_shrink(struct wal *wal, uint64_t tail_max);

wal_lsn wal_appended(const struct wal *wal); /* Everything appended so far. */
wal_lsn wal_durable(const struct wal *wal);
bool wal_has_pending(const struct wal *wal);
bool wal_in_flight(const struct wal *wal);
bool wal_has_failed(const struct wal *wal);

/* Starts a job with the pending records. Returns false if there are none, a job is in flight, or
 * the log has failed. */
bool wal_job_begin(struct wal *wal);
/* Both block, and return Q_OK, Q_EIO or Q_ENOSPC. The write also creates the next segment when the
 * current one is full. */
int wal_job_write(struct wal *wal);
int wal_job_sync(struct wal *wal);
/* In the owner's thread: ends the job with `result`, the first error of its write and sync, or
 * Q_OK. Advances wal_durable. */
void wal_job_end(struct wal *wal, int result);

struct wal_stats {
    uint64_t syncs;
    uint64_t batches_bytes;
    uint32_t segments;
    uint32_t spares;
    uint64_t disk_bytes;     /* Without `retained_bytes`. */
    uint64_t retained_bytes; /* Retained segments (history.h), until they are deleted. */
};
struct wal_stats wal_stats(const struct wal *wal);
/* The size of one segment, in bytes. */
uint64_t wal_segment_size(const struct wal *wal);

/* A stream that still needs entries in the oldest segments. Releasing it up to `index` ends its
 * hold on them. */
struct wal_holder {
    group_id stream;
    uint64_t index;
};
/* Lists up to `max` streams that keep the `segments` oldest segments, never the one being written,
 * from being recycled. Returns their number. */
size_t wal_holders(const struct wal *wal,
                   size_t segments,
                   struct wal_holder *out_holders,
                   size_t max);

#endif
