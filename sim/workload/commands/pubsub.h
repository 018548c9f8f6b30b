/* Simulated publishers and subscribers, for the checker `publications`.
 *
 * A publisher pipelines messages: alone, in transactions that commit, fail or are discarded, and in
 * scripts, also across shards. After the faults it publishes until every subscriber has heard it
 * and has all that was committed, or the run cannot end.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_PUBSUB_H
#define Q_SIM_WORKLOAD_COMMANDS_PUBSUB_H

#include "sim/check/models/publications.h"
#include "sim/run/options.h"

#define PUBLISHER_DEPTH_MAX 4

struct world;

struct publisher {
    uint64_t unconfirmed;               /* Its node's unconfirmed_messages before the batch. */
    uint32_t first;                     /* The first message of its batch. */
    uint32_t count;                     /* Its messages; 0 = it reads a log. */
    uint32_t ends[PUBLISHER_DEPTH_MAX]; /* The reply that decides each. */
    uint32_t log;                       /* That it reads. */
    uint32_t closing_first;             /* Messages from this one on came after the faults. */
    uint32_t logs_closed;               /* Read after every subscriber has heard it. */
};

struct pubsub {
    struct publisher publishers[PUBLISHERS_MAX];
    struct publications publications;
};

void pubsub_init(struct world *world);

#endif
