/* Advances a local replica's Raft, and carries out its effects: writes the log, sends messages, and
 * applies entries. */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/raft/busy.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/groups/follower_lag.h"
#include "node/links/peers.h"
#include "node/raft/apply/apply.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/driver/driver.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/inspect/role_history.h"
#include "node/raft/inspect/trace.h"
#include "node/raft/log/append_batching.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/private.h"
#include "node/raft/raft_channel.h"
#include "node/raft/snapshot/snapshot.h"

#define EFFECTS_MAX    64
#define COLLECT_MS_MAX 20 /* Time limit within a turn; far below an election timeout. */
#define STALL_POLL_MS  2
#define NOTE_COMMIT_MS 1000
/* The commit index is logged after NOTE_COMMIT_MS, or after this many bytes of entries, because
 * startup must keep in memory the entries that are not known to be committed. */
#define NOTE_COMMIT_SIZE ((uint64_t)1024 * 1024)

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
    /* A leader can replace committed entries after most disks were rolled back. The commit index in
     * the log must not pass to the new entries. */
    const bool is_commit_void =
        effect->first <= effect->last && effect->first <= replica->noted_commit;
    if (is_commit_void) {
        replica->noted_commit = effect->first - 1;
    }
    if (effect->has_hard) {
        (void)replica_save_state(replica, effect->hard);
    } else if (is_commit_void || is_commit_due(replica)) {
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

/* Appends the encoding of a Raft message and its entries to `out`. */
Q_FLATTEN static void write_raft_message(struct replica *replica,
                                         const struct raft_effect *effect,
                                         struct buf *out)
{
    struct raft_message message = effect->message;
    if (message.kind == RAFT_MSG_HEARTBEAT) {
        message.replicated = raft_replicated_index(&replica->raft);
    } else if (message.kind == RAFT_MSG_HEARTBEAT_REPLY) {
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
    victims_follow(replica);
    replica->groups->events.role_changed(replica->groups->events.owner, replica);
}

static void do_effect(struct replica *replica, const struct raft_effect *effect)
{
    switch (effect->kind) {
    case RAFT_EFFECT_SAVE: do_save(replica, effect); return;
    case RAFT_EFFECT_SEND:
        if (effect->message.kind != RAFT_MSG_APPEND_REPLY ||
            !replica_is_applying_backlog(replica)) {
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
    return replica->raft.applied_index < replica->raft.applying_index && replica_is_usable(replica);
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

void replica_drop_gated(struct replica *replica)
{
    struct list *link = list_first(&replica->gated);
    while (link != NULL) {
        drop_gated(replica, LIST_ITEM(link, struct gated_message, link));
        link = list_first(&replica->gated);
    }
}
