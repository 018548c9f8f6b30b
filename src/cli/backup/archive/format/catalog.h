/* The catalog says what an archive consists of (docs/formats/archive.md). An object that it does
 * not cover is garbage. This file does no I/O. */
#ifndef Q_CLI_BACKUP_ARCHIVE_FORMAT_CATALOG_H
#define Q_CLI_BACKUP_ARCHIVE_FORMAT_CATALOG_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"

#define CATALOG_REASON_SIZE 200
#define CATALOG_NAME_SIZE   64

/* A place in the archive. All of these count from its creation. */
struct catalog_position {
    uint64_t segment;
    uint64_t event_page;
    uint64_t log_size;     /* Stored bytes of segments. */
    uint64_t change_count; /* Writes to shards, and events. */
};

/* A stretch of the log without a gap. */
struct catalog_span {
    uint64_t number;
    uint64_t end_segment;
    uint64_t complete_ms;             /* Its last watermark. */
    char reason[CATALOG_REASON_SIZE]; /* Why it ended; empty for the last span. */
};

struct catalog_base {
    uint64_t number;
    uint64_t span;
    bool is_full;                  /* Otherwise it has only the leaderless keyspaces. */
    uint64_t id;                   /* Of its manifest. */
    uint64_t time_ms;              /* It has no later write. */
    uint64_t rows_size;            /* Stored bytes of its Raft shards, ... */
    uint64_t cluster_size;         /* ... and their size as the cluster reported it. */
    struct catalog_position start; /* The end of the log before it was cut. */
};

enum catalog_event_kind { CATALOG_FLUSH = 1, CATALOG_DROP = 2 };

struct catalog_event {
    enum catalog_event_kind kind;
    uint64_t time_ms;
    group_id group; /* Whose log has it. */
    uint32_t keyspace;
    char name[CATALOG_NAME_SIZE]; /* Empty if the drop of the keyspace was read first. */
};

/* Owns its arrays and buffers. */
struct catalog {
    unsigned format; /* In which the archive is continued: 1 or 2. */
    uint64_t archive_id;
    uint64_t cluster_id;
    struct catalog_position end;
    uint64_t next_base;
    uint64_t next_pack;         /* The first folder of segments that may still have to be packed. */
    struct catalog_span *spans; /* At least one; ascending, like the bases. */
    size_t span_count;
    struct catalog_base *bases; /* The first is full. */
    size_t base_count;
    struct buf events; /* Encoded: those that are in no page yet. */
    /* The saved log tracker. Empty until the last span has begun. */
    struct buf map;
    struct buf positions;
    /* The rest is of format 2. */
    uint64_t head_hash; /* Of the last segment that is not void; 0 = it has no link. */
    uint64_t full_link; /* The last segment with the whole catalog. Later commits depend on it. */
    uint64_t item_end;  /* From this segment on, none has more than its link. */
    bool is_rebuilt;    /* The archive may have gone on beyond its end. */
    bool is_final;      /* Only in a numbered catalog: its writer has committed nothing more. */
    struct buf voids;   /* Encoded: ranges of segments that were never committed. */
};

/* Times that can be restored, both included. */
struct catalog_range {
    uint64_t from_ms;
    uint64_t to_ms;
};

void catalog_init(struct catalog *catalog, uint64_t archive_id, uint64_t cluster_id);
void catalog_deinit(struct catalog *catalog);
void catalog_write(struct buf *out, const struct catalog *catalog);
/* False if it is malformed. Otherwise the caller deinits the result. */
bool catalog_read(struct bytes in, struct catalog *out_catalog);
/* The caller deinits the copy. */
void catalog_copy(struct catalog *to, const struct catalog *from);

/* The decimal number with which `text` begins; 0 if there is none, or if it is too large. */
uint64_t catalog_leading_number(const char *text);
void catalog_position_write(struct buf *out, const struct catalog_position *position);
void catalog_position_read(struct reader *r, struct catalog_position *out_position);

void catalog_event_write(struct buf *out, const struct catalog_event *event);
bool catalog_event_read(struct reader *r, struct catalog_event *out_event);

/* The events after a marker belong to the span whose number is in `group`, or to a later one. */
bool catalog_event_is_marker(const struct catalog_event *event);

struct catalog_span *catalog_last_span(const struct catalog *catalog);
/* NULL if there is none. The span of a base always exists. */
const struct catalog_span *catalog_find_span(const struct catalog *catalog, uint64_t number);
/* Records a gap, and begins a new span. A span without a base is forgotten. */
void catalog_end_span(struct catalog *catalog, const char *reason);
/* Writes the reason for a span's end when the cluster's clock has gone back, to `to_ms` or later.
 * That text is where both formats store the time. */
void catalog_step_back_reason(uint64_t by_ms, uint64_t to_ms, char out[CATALOG_REASON_SIZE]);
/* The first time of the span that the cluster's clock may have shown again later; UINT64_MAX =
 * none. A later span need not contain it, because that begins only with its base. */
uint64_t catalog_repeated_from(const struct catalog *catalog, const struct catalog_span *span);
void catalog_add_base(struct catalog *catalog, const struct catalog_base *base);

/* False if no time of the span can be restored. */
bool catalog_range_of(const struct catalog *catalog,
                      const struct catalog_span *span,
                      struct catalog_range *out_range);
/* The span's last base up to that time, or NULL. Borrowed until the catalog changes. */
const struct catalog_base *catalog_base_at(const struct catalog *catalog,
                                           const struct catalog_span *span,
                                           uint64_t at_ms,
                                           bool must_be_full);
/* The last time that can be restored; 0 = none. */
uint64_t catalog_latest_ms(const struct catalog *catalog);

/* The segments before this one are garbage. */
uint64_t catalog_first_segment(const struct catalog *catalog);
/* Whether the catalog is that of the full link in segment `number`, with later progress. */
bool catalog_has_full_link(const struct catalog *catalog, uint64_t number);
/* Whether a reader needs a segment from `first` on for its entries, or for its full link. */
bool catalog_needs_segments_from(const struct catalog *catalog, uint64_t first);
/* Moves the end to `end_segment`, if that is later, over segments that readers must skip. */
void catalog_add_void(struct catalog *catalog, uint64_t end_segment);
bool catalog_is_void(const struct catalog *catalog, uint64_t segment);

#endif
