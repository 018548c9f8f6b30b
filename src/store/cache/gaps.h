/* Key ranges that are known to hold only deleted rows (docs/decisions/0068).
 *
 * A deleted row stays until a compaction, and every scan of its range steps over it. That makes a
 * queue such as the expiry index quadratic. So a scan that has crossed many deleted rows records
 * the range as a *gap*, and later scans seek past it.
 *
 * The set is a cache: forgetting a gap changes no result. */
#ifndef Q_STORE_CACHE_GAPS_H
#define Q_STORE_CACHE_GAPS_H

#include "base/os/buf.h"

/* Stepping over fewer rows is cheaper than a seek. */
#define GAP_ROWS_MIN 256
/* Beyond this memory, the least recently used gaps are forgotten. */
#define GAPS_SIZE_MAX ((size_t)128 * 1024)
/* Every put is checked against the gaps, so unused gaps cost time. A gap is forgotten once it has
 * been unused for this many writes per deleted row in it. Finding it again then costs little
 * compared with those writes. */
#define GAP_WRITES_PER_ROW 16

/* The first put into a gap splits it into a head and a tail. Later puts only shorten those. */
enum gap_part { GAP_WHOLE, GAP_HEAD, GAP_TAIL };

struct gap {
    struct bytes from; /* The range [from, to), in `keys`. */
    struct bytes to;
    enum gap_part part;
    uint64_t row_count; /* Approximate number of deleted rows. */
    uint64_t used_at;   /* `write_count` at the last use. */
    uint8_t keys[];
};

/* Zeroed: empty. */
struct gaps {
    struct gap **sorted; /* Owned, like each gap. They are disjoint. */
    size_t count;
    size_t size;       /* Bytes. */
    uint64_t rows_min; /* Replaces GAP_ROWS_MIN unless 0. */
    /* The set's owner raises this whenever the rows change. A scan uses the set only if the scan's
     * version equals this one. */
    uint64_t version;
    uint64_t write_count;
    uint64_t sweep_at;
};

/* Forgets all gaps, frees their memory and raises the version. */
void gaps_clear(struct gaps *gaps);
/* Notes that the key has a value, which splits or shortens its gap. Gaps before the key keep their
 * index in `sorted`. */
void gaps_note_put(struct gaps *gaps, struct bytes key);
/* Counts writes, and forgets the gaps that have not been used for long. */
void gaps_age(struct gaps *gaps, size_t write_count);

/* The state of one scan that uses and records gaps. */
struct gap_scan {
    struct gaps *gaps; /* Borrowed. */
    uint64_t version;  /* Version of the rows that the scan reads. */
    struct buf since;  /* Owned: no live row lies between this key and the scan's position. */
    uint64_t skipped;  /* The caller adds the deleted rows that it steps over. */
    bool has_jumped;
};

/* Call when the scan starts at `from`, or seeks to `from` over rows that may be live. */
void gap_scan_restart(struct gap_scan *scan, struct bytes from);
/* Returns the end of the gap that contains the key; empty if there is none. Borrowed until the set
 * changes. */
struct bytes gap_scan_jump(struct gap_scan *scan, struct bytes key);
/* Returns the start of the first gap after the key; empty if there is none. Borrowed until the set
 * changes. */
struct bytes gap_scan_next_gap(const struct gap_scan *scan, struct bytes key);
/* Call when the scan has reached `key`, a live row or its upper bound (empty if it has none).
 * Records a gap up to `key` if the scan has crossed enough deleted rows. */
void gap_scan_reach(struct gap_scan *scan, struct bytes key);

#endif
