/* The router's engine for Raft shards: the leader proposes a write or serves a read, and any other
 * node forwards the request. */
#include "node/router/engine/raft_engine.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/migration/slot_copy.h"
#include "db/script/evaluate.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/apply/layout_migration.h"
#include "node/raft/apply/memory_limits.h"
#include "node/router/cross_shard/lock_gate.h"
#include "node/router/engine/unlogged_write.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/forward/slowed_forwards.h"
#include "node/router/read/watch_changes.h"
#include "node/router/request/admission.h"
#include "node/router/request/causality.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/scripting.h"
#include "node/router/write/proposal.h"
#include "node/router/write/quota.h"

/* ---- proposing ---- */

/* Returns false after refusing or parking the write. */
static bool fits_in_memory(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    uint64_t limit = 0;
    const enum memory_verdict verdict = memory_limits_admit(
        replica, &request->request, payload_bytes(request->payload).size, &limit);
    if (verdict == MEMORY_FITS) {
        return true;
    }
    if (verdict == MEMORY_LIMIT_NOT_LOGGED) {
        request_turn_down(router, replica, request, Q_EBUSY);
        return false;
    }
    char refusal[METER_REFUSAL_SIZE];
    meter_describe(limit, refusal);
    request_refuse(router, request, ERROR_TOOBIG, refusal);
    return false;
}

Q_FLATTEN Q_NOINLINE static void propose(struct router *router,
                                         struct replica *replica,
                                         struct node_request *request)
{
    /* A malformed entry would stop every replica. A forwarded request was checked on arrival. */
    if (!request_is_remote(request) &&
        !request_is_well_formed(&request->request, router->ctx->args)) {
        request_refuse(router, request, ERROR_ERR, "this request is malformed; nothing was done");
        return;
    }
    if (!admission_takes_write(router, request, request_delay) ||
        !quota_admits_write(router, replica, request) ||
        !fits_in_memory(router, replica, request)) {
        return;
    }
    if (request->may_skip_log && unlogged_write_try(router, replica, request)) {
        return;
    }
    if (op_has(request->request.op, COMMAND_LOCKS | COMMAND_MOVES_KEYS) &&
        !lock_gate_admits(router, replica, request)) {
        return;
    }
    if (op_takes_keys(request->request.op)) {
        replica->requests->has_arriving_keys = true;
        /* Keys that have expired in the source shard must not come back to life here. */
        shard_clock_observe_giver(replica, &request->request);
    }
    hlc_time hlc = shard_clock_stamp(replica);
    bool is_reply = false;
    struct payload *entry =
        op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT) &&
                request_needs_evaluation(&request->request)
            ? scripting_evaluate(router, replica, request, &hlc, &is_reply)
            : layout_migration_entry(replica, &request->request, request->payload);
    if (is_reply) {
        unlogged_write_take_evaluated(router, replica, request, entry);
    } else if (entry != NULL) {
        (void)request_append(router, replica, request, entry, hlc);
    }
}

/* ---- choosing the node ---- */

/* The last known leader, unless it has stopped answering. */
static node_id hint_of(const struct router *router, const struct route *route)
{
    const struct peer *peer = links_peer(router->links, route->hint);
    return peer != NULL && !peer_answers(router->ctx, peer) ? NODE_NONE : route->hint;
}

/* A leader steps down when the entry that removes it is committed, and would not learn the outcome
 * of later entries. */
static bool is_being_removed(const struct replica *leader)
{
    return !raft_configuration_has_voter(&leader->raft.configuration, leader->ctx->self);
}

static void take_as_leader(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    if (!lanes_may_send(request, NODE_NONE, replica->raft.hard.term)) {
        request_park(router, request);
    } else if (redirect_if_migrated(router, replica, request)) {
        return;
    } else if (replica->is_log_held && request_is_write(request)) {
        request->waits_for_script = true;
        replica->requests->has_sent_back |= forward_is_ordered(request);
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
    } else if (!shard_clock_admits(replica, &request->request) ||
               (request_is_write(request) && is_being_removed(replica)) ||
               (replica->machine.slot_copy != NULL &&
                slot_copy_holds_back(replica->machine.slot_copy, &request->request,
                                     router->ctx->now_ms,
                                     request_waited_ms(router->ctx, request)))) {
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
    } else if (request_is_write(request)) {
        propose(router, replica, request);
    } else {
        request_start_read(router, replica, request);
    }
}

Q_NOINLINE static void forward_to_leader(struct router *router,
                                         struct route *route,
                                         struct node_request *request)
{
    const struct replica *replica = route->replica;
    /* A replica that was removed from its group gets no messages, so its leader may be stale. */
    const bool knows = replica != NULL && groups_wants_replica(router->ctx, route->group);
    const node_id known = knows ? replica->raft.leader : NODE_NONE;
    node_id leader = known != NODE_NONE ? known : hint_of(router, route);
    if (!knows && leader == NODE_NONE && router->ctx->booted) {
        /* Any node with a replica may know the leader. Each attempt asks a different one. */
        leader =
            groups_guess_leader(router->groups, request->group, request->id + request->attempts++);
    }
    const bool is_other = leader != NODE_NONE && leader != router->ctx->self;
    if (is_other &&
        (!lanes_may_send(request, leader, forward_term(router, request->group)) ||
         (forward_may_be_slowed(request) && slowed_forward_waits(router, route, request)))) {
        request_park(router, request);
        return;
    }
    if (is_other && forward_send(router, request, leader)) {
        return;
    }
    if (!knows) {
        /* The hinted node is unreachable, so the next attempt asks another replica. */
        route->hint = NODE_NONE;
    }
    Q_MARK_IF(REQUEST_PARKED, router->ctx->booted && leader == NODE_NONE);
    request_park(router, request);
}

Q_FLATTEN static void take(void *state, struct route *route, struct node_request *request)
{
    struct router *router = state;
    struct replica *replica = route->replica;
    if (replica != NULL && causality_is_here(replica, request)) {
        request_read_again(router, replica, request);
        return;
    }
    causality_ask_leader(router->ctx, request);
    const bool leads = replica != NULL && replica->raft.role == RAFT_LEADER;
    if (leads && replica_is_usable(replica)) {
        outcome_lookup_note_attempt(router, route, request);
        take_as_leader(router, replica, request);
        return;
    }
    if (request_is_remote(request)) {
        Q_MARK(FORWARD_HOP_REFUSED);
        forward_reply_retry(router, request);
        return;
    }
    forward_to_leader(router, route, request);
}

static enum local_replica local_replica(const struct route *route)
{
    if (route->replica == NULL) {
        return LOCAL_REPLICA_NONE;
    }
    return replica_is_filling(route->replica) ? LOCAL_REPLICA_FILLING : LOCAL_REPLICA_WHOLE;
}

static bool try_local_read(void *state, struct route *route, struct node_request *request)
{
    if (local_replica(route) != LOCAL_REPLICA_WHOLE ||
        changes_need_leader(route->replica, request)) {
        return false;
    }
    request_read_local(state, route->replica, request);
    return true;
}

static void inspect(void *state, struct route *route, struct node_request *request)
{
    request->request.level = LEVEL_LOCAL;
    request_read_local(state, route->replica, request);
}

const struct shard_engine RAFT_ENGINE = {
    .take = take,
    .try_local_read = try_local_read,
    .local_replica = local_replica,
    .inspect = inspect,
};

void raft_engine_init(struct router *router)
{
    router->raft_engine = heap_alloc(sizeof *router->raft_engine);
}

void raft_engine_deinit(struct router *router)
{
    buf_deinit(&router->raft_engine->spare_reply);
    heap_free(router->raft_engine);
}
