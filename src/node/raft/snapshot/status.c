#include "node/raft/snapshot/status.h"

#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/raft/snapshot/snapshot_private.h"

#define RATE_INTERVAL_MS 2000
/* Without news for this long, the rate is reported as 0. */
#define RATE_VALID_MS 6000
/* A notice of another node's transfer makes this node keep the log for this long. Senders repeat it
 * every second. */
#define NOTICE_VALID_MS 10000
/* A failed transfer stays listed for this long, unless it is attempted again. */
#define FAILURE_KEPT_MS 30000

static struct transfer_record *record_at(struct list *link)
{
    return LIST_ITEM(link, struct transfer_record, link);
}

struct transfer_record *transfer_find(const struct groups *groups, group_id group, node_id to)
{
    const struct list *records = &groups->snapshots->records;
    for (struct list *at = records->next; at != records; at = at->next) {
        if (record_at(at)->transfer.group == group && record_at(at)->transfer.to == to) {
            return record_at(at);
        }
    }
    return NULL;
}

static void sample_rate(struct transfer_record *record, uint64_t now_ms, bool is_new)
{
    struct snapshot_transfer *transfer = &record->transfer;
    const uint64_t took_ms = now_ms - record->sampled_at_ms;
    if (is_new || transfer->bytes_done < record->sampled_size || took_ms > RATE_VALID_MS) {
        transfer->rate = 0;
    } else if (took_ms >= RATE_INTERVAL_MS / (transfer->rate > 0 ? 1 : 4)) {
        transfer->rate = (transfer->bytes_done - record->sampled_size) * 1000 / took_ms;
    } else {
        return;
    }
    record->sampled_at_ms = now_ms;
    record->sampled_size = transfer->bytes_done;
}

struct transfer_record *transfer_update(struct groups *groups, const struct snapshot_transfer *now)
{
    struct transfer_record *record = transfer_find(groups, now->group, now->to);
    if (record == NULL) {
        record = heap_alloc(sizeof *record);
        list_append(&groups->snapshots->records, &record->link);
    } else if (record->has_ended) {
        *record = (struct transfer_record){.link = record->link};
    }
    const struct snapshot_transfer before = record->transfer;
    const bool is_new = before.index != now->index || before.from != now->from;
    record->transfer = *now;
    record->transfer.rate = before.rate;
    record->transfer.attempts = before.attempts + is_new;
    record->transfer.failure = before.failure;
    if (before.failure == SNAPSHOT_FAILURE_NO_SPACE && now->bytes_done == 0) {
        /* So far the sender only measures the size. */
        record->transfer.phase = SNAPSHOT_PHASE_WAITING;
    }
    if (now->phase == SNAPSHOT_PHASE_INSTALLING ||
        (now->bytes_total > 0 && now->bytes_total < now->bytes_done)) {
        record->transfer.bytes_total = now->bytes_done;
    }
    record->is_abandoned &= !is_new;
    record->expires_at_ms = UINT64_MAX;
    sample_rate(record, groups->ctx->now_ms, is_new);
    return record;
}

struct transfer_record *transfer_fail(struct groups *groups,
                                      const struct snapshot_transfer *attempt,
                                      enum snapshot_failure failure)
{
    struct transfer_record *record = transfer_find(groups, attempt->group, attempt->to);
    if (record != NULL && attempt->from == groups->ctx->self &&
        record->transfer.from != attempt->from && record->transfer.index > 0) {
        return record; /* Another node's transfer goes on, and needs its log. */
    }
    record = transfer_update(groups, attempt);
    struct snapshot_transfer *transfer = &record->transfer;
    transfer->phase = SNAPSHOT_PHASE_WAITING;
    transfer->index = 0;
    transfer->bytes_done = 0;
    transfer->rate = 0;
    transfer->failure = failure;
    record->expires_at_ms =
        groups->ctx->now_ms +
        (failure != SNAPSHOT_FAILURE_NONE ? FAILURE_KEPT_MS : TRANSFER_GRACE_MS);
    return record;
}

void transfer_end(struct groups *groups, group_id group, node_id to, uint64_t hold_ms)
{
    struct transfer_record *record = transfer_find(groups, group, to);
    if (record != NULL) {
        record->has_ended = true;
        record->expires_at_ms = groups->ctx->now_ms + hold_ms;
        transfers_expire(groups, groups->ctx->now_ms);
    }
}

void transfers_expire(struct groups *groups, uint64_t now_ms)
{
    const struct list *records = &groups->snapshots->records;
    struct list *next = NULL;
    for (struct list *at = records->next; at != records; at = next) {
        next = at->next;
        if (record_at(at)->expires_at_ms <= now_ms) {
            list_remove(at);
            heap_free(record_at(at));
        }
    }
}

void transfer_notify(struct groups *groups, node_id to, const struct snapshot_transfer *transfer)
{
    struct buf *out = links_send_begin(groups->links, to, PEER_SNAPSHOT_NOTICE);
    if (out != NULL) {
        snapshot_notice_append(out, transfer);
        links_send_end(groups->links, to);
    }
}

void snapshot_receive_notice(struct groups *groups, struct reader *r)
{
    const node_id self = groups->ctx->self;
    struct snapshot_transfer notice;
    if (!snapshot_notice_read(r, &notice) || groups_replica(groups, notice.group) == NULL ||
        notice.from == self || links_peer(groups->links, notice.to) == NULL) {
        return;
    }
    const struct transfer_record *known = transfer_find(groups, notice.group, notice.to);
    if (known != NULL && known->transfer.index > notice.index) {
        return; /* The notice is for a replaced stream, whose sender does not know yet. */
    }
    if (notice.phase != SNAPSHOT_PHASE_WAITING) {
        transfer_update(groups, &notice)->expires_at_ms = groups->ctx->now_ms + NOTICE_VALID_MS;
    } else if (known != NULL && known->transfer.from == notice.from) {
        transfer_end(groups, notice.group, notice.to, TRANSFER_GRACE_MS);
    }
}

uint64_t snapshot_sent_count(const struct groups *groups)
{
    return groups->snapshots->sent_count;
}

size_t snapshot_transfer_count(const struct groups *groups)
{
    const struct list *records = &groups->snapshots->records;
    size_t count = 0;
    for (struct list *at = records->next; at != records; at = at->next) {
        count += !record_at(at)->has_ended;
    }
    return count;
}

struct snapshot_transfer snapshot_transfer_at(const struct groups *groups, size_t place)
{
    struct list *at = groups->snapshots->records.next;
    for (size_t passed = 0; record_at(at)->has_ended || passed < place; at = at->next) {
        passed += !record_at(at)->has_ended;
    }
    struct snapshot_transfer transfer = record_at(at)->transfer;
    if (groups->ctx->now_ms > record_at(at)->sampled_at_ms + RATE_VALID_MS) {
        transfer.rate = 0;
    }
    return transfer;
}

const char *snapshot_failure_text(enum snapshot_failure failure)
{
    switch (failure) {
    case SNAPSHOT_FAILURE_NONE: break;
    case SNAPSHOT_FAILURE_REFUSED:
        return "the receiver refused the snapshot; its log has the cause";
    case SNAPSHOT_FAILURE_NO_SPACE: return "the receiver's disk has no space for the snapshot";
    case SNAPSHOT_FAILURE_WRITE: return "the receiver could not write the snapshot to its disk";
    case SNAPSHOT_FAILURE_READ: return "the sender could not read its data";
    case SNAPSHOT_FAILURE_CORRUPT: return "the snapshot was damaged in transit";
    case SNAPSHOT_FAILURE_SILENCE: return "the other node stopped answering";
    case SNAPSHOT_FAILURE_LOG_SPACE: return "no disk space was left for the log after the snapshot";
    }
    return "";
}

static bool holds_log_of(const struct transfer_record *record, const struct replica *replica)
{
    return record->transfer.group == replica->group && record->transfer.to != replica->ctx->self &&
           record->transfer.index > 0 && !record->is_abandoned;
}

raft_index snapshot_log_needed_after(const struct replica *replica)
{
    const struct list *records = &replica->groups->snapshots->records;
    raft_index least = snapshot_send_index(replica);
    for (struct list *at = records->next; at != records; at = at->next) {
        if (holds_log_of(record_at(at), replica) && record_at(at)->transfer.index < least) {
            least = record_at(at)->transfer.index;
        }
    }
    return least;
}

void snapshot_abandon(struct replica *replica)
{
    snapshot_send_abort(replica, SNAPSHOT_FAILURE_LOG_SPACE);
    const struct list *records = &replica->groups->snapshots->records;
    for (struct list *at = records->next; at != records; at = at->next) {
        record_at(at)->is_abandoned |= holds_log_of(record_at(at), replica);
    }
}
