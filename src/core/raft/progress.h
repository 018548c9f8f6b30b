/* What a Raft replica knows about each member of its group. Most of it is used only by the leader.
 *
 * THE WINDOW
 *
 * A leader may have up to INFLIGHT_MESSAGES_MAX appends, and a configured number of bytes, in
 * flight to a follower. One record per append would take 4 KiB per member, even in an idle group.
 * So each record (struct raft_flight) stands for a run of appends, up to an eighth of either limit.
 * A record is freed when all its appends are acknowledged, so the effective window is at most an
 * eighth smaller than its limits, and never larger. With a limit of at most RAFT_WINDOW_RECORDS
 * messages, each append has its own record.
 */
#ifndef Q_CORE_RAFT_PROGRESS_H
#define Q_CORE_RAFT_PROGRESS_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/raft/log.h"

enum raft_progress_state {
    RAFT_PROBE, /* One append per heartbeat until the follower's last matching entry is found. */
    RAFT_REPLICATE, /* Optimistic: next_index runs ahead of acknowledgements, within the window. */
    RAFT_SNAPSHOT   /* Paused: the node streams a snapshot. */
};

#define RAFT_WINDOW_RECORDS 8

/* A run of consecutive appends in flight. */
struct raft_flight {
    raft_index last_index; /* Last entry of the last append. */
    uint32_t bytes;
    uint32_t messages;
};

/* Limits of a window. */
struct raft_window {
    size_t messages_max;
    size_t bytes_max; /* May be exceeded by one message. */
};

/* The state of one member, which may be this replica. Invariant: match_index < next_index. */
struct raft_progress {
    node_id id;
    enum raft_progress_state state;
    /* Leader: the index of the entry in this term that added the member; 0 = it was a member when
     * the term began. A member that is removed and added again may have lost its log, while its
     * earlier acknowledgements are still in flight. So only replies that echo this session
     * count. */
    raft_index session;
    raft_index match_index;
    raft_index next_index;
    raft_index snapshot_index; /* In RAFT_SNAPSHOT: index of the snapshot being sent. */
    raft_index commit_sent;    /* Largest commit index sent to the member in an append. */
    raft_index period_match;   /* match_index when the period of pacing.h began. */
    uint64_t read_acked;  /* Largest ReadIndex context that the member confirmed in this term. */
    uint64_t heard_at_ms; /* Time of the member's last message; 0 = never. For status. */
    struct raft_flight flights[RAFT_WINDOW_RECORDS]; /* A ring, oldest first. */
    uint32_t inflight_bytes;
    uint16_t inflight_count; /* Messages. */
    uint8_t flight_first;
    uint8_t flight_count;
    /* The member's stalls since it was last heard (busy.h). In the leader's own entry: its stalls
     * since the last CheckQuorum. */
    uint8_t stall_count;
    bool probe_sent;
    bool is_released : 1;   /* The next append is not delayed for batching. */
    bool is_spare : 1;      /* The member's last acknowledgement was not needed for the commit. */
    bool is_read_spare : 1; /* The last ReadIndex round was confirmed without this member. */
    bool probe_is_unacknowledged : 1; /* The entries of a probe have had no answer. */
    bool recently_active;             /* Heard since the last CheckQuorum. */
    bool heartbeat_due;               /* raft_collect will send a heartbeat. */
    bool append_wanted;               /* raft_collect will send an append, even an empty one. */
    bool snapshot_due;                /* raft_collect will emit the SNAPSHOT effect. */
    bool vote_granted : 1;            /* While (pre-)candidate. */
    bool vote_rejected : 1;
    bool has_told : 1;  /* The member has told where its log ends (cut_log.h). */
    bool is_waived : 1; /* See raft_cut_waive. */
};

void raft_window_reset(struct raft_progress *progress);
bool raft_window_is_full(const struct raft_progress *progress, const struct raft_window *window);
/* Records one more append in flight. The window must not be full. */
void raft_window_add(struct raft_progress *progress,
                     const struct raft_window *window,
                     raft_index last_index,
                     size_t bytes);
/* Frees the records whose entries are all acknowledged up to `index`. */
void raft_window_free_to(struct raft_progress *progress, raft_index index);
/* Whether the next append may carry entries. If not, an empty one is sent instead. It follows the
 * earlier appends on their link, so its answer shows whether they were lost or only slow. */
bool raft_may_send_entries(const struct raft_progress *progress, const struct raft_window *window);

#endif
