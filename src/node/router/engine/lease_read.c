/* Serves reads under the leader's lease (core/raft/lease.h), and renews the lease. */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "node/context/context.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

/* Only reads of named keys use a lease. Replica moves and backups ask a majority, so that a wrong
 * clock causes no more than a stale read. Scans and polls rely on the delay of a ReadIndex
 * round. The guarantees of an unlogged write must not depend on clocks. */
static bool may_use_lease(const struct node_request *request)
{
    return !op_has(request->request.op, COMMAND_OF_SHARD | COMMAND_WRITE);
}

/* Renews the lease only if reads come more often than it expires: a renewal writes to every
 * disk. */
Q_NOINLINE static void keep_lease(struct replica *replica, uint64_t now_ms)
{
    struct raft *raft = &replica->raft;
    const uint64_t pause_ms = now_ms - replica->requests->read_at_ms;
    replica->requests->read_at_ms = now_ms;
    if (!raft_lease_needs_renewal(raft, now_ms) || replica->is_log_held ||
        pause_ms >= raft_lease_read_ms(raft->config.lease_ms)) {
        return;
    }
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_lease_renew(raft);
    replica_sync_payloads(replica);
    replica_touch(replica);
}

static void confirm_read(struct replica *replica, struct node_request *request, raft_index index)
{
    replica->ctx->counters.lease_reads_total++;
    request_make_ready(replica, request, index);
}

/* Confirms the reads that wait for a ReadIndex round too. If a lease read overtook them, the first
 * of two pipelined reads could return the newer value. */
Q_NOINLINE static void confirm_earlier(struct replica *replica, raft_index index)
{
    struct list *link = replica->requests->reading.next;
    while (link != &replica->requests->reading) {
        struct node_request *request = LIST_ITEM(link, struct node_request, link);
        link = link->next;
        if (may_use_lease(request)) {
            Q_MARK(LEASING_CONFIRMS_EARLIER);
            confirm_read(replica, request, index);
        }
    }
}

bool lease_read_try(struct router *router, struct replica *replica, struct node_request *request)
{
    if (replica->raft.config.lease_ms == 0 || !may_use_lease(request)) {
        return false;
    }
    /* Read the clock again: the process may have been paused since the turn began. */
    const uint64_t now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    keep_lease(replica, now_ms);
    raft_index index = 0;
    if (!raft_lease_read(&replica->raft, now_ms, &index)) {
        replica->requests->missed_lease = true;
        return false;
    }
    if (replica->requests->missed_lease) {
        replica->requests->missed_lease = false;
        confirm_earlier(replica, index);
    }
    const bool is_first = list_is_empty(&replica->requests->ready);
    confirm_read(replica, request, index);
    if (index <= replica->raft.applied_index && is_first && !router_has_read_enough(router)) {
        list_remove(&request->link);
        request_read_again(router, replica, request);
    } else {
        replica_touch(replica);
    }
    return true;
}

void lease_read_turn(struct replica *replica)
{
    if (!raft_lease_needs_announcing(&replica->raft) || replica_is_installing(replica)) {
        return;
    }
    raft_index index = 0;
    const int err = replica_change_members(replica, &replica->raft.configuration, &index);
    Q_CHECK(err == Q_OK);
}
