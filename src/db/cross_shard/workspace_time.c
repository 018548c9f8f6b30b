/* Chooses the single time at which a cross-shard transaction runs (docs/decisions/0110).
 *
 * A shard may have purged any key whose expiry time (deadline) is before the time at which the
 * shard sent its rows. So the transaction must treat every deadline up to the latest of those
 * times, its *horizon*, as passed. It waits for shards that have not reached such a deadline,
 * because there the key would reappear.
 *
 * Scripts may derive key names from the time, so later runs keep the first run's time while the
 * horizon advances, unless a loaded key would reveal the difference.
 */
#include "base/mark.h"
#include "core/hlc/hlc.h"
#include "db/cross_shard/workspace_private.h"

/* Twice the largest difference between the clocks of two nodes. A larger lag means that the shard
 * that is ahead has a stopped clock, or is about to have it set back; no locks are held while
 * waiting for that. */
#define LAG_MS_MAX 500

static uint64_t earliest_hold_ms(const struct workspace *workspace)
{
    uint64_t held_ms = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        const struct workspace_shard *shard = workspace->shards[i];
        held_ms = min_nonzero(held_ms, shard->is_foreign ? 0 : shard->state.expiry_held_ms);
    }
    return held_ms;
}

/* Returns an upper bound on the latest deadline, up to `until_ms`, among the shard's rows. For hash
 * fields and for listed keys only the earliest deadline is known, so `until_ms` is assumed. */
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
    /* Versions can be ahead of a shard's time after that time was set back. */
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
