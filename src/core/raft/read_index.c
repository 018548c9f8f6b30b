/* Linearizable reads without log entries (ReadIndex, section 6.4 of Ongaro's dissertation).
 *
 * A leader that hears from a quorum after a read arrived was still leader when the read arrived, so
 * its commit index at that time covers every write that the read must see. All waiting reads share
 * one round of heartbeats.
 */
#include "base/err.h"
#include "base/mark.h"
#include "core/raft/raft_private.h"
#include "core/raft/shortcuts.h"

static bool round_in_flight(const struct raft *raft)
{
    return raft->read_round_context > raft->read_confirmed;
}

static bool term_has_committed(const struct raft *raft)
{
    return raft->commit_index >= raft->term_start_index;
}

void raft_reads_cancel(struct raft *raft)
{
    Q_MARK_IF(RAFT_READ_VOIDED, round_in_flight(raft));
    raft->read_ready_pending = false;
    /* Context numbers keep growing, so that no read of this leadership is confirmed in a later
     * one. */
    raft->read_round_context = raft->read_context > raft->read_round_context
                                   ? raft->read_context
                                   : raft->read_round_context;
    raft->read_context = raft->read_round_context;
    raft->read_confirmed = raft->read_round_context;
}

static void confirm_reads(struct raft *raft)
{
    uint64_t acked[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        acked[i] = raft->progress[i].read_acked;
    }
    const uint64_t confirmed = raft_agreed(raft, acked);
    if (confirmed <= raft->read_confirmed) {
        return;
    }
    /* The confirmed round may be an older one. Using the newest round's index is safe, because it
     * is no lower. */
    Q_MARK_IF(RAFT_READ_SECOND_BEST, confirmed < raft->read_round_context);
    raft->read_confirmed = confirmed;
    raft->read_ready_index = raft->read_round_index;
    raft->read_ready_pending = true;
    for (size_t i = 0; i < raft->progress_count; i++) {
        raft->progress[i].is_read_spare = acked[i] < confirmed;
    }
}

/* A narrow round asks only the followers that confirmed the last one. */
static void ask_followers(struct raft *raft, bool is_narrow)
{
    raft->read_round_is_narrow = is_narrow;
    for (size_t i = 0; i < raft->progress_count; i++) {
        struct raft_progress *progress = &raft->progress[i];
        progress->heartbeat_due |=
            progress->id != raft->config.self && !(is_narrow && progress->is_read_spare);
    }
}

static void start_round(struct raft *raft, bool is_narrow)
{
    raft->read_round_context++;
    if (raft->read_context < raft->read_round_context) {
        raft->read_context = raft->read_round_context; /* A retry: no read has this number. */
    }
    raft->read_round_index = raft->commit_index;
    struct raft_progress *self = raft_progress_mutable(raft, raft->config.self);
    if (self != NULL) {
        self->read_acked = raft->read_round_context;
    }
    raft->read_round_at_ms = raft->now_ms;
    ask_followers(raft, is_narrow);
    confirm_reads(raft);
}

void raft_reads_start(struct raft *raft)
{
    Q_MARK_IF(RAFT_READ_WAITS_FOR_TERM,
              raft->read_context > raft->read_round_context && !term_has_committed(raft));
    if (raft->role == RAFT_LEADER && raft->read_context > raft->read_round_context &&
        !round_in_flight(raft) && term_has_committed(raft)) {
        /* If a follower in a narrow round has failed, the round asks all followers after
         * linger_ms. */
        start_round(raft, raft->config.linger_ms > 0);
    }
}

void raft_reads_retry(struct raft *raft)
{
    if (round_in_flight(raft)) {
        Q_MARK(RAFT_READ_RETRIED);
        start_round(raft, false);
    }
}

uint64_t raft_reads_deadline(const struct raft *raft)
{
    return raft->read_round_is_narrow && round_in_flight(raft)
               ? raft->read_round_at_ms + raft->config.linger_ms
               : UINT64_MAX;
}

void raft_reads_tick(struct raft *raft)
{
    if (raft->now_ms >= raft_reads_deadline(raft)) {
        Q_MARK(RAFT_READ_WIDENED);
        ask_followers(raft, false);
    }
}

uint64_t raft_reads_context(const struct raft *raft)
{
    return round_in_flight(raft) ? raft->read_round_context : 0;
}

void raft_reads_acked(struct raft *raft, struct raft_progress *progress, uint64_t context)
{
    if (context > raft->read_round_context || context <= progress->read_acked) {
        return;
    }
    progress->read_acked = context;
    confirm_reads(raft);
}

int raft_read_index(struct raft *raft, uint64_t *out_context)
{
    if (raft->role != RAFT_LEADER) {
        return Q_ENOTLEADER;
    }
    raft_note_busy(raft);
    raft->read_context = raft->read_round_context + 1;
    *out_context = raft->read_context;
    return Q_OK;
}

bool raft_read_confirmed_by(const struct raft *raft,
                            node_id follower,
                            raft_term term,
                            raft_index *out_index)
{
    if (raft->role != RAFT_LEADER || term != raft->hard.term || !term_has_committed(raft)) {
        return false;
    }
    uint64_t confirms[REPLICAS_MAX];
    for (size_t i = 0; i < raft->progress_count; i++) {
        confirms[i] = raft->progress[i].id == follower || raft->progress[i].id == raft->config.self;
    }
    *out_index = raft->commit_index;
    return raft_agreed(raft, confirms) != 0;
}
