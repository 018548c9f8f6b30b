/* Simulated publishers and subscribers, for the `publications` checker.
 *
 * A publisher pipelines messages: with a plain PUBLISH, in transactions that commit, fail or are
 * discarded, and in scripts, also across shards. Transactions and scripts also append the message
 * to a list (a "log"), which shows what was committed. After the faults, a publisher keeps
 * publishing until every subscriber has received one of its new messages and all that it is owed.
 * Otherwise the run cannot end.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_PUBSUB_H
#define Q_SIM_WORKLOAD_COMMANDS_PUBSUB_H

#include "sim/check/models/publications.h"
#include "sim/run/options.h"

#define PUBLISHER_DEPTH_MAX 4

struct world;

struct publisher {
    uint64_t unconfirmed;               /* The node's unconfirmed_messages before the batch. */
    uint32_t first;                     /* Number of the first message in the batch. */
    uint32_t count;                     /* Messages in the batch; 0 = the batch reads a log. */
    uint32_t ends[PUBLISHER_DEPTH_MAX]; /* Per message: index of its deciding reply. */
    uint32_t log;                       /* The log that the batch reads. */
    uint32_t closing_first;             /* First message number after the faults. */
    uint32_t logs_closed;               /* Logs read after all subscribers were reached. */
};

struct pubsub {
    struct publisher publishers[PUBLISHERS_MAX];
    struct publications publications;
};

void pubsub_init(struct world *world);

#endif
