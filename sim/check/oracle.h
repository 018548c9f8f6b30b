/* Records what the checkers know about one Raft group across all nodes.
 *
 * DESIGN
 *
 * Groups share only their disks, so each group has its own oracle. A mirror follows one node's Raft
 * log. For each index it keeps the term and a hash chained over all entries up to that index, so
 * equal chain values mean equal prefixes, and every comparison is O(1). Mirrors are updated after
 * each turn, at a cost proportional to what changed. The oracle holds the facts that must never
 * change: the chain value of each (index, term), the committed entries, the leader of each term,
 * and each node's votes. The checkers are functions over these, one per file.
 *
 * Durability is taken from the simulated disk, not from the node: the entries of a log job (one
 * write and sync of a batch) are durable once its sync has really happened.
 */
#ifndef Q_SIM_CHECK_ORACLE_H
#define Q_SIM_CHECK_ORACLE_H

#include "base/ids.h"
#include "core/raft/raft.h"
#include "sim/check/raft/quorums.h"
#include "sim/check/violation.h"
#include "sim/world/limits.h"

#define ORACLE_INDEX_MAX ((raft_index)1 << 20) /* A run beyond these limits is a runaway. */
#define ORACLE_TERM_MAX  ((raft_term)1 << 16)

/* Term and chained hash of the entry at an index; term 0 = not known. */
struct link_hash {
    raft_term term;
    uint64_t chain;
};

/* A growing array of struct link_hash by index. */
struct chain {
    struct link_hash *at; /* Owned. */
    raft_index capacity;
};

uint64_t chain_hash(uint64_t previous, const struct raft_entry *entry);
/* Grows the array so that at[index] exists. */
void chain_reach(struct chain *chain, raft_index index);

struct mirror {
    node_id id;
    bool is_up;
    /* The node has retired (given up) its replica. If the replica returns, only its term and vote
     * must have survived. Its log may have survived too, if a crash undid the retirement. */
    bool has_left;
    bool has_ever_left;
    /* The disk may still show the replica as retired: nothing of the replica has been synced since
     * it left. */
    bool may_be_retired;
    /* The applied index in the engine's persistent state when the replica left. It reveals a
     * snapshot that was installed in the replica's last turn. */
    raft_index persisted_index;
    /* The replica's state at the last update. */
    enum raft_role role;
    raft_term term;
    node_id vote;
    node_id leader;
    raft_index commit_index;
    raft_index applied_index;
    struct raft_configuration configuration; /* The configuration in force. */
    raft_index configuration_index;          /* The entry that set `configuration`. */
    struct chain log;
    raft_index start_index;
    raft_index last_index;
    raft_index known_from; /* `log` has entries from here on, even compacted ones. */
    /* What the last update changed, and the values before it. */
    struct raft_configuration configuration_before;
    raft_index changed_from; /* Lowest new or replaced index; last_index + 1 when none. */
    raft_index lost_from;    /* Lowest index that was removed or replaced; 0 = none. */
    enum raft_role role_before;
    raft_term term_before;
    node_id vote_before;
    raft_index commit_before;
    raft_index applied_before;
    uint64_t looked_at_ms; /* The node's clock at the last check_leader_quorum. */
    uint64_t alone_ms;     /* How long the node has led without hearing a quorum. */
    uint64_t quiet_at_ms;  /* The node's clock at the last check_quiet. */
    uint64_t deaf_ms;      /* Time quiesced without hearing a node that it relies on. */
    uint64_t stuck_us;     /* How long the node has led while its log device hung. */
    /* The part of `stuck_us` in which its whole log was committed, thanks to the followers'
     * disks. */
    uint64_t outrun_us;
    uint64_t round_sent;  /* The newest ReadIndex round sent, as of the last check. */
    size_t round_waiting; /* Reads that waited for that round or an earlier one. */
    /* What a crash of this machine would leave. */
    struct chain durable;
    raft_index durable_last;
    raft_index durable_start; /* Everything up to here is in durable applied state. */
    raft_term durable_term;
    node_id durable_vote;
    /* The log job under way. */
    struct chain job;
    raft_index job_from; /* Entries [job_from, job_last]. */
    raft_index job_last;
    raft_term job_term;
    node_id job_vote;
    /* The job began after the replica had returned from its last retirement. */
    bool is_job_after_return;
    raft_index job_start;
    raft_index unsaved_from; /* Lowest index that changed after the last job took its entries. */
};

/* What an entry gave on the first node that applied it (entries.h). */
struct entry_outcome {
    uint64_t reply_hash;
    uint64_t events_hash;
    node_id node; /* NODE_NONE = none yet. */
    bool is_sliced;
};

struct index_record {
    struct link_hash *seen; /* Owned: one per term that had an entry here. */
    uint32_t count;
    struct link_hash committed; /* term 0 = not yet. */
    raft_term committed_in;     /* Term of the leader that committed the entry. */
    uint64_t state_hash;        /* Hash of the state after the entry, if sampled. */
    bool has_state_hash;
    node_id state_from;
    uint64_t digest;     /* The engine's digest after a turn that ended at this index. */
    node_id digest_from; /* The node of `digest`; NODE_NONE = none yet. */
    struct entry_outcome outcome;
};

struct term_record {
    node_id leader;                   /* NODE_NONE = none seen. */
    node_id votes[SIM_NODES_MAX + 1]; /* By voter: its durable or sent vote. */
};

struct oracle {
    char name[24]; /* Prefix of each report: "group 3: ", or empty with only one group. */
    size_t node_count;
    struct mirror mirrors[SIM_NODES_MAX + 1]; /* By id, from 1. */
    struct index_record *indexes;             /* Owned. */
    raft_index index_capacity;
    struct term_record *terms; /* Owned. */
    raft_term term_capacity;
    raft_index committed_last;
    raft_term newest_led; /* The latest term that had a leader. */
    /* The newest committed configuration. It has no voters until a node has reported one. */
    struct raft_configuration configuration;
    raft_index configuration_index;
    bool knows_members;          /* A replica of the group was seen. */
    struct violation *violation; /* Borrowed: where checkers report. */
};

void oracle_init(struct oracle *oracle, size_t node_count, struct violation *violation);
void oracle_deinit(struct oracle *oracle);
/* Calls violation_report on oracle->violation, with the group's name before the reason. */
void oracle_report(struct oracle *oracle, const char *checker, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* These return the record of an index or term, borrowed until the next call. If the number is
 * unreasonably large, they report a violation and return NULL. */
struct index_record *oracle_index(struct oracle *oracle, raft_index index);
struct term_record *oracle_term(struct oracle *oracle, raft_term term);
/* The nodes that hold `link` at `index` durably. */
uint32_t oracle_durable_set(const struct oracle *oracle, raft_index index, struct link_hash link);
struct link_hash oracle_durable_at(const struct mirror *mirror, raft_index index);

/* Updates the mirror from a node's Raft state after a turn, and records what changed. */
void mirror_update(struct oracle *oracle, struct mirror *mirror, const struct raft *raft);
/* Returns the term and chain value at `index` in the node's log; term 0 if the log lacks that
 * index. */
struct link_hash mirror_at(const struct mirror *mirror, raft_index index);
/* Like mirror_at, but also finds an entry that was compacted after the mirror had seen it. */
struct link_hash mirror_had(const struct mirror *mirror, raft_index index);
/* The node handed a batch to its log device; `saving_index` = last entry in it. */
void mirror_job_begins(struct mirror *mirror,
                       raft_index saving_index,
                       struct raft_hard_state hard,
                       raft_index start_index);
/* The disk has synced the batch of mirror_job_begins. */
void mirror_job_synced(struct mirror *mirror);
/* The process continues without its replica of the group. */
void mirror_left(struct mirror *mirror);
/* The process has died. Writes that were in flight may or may not be there at the next start. */
void mirror_crashed(struct mirror *mirror);
/* The process has restarted and read its log. If `disk_is_clean`, everything that it found is
 * durable; otherwise only what was already known to be durable. Call check_recovered before
 * this. */
void mirror_recovered(struct oracle *oracle,
                      struct mirror *mirror,
                      const struct raft *raft,
                      bool disk_is_clean);

#endif
