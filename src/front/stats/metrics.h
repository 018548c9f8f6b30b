/* What the front counts, and the page that shows all there is to count: Prometheus' text form.
 *
 * docs/reference/metrics.md has every name; a test holds it against the page. */
#ifndef Q_FRONT_STATS_METRICS_H
#define Q_FRONT_STATS_METRICS_H

#include "base/histogram.h"
#include "base/os/buf.h"
#include "db/request.h"
#include "front/stats/command_stats.h"
#include "node/parts.h"

#define METRICS_OPS    OP_LIMIT
#define METRICS_LEVELS (CLUSTER_LEVEL_ALL + 1)

#define METRICS_ERRORS 13

struct front;
struct front_history;

/* For INFO; of the whole process. */
struct process_usage {
    uint64_t allocated_bytes;
    uint64_t resident_bytes;
    uint64_t resident_peak_bytes;
    uint64_t user_us;
    uint64_t system_us;
    uint64_t thread_user_us; /* Of the calling thread. */
    uint64_t thread_system_us;
    uint64_t machine_bytes; /* Physical memory. */
};

struct metrics {
    uint64_t (*now_us)(void); /* Monotonic. */
    struct histogram requests[METRICS_OPS][METRICS_LEVELS];
    uint64_t errors[METRICS_ERRORS]; /* Answers that are one, by its first word. */
    struct histogram log_writes;     /* By whoever writes the log. */
    struct histogram turns;          /* By whoever drives the node. */
    struct histogram applies;        /* By the node (node/context/apply_timer.h). */
    struct command_stats commands;
    struct latency_spikes spikes;
    uint64_t backup_lacked_functions_ms; /* Since 1970: see http/admin/outdated_backup.h. */
    uint64_t backup_lacked_users_ms;
    struct front_history *history;               /* Owned by the server; NULL = none is kept. */
    struct process_usage (*process_usage)(void); /* NULL = not known. */
    struct client_traffic (*client_traffic)(void *context); /* Likewise. */
    void (*release_memory)(void);                           /* For MEMORY PURGE. May be NULL. */
    /* Bytes of `allocated_bytes` that caches give back under maxmemory. May be NULL. */
    uint64_t (*shrinkable_memory)(void *context);
    /* Appends what only the process knows. */
    void (*print_process)(void *context, struct buf *out);
    void *context;
};

/* When a request is handed to the node. With `metrics` NULL nothing is timed: the simulator's time
 * stands still meanwhile. */
uint64_t metrics_begin(const struct metrics *metrics);
/* ... and when it is answered, whatever the answer. Returns how long it took; 0 = nobody knows. */
uint64_t metrics_answered(struct metrics *metrics,
                          enum op op,
                          enum cluster_level level,
                          uint64_t began_us);

/* What the node answered, in the form of db/reply.h: counted when it is an error. */
void metrics_check(struct metrics *metrics, struct bytes reply);

void metrics_print(struct buf *out, const struct front *front);
/* Replicas on this node whose keys are still being converted after an upgrade. */
size_t metrics_converting_count(const struct groups *groups);

/* ---- for those who print more of them ---- */

/* The two lines before a family. `type`: counter, gauge, histogram. */
void metrics_family(struct buf *out, const char *name, const char *type, const char *help);
/* A family of one number without labels. */
void metrics_number(
    struct buf *out, const char *name, const char *type, const char *help, double value);

#endif
