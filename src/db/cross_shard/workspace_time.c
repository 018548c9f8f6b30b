/* The one time at which a transaction runs (docs/decisions/0128).
 *
 * A shard may have purged any key whose deadline is before the time at which it sent its rows. So
 * the transaction must see every deadline up to the latest of those times, its horizon, as passed.
 * It waits for shards that have not reached such a deadline, where the key would come back.
 *
 * Scripts name keys by the time, so the first run's time stays while the horizon moves on, unless a
 * loaded key shows the difference.
 */
#include "base/mark.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/workspace_private.h"

/* Twice what the clocks of two nodes differ at most. A shard that is further ahead stands still or
 * is about to be set back, and no locks are held meanwhile. */
#define LAG_MS_MAX 500

static uint64_t earliest_hold_ms(const struct workspace *workspace)
{
    uint64_t held_ms = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        held_ms = min_nonzero(held_ms, workspace->shards[i]->state.expiry_held_ms);
    }
    return held_ms;
}

/* No deadline of the shard's rows lies after the result and up to `until_ms`. Of fields and of
 * listed keys, only the first deadline is known. */
static uint64_t last_deadline_ms(const struct workspace_shard *shard, uint64_t until_ms)
{
    if (shard->listed_due_ms != 0 && shard->listed_due_ms <= until_ms) {
        return until_ms;
    }
    uint64_t last_ms = 0;
    for (const struct workspace_key *key = shard->keys; key != NULL; key = key->next) {
        const uint64_t due_ms = key->header.field_times.due_ms;
        const uint64_t ms = due_ms != 0 && due_ms <= until_ms ? until_ms : key->header.expires_ms;
        last_ms = ms <= until_ms && ms > last_ms ? ms : last_ms;
    }
    return last_ms;
}

void workspace_note_time(struct workspace *workspace,
                         const struct workspace_shard *shard,
                         hlc_time version)
{
    const hlc_time time = shard->state.time;
    workspace->horizon = time > workspace->horizon ? time : workspace->horizon;
    /* Versions are ahead of a shard's time once that was set back. */
    if (hlc_to_ms(version < time ? version : time) > hlc_to_ms(workspace->time)) {
        workspace->time = 0;
    }
}

enum run_result workspace_choose_time(struct workspace *workspace, struct shard_meta *meta)
{
    const uint64_t held_ms = earliest_hold_ms(workspace);
    const uint64_t horizon_ms = hlc_to_ms(workspace->horizon);
    workspace->time = workspace->time != 0 ? workspace->time : workspace->horizon;
    workspace->lag_ms = 0;
    for (size_t i = 0; i < workspace->shard_count && held_ms == 0; i++) {
        const struct workspace_shard *shard = workspace->shards[i];
        const uint64_t deadline_ms = last_deadline_ms(shard, horizon_ms);
        const uint64_t own_ms = hlc_to_ms(shard->state.time);
        if (deadline_ms > hlc_to_ms(workspace->time)) {
            workspace->time = workspace->horizon;
        }
        if (deadline_ms > own_ms + workspace->lag_ms) {
            workspace->lag_ms = deadline_ms - own_ms;
        }
    }
    meta->shard_time = workspace->time;
    meta->layout.expiry_held_ms = held_ms;
    if (workspace->lag_ms == 0) {
        return RUN_COMPLETE;
    }
    Q_MARK(SHARD_LAGS_DEADLINE);
    const bool has_locks = workspace->shards[0]->state.stamp != 0;
    return has_locks && workspace->lag_ms <= LAG_MS_MAX ? RUN_NEEDS_TIME : RUN_IS_STALE;
}
