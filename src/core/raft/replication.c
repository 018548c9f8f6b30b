/* Raft log replication (sections 3.5 and 10.2.1 of Ongaro's dissertation): how followers handle
 * appends and heartbeats, and how a leader tracks each follower through PROBE, REPLICATE and
 * SNAPSHOT. Sending is in collect.c. */
#include "base/mark.h"
#include "base/min_max.h"
#include "core/raft/history.h"
#include "core/raft/raft_private.h"

/* ---- states of a follower ---- */

static void enter_state(struct raft_progress *progress, enum raft_progress_state state)
{
    progress->state = state;
    progress->next_index = progress->match_index + 1;
    progress->probe_sent = false;
    progress->append_wanted = false;
    progress->snapshot_due = false;
    progress->snapshot_index = 0;
    raft_window_reset(progress);
}

void raft_become_probe(struct raft *raft, struct raft_progress *progress)
{
    Q_CHECK(progress->id != raft->config.self);
    enter_state(progress, RAFT_PROBE);
    progress->commit_sent = 0;
    progress->probe_is_unacknowledged = false;
}

void raft_peer_unreachable(struct raft *raft, node_id peer)
{
    struct raft_progress *progress = raft_progress_mutable(raft, peer);
    if (raft->role != RAFT_LEADER || progress == NULL || peer == raft->config.self ||
        raft->quiet) { /* Nothing is in flight. */
        return;
    }
    if (progress->state == RAFT_REPLICATE) {
        Q_MARK(RAFT_REPLICATE_BROKEN);
        raft_become_probe(raft, progress);
    }
    /* After one probe with entries, the others are empty until the peer answers. Its address may
     * belong to another node now, which drops each connection. */
    progress->probe_sent = false;
}

void raft_want_heartbeats(struct raft *raft)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].heartbeat_due = raft->progress[i].id != raft->config.self;
    }
}

/* ---- the follower's side ---- */

/* Acknowledgements are cumulative within a term: while one waits in the outbox (its save cannot be
 * emitted yet), the next only raises it. Otherwise a slow disk would fill the outbox, and the drop
 * of the newest would stall the leader until a heartbeat. */
static void acknowledge_append(struct raft *raft, node_id leader, raft_index index)
{
    const raft_index session = raft->leader_session;
    for (size_t i = raft->outbox_count; i > 0; i--) {
        struct raft_message *waiting = &raft->outbox[i - 1];
        /* A reply that only tells our term to an outdated sender waits for no save, and is not
         * reused. */
        if (raft->is_gated[i - 1] && waiting->kind == RAFT_MSG_APPEND_REPLY &&
            waiting->to == leader && !waiting->reject && waiting->term == raft->hard.term) {
            Q_MARK_IF(RAFT_ACK_RAISED, index > waiting->index);
            waiting->index = index > waiting->index ? index : waiting->index;
            waiting->session = session;
            return;
        }
    }
    const struct raft_message reply = {
        .kind = RAFT_MSG_APPEND_REPLY,
        .to = leader,
        .index = index,
        .session = session,
    };
    raft_send(raft, reply, true);
}

/* Section 5.3 of the Raft paper: only a conflict removes entries. A late append that ends before
 * our log's end says nothing about the later entries. */
static void store_entries(struct raft *raft,
                          raft_index prev_index,
                          const struct raft_entry *entries,
                          size_t count)
{
    size_t held = 0;
    raft_term term = 0;
    while (held < count && raft_log_term(&raft->log, prev_index + held + 1, &term) &&
           term == entries[held].term) {
        held++;
    }
    if (held == count) {
        Q_MARK_IF(RAFT_APPEND_HELD, count > 0);
        return;
    }
    Q_MARK_IF(RAFT_APPEND_OVERLAPS, held > 0);
    const bool overwrites = raft->log.last_index > prev_index + held;
    raft->lease.received_at_ms = raft->now_ms;
    if (overwrites) {
        Q_MARK(RAFT_CONFLICT);
        raft_truncate_tail(raft, prev_index + held);
    }
    for (size_t i = held; i < count; i++) {
        raft_append_entry(raft, &entries[i]);
    }
}

void raft_on_append(struct raft *raft,
                    const struct raft_message *message,
                    const struct raft_entry *entries)
{
    if (raft_configuration_is_none(&raft->base) && message->prev_index == 0) {
        return; /* The members are unknown, so the leader must send a snapshot first. */
    }
    raft->leader_session = message->session;
    const raft_index last_new = message->prev_index + message->entry_count;
    if (message->prev_index < raft->commit_index) {
        /* A late or duplicate append. Everything committed here is in the leader's log too. */
        Q_MARK(RAFT_APPEND_BELOW_COMMIT);
        acknowledge_append(raft, message->from, raft->commit_index);
        return;
    }
    raft_term term = 0;
    if (!raft_log_term(&raft->log, message->prev_index, &term) || term != message->prev_term) {
        /* The hint skips all our entries whose terms are too high to match the leader's log. The
         * leader skips back too, so each conflicting term costs at most one rejection. */
        Q_CHECK(message->prev_index > raft->commit_index);
        const raft_index hint =
            raft_log_floor(&raft->log, message->prev_index - 1, message->prev_term);
        raft_term hint_term = 0;
        Q_CHECK(raft_log_term(&raft->log, hint, &hint_term));
        Q_MARK_IF(RAFT_APPEND_GAP, message->prev_index > raft->log.last_index);
        Q_MARK_IF(RAFT_APPEND_MISMATCH, message->prev_index <= raft->log.last_index);
        const struct raft_message reply = {
            .kind = RAFT_MSG_APPEND_REPLY,
            .to = message->from,
            .index = message->prev_index,
            .reject = true,
            .hint_index = hint,
            .hint_term = hint_term,
            .session = message->session,
        };
        raft_send(raft, reply, false);
        return;
    }
    store_entries(raft, message->prev_index, entries, message->entry_count);
    raft_commit_to(raft, message->commit < last_new ? message->commit : last_new);
    acknowledge_append(raft, message->from, last_new);
}

void raft_on_heartbeat(struct raft *raft, const struct raft_message *message, bool was_quiet)
{
    /* The leader's `commit` is at most what we acknowledged, so both logs have the same entry
     * there. A cut log may again have the entries that the acknowledged ones replaced. */
    raft_commit_to(raft, raft->cut.is_up ? 0 : min_u64(message->commit, raft->log.last_index));
    if (message->replicated > raft->replicated_index) {
        raft->replicated_index = message->replicated;
    }
    if (raft_quiesce_follower(raft, message)) {
        return;
    }
    const struct raft_message reply = {
        .kind = RAFT_MSG_HEARTBEAT_REPLY,
        .to = message->from,
        .context = message->context,
        /* Wakes the leader, which may be quiesced while this follower needs its heartbeats. */
        .quiet = message->quiet || (was_quiet && !raft->quiet),
    };
    raft_send(raft, reply, false);
}

/* ---- the leader's side ---- */

static void on_rejection(struct raft *raft,
                         struct raft_progress *progress,
                         const struct raft_message *message)
{
    switch (progress->state) {
    case RAFT_REPLICATE:
        if (message->index > progress->match_index) {
            Q_MARK(RAFT_REPLICATE_REFUSED);
            raft_become_probe(raft, progress);
        }
        break;
    case RAFT_PROBE: {
        if (message->index + 1 != progress->next_index) {
            Q_MARK(RAFT_PROBE_STALE);
            break; /* Answers an earlier probe. */
        }
        if (message->hint_index < progress->match_index) {
            /* The follower lacks entries that it acknowledged: a node with an outdated map deleted
             * its replica too early, and started it again. Or this rejection is late, and then the
             * follower will acknowledge again. */
            progress->match_index = 0;
        }
        const raft_index agreed =
            raft_log_floor(&raft->log, message->hint_index, message->hint_term);
        Q_MARK_IF(RAFT_HINT_BELOW_LEADER, agreed < message->hint_index);
        raft_index next = agreed + 1 < message->index ? agreed + 1 : message->index;
        if (next <= progress->match_index) {
            next = progress->match_index + 1;
        }
        progress->next_index = next;
        progress->probe_is_unacknowledged = false;
        progress->probe_sent = false;
        break;
    }
    case RAFT_SNAPSHOT: break; /* The stream is on its way. */
    }
}

static void on_acknowledgement(struct raft *raft,
                               struct raft_progress *progress,
                               const struct raft_message *message)
{
    const raft_index index = message->index;
    if (index > raft->log.last_index || index < progress->match_index) {
        Q_MARK(RAFT_ACK_OUTDATED);
        return;
    }
    if (index == progress->match_index && progress->state != RAFT_PROBE) {
        return; /* No news. */
    }
    if (progress->state != RAFT_PROBE || index >= progress->next_index) {
        progress->probe_is_unacknowledged = false;
    }
    progress->match_index = index;
    progress->is_spare = index <= raft->commit_index;
    if (progress->next_index <= index) {
        progress->next_index = index + 1;
    }
    switch (progress->state) {
    case RAFT_PROBE: enter_state(progress, RAFT_REPLICATE); break;
    case RAFT_REPLICATE: raft_window_free_to(progress, index); break;
    case RAFT_SNAPSHOT:
        /* The follower can continue from our log, whatever became of the snapshot (etcd-io/raft
         * d87942f). */
        if (index >= raft_history_start(raft)) {
            Q_MARK(RAFT_SNAPSHOT_OVERTAKEN);
            enter_state(progress, RAFT_REPLICATE);
        }
        break;
    }
    raft_commit_by_quorum(raft);
    raft_transfer_advance(raft);
}

void raft_on_append_reply(struct raft *raft, const struct raft_message *message)
{
    struct raft_progress *progress = raft_progress_mutable(raft, message->from);
    if (progress == NULL) {
        return; /* The sender is no longer a member. */
    }
    if (message->session != progress->session) {
        return; /* A reply from before the member was removed and added again. */
    }
    progress->recently_active = true;
    if (message->reject) {
        on_rejection(raft, progress, message);
    } else {
        on_acknowledgement(raft, progress, message);
    }
}

void raft_on_heartbeat_reply(struct raft *raft, const struct raft_message *message)
{
    struct raft_progress *progress = raft_progress_mutable(raft, message->from);
    if (progress == NULL) {
        return; /* The sender is no longer a member. */
    }
    progress->recently_active = true;
    /* The follower is behind. What was sent may be lost, or the heartbeat may have overtaken it,
     * so an append (if only an empty one) asks what the follower holds. */
    progress->probe_sent = false;
    if (progress->state == RAFT_REPLICATE && progress->match_index < raft->log.last_index) {
        Q_MARK_IF(RAFT_WINDOW_QUERIED, raft_window_is_full(progress, &raft->config.window));
        progress->append_wanted = true;
    }
    raft_reads_acked(raft, progress, message->context);
}
