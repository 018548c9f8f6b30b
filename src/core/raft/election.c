/* Raft elections: PreVote and votes (sections 3.4 and 9.6 of Ongaro's dissertation), and a new
 * leader's first steps. */
#include "base/mark.h"
#include "core/raft/raft_private.h"

bool raft_leader_is_alive(const struct raft *raft)
{
    if (raft->role == RAFT_LEADER) {
        return true; /* Only CheckQuorum deposes a leader that has lost its followers. */
    }
    if (raft->quiet) {
        return true; /* Quiesced: the caller would have woken us had the leader failed. */
    }
    return raft->leader != NODE_NONE && !raft_leader_has_exited(raft) &&
           raft->now_ms < raft->leader_heard_at_ms + raft->config.election_min_ms;
}

bool raft_keeps_promise(const struct raft *raft, raft_term term, raft_index index)
{
    return term > raft->promised_term ||
           (term == raft->promised_term && index >= raft->promised_index);
}

bool raft_may_campaign(const struct raft *raft)
{
    if ((raft->is_fenced && !raft_cut_needs_own_log(raft)) ||
        !raft_keeps_promise(raft, raft_log_last_term(&raft->log), raft->log.last_index)) {
        return false;
    }
    /* A voter that an uncommitted entry removes may be the only holder of that entry. The remaining
     * voters then still need its vote, and cannot get it, because its log is longer. So it may
     * campaign until that entry is committed (section 4.2.2). */
    return raft_configuration_has_voter(&raft->configuration, raft->config.self) ||
           (raft->was_voter && raft->configuration_index > raft->commit_index);
}

static void reset_votes(struct raft *raft)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].vote_granted = false;
        raft->progress[i].vote_rejected = false;
    }
}

void raft_request_vote(struct raft *raft, enum raft_message_kind kind, raft_term term, node_id to)
{
    const struct raft_message request = {
        .kind = kind,
        .to = to,
        .term = term,
        .prev_index = raft->log.last_index,
        .prev_term = raft_log_last_term(&raft->log),
        .forced = kind == RAFT_MSG_VOTE && raft->forced_election,
    };
    /* A VOTE waits until our term and vote are durable, or a restart could ask twice in one
     * term. */
    raft_send(raft, request, kind == RAFT_MSG_VOTE);
}

static void request_votes(struct raft *raft, enum raft_message_kind kind, raft_term term)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        const node_id id = raft->progress[i].id;
        if (id != raft->config.self && raft_configuration_has_voter(&raft->configuration, id)) {
            raft_request_vote(raft, kind, term, id);
        }
    }
}

/* The terms that a cut log skips are stored first, or a second cut could lose them together with
 * the candidacy, and the same term would be chosen again. */
static bool may_vote_for_self(const struct raft *raft)
{
    return (!raft->cut.is_up || raft->durable_term == raft->hard.term) &&
           raft_cut_allows_vote(raft, raft->hard.term + 1, raft_log_last_term(&raft->log),
                                raft->log.last_index);
}

/* A new leader starts with no knowledge of its followers' logs: progress from earlier terms is
 * discarded. */
static void reset_progress(struct raft *raft)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        struct raft_progress *progress = &raft->progress[i];
        const node_id id = progress->id;
        const bool self = id == raft->config.self;
        const uint64_t heard_at_ms = progress->heard_at_ms;
        memset(progress, 0, sizeof *progress);
        progress->id = id;
        progress->heard_at_ms = heard_at_ms;
        progress->next_index = raft->log.last_index + 1;
        progress->state = self ? RAFT_REPLICATE : RAFT_PROBE;
        progress->match_index = self ? raft->stable_index : 0;
    }
}

static void become_leader(struct raft *raft)
{
    Q_CHECK(raft->role == RAFT_CANDIDATE);
    Q_CHECK(raft->hard.vote == raft->config.self);
    Q_MARK_IF(RAFT_LEADER_BY_TRANSFER, raft->forced_election);
    Q_MARK_IF(RAFT_LEADER_INHERITS, raft->log.last_index > raft->commit_index);
    Q_MARK_IF(RAFT_CUT_ELECTED, raft->cut.is_up);
    raft->cut = (struct raft_cut){.is_up = false};
    raft->role = RAFT_LEADER;
    raft->leader = raft->config.self;
    raft->elected_at_ms = raft->now_ms;
    raft->busy_at_ms = raft->now_ms;
    raft->kept_up_at_ms = raft->now_ms;
    raft->step_down = RAFT_STEP_DOWN_NONE;
    raft->role_changed = true;
    reset_progress(raft);
    raft_transfer_clear(raft);
    raft_reads_cancel(raft);
    raft_lease_elected(raft);
    raft->heartbeat_deadline_ms = raft_next_heartbeat(raft);
    raft->check_quorum_deadline_ms = raft->now_ms + raft->config.election_max_ms;

    /* Entries of earlier terms commit only with one of this term after them (section 3.6.2), and
     * reads wait for it (section 6.4, step 1). */
    const struct raft_entry noop = {
        .term = raft->hard.term,
        .hlc = raft->last_hlc + 1,
        .kind = RAFT_ENTRY_NOOP,
    };
    raft_append_entry(raft, &noop);
    raft->term_start_index = raft->log.last_index;
    raft_count_uncommitted(raft);
}

static void become_candidate(struct raft *raft)
{
    raft->role = RAFT_CANDIDATE;
    raft->hard = (struct raft_hard_state){
        .term = raft->hard.term + 1,
        .vote = raft->config.self,
    };
    raft->leader = NODE_NONE;
    raft->role_changed = true;
    reset_votes(raft);
    raft_draw_election_timeout(raft);
    raft_restart_election_timer(raft);
    request_votes(raft, RAFT_MSG_VOTE, raft->hard.term);
}

static void count_votes(struct raft *raft)
{
    uint64_t granted[REPLICAS_MAX];
    uint64_t possible[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        granted[i] = raft->progress[i].vote_granted ? 1 : 0;
        possible[i] = raft->progress[i].vote_rejected ? 0 : 1;
    }
    if (raft_agreed(raft, granted) > 0) {
        if (raft->role == RAFT_CANDIDATE) {
            become_leader(raft);
        } else if (may_vote_for_self(raft)) {
            become_candidate(raft);
        }
    } else if (raft_agreed(raft, possible) == 0) {
        Q_MARK_IF(RAFT_ELECTION_REFUSED, raft->role == RAFT_CANDIDATE);
        raft_become_follower(raft, raft->hard.term, NODE_NONE);
    }
}

/* A pre-candidate changes neither its term nor its vote. */
static void become_pre_candidate(struct raft *raft)
{
    raft->role = RAFT_PRE_CANDIDATE;
    raft->leader = NODE_NONE;
    raft->role_changed = true;
    reset_votes(raft);
    raft_draw_election_timeout(raft);
    raft_restart_election_timer(raft);
    request_votes(raft, RAFT_MSG_PRE_VOTE, raft->hard.term + 1);
    struct raft_progress *self = raft_progress_mutable(raft, raft->config.self);
    if (self != NULL) {
        self->vote_granted = true;
    }
    count_votes(raft);
}

void raft_campaign(struct raft *raft, bool forced)
{
    Q_CHECK(raft->role != RAFT_LEADER);
    Q_CHECK(raft_may_campaign(raft));
    raft_cut_skip_terms(raft);
    raft_draw_election_timeout(raft);
    raft_restart_election_timer(raft);
    if (raft->abstains && !forced) {
        return;
    }
    /* A node whose disk is stuck could win but never commit. A full ring buffer has no room for the
     * new leader's no-op. */
    if (raft_storage_is_stuck(raft) ||
        raft->log.last_index - raft->log.start_index >= raft->log.capacity) {
        Q_MARK(RAFT_CAMPAIGN_DISK_STUCK);
        if (raft->role == RAFT_PRE_CANDIDATE) {
            /* The pre-votes granted so far will be stale when the disk recovers. */
            raft_become_follower(raft, raft->hard.term, NODE_NONE);
        }
        return;
    }
    const bool skips_pre_vote = (forced || raft->skips_pre_vote) && may_vote_for_self(raft);
    raft->forced_election = forced && skips_pre_vote;
    if (skips_pre_vote) {
        become_candidate(raft);
        return;
    }
    become_pre_candidate(raft);
}

void raft_on_vote_request(struct raft *raft, const struct raft_message *message)
{
    const bool pre = message->kind == RAFT_MSG_PRE_VOTE;
    const bool free_to_vote = raft->hard.vote == message->from ||
                              (raft->hard.vote == NODE_NONE && raft->leader == NODE_NONE) ||
                              (pre && message->term > raft->hard.term);
    const raft_term last_term = raft_log_last_term(&raft->log);
    /* Section 3.6.1: the candidate's log must hold everything that may be committed. */
    const bool up_to_date =
        message->prev_term > last_term ||
        (message->prev_term == last_term && message->prev_index >= raft->log.last_index);
    /* The candidate must also have what an earlier, deleted replica on this node acknowledged. The
     * leader that added this node again need not know of the commits that relied on those
     * acknowledgements. The same goes for what was cut off this replica's log. */
    const bool keeps_promise =
        raft_keeps_promise(raft, message->prev_term, message->prev_index) &&
        raft_cut_allows_vote(raft, message->term, message->prev_term, message->prev_index);
    const bool granted = free_to_vote && up_to_date && keeps_promise;
    Q_MARK_IF(RAFT_PRE_VOTE_STALE_LOG, pre && free_to_vote && !up_to_date);
    Q_MARK_IF(RAFT_VOTE_STALE_LOG, !pre && free_to_vote && !up_to_date);
    Q_MARK_IF(RAFT_VOTE_TAKEN, !pre && !free_to_vote && raft->hard.vote != NODE_NONE);
    Q_MARK_IF(RAFT_VOTE_REPEATED, !pre && granted && raft->hard.vote == message->from);

    struct raft_message reply = {
        .kind = pre ? RAFT_MSG_PRE_VOTE_REPLY : RAFT_MSG_VOTE_REPLY,
        .to = message->from,
        .term = granted ? message->term : raft->hard.term,
        .reject = !granted,
    };
    if (granted && !pre) {
        raft->hard.vote = message->from;
        raft_restart_election_timer(raft);
    }
    raft_send(raft, reply, !pre);
    if (pre && message->term > raft->hard.term && raft_leader_has_exited(raft) && keeps_promise) {
        raft_answered_early_pre_vote(raft, message, granted);
    }
    if (pre) {
        raft_cut_tell_log(raft, message->from);
    }
}

void raft_on_vote_reply(struct raft *raft, const struct raft_message *message)
{
    const bool pre = message->kind == RAFT_MSG_PRE_VOTE_REPLY;
    if (raft->role != (pre ? RAFT_PRE_CANDIDATE : RAFT_CANDIDATE)) {
        Q_MARK_IF(RAFT_VOTE_REPLY_LATE, !pre);
        return;
    }
    if (pre && !message->reject && message->term != raft->hard.term + 1) {
        Q_MARK(RAFT_PRE_VOTE_REPLY_OLD);
        return; /* Answers a question of an earlier term. */
    }
    struct raft_progress *progress = raft_progress_mutable(raft, message->from);
    if (progress == NULL) {
        return;
    }
    if (progress->vote_granted || progress->vote_rejected) {
        Q_MARK(RAFT_VOTE_REPLY_DOUBLED);
        return; /* The first answer counts. */
    }
    progress->vote_granted = !message->reject;
    progress->vote_rejected = message->reject;
    count_votes(raft);
}

void raft_own_term_durable(struct raft *raft)
{
    struct raft_progress *progress = raft_progress_mutable(raft, raft->config.self);
    if (raft->role == RAFT_CANDIDATE && progress != NULL && !progress->vote_granted) {
        progress->vote_granted = true;
        count_votes(raft);
    } else if (raft->role == RAFT_PRE_CANDIDATE && raft->cut.is_up) {
        count_votes(raft);
    }
}
