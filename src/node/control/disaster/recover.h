/* Disaster recovery: makes a new cluster from the surviving directories when a majority is lost.
 *
 * Raft cannot change its membership without a majority, and forcing a change on running nodes could
 * leave two clusters with one identity. So recovery works on nodes that do not run, and gives the
 * cluster a new id (docs/internals/recover.md, decision 0021). It has three steps:
 *   survey   reports what one directory holds of each group. It uses the ordinary startup code,
 *            without a clock, peers or writes.
 *   plan     a pure function of all surveys: whether each group can still elect a leader, or else
 *            which log is the most up to date; and a map without the nodes that were not surveyed.
 *   apply    makes one directory a member of the new cluster.
 *
 * A group without a majority continues from one replica. That replica's log gets one more entry: a
 * configuration in which it is the only voter, in a later term than any survivor knows. Earlier
 * entries stay, committed or not. The most up-to-date surviving log holds every entry that any
 * survivor knows to be committed, so the other survivors can keep their logs and follow as
 * learners.
 *
 * Group 0 always continues from one replica, whose log also gets an entry with the plan's map.
 */
#ifndef Q_NODE_CONTROL_DISASTER_RECOVER_H
#define Q_NODE_CONTROL_DISASTER_RECOVER_H

#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/raft/configuration.h"
#include "core/raft/log.h"
#include "db/machine/key_tally.h"
#include "store/engine.h"
#include "store/file.h"

/* While this file exists, a plan is being applied, and no node starts on the directory. */
#define RECOVER_ORDER_PATH     "recovering"
#define RECOVER_ORDER_PATH_NEW "recovering.new"
/* Name under which the previous identity and map are kept, formatted with the old cluster's id. */
#define RECOVER_KEPT_FORMAT "before-%016llx"

struct node;

/* A data directory that no node runs on. Borrowed. */
struct recover_disk {
    struct files *files;
    struct engine *engine;
    uint64_t wal_segment_size; /* For segments written by the recovery; 0 = the default. */
};

/* What a directory holds of a group. */
struct recover_row {
    group_id group;
    raft_term term;
    raft_term last_term; /* Term of the last entry. */
    raft_index last_index;
    uint64_t last_ms; /* Time of the last entry, in ms since 1970. */
    /* Committed for certain, as far as this log and state can tell. */
    raft_index committed_index;
    uint64_t committed_ms;
    bool is_fenced;     /* Its state is wrong: it is quarantined, or fails the count of its keys. */
    bool is_miscounted; /* It is fenced only because the count of its keys fails. */
    bool is_behind;     /* The node may have acknowledged more than this log has. */
    struct raft_configuration members; /* The configuration in force by this log. */
    /* The result of counting the replica's keys, and the error of that scan. recover_survey_write
     * encodes neither. */
    struct key_tally tally;
    int scan_error;
};

/* What a directory holds of a leaderless shard. */
struct recover_leaderless {
    group_id group;
    bool is_whole;         /* The replica has been filled with the complete state. */
    bool is_behind;        /* It may lack writes that it has confirmed. */
    uint64_t filled;       /* In a reshard: the seal (write stop) up to which it has all writes. */
    raft_index last_index; /* In the replica's own log; not comparable with other replicas. */
    uint64_t last_ms;      /* Time of its newest write, in ms since 1970; 0 = none. */
};

struct recover_survey {
    node_id self;
    /* The data was set aside by a removed node (map/removal.h), and is recovered alone. */
    bool is_removed;
    uint64_t nonce;
    uint64_t cluster_id;
    /* Owned. The newest map that the node has acted on, which was committed. */
    struct cluster_map *map;
    /* Owned. The map after its whole log of group 0, committed or not; NULL = it has no such
     * log. */
    struct cluster_map *root_map;
    struct recover_row *rows; /* Owned. Sorted by group. */
    size_t row_count;
    struct recover_leaderless *leaderless; /* Owned. Sorted by group. */
    size_t leaderless_count;
};

/* Surveys a directory without writing to its files. The engine must not be shared: use a branch, or
 * one opened read-only. Returns Q_OK, Q_ENOTFOUND if the directory belongs to no cluster, or the
 * error and message with which a node would refuse to start on it. */
int recover_survey_take(const struct recover_disk *disk,
                        struct recover_survey *out_survey,
                        char *error,
                        size_t error_size);
/* Surveys a node that has not run since its start, and never will: the survey changes its memory.
 * Without `counts_keys`, it reads no keys, and so misses a wrong count. */
void recover_survey_node(struct node *node, bool counts_keys, struct recover_survey *out_survey);
/* Whether the logs of such a node are still those of the survey. */
bool recover_is_as_surveyed(const struct node *node, const struct recover_survey *survey);
void recover_survey_deinit(struct recover_survey *survey);
/* NULL when the directory has no replica of the group. */
const struct recover_row *recover_survey_row(const struct recover_survey *survey, group_id group);
/* NULL when the directory has no replica of the leaderless shard. */
const struct recover_leaderless *recover_survey_leaderless(const struct recover_survey *survey,
                                                           group_id group);

/* docs/formats/recover.md has the bytes. */
void recover_survey_write(const struct recover_survey *survey, struct buf *out);
/* Returns Q_OK, or Q_ECORRUPT with nothing to free. */
int recover_survey_read(struct bytes in, struct recover_survey *out_survey);

enum recover_fate {
    /* The survivors can elect a leader, so no acknowledged write is lost. For a leaderless shard:
     * they are a quorum, and have every write that a quorum acknowledged. */
    RECOVER_WHOLE,
    RECOVER_FORCED, /* The survivors have no quorum; the group continues from `source`. */
    RECOVER_EMPTY   /* No survivor has the group, so it restarts empty at `source`. */
};

struct recover_group {
    group_id group;
    enum recover_fate fate;
    node_id source;
    raft_term term; /* FORCED: term of the entry that makes the source the only voter. */
    /* The index that is certainly committed, by what the survivors know. Later entries survive if
     * the source has them. */
    raft_index certain_index;
    uint64_t certain_ms;
    bool is_leaderless;
    /* If is_leaderless: the replicas that continue with their data. */
    struct cluster_members leaderless;
};

struct recover_plan {
    const struct recover_survey *surveys; /* Borrowed; sorted by node. */
    size_t survey_count;
    uint64_t former_id;           /* The old cluster's id. */
    struct cluster_map *old_map;  /* Owned. Its last map, after recover_finish_reshards. */
    struct cluster_map *map;      /* Owned. The new cluster's map. */
    struct recover_group *groups; /* Owned. Group 0 first, then as in the map. */
    size_t group_count;
    /* A keyspace in a sealed reshard, whose old shards and whose new ones both may have writes that
     * the others lack; KEYSPACE_NONE = none. The plan keeps only one of the two sets. */
    keyspace_id torn_keyspace;
    uint64_t hash; /* Hash of all decisions; equal plans have equal hashes. */
};

/* Makes the plan. Sorts the surveys, which must outlive it. Returns Q_EINVAL, with a message, if
 * they do not belong together. */
int recover_plan_make(struct recover_survey *surveys,
                      size_t count,
                      struct recover_plan *out_plan,
                      char *error,
                      size_t error_size);
/* Makes the surveys disown the complete replicas of a torn keyspace's old shards, or unless
 * `finishes` those of its new ones, so that the next plan keeps the other set. */
void recover_choose_shards(struct recover_survey *surveys,
                           size_t count,
                           keyspace_id torn,
                           bool finishes);
void recover_plan_deinit(struct recover_plan *plan);
/* Returns NULL if the node was not surveyed. */
const struct recover_survey *recover_plan_survey(const struct recover_plan *plan, node_id id);
/* The surveyed replica from which a Raft group continues; NULL if no survivor has one. */
const struct recover_row *recover_source_row(const struct recover_plan *plan,
                                             const struct recover_group *group);
/* Compares two logs by how up to date they are in a Raft election. Returns <0, 0 or >0. */
int recover_compare_logs(const struct recover_row *a, const struct recover_row *b);

/* Makes the directory a member of the plan's cluster. After a failure or an interruption, either
 * the directory is unchanged, or no node starts on it until the same plan has been applied
 * completely. Returns Q_OK, also if that was already done; Q_EINVAL if the plan does not know this
 * directory; Q_ESTALE if the directory has changed since its survey, or another plan has begun; or
 * a disk error. */
int recover_apply(const struct recover_disk *disk,
                  const struct recover_plan *plan,
                  char *error,
                  size_t error_size);

#endif
