/* GET /v1/cluster/shards/ID/trace: this node's recorded events of a Raft group
 * (node/raft/inspect/trace.h), from a cursor on. */
#include "node/raft/inspect/trace.h"

#include "base/min_max.h"
#include "front/http/admin/inspect.h"
#include "front/http/answer.h"
#include "front/http/console/log_entry.h"
#include "front/http/keys/options.h"

static json_t *make_state(const struct trace_state *state)
{
    json_t *tail = json_array();
    for (size_t i = state->tail_count; i > 0; i--) {
        http_json_append(tail, http_json_of_count(state->tail[i - 1]));
    }
    return json_pack("{s:s,s:I,s:o,s:o,s:I,s:I,s:i,s:o}", "role", raft_role_name(state->role),
                     "term", (json_int_t)state->hard.term, "voted_for",
                     http_json_of_node(state->hard.vote), "leader",
                     http_json_of_node(state->leader), "commit", (json_int_t)state->commit, "last",
                     (json_int_t)state->last, "votes", (int)state->vote_count, "tail", tail);
}

static const char *kind_text(enum raft_message_kind kind)
{
    switch (kind) {
    case RAFT_MSG_PRE_VOTE: return "pre-vote";
    case RAFT_MSG_PRE_VOTE_REPLY: return "pre-vote-reply";
    case RAFT_MSG_VOTE: return "vote";
    case RAFT_MSG_VOTE_REPLY: return "vote-reply";
    case RAFT_MSG_APPEND: return "append";
    case RAFT_MSG_APPEND_REPLY: return "append-reply";
    case RAFT_MSG_HEARTBEAT: return "heartbeat";
    case RAFT_MSG_HEARTBEAT_REPLY: return "heartbeat-reply";
    case RAFT_MSG_TIMEOUT_NOW: break;
    }
    return "timeout-now";
}

static json_t *make_message(const struct trace_event *event)
{
    const struct raft_message *message = &event->message;
    json_t *peers = json_array();
    for (size_t i = 0; i < event->peer_count; i++) {
        http_json_append(peers, http_json_of_node(event->peers[i]));
    }
    return json_pack("{s:s,s:o,s:I,s:I,s:I,s:I,s:I,s:b}", "kind", kind_text(message->kind), "peers",
                     peers, "term", (json_int_t)message->term, "prev_index",
                     (json_int_t)message->prev_index, "prev_term", (json_int_t)message->prev_term,
                     "entries", (json_int_t)message->entry_count, "index",
                     (json_int_t)message->index, "reject", message->reject);
}

static json_t *make_event(const struct trace_event *event, uint64_t sequence)
{
    static const char *const causes[] = {
        [TRACE_START] = "start",     [TRACE_SEND] = "send",   [TRACE_RECEIVE] = "receive",
        [TRACE_TIMEOUT] = "timeout", [TRACE_SAVED] = "saved", [TRACE_LOCAL] = "local"};
    return json_pack("{s:I,s:I,s:s,s:s*,s:o*,s:o}", "sequence", (json_int_t)sequence, "at_us",
                     (json_int_t)event->at_us, "cause", causes[event->cause], "outcome",
                     event->outcome, "message", event->peer_count > 0 ? make_message(event) : NULL,
                     "state", make_state(&event->state));
}

static json_t *make_timer(const struct trace_timer *timer)
{
    static const char *const states[] = {[TRACE_TIMER_OFF] = "off",
                                         [TRACE_TIMER_RUNNING] = "running",
                                         [TRACE_TIMER_HELD] = "held",
                                         [TRACE_TIMER_QUIET] = "quiet"};
    const uint64_t at_ms = timer->at_us / 1000;
    const uint64_t left_ms = timer->deadline_ms > at_ms ? timer->deadline_ms - at_ms : 0;
    return json_pack("{s:I,s:s,s:I,s:I}", "at_us", (json_int_t)timer->at_us, "state",
                     states[timer->state], "left_ms", (json_int_t)left_ms, "timeout_ms",
                     (json_int_t)timer->timeout_ms);
}

static void add_record(const struct session *session,
                       const struct raft_trace *trace,
                       uint64_t after_us,
                       json_t *page)
{
    for (uint64_t i = minus_u64(trace->event_total, TRACE_EVENTS_MAX); i < trace->event_total;
         i++) {
        const struct trace_event *event = &trace->events[i % TRACE_EVENTS_MAX];
        if (event->at_us > after_us) {
            http_json_append(json_object_get(page, "events"), make_event(event, i));
        }
    }
    for (uint64_t i = minus_u64(trace->entry_total, TRACE_ENTRIES_MAX); i < trace->entry_total;
         i++) {
        const struct trace_entry *entry = &trace->entries[i % TRACE_ENTRIES_MAX];
        if (entry->at_us > after_us) {
            http_json_append(json_object_get(page, "entries"),
                             log_entry_json(session, trace->group, &entry->view));
        }
    }
    json_t *timers = json_array();
    for (uint64_t i = minus_u64(trace->timer_total, TRACE_TIMERS_MAX); i < trace->timer_total;
         i++) {
        const struct trace_timer *timer = &trace->timers[i % TRACE_TIMERS_MAX];
        if (timer->at_us > after_us) {
            http_json_append(timers, make_timer(timer));
        }
    }
    http_json_set(page, "timers", timers);
    http_json_set_count(page, "now_us", trace->now_us());
}

void http_inspect_trace(struct http_session *http, const struct http_words *words)
{
    group_id group = 0;
    int64_t after_us = 0;
    if (!http_inspect_find_group(http, words->at[0], &group)) {
        return;
    }
    if (!http_query_number(http, "cursor", 0, INT64_MAX, &after_us)) {
        http_answer_error(http, 400, "bad_parameter", "?cursor is the at_us of an earlier event",
                          bytes_of_text("cursor"));
        return;
    }
    const struct raft_trace *trace = raft_trace_of(http->session->front->node->groups, group);
    json_t *page = json_pack("{s:b,s:[],s:[]}", "recording", trace != NULL, "events", "entries");
    if (trace != NULL) {
        add_record(http->session, trace, (uint64_t)after_us, page);
    }
    http_answer_json(http, 200, page);
}
