/* The state of one Raft replica. raft.h has the design, and the functions that change the state. */
#ifndef Q_CORE_RAFT_STATE_H
#define Q_CORE_RAFT_STATE_H

#include "base/ids.h"
#include "base/limits.h"
#include "base/prng.h"
#include "core/raft/config.h"
#include "core/raft/configuration.h"
#include "core/raft/effect.h"
#include "core/raft/lease.h"
#include "core/raft/log.h"
#include "core/raft/message.h"
#include "core/raft/pacing.h"
#include "core/raft/progress.h"

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

/* Why a leader has stepped down without a successor. */
enum raft_step_down { RAFT_STEP_DOWN_NONE, RAFT_STEP_DOWN_QUORUM, RAFT_STEP_DOWN_DISK };

#define RAFT_OUTBOX_MAX 22 /* Replies waiting for collect; beyond it messages are dropped. */
#define RAFT_SAVES_MAX  40 /* SAVE effects in flight; at the limit collect emits none. */

/* One SAVE in flight. Saves complete in order, so its completion makes the log durable up to
 * `last_index`. A truncation lowers `last_index` of every save in flight, so that a late completion
 * never marks a newer tail durable, even if the same entries were appended again (the ABA
 * problem). */
struct raft_save {
    raft_term term;        /* The saved term; tells a candidate that its vote is durable. */
    raft_index last_index; /* 0 = the save covers nothing of the current log. */
    raft_term last_term;   /* Term of last_index, checked at completion. */
    uint64_t emitted_at_ms;
};

/* What a replica with a cut log (cut_log.h), or a quarantined one, has learned of the others. */
struct raft_cut {
    bool is_up;          /* The log may lack votes and entries that were acknowledged. */
    node_id best_node;   /* The voter that has told of the most complete log; may be none. */
    raft_term best_term; /* With best_index: the last entry of that log. */
    raft_index best_index;
    raft_term voted_term;  /* The latest term in which a vote may have been lost. */
    raft_term leader_term; /* With leader_index: the entry that ends the doubt once it is stored. */
    raft_index leader_index;
    uint64_t tells_at_ms; /* Before this time, no pre-vote is answered with the own log's end. */
};

struct raft {
    struct raft_config config;
    struct raft_log log;
    struct prng prng;
    uint64_t now_ms;

    enum raft_role role;
    struct raft_hard_state hard;
    node_id leader;            /* NODE_NONE when unknown. */
    raft_index leader_session; /* Session of the leader's last append; 0 = none yet. */
    raft_index commit_index;
    raft_index applied_index;          /* Told by raft_applied. */
    raft_index applying_index;         /* Handed out for APPLY. */
    raft_index stable_index;           /* Durable here; <= log.last_index. */
    raft_index saving_index;           /* Handed out in SAVE effects; stable <= saving <= last. */
    struct raft_hard_state saved_hard; /* As in the last SAVE; differs from `hard` = must save. */
    raft_term durable_term;            /* The term that would survive a crash now. */
    struct raft_configuration base;    /* As of log.start_index. */
    struct raft_configuration configuration; /* In force. */
    raft_index configuration_index; /* The entry that set it; <= log.start_index means `base`. */
    hlc_time last_hlc;              /* Largest ever seen in this log. */
    /* The "promise": the last term and largest index that earlier, deleted replicas of this group
     * on this node held. Cleared to 0, 0 once this replica's durable log has caught up. */
    raft_term promised_term;
    raft_index promised_index;
    struct raft_cut cut;
    uint64_t save_number; /* Last SAVE emitted. */
    uint64_t save_done;   /* Last SAVE completed. */
    struct raft_save saves[RAFT_SAVES_MAX];
    size_t save_first;
    size_t save_count;

    uint64_t election_timeout_ms; /* Drawn anew at each change of role or term. */
    uint64_t election_deadline_ms;
    uint64_t heartbeat_deadline_ms;
    uint64_t committed_at_ms; /* When the leader's commit index moved last. */
    uint64_t check_quorum_deadline_ms;
    uint64_t leader_heard_at_ms;
    raft_term exited_term;  /* The leader of that term has exited (suspect.h); 0 = none. */
    uint64_t exited_at_ms;  /* When this replica learned of that exit. */
    uint64_t elected_at_ms; /* When it last became leader. For status. */
    uint64_t busy_at_ms;    /* Time of the last activity; for quiet_after_ms. */
    struct raft_progress progress[REPLICAS_MAX]; /* One for each member, sorted by id. */
    size_t progress_count;

    raft_index term_start_index; /* Leader: index of its no-op; reads wait for its commit. */
    size_t uncommitted_bytes;
    struct raft_pacing pacing;
    raft_index history_start; /* See history.h for this field and replicated_index. */
    raft_index replicated_index;

    /* ReadIndex. Rounds are numbered, and a round's number is its context. Numbers are never
     * reused, not even for a retry. A read gets the number of the next round, so it is confirmed
     * only by acknowledgements of heartbeats sent after it arrived. A round is in flight while
     * read_confirmed < read_round_context. */
    uint64_t read_context;       /* Largest context given to a caller: <= round + 1. */
    uint64_t read_round_context; /* Context of the newest round started. */
    raft_index read_round_index; /* Commit index when that round started. */
    uint64_t read_confirmed;     /* Largest context confirmed by a quorum. */
    raft_index read_ready_index; /* The index at which confirmed reads may be served. */
    uint64_t read_round_at_ms;   /* When the newest round started. */
    bool read_round_is_narrow;   /* The round has not asked all followers yet. */
    bool read_ready_pending;     /* A READ effect is due. */

    struct raft_lease lease;

    /* The last tick at which the followers were not storing entries ahead of their leader. */
    uint64_t kept_up_at_ms;
    enum raft_step_down step_down; /* Why this replica last stepped down. */
    node_id transfer_target;
    node_id preferred_successor; /* Set by the caller; NODE_NONE = the longest log decides. */
    bool has_applying_follower;  /* Set by the caller: the group must not quiesce. */
    uint64_t transfer_deadline_ms;
    bool transfer_sent;
    bool was_voter;       /* This replica was a voter before the entry at configuration_index. */
    bool quiet;           /* Quiesced: timers are stopped until the replica is woken. */
    bool forced_election; /* The election under way was asked for by TIMEOUT_NOW. */
    bool skips_pre_vote;  /* See timer.h. */
    bool is_fenced;       /* Quarantined; see raft_quarantine. */
    bool abstains;        /* Set by the caller: only TIMEOUT_NOW starts an election here. */

    /* Whether the outbox's message at that place waits for the newest SAVE at raft_collect. */
    bool is_gated[RAFT_OUTBOX_MAX];
    struct raft_message outbox[RAFT_OUTBOX_MAX];
    size_t outbox_count;
    uint64_t dropped_messages; /* For metrics. */
    bool role_changed;
};

#endif
