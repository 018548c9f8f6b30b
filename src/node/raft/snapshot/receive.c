/* Receives snapshots: chooses the one stream that the node accepts at a time, and acknowledges its
 * chunks. A snapshot is committed state, so a stream that a leader has begun stays valid in later
 * terms. staging.h stores the chunks. */
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/links/peers.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"

#include <stdio.h>

/* Bounds of the buffer for chunks that wait for the disk. It also limits the bytes in flight. */
#define BUFFER_SIZE_MIN ((size_t)2 * 1024 * 1024)
#define BUFFER_SIZE_MAX ((size_t)32 * 1024 * 1024)
/* A stalled stream keeps other senders waiting for as long as its chunks took, up to this limit. */
#define PATIENCE_SPENT_MS_MAX 60000
/* That wait is extended by the time for a link to reconnect or, if the sender is heard, for a large
 * chunk to arrive. */
#define PATIENCE_SILENT_MS 1500
#define PATIENCE_HEARD_MS  15000
/* Competing offers that are further apart than this suggest that this node was cut off from all
 * peers. */
#define CONTEST_GAP_MS 3000
/* A longer wait for a chunk is a pause, and does not count as time spent. */
#define PAUSE_MS 1000

#define ADVICE                                                                                     \
    "do not delete it: leave this node stopped and let the others go on; started on an empty "     \
    "data directory it comes back as a new member"

static struct snapshot_transfer transfer_of(const struct groups *groups)
{
    const struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    return (struct snapshot_transfer){
        .group = incoming->at.group,
        .from = incoming->at.from,
        .to = groups->ctx->self,
        .phase = incoming->is_complete ? SNAPSHOT_PHASE_INSTALLING : SNAPSHOT_PHASE_COPYING,
        .index = incoming->at.index,
        .bytes_done = incoming->at.size,
        .bytes_total = incoming->total,
    };
}

static uint32_t room_of(const struct groups *groups)
{
    const size_t limit = ledger_limit(groups->ctx->ledger, LEDGER_BULK, BUFFER_SIZE_MAX);
    const size_t max = limit > BUFFER_SIZE_MIN ? limit : BUFFER_SIZE_MIN;
    const size_t queued = staging_status(groups->snapshots->staging).queued_size;
    return queued < max ? (uint32_t)(max - queued) : 0;
}

/* ---- replies ---- */

static void send_reply(struct groups *groups, node_id to, const struct snapshot_reply *reply)
{
    struct buf *out = links_send_begin(groups->links, to, PEER_SNAPSHOT_REPLY);
    if (out != NULL) {
        snapshot_reply_append(out, reply);
        links_send_end(groups->links, to);
    }
}

/* Replies to a message of a stream that is not being received. */
static void answer_other_stream(struct groups *groups,
                                node_id to,
                                const struct snapshot_data *data,
                                struct snapshot_reply reply)
{
    reply.group = data->group;
    reply.id = data->id;
    reply.round = data->round;
    send_reply(groups, to, &reply);
}

/* Tells the sender of the current stream the receiver's position. */
static void acknowledge_position(struct groups *groups, struct snapshot_reply reply)
{
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    incoming->room_told = room_of(groups);
    reply.group = incoming->at.group;
    reply.id = incoming->at.id;
    reply.round = incoming->round;
    reply.next = incoming->at.sequence;
    reply.durable = 0; /* Any part may turn out damaged, so the sender must keep its position. */
    reply.room = incoming->room_told;
    reply.index = incoming->at.index;
    send_reply(groups, incoming->at.from, &reply);
}

/* ---- ending a stream ---- */

static void forget_stream(struct groups *groups)
{
    groups->snapshots->incoming = (struct incoming_snapshot){0};
    staging_reset(groups->snapshots->staging);
}

static void drop_stream(struct groups *groups)
{
    const struct snapshot_transfer transfer = transfer_of(groups);
    (void)transfer_fail(groups, &transfer, SNAPSHOT_FAILURE_NONE);
    forget_stream(groups);
}

enum snapshot_failure snapshot_note_refusal(struct groups *groups,
                                            const struct snapshot_transfer *attempt,
                                            int err)
{
    Q_MARK(SNAPSHOT_STAGING_FAILED);
    log_event(LOG_WARN, "snapshot_refused", "from=%u reason=\"%s\" group=%u bytes=%llu",
              attempt->from, err_text(err), attempt->group,
              (unsigned long long)attempt->bytes_total);
    const enum snapshot_failure failure = err == Q_ENOSPC     ? SNAPSHOT_FAILURE_NO_SPACE
                                          : err == Q_ECORRUPT ? SNAPSHOT_FAILURE_CORRUPT
                                                              : SNAPSHOT_FAILURE_WRITE;
    (void)transfer_fail(groups, attempt, failure);
    return failure;
}

/* Undoes the arrival of the last chunk. The old state is still untouched, so the replica resumes
 * with it. */
static void reopen_stream(struct groups *groups)
{
    if (groups->snapshots->incoming.is_complete) {
        groups->snapshots->incoming.is_complete = false;
        installation_cancel(groups);
    }
}

static void refuse_stream(struct groups *groups, int err)
{
    reopen_stream(groups);
    const struct snapshot_transfer attempt = transfer_of(groups);
    const enum snapshot_failure failure = snapshot_note_refusal(groups, &attempt, err);
    acknowledge_position(
        groups, (struct snapshot_reply){.kind = SNAPSHOT_REPLY_REFUSED, .failure = failure});
    forget_stream(groups);
}

/* Whether the current stream can no longer end in an installation. */
static bool is_obsolete(const struct groups *groups)
{
    const struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    const struct replica *replica = groups_replica(groups, incoming->at.group);
    const struct peer *sender = links_peer(groups->links, incoming->at.from);
    return replica == NULL || replica->raft.role == RAFT_LEADER || sender == NULL ||
           (sender->incarnation != 0 && sender->incarnation != incoming->at.from_incarnation) ||
           snapshot_need_of(replica, 0, incoming->at.index) == SNAPSHOT_NEED_NONE ||
           groups->ctx->now_ms >= incoming->heard_at_ms + SNAPSHOT_SILENCE_MS_MAX;
}

static void drop_if_obsolete(struct groups *groups)
{
    const struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    if (incoming->at.index > 0 && !incoming->is_complete && is_obsolete(groups)) {
        drop_stream(groups);
    }
}

/* ---- the current stream ---- */

static int take_chunk(struct replica *replica, const struct snapshot_data *chunk)
{
    struct groups *groups = replica->groups;
    struct staging *staging = groups->snapshots->staging;
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    struct snapshot_progress *at = &incoming->at;
    disk_space_charge(groups, chunk->packed.size);
    /* The sender may have measured the snapshot since its offer. */
    const uint64_t total = max_u64(at->size + chunk->packed.size, at->size == 0 ? chunk->total : 0);
    if (!disk_admission_takes_snapshot(groups, at->group, total,
                                       minus_u64(at->size, staging_status(staging).queued_size))) {
        return Q_ENOSPC;
    }
    if (hash_bytes_seeded(chunk->packed, at->checksum) != chunk->checksum) {
        return Q_ECORRUPT;
    }
    const uint64_t waited_ms = groups->ctx->now_ms - incoming->chunk_at_ms;
    incoming->chunk_at_ms = groups->ctx->now_ms;
    incoming->contested_at_ms = 0;
    at->spent_ms += waited_ms < PAUSE_MS ? waited_ms : PAUSE_MS;
    at->sequence++;
    at->part_count += chunk->kind != SNAPSHOT_DATA_CHUNK;
    at->size += chunk->packed.size;
    at->checksum = chunk->checksum;
    staging_add(staging, chunk, at);
    if (chunk->kind == SNAPSHOT_DATA_LAST) {
        incoming->is_complete = true;
        installation_begin(replica, at->index, at->index_term);
    }
    return Q_OK;
}

static void continue_stream(struct replica *replica, const struct snapshot_data *data)
{
    struct groups *groups = replica->groups;
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    const uint32_t next = incoming->at.sequence;
    const bool is_chunk = data->kind != SNAPSHOT_DATA_OFFER;
    /* One snapshot is installed at a time. The sender repeats a chunk that is not taken. */
    const bool must_wait = data->kind == SNAPSHOT_DATA_LAST && groups_any_is_installing(groups);
    incoming->heard_at_ms = groups->ctx->now_ms;
    incoming->total = data->total;
    incoming->round = data->round > incoming->round ? data->round : incoming->round;
    Q_MARK_IF(SNAPSHOT_CHUNK_REPEATED, is_chunk && data->sequence < next);
    Q_MARK_IF(SNAPSHOT_CHUNK_AHEAD, is_chunk && data->sequence > next);
    struct snapshot_reply reply = {.kind = SNAPSHOT_REPLY_CONTINUE};
    if (incoming->is_complete) {
        Q_MARK(SNAPSHOT_CHUNK_INSTALLING);
    } else if (snapshot_need_of(replica, data->term, data->index) != SNAPSHOT_NEED_NOW) {
        return;
    } else if (data->sequence > next && data->round == incoming->round) {
        reply.kind = data->acked > next ? SNAPSHOT_REPLY_RESTARTED : SNAPSHOT_REPLY_GAP;
    } else if (data->sequence == next && is_chunk && !must_wait && room_of(groups) > 0) {
        const int err = take_chunk(replica, data);
        if (err != Q_OK) {
            refuse_stream(groups, err);
            return;
        }
    }
    const struct snapshot_transfer transfer = transfer_of(groups);
    (void)transfer_update(groups, &transfer);
    acknowledge_position(groups, reply);
}

/* ---- other streams ---- */

/* Counts another sender's offer against the current stream. Returns true once the current stream
 * has stalled for longer than starting over would take. */
static bool has_lost_contest(struct groups *groups)
{
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    const uint64_t now_ms = groups->ctx->now_ms;
    if (incoming->contested_at_ms == 0 || now_ms > incoming->contested_at_ms + CONTEST_GAP_MS ||
        staging_status(groups->snapshots->staging).is_busy) {
        incoming->contested_since_ms = now_ms;
    }
    incoming->contested_at_ms = now_ms;
    const bool is_heard = links_silent_ms(groups->links, incoming->at.from) < PATIENCE_SILENT_MS;
    const uint64_t spent_ms = incoming->at.spent_ms;
    return now_ms - incoming->contested_since_ms >=
           (is_heard ? PATIENCE_HEARD_MS : PATIENCE_SILENT_MS) +
               (spent_ms < PATIENCE_SPENT_MS_MAX ? spent_ms : PATIENCE_SPENT_MS_MAX);
}

/* Whether the offered stream may begin now, in place of the current one if there is one. */
static bool has_its_turn(struct groups *groups, node_id from, const struct snapshot_data *offer)
{
    const struct snapshot_progress *at = &groups->snapshots->incoming.at;
    if (groups->snapshots->incoming.is_complete || !overtaking_receive_yields(groups)) {
        return false;
    }
    if (at->index == 0 || at->from == from) {
        return at->index == 0 || offer->id > at->id; /* A sender has one stream to a node. */
    }
    /* A new leader that lacks the log after the current snapshot could not continue from it. */
    return (at->group == offer->group && offer->log_start > at->index) || has_lost_contest(groups);
}

static void defer_offer(struct groups *groups, node_id from, const struct snapshot_data *offer)
{
    Q_MARK(SNAPSHOT_RECEIVE_BUSY);
    answer_other_stream(groups, from, offer, (struct snapshot_reply){.kind = SNAPSHOT_REPLY_BUSY});
    const struct snapshot_transfer transfer = transfer_of(groups);
    if (transfer.index == 0) {
        return;
    }
    /* If the sender has given up the current stream, it answers this with a cancellation. */
    acknowledge_position(groups, (struct snapshot_reply){.kind = SNAPSHOT_REPLY_CONTINUE});
    if (transfer.group == offer->group) {
        transfer_notify(groups, from, &transfer);
    }
}

static void begin_stream(struct replica *replica, node_id from, const struct snapshot_data *offer)
{
    struct groups *groups = replica->groups;
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    if (incoming->at.index > 0) {
        Q_MARK(SNAPSHOT_STREAM_REPLACED);
        drop_stream(groups);
    }
    staging_reset(groups->snapshots->staging);
    *incoming = (struct incoming_snapshot){
        .at = {.group = offer->group,
               .from = from,
               .from_incarnation = links_peer(groups->links, from)->incarnation,
               .id = offer->id,
               .index = offer->index,
               .index_term = offer->index_term},
        .total = offer->total,
        .chunk_at_ms = groups->ctx->now_ms,
    };
    if (disk_admission_takes_snapshot(groups, offer->group, offer->total, 0)) {
        continue_stream(replica, offer);
    } else {
        refuse_stream(groups, Q_ENOSPC);
    }
}

/* Whether the sender's log is enough, as it is when another node's snapshot was just installed. */
static bool can_follow_log(const struct replica *replica, const struct snapshot_data *offer)
{
    const raft_index committed = replica->raft.commit_index;
    return !replica->quarantine.is_up && committed > 0 && committed >= offer->log_start;
}

static void consider_stream(struct replica *replica, node_id from, const struct snapshot_data *data)
{
    struct groups *groups = replica->groups;
    const struct raft *raft = &replica->raft;
    const enum snapshot_need need = snapshot_need_of(replica, data->term, data->index);
    const bool is_outdated = data->term < raft->hard.term || raft->role == RAFT_LEADER;
    if (need == SNAPSHOT_NEED_LATER) {
        return;
    }
    if (need == SNAPSHOT_NEED_NONE || can_follow_log(replica, data)) {
        Q_MARK(SNAPSHOT_CHUNK_NOT_NEEDED);
        const raft_index index = need == SNAPSHOT_NEED_NONE ? data->index : raft->commit_index;
        answer_other_stream(
            groups, from, data,
            (struct snapshot_reply){.kind = SNAPSHOT_REPLY_INSTALLED, .index = index});
    } else if (is_outdated || data->kind != SNAPSHOT_DATA_OFFER || data->sequence > 0) {
        Q_MARK_IF(SNAPSHOT_CHUNK_OF_OLD_TERM, is_outdated);
        Q_MARK_IF(SNAPSHOT_CHUNK_NO_START, !is_outdated);
        answer_other_stream(groups, from, data,
                            (struct snapshot_reply){.kind = SNAPSHOT_REPLY_REFUSED});
    } else if (has_its_turn(groups, from, data)) {
        begin_stream(replica, from, data);
    } else {
        defer_offer(groups, from, data);
    }
}

/* ---- public functions ---- */

void snapshot_receive_data(struct groups *groups, node_id from, struct reader *r)
{
    struct snapshot_data data;
    if (!snapshot_data_read(r, &data)) {
        return;
    }
    drop_if_obsolete(groups);
    const struct snapshot_progress *at = &groups->snapshots->incoming.at;
    const bool is_current = at->index > 0 && at->from == from && at->id == data.id &&
                            at->group == data.group &&
                            at->from_incarnation == links_peer(groups->links, from)->incarnation;
    struct replica *replica = groups_replica(groups, data.group);
    if (data.kind == SNAPSHOT_DATA_CANCEL) {
        if (is_current && !groups->snapshots->incoming.is_complete) {
            drop_stream(groups);
        }
    } else if (replica == NULL) {
        /* A first offer may be ahead of this node's map, and is repeated. */
        if (data.sequence > 0) {
            answer_other_stream(groups, from, &data,
                                (struct snapshot_reply){.kind = SNAPSHOT_REPLY_REFUSED});
        }
    } else if (replica->rollback_check.is_done && is_current) {
        continue_stream(replica, &data);
    } else if (replica->rollback_check.is_done) {
        consider_stream(replica, from, &data);
    }
}

void snapshot_receive_tick(struct groups *groups)
{
    struct snapshots *snapshots = groups->snapshots;
    transfers_expire(groups, groups->ctx->now_ms);
    overtaking_receive_tick(groups);
    drop_if_obsolete(groups);
    if (!staging_status(snapshots->staging).is_busy) {
        return;
    }
    if (staging_poll(snapshots->staging, &snapshots->incoming.at)) {
        reopen_stream(groups); /* The reply to the sender's next message makes it rewind. */
    }
    const struct staging_status status = staging_status(snapshots->staging);
    if (snapshots->incoming.at.index == 0) {
        return;
    }
    if (status.failure != Q_OK && status.phase == STAGING_RECEIVING) {
        refuse_stream(groups, status.failure);
    } else if (status.failure != Q_OK) {
        node_fail_storage(groups->ctx, status.failure, "installing snapshots/ into db/ failed");
    } else if (status.phase == STAGING_INGESTED && !groups_any_is_installing(groups)) {
        forget_stream(groups); /* The shard was dropped meanwhile. */
    } else if (status.phase == STAGING_INGESTED && installation_complete(groups)) {
        acknowledge_position(groups, (struct snapshot_reply){.kind = SNAPSHOT_REPLY_INSTALLED});
        forget_stream(groups);
    } else if (room_of(groups) / 2 > snapshots->incoming.room_told) {
        acknowledge_position(groups, (struct snapshot_reply){.kind = SNAPSHOT_REPLY_CONTINUE});
    }
}

uint64_t snapshot_receive_deadline(const struct groups *groups)
{
    return groups_any_is_installing(groups) ? groups->ctx->now_ms + 1
                                            : staging_deadline(groups->snapshots->staging);
}

void snapshot_receive_leave(const struct replica *replica)
{
    struct groups *groups = replica->groups;
    const struct snapshot_progress *at = &groups->snapshots->incoming.at;
    if (replica_is_installing(replica)) {
        groups->installation = (struct installation){0};
    }
    overtaking_receive_leave(replica);
    if (at->index > 0 && at->group == replica->group && !groups->snapshots->incoming.is_complete) {
        forget_stream(groups);
    }
    transfer_end(groups, replica->group, groups->ctx->self, 0);
}

bool snapshot_is_ingesting(const struct groups *groups, group_id group)
{
    return groups->snapshots->incoming.is_complete && groups->snapshots->incoming.at.group == group;
}

void snapshot_receive_stop(struct groups *groups)
{
    overtaking_receive_stop(groups);
    groups->snapshots->incoming = (struct incoming_snapshot){0};
    groups->installation = (struct installation){0};
}

int snapshot_recover(struct groups *groups, char *error, size_t error_size)
{
    struct incoming_snapshot *incoming = &groups->snapshots->incoming;
    const char *path = "snapshots/install";
    int err = overtaking_recover(groups->ctx);
    if (err == Q_OK) {
        path = "snapshots/ingest";
        err = staging_recover(groups->snapshots->staging, &incoming->at);
        incoming->heard_at_ms = groups->ctx->now_ms;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the staged snapshot %s cannot be installed into db/: %s%s", path,
                       err_text(err), err == Q_ECORRUPT ? "; " ADVICE : "");
    }
    return err;
}

void snapshots_init(struct groups *groups)
{
    groups->snapshots = heap_alloc(sizeof *groups->snapshots);
    groups->snapshots->staging = staging_new(groups->ctx);
    list_init(&groups->snapshots->records);
}

void snapshots_deinit(struct groups *groups)
{
    transfers_expire(groups, UINT64_MAX);
    staging_free(groups->snapshots->staging);
    heap_free(groups->snapshots);
}
