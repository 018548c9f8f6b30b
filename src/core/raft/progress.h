/* What a replica knows of each member of its group; most of it only as leader.
 *
 * THE WINDOW
 *
 * A leader may have INFLIGHT_MESSAGES_MAX appends and as many bytes as its settings say under way
 * to a follower. One record for each would be 4 KiB per member, also in a group that does nothing.
 * So a record stands for a run of them: up to an eighth of either limit, then the next record
 * begins. It is freed when all it stands for is acknowledged, which makes the window at most that
 * eighth smaller than its limits, never larger. With limits of up to RAFT_WINDOW_RECORDS messages
 * each has a record of its own.
 */
#ifndef Q_CORE_RAFT_PROGRESS_H
#define Q_CORE_RAFT_PROGRESS_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/raft/log.h"

enum raft_progress_state {
    RAFT_PROBE,     /* One append per heartbeat until the follower's log is found. */
    RAFT_REPLICATE, /* Optimistic: next_index runs ahead of acknowledgements, within the window. */
    RAFT_SNAPSHOT   /* Paused: the node streams a snapshot. */
};

#define RAFT_WINDOW_RECORDS 8

/* Appends that are under way, one behind the other. */
struct raft_flight {
    raft_index last_index; /* Of the last of them. */
    uint32_t bytes;
    uint32_t messages;
};

/* Limits of a window. */
struct raft_window {
    size_t messages_max;
    size_t bytes_max; /* May be exceeded by one message. */
};

/* Of one member, itself included. Invariant: match_index < next_index. */
struct raft_progress {
    node_id id;
    enum raft_progress_state state;
    /* Leader: the entry of its term that made this a member; 0 = it was one from the beginning.
     * Who was removed and is added again may hold nothing any more, and what it acknowledged before
     * may still be under way: only answers to appends of this session count. */
    raft_index session;
    raft_index match_index;
    raft_index next_index;
    raft_index snapshot_index; /* In RAFT_SNAPSHOT: index of the snapshot being sent. */
    raft_index commit_sent;    /* Largest commit index told to it by an append. */
    raft_index period_match;   /* match_index when the period of pacing.h began. */
    uint64_t read_acked;       /* Largest ReadIndex context it confirmed in this term. */
    uint64_t heard_at_ms;      /* Last message from it; 0 = never. For status. */
    struct raft_flight flights[RAFT_WINDOW_RECORDS]; /* A ring, oldest first. */
    uint32_t inflight_bytes;
    uint16_t inflight_count; /* Messages. */
    uint8_t flight_first;
    uint8_t flight_count;
    bool probe_sent;
    bool is_released : 1;             /* The next append does not linger. */
    bool is_spare : 1;                /* What it acknowledged last had been committed without it. */
    bool is_read_spare : 1;           /* The last ReadIndex round was confirmed without it. */
    bool probe_is_unacknowledged : 1; /* The entries of a probe have had no answer. */
    bool recently_active;             /* Heard since the last CheckQuorum. */
    bool heartbeat_due;               /* Collect sends it a heartbeat. */
    bool append_wanted; /* Collect sends it an append even when there is nothing new. */
    bool snapshot_due;  /* Collect emits the SNAPSHOT effect. */
    bool vote_granted;  /* While (pre-)candidate. */
    bool vote_rejected;
};

void raft_window_reset(struct raft_progress *progress);
bool raft_window_is_full(const struct raft_progress *progress, const struct raft_window *window);
/* One more message; the window must not be full. */
void raft_window_add(struct raft_progress *progress,
                     const struct raft_window *window,
                     raft_index last_index,
                     size_t bytes);
/* Frees what is acknowledged by an acknowledgement of `index`. */
void raft_window_free_to(struct raft_progress *progress, raft_index index);
/* Whether the next append may carry entries. If not, an empty one is sent instead. It follows the
 * earlier appends on their link, so its answer shows whether they were lost or only slow. */
bool raft_may_send_entries(const struct raft_progress *progress, const struct raft_window *window);

#endif
