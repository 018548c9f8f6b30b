/* A member's side of a handover (handover.h): answers offers, and ends the map's waits. */
#include "base/check.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "node/context/context.h"
#include "node/control/map/handover.h"
#include "node/control/map/private.h"
#include "node/control/map/removal.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/adoption.h"
#include "node/links/nonmembers.h"

#define CHECK_EVERY_MS 500
/* A wait's progress is recorded in the map in this many steps. Restarts lose at most one each. */
#define WAIT_STEPS 24

static void name_replica(struct node_context *ctx, group_id group, struct handover_answer *answer)
{
    const struct cluster_members *replicas = &cluster_map_shard(ctx->view.map, group)->replicas;
    const node_id id = replicas->nodes[prng_below(&ctx->prng, replicas->count)];
    answer->next = cluster_map_node(ctx->view.map, id)->peer;
}

/* The sender may know only nodes that have been removed since. The members that this one knew may
 * be gone too, so it sometimes names none, and the sender then tries its next address. */
static void name_later_member(struct control *control, struct handover_answer *answer)
{
    const struct removal *removal = control->removal;
    const size_t at = prng_below(&control->ctx->prng, removal->member_count + 1U);
    if (at < removal->member_count) {
        answer->next = removal->members[at];
    }
}

static void take_batch(struct control *control,
                       const struct handover_batch *batch,
                       struct buf *taken,
                       struct handover_answer *answer)
{
    struct node_context *ctx = control->ctx;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(ctx->view.map, batch->keyspace);
    const bool was_dropped = keyspace == NULL || keyspace->created != batch->created ||
                             keyspace->engine != CLUSTER_ENGINE_LEADERLESS;
    uint64_t left = 0;
    for (struct reader r = reader_of(batch->records); reader_left(&r) > 0;) {
        struct leaderless_record record;
        const int err = leaderless_record_decode(read_sized(&r), &record);
        Q_CHECK(err == Q_OK);
        if (was_dropped) {
            buf_append_uint(taken, 1, 1);
            continue;
        }
        const group_id group = view_group_of_key(&ctx->view, keyspace->id, record.key);
        struct leaderless_replica *replica = groups_leaderless(control->groups, group);
        const hlc_time time = replica != NULL ? adoption_take(replica, &record) : 0;
        buf_append_uint(taken, time != 0, 1);
        answer->goal.time = max_u64(answer->goal.time, time);
        /* Each record that is left is equally likely to decide, so that no shard blocks others. */
        if (time == 0 && prng_below(&ctx->prng, ++left) == 0) {
            name_replica(ctx, group, answer);
        }
    }
    answer->goal.layout = answer->goal.time != 0 ? adoption_layout(control->leaderless) : 0;
    answer->taken = buf_bytes(taken);
}

static enum handover_verdict judge_end(struct control *control, const struct handover_offer *offer)
{
    const struct cluster_map *map = control->ctx->view.map;
    bool has_leaderless = false;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        has_leaderless = has_leaderless || map->keyspaces[i].engine == CLUSTER_ENGINE_LEADERLESS;
    }
    const uint64_t layout = adoption_layout(control->leaderless);
    if (offer->goal.layout != 0 && has_leaderless) {
        if (layout != offer->goal.layout) {
            return layout != 0 && map->version >= offer->goal.layout ? HANDOVER_REPEAT
                                                                     : HANDOVER_GO_ON;
        }
        if (!adoption_is_stable(control->leaderless, offer->goal.time)) {
            return HANDOVER_GO_ON;
        }
    }
    struct awaited_state *state = &control->metadata->awaited;
    const struct cluster_awaited *awaited = cluster_map_awaited(map, offer->source.nonce);
    if (awaited == NULL || !offer->is_last ||
        !(offer->source.is_whole || awaited->changed <= offer->source.map_version)) {
        return HANDOVER_COMPLETE;
    }
    const struct cluster_awaited *other = cluster_map_awaited(map, state->done.nonce);
    if (other != NULL && other != awaited && other->changed == state->done.changed) {
        return HANDOVER_GO_ON; /* One wait ends at a time. */
    }
    state->done = *awaited;
    state->due_ms = state->due_ms != UINT64_MAX ? control->ctx->now_ms : UINT64_MAX;
    return HANDOVER_COMPLETE;
}

void handover_answer_offer(struct control *control,
                           const struct handover_offer *offer,
                           struct buf *taken,
                           struct handover_answer *out_answer)
{
    const struct node_context *ctx = control->ctx;
    const struct cluster_map *map = ctx->view.map;
    *out_answer = (struct handover_answer){.number = offer->number, .verdict = HANDOVER_GO_ON};
    if (control->removal != NULL && control->removal->nonce != offer->source.nonce) {
        name_later_member(control, out_answer);
    }
    if (!ctx->booted || ctx->is_leaving || ctx->has_split_brain ||
        !node_has_version(ctx, CLUSTER_VERSION_8)) {
        return;
    }
    const bool is_awaited = cluster_map_awaited(map, offer->source.nonce) != NULL;
    const bool is_current = map->version >= offer->source.map_version &&
                            (is_awaited || map->cluster_id == offer->source.cluster_id);
    struct handover_batch batch;
    if (!is_current && !offer->is_forced) {
        return;
    }
    if (!handover_batch_read(offer->batch, &batch)) {
        out_answer->verdict = judge_end(control, offer);
    } else if (is_awaited || offer->is_forced) {
        take_batch(control, &batch, taken, out_answer);
    } else {
        out_answer->verdict = HANDOVER_REFUSED;
    }
}

void handover_receive_offer(struct control *control, struct reader *r)
{
    struct handover_offer offer;
    if (!handover_offer_read(r, &offer)) {
        return;
    }
    struct handover_answer answer;
    struct buf taken = {0};
    struct buf body = {0};
    handover_answer_offer(control, &offer, &taken, &answer);
    handover_answer_write(&body, &answer);
    nonmembers_send(control->links, &offer.sender, PEER_HANDOVER_ANSWER, buf_bytes(&body));
    buf_deinit(&body);
    buf_deinit(&taken);
}

/* Returns how long the wait at `place` has lasted. It uses the monotonic clock, because a wrong
 * wall clock must not end a wait. */
static uint64_t measure_wait(struct control *control, size_t place)
{
    const struct cluster_awaited *awaited = &control->ctx->view.map->awaited[place];
    struct awaited_timer *timer = &control->metadata->awaited.timers[place];
    if (timer->seen.nonce != awaited->nonce || timer->seen.changed != awaited->changed) {
        *timer = (struct awaited_timer){*awaited, control->ctx->now_ms};
    }
    return timer->seen.waited_ms + control->ctx->now_ms - timer->seen_at_ms;
}

/* A node that runs at the awaited address and has nothing to send shows that nothing will come. */
static bool is_over(struct control *control, const struct cluster_awaited *awaited)
{
    const struct node_context *ctx = control->ctx;
    const struct cluster_awaited *done = &control->metadata->awaited.done;
    return (done->nonce == awaited->nonce && done->changed == awaited->changed) ||
           (awaited->address_hash == hash_bytes(bytes_of_text(ctx->options.self)) &&
            !handover_is_pending(control));
}

static void on_answered(struct map_change *change)
{
    struct control *control = change->owner;
    control->metadata->awaited.due_ms = control->ctx->now_ms + CHECK_EVERY_MS;
}

void awaited_tick(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    struct awaited_state *state = &control->metadata->awaited;
    if (control->ctx->now_ms < awaited_deadline(control)) {
        return;
    }
    state->due_ms = control->ctx->now_ms + CHECK_EVERY_MS;
    const uint64_t wait_ms = control->ctx->options.removed_wait_ms;
    const uint64_t step_ms = max_u64(wait_ms / WAIT_STEPS, CHECK_EVERY_MS);
    for (size_t i = 0; i < map->awaited_count; i++) {
        const struct cluster_awaited *awaited = &map->awaited[i];
        const uint64_t waited_ms = measure_wait(control, i);
        const bool ends = is_over(control, awaited) || waited_ms >= wait_ms;
        if (ends || waited_ms >= awaited->waited_ms + step_ms) {
            const struct cluster_command command = {.kind = CLUSTER_COMMAND_AWAIT,
                                                    .made_for = awaited->changed,
                                                    .node.nonce = awaited->nonce,
                                                    .time = ends ? 0 : waited_ms};
            state->due_ms = UINT64_MAX;
            state->change = (struct map_change){.done = on_answered, .owner = control};
            router_change_map(control->router, &state->change, &command, 0);
            return;
        }
    }
}

uint64_t awaited_deadline(const struct control *control)
{
    const struct node_context *ctx = control->ctx;
    return ctx->view.map->awaited_count > 0
               ? max_u64(control->metadata->awaited.due_ms, ctx->now_ms)
               : UINT64_MAX;
}
