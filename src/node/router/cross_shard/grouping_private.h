/* The private state of transaction groups (grouping.h): members (requests), their
 * queues, and the groups that commit them together. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_GROUPING_PRIVATE_H
#define Q_NODE_ROUTER_CROSS_SHARD_GROUPING_PRIVATE_H

#include "db/cross_shard/workspace_group.h"
#include "node/router/cross_shard/grouping.h"

/* A set of shards, each as the bit of its id modulo 64. */
typedef uint64_t shard_set;

struct member_key {
    uint64_t hash;
    struct queue_key *entry; /* NULL unless the key maps to the member's queue. */
};

struct member {
    struct list link;               /* In its group, or in a list of its queue. */
    struct transaction_order order; /* `done` is NULL once it is cancelled or answered. */
    struct member_queue *queue;     /* NULL for a member taken from behind another in a pipeline. */
    struct commit_group *group;     /* NULL unless the member is in a running group. */
    uint64_t queued_ms;
    shard_set shards; /* The shards of the keys that it names. */
    size_t size;      /* Size of its allocation, which ends with the request and its id. */
    uint32_t renewal_ms;
    uint32_t index;     /* Index in its group. */
    uint32_t group_max; /* The most members that its next group may have. */
    uint32_t key_count; /* 0 = it waits for no other member. */
    /* Number of real keys at the start of `keys`; the rest stand for scripts. */
    uint32_t named_count;
    /* As in its member_order. */
    enum pipeline_group kind;
    bool shows_version;
    bool halts;
    struct member_key keys[];
};

struct member_queue {
    struct list link;     /* In grouping->queues. */
    struct list due_link; /* In grouping->due while it has waiting or answered members. */
    struct list waiting;
    /* Members that have been answered. They are kept so that their keys still map to this queue
     * when their clients send the next requests. */
    struct list answered;
    struct commit_group *newest; /* The last group that was started, while it runs. */
    size_t member_count;         /* Waiting, running and answered. */
    size_t awaited_count;        /* Answered clients that have not sent their next request. */
    uint64_t start_by_ms;        /* The waiting members start then, whatever they wait for. */
    uint64_t committed_ms;       /* When a group last committed. */
    keyspace_id keyspace;
};

struct commit_group {
    struct grouping *grouping;
    struct member_queue *queue;
    struct list link; /* In grouping->groups. */
    struct list members;
    struct workspace_group shared; /* Unused for a single member. */
    size_t count;
    size_t bytes;
    uint64_t started_ms;
    uint64_t moved_ms; /* When it started, moved up in a lock queue, or was checked for a stall. */
    uint64_t deadline_ms; /* The earliest deadline of its members. */
    uint32_t count_max;
    uint32_t retry_max; /* Not 0: it is being dissolved, into groups of at most this size. */
    bool has_followers;
};

struct grouping {
    struct coordinator *coordinator;
    const struct cross_shard_host *host;
    const struct pipeline_source *pipelines;
    struct hash_table keys; /* struct queue_key. */
    struct list queues;
    struct list due;
    struct list groups;
    uint64_t due_ms; /* No queue is due earlier. */
    size_t bytes;
    shard_set unreached; /* Members that need these shards are kept apart from the others. */
    uint64_t unreached_until_ms; /* When `unreached` is cleared. */
    struct cross_shard_stats stats;
    bool is_stopping;
};

static inline shard_set shard_set_of(group_id shard)
{
    return (shard_set)1 << shard % 64;
}

static inline struct member *member_at(struct list *link)
{
    return LIST_ITEM(link, struct member, link);
}

static inline uint64_t grouping_now_ms(const struct grouping *grouping)
{
    return grouping->host->now_ms(grouping->host->context);
}

/* ---- grouping.c ---- */

/* Returns NULL if the request cannot be in a group. */
struct member *member_new(struct grouping *grouping, const struct member_order *order);
void member_free(struct grouping *grouping, struct member *member);
/* Moves a member out of its group, to the front of the queue that its keys lead to. */
void member_retry(struct grouping *grouping, struct member *member);
void member_refuse_stopping(struct grouping *grouping, struct member *member);
/* Makes the next turn check the queue, and free it if it has no members. */
void queue_wake(struct grouping *grouping, struct member_queue *queue);

/* ---- commit_group.c ---- */

/* Starts a group of the queue's first waiting members. A member that has only joined to keep the
 * order of its pipeline goes back there if it would be alone. */
void commit_group_start(struct grouping *grouping, struct member_queue *queue);
void commit_group_cancel(struct commit_group *group, struct member *member);
/* Asserts the group's invariants. Returns the bytes of its members. */
size_t commit_group_check(const struct commit_group *group);

#endif
