/* Simulated clients of a job queue, for the checker `deliveries`: the first pushes, the others wait
 * in a blocking pop, with and without a timeout, and now and then hang up while they wait. The two
 * queues are lists, sorted sets or streams with a consumer group (the option `queue_type`).
 *
 * Those that wait when the faults end stay. The first then pushes one job whenever the list is
 * empty, until all are served: a waiter that the cluster has forgotten keeps the run from ending.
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
    uint32_t job;        /* PUSH. */
    uint32_t list_count; /* POP: it waits for the first so many. */
};

struct consumers {
    struct consumer all[CONSUMERS_MAX];
    struct deliveries deliveries;
    struct buf joined; /* Owned. */
    uint32_t groups_created;
    uint32_t lists_read;
    bool needs_job; /* Closing: the first list was seen empty. */
};

void consumers_init(struct world *world);
void consumers_deinit(struct world *world);
/* At the start of a phase. */
void consumers_wake(struct world *world);
/* All were served, and the lists were read once more. */
bool consumers_are_closed(const struct world *world);
/* After a turn of that node: takes the replies. */
void consumers_collect(struct world *world, uint32_t host);
/* The process on that node is gone. */
void consumers_disconnect(struct world *world, uint32_t host);

/* EVENT_CONSUMER. */
void consumer_wake(struct consumer *consumer, const struct event *event);

#endif
