#include "node/control/rebalance/reshard_pace.h"

#include "base/os/log.h"
#include "db/machine/slot_copy.h"
#include "node/context/context.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/raft/disk_space.h"

/* An interval of work lasts at least the first time. One that exceeds the second is not judged. */
#define WORK_MS_MIN 20
#define WORK_MS_MAX 1000

/* Clients alone can keep compactions behind, so rest and work alternate while that lasts. */
#define BEHIND_REST_MS 10000
#define BEHIND_WORK_MS 2000
/* A copy with more changed rows does not wait for compactions: it would have to send ever more. */
#define DIRTY_SIZE_MAX ((uint64_t)256 * 1024)

/* Keeps to `reshard-pace`. Time in which the thread waits for a link or a disk counts as rest. */
static bool rests_for_cpu(struct reshard_pace *pace, const struct node_context *ctx)
{
    const struct env *env = ctx->env;
    const uint64_t now_ms = ctx->now_ms;
    const uint64_t percent = ctx->options.reshard_pace;
    const uint64_t began_ms = pace->work_began_ms;
    if (now_ms >= pace->rests_until_ms && now_ms >= began_ms + WORK_MS_MIN && percent > 0) {
        const uint64_t cpu_ms = env->cpu_ms != NULL ? env->cpu_ms(env->context) : now_ms;
        if (began_ms >= pace->rests_until_ms && now_ms < began_ms + WORK_MS_MAX) {
            const uint64_t end_ms = began_ms + (cpu_ms - pace->work_began_cpu_ms) * 100 / percent;
            pace->rests_until_ms = end_ms > now_ms ? end_ms : now_ms;
        }
        pace->work_began_ms = now_ms < pace->rests_until_ms ? 0 : now_ms;
        pace->work_began_cpu_ms = cpu_ms;
    }
    return now_ms < pace->rests_until_ms;
}

/* Compactions that are behind take the whole disk, and more writes would stall every client. */
static bool rests_for_compactions(struct reshard_pace *pace, const struct control *control)
{
    const uint64_t now_ms = control->ctx->now_ms;
    if (!disk_compactions_are_behind(control->groups)) {
        return false;
    }
    if (now_ms >= pace->cycle_ends_ms) {
        pace->cycle_ends_ms = now_ms + BEHIND_REST_MS + BEHIND_WORK_MS;
        log_event(LOG_INFO, "reshard_awaits_compactions", "wait_max_ms=%d", BEHIND_REST_MS);
    }
    return now_ms + BEHIND_WORK_MS < pace->cycle_ends_ms;
}

bool reshard_pace_is_resting(struct control *control, const struct slot_copy_status *copy)
{
    struct reshard_pace *pace = &control->rebalance->resharding.pace;
    const bool can_wait = copy == NULL || (!copy->is_scanned && copy->dirty_size < DIRTY_SIZE_MAX);
    return (can_wait && rests_for_compactions(pace, control)) || rests_for_cpu(pace, control->ctx);
}

void reshard_pace_rest_after_freeze(struct control *control, uint64_t frozen_ms)
{
    const struct node_context *ctx = control->ctx;
    const uint64_t percent = ctx->options.reshard_pace > 0 ? ctx->options.reshard_pace : 100;
    control->rebalance->resharding.pace.rests_until_ms =
        ctx->now_ms + frozen_ms * (100 - percent) / percent;
}

bool reshard_pace_delays_freeze(const struct control *control)
{
    return control->ctx->now_ms < control->rebalance->resharding.pace.rests_until_ms;
}
