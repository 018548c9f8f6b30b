/* Serves the reads of a Raft shard: confirms leadership, waits until the state is applied far
 * enough, and answers. */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "core/raft/shortcuts.h"
#include "db/cross_shard/locks.h"
#include "db/machine/prefetch.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"
#include "node/router/cross_shard/awaiting.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/engine/unlogged_write.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/own_copy.h"
#include "node/router/long_reads/long_read.h"
#include "node/router/read/async_read.h"
#include "node/router/read/time_tick.h"
#include "node/router/read/wait_replicas.h"
#include "node/router/read/watch_changes.h"
#include "node/router/request/causality.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"
#include "node/router/scan/key_count.h"
#include "node/router/scripts/scripting.h"

/* A read with this many arguments gets no first try, which would go through all of them even after
 * an interruption. */
#define LONG_READ_ARGS 100000

bool request_divert_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request)
{
    if (!replica->quarantine.is_up) {
        return false;
    }
    if (request->request.level == LEVEL_LOCAL) {
        Q_MARK(FENCE_READ_REFUSED);
        request_fail(router, request, ERROR_TRYAGAIN,
                     "the data of this replica were found to differ from the others' and are "
                     "being replaced; ask another node");
    } else {
        request_reroute(router, request);
    }
    return true;
}

/* Whether the replica answers without a leader's confirmation. */
static bool is_own_answer(const struct node_request *request)
{
    return request->request.level == LEVEL_LOCAL ||
           (request->request.level == LEVEL_CAUSAL && request->state == REQUEST_SUBMITTED);
}

Q_NOINLINE static void serve_poll(struct router *router,
                                  struct replica *replica,
                                  struct node_request *request)
{
    const struct request *asked = &request->request;
    if (asked->op == OP_AWAIT) {
        awaiting_read(router, replica, request);
    } else {
        (asked->op == OP_CHANGES ? changes_read : wait_replicas_read)(router, replica, request,
                                                                      asked);
    }
}

static void read_data(struct router *router,
                      struct replica *replica,
                      struct node_request *request,
                      struct buf *reply)
{
    struct machine *machine = &replica->machine;
    const struct request *asked = &request->request;
    const ledger_claim_id claim = ledger_claim_of(CLAIM_READ, request->id);
    uint64_t due_ms = 0;
    async_read_begin_read(router, request);
    machine->placed = (struct placed_key){asked->args[0], request->of_engine.key_place};
    /* The state machine does not count the rows of a scan as work, so scans are always timed. */
    router->timing.work_before =
        machine_work(machine) - (asked->op == OP_SCAN ? TIMED_WORK_MIN : 0);
    machine->meter.claim = claim;
    slice_begin(&machine->slice, &router->ctx->shared.first_slice);
    const int read_err = machine_read_at(machine, asked, request->read_now_ms, reply, &due_ms);
    const bool is_long = slice_end(&machine->slice);
    machine->meter.claim = 0;
    machine->placed = (struct placed_key){0};
    request->version = (struct dot){machine->met_hlc, ORIGIN_RAFT};
    router->read_bytes += buf_size(reply);
    timing_end_command(router, machine, request, buf_size(reply));
    const bool waits = async_read_end_read(router, replica, request) ||
                       (router->ctx->ledger->claim_count > 0 &&
                        async_read_awaits_memory(router, replica, request, read_err));
    if (!waits && is_long) {
        long_read_start(router, replica, request, 0);
    } else if (!waits && (read_err != Q_OK || !time_tick_wait(replica, request, due_ms))) {
        if (buf_size(reply) >= OWN_COPY_BYTES_MIN && request_is_remote(request)) {
            own_copy_compare(replica, request, buf_bytes(reply));
        }
        request_finish(router, request, buf_bytes(reply));
    }
    node_check_read(router->ctx, read_err);
}

/* `reply` is an empty buffer to build the reply in. */
static void serve_read(struct router *router,
                       struct replica *replica,
                       struct node_request *request,
                       struct buf *reply)
{
    if (request->is_unlogged) {
        unlogged_write_serve(router, replica, request, reply);
        return;
    }
    if (request_divert_read(router, replica, request) ||
        redirect_delays_scan(router, replica, request) ||
        async_read_follows(router, replica, request)) {
        return;
    }
    if (!is_own_answer(request)) {
        causality_confirmed(router, request, replica->machine.meta.shard_time);
    }
    /* An unconfirmed read expires keys by shard time alone. A confirmed one reads the clock once,
     * so that it need not wait for keys that expire while it waits. */
    if (!is_own_answer(request) && request->read_now_ms == 0) {
        request->read_now_ms = time_tick_clock_ms(router, replica);
    }
    const struct request *asked = &request->request;
    if (op_has(asked->op, COMMAND_POLLS)) {
        serve_poll(router, replica, request);
        return;
    }
    if (op_has(asked->op, COMMAND_MAY_HAVE_SCRIPT)) {
        scripting_read(router, replica, request, asked);
        return;
    }
    if (op_has(asked->op, COMMAND_COUNTS)) {
        if (machine_admits(&replica->machine, asked, reply)) {
            key_count_start(router, replica, request);
        } else {
            request_finish(router, request, buf_bytes(reply));
        }
        return;
    }
    if (asked->arg_count >= LONG_READ_ARGS && transaction_takes(asked->op)) {
        long_read_start(router, replica, request, 0);
    } else {
        read_data(router, replica, request, reply);
    }
}

/* Reads that are served one after the other share a buffer and their readings of the clock. */
struct read_batch {
    struct buf reply; /* Taken from the router, since a reply's callback may start another batch. */
    uint64_t origin_ms; /* When router->read_ms would have been 0. */
};

static struct read_batch begin_batch(struct router *router)
{
    const uint64_t now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    return (struct read_batch){buf_take_spare(&router->raft_engine->spare_reply),
                               now_ms - router->read_ms};
}

static void serve_in_batch(struct router *router,
                           struct replica *replica,
                           struct node_request *request,
                           struct read_batch *batch)
{
    buf_clear(&batch->reply);
    router->timing.began_ms = batch->origin_ms + router->read_ms;
    serve_read(router, replica, request, &batch->reply);
    router->read_ms = router->ctx->env->monotonic_ms(router->ctx->env->context) - batch->origin_ms;
}

static void end_batch(struct router *router, struct read_batch *batch)
{
    buf_leave_spare(&batch->reply, &router->raft_engine->spare_reply, SPARE_REPLY_MAX);
}

Q_NOINLINE Q_FLATTEN void request_read_again(struct router *router,
                                             struct replica *replica,
                                             struct node_request *request)
{
    struct read_batch batch = begin_batch(router);
    serve_in_batch(router, replica, request, &batch);
    end_batch(router, &batch);
}

Q_NOINLINE void request_read_local(struct router *router,
                                   struct replica *replica,
                                   struct node_request *request)
{
    const uint64_t age = replica_age_ms(replica);
    const uint64_t limit = request->request.max_stale_ms;
    Q_MARK_IF(REPLICA_NEVER_FRESH, age == UINT64_MAX);
    if (replica_is_installing(replica)) {
        Q_MARK(REQUEST_LOCAL_INSTALLING);
        request_fail(router, request, ERROR_TRYAGAIN, "this replica is installing a snapshot");
    } else if (limit > 0 && age > limit && replica->raft.quiet) {
        /* A quiesced group sends no heartbeats, so the replica does not know how stale it is. A
         * read through the leader refreshes that on all replicas. */
        Q_MARK(REQUEST_LOCAL_IN_QUIET);
        request_reroute(router, request);
    } else if (limit > 0 && age > limit) {
        Q_MARK(REQUEST_LOCAL_TOO_OLD);
        request_fail(router, request, ERROR_TRYAGAIN,
                     "local data may be older than MAXSTALE %llu ms; ask another node, raise "
                     "MAXSTALE or use LEVEL linearizable",
                     (unsigned long long)limit);
    } else if (router->read_ms > READ_MS_MAX) {
        request_make_ready(replica, request, request->index); /* For the next turn. */
        replica_touch(replica);
    } else {
        Q_MARK_IF(REQUEST_LOCAL_ON_FOLLOWER, replica->raft.role != RAFT_LEADER);
        request_read_again(router, replica, request);
    }
}

static void confirm_read(struct replica *replica, struct node_request *request, raft_index index)
{
    replica->ctx->counters.read_index_reads_total += !request->is_unlogged;
    request_make_ready(replica, request, index);
}

/* Whether the request needs no ReadIndex round, because the node that has forwarded it and this
 * leader are a majority. Sets its read index. */
static bool is_confirmed_by_origin(const struct replica *replica,
                                   const struct node_request *request,
                                   raft_index *out_index)
{
    const struct remote_request *remote = (const struct remote_request *)request;
    return request_is_remote(request) &&
           raft_read_confirmed_by(&replica->raft, remote->origin, remote->origin_term, out_index);
}

void request_start_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request)
{
    request->read_now_ms = 0;
    if (lease_read_try(router, replica, request)) {
        return;
    }
    raft_index index = 0;
    /* A `local` read comes here only so that a ReadIndex round tells the replicas how fresh they
     * are. */
    if ((request->request.level != LEVEL_LOCAL || request->is_unlogged) &&
        is_confirmed_by_origin(replica, request, &index)) {
        Q_MARK(READ_CONFIRMED_BY_ORIGIN);
        confirm_read(replica, request, index);
        replica_touch(replica);
        return;
    }
    replica_wake(replica);
    const int err = raft_read_index(&replica->raft, &request->read_context);
    if (err != Q_OK) {
        request_park(router, request);
        return;
    }
    replica_touch(replica);
    request_wait(request, REQUEST_READING, &replica->requests->reading);
}

size_t router_reads_waiting(const struct router *router, group_id group, uint64_t context)
{
    const struct replica *replica = groups_replica(router->groups, group);
    Q_CHECK(replica != NULL);
    size_t count = 0;
    for (struct list *link = replica->requests->reading.next; link != &replica->requests->reading;
         link = link->next) {
        count += request_at(link)->read_context <= context;
    }
    return count;
}

void requests_reads_confirmed(struct router *router,
                              struct replica *replica,
                              uint64_t context,
                              raft_index index)
{
    struct list *link = list_first(&replica->requests->reading);
    while (link != NULL && request_at(link)->read_context <= context) {
        confirm_read(replica, request_at(link), index);
        link = list_first(&replica->requests->reading);
    }
    requests_serve_ready(router, replica);
}

/* Prefetches the keys of the next ready reads, and returns their number. */
static size_t prepare_reads(struct router *router, struct replica *replica)
{
    const uint64_t now_ms = time_tick_clock_ms(router, replica);
    struct node_request *reads[PREFETCH_REQUESTS_MAX];
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    size_t count = 0;
    for (struct list *link = replica->requests->ready.next;
         link != &replica->requests->ready && count < PREFETCH_REQUESTS_MAX &&
         request_at(link)->index <= replica->raft.applied_index;
         link = link->next) {
        struct node_request *request = request_at(link);
        const bool has_key = key_spec_has_keys(&op_infos[request->request.op].keys);
        reads[count] = request;
        keys[count++] =
            (struct placed_key){.key = has_key ? request->request.args[0] : bytes_of(NULL, 0)};
        (void)time_tick_drop_rewound(request, now_ms); /* A ready read starts over anyway. */
        if (!is_own_answer(request) && request->read_now_ms == 0) {
            request->read_now_ms = now_ms;
        }
    }
    machine_prefetch(&replica->machine, keys, count);
    for (size_t i = 0; i < count; i++) {
        reads[i]->of_engine.key_place = keys[i].place;
    }
    return count;
}

Q_NOINLINE Q_FLATTEN void requests_serve_ready(struct router *router, struct replica *replica)
{
    size_t prepared = 0;
    struct list *link = list_first(&replica->requests->ready);
    Q_MARK_IF(REQUEST_READ_WAITS_FOR_APPLY,
              link != NULL && request_at(link)->index > replica->raft.applied_index);
    if (link == NULL) {
        return;
    }
    struct read_batch batch = begin_batch(router);
    while (link != NULL && request_at(link)->index <= replica->raft.applied_index) {
        if (router_has_read_enough(router)) {
            replica_touch(replica); /* Serve the rest next turn: a later state is as good. */
            break;
        }
        prepared = (prepared > 0 ? prepared : prepare_reads(router, replica)) - 1;
        list_remove(link);
        serve_in_batch(router, replica, request_at(link), &batch);
        link = list_first(&replica->requests->ready);
    }
    end_batch(router, &batch);
}

void requests_continue_reads(struct router *router, struct replica *replica)
{
    /* No reads while a snapshot is installed; requests_on_snapshot resumes them. */
    if (!list_is_empty(&replica->requests->ready) && !replica_is_installing(replica)) {
        requests_serve_ready(router, replica);
    }
}

/* Whether a read in the state DUE can continue. Its due time may never be reached, because entries
 * with earlier timestamps may have removed the keys that were due. */
static bool has_waited_enough(struct replica *replica, const struct node_request *request)
{
    if (request->is_unlogged) {
        return replica->raft.applied_index >= request->of_engine.awaited_index;
    }
    if (request->request.op == OP_AWAIT) {
        return locks_can_answer(&replica->machine, &request->request);
    }
    if (machine_ms(&replica->machine) >= request->due_ms) {
        return true;
    }
    uint64_t next_ms = 0;
    /* After an engine error the read continues, meets the error again, and reports it. */
    return machine_next_expiry(&replica->machine, &next_ms) != Q_OK || next_ms > request->due_ms;
}

void requests_resume_due(struct router *router, struct replica *replica)
{
    shard_clock_applied(replica);
    if (list_is_empty(&replica->requests->due_reads)) {
        return;
    }
    /* Detach the list first: a read that must wait again is appended to it. */
    struct list moved;
    list_take_all(&moved, &replica->requests->due_reads);
    const uint64_t clock_ms = time_tick_clock_ms(router, replica);
    struct list *link = list_first(&moved);
    while (link != NULL) {
        struct node_request *request = request_at(link);
        list_remove(link);
        if (!time_tick_drop_rewound(request, clock_ms) && !has_waited_enough(replica, request)) {
            list_append(&replica->requests->due_reads, link);
        } else if (request->is_unlogged && router_has_read_enough(router)) {
            request_make_ready(replica, request, request->index); /* For the next turn. */
            replica_touch(replica);
        } else {
            request_read_again(router, replica, request);
        }
        link = list_first(&moved);
    }
}
