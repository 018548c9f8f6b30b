#include "node/raft/inspect/trace.h"

#include "base/os/heap.h"
#include "core/raft/timer.h"
#include "node/context/facts.h"
#include "node/raft/private.h"

/* ---- the record ---- */

static struct raft_trace *trace_of(const struct replica *replica)
{
    struct raft_trace *trace = replica->groups->trace;
    return trace != NULL && trace->group == replica->group ? trace : NULL;
}

/* Returns the newest event; a zeroed one if there is none. */
static struct trace_event *last_event(struct raft_trace *trace)
{
    return &trace->events[(trace->event_total + TRACE_EVENTS_MAX - 1) % TRACE_EVENTS_MAX];
}

static struct trace_state state_of(const struct raft *raft)
{
    struct trace_state state = {.role = raft->role,
                                .hard = raft->hard,
                                .leader = raft->leader,
                                .commit = raft->commit_index,
                                .last = raft->log.last_index};
    const bool campaigns = raft->role == RAFT_CANDIDATE || raft->role == RAFT_PRE_CANDIDATE;
    for (size_t i = 0; campaigns && i < raft->progress_count; i++) {
        state.vote_count += raft->progress[i].vote_granted;
    }
    for (raft_index i = state.last; i > raft->log.start_index && state.tail_count < TRACE_TAIL_MAX;
         i--) {
        state.tail[state.tail_count++] = raft_log_at(&raft->log, i)->term;
    }
    return state;
}

/* Whether the replica's state differs from that in the last event. Log compaction does not
 * count. */
static bool has_changed(struct raft_trace *trace, const struct raft *raft)
{
    const struct trace_state *old = &last_event(trace)->state;
    const struct trace_state now = state_of(raft);
    return now.role != old->role || now.hard.term != old->hard.term ||
           now.hard.vote != old->hard.vote || now.leader != old->leader ||
           now.commit != old->commit || now.last != old->last ||
           now.vote_count != old->vote_count || (now.tail_count > 0 && now.tail[0] != old->tail[0]);
}

static bool tail_has(const struct trace_state *state, raft_index index, raft_term term)
{
    return index <= state->last && state->last - index < state->tail_count &&
           state->tail[state->last - index] == term;
}

static uint64_t next_time(struct raft_trace *trace)
{
    const uint64_t now_us = trace->now_us();
    trace->last_at_us = now_us > trace->last_at_us ? now_us : trace->last_at_us + 1;
    return trace->last_at_us;
}

static enum trace_timer_state timer_state_of(const struct replica *replica)
{
    if (!raft_timer_exists(&replica->raft)) {
        return TRACE_TIMER_OFF;
    }
    if (replica->raft.quiet) {
        return TRACE_TIMER_QUIET;
    }
    return timer_control_is_overdue(replica) ? TRACE_TIMER_HELD : TRACE_TIMER_RUNNING;
}

/* Records the election timer if it has changed. */
static void record_timer(struct raft_trace *trace, const struct replica *replica)
{
    const struct trace_timer *last =
        &trace->timers[(trace->timer_total + TRACE_TIMERS_MAX - 1) % TRACE_TIMERS_MAX];
    struct trace_timer now = {.state = timer_state_of(replica),
                              .timeout_ms = replica->raft.election_timeout_ms};
    now.deadline_ms = now.state == TRACE_TIMER_RUNNING ? replica->raft.election_deadline_ms : 0;
    if (now.state != last->state || now.timeout_ms != last->timeout_ms ||
        now.deadline_ms != last->deadline_ms) {
        now.at_us = next_time(trace);
        trace->timers[trace->timer_total++ % TRACE_TIMERS_MAX] = now;
    }
}

static void record_event(struct raft_trace *trace,
                         const struct raft *raft,
                         struct trace_event event)
{
    const struct trace_event *last = last_event(trace);
    event.at_us = next_time(trace);
    event.state = state_of(raft);
    for (size_t i = 0; i < event.state.tail_count; i++) {
        const raft_index index = event.state.last - i;
        if (!tail_has(&last->state, index, event.state.tail[i])) {
            trace->entries[trace->entry_total++ % TRACE_ENTRIES_MAX] =
                (struct trace_entry){event.at_us, entry_view_at(&raft->log, index)};
        }
    }
    trace->events[trace->event_total++ % TRACE_EVENTS_MAX] = event;
}

/* ---- outcomes: Raft's own reply says what it decided, and its state says why ---- */

/* Returns the reply that the last input has queued, or NULL. */
static const struct raft_message *queued_reply(const struct raft_trace *trace,
                                               const struct raft *raft,
                                               node_id to)
{
    const struct raft_message *last =
        raft->outbox_count > trace->outbox_count ? &raft->outbox[raft->outbox_count - 1] : NULL;
    return last != NULL && last->to == to ? last : NULL;
}

static const char *vote_outcome(const struct raft *raft,
                                const struct raft_message *request,
                                const struct raft_message *reply)
{
    if (reply == NULL) {
        return raft->outbox_count == RAFT_OUTBOX_MAX ? "overloaded" : "has-leader";
    }
    if (!reply->reject) {
        return "accepted";
    }
    const raft_term last_term = raft_log_last_term(&raft->log);
    if (request->prev_term < last_term ||
        (request->prev_term == last_term && request->prev_index < raft->log.last_index) ||
        !raft_keeps_promise(raft, request->prev_term, request->prev_index)) {
        return "log-behind";
    }
    return raft->hard.vote != NODE_NONE ? "already-voted" : "has-leader";
}

static const char *outcome_of(struct raft_trace *trace,
                              const struct raft *raft,
                              const struct raft_message *message)
{
    const struct trace_state *old = &last_event(trace)->state;
    const struct raft_message *reply = queued_reply(trace, raft, message->from);
    if (message->term < old->hard.term) {
        return "old-term";
    }
    if (message->kind == RAFT_MSG_VOTE || message->kind == RAFT_MSG_PRE_VOTE) {
        return vote_outcome(raft, message, reply);
    }
    if (message->kind != RAFT_MSG_APPEND) {
        return NULL;
    }
    if (reply != NULL && reply->reject) {
        return "log-mismatch";
    }
    raft_term term = 0;
    const bool has_replaced = raft->log.last_index < old->last ||
                              (old->tail_count > 0 && raft_log_term(&raft->log, old->last, &term) &&
                               term != old->tail[0]);
    return has_replaced ? "replaced" : "accepted";
}

/* ---- the interface ---- */

void raft_trace_select(struct groups *groups,
                       group_id group,
                       uint64_t (*now_us)(void),
                       struct timer_order_source orders)
{
    const struct cluster_map *map = node_map(groups->ctx);
    const struct cluster_shard *shard = map != NULL ? cluster_map_shard(map, group) : NULL;
    const bool is_raft_group = shard != NULL && !cluster_shard_is_leaderless(map, shard);
    /* The first record may begin before its group exists, so that it has the first election. */
    if (groups->trace != NULL && (groups->trace->group == group || !is_raft_group)) {
        return;
    }
    heap_free(groups->trace);
    groups->trace = heap_alloc(sizeof *groups->trace);
    groups->trace->group = group;
    groups->trace->now_us = now_us;
    timer_control_init(&groups->trace->control, orders);
    const struct replica *replica = groups_replica(groups, group);
    if (replica != NULL) {
        raft_trace_before(replica);
    }
}

const struct raft_trace *raft_trace_of(const struct groups *groups, group_id group)
{
    return groups->trace != NULL && groups->trace->group == group ? groups->trace : NULL;
}

void raft_trace_before(const struct replica *replica)
{
    struct raft_trace *trace = trace_of(replica);
    const struct raft *raft = &replica->raft;
    if (trace == NULL) {
        return;
    }
    record_timer(trace, replica);
    if (trace->event_total == 0 || has_changed(trace, raft)) {
        record_event(
            trace, raft,
            (struct trace_event){.cause = trace->event_total == 0 ? TRACE_START : TRACE_LOCAL});
    }
    trace->outbox_count = raft->outbox_count;
    trace->election_deadline_ms = raft->election_deadline_ms;
}

void raft_trace_received(const struct replica *replica, const struct raft_message *message)
{
    struct raft_trace *trace = trace_of(replica);
    const struct raft *raft = &replica->raft;
    if (trace == NULL) {
        return;
    }
    record_timer(trace, replica);
    const struct raft_message *last = &last_event(trace)->message;
    const bool is_routine = message->kind == RAFT_MSG_HEARTBEAT_REPLY ||
                            (message->kind == RAFT_MSG_HEARTBEAT &&
                             last->kind == RAFT_MSG_HEARTBEAT && last->from == message->from);
    if (!is_routine || has_changed(trace, raft)) {
        record_event(trace, raft,
                     (struct trace_event){.cause = TRACE_RECEIVE,
                                          .outcome = outcome_of(trace, raft, message),
                                          .message = *message,
                                          .peers = {message->from},
                                          .peer_count = 1});
    }
}

void raft_trace_ticked(const struct replica *replica)
{
    struct raft_trace *trace = trace_of(replica);
    const struct raft *raft = &replica->raft;
    if (trace == NULL) {
        return;
    }
    record_timer(trace, replica);
    struct trace_event event = {.cause = TRACE_TIMEOUT};
    if (last_event(trace)->state.role == RAFT_LEADER) {
        if (raft->role == RAFT_LEADER || raft->step_down == RAFT_STEP_DOWN_NONE) {
            return;
        }
        event.outcome = raft->step_down == RAFT_STEP_DOWN_QUORUM ? "no-majority" : "disk-stalled";
    } else if (raft->election_deadline_ms == trace->election_deadline_ms) {
        return;
    } else if (raft->role == RAFT_FOLLOWER) {
        event.outcome = "disk-stalled";
    } else if (trace->control.has_fired) {
        event.outcome = "fired";
    } else if (raft->exited_term != 0 && raft->exited_term == raft->hard.term) {
        event.outcome = "leader-exited";
    }
    record_event(trace, raft, event);
}

void raft_trace_saved(const struct replica *replica)
{
    struct raft_trace *trace = trace_of(replica);
    if (trace != NULL && has_changed(trace, &replica->raft)) {
        record_timer(trace, replica);
        record_event(trace, &replica->raft, (struct trace_event){.cause = TRACE_SAVED});
    }
}

static bool is_request(const struct raft_message *message)
{
    return message->kind == RAFT_MSG_PRE_VOTE || message->kind == RAFT_MSG_VOTE ||
           message->kind == RAFT_MSG_TIMEOUT_NOW || message->entry_count > 0;
}

void raft_trace_effects(const struct replica *replica,
                        const struct raft_effect *effects,
                        size_t count)
{
    struct raft_trace *trace = trace_of(replica);
    if (trace == NULL) {
        return;
    }
    raft_trace_before(replica);
    struct trace_event *sent = NULL; /* Equal requests to several peers share one event. */
    for (size_t i = 0; i < count; i++) {
        const struct raft_message *message = &effects[i].message;
        if (effects[i].kind != RAFT_EFFECT_SEND || !is_request(message)) {
            continue;
        }
        if (sent == NULL || sent->peer_count == REPLICAS_MAX ||
            sent->message.kind != message->kind ||
            sent->message.prev_index != message->prev_index ||
            sent->message.entry_count != message->entry_count) {
            record_event(trace, &replica->raft,
                         (struct trace_event){.cause = TRACE_SEND, .message = *message});
            sent = last_event(trace);
        }
        sent->peers[sent->peer_count++] = effects[i].to;
    }
}
