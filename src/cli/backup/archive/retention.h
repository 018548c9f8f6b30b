/* Decides which bases of an archive expire (docs/decisions/0166-retention-by-elapsed-time.md).
 * Does no I/O.
 *
 * A full base makes all earlier ones expire once it is as old as the retention by two measures: the
 * cluster's clock, and the time that archivers have seen elapse. No step of a clock changes the
 * second. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RETENTION_H
#define Q_CLI_BACKUP_ARCHIVE_RETENTION_H

#include "cli/backup/archive/format/catalog.h"

#define RETENTION_DEFAULT_MS (UINT64_C(7) * 24 * 3600 * 1000)
#define RETENTION_GRACE_MS   (UINT64_C(24) * 3600 * 1000)
/* The retention of an archive that has stored none. Nothing expires under it. */
#define RETENTION_UNKNOWN   UINT64_MAX
#define RETENTION_MARKS_MAX 128

/* A reading of a monotonic clock. Two can be compared if they have the same boot, other than 0. */
struct retention_clock {
    uint64_t boot;
    uint64_t now_ms;
};

/* Every base up to this number is at least so old. */
struct retention_mark {
    uint64_t base;
    uint64_t age_ms;
};

struct retention {
    uint64_t retain_ms;           /* In force. */
    uint64_t pending_ms;          /* A shorter one that is announced; 0 = none. */
    uint64_t grace_left_ms;       /* Until that is in force. */
    uint64_t damaged_base;        /* Earlier bases do not expire in its favour; 0 = none. */
    struct retention_clock clock; /* At which the ages and the grace period were right. */
    struct retention_mark marks[RETENTION_MARKS_MAX]; /* By ascending base. */
    size_t mark_count;
};

/* For an archive that has stored no retention. The ages of its bases are taken from the catalog,
 * so call it before the catalog advances. */
void retention_init(struct retention *retention,
                    const struct catalog *catalog,
                    struct retention_clock clock);
/* Counts the time since it was stored, but not as a grace period: no warning was given in it. */
void retention_resume(struct retention *retention,
                      const struct catalog *catalog,
                      struct retention_clock clock);
/* Applies the flags of a start; `wanted_ms` 0 = none is given. A longer or confirmed retention is
 * in force at once. A shorter one is pending, and is withdrawn by a start that does not repeat it.
 */
void retention_request(struct retention *retention, uint64_t wanted_ms, bool is_confirmed);
/* Counts elapsed time, and notes new bases. True if more than ages has changed. */
bool retention_advance(struct retention *retention,
                       const struct catalog *catalog,
                       struct retention_clock clock);

/* Both return a number of bases at the start of the catalog. */

/* Those that have expired. */
size_t retention_expired_count(const struct retention *retention, const struct catalog *catalog);
/* Those that a full destination gives up next: the fewest expired ones that free anything. */
size_t retention_spare_count(const struct retention *retention, const struct catalog *catalog);

/* The default age at which a full base is renewed. */
uint64_t retention_base_interval_ms(const struct retention *retention);

/* Forgets the first bases, and the spans before the next one, which must be full. */
void catalog_drop_bases(struct catalog *catalog, size_t count);

/* The stored form (docs/formats/archive-retention.md). */
void retention_write(struct buf *out, const struct retention *retention, uint64_t archive_id);
/* Q_OK, Q_EPROTO for a later format, or Q_ECORRUPT. */
int retention_read(struct bytes in, uint64_t archive_id, struct retention *out_retention);

#endif
