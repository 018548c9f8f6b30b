/* Passes a peer's Raft messages to a local replica, unless the replica has no room for their
 * entries or may not run. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_admission.h"
#include "node/groups/follower_lag.h"
#include "node/raft/driver/driver.h"
#include "node/raft/inspect/timer_control.h"
#include "node/raft/inspect/trace.h"
#include "node/raft/log/append_batching.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/private.h"
#include "node/raft/rollback_driver.h"

#define STACK_ENTRIES_MAX 32
/* Size limit of a block that several entries share. The last entry of an idle group keeps a whole
 * block allocated, which no memory limit counts. */
#define SHARED_BLOCK_MAX ((size_t)16 * 1024 - sizeof(struct payload))

/* Copies the entries of an append out of the frame, which is freed soon, into blocks that
 * neighbouring entries share. For each entry with a payload, `out_blocks` gets a reference to its
 * block. */
static void copy_entries(struct raft_entry *entries, size_t count, struct payload **out_blocks)
{
    for (size_t i = 0; i < count;) {
        size_t size = entries[i].payload.size;
        size_t end = i + 1;
        while (end < count && size + entries[end].payload.size <= SHARED_BLOCK_MAX) {
            size += entries[end++].payload.size;
        }
        struct payload *block = payload_new(size);
        for (uint8_t *at = block->data; i < end; i++) {
            struct bytes *payload = &entries[i].payload;
            out_blocks[i] = payload->size > 0 ? payload_ref(block) : NULL;
            if (payload->size > 0) {
                payload->data = memcpy(at, payload->data, payload->size);
                at += payload->size;
            }
        }
        payload_unref(block);
    }
}

/* Keeps the blocks of the entries that Raft has stored, and releases the others. */
static void keep_payloads(struct replica *replica,
                          raft_index first,
                          const struct raft_entry *entries,
                          size_t count,
                          struct payload *const *blocks)
{
    const struct raft_log *log = &replica->raft.log;
    replica_sync_payloads(replica);
    for (size_t i = 0; i < count; i++) {
        if (entries[i].payload.size == 0) {
            continue;
        }
        const raft_index index = first + i;
        const bool kept = index > log->start_index && index <= log->last_index &&
                          raft_log_at(log, index)->payload.data == entries[i].payload.data;
        if (kept) {
            replica_set_payload(replica, index, blocks[i]);
        } else {
            Q_MARK(REPLICA_ENTRIES_DROPPED);
            payload_unref(blocks[i]);
        }
    }
}

static void note_freshness(struct replica *replica, const struct raft_message *message)
{
    const struct node_context *ctx = replica->ctx;
    if (message->kind != RAFT_MSG_APPEND && message->kind != RAFT_MSG_HEARTBEAT) {
        return;
    }
    if (message->term != replica->raft.hard.term) {
        return;
    }
    /* A heartbeat's `commit` is capped at this replica's log; its `index` is the leader's full
     * commit index. */
    const raft_index told = message->kind == RAFT_MSG_APPEND ? message->commit : message->index;
    if (told <= replica->raft.applied_index) {
        replica->fresh_at_ms = ctx->now_ms;
    } else if (replica->fresh_wanted <= replica->raft.applied_index) {
        /* A target that is still pending is kept: under load, a moving target would never be
         * met. */
        replica->fresh_wanted = told;
        replica->fresh_wanted_at_ms = ctx->now_ms;
    }
}

/* While a snapshot is being installed, a replica handles only votes and heartbeats: its log and
 * commit index must not change. */
static bool is_welcome_while_installing(enum raft_message_kind kind)
{
    return kind == RAFT_MSG_HEARTBEAT || kind == RAFT_MSG_VOTE || kind == RAFT_MSG_PRE_VOTE;
}

/* For a sender that lacks the last change of users, and would serve the old rights as leader
 * (front/acl/revocation.h). It gets no vote, confirms no read, and does not count towards a change
 * of voters. Returns false if the message must be dropped. */
static bool limit_outdated_sender(const struct raft *raft, struct raft_message *message)
{
    if (message->kind == RAFT_MSG_HEARTBEAT_REPLY) {
        message->context = 0;
    }
    if (message->kind == RAFT_MSG_PRE_VOTE) {
        return message->term < raft->hard.term; /* Raft refuses it, and tells its term. */
    }
    return message->kind != RAFT_MSG_VOTE && (message->kind != RAFT_MSG_APPEND_REPLY ||
                                              !raft_configuration_is_joint(&raft->configuration));
}

/* Room for the entries of one message. */
struct entry_room {
    struct raft_entry *entries;
    struct payload **blocks;
    size_t capacity;
};

/* Returns false, having done nothing, if the message needs more room. */
static bool receive_in(struct replica *replica,
                       node_id from,
                       uint64_t map_version,
                       struct bytes body,
                       struct entry_room room)
{
    const struct groups *groups = replica->groups;
    struct raft_entry *entries = room.entries;
    struct raft_message message;
    const int err = raft_message_decode(body, &message, entries, room.capacity);
    if (err == Q_ETOOBIG) {
        return false;
    }
    const bool wanted = err == Q_OK && message.from == from && message.to == groups->ctx->self;
    if (wanted) {
        rollback_driver_note_message(replica, from, &message);
    }
    if (wanted && map_version < groups->ctx->view.map->users_changed &&
        !limit_outdated_sender(&replica->raft, &message)) {
        return true;
    }
    if (wanted && message.entry_count > 0 &&
        (log_is_behind(groups->ctx) ||
         (replica_is_applying_backlog(replica) && log_is_full(groups->ctx)))) {
        return true;
    }
    if (wanted && message.kind == RAFT_MSG_APPEND &&
        !disk_admission_takes_append(replica, &message, entries)) {
        return true;
    }
    if (!wanted || !rollback_driver_admits(replica, &message) ||
        (replica_log_is_frozen(replica) && !is_welcome_while_installing(message.kind))) {
        Q_MARK_IF(REPLICA_INSTALLING_DEAF, wanted && replica->rollback_check.is_done);
        return true;
    }
    copy_entries(entries, message.entry_count, room.blocks);
    if (replica_log_is_frozen(replica)) {
        message.commit = 0;
    }
    if (message.kind == RAFT_MSG_APPEND_REPLY && message.reject) {
        message.hint_index = log_sender_hint(replica, &message);
    }
    if (replica->groups->trace != NULL) {
        if (timer_control_has_orders(replica)) {
            replica_tick(replica);
        }
        raft_trace_before(replica);
    }
    replica_make_room(replica, message.entry_count);
    raft_receive(&replica->raft, groups->ctx->now_ms, &message, entries);
    if (replica->groups->trace != NULL) {
        raft_trace_received(replica, &message);
    }
    replica_touch(replica);
    if (message.kind == RAFT_MSG_APPEND_REPLY) {
        append_batching_note_reply(replica, from);
        groups->events.replica_acknowledged(groups->events.owner, replica);
    } else if (message.kind == RAFT_MSG_HEARTBEAT_REPLY) {
        follower_lag_note_reply(replica, &message);
    }
    keep_payloads(replica, message.prev_index + 1, entries, message.entry_count, room.blocks);
    note_freshness(replica, &message);
    return true;
}

void replica_receive(struct replica *replica, node_id from, uint64_t map_version, struct bytes body)
{
    struct raft_entry entries[STACK_ENTRIES_MAX];
    struct payload *blocks[STACK_ENTRIES_MAX];
    if (receive_in(replica, from, map_version, body,
                   (struct entry_room){entries, blocks, STACK_ENTRIES_MAX})) {
        return;
    }
    const size_t count = raft_message_entry_count(body);
    const struct entry_room room = {heap_alloc_raw(count * sizeof(struct raft_entry)),
                                    heap_alloc_raw(count * sizeof(struct payload *)), count};
    const bool fits = receive_in(replica, from, map_version, body, room);
    Q_CHECK(fits);
    heap_free(room.blocks);
    heap_free(room.entries);
}
