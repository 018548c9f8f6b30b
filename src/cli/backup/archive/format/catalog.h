/* The catalog lists what an archive consists of: its base backups, and the spans of log segments
 * (docs/formats/archive.md). An object that the catalog does not cover is garbage. This module does
 * no I/O.
 *
 * A watermark is a time before which all acknowledged writes are archived. In format 2, each
 * segment begins with a header ("link") that chains it to the previous segment. A full link
 * contains the whole catalog. A void segment is one that was never committed.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_CATALOG_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_CATALOG_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"

#define CATALOG_REASON_SIZE 200
#define CATALOG_NAME_SIZE   64

/* A position in the archive. All fields count from the archive's creation. */
struct catalog_position {
    uint64_t segment;
    uint64_t event_page;
    uint64_t log_size;     /* Stored bytes of segments. */
    uint64_t change_count; /* Writes to shards, and events. */
};

/* A part of the log without a gap. */
struct catalog_span {
    uint64_t number;
    uint64_t end_segment;
    uint64_t complete_ms;             /* The span's last watermark. */
    char reason[CATALOG_REASON_SIZE]; /* Why the span ended; empty for the last span. */
};

struct catalog_base {
    uint64_t number;
    uint64_t span;
    bool is_full;                  /* If false, the base has only the leaderless keyspaces. */
    uint64_t id;                   /* The id of the base's manifest. */
    uint64_t time_ms;              /* The base contains no write after this time. */
    uint64_t rows_size;            /* Stored bytes of the base's Raft shards. */
    uint64_t cluster_size;         /* The size of those shards as the cluster reported it. */
    struct catalog_position start; /* The end of the log just before the base was taken. */
};

enum catalog_event_kind { CATALOG_FLUSH = 1, CATALOG_DROP = 2 };

struct catalog_event {
    enum catalog_event_kind kind;
    uint64_t time_ms;
    group_id group; /* The group whose log has the event. */
    uint32_t keyspace;
    char name[CATALOG_NAME_SIZE]; /* Empty if the keyspace's drop was read before this event. */
};

/* Owns its arrays and buffers. */
struct catalog {
    unsigned format; /* 1 or 2. A writer continues every archive in format 2. */
    uint64_t archive_id;
    uint64_t cluster_id;
    struct catalog_position end;
    uint64_t next_base;
    uint64_t next_pack;         /* The first folder of segments that may still have to be packed. */
    struct catalog_span *spans; /* At least one. Sorted by number, as are the bases. */
    size_t span_count;
    struct catalog_base *bases; /* The first base is a full one. */
    size_t base_count;
    struct buf events; /* The encoded events that are not yet in an event page. */
    /* The saved state of the archiver's log tracker. Empty until the last span has begun. */
    struct buf map;
    struct buf positions;
    /* The remaining fields exist only in format 2. */
    uint64_t head_hash; /* Hash of the last segment that is not void; 0 if it has no link. */
    uint64_t full_link; /* The last segment with a full link. Later commits depend on it. */
    uint64_t item_end;  /* From this segment on, no segment contains anything but its link. */
    bool is_rebuilt;    /* The catalog was rebuilt, so data beyond its end may have been lost. */
    bool is_final;      /* Only in a numbered catalog: its writer has committed nothing more. */
    struct buf voids;   /* Encoded: ranges of segments that were never committed. */
};

/* An inclusive range of times that can be restored. */
struct catalog_range {
    uint64_t from_ms;
    uint64_t to_ms;
};

void catalog_init(struct catalog *catalog, uint64_t archive_id, uint64_t cluster_id);
void catalog_deinit(struct catalog *catalog);
void catalog_write(struct buf *out, const struct catalog *catalog);
/* Returns false if `in` is malformed. Otherwise the caller deinits the result. */
bool catalog_read(struct bytes in, struct catalog *out_catalog);
/* The caller deinits the copy. */
void catalog_copy(struct catalog *to, const struct catalog *from);

/* Returns the decimal number at the start of `text`, or 0 if there is none or it is too large. */
uint64_t catalog_leading_number(const char *text);
void catalog_position_write(struct buf *out, const struct catalog_position *position);
void catalog_position_read(struct reader *r, struct catalog_position *out_position);

void catalog_event_write(struct buf *out, const struct catalog_event *event);
bool catalog_event_read(struct reader *r, struct catalog_event *out_event);

/* A marker is a pseudo-event that begins a span. The events after it belong to the span whose
 * number is in its `group`, or to a later one. */
bool catalog_event_is_marker(const struct catalog_event *event);

struct catalog_span *catalog_last_span(const struct catalog *catalog);
/* Returns NULL if there is no such span. The span of a base always exists. */
const struct catalog_span *catalog_find_span(const struct catalog *catalog, uint64_t number);
/* Records a gap, and begins a new span. A span without a base is forgotten. */
void catalog_end_span(struct catalog *catalog, const char *reason);
/* Writes the reason for a span's end when the cluster's clock has gone back, to `to_ms` or later.
 * Both formats store that time only in this text, from which it is parsed again. */
void catalog_step_back_reason(uint64_t by_ms, uint64_t to_ms, char out[CATALOG_REASON_SIZE]);
/* Returns a time that the cluster's clock had reached before the step back in the span's reason, or
 * 0. It can be after the span's end, if the step ended a later span that had no base. */
uint64_t catalog_stepped_back_from(const struct catalog_span *span);
/* Returns the first time of the span that the cluster's clock may have shown again after stepping
 * back, or UINT64_MAX. No later span need contain that time: a span's restorable times begin only
 * with its first base. */
uint64_t catalog_repeated_from(const struct catalog *catalog, const struct catalog_span *span);
void catalog_add_base(struct catalog *catalog, const struct catalog_base *base);

/* Finds the restorable times of a span. Returns false if there are none. */
bool catalog_range_of(const struct catalog *catalog,
                      const struct catalog_span *span,
                      struct catalog_range *out_range);
/* Returns the span's last base up to `at_ms`, or NULL. The result is valid until the catalog
 * changes. */
const struct catalog_base *catalog_base_at(const struct catalog *catalog,
                                           const struct catalog_span *span,
                                           uint64_t at_ms,
                                           bool must_be_full);
/* Returns the last time that can be restored, or 0. */
uint64_t catalog_latest_ms(const struct catalog *catalog);

/* Returns the first segment that is needed. Earlier ones are garbage. */
uint64_t catalog_first_segment(const struct catalog *catalog);
/* Returns whether the catalog's last full link is the one in segment `number`. */
bool catalog_has_full_link(const struct catalog *catalog, uint64_t number);
/* Whether a reader needs a segment from `first` on for its entries, or for its full link. */
bool catalog_needs_segments_from(const struct catalog *catalog, uint64_t first);
/* Moves the end to `end_segment`, if that is later, and marks the segments in between as void. */
void catalog_add_void(struct catalog *catalog, uint64_t end_segment);
bool catalog_is_void(const struct catalog *catalog, uint64_t segment);

#endif
