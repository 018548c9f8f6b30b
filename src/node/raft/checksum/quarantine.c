#include "node/raft/checksum/quarantine.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "db/machine/key_tally.h"
#include "node/context/context.h"
#include "node/groups/follower_lag.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/leadership.h"
#include "node/raft/liveness.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

#define ASK_EVERY_MS 500
/* A peer counts as quarantined for so long after its last request. */
#define REQUEST_VALID_MS 30000
/* Writes wait during a hand-over, also during one that fails. */
#define HAND_OVER_EVERY_MS 10000
/* The pause after a hand-over for a quarantined peer doubles at most so often, to 85 minutes. */
#define DOUBLINGS_MAX 9
/* If a replica is quarantined this many times within this period, the hardware is assumed to be
 * faulty, and the node stops. */
#define RAISES_MAX       3
#define RAISES_WITHIN_MS ((uint64_t)3600 * 1000)

void quarantine_init(struct quarantine *quarantine)
{
    list_init(&quarantine->link);
}

bool quarantine_is_durable(const struct replica *replica)
{
    return wal_durable(replica->ctx->wal) >= replica->quarantine.ticket;
}

static void enter_quarantine(struct replica *replica, raft_index at)
{
    struct quarantine *quarantine = &replica->quarantine;
    struct groups *groups = replica->groups;
    quarantine->is_up = true;
    quarantine->at = at;
    quarantine->ask_at_ms = groups->ctx->now_ms;
    quarantine->miscount = MISCOUNT_NONE;
    list_remove(&quarantine->link);
    list_append(&groups->fenced, &quarantine->link);
    replica_wake(replica);
    raft_quarantine(&replica->raft, true);
}

/* Counts a quarantine. Returns true if there have been too many. */
static bool count_raise(struct replica *replica)
{
    struct quarantine *quarantine = &replica->quarantine;
    const uint64_t now_ms = replica->ctx->now_ms;
    if (quarantine->count == 0 || now_ms >= quarantine->since_ms + RAISES_WITHIN_MS) {
        quarantine->count = 0;
        quarantine->since_ms = now_ms;
    }
    quarantine->count++;
    return quarantine->count >= RAISES_MAX;
}

/* Returns false if the state that differed is already being replaced. */
static bool begin_quarantine(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct quarantine *quarantine = &replica->quarantine;
    if (quarantine->is_up || replica_is_installing(replica)) {
        return false;
    }
    Q_MARK(FENCE_RAISED);
    Q_MARK_IF(FENCE_RAISED_LEADER, replica->raft.role == RAFT_LEADER);
    Q_CHECK(replica->machine.meta.applied_index == replica->raft.applied_index);
    groups->ctx->counters.fences_total++;
    enter_quarantine(replica, replica->raft.applied_index);
    log_event(LOG_ERROR, "replica_fenced", "group=%u applied=%llu", replica->group,
              (unsigned long long)quarantine->at);
    quarantine->ticket = replica_save_state(replica, replica->raft.hard);
    groups->events.replica_fenced(groups->events.owner, replica);
    replica_touch(replica);
    return true;
}

void quarantine_raise(struct replica *replica)
{
    if (begin_quarantine(replica) && count_raise(replica)) {
        node_fail(replica->ctx, Q_ECORRUPT,
                  "the state of group %u in db/ came to differ from the other replicas' %u times "
                  "within an hour, each time after it had been rebuilt: the memory or the disk of "
                  "this machine is bad; have both tested before this node is started again",
                  replica->group, replica->quarantine.count);
    }
}

/* NODE_NONE if this replica knows of none. */
static node_id quarantined_peer(const struct replica *replica)
{
    const struct quarantine *quarantine = &replica->quarantine;
    const bool is_recent = replica->ctx->now_ms < quarantine->requested_at_ms + REQUEST_VALID_MS;
    return is_recent ? quarantine->requester : NODE_NONE;
}

static void end_miscount(struct quarantine *quarantine)
{
    quarantine->miscount = MISCOUNT_NONE;
    quarantine->hand_over_count = 0;
    list_remove(&quarantine->link);
}

void quarantine_report_miscount(struct replica *replica,
                                raft_index index,
                                const struct key_tally *tally,
                                const char *job)
{
    struct quarantine *quarantine = &replica->quarantine;
    Q_CHECK(key_tally_differs(tally));
    replica->ctx->counters.key_count_mismatches++;
    log_event(LOG_ERROR, "key_count_mismatch", "group=%u job=%s index=%llu read=%llu stored=%llu",
              replica->group, job, (unsigned long long)index, (unsigned long long)tally->read,
              (unsigned long long)tally->stored);
    if (quarantine->is_up || index < quarantine->installed ||
        quarantine->miscount == MISCOUNT_QUARANTINE) {
        return;
    }
    quarantine->miscount_count++;
    quarantine->miscount =
        quarantined_peer(replica) == NODE_NONE ? MISCOUNT_QUARANTINE : MISCOUNT_HAND_OVER;
    if (quarantine->miscount == MISCOUNT_QUARANTINE) { /* No peer waits any more, so no back-off. */
        quarantine->hand_over_at_ms =
            min_u64(quarantine->hand_over_at_ms, replica->ctx->now_ms + HAND_OVER_EVERY_MS);
    }
    quarantine->ask_at_ms = replica->ctx->now_ms;
    list_remove(&quarantine->link);
    list_append(&replica->groups->fenced, &quarantine->link);
}

static uint64_t pause_ms(uint64_t doublings)
{
    return (uint64_t)HAND_OVER_EVERY_MS << min_u64(doublings, DOUBLINGS_MAX);
}

static void hand_over(struct replica *replica)
{
    struct quarantine *quarantine = &replica->quarantine;
    if (replica->raft.role != RAFT_LEADER || replica->ctx->now_ms < quarantine->hand_over_at_ms) {
        return;
    }
    const node_id successor = follower_best_except(replica, quarantined_peer(replica));
    if (successor != NODE_NONE) {
        /* The successor may be quarantined too, and then no transfer ever succeeds. */
        const uint64_t repeats =
            quarantine->miscount == MISCOUNT_HAND_OVER ? quarantine->hand_over_count++ : 0;
        quarantine->hand_over_at_ms = replica->ctx->now_ms + pause_ms(repeats);
        node_transfer(replica->groups, replica->group, successor);
    }
}

/* If the new leader has the same wrong count, it hands the leadership back. So the pause before the
 * next hand-over doubles with each wrong count that this replica has found. */
static void back_off(struct replica *replica)
{
    const uint64_t repeats = minus_u64(replica->quarantine.miscount_count, 1);
    replica->quarantine.hand_over_at_ms = replica->ctx->now_ms + pause_ms(repeats);
}

static void act_on_miscount(struct replica *replica)
{
    struct quarantine *quarantine = &replica->quarantine;
    const node_id leader = replica->raft.leader;
    quarantine->ask_at_ms = replica->ctx->now_ms + replica->ctx->options.heartbeat_ms;
    if (leader == NODE_NONE || leader == replica->ctx->self) {
        hand_over(replica);
    } else if (quarantine->miscount == MISCOUNT_QUARANTINE) {
        /* It says nothing of the hardware: the wrong count may have come with a snapshot. */
        (void)begin_quarantine(replica);
    } else {
        end_miscount(quarantine);
        back_off(replica);
    }
}

void quarantine_recover(struct replica *replica, raft_index at)
{
    if (at == 0 || replica->raft.applied_index > at) {
        return;
    }
    Q_MARK(FENCE_RECOVERED);
    log_event(LOG_ERROR, "replica_fenced", "group=%u applied=%llu", replica->group,
              (unsigned long long)replica->raft.applied_index);
    enter_quarantine(replica, at);
}

void quarantine_lift(struct replica *replica)
{
    struct quarantine *quarantine = &replica->quarantine;
    quarantine->installed = replica->raft.applied_index;
    quarantine->miscount_count = 0;
    end_miscount(quarantine);
    if (!quarantine->is_up) {
        return;
    }
    Q_MARK(FENCE_LIFTED);
    Q_CHECK(replica->raft.applied_index > quarantine->at);
    log_event(LOG_INFO, "replica_rebuilt", "group=%u index=%llu", replica->group,
              (unsigned long long)replica->raft.applied_index);
    quarantine->is_up = false;
    quarantine->at = 0;
    raft_quarantine(&replica->raft, false);
}

/* ---- asking ---- */

bool quarantine_ask_for_snapshot(struct replica *replica)
{
    struct groups *groups = replica->groups;
    const node_id leader = replica->raft.leader;
    if (leader == NODE_NONE || leader == groups->ctx->self || replica_is_installing(replica)) {
        return false;
    }
    struct buf *out = links_send_begin(groups->links, leader, PEER_REBUILD);
    if (out == NULL) {
        return false;
    }
    const struct rebuild_request request = {.group = replica->group,
                                            .term = replica->raft.hard.term,
                                            .applied = replica->quarantine.at};
    struct writer w = writer_of(buf_reserve(out, REBUILD_REQUEST_SIZE), REBUILD_REQUEST_SIZE);
    rebuild_request_write(&w, &request);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    links_send_end(groups->links, leader);
    return true;
}

void quarantine_turn(struct groups *groups)
{
    struct list *next = NULL;
    for (struct list *link = groups->fenced.next; link != &groups->fenced; link = next) {
        struct replica *replica = LIST_ITEM(link, struct replica, quarantine.link);
        next = link->next;
        if (!replica->rollback_check.is_done ||
            groups->ctx->now_ms < replica->quarantine.ask_at_ms) {
            continue;
        }
        if (replica->quarantine.is_up) {
            const bool has_asked = quarantine_ask_for_snapshot(replica);
            replica->quarantine.ask_at_ms =
                groups->ctx->now_ms +
                (has_asked ? ASK_EVERY_MS : groups->ctx->options.heartbeat_ms);
        } else {
            act_on_miscount(replica);
        }
    }
}

uint64_t quarantine_deadline(const struct groups *groups)
{
    uint64_t at = UINT64_MAX;
    for (struct list *link = groups->fenced.next; link != &groups->fenced; link = link->next) {
        const struct replica *replica = LIST_ITEM(link, struct replica, quarantine.link);
        if (replica->rollback_check.is_done && replica->quarantine.ask_at_ms < at) {
            at = replica->quarantine.ask_at_ms;
        }
    }
    return at;
}
