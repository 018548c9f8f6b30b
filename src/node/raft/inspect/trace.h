/* A bounded record of one Raft replica's messages, timeouts and changes of state, which the console
 * replays (docs/decisions/0077). Only the demonstration cluster of `quorate dev`
 * turns it on.
 *
 * The recorder only reads the replica, before and after each input. Every event has the whole state
 * after it, so a reader needs no rules of Raft. Replies are recorded where they arrive. Of a run of
 * heartbeats that change nothing, only the first is recorded. Changes of the election timer, which
 * every heartbeat restarts, have a ring buffer of their own.
 */
#ifndef Q_NODE_RAFT_INSPECT_TRACE_H
#define Q_NODE_RAFT_INSPECT_TRACE_H

#include "core/raft/raft.h"
#include "node/parts.h"
#include "node/raft/inspect/entry_view.h"
#include "node/raft/inspect/timer_control.h"

#define TRACE_EVENTS_MAX  1024
#define TRACE_ENTRIES_MAX 512
#define TRACE_TIMERS_MAX  2048
#define TRACE_TAIL_MAX    8

struct replica;

enum trace_cause {
    TRACE_START,
    TRACE_SEND,
    TRACE_RECEIVE,
    TRACE_TIMEOUT,
    TRACE_SAVED, /* A write to the log became durable. */
    TRACE_LOCAL  /* A proposal, a snapshot, or another call by the node. */
};

struct trace_state {
    enum raft_role role;
    struct raft_hard_state hard;
    node_id leader;
    raft_index commit;
    raft_index last;
    size_t vote_count; /* Votes or pre-votes received, while it campaigns. */
    size_t tail_count;
    raft_term tail[TRACE_TAIL_MAX]; /* The terms of the last entries, newest first. */
};

struct trace_event {
    uint64_t at_us; /* Strictly increasing, together with those of the timer. */
    enum trace_cause cause;
    /* The event's result, a static word from the HTTP API's schema; or NULL. */
    const char *outcome;
    struct raft_message message; /* Sent or received. */
    node_id peers[REPLICAS_MAX]; /* The message's recipients, or its sender. */
    size_t peer_count;
    struct trace_state state;
};

struct trace_entry {
    uint64_t at_us; /* The time of the first event whose log tail has the entry. */
    struct entry_view view;
};

enum trace_timer_state {
    TRACE_TIMER_OFF, /* A leader, or a replica that may not campaign. */
    TRACE_TIMER_RUNNING,
    TRACE_TIMER_HELD, /* It has run out, but the console's user holds it back. */
    TRACE_TIMER_QUIET
};

/* The election timer from `at_us` on. It precedes the event that changed it. */
struct trace_timer {
    uint64_t at_us;
    enum trace_timer_state state;
    uint64_t timeout_ms;
    uint64_t deadline_ms; /* By the same clock; 0 unless it is running. */
};

struct raft_trace {
    group_id group;
    uint64_t (*now_us)(void); /* The clock of the node's monotonic_ms. */
    uint64_t last_at_us;
    struct timer_control control;
    /* The replica as raft_trace_before found it. */
    size_t outbox_count;
    uint64_t election_deadline_ms;
    /* Three rings, indexed by a running count. */
    uint64_t event_total;
    uint64_t entry_total;
    uint64_t timer_total;
    struct trace_event events[TRACE_EVENTS_MAX];
    struct trace_entry entries[TRACE_ENTRIES_MAX];
    struct trace_timer timers[TRACE_TIMERS_MAX];
};

/* Records `group` from now on, and discards the record of any other. An existing record is kept
 * while the map has no such Raft group. */
void raft_trace_select(struct groups *groups,
                       group_id group,
                       uint64_t (*now_us)(void),
                       struct timer_order_source orders);
/* Returns NULL unless the group is recorded. Borrowed until the node's next turn. */
const struct raft_trace *raft_trace_of(const struct groups *groups, group_id group);

/* The hooks below ignore replicas that are not recorded. To save the calls, the request path
 * skips them while no group is recorded. */

/* Records changes since the last event. Call it before each input. */
void raft_trace_before(const struct replica *replica);
void raft_trace_received(const struct replica *replica, const struct raft_message *message);
void raft_trace_ticked(const struct replica *replica);
void raft_trace_saved(const struct replica *replica);
void raft_trace_effects(const struct replica *replica,
                        const struct raft_effect *effects,
                        size_t count);

#endif
