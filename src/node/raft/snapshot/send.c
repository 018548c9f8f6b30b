/* Sends snapshots: decides which streams run, when they end, and when they are tried again.
 *
 * There is one stream at a time to each node, so that a slow receiver delays no other, and a few in
 * all. Only a leader begins a stream, but an accepted stream continues after its sender has lost
 * the leadership. stream.h delivers the chunks.
 *
 * Group 0 does not wait for its turn, which can take hours. It is then sent as an *overtaking*
 * stream, which the receiver stages separately (receive_overtaking.c).
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/links/peers.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"
#include "node/raft/snapshot/stream.h"

/* Limit on concurrent streams, each of which reads the disk and fills a link. Stalled streams do
 * not count. */
#define STREAMS_MAX 4
/* A stream without progress for this long is stalled. It ends if nothing of it has arrived. */
#define STALLED_MS 10000
/* After a stream has failed by silence, other followers go first for this long. Each of them asks
 * at least ten times meanwhile. */
#define OTHERS_FIRST_MS 2000
/* A node that is receiving another group's snapshot is not asked again for this long. */
#define BUSY_MS 500
/* A leader that wants a snapshot for a follower asks with each heartbeat. It loses its place in the
 * queue after this many heartbeats without asking. */
#define PATIENCE_HEARTBEATS 10
#define NOTICE_MS           1000

/* The wait after a failure starts at RETRY_MS_MIN, and doubles up to RETRY_DOUBLINGS times. */
#define RETRY_MS_MIN    500
#define RETRY_DOUBLINGS 4
/* A further wait keeps the traffic of failed attempts below this many bytes a millisecond. */
#define WASTE_RATE   2048
#define WASTE_MS_MAX ((uint64_t)10 * 60 * 1000)
/* A measured size is used until the engine's estimate has changed by 1/REMEASURE_PART. */
#define REMEASURE_PART 8
/* Once in this many refusals, any fall of the estimate causes a new measurement, since a small fall
 * may be enough. */
#define REMEASURE_REFUSALS 8

struct snapshot_sender {
    struct list link; /* In groups->streams. */
    struct snapshot_stream stream;
    raft_term asked_in_term; /* The term in which Raft last asked for it; 0 = for a rebuild. */
    uint64_t heard_at_ms;
    uint64_t notice_at_ms; /* When the other replicas are told next; 0 = they never were. */
};

static struct snapshot_sender *sender_at(struct list *link)
{
    return LIST_ITEM(link, struct snapshot_sender, link);
}

/* NULL when nothing is being sent to that node. */
static struct snapshot_sender *sender_to(const struct groups *groups, node_id to)
{
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        if (sender_at(at)->stream.to == to) {
            return sender_at(at);
        }
    }
    return NULL;
}

/* The stream of that group to that node, or NULL. */
static struct snapshot_sender *find_sender(const struct groups *groups, group_id group, node_id to)
{
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        if (sender_at(at)->stream.to == to && sender_at(at)->stream.header.group == group) {
            return sender_at(at);
        }
    }
    return NULL;
}

/* ---- taking turns ---- */

static bool is_free(const struct groups *groups, node_id to)
{
    size_t count = 0;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        count += groups->ctx->now_ms < sender_at(at)->stream.progress_at_ms + STALLED_MS;
    }
    return count < STREAMS_MAX && sender_to(groups, to) == NULL;
}

/* Returns the first replica that wants a stream to node `to` or, with NODE_NONE, to any node that
 * can take one now; NULL = none. Replicas wait in the order in which they first asked; one that has
 * stopped asking, or is quarantined, loses its place. */
static struct replica *first_waiting(struct groups *groups, node_id to)
{
    const uint64_t patience_ms = (uint64_t)groups->ctx->options.heartbeat_ms * PATIENCE_HEARTBEATS;
    struct list *next = NULL;
    for (struct list *at = groups->streams_wanted.next; at != &groups->streams_wanted; at = next) {
        struct replica *replica = LIST_ITEM(at, struct replica, stream_link);
        next = at->next;
        if (replica->stream_asked_ms + patience_ms < groups->ctx->now_ms ||
            replica->quarantine.is_up) {
            list_remove(at);
        } else if (to != NODE_NONE ? replica->stream_to == to
                                   : is_free(groups, replica->stream_to)) {
            return replica;
        }
    }
    return NULL;
}

/* After a stream has ended, makes the next waiting replica ask again at once instead of at its next
 * heartbeat. With hundreds of groups to send, those waits would take most of the time. */
static void call_next(struct groups *groups)
{
    struct replica *first = first_waiting(groups, NODE_NONE);
    if (first == NULL) {
        return;
    }
    struct raft *raft = &first->raft;
    const struct raft_progress *progress = raft_progress_of(raft, first->stream_to);
    if (raft->role == RAFT_LEADER && progress != NULL && progress->state == RAFT_PROBE) {
        raft_peer_unreachable(raft, first->stream_to); /* Its probe counts as lost. */
        replica_touch(first);
    }
}

static bool is_its_turn(struct replica *replica, node_id to)
{
    struct groups *groups = replica->groups;
    /* A node that accepts nothing (its disk hangs) must not occupy a stream that others could
     * use. */
    if (groups->ctx->now_ms < links_peer(groups->links, to)->raft->stream_after_ms) {
        return false;
    }
    replica->stream_asked_ms = groups->ctx->now_ms;
    replica->stream_to = to;
    if (list_is_empty(&replica->stream_link)) {
        list_append(&groups->streams_wanted, &replica->stream_link);
    }
    const bool is_way_free = is_free(groups, to);
    const bool is_first = first_waiting(groups, to) == replica;
    Q_MARK_IF(SNAPSHOT_SEND_BUSY, !is_way_free);
    Q_MARK_IF(SNAPSHOT_SEND_QUEUED, is_way_free && !is_first);
    return is_way_free && is_first;
}

/* Whether a stream may begin. State that is quarantined or being replaced here is not sent. */
static bool may_begin(struct replica *replica, node_id to)
{
    struct groups *groups = replica->groups;
    const struct peer *peer = links_peer(groups->links, to);
    const struct transfer_record *record = transfer_find(groups, replica->group, to);
    return peer != NULL && (record == NULL || groups->ctx->now_ms >= record->retry_at_ms) &&
           replica_is_usable(replica);
}

/* ---- ending ---- */

/* Tells the other replicas of the transfer. Any of them may lead when the snapshot is installed, so
 * all keep the log after it. */
static void notify_replicas(struct snapshot_sender *sender,
                            const struct snapshot_transfer *transfer)
{
    const struct replica *replica = sender->stream.replica;
    struct groups *groups = replica->groups;
    sender->notice_at_ms = groups->ctx->now_ms + NOTICE_MS;
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        const node_id id = links_peer_at(groups->links, i)->id;
        if (id != transfer->to && raft_configuration_has_member(&replica->raft.configuration, id)) {
            transfer_notify(groups, id, transfer);
        }
    }
}

static void stop_sender(struct snapshot_sender *sender)
{
    snapshot_stream_deinit(&sender->stream);
    list_remove(&sender->link);
    heap_free(sender);
}

/* `installed` is the index that the receiver has reached; 0 = the stream has failed. */
static void finish_stream(struct snapshot_sender *sender, raft_index installed)
{
    const struct snapshot_stream *stream = &sender->stream;
    struct replica *replica = stream->replica;
    if (stream->phase == STREAM_SENDING) {
        replica->groups->snapshots->sent_count += installed > 0;
        log_event(LOG_INFO, "snapshot_sent", "group=%u to=%u index=%llu ok=%d bytes=%llu",
                  replica->group, stream->to, (unsigned long long)stream->header.index,
                  installed > 0, (unsigned long long)stream->acked_size);
    }
    if (stream->phase == STREAM_SENDING && installed == 0 && !stream->source.is_overtaking) {
        snapshot_stream_cancel(replica->groups->links, stream->to, replica->group,
                               stream->header.id);
    }
    if (sender->notice_at_ms > 0) {
        struct snapshot_transfer ended = snapshot_stream_transfer(stream);
        ended.phase = SNAPSHOT_PHASE_WAITING;
        notify_replicas(sender, &ended);
    }
    if (sender->asked_in_term == replica->raft.hard.term) {
        raft_snapshot_done(&replica->raft, stream->to, installed > 0, installed);
        replica_touch(replica);
    }
    stop_sender(sender);
    call_next(replica->groups);
}

static void complete_stream(struct snapshot_sender *sender, raft_index index)
{
    const struct replica *replica = sender->stream.replica;
    const bool leads = replica->raft.role == RAFT_LEADER;
    Q_MARK_IF(SNAPSHOT_SENT_BY_FOLLOWER, !leads);
    transfer_end(replica->groups, replica->group, sender->stream.to, leads ? 0 : TRANSFER_GRACE_MS);
    finish_stream(sender, index);
}

/* Ends a stream that is not wanted now. That is not a failure, and delays no further attempt. */
static void withdraw_stream(struct snapshot_sender *sender)
{
    struct groups *groups = sender->stream.replica->groups;
    const struct snapshot_transfer attempt = snapshot_stream_transfer(&sender->stream);
    const struct transfer_record *record = transfer_find(groups, attempt.group, attempt.to);
    if (record != NULL && record->transfer.index > 0) {
        (void)transfer_fail(groups, &attempt, SNAPSHOT_FAILURE_NONE);
    }
    finish_stream(sender, 0);
}

static void fail_stream(struct snapshot_sender *sender, enum snapshot_failure failure)
{
    const struct snapshot_stream *stream = &sender->stream;
    struct groups *groups = stream->replica->groups;
    const struct snapshot_transfer attempt = snapshot_stream_transfer(stream);
    struct transfer_record *record = transfer_fail(groups, &attempt, failure);
    const uint64_t doublings = min_u64(record->failures, RETRY_DOUBLINGS);
    /* A first refusal may only mean that the receiver has restarted, so it causes no long wait. */
    const bool may_recur = failure != SNAPSHOT_FAILURE_SILENCE && record->failures > 0;
    const uint64_t waste_ms = may_recur ? stream->acked_size / WASTE_RATE : 0;
    const uint64_t wait_ms =
        ((uint64_t)RETRY_MS_MIN << doublings) + min_u64(waste_ms, WASTE_MS_MAX);
    record->failures += failure != SNAPSHOT_FAILURE_SILENCE;
    record->retry_at_ms = groups->ctx->now_ms + wait_ms;
    record->expires_at_ms += wait_ms;
    if (stream->is_exact && stream->phase != STREAM_MEASURING) {
        record->measured_size = stream->source.total;
        record->measured_estimate = disk_space_shard_size(groups, attempt.group);
    }
    log_event(LOG_WARN, "snapshot_failed", "group=%u to=%u reason=\"%s\" retry_ms=%llu",
              attempt.group, attempt.to, snapshot_failure_text(failure),
              (unsigned long long)wait_ms);
    finish_stream(sender, 0);
}

/* ---- beginning ---- */

/* Returns the size to announce for a snapshot. The engine's estimate counts garbage, and unflushed
 * rows without compression. A receiver must not refuse for ever because of that, so after a refusal
 * for space this returns a measured size, or 0 to request a measurement. */
static uint64_t expected_size(const struct replica *replica, node_id to)
{
    const uint64_t estimate = disk_space_shard_size(replica->groups, replica->group);
    const struct transfer_record *record = transfer_find(replica->groups, replica->group, to);
    if (record == NULL || record->transfer.failure != SNAPSHOT_FAILURE_NO_SPACE) {
        return estimate;
    }
    const uint64_t then = record->measured_estimate;
    const uint64_t change = estimate > then ? estimate - then : then - estimate;
    const bool has_fallen = estimate < then && record->failures % REMEASURE_REFUSALS == 0;
    return change < then / REMEASURE_PART && !has_fallen ? record->measured_size : 0;
}

/* The replica's stream to that node, which is begun if there is none. NULL if it has to wait. */
static struct snapshot_sender *find_or_begin(struct replica *replica, node_id to)
{
    struct groups *groups = replica->groups;
    struct snapshot_sender *sender = find_sender(groups, replica->group, to);
    if (sender != NULL) {
        return sender;
    }
    const raft_index index = replica->raft.applied_index;
    raft_term term = 0;
    if (index == 0 || !raft_log_term(&replica->raft.log, index, &term) || !may_begin(replica, to)) {
        return NULL;
    }
    const bool overtakes = !is_its_turn(replica, to);
    if (overtakes && replica->group != CLUSTER_GROUP_ROOT) {
        return NULL;
    }
    list_remove(&replica->stream_link);
    Q_CHECK(replica->machine.meta.applied_index == index);
    sender = heap_alloc(sizeof *sender);
    snapshot_stream_init(&sender->stream, replica, to, term, expected_size(replica, to), overtakes);
    Q_MARK_IF(SNAPSHOT_SEND_BESIDE, !list_is_empty(&groups->streams));
    list_append(&groups->streams, &sender->link);
    return sender;
}

void snapshot_send_start(struct replica *replica, node_id to)
{
    struct snapshot_sender *sender = find_or_begin(replica, to);
    if (sender != NULL) {
        sender->asked_in_term = replica->raft.hard.term;
    } else {
        /* The leader asks again at a later heartbeat. */
        raft_snapshot_done(&replica->raft, to, false, 0);
    }
}

/* ---- replies ---- */

static void take_reply(struct snapshot_sender *sender, const struct snapshot_reply *reply)
{
    struct groups *groups = sender->stream.replica->groups;
    sender->heard_at_ms = groups->ctx->now_ms;
    Q_MARK_IF(SNAPSHOT_SEND_REFUSED, reply->kind == SNAPSHOT_REPLY_REFUSED);
    if (reply->kind == SNAPSHOT_REPLY_INSTALLED) {
        complete_stream(sender, reply->index);
    } else if (reply->failure != SNAPSHOT_FAILURE_NONE) {
        fail_stream(sender, reply->failure);
    } else if (reply->kind == SNAPSHOT_REPLY_BUSY) {
        links_peer(groups->links, sender->stream.to)->raft->stream_after_ms =
            groups->ctx->now_ms + BUSY_MS;
        withdraw_stream(sender);
    } else if (reply->kind == SNAPSHOT_REPLY_REFUSED ||
               !snapshot_stream_acknowledged(&sender->stream, reply)) {
        withdraw_stream(sender);
    } else {
        const struct snapshot_transfer transfer = snapshot_stream_transfer(&sender->stream);
        (void)transfer_update(groups, &transfer);
    }
}

void snapshot_send_reply(struct groups *groups, node_id from, struct reader *r)
{
    struct snapshot_reply reply;
    if (!snapshot_reply_read(r, &reply)) {
        return;
    }
    struct snapshot_sender *sender = find_sender(groups, reply.group, from);
    if (sender != NULL && sender->stream.header.id == reply.id &&
        !sender->stream.source.is_overtaking) {
        take_reply(sender, &reply);
        return;
    }
    Q_MARK(SNAPSHOT_ACK_STALE);
    if (reply.kind == SNAPSHOT_REPLY_CONTINUE) {
        snapshot_stream_cancel(groups->links, from, reply.group, reply.id);
    }
}

void snapshot_send_ack(struct groups *groups, node_id from, const struct snapshot_ack *ack)
{
    static const enum snapshot_reply_kind KINDS[] = {
        [SNAPSHOT_CONTINUE] = SNAPSHOT_REPLY_CONTINUE,
        [SNAPSHOT_INSTALLED] = SNAPSHOT_REPLY_INSTALLED,
        [SNAPSHOT_REFUSED] = SNAPSHOT_REPLY_REFUSED,
        [SNAPSHOT_BUSY] = SNAPSHOT_REPLY_BUSY,
    };
    struct snapshot_sender *sender = find_sender(groups, ack->group, from);
    if (sender == NULL || sender->stream.header.id != ack->id) {
        return;
    }
    const struct snapshot_reply reply = {
        .kind = KINDS[ack->status],
        .round = sender->stream.header.round,
        .next = ack->next_sequence,
        .room = UINT32_MAX,
        .index = sender->stream.header.index,
        .failure =
            ack->status == SNAPSHOT_REFUSED ? SNAPSHOT_FAILURE_REFUSED : SNAPSHOT_FAILURE_NONE,
    };
    take_reply(sender, &reply);
}

/* ---- a turn ---- */

/* Whether a stream continues after its leader's term. The cluster map is small, and its history can
 * be replaced, so its streams do not. */
static bool outlasts_term(const struct snapshot_stream *stream)
{
    return stream->acked_size > 0 && stream->header.group != CLUSTER_GROUP_ROOT;
}

static bool is_wanted(const struct snapshot_sender *sender)
{
    const struct snapshot_stream *stream = &sender->stream;
    const struct raft *raft = &stream->replica->raft;
    if (raft->role == RAFT_LEADER && raft->hard.term == sender->asked_in_term) {
        const struct raft_progress *progress = raft_progress_of(raft, stream->to);
        return progress != NULL && progress->state == RAFT_SNAPSHOT;
    }
    const bool is_deposed = raft->role != RAFT_LEADER || raft->hard.term != stream->header.term;
    Q_MARK_IF(SNAPSHOT_SEND_DEPOSED, is_deposed);
    return (!is_deposed || outlasts_term(stream)) &&
           raft_configuration_has_member(&raft->configuration, stream->to);
}

/* Without the leader's entries after the snapshot, the receiver would need another one at once. */
static bool has_lost_log(const struct snapshot_stream *stream)
{
    struct replica *replica = stream->replica;
    if (replica->raft.role != RAFT_LEADER || !log_sender_serves(replica)) {
        return false;
    }
    log_sender_refresh(replica);
    return stream->header.index < raft_history_start(&replica->raft);
}

static bool is_unanswered(const struct snapshot_sender *sender)
{
    const struct snapshot_stream *stream = &sender->stream;
    const uint64_t since_ms = max_u64(sender->heard_at_ms, stream->progress_at_ms);
    return stream->replica->ctx->now_ms - since_ms >=
           (stream->acked_size > 0 ? SNAPSHOT_SILENCE_MS_MAX : STALLED_MS);
}

static void tick_sender(struct snapshot_sender *sender)
{
    struct snapshot_stream *stream = &sender->stream;
    struct groups *groups = stream->replica->groups;
    if (stream->replica->quarantine.is_up) {
        withdraw_stream(sender); /* Chunks leave only below, so none follows the quarantine. */
        return;
    }
    struct peer *peer = links_peer(groups->links, stream->to);
    if (peer == NULL || !is_wanted(sender)) {
        const struct raft *raft = &stream->replica->raft;
        const struct raft_progress *progress =
            raft->role == RAFT_LEADER ? raft_progress_of(raft, stream->to) : NULL;
        if (progress != NULL && progress->match_index >= stream->header.index) {
            complete_stream(sender, stream->header.index); /* Raft saw the installation first. */
        } else {
            withdraw_stream(sender);
        }
        return;
    }
    if (is_unanswered(sender)) {
        peer->raft->stream_after_ms = groups->ctx->now_ms + OTHERS_FIRST_MS;
        fail_stream(sender, SNAPSHOT_FAILURE_SILENCE);
        return;
    }
    if (has_lost_log(stream)) {
        fail_stream(sender, SNAPSHOT_FAILURE_READ);
        return;
    }
    const int err = snapshot_stream_tick(stream);
    if (stream->source.is_miscounted) {
        quarantine_report_miscount(stream->replica, stream->header.index, &stream->source.tally,
                                   "snapshot");
    }
    if (err != Q_OK) {
        fail_stream(sender, SNAPSHOT_FAILURE_READ);
    } else if (outlasts_term(stream) && groups->ctx->now_ms >= sender->notice_at_ms) {
        const struct snapshot_transfer transfer = snapshot_stream_transfer(stream);
        notify_replicas(sender, &transfer);
    }
}

void snapshot_send_tick(struct groups *groups)
{
    struct list *next = NULL;
    for (struct list *at = groups->streams.next;
         at != &groups->streams && groups->ctx->failure == Q_OK; at = next) {
        next = at->next;
        tick_sender(sender_at(at));
    }
}

uint64_t snapshot_send_deadline(const struct groups *groups)
{
    uint64_t earliest = UINT64_MAX;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        const struct snapshot_stream *stream = &sender_at(at)->stream;
        const uint64_t at_ms = stream->replica->quarantine.is_up ? groups->ctx->now_ms
                                                                 : snapshot_stream_deadline(stream);
        earliest = at_ms < earliest ? at_ms : earliest;
    }
    return earliest;
}

raft_index snapshot_send_index(const struct replica *replica)
{
    const struct groups *groups = replica->groups;
    raft_index least = UINT64_MAX;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = at->next) {
        const struct snapshot_sender *sender = sender_at(at);
        if (sender->stream.replica == replica && sender->stream.header.index < least) {
            least = sender->stream.header.index;
        }
    }
    return least;
}

void snapshot_send_abort(struct replica *replica, enum snapshot_failure failure)
{
    struct groups *groups = replica->groups;
    struct list *next = NULL;
    for (struct list *at = groups->streams.next; at != &groups->streams; at = next) {
        next = at->next;
        if (sender_at(at)->stream.replica != replica) {
            continue;
        }
        if (failure != SNAPSHOT_FAILURE_NONE) {
            fail_stream(sender_at(at), failure);
        } else {
            withdraw_stream(sender_at(at));
        }
    }
}

void snapshot_send_leave(struct replica *replica)
{
    list_remove(&replica->stream_link);
    snapshot_send_abort(replica, SNAPSHOT_FAILURE_NONE);
}

void snapshot_send_stop(struct groups *groups)
{
    while (!list_is_empty(&groups->streams)) {
        stop_sender(sender_at(list_first(&groups->streams)));
    }
}

void snapshot_send_rebuild(struct replica *replica, node_id to)
{
    (void)find_or_begin(replica, to); /* If it must wait, the follower asks again. */
}

void snapshot_send_on_request(struct replica *replica,
                              node_id from,
                              const struct rebuild_request *request)
{
    const struct raft *raft = &replica->raft;
    if (raft->role != RAFT_LEADER || raft->hard.term != request->term ||
        replica->quarantine.is_up || raft_progress_of(raft, from) == NULL) {
        return;
    }
    replica->quarantine.requester = from;
    replica->quarantine.requested_at_ms = replica->ctx->now_ms;
    if (replica->quarantine.miscount == MISCOUNT_QUARANTINE) {
        /* One replica in quarantine is enough. */
        replica->quarantine.miscount = MISCOUNT_HAND_OVER;
    }
    if (replica->quarantine.miscount != MISCOUNT_NONE &&
        replica->ctx->now_ms < replica->quarantine.hand_over_at_ms) {
        return; /* The snapshot would read the whole shard, and fail again. */
    }
    if (raft->applied_index > request->applied) {
        snapshot_send_rebuild(replica, from);
    } else if (raft->log.last_index == raft->applied_index) {
        /* The quarantined replica needs a snapshot past its applied index, so propose an entry to
         * get there. */
        Q_MARK(FENCE_REQUEST_NEEDS_ENTRY);
        checksum_propose(replica);
    }
}
