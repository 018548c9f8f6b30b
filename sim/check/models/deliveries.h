/* The checker `deliveries`: numbered jobs that are pushed to lists and taken by blocking pops.
 *
 *   - A job is taken at most once, and only if its push was not refused.
 *   - An acknowledged job is taken or still there, unless a pop in doubt can have taken it. A pop
 *     that timed out or was unblocked is not in doubt.
 *   - A blocking pop in doubt waits for its outcome (sim/workload/commands/consumer.c).
 *   - No pop times out while a job is in one of its lists from its start to its end.
 */
#ifndef Q_SIM_CHECK_MODELS_DELIVERIES_H
#define Q_SIM_CHECK_MODELS_DELIVERIES_H

#include "sim/check/violation.h"

#define DELIVERIES_MAX   2048
#define POP_TIMEOUTS_MAX 1024
#define DELIVERY_LISTS   2

struct delivery {
    uint64_t acknowledged_us; /* 0 = not acknowledged. */
    uint32_t list;
    bool is_refused;
    bool is_found;
};

struct pop_timeout {
    uint64_t began_us;
    uint64_t ended_us;
    uint32_t list_count; /* The pop waited on lists 0 to list_count - 1. */
};

struct deliveries {
    struct violation *violation;
    struct delivery all[DELIVERIES_MAX];
    struct pop_timeout timeouts[POP_TIMEOUTS_MAX];
    uint32_t count;
    uint32_t timeout_count;
    uint32_t pops_in_doubt;
};

/* Records a push to `list`, and returns the job's number. There must be room. */
uint32_t deliveries_push(struct deliveries *deliveries, uint32_t list);
void deliveries_acknowledged(struct deliveries *deliveries, uint32_t job, uint64_t now_us);
void deliveries_refused(struct deliveries *deliveries, uint32_t job);
void deliveries_timed_out(struct deliveries *deliveries, struct pop_timeout timeout);
/* Records that a pop, or the final read of a list, which began at `began_us`, has returned the
 * job. */
void deliveries_found(struct deliveries *deliveries, int64_t job, uint64_t began_us);
/* Checks for lost jobs. Call after the final read of every list. */
void deliveries_close(struct deliveries *deliveries);

#endif
