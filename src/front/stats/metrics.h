/* The front end's counters, and the /metrics page in Prometheus text format.
 * docs/reference/metrics.md lists every metric; a test compares that list with the page. */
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

/* Resource usage of the whole process, for INFO. */
struct process_usage {
    uint64_t allocated_bytes;
    uint64_t active_bytes; /* The pages that hold those allocations. */
    uint64_t resident_bytes;
    uint64_t resident_peak_bytes;
    uint64_t user_us;
    uint64_t system_us;
    uint64_t thread_user_us; /* For the calling thread. */
    uint64_t thread_system_us;
    uint64_t machine_bytes; /* Physical memory. */
};

struct metrics {
    uint64_t (*now_us)(void); /* Monotonic. */
    struct histogram requests[METRICS_OPS][METRICS_LEVELS];
    uint64_t errors[METRICS_ERRORS]; /* Error replies, by their first word. */
    struct histogram log_writes;     /* Updated by the log writer. */
    struct histogram turns;          /* Updated by the loop that drives the node. */
    struct histogram applies;        /* Updated by the node (node/context/apply_timer.h). */
    struct command_stats commands;
    struct latency_spikes spikes;
    struct front_history *history;               /* Owned by the server; NULL = none is kept. */
    struct process_usage (*process_usage)(void); /* NULL = not known. */
    struct client_traffic (*client_traffic)(void *context); /* NULL = not known. */
    void (*release_memory)(void);                           /* For MEMORY PURGE. May be NULL. */
    /* Bytes of `allocated_bytes` that caches give back under maxmemory. May be NULL. */
    uint64_t (*shrinkable_memory)(void *context);
    /* Appends the metrics that only the server process has. */
    void (*print_process)(void *context, struct buf *out);
    void *context;
};

/* Call when a request is submitted to the node; returns the start time. If `metrics` is NULL
 * nothing is timed, as in the simulator, whose clock stands still during a call. */
uint64_t metrics_begin(const struct metrics *metrics);
/* Call when the request is answered, whatever the answer. Returns its duration in microseconds, or
 * 0 if `metrics` is NULL. */
uint64_t metrics_answered(struct metrics *metrics,
                          enum op op,
                          enum cluster_level level,
                          uint64_t began_us);

/* Counts the node's reply (in the format of db/reply.h) if it is an error. */
void metrics_check(struct metrics *metrics, struct bytes reply);

void metrics_print(struct buf *out, const struct front *front);
/* Replicas on this node whose keys are still being converted after an upgrade. */
size_t metrics_converting_count(const struct groups *groups);

/* ---- helpers for other modules that print metrics ---- */

/* Prints the HELP and TYPE lines of a metric family. `type` is counter, gauge or histogram. */
void metrics_family(struct buf *out, const char *name, const char *type, const char *help);
/* Prints a family that has one value and no labels. */
void metrics_number(
    struct buf *out, const char *name, const char *type, const char *help, double value);

#endif
