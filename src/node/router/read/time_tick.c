/* Advances a shard's time while no client writes, so that keys expire: the leader proposes *ticks*,
 * and reads wait for them.
 *
 * Keys expire by shard time, which only log entries advance (db/machine/expiry.c). When the
 * leader's clock has passed a key's expiry time, and no pending entry will advance shard time that
 * far, the leader proposes an entry that does nothing else. Reads never hide a key by the clock
 * alone: a key that one leader hides, another leader could show again.
 */
#include "node/router/read/time_tick.h"

#include "base/mark.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/links/cluster_clock.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "node/router/request/router_state.h"

#define TICK_EVERY_MS 100

uint64_t time_tick_clock_ms(const struct router *router, const struct replica *replica)
{
    /* The clock never falls behind a known timestamp, even if cluster time does. */
    const uint64_t now_ms =
        cluster_clock_is_settled(router->links) ? cluster_clock_now(router->links) : 0;
    const uint64_t seen_ms = shard_time_at(&replica->machine.time, replica->clock.last);
    return now_ms > seen_ms ? now_ms : seen_ms;
}

bool time_tick_drop_rewound(struct node_request *read, uint64_t clock_ms)
{
    const bool is_rewound = read->read_now_ms > clock_ms;
    if (is_rewound) {
        read->read_now_ms = 0;
    }
    return is_rewound;
}

/* Whether this replica leads, has applied what its predecessors left, and has keys that expire. */
static bool may_tick(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return replica->machine.meta.expiring_count > 0 && raft->role == RAFT_LEADER &&
           raft->applied_index >= raft->term_start_index && raft->transfer_target == NODE_NONE &&
           !replica_is_installing(replica);
}

/* Returns when the next key expires, avoiding needless engine reads; UINT64_MAX if a pending entry
 * will advance shard time far enough. */
static uint64_t next_due_ms(struct replica *replica, uint64_t clock_ms)
{
    const struct raft *raft = &replica->raft;
    uint64_t due_ms = replica->machine.meta.expiring_from_ms;
    if (due_ms > clock_ms) {
        return due_ms;
    }
    if (raft->log.last_index > raft->applied_index &&
        shard_time_at(&replica->machine.time, raft->last_hlc) >= due_ms) {
        return UINT64_MAX; /* Checked again when that entry is applied. */
    }
    const int err = machine_next_expiry(&replica->machine, &due_ms);
    node_check_read(replica->ctx, err);
    return err == Q_OK ? due_ms : UINT64_MAX;
}

void time_tick_turn(struct router *router, struct replica *replica)
{
    shard_clock_turn(replica);
    if (!may_tick(replica) || router->ctx->now_ms < replica->requests->tick_at_ms) {
        return;
    }
    const uint64_t clock_ms = time_tick_clock_ms(router, replica);
    if (next_due_ms(replica, clock_ms) <= clock_ms) {
        replica->requests->tick_at_ms = router->ctx->now_ms + TICK_EVERY_MS;
        Q_MARK(EXPIRING_TICK);
        /* A failed proposal is repeated at the next check. */
        (void)shard_clock_propose(replica, &(struct request){.op = OP_TICK});
    }
}

static uint64_t tick_deadline(struct router *router, struct replica *replica)
{
    if (!may_tick(replica)) {
        return UINT64_MAX;
    }
    const uint64_t now_ms = router->ctx->now_ms;
    const uint64_t clock_ms = time_tick_clock_ms(router, replica);
    const uint64_t due_ms = next_due_ms(replica, clock_ms);
    if (due_ms > clock_ms) {
        return due_ms - clock_ms < UINT64_MAX - now_ms ? now_ms + (due_ms - clock_ms) : UINT64_MAX;
    }
    return replica->requests->tick_at_ms > now_ms ? replica->requests->tick_at_ms : now_ms;
}

uint64_t time_tick_deadline(struct router *router, struct replica *replica)
{
    const uint64_t tick_ms = tick_deadline(router, replica);
    const uint64_t rewind_ms = shard_clock_deadline(replica);
    return tick_ms < rewind_ms ? tick_ms : rewind_ms;
}

bool time_tick_wait(struct replica *replica, struct node_request *request, uint64_t due_ms)
{
    /* Only a leader can advance shard time. */
    if (due_ms == 0 || replica->raft.role != RAFT_LEADER) {
        return false;
    }
    Q_MARK(EXPIRING_READ_WAITS);
    /* The read must not wait longer if the wall clock is set back. */
    hlc_observe(&replica->clock, shard_time_stamp(&replica->machine.time, due_ms));
    request->due_ms = due_ms;
    request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
    replica_touch(replica);
    return true;
}
