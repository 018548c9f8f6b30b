/* Leader leases: linearizable reads without a message, for clocks whose drift is bounded.
 *
 * DESIGN (docs/decisions/0031)
 *
 * The lease is derived from log entries, as in the LeaseGuard protocol. Every later leader holds
 * each committed entry, and got it after it was appended. A new leader commits nothing until
 * `lease_ms` after it last received an entry. So no other leader can commit until `lease_ms` after
 * the old leader appended its newest committed entry. The old leader may serve reads until then,
 * minus an allowance for clock drift.
 *
 *   old leader   append e ---- e committed ==== reads ====|
 *   new leader        receive e ------ elected ---- waits ----| commits
 *
 * Each side measures a duration by its own monotonic clock; no two clocks are compared, and
 * elections are not touched. The caller must take the `now_ms` that it passes with a message or a
 * read after that message or read arrived.
 *
 * The duration is part of the group's configuration, and so of its log and snapshots. A new leader
 * waits as the configuration says, whatever its own setting is. Then it announces its own setting,
 * if that differs, and takes leases only from that entry on.
 */
#ifndef Q_CORE_RAFT_LEASE_H
#define Q_CORE_RAFT_LEASE_H

#include "core/raft/log.h"

/* How much too fast or too slow any clock may be. Slewing a leap second alone can take 8.3 %. */
#define RAFT_LEASE_DRIFT_PERCENT 10

struct raft;

struct raft_lease {
    /* For waiting out the leases of earlier leaders. */
    uint64_t received_at_ms;   /* No entry was received after this time; UINT64_MAX = unknown. */
    uint64_t wait_until_ms;    /* Leader: commits nothing before this time; 0 = the wait is over. */
    raft_term released_term;   /* The leader of this term has released its lease. */
    raft_index released_index; /* The release covers leases based on entries up to this index. */

    /* The leader's own lease. One entry at a time is timed, which renews the lease once per round
     * trip. */
    uint64_t expires_at_ms;
    raft_index pending_index; /* The entry whose commit extends the lease; 0 = none. */
    uint64_t pending_at_ms;   /* A time no later than that entry's append. */
};

/* For how long after its append an entry lets the leader read, when successors wait `lease_ms`. */
uint32_t raft_lease_read_ms(uint32_t lease_ms);

/* Returns true if this replica leads and holds a lease. A read that arrived before `now_ms` may
 * then be served once *out_index is applied. Otherwise use raft_read_index. May be called on a
 * quiesced replica. */
bool raft_lease_read(const struct raft *raft, uint64_t now_ms, raft_index *out_index);

/* Whether less than half of the lease is left, and no entry that would extend it is in flight. The
 * caller decides whether a renewal is worth an entry. */
bool raft_lease_needs_renewal(const struct raft *raft, uint64_t now_ms);
/* Appends a no-op to renew the lease. The caller must have woken the replica and made room in the
 * log's ring buffer. */
void raft_lease_renew(struct raft *raft);

/* Whether this leader's lease_ms differs from the configuration's, and can be announced now. To
 * announce it, call raft_propose_configuration with the current members, which then cannot fail. */
bool raft_lease_needs_announcing(const struct raft *raft);

#endif
