#include "node/raft/eviction/evictor.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "db/machine/eviction.h"
#include "node/context/context.h"
#include "node/raft/eviction/usage.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/private.h"

/* Eviction goes on to 1/MARGIN_PART below the quota, but at most MARGIN_MAX bytes. Otherwise each
 * write to a full keyspace would need an entry, and a commit, of its own. */
#define MARGIN_PART 64
#define MARGIN_MAX  ((uint64_t)1024 * 1024)
/* One entry takes at most 1/BATCH_PART of a shard's bytes. Other nodes do not know of victims in
 * flight, and would evict too much if there were many. */
#define BATCH_PART      32
#define BATCH_KEYS_MAX  256
#define BATCH_BYTES_MAX ((size_t)64 * 1024)
/* Ranks within 1/RANK_PART of the highest count as equal to it. */
#define RANK_PART 4
/* A shard with expired keys to remove outranks all others. */
#define RANK_EXPIRED UINT64_MAX
/* Near the quota, ranks are reported until the keyspace has not changed for this long. */
#define IDLE_MS 2000
/* A node that has not reported for this long, or a shard that has not applied an entry, is passed
 * over. */
#define PATIENCE_MS 500
/* A shard that has offered no victim for STUCK_MS, as when its keys are locked, has the lowest rank
 * for PATIENCE_MS. */
#define STUCK_MS 100
/* The pause after an attempt to remove expired keys has removed none: they may be locked. */
#define PURGE_PAUSE_MS 100

/* The choice of the shard that takes the next step. */
struct draw {
    struct shard_usage *shard; /* NULL = no shard can take a step. */
    uint64_t rank;
    uint64_t rival_rank; /* The highest of all other shards, on any node. */
};

static uint64_t lowest_near(uint64_t highest)
{
    return highest - highest / RANK_PART;
}

static bool is_near(uint64_t rank, uint64_t highest)
{
    return rank > 0 && rank >= lowest_near(highest);
}

static uint64_t rank_of_peer(const struct peer_usage *peer, uint64_t now_ms)
{
    return now_ms < peer->heard_at_ms + PATIENCE_MS ? peer->usage.rank : 0;
}

/* ---- the shards of this node ---- */

/* Returns the size that a shard needs to evict. While one shard alone is above the ceiling, writes
 * wait whatever the others evict, so they keep their keys even if that shard stalls. */
static uint64_t size_to_evict(const struct keyspace_usage *keyspace)
{
    const bool do_writes_wait = keyspace->live_bytes > keyspace->ceiling && keyspace->reshard == 0;
    for (size_t i = 0; do_writes_wait && i < keyspace->shard_count; i++) {
        const struct shard_size *size = &keyspace->shards[i]->size;
        if (size->bytes > keyspace->ceiling && size->has_victims && !size->is_exhausted) {
            return keyspace->ceiling;
        }
    }
    return 0;
}

static bool may_evict(const struct shard_usage *shard, uint64_t size_min, uint64_t now_ms)
{
    const struct shard_lead *lead = &shard->lead;
    const struct replica *replica = lead->replica;
    return shard->size.has_victims && shard->size.bytes >= size_min &&
           replica->raft.role == RAFT_LEADER &&
           machine_eviction_policy(&replica->machine) == shard->keyspace->policy &&
           replica->raft.transfer_target == NODE_NONE && !replica->is_log_held &&
           replica->machine.meter.long_entry == NULL && replica_is_usable(replica) &&
           (lead->step_count == 0 || now_ms < lead->steps[0].proposed_ms + PATIENCE_MS);
}

static bool has_expired_keys(const struct shard_lead *lead, uint64_t now_ms)
{
    return now_ms >= lead->purges_from_ms && shard_time_has_expired_keys(&lead->replica->machine);
}

/* The shard must be one that may evict. */
static uint64_t rank_of(const struct shard_lead *lead, uint64_t now_ms)
{
    if (has_expired_keys(lead, now_ms)) {
        return RANK_EXPIRED;
    }
    const bool is_stuck = lead->failed_at_ms >= lead->failing_from_ms + STUCK_MS &&
                          now_ms < lead->failed_at_ms + PATIENCE_MS;
    return min_u64(victims_rank(lead->replica), is_stuck ? 1 : UINT64_MAX);
}

static void note_failure(struct shard_lead *lead)
{
    const uint64_t now_ms = lead->replica->ctx->now_ms;
    lead->failing_from_ms = now_ms > lead->failed_at_ms + STUCK_MS ? now_ms : lead->failing_from_ms;
    lead->failed_at_ms = now_ms;
}

static bool takes_step(const struct shard_usage *shard, uint64_t now_ms)
{
    const struct shard_lead *lead = &shard->lead;
    /* Only the applied state shows whether more expired keys are left. */
    const size_t steps_max = has_expired_keys(lead, now_ms) ? 1 : STEPS_IN_FLIGHT_MAX;
    return lead->step_count < steps_max && now_ms >= lead->failed_at_ms + VICTIMS_RETRY_MS;
}

/* Draws the coldest shard that can take a step. Those of equal rank, as under a random policy, have
 * a chance in proportion to their bytes. */
static struct draw draw_shard(struct node_context *ctx, const struct keyspace_usage *keyspace)
{
    struct draw draw = {0};
    uint64_t sum = 0;
    const uint64_t size_min = size_to_evict(keyspace);
    for (size_t i = 0; i < keyspace->led_count; i++) {
        struct shard_usage *shard = keyspace->shards[i];
        if (!may_evict(shard, size_min, ctx->now_ms)) {
            continue;
        }
        const uint64_t rank = rank_of(&shard->lead, ctx->now_ms);
        bool is_drawn = rank >= draw.rank && takes_step(shard, ctx->now_ms);
        if (is_drawn) {
            sum = (rank == draw.rank ? sum : 0) + shard->size.bytes + 1;
            is_drawn = prng_below(&ctx->prng, sum) <= shard->size.bytes;
        }
        draw = is_drawn ? (struct draw){shard, rank, max_u64(draw.rival_rank, draw.rank)}
                        : (struct draw){draw.shard, draw.rank, max_u64(draw.rival_rank, rank)};
    }
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        draw.rival_rank = max_u64(draw.rival_rank, rank_of_peer(&keyspace->peers[i], ctx->now_ms));
    }
    return draw;
}

static bool is_under_pressure(const struct keyspace_usage *keyspace, uint64_t now_ms)
{
    if (usage_is_over_quota(keyspace)) {
        return keyspace->with_victims > 0;
    }
    return keyspace->live_bytes > keyspace->quota / 4 * 3 &&
           now_ms < keyspace->changed_at_ms + IDLE_MS;
}

/* Victims count until their entry is applied. Other nodes still see their bytes as an excess, and
 * would otherwise evict for it again. */
uint64_t evictor_rank(const struct groups *groups, const struct keyspace_usage *keyspace)
{
    const uint64_t now_ms = groups->ctx->now_ms;
    const uint64_t size_min = size_to_evict(keyspace);
    uint64_t highest = 0;
    for (size_t i = 0; i < keyspace->led_count && is_under_pressure(keyspace, now_ms); i++) {
        const struct shard_usage *shard = keyspace->shards[i];
        if (may_evict(shard, size_min, now_ms)) {
            const uint64_t leaving = shard->lead.step_count > 0 ? shard->lead.steps[0].rank : 0;
            highest = max_u64(highest, max_u64(leaving, rank_of(&shard->lead, now_ms)));
        }
    }
    return highest;
}

/* ---- this node's part ---- */

/* Orders the nodes by rank, then by size, then by id. */
static bool is_colder(const struct peer_usage *peer, const struct node_usage *own, node_id self)
{
    if (peer->usage.rank != own->rank) {
        return peer->usage.rank > own->rank;
    }
    return peer->usage.led_bytes != own->led_bytes ? peer->usage.led_bytes > own->led_bytes
                                                   : peer->id < self;
}

/* Returns the bytes that this node should evict besides those in flight. All nodes compare the
 * ranks that they have reported, so that they agree which of them evict. */
static uint64_t bytes_to_evict(const struct node_context *ctx,
                               const struct keyspace_usage *keyspace)
{
    if (keyspace->live_bytes <= keyspace->quota + keyspace->evicting) {
        return 0;
    }
    const struct node_usage *own = &keyspace->reported;
    uint64_t highest = own->rank;
    bool is_coldest = true;
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        const uint64_t rank = rank_of_peer(&keyspace->peers[i], ctx->now_ms);
        highest = max_u64(highest, rank);
        is_coldest &= rank == 0 || !is_colder(&keyspace->peers[i], own, ctx->self);
    }
    if (!is_coldest && !is_near(own->rank, highest)) {
        Q_MARK(EVICTION_LEFT_TO_OTHERS);
        return 0;
    }
    uint64_t sum = keyspace->led_bytes + 1;
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        const struct peer_usage *peer = &keyspace->peers[i];
        sum += is_near(rank_of_peer(peer, ctx->now_ms), highest) ? peer->usage.led_bytes : 0;
    }
    const uint64_t margin = min_u64(keyspace->quota / MARGIN_PART, MARGIN_MAX);
    /* The last victim exceeds what is wanted, so a large one is margin enough. */
    const uint64_t excess =
        keyspace->live_bytes - keyspace->quota + minus_u64(margin, keyspace->victim_size);
    const uint64_t thousandths = (keyspace->led_bytes + 1) * 1000 / sum;
    const uint64_t part = excess / 1000 * thousandths + excess % 1000 * thousandths / 1000;
    const uint64_t left = minus_u64(part, keyspace->evicting);
    if (is_coldest && keyspace->evicting == 0) {
        return max_u64(left, 1);
    }
    /* If every node rounded its part up to a key, large keys would go several at a time. */
    return left >= keyspace->victim_size ? left : 0;
}

/* ---- steps ---- */

static bool propose_step(struct shard_usage *shard,
                         const struct request *entry,
                         struct eviction_step step)
{
    struct shard_lead *lead = &shard->lead;
    struct replica *replica = lead->replica;
    if (!shard_clock_propose(replica, entry)) {
        note_failure(lead);
        return false;
    }
    replica_touch(replica);
    lead->failing_from_ms = replica->ctx->now_ms;
    step.index = replica->raft.log.last_index;
    step.proposed_ms = replica->ctx->now_ms;
    lead->steps[lead->step_count++] = step;
    shard->keyspace->evicting += step.bytes;
    return true;
}

static void purge_expired(struct shard_usage *shard)
{
    Q_MARK(EVICTION_PURGES_FIRST);
    shard->lead.expiring_before = shard->lead.replica->machine.meta.expiring_count;
    /* If it fails, a later turn retries. */
    (void)propose_step(shard, &(struct request){.op = OP_TICK}, (struct eviction_step){0});
}

/* A hash that expires with its last field counts among the keys with a TTL, but is no victim. */
static void note_exhausted(struct shard_usage *shard, bool is_exhausted, uint64_t now_ms)
{
    struct shard_size size = shard->size;
    size.is_exhausted = is_exhausted;
    if (usage_set_size(shard, &size, now_ms)) {
        shard->is_unreported = true;
        shard->keyspace->has_unreported = true;
    }
}

/* Returns the bytes of the victims that it has proposed. */
static uint64_t evict_batch(struct draw draw, uint64_t wanted)
{
    struct shard_usage *shard = draw.shard;
    struct buf list = {0};
    struct pick pick = {.live_bytes_wanted = min_u64(wanted, shard->size.bytes / BATCH_PART + 1),
                        .rank_min = lowest_near(draw.rival_rank),
                        .count_max = BATCH_KEYS_MAX,
                        .list_size_max = BATCH_BYTES_MAX,
                        .list = &list};
    const enum pick_status status = victims_choose(shard->lead.replica, &pick);
    const struct bytes argument = buf_bytes(&list);
    const bool is_proposed =
        pick.count > 0 &&
        propose_step(
            shard, &(struct request){.op = OP_EVICT, .args = &argument, .arg_count = 1},
            (struct eviction_step){.bytes = max_u64(pick.live_bytes, 1), .rank = pick.rank});
    buf_deinit(&list);
    if (pick.count == 0 && status != PICK_ENOUGH) {
        note_failure(&shard->lead);
    }
    if (pick.count > 0 || status == PICK_NONE) {
        note_exhausted(shard, pick.count == 0, shard->lead.replica->ctx->now_ms);
    }
    if (!is_proposed) {
        return 0;
    }
    shard->keyspace->victim_size = pick.live_bytes / pick.count;
    return pick.live_bytes;
}

static bool spend_step(const struct node_context *ctx, struct evictor_budget *budget)
{
    if (budget->steps == 0 || ctx->failure != Q_OK ||
        ctx->env->monotonic_ms(ctx->env->context) > budget->until_ms) {
        return false;
    }
    budget->steps--;
    return true;
}

uint64_t evictor_turn(struct groups *groups,
                      struct keyspace_usage *keyspace,
                      struct evictor_budget *budget)
{
    struct node_context *ctx = groups->ctx;
    if (keyspace->led_count == 0 || !is_under_pressure(keyspace, ctx->now_ms)) {
        return UINT64_MAX;
    }
    for (uint64_t wanted = bytes_to_evict(ctx, keyspace); wanted > 0;) {
        if (!spend_step(ctx, budget)) {
            return ctx->now_ms;
        }
        const struct draw draw = draw_shard(ctx, keyspace);
        if (draw.shard == NULL || draw.rank < lowest_near(draw.rival_rank)) {
            return ctx->now_ms + VICTIMS_RETRY_MS;
        }
        if (has_expired_keys(&draw.shard->lead, ctx->now_ms)) {
            purge_expired(draw.shard);
        } else {
            wanted = minus_u64(wanted, evict_batch(draw, wanted));
        }
    }
    return UINT64_MAX;
}

uint64_t evictor_end_steps(struct shard_usage *shard)
{
    struct shard_lead *lead = &shard->lead;
    const struct replica *replica = lead->replica;
    uint64_t bytes = 0;
    while (lead->step_count > 0 && lead->steps[0].index <= replica->raft.applied_index) {
        const bool is_purge = lead->steps[0].bytes == 0;
        if (is_purge && replica->machine.meta.expiring_count >= lead->expiring_before) {
            lead->purges_from_ms = replica->ctx->now_ms + PURGE_PAUSE_MS;
        }
        bytes += lead->steps[0].bytes;
        lead->step_count--;
        memmove(lead->steps, lead->steps + 1, lead->step_count * sizeof *lead->steps);
        shard->keyspace->work_at_ms = replica->ctx->now_ms;
    }
    shard->keyspace->evicting -= bytes;
    return bytes;
}
