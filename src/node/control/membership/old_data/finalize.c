#include "node/control/membership/old_data/finalize.h"

#include "core/cluster/version.h"
#include "node/context/context.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"

/* Time for the new map to arrive, after an attempt has succeeded or found this node's map stale. */
#define PROPOSE_EVERY_MS 200

static void on_done(struct map_change *change)
{
    struct old_map_finalizer *finalizer = change->owner;
    finalizer->is_under_way = false;
}

void old_map_finalize_tick(struct control *control)
{
    if (control->ctx->now_ms < old_map_finalize_deadline(control)) {
        return;
    }
    struct old_map_finalizer *finalizer = &control->membership->finalizer;
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_FINALIZE,
                                            .made_for = control->ctx->view.map->version,
                                            .cluster_version = CLUSTER_VERSION_MIN};
    finalizer->propose_at_ms = control->ctx->now_ms + PROPOSE_EVERY_MS;
    finalizer->is_under_way = true;
    finalizer->change.done = on_done;
    finalizer->change.owner = finalizer;
    router_change_map(control->router, &finalizer->change, &command, 0);
}

uint64_t old_map_finalize_deadline(const struct control *control)
{
    const struct old_map_finalizer *finalizer = &control->membership->finalizer;
    return control->ctx->has_old_map && !finalizer->is_under_way ? finalizer->propose_at_ms
                                                                 : UINT64_MAX;
}
