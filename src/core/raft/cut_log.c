#include "core/raft/cut_log.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "core/raft/raft_private.h"

/* A replica that cannot campaign tells its log after this many election timeouts without a leader.
 * Earlier, the others would take that for a candidacy, and hold their own back. */
#define LEADERLESS_TIMEOUTS 2

/* Whether a log that ends with (term, index) is at least as up to date as all that were told. */
static bool is_most_complete(const struct raft_cut *cut, raft_term term, raft_index index)
{
    return term > cut->best_term || (term == cut->best_term && index >= cut->best_index);
}

static bool have_all_told(const struct raft *raft)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (progress->id != raft->config.self && !progress->has_told && !progress->is_waived &&
            raft_configuration_has_voter(&raft->configuration, progress->id)) {
            return false;
        }
    }
    return true;
}

void raft_cut_forget_logs(struct raft *raft)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].has_told = false;
    }
    raft->cut.best_node = NODE_NONE;
    raft->cut.best_term = 0;
    raft->cut.best_index = 0;
}

void raft_recover_cut(struct raft *raft)
{
    /* The lost batch may have begun a candidacy, of which no other voter need know. */
    raft->cut = (struct raft_cut){.is_up = true, .voted_term = raft->hard.term + 1};
}

void raft_cut_skip_terms(struct raft *raft)
{
    /* Until all have told, one of them may lead, and a higher term would depose it. */
    if (raft->cut.is_up && raft->cut.voted_term > raft->hard.term && have_all_told(raft)) {
        raft_become_follower(raft, raft->cut.voted_term, NODE_NONE);
    }
}

void raft_cut_waive(struct raft *raft, node_id id)
{
    struct raft_progress *progress = raft_progress_mutable(raft, id);
    if (progress != NULL) {
        progress->is_waived = true;
    }
    if (raft->cut.best_node == id) {
        raft_cut_forget_logs(raft);
    }
}

void raft_cut_note_request(struct raft *raft, const struct raft_message *request)
{
    struct raft_cut *cut = &raft->cut;
    struct raft_progress *sender = raft_progress_mutable(raft, request->from);
    if ((!cut->is_up && !raft->is_fenced) || sender == NULL || sender->is_waived ||
        !raft_configuration_has_voter(&raft->configuration, sender->id)) {
        return;
    }
    if (sender->id == cut->best_node &&
        !is_most_complete(cut, request->prev_term, request->prev_index)) {
        raft_cut_forget_logs(raft); /* The sender has crashed before it had saved all of its log. */
    }
    if (is_most_complete(cut, request->prev_term, request->prev_index)) {
        cut->best_node = sender->id;
        cut->best_term = request->prev_term;
        cut->best_index = request->prev_index;
    }
    if (!sender->has_told) {
        sender->has_told = true;
        /* A lost vote may be in the term after the sender's, which a pre-vote names: the sender
         * may have lost its candidacy too, or this replica have stood on learning its term. */
        cut->voted_term = max_u64(cut->voted_term, request->term);
        if (raft->is_fenced) {
            raft_restart_election_timer(raft); /* The others may yet elect one of themselves. */
        }
    }
    raft_cut_skip_terms(raft);
    const bool stands = raft->role == RAFT_PRE_CANDIDATE || raft->role == RAFT_CANDIDATE;
    if (stands && !raft_may_campaign(raft)) {
        raft_become_follower(raft, raft->hard.term, NODE_NONE);
    }
}

bool raft_cut_allows_vote(const struct raft *raft,
                          raft_term term,
                          raft_term last_term,
                          raft_index last_index)
{
    const struct raft_cut *cut = &raft->cut;
    return !cut->is_up || (term > cut->voted_term && have_all_told(raft) &&
                           is_most_complete(cut, last_term, last_index));
}

bool raft_cut_needs_own_log(const struct raft *raft)
{
    const raft_index last = raft->log.last_index;
    return raft->cut.best_node != NODE_NONE && have_all_told(raft) && last > 0 &&
           is_most_complete(&raft->cut, raft_log_last_term(&raft->log), last - 1);
}

void raft_cut_tell_log(struct raft *raft, node_id asker)
{
    const bool asks_in_turn =
        raft_may_campaign(raft) && raft_configuration_has_voter(&raft->configuration, asker);
    const uint64_t leaderless_at_ms =
        raft->leader_heard_at_ms + LEADERLESS_TIMEOUTS * (uint64_t)raft->config.election_max_ms;
    const bool is_due = raft->cut.is_up || (!asks_in_turn && raft->now_ms >= leaderless_at_ms);
    /* The pause keeps two replicas from answering each other without end. */
    if (is_due && !raft_leader_is_alive(raft) && raft->now_ms >= raft->cut.tells_at_ms) {
        raft->cut.tells_at_ms = raft->now_ms + raft->config.heartbeat_ms;
        raft_request_vote(raft, RAFT_MSG_PRE_VOTE, raft->hard.term + 1, asker);
    }
}

void raft_cut_note_leader(struct raft *raft, const struct raft_message *message)
{
    struct raft_cut *cut = &raft->cut;
    if (cut->leader_term != message->term) {
        /* Only the first message counts, because a moving target might never be met. */
        cut->leader_term = message->term;
        cut->leader_index = max_u64(message->commit, message->index);
    }
    /* An entry of the leader's term follows all that was committed in earlier terms. */
    raft_term term = 0;
    if (raft->stable_index >= cut->leader_index &&
        raft_log_term(&raft->log, raft->stable_index, &term) && term == cut->leader_term) {
        Q_MARK(RAFT_CUT_COVERED);
        cut->is_up = false;
    }
}
