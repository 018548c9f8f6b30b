#include "node/router/long_reads/read_snapshot.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "db/eviction/accesses.h"
#include "db/machine/layers/pinned_engine.h"
#include "node/context/context.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/router_state.h"

void read_snapshot_init(struct read_snapshot *snapshot, struct long_run *run, bool is_attached)
{
    const struct machine *machine = &long_run_replica(run)->machine;
    *snapshot = (struct read_snapshot){.index = machine->meta.applied_index,
                                       .job = migration_job(&machine->ownership),
                                       .now_ms = long_run_waiter(run)->read_now_ms};
    run->can_wait = !is_attached;
    if (!run->can_wait) {
        read_snapshot_take(snapshot, run);
    }
}

void read_snapshot_take(struct read_snapshot *snapshot, struct long_run *run)
{
    if (snapshot->machine != NULL) {
        return;
    }
    struct node_context *ctx = run->router->ctx;
    struct replica *replica = long_run_replica(run);
    struct machine *machine = heap_alloc(sizeof *machine);
    snapshot->pinned = pinned_new(ctx->engine);
    run->err = machine_init_with(machine, snapshot->pinned, run->group, &ctx->shared);
    machine->accesses = accesses_share(replica->machine.accesses);
    machine->purge_max = replica->machine.purge_max;
    snapshot->machine = machine;
    snapshot->index = replica->machine.meta.applied_index;
}

void read_snapshot_release(struct read_snapshot *snapshot)
{
    if (snapshot->machine != NULL) {
        machine_deinit(snapshot->machine);
        snapshot->pinned->ops->close(snapshot->pinned);
        heap_free(snapshot->machine);
        snapshot->machine = NULL;
    }
}

/* Whether a read without a snapshot may still take one. A scan was admitted only for the reshard
 * that the replica knew then, and after a rewind the read's clock would expire keys early. */
static bool is_still_admitted(const struct read_snapshot *snapshot, const struct long_run *run)
{
    const struct replica *replica = long_run_replica(run);
    const bool is_admitted =
        migration_job(&replica->machine.ownership) == snapshot->job &&
        !time_tick_drop_rewound(long_run_waiter(run), time_tick_clock_ms(run->router, replica));
    Q_MARK_IF(WAITING_READ_REROUTED, !is_admitted);
    return is_admitted;
}

bool read_snapshot_is_valid(const struct read_snapshot *snapshot, const struct long_run *run)
{
    return long_run_waiter(run) != NULL && long_run_has_sound_replica(run) &&
           long_run_replica(run)->raft.applied_index >= snapshot->index &&
           (snapshot->machine != NULL || is_still_admitted(snapshot, run));
}

void read_snapshot_answer(const struct read_snapshot *snapshot,
                          const struct long_run *run,
                          enum read_ending ending,
                          struct bytes reply)
{
    struct router *router = run->router;
    struct replica *replica = long_run_replica(run);
    struct node_request *request = long_run_waiter(run);
    const uint64_t due_ms = ending != READ_FAILED ? snapshot->due_ms : 0;
    const bool is_rewound = ending == READ_AT_OWN_TIME &&
                            time_tick_drop_rewound(request, time_tick_clock_ms(router, replica));
    /* The read saw an expired key, which a later entry may have removed by now. */
    const bool is_outdated = due_ms != 0 && replica->raft.applied_index > snapshot->index;
    if (is_rewound || is_outdated) {
        request_make_ready(replica, request, snapshot->index);
        replica_touch(replica);
    } else if (!time_tick_wait(replica, request, due_ms)) {
        request_finish(router, request, reply);
    }
}
