/* Simulated clients of a job queue, for the checker `deliveries`. The first client pushes jobs. The
 * others wait in a blocking pop, with or without a timeout, and sometimes hang up while they wait.
 * With the option `no_ops` they also poll, and an empty pop counts as one that timed out.
 * The two queues are lists, sorted sets or streams with a consumer group (option `queue_type`).
 *
 * Clients that are waiting when the faults end keep waiting. The first client then pushes one job
 * whenever the queue is empty, until all are served, so a waiter that the cluster has forgotten
 * keeps the run from ending.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_CONSUMER_H
#define Q_SIM_WORKLOAD_COMMANDS_CONSUMER_H

#include "sim/check/models/deliveries.h"
#include "sim/run/options.h"
#include "sim/workload/connection.h"

enum queue_type { QUEUE_LIST, QUEUE_SORTED_SET, QUEUE_STREAM };

enum consumer_task {
    CONSUMER_IDLE,
    CONSUMER_CREATE_GROUP,
    CONSUMER_PUSH,
    CONSUMER_POP,
    CONSUMER_LENGTH,
    CONSUMER_LAST_READ
};

struct consumer {
    struct world *world;
    struct sim_connection connection;
    struct prng prng;
    uint64_t wake_number;
    uint64_t began_us;
    uint32_t number;
    enum consumer_task task;
    uint32_t job;        /* CONSUMER_PUSH: the job's number. */
    uint32_t list_count; /* CONSUMER_POP: it waits on this many of the first queues. */
    bool may_block;      /* The pop is a blocking command. */
};

struct consumers {
    struct consumer all[CONSUMERS_MAX];
    struct deliveries deliveries;
    struct buf joined; /* Owned. */
    uint32_t groups_created;
    uint32_t lists_read;
    bool needs_job; /* In the closing phase: the first queue was seen empty. */
};

void consumers_init(struct world *world);
void consumers_deinit(struct world *world);
/* Call at the start of each phase of the run. */
void consumers_wake(struct world *world);
/* Whether all waiters were served, and the queues were read a last time. */
bool consumers_are_closed(const struct world *world);
/* Collects the replies after a turn of that node. */
void consumers_collect(struct world *world, uint32_t host);
/* Call when the process on that node has ended. */
void consumers_disconnect(struct world *world, uint32_t host);

/* Handles EVENT_CONSUMER. */
void consumer_wake(struct consumer *consumer, const struct event *event);

#endif
