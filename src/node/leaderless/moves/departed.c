#include "node/leaderless/moves/departed.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/message.h"
#include "core/leaderless/stream.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/shards.h"

/* The other entries of V are reserved for the holders. */
#define DEPARTED_MAX (VECTOR_MAX - REPLICAS_MAX)

_Static_assert(2 * CLUSTER_REPLICAS_MAX <= REPLICAS_MAX, "a target and its leavers are holders");

/* Of those that have left, what the newest wrote last; 0 = there is none. */
static hlc_time newest_left(const struct leaderless_replica *replica, const struct holders *holders)
{
    hlc_time newest = 0;
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        const struct dot entry = replica->core.applied.entries[i];
        if (!holders_has_origin(holders, entry.origin) && entry.origin != replica->ctx->self) {
            newest = entry.hlc > newest ? entry.hlc : newest;
        }
    }
    return newest;
}

/* Both have the same of everybody who has left. */
static bool agree(const struct vector *a, const struct vector *b, const struct holders *holders)
{
    bool same = true;
    for (size_t i = 0; i < a->count; i++) {
        const origin_id origin = a->entries[i].origin;
        same =
            same && (holders_has_origin(holders, origin) ||
                     vector_time(b, origin) == a->entries[i].hlc || a->entries[i].hlc <= b->floor);
    }
    return same;
}

/* A move has raised a peer's floor above the stable time. It may cover deletions of origins that
 * this replica has never heard of, so the replica must fetch the state before they are purged. */
static bool misses_floor(const struct leaderless_replica *replica, hlc_time floor)
{
    return floor > replica->core.applied.floor && floor > replica->shards->stable.time &&
           !replica->is_new && !replica->needs_resync;
}

void departed_reported(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *report)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    struct departed *departed = &replica->departed;
    if (misses_floor(replica, report->applied.floor)) {
        leaderless_begin_resync(replica);
    }
    if (report->map_version < shard->changed) {
        return;
    }
    if (departed->about != shard->changed) {
        *departed = (struct departed){.about = shard->changed, .end = departed->end};
    }
    size_t at = 0;
    while (at < departed->count && departed->nodes[at] != from) {
        at++;
    }
    const bool same = agree(&replica->core.applied, &report->applied, &holders) &&
                      agree(&report->applied, &replica->core.applied, &holders);
    if (same && at == departed->count && at < REPLICAS_MAX) {
        departed->nodes[departed->count++] = from;
    } else if (!same && at < departed->count) {
        departed->nodes[at] = departed->nodes[--departed->count];
    }
}

/* All replicas have said so since the last one left. */
static bool all_agree(const struct leaderless_replica *replica, const struct cluster_shard *shard)
{
    return (replica->departed.about == shard->changed &&
            replica->departed.count == replica->core.peer_count) ||
           replica->core.peer_count == 0;
}

/* Frees the entries that the floor has reached, except those of `holders` and the replica's own. */
static void free_places(struct leaderless_replica *replica, const struct holders *holders)
{
    struct leaderless *core = &replica->core;
    for (size_t i = core->applied.count; i > 0; i--) {
        if (leaderless_is_spent(core, i - 1, holders)) {
            Q_MARK(LEADERLESS_ORIGIN_FORGOTTEN);
            heap_free(leaderless_drop_origin(core, i - 1));
        }
    }
}

bool departed_has_room(const struct cluster_shard *shard, const struct vector *applied)
{
    size_t departed = shard->abandoned.count;
    for (size_t i = 0; i < applied->count; i++) {
        const origin_id origin = applied->entries[i].origin;
        departed += !cluster_members_have(&shard->replicas, origin) &&
                    !cluster_members_have(&shard->abandoned, origin);
    }
    return departed <= DEPARTED_MAX;
}

void departed_raise_floor(struct leaderless_replica *replica, hlc_time limit)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    const struct vector to = {.floor = newest_left(replica, &holders)};
    if (to.floor > replica->core.applied.floor && to.floor <= limit &&
        replica->machine.meta.applied_index >= replica->departed.end) {
        leaderless_log_jump(replica, &to);
        replica->departed.end = replica->last;
    }
}

static bool fits(const struct vector *applied, const struct vector *coming)
{
    size_t count = applied->count;
    for (size_t i = 0; i < coming->count; i++) {
        count += vector_place(applied, coming->entries[i].origin) == applied->count;
    }
    return count <= VECTOR_MAX;
}

void departed_recover(struct leaderless_replica *replica, const struct vector *coming)
{
    if (!fits(&replica->core.applied, coming)) {
        const struct holders holders = leaderless_holders(replica->shards, replica->group);
        leaderless_jump(&replica->core, &(struct vector){.floor = coming->floor});
        free_places(replica, &holders);
    }
    if (!fits(&replica->core.applied, coming)) {
        /* The present holders may have joined after this part of the log. */
        free_places(replica, &(struct holders){0});
    }
}

bool departed_is_due(const struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    return !replica->is_new && newest_left(replica, &holders) != 0;
}

bool departed_is_unsettled(const struct leaderless_replica *replica)
{
    return departed_is_due(replica) &&
           !all_agree(replica, cluster_map_shard(replica->ctx->view.map, replica->group));
}

void departed_turn(struct leaderless_replica *replica)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    free_places(replica, &holders);
    if (!replica->is_new && !replica->needs_resync && !cluster_shard_is_moving(shard) &&
        all_agree(replica, shard)) {
        departed_raise_floor(replica, replica->shards->stable.time);
    }
}
