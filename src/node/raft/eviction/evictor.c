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
/* One entry takes at most 1/BATCH_PART of a shard's bytes, so that its rank stays meaningful. */
#define BATCH_PART      32
#define BATCH_KEYS_MAX  256
#define BATCH_BYTES_MAX ((size_t)64 * 1024)
/* Ranks within 1/RANK_PART of the highest count as equal to it. */
#define RANK_PART 4
/* A shard with expired keys to remove outranks all others. */
#define RANK_EXPIRED UINT64_MAX
/* Near the quota, the ranks of RANKED_SHARDS shards are refreshed at this interval, until the
 * keyspace has not changed for IDLE_MS. */
#define RANK_EVERY_MS 100
#define RANKED_SHARDS 4
#define IDLE_MS       2000
/* A node that has not reported for this long, or a shard that has not applied an entry, is passed
 * over. */
#define PATIENCE_MS 500
/* A shard that has offered no victim for STUCK_MS, as when its keys are locked, has the lowest rank
 * until STUCK_END_MS have passed. */
#define STUCK_MS     100
#define STUCK_END_MS 1000
/* The pause after an attempt to remove expired keys has removed none: they may be locked. */
#define PURGE_PAUSE_MS 100

static bool is_near(uint64_t rank, uint64_t highest)
{
    return rank > 0 && rank >= highest - highest / RANK_PART;
}

/* ---- the shards of this node ---- */

static bool may_evict(const struct shard_usage *shard, uint64_t now_ms)
{
    const struct shard_lead *lead = &shard->lead;
    const struct replica *replica = lead->replica;
    return shard->size.has_victims && replica->raft.role == RAFT_LEADER &&
           machine_eviction_policy(&replica->machine) == shard->keyspace->policy &&
           replica->raft.transfer_target == NODE_NONE && !replica->is_log_held &&
           replica->machine.meter.long_entry == NULL && !replica->fence.is_up &&
           !snapshot_is_installing(replica) &&
           (lead->step_count == 0 || now_ms < lead->steps[0].proposed_ms + PATIENCE_MS);
}

static bool has_expired_keys(const struct shard_lead *lead, uint64_t now_ms)
{
    return now_ms >= lead->purges_from_ms && shard_time_has_expired_keys(&lead->replica->machine);
}

static uint64_t rank_of(const struct shard_usage *shard, uint64_t now_ms)
{
    if (!may_evict(shard, now_ms)) {
        return 0;
    }
    const struct shard_lead *lead = &shard->lead;
    if (has_expired_keys(lead, now_ms)) {
        return RANK_EXPIRED;
    }
    const bool is_stuck =
        now_ms < lead->stuck_until_ms && now_ms + STUCK_END_MS >= lead->stuck_until_ms + STUCK_MS;
    return is_stuck ? min_u64(lead->rank, 1) : lead->rank;
}

static uint64_t highest_rank(const struct keyspace_usage *keyspace, uint64_t now_ms)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < keyspace->led_count; i++) {
        highest = max_u64(highest, rank_of(keyspace->shards[i], now_ms));
    }
    return highest;
}

static bool takes_step(const struct shard_usage *shard, uint64_t now_ms)
{
    const struct shard_lead *lead = &shard->lead;
    /* Only the applied state shows whether more expired keys are left. */
    const size_t steps_max = has_expired_keys(lead, now_ms) ? 1 : STEPS_IN_FLIGHT_MAX;
    return lead->step_count < steps_max && now_ms >= lead->rests_until_ms;
}

/* Draws a shard with a chance in proportion to its bytes, among those that can take a step and
 * whose rank is near `highest`. With a `highest` of 0 any rank will do. Returns NULL if there is
 * none. */
static struct shard_usage *draw_shard(struct node_context *ctx,
                                      const struct keyspace_usage *keyspace,
                                      uint64_t highest)
{
    struct shard_usage *drawn = NULL;
    uint64_t sum = 0;
    for (size_t i = 0; i < keyspace->led_count; i++) {
        struct shard_usage *shard = keyspace->shards[i];
        const bool is_wanted = highest > 0 ? is_near(rank_of(shard, ctx->now_ms), highest)
                                           : may_evict(shard, ctx->now_ms);
        if (is_wanted && takes_step(shard, ctx->now_ms)) {
            sum += shard->size.bytes + 1;
            drawn = prng_below(&ctx->prng, sum) <= shard->size.bytes ? shard : drawn;
        }
    }
    return drawn;
}

/* Refreshes the rank of a random shard, as Redis samples random keys. */
static void sample_rank(struct node_context *ctx, const struct keyspace_usage *keyspace)
{
    struct shard_usage *shard = draw_shard(ctx, keyspace, 0);
    if (shard != NULL) {
        shard->lead.rank = victims_rank(shard->lead.replica);
    }
}

static bool is_under_pressure(const struct keyspace_usage *keyspace, uint64_t now_ms)
{
    if (usage_is_over_quota(keyspace)) {
        return keyspace->with_victims > 0;
    }
    return keyspace->live_bytes > keyspace->quota / 4 * 3 &&
           now_ms < keyspace->changed_at_ms + IDLE_MS;
}

/* The coldest shard is ranked again too, because reads may have warmed its keys. */
static void refresh_ranks(struct node_context *ctx, struct keyspace_usage *keyspace)
{
    struct shard_usage *coldest = draw_shard(ctx, keyspace, highest_rank(keyspace, ctx->now_ms));
    if (coldest != NULL) {
        coldest->lead.rank = victims_rank(coldest->lead.replica);
    }
    for (size_t i = 1; i < min_u64(RANKED_SHARDS, 2 * keyspace->led_count - 1); i++) {
        sample_rank(ctx, keyspace);
    }
    keyspace->ranks_at_ms = ctx->now_ms + RANK_EVERY_MS;
}

uint64_t evictor_rank(const struct groups *groups, const struct keyspace_usage *keyspace)
{
    const uint64_t now_ms = groups->ctx->now_ms;
    return is_under_pressure(keyspace, now_ms) ? highest_rank(keyspace, now_ms) : 0;
}

/* ---- this node's part ---- */

static uint64_t rank_of_peer(const struct peer_usage *peer, uint64_t now_ms)
{
    return now_ms < peer->heard_at_ms + PATIENCE_MS ? peer->usage.rank : 0;
}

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
    const uint64_t excess =
        keyspace->live_bytes - keyspace->quota + min_u64(keyspace->quota / MARGIN_PART, MARGIN_MAX);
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

static bool propose_step(struct shard_usage *shard, const struct request *entry, uint64_t bytes)
{
    struct shard_lead *lead = &shard->lead;
    struct replica *replica = lead->replica;
    if (!shard_clock_propose(replica, entry)) {
        lead->rests_until_ms = replica->ctx->now_ms + VICTIMS_RETRY_MS;
        return false;
    }
    replica_touch(replica);
    lead->steps[lead->step_count++] = (struct eviction_step){
        .index = replica->raft.log.last_index, .bytes = bytes, .proposed_ms = replica->ctx->now_ms};
    shard->keyspace->evicting += bytes;
    return true;
}

static void purge_expired(struct shard_usage *shard)
{
    Q_MARK(EVICTION_PURGES_FIRST);
    shard->lead.expiring_before = shard->lead.replica->machine.meta.expiring_count;
    (void)propose_step(shard, &(struct request){.op = OP_TICK}, 0); /* A later turn retries. */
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
static uint64_t evict_batch(struct groups *groups, struct shard_usage *shard, uint64_t wanted)
{
    struct shard_lead *lead = &shard->lead;
    const struct victims_limits limits = {.live_bytes =
                                              min_u64(wanted, shard->size.bytes / BATCH_PART + 1),
                                          .count = BATCH_KEYS_MAX,
                                          .list_size = BATCH_BYTES_MAX};
    struct buf list = {0};
    const struct victims_choice choice = victims_choose(lead->replica, limits, &list);
    const struct bytes argument = buf_bytes(&list);
    const bool is_proposed =
        choice.count > 0 &&
        propose_step(shard, &(struct request){.op = OP_EVICT, .args = &argument, .arg_count = 1},
                     max_u64(choice.live_bytes, 1));
    buf_deinit(&list);
    if (choice.status == VICTIMS_NOT_YET || choice.status == VICTIMS_NONE) {
        lead->rests_until_ms = groups->ctx->now_ms + VICTIMS_RETRY_MS;
    }
    if (is_proposed || groups->ctx->now_ms >= lead->stuck_until_ms) {
        lead->stuck_until_ms = is_proposed ? 0 : groups->ctx->now_ms + STUCK_END_MS;
    }
    if (choice.count > 0 || choice.status == VICTIMS_NONE) {
        note_exhausted(shard, choice.count == 0, groups->ctx->now_ms);
    }
    lead->rank = choice.status == VICTIMS_NONE ? 0 : victims_rank(lead->replica);
    if (!is_proposed) {
        return 0;
    }
    shard->keyspace->victim_size = choice.live_bytes / choice.count;
    return choice.live_bytes;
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

/* Returns when it can go on. */
static uint64_t evict(struct groups *groups,
                      struct keyspace_usage *keyspace,
                      uint64_t wanted,
                      struct evictor_budget *budget)
{
    struct node_context *ctx = groups->ctx;
    while (wanted > 0) {
        if (!spend_step(ctx, budget)) {
            return ctx->now_ms;
        }
        if (keyspace->led_count > 1 || highest_rank(keyspace, ctx->now_ms) == 0) {
            sample_rank(ctx, keyspace);
        }
        struct shard_usage *shard = draw_shard(ctx, keyspace, highest_rank(keyspace, ctx->now_ms));
        if (shard == NULL) {
            return ctx->now_ms + VICTIMS_RETRY_MS;
        }
        if (has_expired_keys(&shard->lead, ctx->now_ms)) {
            purge_expired(shard);
        } else {
            wanted = minus_u64(wanted, evict_batch(groups, shard, wanted));
        }
    }
    return UINT64_MAX;
}

uint64_t evictor_turn(struct groups *groups,
                      struct keyspace_usage *keyspace,
                      struct evictor_budget *budget)
{
    struct node_context *ctx = groups->ctx;
    if (keyspace->led_count == 0 || !is_under_pressure(keyspace, ctx->now_ms)) {
        return UINT64_MAX;
    }
    if (ctx->now_ms >= keyspace->ranks_at_ms) {
        refresh_ranks(ctx, keyspace);
    }
    return min_u64(keyspace->ranks_at_ms,
                   evict(groups, keyspace, bytes_to_evict(ctx, keyspace), budget));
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
