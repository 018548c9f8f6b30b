/* What a node knows of the keyspaces that have an eviction policy: the live bytes of each shard,
 * and what the leaders, here and on other nodes, are doing about them. Private to this folder.
 *
 * A *rank* says how cold a shard's next victim is (victims.h); 0 = it offers none.
 */
#ifndef Q_NODE_RAFT_EVICTION_USAGE_H
#define Q_NODE_RAFT_EVICTION_USAGE_H

#include "core/cluster/map.h"
#include "core/raft/log.h"
#include "node/parts.h"
#include "node/raft/eviction/usage_message.h"

/* The most entries that a shard has in flight to make room. */
#define STEPS_IN_FLIGHT_MAX 4

/* Writes may take the live bytes 1/SLACK_PART above the quota while evictions are under way. */
#define SLACK_PART 20

struct replica;

/* A proposed entry that evicts keys, or removes expired ones. */
struct eviction_step {
    raft_index index;
    uint64_t bytes; /* The size of its victims; 0 = it removes expired keys. */
    uint64_t rank;  /* Of its first victim. */
    uint64_t proposed_ms;
};

/* The state of a shard's leader on this node. */
struct shard_lead {
    struct replica *replica; /* Borrowed; NULL = this node does not lead the shard. */
    raft_term term;
    /* `incoming` is the size of the entries (applied_to, logged_to] that add data. */
    raft_index applied_to;
    raft_index logged_to;
    uint64_t incoming;
    uint64_t admitted;        /* The size of the writes admitted after `logged_to`. */
    uint64_t failed_at_ms;    /* When it last offered no victim, or could not propose. */
    uint64_t failing_from_ms; /* When that series of failures began. */
    uint64_t purges_from_ms;  /* Until then it removes no expired keys, having removed none. */
    uint64_t expiring_before; /* Its count of expiring keys when it last proposed to remove some. */
    struct eviction_step steps[STEPS_IN_FLIGHT_MAX]; /* Oldest first. */
    size_t step_count;
    bool has_parked;    /* A write waits on this node. */
    bool has_sent_back; /* A write waits on the node that forwarded it. */
};

struct shard_usage {
    struct keyspace_usage *keyspace; /* Borrowed. */
    struct shard_size size;          /* The newest that is known; its index is 0 if none is. */
    bool is_unreported;              /* The leader here has not sent `size` yet. */
    uint64_t resumed_at_ms;          /* When its waiting writes were last resumed; 0 = never. */
    struct shard_lead lead;
};

/* The last report of another node. */
struct peer_usage {
    node_id id;
    uint64_t incarnation;
    uint64_t heard_at_ms;
    struct node_usage usage;
};

struct keyspace_usage {
    keyspace_id id;
    enum eviction_policy policy; /* With EVICTION_NONE, only the counts are in use. */
    uint64_t quota;
    struct shard_usage **shards; /* Owned array, of borrowed shards. */
    size_t shard_count;
    size_t led_count;         /* The shards that this node leads come first in `shards`. */
    struct peer_usage *peers; /* Owned. */
    size_t peer_count;
    size_t leader_count; /* The nodes that lead its shards; at least 1. */

    /* A reshard stores a key twice for a while. `live_bytes` is `stored_bytes` without these
     * copies, whose size is `moved_bytes`. */
    uint64_t live_bytes;
    uint64_t reshard; /* The map version in which the running reshard began; 0 = none. */

    /* Sums over the shards. */
    uint64_t stored_bytes;
    int64_t moved_bytes;
    uint64_t led_bytes;
    size_t with_victims;
    size_t exhausted;  /* The shards of `with_victims` that are exhausted. */
    uint64_t incoming; /* Includes `admitted`. */
    uint64_t evicting; /* The bytes of all steps in flight. */

    /* For write_gate.c. */
    uint64_t ceiling;             /* Writes wait while the live bytes are above it. */
    uint64_t growth;              /* Recent live bytes added for each byte of log; at least 1. */
    uint64_t oldest_wait_from_ms; /* Since when the longest waiting write has waited. */
    uint64_t oldest_wait_seen_ms; /* When that write last tried; 0 = none waits. */
    uint64_t delayed_at_ms;       /* When any node last delayed a write; 0 = never. */
    uint64_t warn_at_ms;          /* No refusal is logged before this time. */
    bool has_waiting;

    /* For evictor.c. */
    uint64_t victim_size; /* The mean size of the last victims, or at first of some keys. */

    /* For usage_reports.c. */
    struct node_usage reported; /* What this node has last said of itself. */
    uint64_t reported_at_ms;
    uint64_t reported_all_at_ms;
    bool reported_over_quota;
    bool has_unreported;
    bool owes_room; /* The next report resumes the writes that were sent back. */

    struct eviction_counts own_counts; /* Of the leaders on this node. */
    struct eviction_counts all_counts; /* Also of those on other nodes. */
    uint64_t changed_at_ms;            /* When the live bytes last changed. */
    uint64_t work_at_ms;               /* When eviction_turn next has work for it. */
};

struct eviction {
    uint64_t map_version; /* Of the map that the tables follow. */
    struct keyspace_usage *keyspaces[CLUSTER_KEYSPACES_MAX]; /* Owned. */
    size_t keyspace_count;
    struct shard_usage *shards; /* Owned: those of keyspaces with a policy, sorted by group. */
    size_t shard_count;
    struct eviction_counts dropped_counts; /* Of the keyspaces that no longer exist. */
    size_t first_keyspace;                 /* Rotates, so that keyspaces share a turn's time. */
};

/* Rebuilds the tables from the cluster map, and keeps what is known of the remaining shards. */
void usage_follow_map(struct eviction *eviction, const struct cluster_map *map);
void usage_deinit(struct eviction *eviction);

/* NULL if the keyspace has never had a policy, or if the shard's keyspace has none now. */
struct keyspace_usage *usage_of_keyspace(const struct eviction *eviction, keyspace_id id);
struct shard_usage *usage_of_shard(const struct eviction *eviction, group_id group);

/* Records a shard's size, unless one of a later log index is known. Returns whether its bytes or
 * flags have changed. */
bool usage_set_size(struct shard_usage *shard, const struct shard_size *size, uint64_t now_ms);
/* Adds to the counts of the whole cluster, and with `is_own` also to those of this node. */
void usage_count(struct keyspace_usage *keyspace, struct eviction_counts more, bool is_own);
/* Begins the state of a leader, or with NULL ends it. */
void usage_set_leader(struct shard_usage *shard, struct replica *replica);

static inline uint64_t usage_slack(const struct keyspace_usage *keyspace)
{
    return keyspace->quota / SLACK_PART + 1;
}

static inline bool usage_is_over_quota(const struct keyspace_usage *keyspace)
{
    return keyspace->live_bytes > keyspace->quota;
}

static inline bool usage_is_out_of_memory(const struct keyspace_usage *keyspace)
{
    return usage_is_over_quota(keyspace) && keyspace->with_victims == keyspace->exhausted;
}

void eviction_counts_add(struct eviction_counts *sum, struct eviction_counts more);

#endif
