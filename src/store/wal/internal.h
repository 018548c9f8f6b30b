/* The state and functions that the parts of the write-ahead log (store/wal/wal.h) share. A *stream*
 * is one group's records. A *job* writes and syncs one batch of records. A *spare* is the file of
 * an old segment, kept for reuse.
 *
 * While a job is in flight, `job` and `device` belong to the thread that executes it, and
 * everything else to the owner's thread. At all other times everything belongs to the owner's
 * thread.
 */
#ifndef Q_STORE_WAL_INTERNAL_H
#define Q_STORE_WAL_INTERNAL_H

#include "base/os/buf.h"
#include "store/wal/format.h"
#include "store/wal/history.h"
#include "store/wal/wal.h"

#define WAL_DIRECTORY       "wal"
#define WAL_CUT_NAME        "cut" /* An empty file, which exists while wal_is_cut. */
#define WAL_PATH_SIZE       32
#define WAL_SPARE_MAX       2     /* The default of wal_options.spare_max. */
#define WAL_STREAM_SLOTS    16384 /* Size of the hash table: twice WAL_STREAMS_MAX. */
#define WAL_SEGMENT_MINIMUM 4096
/* A new segment file is zero-filled this far ahead of its end, after the sync, so that later
 * batches land in blocks that already exist. Their fdatasync then has no file system journal to
 * write (89 us instead of 136 us). The next commit waits for the zeros, so the size is small: 1 MiB
 * doubles the p99 latency. */
#define WAL_ZERO_AHEAD ((uint64_t)128 * 1024)

#define WAL_DELETED_MAX 64
/* The segment of entries that no job has taken yet. It sorts after every real one. */
#define WAL_SEGMENT_PENDING UINT64_MAX

/* Consecutive entries of one stream and term in one segment. */
struct wal_span {
    uint64_t first;
    uint64_t last;
    uint64_t term;
    uint64_t previous_term; /* Term of the entry before `first`; 0 = unknown. */
    struct wal_position at; /* Position of the batch that holds `first`. */
};

struct wal_stream {
    group_id id;
    uint64_t last_index; /* Index of the newest ENTRY appended; 0 = none. */
    uint64_t released;
    uint64_t pending_newest; /* Highest index among the pending entries; 0 = none. */
    bool is_touched;         /* The stream is in wal.touched. */
    wal_lsn state_ticket;    /* Log position just after the latest STATE. */
    bool has_state;
    bool is_forgotten; /* Nothing of the stream is needed, and its slot may be reused. */
    uint16_t state_size;
    uint8_t *state; /* Owned: WAL_STATE_SIZE_MAX bytes, made with the first STATE. */

    /* Owned: the stream's entries on disk, ascending. They may have a gap during recovery of the
     * log, while it replays entries that a later record replaces. */
    struct wal_span *spans;
    size_t span_count;
    size_t span_capacity;
    uint64_t retained_from; /* The first index that the stream wants retained; 0 = none. */
};

/* What the owner knows of a segment. */
struct wal_segment {
    uint64_t number;
    uint64_t size;    /* Size of the file. */
    uint64_t end;     /* End of its durable batches. */
    uint64_t *newest; /* Owned. By stream slot: highest live index, 0 = none. */
    size_t newest_count;
};

/* A segment that has left the log but is retained for lagging replicas (store/wal/history.h). Its
 * file is named like a spare, but is not reused. */
struct wal_retained {
    uint64_t number;
    uint64_t end; /* End of its batches. */
    uint32_t spare;
};

struct wal_history {
    struct wal_retained *segments; /* Owned. Oldest first. */
    size_t count;
    size_t dropped_count; /* The oldest segments, which only wait to be deleted. */
    uint64_t size;        /* Bytes of all segments, including those that the job deletes. */
};

struct wal_kept_span {
    group_id stream;
    struct wal_span span; /* Its `previous_term` is not used, and `at` may be an earlier batch. */
};

/* The entries that outlast resets of their streams (store/wal/kept.h). */
struct wal_kept {
    struct wal_kept_span *items; /* Owned. Disjoint, and ascending by stream and index. */
    size_t count;
    size_t capacity;
};

struct wal_retired {
    uint64_t number;
    bool is_removed;              /* Delete the file instead of keeping it as a spare. */
    struct wal_retained retained; /* Zeroed unless the segment is retained. */
    size_t trailer_size;          /* Its part of job.trailers. */
};

/* The files, as the executor of jobs sees them. */
struct wal_device {
    const struct files *files;
    uint64_t segment_size;
    uint32_t spare_max;
    struct file *file; /* Owned. The newest segment, NULL before the first. */
    uint64_t file_size;
    uint64_t stale_size; /* Up to here, `file` may have bytes of an earlier use. */
    uint32_t *spares;    /* Owned. Numbers of the spare files. */
    uint32_t spare_count;
    uint32_t spare_next; /* Above every number in use. */
};

struct wal_job {
    struct buf buffer; /* Room for the header, then the body, padded. */
    struct wal_batch batch;
    bool rolls;                  /* The batch is the first of a new segment. */
    bool shrinks;                /* No spare is kept. */
    struct wal_retired *retired; /* Owned. Segments that are unneeded once this job is synced. */
    size_t retired_count;
    struct buf trailers;
    uint32_t deleted[WAL_DELETED_MAX]; /* Spare numbers of dropped segments. */
    size_t deleted_count;
    uint64_t deleted_size;
    wal_lsn ticket;
};

struct wal {
    struct wal_device device;
    struct wal_job job;
    struct buf pending; /* As job.buffer, without padding. Empty when nothing is pending. */
    uint32_t pending_count;
    wal_lsn appended;
    wal_lsn durable;
    bool in_flight;
    bool failed;
    bool is_cut;
    bool wants_shrink; /* This and `wants_roll` apply to the next job. */
    bool wants_roll;
    uint64_t head_size; /* Size of the newest segment's first batch; 0 after recovery. */
    /* Oldest segments that the last job could not retire yet, though unneeded. */
    size_t deferred_count;

    struct wal_position durable_at; /* End of the last batch known to be synced. */
    struct wal_position write_at;   /* Where the next batch goes, if it fits. */
    uint64_t number_next;           /* Number of the next segment. */
    struct wal_segment *segments;   /* Owned. Oldest first. */
    size_t segment_count;
    size_t segment_capacity;
    struct wal_history history;
    struct wal_kept kept;

    struct wal_stream *streams; /* Owned. The slots of forgotten streams are reused. */
    size_t stream_count;
    size_t stream_capacity;
    uint16_t *stream_table; /* Owned. Slot + 1 by hash of the id, 0 = free. */
    size_t stream_last;     /* Slot found last: most lookups ask for the same one again. */
    uint16_t *touched;      /* Owned. Slots with pending entries. */
    size_t touched_count;

    uint64_t syncs;
    uint64_t batches_bytes;
    uint32_t spare_count; /* The owner's copy of device.spare_count. */
};

/* wal.c */

/* Makes sure that a job will run, by appending a stream's STATE again if nothing is pending. */
void wal_request_job(struct wal *wal);

/* index.c: tracks which segments still hold needed entries. */

#define WAL_SLOT_NONE SIZE_MAX

/* The slot of a stream, or WAL_SLOT_NONE. */
size_t wal_slot_find(struct wal *wal, group_id stream);
/* Like wal_slot_find, but creates a missing slot. Returns WAL_SLOT_NONE if there are
 * WAL_STREAMS_MAX streams already and none is forgotten. */
size_t wal_slot_get(struct wal *wal, group_id stream);
/* NULL if there is no such stream. */
struct wal_stream *wal_stream_find(struct wal *wal, group_id stream);
void wal_index_entry(struct wal *wal, size_t slot, uint64_t index, uint64_t term);
void wal_index_state(struct wal *wal, size_t slot, struct bytes state);
void wal_index_reset(struct wal *wal, size_t slot);
void wal_index_forget(struct wal *wal, size_t slot);
/* Records that the pending entries are in the batch at `batch`, in the newest segment. */
void wal_index_place_pending(struct wal *wal, struct wal_position batch);
struct wal_segment *wal_segment_add(struct wal *wal, uint64_t number);
/* Forgets the `count` oldest segments. */
void wal_segments_drop(struct wal *wal, size_t count);
/* How many of the oldest segments, never the newest, hold nothing that is needed. */
size_t wal_segments_free_count(const struct wal *wal);
void wal_index_deinit(struct wal *wal);

/* spans.c */

/* The position of the first span that ends at or after `index`, or span_count. */
size_t wal_span_find(const struct wal_stream *stream, uint64_t index);
/* The first span that ends at or after `index`, or NULL. */
const struct wal_span *wal_span_from(struct wal *wal, group_id stream, uint64_t index);
/* These two replace all entries with the same or a higher index. */
void wal_spans_append(struct wal_stream *stream, struct wal_span span);
void wal_spans_add_entry(struct wal_stream *stream, uint64_t index, uint64_t term);
void wal_spans_place_pending(struct wal_stream *stream, struct wal_position batch);
void wal_spans_trim_before(struct wal_stream *stream, uint64_t segment);

/* kept.c */

/* The oldest segment with a kept entry, or WAL_SEGMENT_PENDING. */
uint64_t wal_kept_oldest(const struct wal_kept *kept);
void wal_kept_trim_before(struct wal_kept *kept, uint64_t segment);

/* scan.c */

/* Aims the cursor at the span's entries from `first` to at most `last`. */
void wal_cursor_aim(struct wal_cursor *cursor,
                    group_id stream,
                    const struct wal_span *span,
                    uint64_t first,
                    uint64_t last);

/* retention.c */

/* NULL if the segment is not retained. */
const struct wal_retained *wal_retained_find(const struct wal *wal, uint64_t segment);
/* The bytes of the retained segments from `segment` on. */
uint64_t wal_retained_size_from(const struct wal_history *history, uint64_t segment);
void wal_retained_add(struct wal *wal, struct wal_retained segment);
/* For a segment that the next job takes out of the log: retains it if a lagging replica may need
 * it, and otherwise drops its entries from the index. */
void wal_retention_decide(struct wal *wal,
                          const struct wal_segment *segment,
                          struct wal_retired *retired);
/* Hands some dropped segments to the next job. */
void wal_retention_choose_deleted(struct wal *wal);

/* trailer.c */

void wal_trailer_encode(const struct wal *wal, const struct wal_retained *segment, struct buf *out);
/* Before recovery: adds a trailer's index to the history. A malformed one empties the history, and
 * returns false. */
bool wal_trailer_apply(struct wal *wal, const struct wal_retained *segment, struct bytes index);
/* Before recovery: retains the spare files whose segments lead up to `oldest` without a gap. */
void wal_history_load(struct wal *wal, uint64_t oldest, const uint32_t *spares, size_t count);

/* device.c: called by the executor of a job, and by recovery. */

void wal_segment_path(uint64_t number, char out_path[WAL_PATH_SIZE]);
void wal_spare_path(uint32_t number, char out_path[WAL_PATH_SIZE]);
int wal_device_write(struct wal_device *device, struct wal_job *job);
int wal_device_sync(struct wal_device *device, const struct wal_job *job);
void wal_device_deinit(struct wal_device *device);

/* recovery.c */

int wal_recover(struct wal *wal, const struct wal_visitor *visitor, char *error, size_t error_size);

#endif
