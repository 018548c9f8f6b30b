#include "node/raft/inspect/timer_control.h"

#include "core/raft/timer.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/inspect/trace.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

static struct timer_control *control_of(const struct replica *replica)
{
    struct raft_trace *trace = replica->groups->trace;
    return trace != NULL && trace->group == replica->group ? &trace->control : NULL;
}

static struct timer_orders read_orders(const struct timer_control *control)
{
    return control->source.read(control->source.context);
}

static bool has_new_orders(const struct timer_control *control)
{
    const struct timer_orders orders = read_orders(control);
    return orders.timeout_count != control->done.timeout_count ||
           orders.holds != control->done.holds ||
           orders.skips_pre_vote != control->done.skips_pre_vote;
}

void timer_control_init(struct timer_control *control, struct timer_order_source source)
{
    *control = (struct timer_control){.source = source, .done = source.read(source.context)};
}

void timer_control_poll(struct groups *groups)
{
    struct raft_trace *trace = groups->trace;
    if (trace == NULL || !has_new_orders(&trace->control)) {
        return;
    }
    struct replica *replica = groups_replica(groups, trace->group);
    if (replica != NULL && replica_is_running(replica)) {
        replica_touch(replica);
    } else {
        timer_control_init(&trace->control, trace->control.source);
    }
}

bool timer_control_has_orders(const struct replica *replica)
{
    const struct timer_control *control = control_of(replica);
    return control != NULL && has_new_orders(control);
}

void timer_control_apply(struct replica *replica)
{
    struct timer_control *control = control_of(replica);
    if (control == NULL) {
        /* The lab may have switched pre-vote off while it recorded this group. */
        raft_skip_pre_vote(&replica->raft, false);
        return;
    }
    struct raft *raft = &replica->raft;
    const uint64_t now_ms = replica->ctx->now_ms;
    const struct timer_orders orders = read_orders(control);
    const bool must_fire = orders.timeout_count != control->done.timeout_count;
    const bool was_overdue = timer_control_is_overdue(replica);
    control->done = orders;
    raft_skip_pre_vote(raft, orders.skips_pre_vote);
    control->has_fired = must_fire && raft_timer_expire(raft, now_ms);
    if (control->has_fired) {
        control->postponed_to_ms = 0;
    } else if (orders.holds) {
        if (raft_timer_postpone(raft, now_ms)) {
            control->postponed_to_ms = raft->election_deadline_ms;
        }
    } else {
        if (was_overdue) {
            raft_timer_restart(raft, now_ms);
        }
        control->postponed_to_ms = 0;
    }
}

bool timer_control_holds(const struct replica *replica)
{
    const struct timer_control *control = control_of(replica);
    return control != NULL && control->done.holds;
}

bool timer_control_is_overdue(const struct replica *replica)
{
    const struct timer_control *control = control_of(replica);
    return control != NULL && control->postponed_to_ms != 0 &&
           control->postponed_to_ms == replica->raft.election_deadline_ms;
}
