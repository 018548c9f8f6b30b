/* Tracks whether all replicas agree on the writes of origins that have left a leaderless shard, so
 * that their entries in the version vector V can be freed (departed.h). Holders are the shard's
 * current replicas. */
#include "core/leaderless/lifecycle/departed.h"

_Static_assert(2 * CLUSTER_REPLICAS_MAX <= REPLICAS_MAX, "a target and its leavers are holders");

/* Whether `b` matches each departed origin of `a`, or has freed its entry. */
static bool departed_origins_match(const struct vector *a,
                                   const struct vector *b,
                                   const struct holders *holders)
{
    for (size_t i = 0; i < a->count; i++) {
        const struct dot entry = a->entries[i];
        if (!holders_has_origin(holders, entry.origin) && entry.hlc > b->floor &&
            vector_time(b, entry.origin) != entry.hlc) {
            return false;
        }
    }
    return true;
}

void departed_reported(struct departed *departed,
                       const struct life_view *view,
                       node_id from,
                       const struct leaderless_message *report)
{
    if (report->map_version < view->shard->changed) {
        return;
    }
    if (departed->version != view->shard->changed) {
        *departed = (struct departed){.version = view->shard->changed};
    }
    size_t at = 0;
    while (at < departed->count && departed->nodes[at] != from) {
        at++;
    }
    const bool agrees =
        departed_origins_match(&view->core->applied, &report->applied, &view->holders) &&
        departed_origins_match(&report->applied, &view->core->applied, &view->holders);
    if (agrees && at == departed->count && at < REPLICAS_MAX) {
        departed->nodes[departed->count++] = from;
    } else if (!agrees && at < departed->count) {
        departed->nodes[at] = departed->nodes[--departed->count];
    }
}

bool departed_all_agree(const struct departed *departed, const struct life_view *view)
{
    return view->core->peer_count == 0 ||
           (departed->version == view->shard->changed && departed->count == view->core->peer_count);
}

hlc_time departed_newest(const struct leaderless *core, const struct holders *holders)
{
    hlc_time newest = 0;
    for (size_t i = 0; i < core->applied.count; i++) {
        const struct dot entry = core->applied.entries[i];
        if (!holders_has_origin(holders, entry.origin) && entry.origin != core->self) {
            newest = entry.hlc > newest ? entry.hlc : newest;
        }
    }
    return newest;
}

size_t departed_count(const struct cluster_shard *shard, const struct vector *applied)
{
    size_t count = shard->abandoned.count;
    for (size_t i = 0; i < applied->count; i++) {
        const origin_id origin = applied->entries[i].origin;
        count += !cluster_members_have(&shard->replicas, origin) &&
                 !cluster_members_have(&shard->abandoned, origin);
    }
    return count;
}
