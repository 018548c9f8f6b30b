/* Checks a catch-up run while its clients write. In such a run (sim/fault/catch_up.h) links and
 * disks have permanent rate limits, and a replica, the "receiver", is refilled with data that it
 * lacks. */
#ifndef Q_SIM_AUDIT_CATCH_UP_AUDIT_H
#define Q_SIM_AUDIT_CATCH_UP_AUDIT_H

#include "base/bytes.h"
#include "base/ids.h"
#include "core/leaderless/vector.h"
#include "core/raft/log.h"
#include "sim/world/limits.h"

struct world;

/* Bits of the option catch_up_skips. A set bit disables a check, so that a run continues to its
 * next violation. */
enum catch_up_check {
    CHECK_CATCHES_UP = 1, /* A refill takes at most 1.5 times what the spare capacity allows. */
    /* A refill sends at most 1.3 times the missing bytes, plus new writes. */
    CHECK_REFILL_BYTES = 2,
    CHECK_LOAD_ELECTION = 4, /* Terms change only right after a fault or a leadership transfer. */
    /* Replicas that a node counts when it reports how many more may fail can acknowledge writes. */
    CHECK_MAY_FAIL = 8,
    CHECK_LOAD_ERROR = 16, /* Writes fail only right after a fault or a leadership transfer. */
    CHECK_LOAD_CLOCK = 32  /* Queues on the links do not hold leaderless time back. */
};

/* A node's report that `spare` more nodes may fail, made when the shard had committed `index`. */
struct spare_claim {
    node_id by; /* NODE_NONE = no claim is open. */
    int spare;
    raft_index index;
    struct vector writes; /* Replaces `index` for a leaderless shard. */
    uint64_t at_us;
};

/* The refill under way, and the counters as they were at its start. */
struct refill_account {
    uint64_t missing_bytes;
    uint64_t began_us;
    uint64_t written_before;
    uint64_t received_before;
    uint64_t outage_us;
    uint64_t interruption_count;
};

#define CATCH_UP_RECENT_STEPS 10

struct catch_up_audit {
    uint64_t excused_until_us;
    uint64_t load_began_us;
    raft_term terms[SIM_GROUPS_MAX];           /* By group: the newest term that had a leader. */
    raft_index commits[CATCH_UP_RECENT_STEPS]; /* A ring of the shard's commit index by step. */
    uint64_t step_count;
    struct spare_claim claim;
    struct refill_account refill;
};

/* Checks terms, clocks, log memory and claims of fault tolerance. */
void catch_up_audit_step(struct world *world);
/* Records that a fault or leadership transfer begins, which keeps the receiver away for
 * `outage_us`. */
void catch_up_audit_disturb(struct world *world, uint64_t outage_us);
/* Reports a failed request unless a recent fault excuses it. `asked` is the node that got the
 * request, or NODE_NONE if unknown. */
void catch_up_audit_error(struct world *world, node_id asked, struct bytes text);
/* Whether the node has applied everything that the writers' shard had committed half a second
 * ago. */
bool catch_up_audit_is_current(const struct world *world, node_id id);

void catch_up_audit_begin_refill(struct world *world, uint64_t missing_bytes);
/* Returns the bytes sent to the receiver since the refill began, as a percentage of the bytes that
 * it lacked. */
uint64_t catch_up_audit_percent(const struct world *world);
/* Checks the time and the bytes that the refill has taken so far. */
void catch_up_audit_refill(struct world *world, bool is_done);

#endif
