#include "node/raft/shard_clock.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/links/cluster_clock.h"
#include "node/raft/liveness.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* While a shard's time is ahead of cluster time: the interval between checks, and between polls of
 * the peers' clocks. */
#define LOOK_MS 50
#define POLL_MS 1000

hlc_time shard_clock_stamp(struct replica *replica)
{
    struct links *links = replica->groups->links;
    if (!cluster_clock_is_settled(links)) {
        return hlc_now(&replica->clock, 0); /* Time stands still until it is settled. */
    }
    return hlc_now(&replica->clock, cluster_clock_now(links) + replica->machine.time.offset_ms);
}

Q_NOINLINE bool shard_clock_propose(struct replica *replica, const struct request *request)
{
    if (replica->is_log_held) {
        return false;
    }
    struct payload *payload = payload_new(request_encoded_size(request));
    struct writer w = writer_of(payload->data, payload->size);
    request_encode(request, &w);
    Q_CHECK(!w.failed);
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_index index = 0;
    const hlc_time stamp = shard_clock_stamp(replica);
    if (raft_propose(&replica->raft, stamp, payload_bytes(payload), &index) != Q_OK) {
        payload_unref(payload);
        return false;
    }
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, payload);
    return true;
}

static bool may_change_offset(const struct raft_entry *entry)
{
    return entry->kind == RAFT_ENTRY_COMMAND && entry->payload.size > 0 &&
           entry->payload.data[0] == OP_CLOCK;
}

/* Resets the state in a new term. A new leader may not have applied its predecessors' changes of
 * the offset yet. Its samples of the peers' clocks may also be outdated, because the monotonic
 * clock of a suspended machine stands still. */
static void follow_term(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    struct shard_clock *clock = &replica->shard_clock;
    if (clock->term == raft->hard.term) {
        return;
    }
    *clock = (struct shard_clock){.term = raft->hard.term};
    for (raft_index at = raft->log.last_index; at > raft->applied_index; at--) {
        if (may_change_offset(raft_log_at(&raft->log, at))) {
            clock->change_index = at;
            break;
        }
    }
    const uint64_t now_ms = replica->ctx->now_ms;
    cluster_clock_poll(replica->groups->links, now_ms > POLL_MS ? now_ms - POLL_MS : 0);
}

static bool is_changing(const struct replica *replica)
{
    return replica->raft.applied_index < replica->shard_clock.change_index;
}

static void change_offset(struct replica *replica, const struct request *request)
{
    if (shard_clock_propose(replica, request)) {
        replica->shard_clock.change_index = replica->raft.log.last_index;
        replica_touch(replica);
    }
}

bool shard_clock_is_ahead(const struct replica *replica)
{
    const struct shard_clock *clock = &replica->shard_clock;
    return clock->term == replica->raft.hard.term && clock->ahead_since_ms != 0 &&
           cluster_clock_is_confirmed(replica->groups->links, clock->ahead_since_ms);
}

static bool may_purge(const struct replica *replica)
{
    return shard_time_has_expired_keys(&replica->machine) &&
           replica->raft.applied_index >= replica->shard_clock.purge_index;
}

/* Removes expired keys with one tick entry after another, without the usual pause: a jump of the
 * clock may have expired most of the keys. */
static void purge_expired(struct replica *replica)
{
    if (may_purge(replica) && shard_clock_propose(replica, &(struct request){.op = OP_TICK})) {
        replica->shard_clock.purge_index = replica->raft.log.last_index;
        replica_touch(replica);
    }
}

/* Rewinds the shard if it is ahead of cluster time. Only clock samples taken after it was found to
 * be ahead count as proof. */
Q_NOINLINE static void rewind_if_ahead(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct shard_clock *clock = &replica->shard_clock;
    const struct machine *machine = &replica->machine;
    const uint64_t shard_ms = shard_time_at(&machine->time, replica->clock.last);
    const uint64_t now_ms = cluster_clock_now(groups->links);
    if (shard_ms <= now_ms + SHARD_AHEAD_MAX_MS) {
        clock->ahead_since_ms = 0;
        return;
    }
    if (clock->ahead_since_ms == 0) {
        clock->ahead_since_ms = groups->ctx->now_ms;
        replica_touch(replica); /* The replica's deadline must be recomputed. */
    }
    if (!shard_clock_is_ahead(replica)) {
        const bool is_due = groups->ctx->now_ms > clock->ahead_since_ms + POLL_MS;
        cluster_clock_poll(groups->links,
                           is_due ? groups->ctx->now_ms - POLL_MS : clock->ahead_since_ms);
    } else if (shard_time_may_rewind(machine)) {
        clock->rewind_to_ms = now_ms;
        change_offset(replica, &(struct request){.op = OP_CLOCK, .a = (int64_t)now_ms});
    } else {
        Q_MARK(CLOCK_REWIND_WAITS);
        purge_expired(replica);
    }
}

bool shard_clock_admits(struct replica *replica, const struct request *request)
{
    struct shard_clock *clock = &replica->shard_clock;
    const struct shard_time *time = &replica->machine.time;
    const bool is_write = op_writes(request->op);
    follow_term(replica);
    if (!cluster_clock_is_settled(replica->groups->links) || (is_write && is_changing(replica))) {
        return false;
    }
    if (!is_write) {
        return true;
    }
    if (op_takes_keys(request->op) && request->b > (int64_t)time->offset_ms) {
        /* The source shard's versions are ahead of its time by `b`, so this shard needs the same
         * offset. */
        change_offset(replica, &(struct request){.op = OP_CLOCK, .b = request->b});
        return false;
    }
    if (clock->compared_at_ms != replica->ctx->now_ms || clock->ahead_since_ms != 0) {
        clock->compared_at_ms = replica->ctx->now_ms;
        rewind_if_ahead(replica);
    }
    if (request->request_id.size > 0 && !time->is_stored && !clock->has_begun) {
        /* From this entry on, the shard records which request ids it evicts. */
        clock->has_begun = shard_clock_propose(replica, &(struct request){.op = OP_CLOCK});
    }
    return !is_changing(replica);
}

void shard_clock_observe_giver(struct replica *replica, const struct request *take)
{
    const hlc_time stamp = (hlc_time)take->a;
    hlc_observe(&replica->clock, stamp);
    hlc_observe(&replica->clock,
                shard_time_stamp(&replica->machine.time, migration_giver_ms(take)));
}

void shard_clock_applied(struct replica *replica)
{
    struct shard_clock *clock = &replica->shard_clock;
    const struct shard_time *time = &replica->machine.time;
    if (clock->change_index == 0 || is_changing(replica)) {
        return;
    }
    if (clock->rewind_to_ms != 0 && clock->rewind_to_ms == time->rewound_to_ms) {
        log_event(LOG_WARN, "shard_time_rewound", "group=%u ms=%llu", replica->group,
                  (unsigned long long)time->rewound_by_ms);
    }
    *clock = (struct shard_clock){.term = clock->term, .has_begun = clock->has_begun};
    replica->groups->events.time_settled(replica->groups->events.owner);
    replica_touch(replica); /* The rewind may have done nothing. */
}

static bool may_act(const struct replica *replica)
{
    return replica->raft.role == RAFT_LEADER && replica_is_usable(replica) &&
           cluster_clock_is_settled(replica->groups->links);
}

void shard_clock_turn(struct replica *replica)
{
    if (!may_act(replica)) {
        return;
    }
    follow_term(replica);
    if (!is_changing(replica)) {
        rewind_if_ahead(replica);
    }
}

uint64_t shard_clock_deadline(const struct replica *replica)
{
    if (!may_act(replica) || replica->shard_clock.ahead_since_ms == 0) {
        return UINT64_MAX;
    }
    const bool is_purging = may_purge(replica) && shard_clock_is_ahead(replica);
    return replica->ctx->now_ms + (is_purging ? 1 : LOOK_MS);
}
