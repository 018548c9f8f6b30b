/* The state of a local Raft replica, which all folders of node/raft use: its STATE record, the
 * payloads of its log, and whether it may run. The folder `driver` runs the replica. */
#include "node/raft/replica.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/raft/private.h"

#define RING_ROOM_SPARE    8 /* Entries that Raft may add by itself, such as its no-op. */
#define GROUP_STATE_FORMAT 5 /* 2 added members, 3 quarantine, 4 promise, 5 commit index. */

/* ---- the group's STATE record ---- */

void group_state_write(struct writer *w, const struct group_state *state)
{
    write_u8(w, GROUP_STATE_FORMAT);
    write_u64(w, state->hard.term);
    write_u32(w, state->hard.vote);
    write_u64(w, state->start_index);
    write_u64(w, state->start_term);
    write_u64(w, state->fenced_at);
    write_u64(w, state->promised_term);
    write_u64(w, state->promised_index);
    write_u8(w, state->is_retired);
    raft_configuration_encode(&state->members, w);
    write_u64(w, state->committed);
}

bool group_state_read(struct bytes in, struct group_state *out_state)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    out_state->hard.term = read_u64(&r);
    out_state->hard.vote = read_u32(&r);
    out_state->start_index = read_u64(&r);
    out_state->start_term = read_u64(&r);
    out_state->members = (struct raft_configuration){0};
    out_state->fenced_at = format >= 3 ? read_u64(&r) : 0;
    out_state->promised_term = format >= 4 ? read_u64(&r) : 0;
    out_state->promised_index = format >= 4 ? read_u64(&r) : 0;
    const uint8_t is_retired = format >= 4 ? read_u8(&r) : 0;
    out_state->is_retired = is_retired == 1;
    out_state->knows_members = format >= 2 && !out_state->is_retired;
    const bool is_known = format >= 1 && format <= GROUP_STATE_FORMAT && is_retired <= 1;
    if (is_known && format >= 2 && raft_configuration_decode(&r, &out_state->members) != Q_OK) {
        return false;
    }
    out_state->committed = format >= 5 ? read_u64(&r) : 0;
    return is_known && reader_is_done(&r);
}

raft_index replica_durable_commit(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return min_u64(max_u64(raft->commit_index, replica->noted_commit), raft->stable_index);
}

wal_lsn replica_save_state(struct replica *replica, struct raft_hard_state hard)
{
    /* Only up to what is durable here, or a crash might leave other entries at these indexes. */
    replica->noted_commit = replica_durable_commit(replica);
    replica->noted_at_ms = replica->ctx->now_ms;
    replica->logged_since_noted = 0;
    const struct group_state state = {
        .hard = hard,
        .start_index = replica->raft.log.start_index,
        .start_term = replica->raft.log.start_term,
        .fenced_at = replica->quarantine.at,
        .promised_term = replica->raft.promised_term,
        .promised_index = replica->raft.promised_index,
        .members = replica->raft.base,
        .committed = replica->noted_commit,
    };
    uint8_t bytes[GROUP_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    group_state_write(&w, &state);
    Q_CHECK(!w.failed);
    return wal_append_state(replica->ctx->wal, replica->group, bytes_of(bytes, writer_size(&w)));
}

/* ---- payloads ---- */

Q_NOINLINE static void resize_ring(struct replica *replica, size_t capacity)
{
    struct raft_entry *slots = heap_alloc(capacity * sizeof *slots);
    heap_free(raft_log_grow(&replica->raft.log, slots, capacity));
    replica->slots = slots;
    struct payload **payloads = heap_alloc(capacity * sizeof *payloads);
    for (raft_index i = replica->payload_first; i <= replica->payload_last; i++) {
        payloads[i & (capacity - 1)] = *replica_payload_slot(replica, i);
    }
    heap_free(replica->payloads);
    replica->payloads = payloads;
    replica->capacity = capacity;
}

void replica_make_room(struct replica *replica, size_t count)
{
    if (raft_log_room(&replica->raft.log) >= count + RING_ROOM_SPARE) {
        return;
    }
    Q_MARK(REPLICA_RING_GROWS);
    size_t capacity = replica->capacity;
    const size_t held = (size_t)(replica->raft.log.last_index - replica->raft.log.start_index);
    while (capacity - held < count + RING_ROOM_SPARE + 1) {
        capacity *= 2;
    }
    resize_ring(replica, capacity);
}

void replica_shrink_ring(struct replica *replica)
{
    const size_t held = (size_t)(replica->raft.log.last_index - replica->raft.log.start_index);
    const size_t capacity = log_ring_shrunk(replica->capacity, held);
    if (capacity < replica->capacity) {
        resize_ring(replica, capacity);
    }
}

void replica_sync_payloads(struct replica *replica)
{
    const struct raft_log *log = &replica->raft.log;
    while (replica->payload_last > log->last_index &&
           replica->payload_last >= replica->payload_first) {
        payload_unref(*replica_payload_slot(replica, replica->payload_last));
        replica->payload_last--;
    }
    while (replica->payload_first <= replica->payload_last &&
           replica->payload_first <= log->start_index) {
        payload_unref(*replica_payload_slot(replica, replica->payload_first));
        replica->payload_first++;
    }
    if (replica->payload_first > replica->payload_last) {
        replica->payload_first = log->start_index + 1;
        replica->payload_last = log->start_index;
    }
    while (replica->payload_last < log->last_index) {
        replica->payload_last++;
        *replica_payload_slot(replica, replica->payload_last) = NULL;
    }
}

void replica_set_payload(struct replica *replica, raft_index index, struct payload *payload)
{
    Q_CHECK(index >= replica->payload_first && index <= replica->payload_last);
    struct payload **slot = replica_payload_slot(replica, index);
    payload_unref(*slot);
    *slot = payload;
}

/* ---- the log and messages ---- */

void replica_log_entries(struct replica *replica, raft_index first, raft_index last)
{
    for (raft_index i = first; i <= last; i++) {
        const struct raft_entry *entry = raft_log_at(&replica->raft.log, i);
        hlc_observe(&replica->clock, entry->hlc);
        const struct wal_entry record = {
            .stream = replica->group,
            .index = i,
            .term = entry->term,
            .hlc = entry->hlc,
            .kind = (uint8_t)entry->kind,
            .payload = entry->payload,
        };
        (void)wal_append_entry(replica->ctx->wal, &record);
        replica->logged_since_noted += entry->payload.size + LOG_ENTRY_MEMORY;
    }
}

void replica_write_message(const struct replica *replica,
                           const struct raft_message *message,
                           struct buf *out)
{
    struct writer w =
        writer_of(buf_reserve(out, 4 + RAFT_MESSAGE_SIZE_MAX), 4 + RAFT_MESSAGE_SIZE_MAX);
    write_u32(&w, replica->group);
    raft_message_encode(message, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

void replica_write_entry(const struct raft_entry *entry, struct buf *out)
{
    struct writer w = writer_of(buf_reserve(out, RAFT_ENTRY_HEADER_SIZE), RAFT_ENTRY_HEADER_SIZE);
    raft_entry_encode_header(entry, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    buf_append(out, entry->payload);
}

void replica_note_log(struct replica *replica)
{
    struct groups *groups = replica->groups;
    groups->log_bytes += replica->raft.log.bytes;
    groups->log_bytes -= replica->log_bytes_noted;
    replica->log_bytes_noted = replica->raft.log.bytes;
    const uint64_t held = replica->raft.log.last_index - replica->raft.log.start_index;
    groups->ctx->log_memory -= replica->log_memory_noted;
    replica->log_memory_noted =
        replica->raft.log.bytes + held * (LOG_ENTRY_MEMORY - RAFT_ENTRY_OVERHEAD);
    groups->ctx->log_memory += replica->log_memory_noted;
}

/* ---- scheduling and status ---- */

void replica_touch(struct replica *replica)
{
    if (list_is_empty(&replica->dirty_link)) {
        list_append(&replica->groups->dirty, &replica->dirty_link);
    }
}

bool replica_is_running(const struct replica *replica)
{
    return replica->rollback_check.is_done && !replica_is_installing(replica);
}

uint64_t replica_age_ms(const struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    /* A new leader knows what its predecessors committed only from the first commit of its own term
     * on. */
    if (replica->raft.role != RAFT_LEADER ||
        replica->raft.applied_index < replica->raft.term_start_index) {
        return replica->fresh_at_ms == 0 ? UINT64_MAX : ctx->now_ms - replica->fresh_at_ms;
    }
    /* A leader is as fresh as the moment at which a quorum was last heard from. */
    struct raft_tally heard[REPLICAS_MAX];
    const struct raft *raft = &replica->raft;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        heard[i].id = progress->id;
        heard[i].value = progress->id == ctx->self ? ctx->now_ms : progress->heard_at_ms;
    }
    const uint64_t quorum_at =
        raft_configuration_agreed(&raft->configuration, heard, raft->progress_count);
    return quorum_at == 0 ? UINT64_MAX : ctx->now_ms - quorum_at;
}

bool replica_is_filling(const struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const struct raft *raft = &replica->raft;
    /* A learner is still filling: the entry that makes it a voter follows everything that it must
     * catch up with. */
    if (!raft_configuration_has_voter(&replica->machine.meta.members, ctx->self)) {
        return true;
    }
    /* The first members of a group are voters from index 0, even if they were down at its creation
     * or are added again, so the map must agree. */
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, replica->group);
    if (shard == NULL || !cluster_members_have(&shard->replicas, ctx->self)) {
        return true;
    }
    return replica->fresh_at_ms == 0 &&
           (raft->applied_index == 0 || raft->applied_index < replica->fresh_wanted);
}

struct bytes replica_batch_replies(const struct replica *replica)
{
    return buf_bytes(&replica->groups->replies);
}

bool replica_is_applying_backlog(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return (log_is_over_memory(replica->ctx) || (replica->is_stalled && !replica->awaits_scan)) &&
           raft->applied_index < raft->commit_index && !replica->quarantine.is_up &&
           replica->group != CLUSTER_GROUP_ROOT;
}

bool replica_is_installing(const struct replica *replica)
{
    return replica->groups->installation.replica == replica;
}

bool replica_log_is_frozen(const struct replica *replica)
{
    return replica_is_installing(replica) && !replica->groups->installation.keeps_log;
}
