/* Group commit: gathers the transactions of a node that would wait for each other, and gives them
 * to the coordinator as one (docs/decisions/0127).
 *
 * Writers that name a common key share a queue. While one group of a queue runs, the next one
 * gathers. When a group starts, each member brings along the requests behind it in its pipeline.
 * A member that a group leaves out, or whose group is refused, is tried again.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_GROUPING_H
#define Q_NODE_ROUTER_CROSS_SHARD_GROUPING_H

#include "node/router/cross_shard/coordinator.h"

struct grouping;
struct member;

struct member_order {
    struct transaction_order order; /* Its token is borrowed until `done`. */
    const struct request *decoded;  /* Well formed; borrowed for the call. */
    /* The time that it gets anew while the groups before it commit; 0 = its deadline is fixed. */
    uint32_t renewal_ms;
    bool has_undeclared_keys; /* Calls of the same script count as conflicting. */
    bool halts;               /* A refusal may halt its pipeline. */
};

/* The host's pipelines. No function may call back. */
struct pipeline_source {
    /* Describes the request that may run right behind that of `owner`. False: there is none. */
    bool (*peek)(void *context, void *owner, struct member_order *out_next);
    /* That request has become a member. */
    void (*take)(void *context, void *owner, struct member *member);
    /* Nothing of it was done, and its pipeline is to run it. */
    void (*give_back)(void *context, void *owner, bool may_follow_again);
};

/* The arguments are borrowed. The caller owns the result. */
struct grouping *grouping_new(struct coordinator *coordinator,
                              const struct cross_shard_host *host,
                              const struct pipeline_source *pipelines);
/* Refuses the waiting members. coordinator_stop must follow, and ends the others. */
void grouping_stop(struct grouping *grouping);
void grouping_free(struct grouping *grouping);
/* Call it before coordinator_turn. */
void grouping_turn(struct grouping *grouping);
uint64_t grouping_deadline(const struct grouping *grouping);
/* Of the requests that it holds. */
size_t grouping_bytes(const struct grouping *grouping);
/* Adds the members of groups, which the coordinator does not count. */
void grouping_add_stats(const struct grouping *grouping, struct cross_shard_stats *stats);
/* Asserts the invariants, which hold between two turns. */
void grouping_check(const struct grouping *grouping);

/* As coordinator_begin. The member is valid until `done`. NULL: the request cannot be in a group,
 * and nothing was done. */
struct member *grouping_begin(struct grouping *grouping, const struct member_order *order);
/* As coordinator_cancel. */
void grouping_cancel(struct grouping *grouping, struct member *member);

#endif
