/* Raft membership changes (chapter 4 of Ongaro's dissertation): which configuration is in force,
 * and how a leader changes it.
 *
 * The newest configuration in the log is in force, committed or not (section 4.1). `base` is the
 * one as of the log's start and moves along when the log is compacted.
 */
#include "base/err.h"
#include "core/raft/raft_private.h"

static bool changes_configuration(const struct raft_entry *entry)
{
    return entry->kind == RAFT_ENTRY_CONFIG || entry->kind == RAFT_ENTRY_LEAVE;
}

raft_index raft_configuration_at(const struct raft *raft,
                                 raft_index index,
                                 struct raft_configuration *out)
{
    Q_CHECK(index >= raft->log.start_index && index <= raft->log.last_index);
    raft_index from = index;
    raft_index found = raft->log.start_index;
    while (from > raft->log.start_index &&
           raft_log_at(&raft->log, from)->kind != RAFT_ENTRY_CONFIG) {
        /* A LEAVE entry needs the joint configuration before it, so keep searching for that. */
        if (found == raft->log.start_index &&
            changes_configuration(raft_log_at(&raft->log, from))) {
            found = from;
        }
        from--;
    }
    *out = raft->base;
    if (from > raft->log.start_index) {
        raft_configuration_apply(out, raft_log_at(&raft->log, from));
    }
    if (found > raft->log.start_index) {
        raft_configuration_apply(out, raft_log_at(&raft->log, found));
    }
    return found > from ? found : from;
}

void raft_sync_progress(struct raft *raft)
{
    struct raft_progress before[REPLICAS_MAX];
    const size_t before_count = raft->progress_count;
    memcpy(before, raft->progress, before_count * sizeof before[0]);
    node_id members[REPLICAS_MAX];
    raft->progress_count = raft_configuration_members(&raft->configuration, members);
    for (size_t i = 0; i < raft->progress_count; i++) {
        const bool leads = raft->role == RAFT_LEADER && members[i] == raft->config.self;
        /* A new member counts as active, so that CheckQuorum does not depose a leader that has had
         * no time to contact it. */
        raft->progress[i] = (struct raft_progress){
            .id = members[i],
            .state = leads ? RAFT_REPLICATE : RAFT_PROBE,
            .match_index = leads ? raft->stable_index : 0,
            .next_index = raft->log.last_index + 1,
            .session = raft->role == RAFT_LEADER ? raft->configuration_index : 0,
            .recently_active = true,
        };
        for (size_t k = 0; k < before_count; k++) {
            if (before[k].id == members[i]) {
                raft->progress[i] = before[k];
            }
        }
    }
}

void raft_take_configuration(struct raft *raft, const struct raft_entry *entry)
{
    if (changes_configuration(entry)) {
        raft->was_voter = raft_configuration_has_voter(&raft->configuration, raft->config.self);
        raft_configuration_apply(&raft->configuration, entry);
        raft->configuration_index = raft->log.last_index;
        raft_sync_progress(raft);
    }
}

void raft_refresh_configuration(struct raft *raft)
{
    struct raft_configuration before;
    raft->configuration_index =
        raft_configuration_at(raft, raft->log.last_index, &raft->configuration);
    raft->was_voter = false;
    if (raft->configuration_index > raft->log.start_index) {
        (void)raft_configuration_at(raft, raft->configuration_index - 1, &before);
        raft->was_voter = raft_configuration_has_voter(&before, raft->config.self);
    }
    raft_sync_progress(raft);
}

void raft_advance_base(struct raft *raft, raft_index index)
{
    for (raft_index i = raft->log.start_index + 1; i <= index; i++) {
        raft_configuration_apply(&raft->base, raft_log_at(&raft->log, i));
    }
}

uint64_t raft_agreed(const struct raft *raft, const uint64_t *values)
{
    struct raft_tally tallies[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        tallies[i] = (struct raft_tally){.id = raft->progress[i].id, .value = values[i]};
    }
    return raft_configuration_agreed(&raft->configuration, tallies, raft->progress_count);
}

/* ---- changes ---- */

static void append_and_commit(struct raft *raft, const struct raft_entry *entry)
{
    raft_note_busy(raft);
    raft_append_entry(raft, entry);
    raft->uncommitted_bytes += raft_entry_size(entry);
    raft_commit_by_quorum(raft); /* The new configuration may have a smaller quorum. */
}

static bool has_caught_up(const struct raft *raft, node_id id)
{
    const struct raft_progress *progress = raft_progress_of(raft, id);
    return progress != NULL && progress->match_index >= raft->term_start_index;
}

/* Whether the only learner trades places with a voter, and a majority of the new voters has caught
 * up. */
static bool is_safe_exchange(const struct raft *raft, const struct raft_configuration *target)
{
    const struct raft_configuration *now = &raft->configuration;
    size_t members = 0;
    size_t caught_up = 0;
    for (size_t i = 0; i < target->voter_count; i++) {
        members += raft_configuration_has_member(now, target->voters[i]);
        caught_up += has_caught_up(raft, target->voters[i]);
    }
    return now->learner_count == 1 && target->learner_count == 1 &&
           raft_configuration_has_voter(now, target->learners[0]) && members == now->voter_count &&
           members == target->voter_count && 2 * caught_up > members;
}

/* A voter that has yet to catch up could block all commits. One that has no configuration waits for
 * a snapshot, which may in turn wait for a commit. */
static bool new_voters_have_caught_up(const struct raft *raft,
                                      const struct raft_configuration *target)
{
    for (size_t i = 0; i < target->voter_count; i++) {
        if (!raft_configuration_keeps_voter(&raft->configuration, target->voters[i]) &&
            !has_caught_up(raft, target->voters[i])) {
            return false;
        }
    }
    return true;
}

int raft_may_configure(const struct raft *raft)
{
    if (raft->role != RAFT_LEADER) {
        return Q_ENOTLEADER;
    }
    if (raft->commit_index < raft->term_start_index) {
        return Q_EUNAVAILABLE;
    }
    if (raft->configuration_index > raft->commit_index) {
        return Q_EPENDING;
    }
    if (raft_configuration_is_joint(&raft->configuration)) {
        return Q_EJOINT;
    }
    if (raft->transfer_target != NODE_NONE) {
        return Q_EBUSY;
    }
    return Q_OK;
}

int raft_propose_configuration(struct raft *raft,
                               hlc_time hlc,
                               const struct raft_configuration *target,
                               struct writer *payload,
                               raft_index *out_index)
{
    int err = raft_may_configure(raft);
    if (err != Q_OK) {
        return err;
    }
    /* The lease may become shorter: this term has committed, so all earlier leases are over. */
    struct raft_configuration wanted = *target;
    wanted.lease_ms = raft->config.lease_ms;
    struct raft_configuration next;
    err = raft_configuration_change(&raft->configuration, &wanted, &next);
    if (err != Q_OK) {
        return err;
    }
    if (!new_voters_have_caught_up(raft, target) && !is_safe_exchange(raft, target)) {
        return Q_ELAGGING;
    }
    const uint8_t *start = payload->at;
    raft_configuration_encode(&next, payload);
    Q_CHECK(!payload->failed);
    const struct raft_entry entry = {
        .term = raft->hard.term,
        .hlc = hlc > raft->last_hlc ? hlc : raft->last_hlc + 1,
        .kind = RAFT_ENTRY_CONFIG,
        .payload = bytes_of(start, (size_t)(payload->at - start)),
    };
    append_and_commit(raft, &entry);
    *out_index = raft->log.last_index;
    return Q_OK;
}

void raft_leave_joint(struct raft *raft)
{
    Q_CHECK(raft->role == RAFT_LEADER);
    if (!raft_configuration_is_joint(&raft->configuration) ||
        raft->configuration_index > raft->commit_index ||
        raft->commit_index < raft->term_start_index || raft->transfer_target != NODE_NONE ||
        raft_log_room(&raft->log) == 0) {
        return;
    }
    const struct raft_entry entry = {
        .term = raft->hard.term,
        .hlc = raft->last_hlc + 1,
        .kind = RAFT_ENTRY_LEAVE,
    };
    append_and_commit(raft, &entry);
}

void raft_step_down_if_removed(struct raft *raft)
{
    Q_CHECK(raft->role == RAFT_LEADER);
    if (raft_configuration_has_voter(&raft->configuration, raft->config.self) ||
        raft->configuration_index > raft->commit_index) {
        return;
    }
    const node_id successor = raft_best_successor(raft, false);
    if (successor != NODE_NONE) {
        raft_send_timeout_now(raft, successor);
    }
    raft_become_follower(raft, raft->hard.term, NODE_NONE);
}
