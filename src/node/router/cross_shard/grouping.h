/* Forms transaction groups across shards: gathers the transactions of a node that would wait
 * for each other's locks, and gives them to the coordinator as one (docs/decisions/0110).
 *
 * Writers that name a common key share a queue. While one group of a queue runs, the next one
 * gathers. When a group starts, each of its requests (*members*) brings along the requests behind
 * it in its pipeline. A member that a group leaves out, or whose group is refused, is tried again.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_GROUPING_H
#define Q_NODE_ROUTER_CROSS_SHARD_GROUPING_H

#include "node/router/cross_shard/coordinator.h"
#include "node/router/request/pipeline.h"

/* A larger request gains little from a group. */
#define MEMBER_SIZE_MAX   ((size_t)128 * 1024)
#define GROUP_MEMBERS_MAX 512
#define GROUP_BYTES_MAX   ((size_t)1024 * 1024)

struct grouping;
struct member;

struct member_order {
    struct transaction_order order; /* Its token is borrowed until `done`. */
    const struct request *decoded;  /* Well formed; borrowed for the call. */
    /* The timeout that the member gets anew while the groups before it commit; 0 = its deadline is
     * fixed. */
    uint32_t renewal_ms;
    enum pipeline_group kind; /* The members of one kind and keyspace share a queue. */
    bool shows_version;       /* As in struct workspace_member. */
    bool has_undeclared_keys; /* Calls of the same script count as conflicting. */
    bool halts;               /* A refusal may halt the member's pipeline. */
};

/* Access to the clients' pipelines. None of these functions may call back into this module. */
struct pipeline_source {
    /* Describes the request that may run right behind the request `owner`. Returns false if there
     * is none. */
    bool (*peek)(void *context, void *owner, struct member_order *out_next);
    /* Reports that the request `owner`, from `peek`, has become a member. */
    void (*take)(void *context, void *owner, struct member *member);
    /* Returns a request that was not executed to its pipeline, which is to run it. */
    void (*give_back)(void *context, void *owner, bool may_follow_again);
};

/* The arguments are borrowed. The caller owns the result. */
struct grouping *grouping_new(struct coordinator *coordinator,
                              const struct cross_shard_host *host,
                              const struct pipeline_source *pipelines);
/* Refuses the waiting members. coordinator_stop must follow, and ends the running ones. */
void grouping_stop(struct grouping *grouping);
void grouping_free(struct grouping *grouping);
/* Call it before coordinator_turn. */
void grouping_turn(struct grouping *grouping);
uint64_t grouping_deadline(const struct grouping *grouping);
/* Returns the bytes of the members' requests. */
size_t grouping_bytes(const struct grouping *grouping);
/* Adds the counts of grouped members, which the coordinator does not count, to `stats`. */
void grouping_add_stats(const struct grouping *grouping, struct cross_shard_stats *stats);
/* Asserts the invariants, which hold between two turns. */
void grouping_check(const struct grouping *grouping);

/* Like coordinator_begin. The member is valid until `done`. Returns NULL, having done nothing, if
 * the request cannot be in a group. */
struct member *grouping_begin(struct grouping *grouping, const struct member_order *order);
/* As coordinator_cancel. */
void grouping_cancel(struct grouping *grouping, struct member *member);

#endif
