/* Turns Raft's state into effects. This file makes no protocol decisions except what fits into a
 * message. Messages are built from each follower's progress, so that everything that happened in
 * one turn of the node's loop is sent together. */
#include "base/mark.h"
#include "core/raft/history.h"
#include "core/raft/raft_private.h"
#include "core/raft/shortcuts.h"

struct collector {
    struct raft_effect *effects;
    size_t max;
    size_t count;
};

static bool has_room(const struct collector *out)
{
    return out->count < out->max;
}

static struct raft_effect *add_effect(struct collector *out, enum raft_effect_kind kind)
{
    Q_CHECK(has_room(out));
    struct raft_effect *effect = &out->effects[out->count++];
    memset(effect, 0, sizeof *effect);
    effect->kind = kind;
    effect->first = 1; /* No entries: first > last. */
    return effect;
}

static bool hard_is_dirty(const struct raft *raft)
{
    return raft->hard.term != raft->saved_hard.term || raft->hard.vote != raft->saved_hard.vote;
}

static bool must_save(const struct raft *raft)
{
    return hard_is_dirty(raft) || raft->saving_index < raft->log.last_index;
}

/* Whether the leader's save can wait. Entries that no follower has been sent cannot commit, so the
 * leader syncs them only when it sends them. */
static bool save_lingers(const struct raft *raft)
{
    bool lingers =
        raft->role == RAFT_LEADER && raft->configuration.voter_count > 1 && !hard_is_dirty(raft);
    for (size_t i = 0; i < raft->progress_count && lingers; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        lingers =
            progress->id == raft->config.self ||
            (progress->next_index <= raft->saving_index + 1 && raft_append_delayed(raft, progress));
    }
    return lingers;
}

static void collect_save(struct raft *raft, struct collector *out)
{
    if (!must_save(raft) || raft->save_count == RAFT_SAVES_MAX || !has_room(out) ||
        save_lingers(raft)) {
        return;
    }
    Q_MARK_IF(RAFT_SAVES_OVERLAP, raft->save_count > 0);
    struct raft_effect *effect = add_effect(out, RAFT_EFFECT_SAVE);
    effect->save = ++raft->save_number;
    effect->has_hard = hard_is_dirty(raft);
    effect->hard = raft->hard;
    raft->saved_hard = effect->hard;
    effect->first = raft->saving_index + 1;
    effect->last = raft->log.last_index;
    raft->saving_index = raft->log.last_index;
    const size_t at = (raft->save_first + raft->save_count) % RAFT_SAVES_MAX;
    raft->saves[at] = (struct raft_save){
        .term = raft->hard.term,
        .last_index = raft->log.last_index,
        .last_term = raft_log_last_term(&raft->log),
        .emitted_at_ms = raft->now_ms,
    };
    raft->save_count++;
}

/* Returns the save that must complete for the current state to be durable, or 0 if it already
 * is. */
static uint64_t newest_save(const struct raft *raft)
{
    return raft->save_number > raft->save_done ? raft->save_number : 0;
}

static struct raft_effect *add_send(struct collector *out, const struct raft_message *message)
{
    struct raft_effect *effect = add_effect(out, RAFT_EFFECT_SEND);
    effect->to = message->to;
    effect->message = *message;
    return effect;
}

static void collect_outbox(struct raft *raft, struct collector *out)
{
    const bool saved = !must_save(raft);
    size_t kept = 0;
    for (size_t i = 0; i < raft->outbox_count; i++) {
        const bool is_gated = raft->is_gated[i];
        if (!has_room(out) || (is_gated && !saved)) {
            raft->is_gated[kept] = is_gated;
            raft->outbox[kept++] = raft->outbox[i];
            continue;
        }
        struct raft_effect *effect = add_send(out, &raft->outbox[i]);
        effect->after_save = is_gated ? newest_save(raft) : 0;
    }
    raft->outbox_count = kept;
}

static void collect_heartbeat(struct raft *raft,
                              struct raft_progress *progress,
                              struct collector *out)
{
    if (!progress->heartbeat_due || !has_room(out)) {
        return;
    }
    progress->heartbeat_due = false;
    /* Beyond match_index the follower may hold a different entry. */
    const raft_index commit =
        raft->commit_index < progress->match_index ? raft->commit_index : progress->match_index;
    const struct raft_message heartbeat = {
        .kind = RAFT_MSG_HEARTBEAT,
        .from = raft->config.self,
        .to = progress->id,
        .term = raft->hard.term,
        .commit = commit,
        .index = raft->commit_index,
        .context = raft_reads_context(raft),
        .quiet = raft->quiet,
    };
    (void)add_send(out, &heartbeat);
}

/* Returns the last index of a batch that starts at `first`, ends by `end`, and holds at most
 * `bytes_max` bytes or a single entry. */
static raft_index batch_end(
    const struct raft *raft, raft_index first, raft_index end, size_t bytes_max, size_t *out_bytes)
{
    raft_index last = first - 1;
    size_t bytes = 0;
    while (last < end) {
        const size_t size = raft_entry_size(raft_log_at(&raft->log, last + 1));
        if (bytes > 0 && bytes + size > bytes_max) {
            break;
        }
        bytes += size;
        last++;
    }
    *out_bytes = bytes;
    return last;
}

/* Whether the follower is owed an append, for new entries or a newer commit index. Followers apply
 * only what they know to be committed, so that news does not wait for the next heartbeat. A
 * follower would ignore a commit index beyond the entries sent to it. */
static bool has_unsent_commit(const struct raft *raft, const struct raft_progress *progress)
{
    const raft_index sent = progress->next_index - 1;
    const raft_index commit = raft->commit_index < sent ? raft->commit_index : sent;
    return sent < raft->log.last_index || progress->append_wanted || progress->commit_sent < commit;
}

/* A leader that is about to leave its group delays nothing, because it has no later chance to
 * send. */
bool raft_append_delayed(const struct raft *raft, const struct raft_progress *progress)
{
    return raft->config.linger_ms > 0 && raft->role == RAFT_LEADER &&
           progress->id != raft->config.self && progress->state == RAFT_REPLICATE &&
           !progress->is_released && has_unsent_commit(raft, progress) &&
           raft_configuration_has_voter(&raft->configuration, raft->config.self);
}

void raft_send_delayed(struct raft *raft, node_id follower)
{
    struct raft_progress *progress = raft_progress_mutable(raft, follower);
    if (progress != NULL) {
        progress->is_released = true;
    }
}

static bool append_is_due(const struct raft *raft, const struct raft_progress *progress)
{
    switch (progress->state) {
    case RAFT_PROBE: return !progress->probe_sent;
    case RAFT_REPLICATE:
        if (!raft_may_send_entries(progress, &raft->config.window) && !progress->append_wanted) {
            Q_MARK(RAFT_WINDOW_FULL);
            return false;
        }
        return has_unsent_commit(raft, progress) && !raft_append_delayed(raft, progress);
    case RAFT_SNAPSHOT: return false;
    }
    return false;
}

/* The log does not record the group's initial members. A later member must therefore start from a
 * snapshot, which has the configuration. */
static bool must_begin_with_snapshot(const struct raft *raft, const struct raft_progress *progress)
{
    return progress->next_index == 1 && !raft_configuration_has_member(&raft->base, progress->id);
}

struct raft_message raft_make_append(struct raft *raft,
                                     struct raft_progress *progress,
                                     raft_term prev_term,
                                     raft_index last,
                                     size_t bytes)
{
    const raft_index prev_index = progress->next_index - 1;
    const struct raft_message append = {
        .kind = RAFT_MSG_APPEND,
        .from = raft->config.self,
        .to = progress->id,
        .term = raft->hard.term,
        .prev_index = prev_index,
        .prev_term = prev_term,
        .commit = raft->commit_index,
        .index = raft->stable_index,
        .session = progress->session,
        .entry_count = (uint32_t)(last - prev_index),
    };
    progress->append_wanted = false;
    progress->is_released = last < raft->log.last_index; /* The rest follows at once. */
    progress->commit_sent = raft->commit_index < last ? raft->commit_index : last;
    if (progress->state == RAFT_PROBE) {
        progress->probe_sent = true;
        progress->probe_is_unacknowledged |= last > prev_index;
    } else if (last > prev_index) {
        raft_window_add(progress, &raft->config.window, last, bytes);
        progress->next_index = last + 1;
    }
    return append;
}

static void collect_append(struct raft *raft, struct raft_progress *progress, struct collector *out)
{
    if (!append_is_due(raft, progress) || !has_room(out) || raft_needs_history(raft, progress)) {
        return;
    }
    const raft_index prev_index = progress->next_index - 1;
    raft_term prev_term = 0;
    if (must_begin_with_snapshot(raft, progress) ||
        !raft_log_term(&raft->log, prev_index, &prev_term)) {
        if (raft->applied_index == 0) {
            return; /* There is no state to send yet. */
        }
        if (progress->recently_active) {
            raft_enter_snapshot(raft, progress);
        } else {
            Q_MARK(RAFT_SNAPSHOT_NOT_TO_DEAD);
            progress->probe_sent =
                true; /* No snapshot for a silent node: wait for a heartbeat reply. */
        }
        return;
    }
    size_t bytes = 0;
    const raft_index end =
        raft_may_send_entries(progress, &raft->config.window) ? raft->log.last_index : prev_index;
    const raft_index last =
        batch_end(raft, prev_index + 1, end, raft->config.append_bytes_max, &bytes);
    Q_MARK_IF(RAFT_APPEND_CUT, last < raft->log.last_index);
    const struct raft_message append = raft_make_append(raft, progress, prev_term, last, bytes);
    struct raft_effect *effect = add_send(out, &append);
    effect->first = prev_index + 1;
    effect->last = last;
}

static void collect_replication(struct raft *raft, struct collector *out)
{
    for (size_t i = 0; i < raft->progress_count; i++) {
        struct raft_progress *progress = &raft->progress[i];
        if (progress->id == raft->config.self) {
            continue;
        }
        collect_heartbeat(raft, progress, out);
        collect_append(raft, progress, out);
        if (progress->snapshot_due && has_room(out)) {
            struct raft_effect *effect = add_effect(out, RAFT_EFFECT_SNAPSHOT);
            effect->to = progress->id;
            effect->index = progress->snapshot_index;
            progress->snapshot_due = false;
        }
    }
}

static void collect_apply(struct raft *raft, struct collector *out)
{
    /* Applied state must not run ahead of this node's own durable log (decision 0005). Applying one
     * batch at a time keeps a turn short. */
    const raft_index end =
        raft->commit_index < raft->stable_index ? raft->commit_index : raft->stable_index;
    Q_MARK_IF(RAFT_COMMIT_AHEAD_OF_DISK, raft->commit_index > raft->stable_index);
    if (raft->applying_index >= end || raft->applied_index != raft->applying_index ||
        !has_room(out)) {
        return;
    }
    size_t bytes = 0;
    struct raft_effect *effect = add_effect(out, RAFT_EFFECT_APPLY);
    effect->first = raft->applying_index + 1;
    effect->last = batch_end(raft, effect->first, end, raft->config.apply_bytes_max, &bytes);
    raft->applying_index = effect->last;
}

static void collect_read_and_role(struct raft *raft, struct collector *out)
{
    if (raft->read_ready_pending && has_room(out)) {
        struct raft_effect *effect = add_effect(out, RAFT_EFFECT_READ);
        effect->context = raft->read_confirmed;
        effect->index = raft->read_ready_index;
        raft->read_ready_pending = false;
    }
    if (raft->role_changed && has_room(out)) {
        (void)add_effect(out, RAFT_EFFECT_ROLE);
        raft->role_changed = false;
    }
}

size_t raft_collect_output(struct raft *raft, struct raft_effect *out_effects, size_t max)
{
    Q_CHECK(max >= 16);
    struct collector out = {.effects = out_effects, .max = max, .count = 0};
    if (raft->role == RAFT_LEADER) {
        raft_leave_joint(raft);
    }
    collect_save(raft, &out);
    collect_outbox(raft, &out);
    if (raft->role == RAFT_LEADER) {
        raft_reads_start(raft);
        collect_replication(raft, &out);
        if (has_room(&out)) { /* All pending messages have been collected. */
            raft_step_down_if_removed(raft);
        }
    }
    return out.count;
}

size_t raft_collect(struct raft *raft, struct raft_effect *out_effects, size_t max)
{
    struct collector out = {
        .effects = out_effects, .max = max, .count = raft_collect_output(raft, out_effects, max)};
    collect_apply(raft, &out);
    collect_read_and_role(raft, &out);
    Q_CHECK(out.count <= max);
    return out.count;
}
