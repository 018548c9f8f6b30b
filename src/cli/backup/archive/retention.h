/* Decides which base backups of an archive expire
 * (docs/decisions/0166). Does no I/O.
 *
 * A full base makes all earlier ones expire once it is as old as the retention period by two
 * measures: the cluster's clock, and the time that archivers have seen elapse on a monotonic clock.
 * So a step of a clock cannot expire a base early.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_RETENTION_H
#define Q_CLI_BACKUP_ARCHIVE_RETENTION_H

#include "cli/backup/archive/format/catalog.h"

#define RETENTION_DEFAULT_MS (UINT64_C(7) * 24 * 3600 * 1000)
#define RETENTION_GRACE_MS   (UINT64_C(24) * 3600 * 1000)
/* The retention of an archive that has stored none. Nothing expires under it. */
#define RETENTION_UNKNOWN   UINT64_MAX
#define RETENTION_MARKS_MAX 128

/* A reading of a monotonic clock. Two readings are comparable if they have the same nonzero `boot`
 * id. */
struct retention_clock {
    uint64_t boot;
    uint64_t now_ms;
};

/* Records that every base up to the number `base` is at least `age_ms` old. */
struct retention_mark {
    uint64_t base;
    uint64_t age_ms;
};

struct retention {
    uint64_t retain_ms;     /* The retention period in force. */
    uint64_t pending_ms;    /* A shorter period that has been announced; 0 = none. */
    uint64_t grace_left_ms; /* Time until `pending_ms` comes into force. */
    uint64_t damaged_base;  /* A damaged base, which does not make earlier ones expire; 0 = none. */
    struct retention_clock clock; /* When the ages and `grace_left_ms` were last updated. */
    struct retention_mark marks[RETENTION_MARKS_MAX]; /* Sorted by base number. */
    size_t mark_count;
};

/* Initializes the retention of an archive that has stored none. The ages of the bases are taken
 * from the catalog, so call this before the catalog advances. */
void retention_init(struct retention *retention,
                    const struct catalog *catalog,
                    struct retention_clock clock);
/* Adds the time since the retention was stored to the ages. That time does not count toward the
 * grace period, because no warning was printed during it. */
void retention_resume(struct retention *retention,
                      const struct catalog *catalog,
                      struct retention_clock clock);
/* Applies the archiver's command-line flags; `wanted_ms` is 0 if no period was given. A longer or
 * confirmed period is in force at once. A shorter one is pending for a grace period, and is
 * withdrawn if the archiver restarts without it. */
void retention_request(struct retention *retention, uint64_t wanted_ms, bool is_confirmed);
/* Counts elapsed time, and notes new bases. Returns true if anything other than the ages has
 * changed. */
bool retention_advance(struct retention *retention,
                       const struct catalog *catalog,
                       struct retention_clock clock);

/* The next two functions return a count of bases, from the start of the catalog. */

/* Counts the bases that have expired. */
size_t retention_expired_count(const struct retention *retention, const struct catalog *catalog);
/* Counts the bases to delete next when the destination is full: the fewest expired ones that free
 * any space. */
size_t retention_spare_count(const struct retention *retention, const struct catalog *catalog);

/* Returns the default interval between full bases. */
uint64_t retention_base_interval_ms(const struct retention *retention);

/* Removes the first `count` bases from the catalog, and the spans before the next base, which must
 * be a full one. */
void catalog_drop_bases(struct catalog *catalog, size_t count);

/* Encodes the retention (docs/formats/archive-retention.md). */
void retention_write(struct buf *out, const struct retention *retention, uint64_t archive_id);
/* Returns Q_OK, Q_EPROTO for a later format, or Q_ECORRUPT. */
int retention_read(struct bytes in, uint64_t archive_id, struct retention *out_retention);

#endif
