/* Asserts the local invariants of one Raft replica. */
#include "core/raft/raft_private.h"

static void check_indices(const struct raft *raft)
{
    Q_CHECK(raft->log.start_index <= raft->applied_index);
    Q_CHECK(raft->applied_index <= raft->applying_index);
    Q_CHECK(raft->applying_index <= raft->commit_index);
    Q_CHECK(raft->applying_index <= raft->stable_index);
    Q_CHECK(raft->commit_index <= raft->log.last_index);
    Q_CHECK(raft->stable_index <= raft->saving_index);
    Q_CHECK(raft->saving_index <= raft->log.last_index);
    Q_CHECK(raft->log.last_index - raft->log.start_index <= raft->log.capacity);
    Q_CHECK(raft_log_last_term(&raft->log) <= raft->hard.term);
    Q_CHECK(raft->promised_term <= raft->hard.term);
    Q_CHECK(raft->promised_term > 0 || raft->promised_index == 0);
}

/* Checks only the log's ends, because this runs after each step and raft_log_append checks each
 * entry. */
static void check_log(const struct raft *raft)
{
    Q_CHECK((raft->log.start_index == 0) == (raft->log.start_term == 0));
    if (raft->log.last_index > raft->log.start_index) {
        Q_CHECK(raft_log_at(&raft->log, raft->log.start_index + 1)->term >= raft->log.start_term);
        Q_CHECK(raft->log.bytes > 0);
        Q_CHECK(raft_log_at(&raft->log, raft->log.last_index)->hlc <= raft->last_hlc);
    } else {
        Q_CHECK(raft->log.bytes == 0);
    }
}

static void check_saves(const struct raft *raft)
{
    Q_CHECK(raft->save_count <= RAFT_SAVES_MAX);
    Q_CHECK(raft->save_done + raft->save_count == raft->save_number);
    for (size_t i = 0; i < raft->save_count; i++) {
        const struct raft_save *save = &raft->saves[(raft->save_first + i) % RAFT_SAVES_MAX];
        Q_CHECK(save->term <= raft->hard.term);
        Q_CHECK(save->last_index <= raft->saving_index);
    }
    if (raft->save_count == 0) {
        Q_CHECK(raft->stable_index == raft->saving_index);
    }
}

static void check_window(const struct raft *raft, const struct raft_progress *progress)
{
    Q_CHECK(progress->inflight_count <= raft->config.window.messages_max);
    Q_CHECK(progress->flight_count <= RAFT_WINDOW_RECORDS);
    size_t bytes = 0;
    size_t messages = 0;
    raft_index before = progress->match_index;
    for (size_t i = 0; i < progress->flight_count; i++) {
        const struct raft_flight *flight =
            &progress->flights[(progress->flight_first + i) % RAFT_WINDOW_RECORDS];
        Q_CHECK(flight->last_index > before && flight->messages > 0);
        before = flight->last_index;
        bytes += flight->bytes;
        messages += flight->messages;
    }
    Q_CHECK(messages == progress->inflight_count);
    Q_CHECK(before < progress->next_index);
    Q_CHECK(bytes == progress->inflight_bytes);
    Q_CHECK(progress->inflight_count == 0 || progress->state == RAFT_REPLICATE);
}

static void check_leader(const struct raft *raft)
{
    Q_CHECK(raft->leader == raft->config.self);
    Q_CHECK(raft->hard.vote == raft->config.self);
    Q_CHECK(raft->term_start_index > 0 && raft->term_start_index <= raft->log.last_index);
    Q_CHECK(raft_log_last_term(&raft->log) == raft->hard.term);
    Q_CHECK(raft->lease.pending_index <= raft->log.last_index);
    Q_CHECK(raft->lease.pending_index == 0 || raft->lease.pending_index >= raft->term_start_index);
    size_t uncommitted = 0;
    for (raft_index i = raft->commit_index + 1; i <= raft->log.last_index; i++) {
        uncommitted += raft_entry_size(raft_log_at(&raft->log, i));
    }
    Q_CHECK(raft->uncommitted_bytes == uncommitted);
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        Q_CHECK(progress->read_acked <= raft->read_round_context);
        if (progress->id == raft->config.self) {
            Q_CHECK(progress->match_index == raft->stable_index);
        } else {
            Q_CHECK(progress->match_index < progress->next_index);
            Q_CHECK(progress->next_index <= raft->log.last_index + 1);
            check_window(raft, progress);
        }
    }
}

static void check_reads(const struct raft *raft)
{
    Q_CHECK(raft->read_confirmed <= raft->read_round_context);
    Q_CHECK(raft->read_round_context <= raft->read_context);
    Q_CHECK(raft->read_context <= raft->read_round_context + 1);
    Q_CHECK(!raft->read_ready_pending || raft->role == RAFT_LEADER);
}

/* Does not check that no newer configuration entry exists, because that would need a scan of the
 * log. */
static void check_configuration(const struct raft *raft)
{
    Q_CHECK(raft_configuration_is_valid(&raft->base));
    Q_CHECK(raft_configuration_is_valid(&raft->configuration));
    Q_CHECK(raft->configuration_index <= raft->log.last_index);
    Q_CHECK(!raft_configuration_is_none(&raft->base) || raft->log.last_index == 0);
    if (raft->configuration_index > raft->log.start_index) {
        struct raft_configuration held = raft->configuration;
        const struct raft_entry *entry = raft_log_at(&raft->log, raft->configuration_index);
        Q_CHECK(entry->kind == RAFT_ENTRY_CONFIG || entry->kind == RAFT_ENTRY_LEAVE);
        raft_configuration_apply(&held, entry);
        Q_CHECK(raft_configuration_equal(&held, &raft->configuration));
        Q_CHECK(held.lease_ms == raft->configuration.lease_ms);
    } else {
        Q_CHECK(raft_configuration_equal(&raft->base, &raft->configuration));
    }
    node_id members[REPLICAS_MAX];
    Q_CHECK(raft->progress_count == raft_configuration_members(&raft->configuration, members));
    for (size_t i = 0; i < raft->progress_count; i++) {
        Q_CHECK(raft->progress[i].id == members[i]);
    }
    const bool stands = raft->role == RAFT_PRE_CANDIDATE || raft->role == RAFT_CANDIDATE;
    Q_CHECK(!stands || raft_may_campaign(raft));
}

static void check_quiet(const struct raft *raft)
{
    if (!raft->quiet) {
        return;
    }
    Q_CHECK(raft->leader != NODE_NONE);
    Q_CHECK(raft->role == RAFT_LEADER || raft->role == RAFT_FOLLOWER);
    Q_CHECK(raft->commit_index == raft->log.last_index && raft->save_count == 0);
    for (size_t i = 0; i < raft->progress_count && raft->role == RAFT_LEADER; i++) {
        Q_CHECK(raft->progress[i].match_index == raft->log.last_index);
    }
}

void raft_check(const struct raft *raft)
{
    check_indices(raft);
    check_log(raft);
    check_saves(raft);
    check_reads(raft);
    Q_CHECK(raft->outbox_count <= RAFT_OUTBOX_MAX);
    check_configuration(raft);
    check_quiet(raft);
    switch (raft->role) {
    case RAFT_LEADER: check_leader(raft); break;
    case RAFT_CANDIDATE: Q_CHECK(raft->hard.vote == raft->config.self); /* fallthrough */
    case RAFT_PRE_CANDIDATE: Q_CHECK(raft->leader == NODE_NONE); break;
    case RAFT_FOLLOWER: Q_CHECK(raft->leader != raft->config.self); break;
    }
    if (raft->transfer_target != NODE_NONE) {
        Q_CHECK(raft->role == RAFT_LEADER);
    }
}
