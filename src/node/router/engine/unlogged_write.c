#include "node/router/engine/unlogged_write.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "db/machine/no_effect.h"
#include "db/script/evaluate.h"
#include "node/context/context.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/forwarding.h"
#include "node/router/read/async_read.h"
#include "node/router/request/causality.h"
#include "node/router/request/results.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"

/* An operation is not tested while this many of its requests in a row have had an effect. */
#define EFFECTS_IN_ROW_MAX 32
/* The test of a larger request might copy too much. */
#define TESTED_SIZE_MAX ((size_t)64 * 1024)

/* Whether the write would change nothing in the applied state, as the next entry. Gives up rather
 * than wait for the disk. Unless `is_final`, this is a cheap prediction that finds no reply. */
static bool lacks_effect(struct router *router,
                         struct replica *replica,
                         struct node_request *request,
                         bool is_final,
                         struct buf *reply)
{
    struct node_context *ctx = router->ctx;
    struct machine *machine = &replica->machine;
    struct request write = request->request;
    if (write.op == OP_EXEC) {
        write.args = memcpy(machine->args, write.args, write.arg_count * sizeof *write.args);
    }
    const hlc_time stamp = max_u64(shard_clock_stamp(replica), replica->raft.last_hlc + 1);
    router->timing.began_ms = ctx->now_ms;
    router->timing.work_before = machine_work(machine);
    async_read_begin_read(router, request);
    const struct slice_plan *plan = is_final ? &ctx->shared.first_slice : NULL;
    const bool is_found = machine_finds_no_effect(machine, &write, stamp, plan, reply);
    const bool has_missed = async_read_end_test(router);
    timing_end_command(router, machine, request, buf_size(reply));
    return is_found && !has_missed && buf_size(reply) <= UNLOGGED_REPLY_MAX;
}

/* Begins the wait for a majority and for the entry `index`. `reply` is NULL if it is still to be
 * found. */
static void begin_wait(struct router *router,
                       struct replica *replica,
                       struct node_request *request,
                       raft_index index,
                       struct payload *reply)
{
    request->is_unlogged = true;
    request->held_reply = reply;
    result_charge(router, request, reply != NULL ? reply->size : 0);
    request->of_engine.awaited_index = index;
    request->term = 0;
    request->order.term = replica->raft.hard.term;
    request->order.is_chainable = false;
    request_start_read(router, replica, request);
}

Q_NOINLINE static bool try_command(struct router *router,
                                   struct replica *replica,
                                   struct node_request *request)
{
    if (!write_may_skip_log(request) || request->body_size > TESTED_SIZE_MAX ||
        !machine_has_trees(&replica->machine) || request_needs_evaluation(&request->request)) {
        return false;
    }
    /* The write must see all that may have been acknowledged. A write of its connection that has
     * ended in doubt may be anywhere in the log. */
    const struct raft *raft = &replica->raft;
    const raft_index index = write_follows_doubt(request)
                                 ? raft->log.last_index
                                 : max_u64(raft->commit_index, raft->term_start_index);
    struct buf reply = buf_take_spare(&router->raft_engine->spare_reply);
    const bool is_final = replica->machine.meta.applied_index >= index && results_have_room(router);
    const bool is_taken = lacks_effect(router, replica, request, is_final, &reply);
    struct payload *held = is_taken && is_final ? payload_copy_of(buf_bytes(&reply)) : NULL;
    buf_leave_spare(&reply, &router->raft_engine->spare_reply, SPARE_REPLY_MAX);
    uint8_t *in_row = &router->raft_engine->effects_in_row[request->request.op];
    *in_row = is_taken ? 0 : *in_row + 1;
    if (is_taken) {
        begin_wait(router, replica, request, index, held);
    }
    return is_taken;
}

bool unlogged_write_try(struct router *router,
                        struct replica *replica,
                        struct node_request *request)
{
    if (!request->is_unlogged) {
        return router->raft_engine->effects_in_row[request->request.op] < EFFECTS_IN_ROW_MAX &&
               request_may_lack_effect(&request->request) && try_command(router, replica, request);
    }
    Q_MARK(UNLOGGED_STARTS_OVER);
    if (request_is_remote(request)) {
        /* Its origin may have learnt by now that it is not in the log, and must stay right. */
        forward_reply_retry(router, request);
        return true;
    }
    result_release(router, request);
    request->is_unlogged = false;
    request->may_skip_log = false;
    return false;
}

Q_NOINLINE void unlogged_write_take_evaluated(struct router *router,
                                              struct replica *replica,
                                              struct node_request *request,
                                              struct payload *reply)
{
    Q_MARK(UNLOGGED_SCRIPT);
    begin_wait(router, replica, request, replica->raft.log.last_index, reply);
}

/* Finds the reply of a write that arrived while the applied state was too old, or while there was
 * no room for its reply. */
static bool test_again(struct router *router,
                       struct replica *replica,
                       struct node_request *request,
                       struct buf *scratch)
{
    Q_MARK(UNLOGGED_TESTED_AGAIN);
    return shard_clock_admits(replica, &request->request) &&
           lacks_effect(router, replica, request, true, scratch);
}

Q_NOINLINE void unlogged_write_serve(struct router *router,
                                     struct replica *replica,
                                     struct node_request *request,
                                     struct buf *scratch)
{
    Q_CHECK(request->is_unlogged);
    /* Under another leader, the entries that the reply depends on may have been replaced. */
    const bool still_leads = replica->raft.role == RAFT_LEADER &&
                             replica->raft.hard.term == request->order.term &&
                             !replica->quarantine.is_up;
    if (still_leads && replica->raft.applied_index < request->of_engine.awaited_index) {
        Q_MARK(UNLOGGED_AWAITS_COMMIT);
        request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
        return;
    }
    if (!still_leads ||
        (request->held_reply == NULL && !test_again(router, replica, request, scratch))) {
        result_release(router, request);
        request->index = 0;
        request_reroute(router, request);
        return;
    }
    Q_MARK(UNLOGGED_ANSWERED);
    router->ctx->counters.unlogged_writes_total++;
    if (request->token != NULL && request->pipeline != NULL && request->pipeline->keeps_writes) {
        causality_show(router, request); /* The pipeline takes the shard's time from the token. */
    }
    struct payload *held = request->held_reply;
    const struct bytes reply = held != NULL ? payload_bytes(held) : buf_bytes(scratch);
    request->held_reply = NULL;
    router->read_bytes += reply.size;
    request_finish(router, request, reply);
    payload_unref(held);
}
