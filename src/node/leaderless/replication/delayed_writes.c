#include "node/leaderless/replication/delayed_writes.h"

#include "base/min_max.h"
#include "node/leaderless/private.h"
#include "node/links/peers.h"

/* Adds the write to its origin's stream. All earlier writes of that origin are there already. */
static void show_write(struct leaderless_replica *replica, struct dot dot, struct payload *payload)
{
    struct leaderless *core = &replica->core;
    if (vector_covers(&core->applied, dot) ||
        (vector_place(&core->applied, dot.origin) == core->applied.count &&
         leaderless_add_origin(core, dot.origin, 0) == NULL)) {
        return;
    }
    const struct origin_range range = {.origin = dot.origin, .until = dot.hlc, .count = 1};
    const struct origin_operation operation = {dot.hlc, payload_bytes(payload)};
    size_t known = 0;
    leaderless_make_stream_room(replica, dot.origin, 1);
    /* The timestamp was compared with the clock when it arrived. */
    if (leaderless_take(core, &replica->shards->clock.stamps, hlc_to_ms(dot.hlc), &range,
                        &operation, &known) == LEADERLESS_TAKEN) {
        leaderless_note_write(replica->shards, dot.hlc);
        leaderless_log_append(replica, LEADERLESS_ENTRY_WRITE, payload_ref(payload), NULL);
    }
}

void delayed_writes_hide_until(struct peer *peer, uint64_t at_ms)
{
    peer->leaderless->resumes_at_ms = at_ms;
}

bool delayed_writes_take(struct leaderless_replica *replica,
                         node_id from,
                         const struct origin_range *range,
                         const struct origin_operation *operations)
{
    struct leaderless_shards *shards = replica->shards;
    const struct peer *peer = links_peer(shards->links, from);
    if (peer == NULL || shards->ctx->now_ms >= peer->leaderless->resumes_at_ms) {
        return false;
    }
    const size_t place = vector_place(&replica->core.applied, range->origin);
    const hlc_time has = max_u64(replica->core.origins[place].accepted,
                                 vector_time(&replica->delayed.logged, range->origin));
    if (range->prev > has || !node_has_version(shards->ctx, CLUSTER_VERSION_8) ||
        hlc_is_ahead(range->until, leaderless_clock_now_ms(shards), ORIGIN_CLOCK_DRIFT_MS) ||
        !vector_raise(&replica->delayed.logged, (struct dot){range->until, range->origin})) {
        return true; /* The peer will send the range again. */
    }
    const struct leaderless_return due = {.request = peer->leaderless->resumes_at_ms};
    for (size_t i = 0; i < range->count; i++) {
        if (operations[i].hlc > has) {
            leaderless_note_write(shards, operations[i].hlc);
            leaderless_log_append(replica, LEADERLESS_ENTRY_DELAYED,
                                  payload_copy_of(operations[i].payload), &due);
        }
    }
    return true;
}

void delayed_writes_show(struct leaderless_replica *replica, uint64_t until_ms)
{
    struct delayed_writes *delayed = &replica->delayed;
    for (; delayed->first != 0 && delayed->first <= replica->last; delayed->first++) {
        const struct leaderless_entry entry = *leaderless_entry_at(replica, delayed->first);
        if (entry.kind != LEADERLESS_ENTRY_DELAYED) {
            continue;
        }
        if (entry.answer_to.request > until_ms) {
            return;
        }
        show_write(replica, entry.dot, entry.payload);
    }
    delayed->first = 0;
    if (until_ms == UINT64_MAX) {
        delayed->logged.count = 0; /* Origins may have left. */
    }
}
