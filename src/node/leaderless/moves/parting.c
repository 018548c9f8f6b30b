#include "node/leaderless/moves/parting.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/message.h"
#include "core/leaderless/stream.h"
#include "node/context/context.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/private.h"

/* The other entries of V are reserved for the holders. */
#define DEPARTED_MAX (VECTOR_MAX - REPLICAS_MAX)

_Static_assert(2 * CLUSTER_REPLICAS_MAX <= REPLICAS_MAX, "a target and its leavers are holders");

/* Of those that have left, what the newest wrote last; 0 = there is none. */
static hlc_time newest_left(const struct copy *copy, const struct holders *holders)
{
    hlc_time newest = 0;
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        const struct dot entry = copy->core.applied.entries[i];
        if (!holders_has_origin(holders, entry.origin) && entry.origin != copy->ctx->self) {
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
 * this copy has never heard of, so the copy must fetch the state before they are purged. */
static bool misses_floor(const struct copy *copy, hlc_time floor)
{
    return floor > copy->core.applied.floor && floor > copy->copies->stable.time && !copy->is_new &&
           !copy->is_apart;
}

void parting_reported(struct copy *copy, node_id from, const struct leaderless_message *report)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    const struct holders holders = copy_holders(copy->copies, copy->group);
    struct parting *parting = &copy->parting;
    if (misses_floor(copy, report->applied.floor)) {
        copy_fall_apart(copy);
    }
    if (report->map_version < shard->changed) {
        return;
    }
    if (parting->about != shard->changed) {
        *parting = (struct parting){.about = shard->changed, .end = parting->end};
    }
    size_t at = 0;
    while (at < parting->count && parting->nodes[at] != from) {
        at++;
    }
    const bool same = agree(&copy->core.applied, &report->applied, &holders) &&
                      agree(&report->applied, &copy->core.applied, &holders);
    if (same && at == parting->count && at < REPLICAS_MAX) {
        parting->nodes[parting->count++] = from;
    } else if (!same && at < parting->count) {
        parting->nodes[at] = parting->nodes[--parting->count];
    }
}

/* All replicas have said so since the last one left. */
static bool all_agree(const struct copy *copy, const struct cluster_shard *shard)
{
    return (copy->parting.about == shard->changed &&
            copy->parting.count == copy->core.peer_count) ||
           copy->core.peer_count == 0;
}

/* Frees the entries that the floor has reached, except those of `holders` and the copy's own. */
static void free_places(struct copy *copy, const struct holders *holders)
{
    struct leaderless *core = &copy->core;
    for (size_t i = core->applied.count; i > 0; i--) {
        if (leaderless_is_spent(core, i - 1, holders)) {
            Q_MARK(LEADERLESS_ORIGIN_FORGOTTEN);
            heap_free(leaderless_drop_origin(core, i - 1));
        }
    }
}

bool parting_has_room(const struct cluster_shard *shard, const struct vector *applied)
{
    size_t departed = shard->abandoned.count;
    for (size_t i = 0; i < applied->count; i++) {
        const origin_id origin = applied->entries[i].origin;
        departed += !cluster_members_have(&shard->replicas, origin) &&
                    !cluster_members_have(&shard->abandoned, origin);
    }
    return departed <= DEPARTED_MAX;
}

void parting_raise_floor(struct copy *copy, hlc_time limit)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const struct vector to = {.floor = newest_left(copy, &holders)};
    if (to.floor > copy->core.applied.floor && to.floor <= limit &&
        copy->machine.meta.applied_index >= copy->parting.end) {
        copy_log_jump(copy, &to);
        copy->parting.end = copy->last;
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

void parting_recover(struct copy *copy, const struct vector *coming)
{
    if (!fits(&copy->core.applied, coming)) {
        const struct holders holders = copy_holders(copy->copies, copy->group);
        leaderless_jump(&copy->core, &(struct vector){.floor = coming->floor});
        free_places(copy, &holders);
    }
    if (!fits(&copy->core.applied, coming)) {
        /* The present holders may have joined after this part of the log. */
        free_places(copy, &(struct holders){0});
    }
}

bool parting_is_due(const struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    return !copy->is_new && newest_left(copy, &holders) != 0;
}

bool parting_is_unsettled(const struct copy *copy)
{
    return parting_is_due(copy) &&
           !all_agree(copy, cluster_map_shard(copy->ctx->view.map, copy->group));
}

void parting_turn(struct copy *copy)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    const struct holders holders = copy_holders(copy->copies, copy->group);
    free_places(copy, &holders);
    if (!copy->is_new && !copy->is_apart && !cluster_shard_is_moving(shard) &&
        all_agree(copy, shard)) {
        parting_raise_floor(copy, copy->copies->stable.time);
    }
}
