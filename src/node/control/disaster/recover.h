/* Disaster recovery: makes a new cluster from the surviving directories when a majority is lost.
 *
 * Raft cannot change its membership without a majority, and forcing a change on running nodes could
 * leave two clusters with one identity. So recovery is offline, and gives the cluster a new id
 * (docs/internals/recover.md, decision 0021):
 *
 *   survey   reports what one directory holds of each group. It uses the ordinary startup code,
 *            without a clock, peers or writes.
 *   plan     a pure function of all surveys: whether each group can still elect a leader, or else
 *            which log is the most up to date; and a map without the nodes that were not surveyed.
 *   apply    makes one directory a member of the new cluster.
 *
 * A group without a majority goes on from one replica: its log gets one more entry, a configuration
 * in which that replica votes alone, in a later term than any survivor knows. What was in the log
 * stays, whether it was committed or not. By Raft's order of logs the best survivor holds all that
 * any of them knows to be committed, so the others can keep what they have and follow as learners.
 *
 * Group 0 begins anew with the plan's map, as it does when a cluster is founded.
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

/* While it is there a plan is being applied, and no node starts on the directory. */
#define RECOVER_ORDER_PATH     "recovering"
#define RECOVER_ORDER_PATH_NEW "recovering.new"
/* The identity and the map of before are kept below it; the old cluster's id is the rest of it. */
#define RECOVER_KEPT_FORMAT "before-%016llx"

/* A data directory that no node runs on. Borrowed. */
struct recover_disk {
    struct files *files;
    struct engine *engine;
    uint64_t wal_segment_size; /* Of what is appended; 0 = the default. */
};

/* What a directory holds of a group. */
struct recover_row {
    group_id group;
    raft_term term;
    raft_term last_term; /* Of the last entry ... */
    raft_index last_index;
    uint64_t last_ms; /* ... and its time, in ms since 1970. */
    /* Committed for certain, as far as this log and state can tell. */
    raft_index committed_index;
    uint64_t committed_ms;
    bool is_fenced; /* Its state is wrong: it is quarantined, or fails the count of its keys. */
    bool is_behind; /* An earlier replica here had promised more than this one has. */
    struct raft_configuration members; /* In force by this log. */
    /* The count of its keys. These two are not part of a survey's bytes. */
    struct key_tally tally;
    int scan_error;
};

/* What it holds of a leaderless shard. */
struct recover_leaderless {
    group_id group;
    bool is_whole;         /* It has had all there was once, ... */
    uint64_t filled;       /* ... or before that seal: cluster_keyspace.filled. */
    raft_index last_index; /* Of its own log, which is nobody else's. */
    uint64_t last_ms;      /* The newest write in it, in ms since 1970; 0 = none. */
};

struct recover_survey {
    node_id self;
    bool is_removed; /* It holds data set aside (map/removal.h), and is recovered alone. */
    uint64_t nonce;
    uint64_t cluster_id;
    struct cluster_map *map; /* Owned. The newest that the node has acted on: it was committed. */
    /* Owned. What all of its log of group 0 leads to, committed or not; NULL = it has none. */
    struct cluster_map *root_map;
    struct recover_row *rows; /* Owned. Sorted by group. */
    size_t row_count;
    struct recover_leaderless *leaderless; /* Owned. Sorted by group. */
    size_t leaderless_count;
};

/* Looks at a directory and writes nothing into its files. The engine must be one that nobody else
 * needs, such as a branch, or one that was opened for reading. Q_OK; Q_ENOTFOUND: it belongs to no
 * cluster; or why no node would start on it, with its text. */
int recover_survey_take(const struct recover_disk *disk,
                        struct recover_survey *out_survey,
                        char *error,
                        size_t error_size);
void recover_survey_deinit(struct recover_survey *survey);
/* NULL when the directory has no replica of the group. */
const struct recover_row *recover_survey_row(const struct recover_survey *survey, group_id group);
/* NULL when it has no replica of the leaderless shard. */
const struct recover_leaderless *recover_survey_leaderless(const struct recover_survey *survey,
                                                           group_id group);

/* docs/formats/recover.md has the bytes. */
void recover_survey_write(const struct recover_survey *survey, struct buf *out);
/* Q_OK; Q_ECORRUPT, and nothing is owned. */
int recover_survey_read(struct bytes in, struct recover_survey *out_survey);

enum recover_fate {
    /* The survivors can elect a leader: all that was acknowledged is there. Of a leaderless shard:
     * they are a quorum, and have all that was acknowledged by one. */
    RECOVER_WHOLE,
    RECOVER_FORCED, /* They cannot: it goes on from `source`. */
    RECOVER_EMPTY   /* No survivor has it: all of it is lost, and it begins empty at `source`. */
};

struct recover_group {
    group_id group;
    enum recover_fate fate;
    node_id source;
    raft_term term; /* FORCED: of the entry that makes the source its only voter. */
    /* Committed for certain, by what all survivors know; later entries are there as far as the
     * source holds them. */
    raft_index certain_index;
    uint64_t certain_ms;
    bool is_leaderless;
    struct cluster_members leaderless; /* LEADERLESS: who goes on, each with what it has. */
};

struct recover_plan {
    const struct recover_survey *surveys; /* Borrowed; sorted by node. */
    size_t survey_count;
    uint64_t former_id;           /* The old cluster's. */
    struct cluster_map *old_map;  /* Owned. As of the end of the old cluster. */
    struct cluster_map *map;      /* Owned. The new cluster's. */
    struct recover_group *groups; /* Owned. Group 0 first, then as in the map. */
    size_t group_count;
    uint64_t hash; /* Of all that is decided: equal plans have equal ones. */
};

/* Sorts the surveys, which must outlive the plan. Q_OK; Q_EINVAL with a text when they do not
 * belong together. */
int recover_plan_make(struct recover_survey *surveys,
                      size_t count,
                      struct recover_plan *out_plan,
                      char *error,
                      size_t error_size);
void recover_plan_deinit(struct recover_plan *plan);
/* <0, 0, >0 by Raft's order: who is behind gets no vote of who is ahead. */
int recover_compare_logs(const struct recover_row *a, const struct recover_row *b);

/* Makes the directory a member of the plan's cluster. Whatever it ends with, and wherever it is
 * interrupted, the directory is as before, or no node starts on it until the same plan is applied
 * to its end. Q_OK, also when that was done already; Q_EINVAL: the plan does not know this
 * directory; Q_ESTALE: the directory has changed since it was surveyed, or another plan has begun;
 * or the error of the disk. */
int recover_apply(const struct recover_disk *disk,
                  const struct recover_plan *plan,
                  char *error,
                  size_t error_size);

#endif
