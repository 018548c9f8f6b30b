/* Leader leases: linearizable reads without a message, for clocks whose drift is bounded.
 *
 * DESIGN (docs/decisions/0031)
 *
 * The log is the lease, as in LeaseGuard. Every later leader holds each committed entry, and got it
 * after it was appended. So if a new leader commits nothing until `lease_ms` after it last received
 * an entry, the old one knows of every commit until `lease_ms` after it appended its newest
 * committed one, less what two clocks can drift apart.
 *
 *   old leader   append e ---- e committed ==== reads ====|
 *   new leader        receive e ------ elected ---- waits ----| commits
 *
 * Each side measures a duration by its own monotonic clock; no two clocks are compared, and
 * elections are not touched. The caller owes one thing: the `now_ms` that comes with a message or a
 * read was taken after that arrived.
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
    /* Of the leases of others. */
    uint64_t received_at_ms;   /* No entry came later; UINT64_MAX = not known. */
    uint64_t wait_until_ms;    /* Leader: commits nothing before; 0 = the wait is over. */
    raft_term released_term;   /* The leader of that term has given up its lease, ... */
    raft_index released_index; /* ... as far as it rests on entries up to this one. */

    /* Of a leader's own. One entry at a time is timed: that is a renewal each round trip. */
    uint64_t expires_at_ms;
    raft_index pending_index; /* Its commit extends the lease; 0 = none. */
    uint64_t pending_at_ms;   /* Not after it was appended. */
};

/* For how long after its append an entry lets the leader read, when successors wait `lease_ms`. */
uint32_t raft_lease_read_ms(uint32_t lease_ms);

/* True when this replica leads and holds a lease: a read that arrived before `now_ms` may be served
 * once *out_index is applied. Else it takes raft_read_index. A quiet replica may be asked. */
bool raft_lease_read(const struct raft *raft, uint64_t now_ms, raft_index *out_index);

/* True when less than half of the lease is left, and an entry would extend it that is not under way
 * yet. Whether that is worth an entry is for the caller to say. */
bool raft_lease_needs_renewal(const struct raft *raft, uint64_t now_ms);
/* Appends a no-op for it. The caller has woken the replica and made room in the ring. */
void raft_lease_renew(struct raft *raft);

/* True when this leader's setting is not that of the configuration, and it may say so now: by
 * raft_propose_configuration of the members in force, which will not fail. */
bool raft_lease_needs_announcing(const struct raft *raft);

#endif
