/* A local Raft replica: feeds messages to Raft, and carries out Raft's effects. */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/raft/busy.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_admission.h"
#include "node/groups/follower_lag.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/inspect/trace.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/private.h"
#include "node/raft/raft_channel.h"
#include "node/raft/rollback_driver.h"

#define RING_FIRST         16 /* Initial log ring size, a power of two; most groups are idle. */
#define EFFECTS_MAX        64
#define STACK_ENTRIES_MAX  32
#define RING_ROOM_SPARE    8  /* Entries that Raft may add by itself, such as its no-op. */
#define COLLECT_MS_MAX     20 /* Time limit within a turn; far below an election timeout. */
#define STALL_POLL_MS      2
#define GROUP_STATE_FORMAT 5 /* 2 added members, 3 quarantine, 4 promise, 5 commit index. */
#define NOTE_COMMIT_MS     1000
/* The commit index is logged after NOTE_COMMIT_MS, or after this many bytes of entries, because
 * startup must keep in memory the entries that are not known to be committed. */
#define NOTE_COMMIT_SIZE ((uint64_t)1024 * 1024)
/* Size limit of a block that several entries share. The last entry of an idle group keeps a whole
 * block allocated, which no memory limit counts. */
#define SHARED_BLOCK_MAX ((size_t)16 * 1024 - sizeof(struct payload))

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

wal_lsn replica_save_state(struct replica *replica, struct raft_hard_state hard)
{
    const struct raft *raft = &replica->raft;
    /* Only up to what is durable here, or a crash might leave other entries at these indexes. */
    replica->noted_commit =
        raft->commit_index < raft->stable_index ? raft->commit_index : raft->stable_index;
    replica->noted_at_ms = replica->ctx->now_ms;
    replica->logged_since_noted = 0;
    const struct group_state state = {
        .hard = hard,
        .start_index = replica->raft.log.start_index,
        .start_term = replica->raft.log.start_term,
        .fenced_at = replica->fence.at,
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

/* ---- messages in ---- */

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

/* A follower that applies more slowly than it receives must not collect the difference in memory.
 * So it withholds its acknowledgements, which closes the leader's window without wasting what is
 * under way; the leader asks again after each heartbeat. Applying needs no further entries, so this
 * ends by itself. */
static bool is_applying_backlog(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    return (log_is_over_memory(replica->ctx) || (replica->is_stalled && !replica->awaits_scan)) &&
           raft->applied_index < raft->commit_index && !replica->fence.is_up &&
           replica->group != CLUSTER_GROUP_ROOT;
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
    if (wanted && message.entry_count > 0 &&
        (log_is_behind(groups->ctx) ||
         (is_applying_backlog(replica) && log_is_full(groups->ctx)))) {
        return true;
    }
    if (wanted && message.kind == RAFT_MSG_APPEND &&
        !disk_admission_takes_append(replica, &message, entries)) {
        return true;
    }
    if (!wanted || !replica->resume.is_done ||
        (snapshot_freezes_log(replica) && !is_welcome_while_installing(message.kind))) {
        Q_MARK_IF(REPLICA_INSTALLING_DEAF, wanted && replica->resume.is_done);
        return true;
    }
    copy_entries(entries, message.entry_count, room.blocks);
    if (snapshot_freezes_log(replica)) {
        message.commit = 0;
    }
    if (message.kind == RAFT_MSG_APPEND_REPLY && message.reject) {
        message.hint_index = log_sender_hint(replica, &message);
    }
    if (replica->groups->trace != NULL) {
        timer_control_catch_up(replica);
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

void replica_receive(struct replica *replica, node_id from, struct bytes body)
{
    struct raft_entry entries[STACK_ENTRIES_MAX];
    struct payload *blocks[STACK_ENTRIES_MAX];
    if (receive_in(replica, from, body, (struct entry_room){entries, blocks, STACK_ENTRIES_MAX})) {
        return;
    }
    const size_t count = raft_message_entry_count(body);
    const struct entry_room room = {heap_alloc_raw(count * sizeof(struct raft_entry)),
                                    heap_alloc_raw(count * sizeof(struct payload *)), count};
    const bool fits = receive_in(replica, from, body, room);
    Q_CHECK(fits);
    heap_free(room.blocks);
    heap_free(room.entries);
}

/* ---- effects ---- */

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

/* The commit index is not worth a log write of its own, but is occasionally added to one. Disaster
 * recovery uses it to judge the surviving replicas (node/control/disaster/recover.h). */
static bool is_commit_due(const struct replica *replica)
{
    return replica->raft.commit_index > replica->noted_commit &&
           (replica->ctx->now_ms >= replica->noted_at_ms + NOTE_COMMIT_MS ||
            replica->logged_since_noted >= NOTE_COMMIT_SIZE);
}

static void do_save(struct replica *replica, const struct raft_effect *effect)
{
    if (effect->has_hard) {
        (void)replica_save_state(replica, effect->hard);
    } else if (is_commit_due(replica)) {
        (void)replica_save_state(replica, replica->raft.saved_hard);
    }
    replica_log_entries(replica, effect->first, effect->last);
    const wal_lsn ticket = wal_appended(replica->ctx->wal);
    Q_CHECK(replica->save_count < RAFT_SAVES_MAX);
    if (replica->save_count == 0) {
        list_append(&replica->groups->saving, &replica->saving_link);
    }
    const size_t slot = (replica->save_first + replica->save_count) % RAFT_SAVES_MAX;
    replica->saves[slot] = (struct save_ticket){.number = effect->save, .ticket = ticket};
    replica->save_count++;
    replica->groups->events.entries_logged(replica->groups->events.owner, replica, effect->first,
                                           effect->last);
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

/* Appends the encoding of a Raft message and its entries to `out`. */
Q_FLATTEN static void write_raft_message(struct replica *replica,
                                         const struct raft_effect *effect,
                                         struct buf *out)
{
    struct raft_message message = effect->message;
    if (message.kind == RAFT_MSG_HEARTBEAT && node_has_version(replica->ctx, CLUSTER_VERSION_4)) {
        message.replicated = raft_replicated_index(&replica->raft);
    } else if (message.kind == RAFT_MSG_HEARTBEAT_REPLY &&
               node_has_version(replica->ctx, CLUSTER_VERSION_5)) {
        message.index = replica->raft.applied_index + 1;
    }
    replica_write_message(replica, &message, out);
    for (raft_index i = effect->first; i <= effect->last; i++) {
        replica_write_entry(raft_log_at(&replica->raft.log, i), out);
    }
}

static void gate_message(struct replica *replica, const struct raft_effect *effect)
{
    struct node_context *ctx = replica->ctx;
    if (replica->gated_count == GATED_MESSAGES_MAX) {
        return;
    }
    buf_clear(&ctx->scratch);
    write_raft_message(replica, effect, &ctx->scratch);
    const struct bytes body = buf_bytes(&ctx->scratch);
    Q_CHECK(body.data != NULL && body.size > 0);
    struct gated_message *gated = heap_alloc_raw(sizeof *gated + body.size);
    gated->save = effect->after_save;
    gated->to = effect->to;
    gated->channel = raft_channel_of(replica, &effect->message);
    gated->size = body.size;
    memcpy(gated->body, body.data, body.size);
    list_init(&gated->link);
    list_append(&replica->gated, &gated->link);
    replica->gated_count++;
    replica->gated_bytes += gated->size;
}

static void drop_gated(struct replica *replica, struct gated_message *gated)
{
    list_remove(&gated->link);
    replica->gated_count--;
    replica->gated_bytes -= gated->size;
    heap_free(gated);
}

static void do_send(struct replica *replica, const struct raft_effect *effect)
{
    struct groups *groups = replica->groups;
    if (effect->after_save > replica->raft.save_done) {
        gate_message(replica, effect);
        return;
    }
    if (effect->message.entry_count == 0) {
        buf_clear(&groups->ctx->scratch);
        write_raft_message(replica, effect, &groups->ctx->scratch);
        raft_batch_add(groups, effect->to, raft_channel_of(replica, &effect->message),
                       buf_bytes(&groups->ctx->scratch));
        return;
    }
    struct buf *out = links_send_begin_on(groups->links, effect->to, PEER_RAFT,
                                          raft_channel_of(replica, &effect->message));
    if (out != NULL) {
        write_raft_message(replica, effect, out);
        links_send_end(groups->links, effect->to);
    }
}

static void do_role(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    if (raft->role == RAFT_CANDIDATE && replica->role != RAFT_CANDIDATE) {
        replica->ctx->counters.elections_total++;
    }
    if (raft->leader != replica->leader || raft->role != replica->role) {
        log_event(LOG_INFO, "raft_role", "group=%u role=%s leader=%u term=%llu", replica->group,
                  raft_role_name(raft->role), raft->leader, (unsigned long long)raft->hard.term);
    }
    if (replica->role == RAFT_LEADER && raft->step_down != RAFT_STEP_DOWN_NONE) {
        log_event(LOG_INFO, "leader_stepped_down", "group=%u reason=%s", replica->group,
                  raft->step_down == RAFT_STEP_DOWN_DISK ? "disk_stalled" : "no_quorum");
    }
    if ((raft->role == RAFT_LEADER) != (replica->role == RAFT_LEADER)) {
        leader_notices_role_changed(replica->groups, raft->role == RAFT_LEADER);
    }
    role_history_note(&replica->role_history, raft, replica->ctx->now_ms);
    replica->role = raft->role;
    replica->term = raft->hard.term;
    replica->leader = raft->leader;
    checksum_schedule(replica);
    replica->groups->events.role_changed(replica->groups->events.owner, replica);
}

static void do_effect(struct replica *replica, const struct raft_effect *effect)
{
    switch (effect->kind) {
    case RAFT_EFFECT_SAVE: do_save(replica, effect); return;
    case RAFT_EFFECT_SEND:
        if (effect->message.kind != RAFT_MSG_APPEND_REPLY || !is_applying_backlog(replica)) {
            do_send(replica, effect);
        }
        return;
    case RAFT_EFFECT_APPLY: replica_apply(replica, effect->first, effect->last); return;
    case RAFT_EFFECT_READ:
        replica->groups->events.reads_confirmed(replica->groups->events.owner, replica,
                                                effect->context, effect->index);
        return;
    case RAFT_EFFECT_ROLE: do_role(replica); return;
    case RAFT_EFFECT_SNAPSHOT: snapshot_send_start(replica, effect->to); return;
    }
}

static void do_effects(struct replica *replica, const struct raft_effect *effects, size_t count)
{
    replica_sync_payloads(replica);
    if (replica->groups->trace != NULL) {
        raft_trace_effects(replica, effects, count);
    }
    for (size_t i = 0; i < count && replica->ctx->failure == Q_OK; i++) {
        do_effect(replica, &effects[i]);
    }
}

void replica_collect_output(struct replica *replica)
{
    struct raft_effect effects[EFFECTS_MAX];
    replica_make_room(replica, 0);
    do_effects(replica, effects, raft_collect_output(&replica->raft, effects, EFFECTS_MAX));
}

/* Raft hands out no further entries until those of its last APPLY are applied. */
static bool has_apply_left(const struct replica *replica)
{
    return replica->raft.applied_index < replica->raft.applying_index && !replica->fence.is_up &&
           !snapshot_is_installing(replica);
}

bool replica_collect(struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    struct raft_effect effects[EFFECTS_MAX];
    replica->is_stalled = false;
    if (has_apply_left(replica)) {
        replica_apply(replica, replica->raft.applied_index + 1, replica->raft.applying_index);
    }
    replica_make_room(replica, 0);
    size_t count = raft_collect(&replica->raft, effects, EFFECTS_MAX);
    bool in_time = true;
    while (count > 0 && ctx->failure == Q_OK) {
        do_effects(replica, effects, count);
        replica_make_room(replica, 0);
        in_time = ctx->env->monotonic_ms(ctx->env->context) < ctx->now_ms + COLLECT_MS_MAX;
        if (!in_time) {
            /* A long backlog to apply must not delay heartbeats, so the rest waits for the next
             * turn. */
            replica_touch(replica);
            break;
        }
        count = ctx->failure == Q_OK ? raft_collect(&replica->raft, effects, EFFECTS_MAX) : 0;
    }
    if (has_apply_left(replica) && !replica->is_stalled) {
        replica_touch(replica);
        in_time = false;
    }
    if (ctx->failure == Q_OK) {
        log_sender_send(replica);
    }
    replica_note_log(replica);
    return in_time;
}

/* ---- the log ---- */

void replica_log_done(struct replica *replica)
{
    struct groups *groups = replica->groups;
    const wal_lsn durable = wal_durable(groups->ctx->wal);
    while (replica->save_count > 0 && replica->saves[replica->save_first].ticket <= durable) {
        const uint64_t number = replica->saves[replica->save_first].number;
        replica->save_first = (replica->save_first + 1) % RAFT_SAVES_MAX;
        replica->save_count--;
        if (replica->groups->trace != NULL) {
            raft_trace_before(replica);
        }
        raft_persisted(&replica->raft, groups->ctx->now_ms, number);
        if (replica->groups->trace != NULL) {
            raft_trace_saved(replica);
        }
        replica->state_durable = true; /* The very first save includes a STATE record. */
        replica_touch(replica);
    }
    if (replica->save_count == 0) {
        list_remove(&replica->saving_link);
    }
    struct list *link = list_first(&replica->gated);
    while (link != NULL) {
        struct gated_message *gated = LIST_ITEM(link, struct gated_message, link);
        if (gated->save > replica->raft.save_done) {
            Q_MARK(REPLICA_GATE_WAITS);
            break;
        }
        raft_batch_add(groups, gated->to, gated->channel, bytes_of(gated->body, gated->size));
        drop_gated(replica, gated);
        link = list_first(&replica->gated);
    }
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

void replica_touch(struct replica *replica)
{
    if (list_is_empty(&replica->dirty_link)) {
        list_append(&replica->groups->dirty, &replica->dirty_link);
    }
}

bool replica_is_running(const struct replica *replica)
{
    return replica->resume.is_done && !snapshot_is_installing(replica);
}

void replica_tick(struct replica *replica)
{
    /* While a snapshot is being installed this replica must not campaign. */
    if (replica_is_running(replica)) {
        raft_expect_saves_at(&replica->raft, replica->ctx->log_due_ms);
        follower_lag_tick(replica);
        if (replica->groups->trace != NULL) {
            timer_control_apply(replica);
            raft_trace_before(replica);
        }
        raft_tick(&replica->raft, replica->ctx->now_ms);
        if (replica->groups->trace != NULL) {
            raft_trace_ticked(replica);
        }
    }
}

/* Logs the commit index of a quiesced group, which may have no further write to add it to for
 * days. */
static void note_last_commit(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    if (raft->quiet && raft->commit_index > replica->noted_commit &&
        raft->stable_index >= raft->commit_index) {
        (void)replica_save_state(replica, raft->saved_hard);
    }
}

void replica_schedule(struct replica *replica, uint64_t tick_at_ms)
{
    uint64_t at_ms = UINT64_MAX;
    append_batching_note(replica);
    liveness_follow(replica);
    note_last_commit(replica);
    if (replica_is_running(replica)) {
        at_ms = raft_next_deadline(&replica->raft);
        at_ms = tick_at_ms < at_ms ? tick_at_ms : at_ms;
        const uint64_t poll_at_ms = replica->ctx->now_ms + STALL_POLL_MS;
        at_ms = replica->is_stalled && poll_at_ms < at_ms ? poll_at_ms : at_ms;
    }
    timer_heap_set(&replica->groups->timers, &replica->timer, at_ms);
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

/* ---- lifecycle ---- */

struct replica *replica_new(struct groups *groups, group_id group)
{
    struct replica *replica = heap_alloc(sizeof *replica);
    replica->groups = groups;
    replica->ctx = groups->ctx;
    replica->group = group;
    replica->timer.rank = group;
    replica->capacity = RING_FIRST;
    replica->slots = heap_alloc(replica->capacity * sizeof *replica->slots);
    replica->payloads = heap_alloc(replica->capacity * sizeof *replica->payloads);
    /* No payload is held: payload_first > payload_last. */
    replica->payload_first = 1;
    list_init(&replica->dirty_link);
    list_init(&replica->saving_link);
    list_init(&replica->linger_link);
    list_init(&replica->gated);
    checksum_init(&replica->checks);
    quarantine_init(&replica->fence);
    list_init(&replica->stream_link);
    changes_init(&replica->changes);
    list_init(&replica->messages.records);
    reply_cache_init(&replica->outcomes);
    groups->events.replica_added(replica);
    return replica;
}

void replica_free(struct replica *replica)
{
    for (raft_index i = replica->payload_first; i <= replica->payload_last; i++) {
        payload_unref(*replica_payload_slot(replica, i));
    }
    struct list *link = list_first(&replica->gated);
    while (link != NULL) {
        drop_gated(replica, LIST_ITEM(link, struct gated_message, link));
        link = list_first(&replica->gated);
    }
    struct groups *groups = replica->groups;
    timer_heap_clear(&groups->timers, &replica->timer);
    list_remove(&replica->dirty_link);
    list_remove(&replica->saving_link);
    list_remove(&replica->linger_link);
    groups->log_bytes -= replica->log_bytes_noted;
    groups->ctx->log_memory -= replica->log_memory_noted;
    changes_clear(replica->groups, &replica->changes);
    recent_messages_clear(replica);
    reply_cache_clear(replica);
    machine_deinit(&replica->machine);
    groups->events.replica_freed(replica);
    heap_free(replica->witnesses);
    heap_free(replica->follower_lags);
    heap_free(replica->payloads);
    heap_free(replica->slots);
    heap_free(replica);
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
