/* Tracks Raft's commit index, the locally durable index, and the saves in flight. */
#include "base/mark.h"
#include "core/raft/raft_private.h"

void raft_count_uncommitted(struct raft *raft)
{
    raft->uncommitted_bytes = 0;
    for (raft_index i = raft->commit_index + 1; i <= raft->log.last_index; i++) {
        raft->uncommitted_bytes += raft_entry_size(raft_log_at(&raft->log, i));
    }
}

void raft_commit_to(struct raft *raft, raft_index index)
{
    Q_CHECK(index <= raft->log.last_index);
    if (raft->role == RAFT_LEADER) {
        for (raft_index i = raft->commit_index + 1; i <= index; i++) {
            const size_t size = raft_entry_size(raft_log_at(&raft->log, i));
            Q_CHECK(raft->uncommitted_bytes >= size);
            raft->uncommitted_bytes -= size;
        }
    }
    if (index > raft->commit_index) {
        raft->commit_index = index;
    }
}

raft_index raft_quorum_match(const struct raft *raft)
{
    uint64_t matches[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        matches[i] = raft->progress[i].match_index;
    }
    return raft_agreed(raft, matches);
}

void raft_commit_by_quorum(struct raft *raft)
{
    Q_CHECK(raft->role == RAFT_LEADER);
    if (raft->lease.wait_until_ms != 0) {
        return; /* An earlier leader may still be reading by its lease. */
    }
    const raft_index agreed = raft_quorum_match(raft);
    const raft_index limit = raft_pacing_limit(raft);
    const raft_index held = agreed < limit ? agreed : limit;
    Q_MARK_IF(RAFT_COMMIT_HELD_BACK, held > raft->commit_index && held < raft->term_start_index);
    /* Section 3.6.2 of Ongaro's dissertation: an entry of an earlier term may be on a majority and
     * still be overwritten. Only an entry of the current term commits, and with it all before
     * it. */
    if (held > raft->commit_index && held >= raft->term_start_index) {
        Q_MARK_IF(RAFT_COMMIT_OLD_TERMS, raft->commit_index + 1 < raft->term_start_index);
        raft_commit_to(raft, held);
        raft->committed_at_ms = raft->now_ms;
        raft_lease_committed(raft);
    }
}

void raft_truncate_tail(struct raft *raft, raft_index last)
{
    Q_CHECK(last >= raft->commit_index);
    Q_CHECK(last < raft->log.last_index);
    raft_log_truncate_after(&raft->log, last);
    if (raft->saving_index > last) {
        raft->saving_index = last;
    }
    if (raft->stable_index > last) {
        raft->stable_index = last;
    }
    if (raft->configuration_index > last) {
        raft_refresh_configuration(raft);
    }
    for (size_t i = 0; i < raft->save_count; i++) {
        struct raft_save *save = &raft->saves[(raft->save_first + i) % RAFT_SAVES_MAX];
        if (save->last_index > last) {
            Q_MARK(RAFT_CONFLICT_SAVING);
            save->last_index = last;
            save->last_term = raft_log_last_term(&raft->log);
        }
    }
}

void raft_redeem_promise(struct raft *raft)
{
    raft_term term = 0;
    if (raft->promised_term > 0 && raft_log_term(&raft->log, raft->stable_index, &term) &&
        raft_keeps_promise(raft, term, raft->stable_index)) {
        raft->promised_term = 0;
        raft->promised_index = 0;
    }
}

bool raft_storage_is_stuck(const struct raft *raft)
{
    if (raft->save_count == 0) {
        return false;
    }
    return raft->now_ms >=
           raft->saves[raft->save_first].emitted_at_ms + raft->config.election_max_ms;
}

static void complete_save(struct raft *raft, const struct raft_save *save)
{
    raft_index durable = save->last_index;
    raft_term term = 0;
    if (raft_log_term(&raft->log, durable, &term) && durable > raft->log.start_index) {
        Q_CHECK(term == save->last_term);
    }
    raft->durable_term = save->term;
    if (durable > raft->stable_index) {
        raft->stable_index = durable;
        if (raft->saving_index < durable) {
            raft->saving_index = durable; /* Reached only with a planted bug. */
        }
    }
    if (raft->leader == NODE_NONE && save->term == raft->hard.term) {
        raft_own_term_durable(raft);
    }
}

void raft_persisted(struct raft *raft, uint64_t now_ms, uint64_t number)
{
    Q_CHECK(number <= raft->save_number);
    Q_CHECK(number >= raft->save_done);
    raft_observe_time(raft, now_ms);
    while (raft->save_count > 0 && raft->save_done < number) {
        const struct raft_save save = raft->saves[raft->save_first];
        raft->save_first = (raft->save_first + 1) % RAFT_SAVES_MAX;
        raft->save_count--;
        raft->save_done++;
        complete_save(raft, &save);
    }
    raft_redeem_promise(raft);
    if (raft->role == RAFT_LEADER) {
        /* The leader counts itself like any follower, by what is durable (section 10.2.1). */
        struct raft_progress *self = raft_progress_mutable(raft, raft->config.self);
        if (self != NULL && raft->stable_index > self->match_index) {
            self->match_index = raft->stable_index;
            raft_commit_by_quorum(raft);
        }
    }
}
