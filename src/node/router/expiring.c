/* Shard time while nobody writes: ticks of a leader, and reads that wait for one.
 *
 * Keys are gone by shard time, which only log entries move (machine/expiry.c). When the leader's
 * clock has passed the time of a key and no entry under way will say so, the leader proposes one
 * that does nothing else. Reads never hide a key by the clock alone: what one leader hides another
 * would show again.
 */
#include "base/mark.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/links/cluster_clock.h"
#include "node/raft/groups.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "node/router/private.h"
#include "node/router/requests.h"

#define TICK_EVERY_MS 100

uint64_t expiring_clock_ms(const struct router *router, const struct replica *replica)
{
    /* What it stamped, or saw stamped, this clock has passed, whatever cluster time says now. */
    const uint64_t now_ms =
        cluster_clock_is_settled(router->links) ? cluster_clock_now(router->links) : 0;
    const uint64_t seen_ms = shard_time_at(&replica->machine.time, replica->clock.last);
    return now_ms > seen_ms ? now_ms : seen_ms;
}

/* Whether this replica leads, has applied what its predecessors left, and has keys that expire. */
static bool may_tick(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return replica->machine.meta.expiring_count > 0 && raft->role == RAFT_LEADER &&
           raft->applied_index >= raft->term_start_index && raft->transfer_target == NODE_NONE &&
           !snapshot_is_installing(replica);
}

/* When, by its clock, the next key is due, as far as that is known without asking the engine in
 * vain; UINT64_MAX when an entry under way brings the time. */
static uint64_t next_due_ms(struct replica *replica, uint64_t clock_ms)
{
    const struct raft *raft = &replica->raft;
    uint64_t due_ms = replica->machine.meta.expiring_from_ms;
    if (due_ms > clock_ms) {
        return due_ms;
    }
    if (raft->log.last_index > raft->applied_index &&
        shard_time_at(&replica->machine.time, raft->last_hlc) >= due_ms) {
        return UINT64_MAX; /* When it is applied the replica is looked at again. */
    }
    const int err = machine_next_expiry(&replica->machine, &due_ms);
    node_judge_read(replica->ctx, err);
    return err == Q_OK ? due_ms : UINT64_MAX;
}

void expiring_turn(struct router *router, struct replica *replica)
{
    shard_clock_turn(replica);
    if (!may_tick(replica) || router->ctx->now_ms < replica->requests->tick_at_ms) {
        return;
    }
    const uint64_t clock_ms = expiring_clock_ms(router, replica);
    if (next_due_ms(replica, clock_ms) <= clock_ms) {
        replica->requests->tick_at_ms = router->ctx->now_ms + TICK_EVERY_MS;
        Q_MARK(EXPIRING_TICK);
        /* If the log takes none, the next look tries again. */
        (void)shard_clock_propose(replica, &(struct request){.op = OP_TICK});
    }
}

static uint64_t tick_deadline(struct router *router, struct replica *replica)
{
    if (!may_tick(replica)) {
        return UINT64_MAX;
    }
    const uint64_t now_ms = router->ctx->now_ms;
    const uint64_t clock_ms = expiring_clock_ms(router, replica);
    const uint64_t due_ms = next_due_ms(replica, clock_ms);
    if (due_ms > clock_ms) {
        return due_ms - clock_ms < UINT64_MAX - now_ms ? now_ms + (due_ms - clock_ms) : UINT64_MAX;
    }
    return replica->requests->tick_at_ms > now_ms ? replica->requests->tick_at_ms : now_ms;
}

uint64_t expiring_deadline(struct router *router, struct replica *replica)
{
    const uint64_t tick_ms = tick_deadline(router, replica);
    const uint64_t rewind_ms = shard_clock_deadline(replica);
    return tick_ms < rewind_ms ? tick_ms : rewind_ms;
}

bool expiring_wait(struct replica *replica, struct node_request *request, uint64_t due_ms)
{
    /* One that leads no more has lost its say about the time. */
    if (due_ms == 0 || replica->raft.role != RAFT_LEADER) {
        return false;
    }
    Q_MARK(EXPIRING_READ_WAITS);
    /* A wall clock that is set back meanwhile must not make it wait for long. */
    hlc_observe(&replica->clock, shard_time_stamp(&replica->machine.time, due_ms));
    request->due_ms = due_ms;
    request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
    replica_touch(replica);
    return true;
}

/* No tick may ever bring the time that it waits for: entries with earlier stamps can have removed
 * the keys that were due. */
static bool has_waited_enough(struct replica *replica, const struct node_request *request)
{
    if (machine_ms(&replica->machine) >= request->due_ms) {
        return true;
    }
    uint64_t next_ms = 0;
    /* The read meets an error of the engine again, and reports it. */
    return machine_next_expiry(&replica->machine, &next_ms) != Q_OK || next_ms > request->due_ms;
}

void expiring_applied(struct router *router, struct replica *replica)
{
    shard_clock_applied(replica);
    if (list_is_empty(&replica->requests->due_reads)) {
        return;
    }
    /* Moved aside first: one that must wait again goes to the end of the same list. */
    struct list moved;
    list_init(&moved);
    struct list *link = list_first(&replica->requests->due_reads);
    while (link != NULL) {
        list_remove(link);
        list_append(&moved, link);
        link = list_first(&replica->requests->due_reads);
    }
    link = list_first(&moved);
    while (link != NULL) {
        struct node_request *request = request_at(link);
        list_remove(link);
        /* After a rewind, the time that the read began with would move the shard ahead again. */
        const bool is_rewound = request->read_now_ms > expiring_clock_ms(router, replica);
        request->read_now_ms = is_rewound ? 0 : request->read_now_ms;
        if (is_rewound || has_waited_enough(replica, request)) {
            request_read_again(router, replica, request);
        } else {
            list_append(&replica->requests->due_reads, link);
        }
        link = list_first(&moved);
    }
}
