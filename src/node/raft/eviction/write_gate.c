#include "node/raft/eviction/write_gate.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/raft/eviction/usage.h"
#include "node/raft/private.h"

/* A write does not pass one that has waited this much longer. Otherwise small writes would starve
 * large ones, and this node's clients those of other nodes. */
#define OVERTAKE_MS 100
/* Writes whose waits differ by less are taken for the same. */
#define SAME_WAIT_MS 20
/* The router retries a waiting write every 50 ms, so after this long it has ended. */
#define WAIT_ENDED_MS 120
/* A node may commit this often before it hears what the others have added meanwhile. So it fills
 * only this fraction of its part of the room below the quota at a time. */
#define UNHEARD_COMMITS 4
#define RECENT_MS       1000
#define WARN_EVERY_MS   60000

/* Whether a write fits into this node's part of the room below the ceiling. One that is larger than
 * that part goes alone, once none of the slack is in use. Other nodes may always use some, so after
 * a long wait half of it will do. */
static bool fits(const struct keyspace_usage *keyspace, uint64_t size, uint64_t waited_ms)
{
    const uint64_t staying = minus_u64(keyspace->live_bytes, keyspace->evicting);
    const uint64_t room = minus_u64(keyspace->ceiling, staying);
    const uint64_t slack = usage_slack(keyspace);
    const uint64_t usable = min_u64(room, slack) + minus_u64(room, slack) / UNHEARD_COMMITS;
    return keyspace->incoming + size < usable / keyspace->leader_count / keyspace->growth ||
           (keyspace->incoming == 0 && room >= (waited_ms > OVERTAKE_MS ? (slack + 1) / 2 : slack));
}

static void note_delay(struct shard_usage *shard, const struct gated_write *write, uint64_t now_ms)
{
    struct keyspace_usage *keyspace = shard->keyspace;
    shard->lead.has_sent_back |= write->waits_at_origin;
    shard->lead.has_parked |= !write->waits_at_origin;
    keyspace->has_waiting = true;
    keyspace->delayed_at_ms = now_ms;
    usage_count(keyspace, (struct eviction_counts){.delayed_writes = 1}, true);
}

bool write_gate_admits(struct replica *replica, const struct gated_write *write)
{
    struct shard_usage *shard = usage_of_shard(replica->groups->eviction, replica->group);
    if (shard == NULL || shard->lead.replica == NULL) {
        return true;
    }
    struct keyspace_usage *keyspace = shard->keyspace;
    const uint64_t now_ms = replica->ctx->now_ms;
    const uint64_t from_ms = minus_u64(now_ms, write->waited_ms);
    const bool has_oldest = keyspace->oldest_wait_seen_ms != 0 &&
                            now_ms < keyspace->oldest_wait_seen_ms + WAIT_ENDED_MS;
    const bool is_oldest = !has_oldest || from_ms <= keyspace->oldest_wait_from_ms + SAME_WAIT_MS;
    const bool yields = has_oldest && from_ms > keyspace->oldest_wait_from_ms + OVERTAKE_MS;
    if (!yields && fits(keyspace, write->size, write->waited_ms)) {
        keyspace->oldest_wait_seen_ms = is_oldest ? 0 : keyspace->oldest_wait_seen_ms;
        shard->lead.admitted += write->size;
        keyspace->incoming += write->size;
        replica_touch(replica); /* eviction_follow_replica replaces `admitted` by what is logged. */
        return true;
    }
    Q_MARK(EVICTION_DELAYS_WRITE);
    if (is_oldest) {
        keyspace->oldest_wait_from_ms =
            has_oldest ? min_u64(from_ms, keyspace->oldest_wait_from_ms) : from_ms;
        keyspace->oldest_wait_seen_ms = now_ms;
    }
    note_delay(shard, write, now_ms);
    return false;
}

void write_gate_resume_shard(struct groups *groups, struct shard_usage *shard)
{
    struct route *route = groups_route(groups, shard->size.group);
    shard->resumed_at_ms = groups->ctx->now_ms;
    if (route != NULL) {
        groups->events.room_made(groups->events.owner, route);
    }
}

bool write_gate_resume(struct groups *groups, struct keyspace_usage *keyspace)
{
    /* Each attempt of a waiting write has a cost, so they are resumed only if many can pass. */
    if (!keyspace->has_waiting ||
        !(fits(keyspace, keyspace->incoming, 0) || usage_is_out_of_memory(keyspace))) {
        return false;
    }
    keyspace->has_waiting = false;
    bool has_sent_back = false;
    const size_t first = (size_t)prng_below(&groups->ctx->prng, keyspace->led_count + 1);
    for (size_t i = 0; i < keyspace->led_count; i++) {
        struct shard_usage *shard = keyspace->shards[(first + i) % keyspace->led_count];
        has_sent_back |= shard->lead.has_sent_back;
        if (shard->lead.has_parked) {
            shard->lead.has_parked = false;
            write_gate_resume_shard(groups, shard);
        }
    }
    return has_sent_back;
}

bool write_gate_is_out_of_memory(const struct groups *groups, keyspace_id id)
{
    const struct keyspace_usage *keyspace = usage_of_keyspace(groups->eviction, id);
    return keyspace != NULL && usage_is_out_of_memory(keyspace);
}

void write_gate_count_refusal(struct groups *groups, keyspace_id id)
{
    const struct node_context *ctx = groups->ctx;
    struct keyspace_usage *keyspace = usage_of_keyspace(groups->eviction, id);
    const struct cluster_keyspace *named = cluster_map_keyspace(ctx->view.map, id);
    if (keyspace == NULL || named == NULL) {
        return;
    }
    Q_MARK(EVICTION_OUT_OF_MEMORY);
    usage_count(keyspace, (struct eviction_counts){.refused_writes = 1}, true);
    keyspace->work_at_ms = ctx->now_ms;
    if (ctx->now_ms >= keyspace->warn_at_ms) {
        keyspace->warn_at_ms = ctx->now_ms + WARN_EVERY_MS;
        log_event(LOG_WARN, "nothing_to_evict",
                  "keyspace=%s policy=%s live_bytes=%llu quota_bytes=%llu reason=\"%s\"",
                  named->name.text, eviction_policy_name(keyspace->policy),
                  (unsigned long long)keyspace->live_bytes, (unsigned long long)keyspace->quota,
                  "writes get OOM: no key has a TTL, or Q.HOLDEXPIRY is in force");
    }
}

static bool is_recent(const struct groups *groups, uint64_t at_ms)
{
    return at_ms != 0 && groups->ctx->now_ms < at_ms + RECENT_MS;
}

bool write_gate_is_delaying(const struct groups *groups, group_id group)
{
    const struct shard_usage *shard = usage_of_shard(groups->eviction, group);
    return shard != NULL && is_recent(groups, shard->keyspace->delayed_at_ms);
}

uint64_t write_gate_window(const struct groups *groups, group_id group)
{
    if (!write_gate_is_delaying(groups, group)) {
        return 0;
    }
    const struct keyspace_usage *keyspace = usage_of_shard(groups->eviction, group)->keyspace;
    return usage_slack(keyspace) / keyspace->shard_count + 1;
}

void write_gate_note_moved(struct groups *groups, group_id group)
{
    struct shard_usage *shard = usage_of_shard(groups->eviction, group);
    if (shard != NULL) {
        shard->resumed_at_ms = groups->ctx->now_ms;
    }
}

bool write_gate_is_moving(const struct groups *groups, group_id group)
{
    const struct shard_usage *shard = usage_of_shard(groups->eviction, group);
    return shard != NULL && is_recent(groups, shard->resumed_at_ms);
}
