/* Simulated clients that share a node and a counter, so that their cross-shard transactions commit
 * in groups.
 *
 * Each transaction increments the shared counter, whose new value is its "ticket", and a counter of
 * its client. Tickets must be unique, and must increase along a pipeline and in real time. A
 * client's counter must match its replies, and a repeated request id must return the original
 * ticket.
 */
#ifndef Q_SIM_WORKLOAD_TRANSACTIONS_GROUP_COMMIT_H
#define Q_SIM_WORKLOAD_TRANSACTIONS_GROUP_COMMIT_H

#include "sim/workload/actor.h"

#define TICKET_GROUP_SIZE      4
#define TICKET_GROUP_BATCH_MAX 4

enum ticket_kind {
    TICKET_MULTI,
    TICKET_SCRIPT,  /* A script that does not declare the client's counter. */
    TICKET_LISTING, /* A script that also runs KEYS, which rules out a transaction group. */
    TICKET_WITH_ID,
    TICKET_REPEAT,  /* Repeats the client's last answered request id. */
    TICKET_WATCHED, /* After WATCH and GET of the shared counter. Alone in its batch. */
    TICKET_AUDIT    /* Reads all counters. */
};

struct ticket_request {
    enum ticket_kind kind;
    uint32_t last_reply; /* Index of the request's last reply in the batch. */
    uint64_t id_us;      /* The time from which the request id is built. */
    int64_t wanted;      /* The ticket that the reply must have; 0 = unknown. */
};

struct ticket_group_client {
    struct ticket_request batch[TICKET_GROUP_BATCH_MAX];
    uint32_t count;
    uint32_t answered_count;
    int64_t floor; /* The client's next ticket must be higher. */
    int64_t done_count;
    int64_t unknown_count;
    struct ticket_request repeat;
};

struct ticket_group {
    struct ticket_group_client clients[TICKET_GROUP_SIZE];
    struct buf tickets; /* All tickets returned so far, u64 each. */
    int64_t highest;
};

void ticket_group_init(struct world *world);
void ticket_group_deinit(struct world *world);

#endif
