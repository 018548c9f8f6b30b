/* Forgets origins that have left: see copies.h. */
#include "node/leaderless/moves/parting.h"

#include "base/mark.h"
#include "base/os/heap.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/message.h"
#include "core/leaderless/stream.h"
#include "node/context/context.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/private.h"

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

void parting_reported(struct copy *copy, node_id from, const struct leaderless_message *report)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    const struct holders holders = copy_holders(copy->copies, copy->group);
    struct parting *parting = &copy->parting;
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

static void free_places(struct copy *copy, const struct holders *holders)
{
    for (size_t i = copy->core.applied.count; i > 0; i--) {
        if (leaderless_is_spent(&copy->core, i - 1, holders)) {
            Q_MARK(LEADERLESS_ORIGIN_FORGOTTEN);
            heap_free(leaderless_drop_origin(&copy->core, i - 1));
        }
    }
}

void parting_recover(struct copy *copy)
{
    struct leaderless *core = &copy->core;
    if (core->applied.count < VECTOR_MAX) {
        return;
    }
    const struct holders holders = copy_holders(copy->copies, copy->group);
    for (size_t i = 0; i < core->applied.count; i++) {
        if (core->applied.entries[i].hlc <= core->applied.floor) {
            origin_stream_trim(&core->origins[i].stream, core->applied.floor);
        }
    }
    free_places(copy, &holders);
}

bool parting_is_due(const struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    return !copy->is_new && newest_left(copy, &holders) != 0;
}

void parting_turn(struct copy *copy)
{
    const struct cluster_shard *shard = cluster_map_shard(copy->ctx->view.map, copy->group);
    const struct holders holders = copy_holders(copy->copies, copy->group);
    const hlc_time newest = newest_left(copy, &holders);
    struct parting *parting = &copy->parting;
    if (newest == 0 || copy->is_new || copy->is_apart || cluster_shard_is_moving(shard) ||
        copy->machine.meta.applied_index < parting->end) {
        return;
    }
    parting->end = 0;
    if (newest <= copy->core.applied.floor) {
        free_places(copy, &holders);
    } else if (newest <= copy->copies->stable.time && all_agree(copy, shard)) {
        const struct vector all = {.floor = newest};
        copy_log_jump(copy, &all);
        parting->end = copy->last;
    }
}
