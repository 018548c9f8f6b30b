/* Leader leases: holding a lease, waiting out those of earlier leaders, and transferring leadership
 * without a wait. */
#include "core/raft/lease.h"

#include "base/err.h"
#include "base/mark.h"
#include "core/raft/raft_private.h"

/* ---- the holder ---- */

uint32_t raft_lease_read_ms(uint32_t lease_ms)
{
    Q_CHECK(lease_ms > 0 && lease_ms <= RAFT_LEASE_MS_MAX);
    /* Assume that the old leader's clock is slow and the new leader's fast. A wait that is counted
     * in whole milliseconds may also be almost 1 ms short. */
    return (lease_ms - 1) * (100 - RAFT_LEASE_DRIFT_PERCENT) / (100 + RAFT_LEASE_DRIFT_PERCENT);
}

/* A leader takes leases only once its lease_ms is in the configuration, so that any replica that
 * holds a new entry also knows how long to wait. */
static bool takes_leases(const struct raft *raft)
{
    return raft->config.lease_ms > 0 && raft->role == RAFT_LEADER &&
           raft->configuration.lease_ms == raft->config.lease_ms;
}

static void extend_from(struct raft *raft, uint64_t at_ms)
{
    raft->lease.expires_at_ms = at_ms + raft_lease_read_ms(raft->config.lease_ms);
}

static void give_up(struct raft *raft)
{
    raft->lease.expires_at_ms = 0;
    raft->lease.pending_index = 0;
}

void raft_lease_appended(struct raft *raft)
{
    if (!takes_leases(raft) || raft->lease.pending_index != 0) {
        return;
    }
    /* now_ms may be stale, which only makes the lease shorter. */
    raft->lease.pending_at_ms = raft->now_ms;
    raft->lease.pending_index = raft->log.last_index;
}

void raft_lease_committed(struct raft *raft)
{
    struct raft_lease *lease = &raft->lease;
    Q_CHECK(raft->role == RAFT_LEADER);
    if (lease->pending_index != 0 && lease->pending_index <= raft->commit_index) {
        extend_from(raft, lease->pending_at_ms);
        lease->pending_index = 0;
    }
}

bool raft_lease_read(const struct raft *raft, uint64_t now_ms, raft_index *out_index)
{
    if (raft->role != RAFT_LEADER || now_ms >= raft->lease.expires_at_ms) {
        return false;
    }
    *out_index = raft->commit_index;
    return true;
}

bool raft_lease_needs_renewal(const struct raft *raft, uint64_t now_ms)
{
    return takes_leases(raft) && raft->lease.pending_index == 0 &&
           raft->transfer_target == NODE_NONE &&
           now_ms + raft_lease_read_ms(raft->config.lease_ms) / 2 > raft->lease.expires_at_ms;
}

void raft_lease_renew(struct raft *raft)
{
    Q_CHECK(takes_leases(raft) && raft->transfer_target == NODE_NONE);
    const struct raft_entry noop = {
        .term = raft->hard.term,
        .hlc = raft->last_hlc + 1,
        .kind = RAFT_ENTRY_NOOP,
    };
    Q_MARK(RAFT_LEASE_RENEWED);
    raft_note_busy(raft);
    raft_append_entry(raft, &noop);
    raft->uncommitted_bytes += raft_entry_size(&noop);
}

bool raft_lease_needs_announcing(const struct raft *raft)
{
    return raft->configuration.lease_ms != raft->config.lease_ms &&
           raft_may_configure(raft) == Q_OK &&
           raft_configuration_has_voter(&raft->configuration, raft->config.self);
}

/* ---- handing over ---- */

void raft_lease_release(struct raft *raft, struct raft_message *timeout_now)
{
    Q_CHECK(raft->role == RAFT_LEADER && timeout_now->kind == RAFT_MSG_TIMEOUT_NOW);
    /* A release also covers earlier leaders' leases, so this leader must have waited them out. */
    const bool has_waited = raft->commit_index >= raft->term_start_index;
    if (raft->configuration.lease_ms == 0 || !has_waited) {
        return;
    }
    give_up(raft);
    timeout_now->released = true;
    timeout_now->index = raft->log.last_index;
}

/* Whether the previous leader's release still holds. It does not if that leader appended more
 * entries after its transfer timed out, or if a term lies in between, which may have had its own
 * leader. */
static bool is_released(const struct raft *raft)
{
    const struct raft_lease *lease = &raft->lease;
    return lease->released_term > 0 && raft->hard.term == lease->released_term + 1 &&
           raft->log.last_index <= lease->released_index;
}

/* ---- the successor ---- */

void raft_lease_elected(struct raft *raft)
{
    struct raft_lease *lease = &raft->lease;
    Q_CHECK(raft->role == RAFT_LEADER && raft_log_last_term(&raft->log) < raft->hard.term);
    give_up(raft);
    if (lease->received_at_ms > raft->now_ms) {
        lease->received_at_ms = raft->now_ms;
    }
    const uint64_t over_at_ms = lease->received_at_ms + raft->configuration.lease_ms;
    const bool may_be_held = raft->now_ms < over_at_ms;
    Q_MARK_IF(RAFT_LEASE_RELEASED, may_be_held && is_released(raft));
    lease->wait_until_ms = may_be_held && !is_released(raft) ? over_at_ms : 0;
}

void raft_lease_tick(struct raft *raft)
{
    if (raft->lease.wait_until_ms != 0 && raft->now_ms >= raft->lease.wait_until_ms) {
        Q_MARK(RAFT_LEASE_WAITED);
        raft->lease.wait_until_ms = 0;
        raft_commit_by_quorum(raft);
    }
}
