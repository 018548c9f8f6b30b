/* Simulated clients of a job queue, for the checker `deliveries`: the first pushes, the others wait
 * in BLPOP, with and without a timeout, and now and then hang up while they wait.
 *
 * Those that wait when the faults end stay. The first then pushes one job whenever the list is
 * empty, until all are served: a waiter that the cluster has forgotten keeps the run from ending.
 */
#ifndef Q_SIM_WORKLOAD_CONSUMER_H
#define Q_SIM_WORKLOAD_CONSUMER_H

#include "base/prng.h"
#include "front/session.h"
#include "sim/check/models/deliveries.h"
#include "sim/run/options.h"
#include "sim/world/events.h"

struct world;

enum consumer_task {
    CONSUMER_IDLE,
    CONSUMER_PUSH,
    CONSUMER_POP,
    CONSUMER_LENGTH,
    CONSUMER_LAST_READ
};

struct consumer {
    struct world *world;
    struct session *session; /* NULL until the first bytes arrived. */
    struct prng prng;
    struct buf request; /* Owned: bytes on their way to the host. */
    uint64_t wake_number;
    uint64_t connection;
    uint64_t began_us;
    uint32_t number;
    uint32_t host; /* 0 = none. */
    enum consumer_task task;
    uint32_t job;        /* PUSH. */
    uint32_t list_count; /* POP: it waits for the first so many. */
    bool has_output;
};

struct consumers {
    struct consumer all[CONSUMERS_MAX];
    struct deliveries deliveries;
    struct buf joined; /* Owned. */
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

/* EVENT_CONSUMER, EVENT_CONSUMER_REQUEST. */
void consumer_wake(struct consumer *consumer, const struct event *event);
void consumer_request(struct consumer *consumer, const struct event *event);

#endif
