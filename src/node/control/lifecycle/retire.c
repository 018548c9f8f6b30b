/* Retires (deletes) replicas, and starts new ones at run time.
 *
 * A retired replica leaves a STATE record with its term, its vote and the end of its log, because
 * the node may get the group again. It must then neither vote twice in a term, nor vote for a
 * candidate that lacks what it acknowledged (its "promise"; raft_recover_promise). The order is:
 *   STATE (retired) and RESET in the log -> durable -> the group's rows are deleted from the engine
 *
 * A crash before the records are durable leaves the replica as it was. After a later crash the rows
 * may still exist, or reappear because their deletion was not flushed; startup then finds the STATE
 * and deletes them again. If the group has returned meanwhile, its new replica may start with the
 * old one's rows. That is safe, because they are a committed state, like a snapshot. If they were
 * quarantined, the STATE still says so.
 *
 * Nothing is kept of a group that has left the cluster.
 *
 * If an archiver still lacks the replica's entries, the RESET or FORGET record is written later
 * (raft/retention/log_tails.h).
 */
#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap_array.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/private.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/raft/replica.h"
#include "node/raft/retention/log_tails.h"
#include "node/raft/snapshot/snapshot.h"

#include <stdio.h>

/* After this many maximal election timeouts without contact, no leader relies on the replica. */
#define SILENCES 2
/* Interval between checks whether the deletion of rows is persistent. */
#define DELETE_POLL_MS 20
/* Interval between flush requests. A flush that was already running may not include the
 * deletion. */
#define FLUSH_AGAIN_MS 500

struct retired {
    group_id group;
    struct group_state state;
    wal_lsn ticket;       /* The rows may be deleted once the log is durable up to here. */
    bool is_deleted;      /* The rows are deleted, but a crash could bring them back. */
    bool is_clean;        /* The deletion is persistent. */
    uint64_t flush_at_ms; /* When to ask the engine for a flush next. */
    bool is_gone;         /* The group has left the cluster. */
    bool is_wanted;       /* Start a new replica once is_clean. */
    bool is_leaderless;   /* A leaderless shard; its STATE stays until is_clean. */
    uint8_t mark[16];     /* Leaderless: a unique value, written after the deletion. */
};

/* ---- the list of retired groups ---- */

static struct retired *find_retired(const struct control *control, group_id group)
{
    for (size_t i = 0; i < control->lifecycle->retired_count; i++) {
        if (control->lifecycle->retired[i].group == group) {
            return &control->lifecycle->retired[i];
        }
    }
    return NULL;
}

static void drop_retired(struct control *control, struct retired *retired)
{
    control->lifecycle->unclean_count -= !retired->is_clean;
    *retired = control->lifecycle->retired[--control->lifecycle->retired_count];
}

/* Adds an entry. The group's rows are deleted once the log is durable up to its current end. */
static struct retired *add_retired(struct control *control, group_id group)
{
    struct retired *known = find_retired(control, group);
    if (known != NULL) {
        drop_retired(control, known);
    }
    ARRAY_RESIZE(control->lifecycle->retired, control->lifecycle->retired_count + 1);
    struct retired *retired = &control->lifecycle->retired[control->lifecycle->retired_count++];
    *retired = (struct retired){.group = group, .ticket = wal_appended(control->ctx->wal)};
    control->lifecycle->unclean_count++;
    return retired;
}

void retire_remember(struct control *control, group_id group, const struct group_state *state)
{
    add_retired(control, group)->state = *state;
}

/* ---- retiring ---- */

static void cancel_leaving(struct control *control, struct replica *replica)
{
    if (replica->is_leaving) {
        replica->is_leaving = false;
        control->lifecycle->leaving_count--;
    }
}

void retire_replica(struct control *control, struct replica *replica)
{
    if (!replica->is_leaving) {
        replica->is_leaving = true;
        replica->leaving_since_ms = control->ctx->now_ms;
        control->lifecycle->leaving_count++;
    }
}

/* Returns the state that binds a later replica of the group on this node. It takes the maximum term
 * and the maximum index separately, because this log may end at a lower index but in a later term
 * than an earlier replica's. Any leader elected since this replica's removal is ahead in both,
 * because the removal was committed after all entries that the replica held. */
static struct group_state retire_state_left(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const raft_term last_term = raft_log_last_term(&raft->log);
    const raft_index last_index = raft->log.last_index;
    struct group_state state = {
        .hard = raft->hard,
        .fenced_at = replica->quarantine.at,
        .promised_term = last_term > raft->promised_term ? last_term : raft->promised_term,
        .promised_index = last_index > raft->promised_index ? last_index : raft->promised_index,
        .is_retired = true,
    };
    return state;
}

static void save_state(struct control *control, group_id group, const struct group_state *state)
{
    uint8_t bytes[GROUP_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    group_state_write(&w, state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(control->ctx->wal, group, bytes_of(bytes, writer_size(&w)));
}

void retire_keep_tail(struct control *control, const struct log_tail *tail)
{
    save_state(control, tail->group, &tail->state);
    log_tails_add(control->groups, tail);
}

static void keep_tail_of(struct control *control,
                         struct replica *replica,
                         struct group_state *state)
{
    const struct raft *raft = &replica->raft;
    if (raft->stable_index < raft->log.last_index && !replica_is_installing(replica)) {
        /* The promise covers the whole log, whose end may not have been written yet. */
        replica_log_entries(replica, raft->stable_index + 1, raft->log.last_index);
    }
    state->members = raft->configuration;
    state->committed = replica_durable_commit(replica);
    retire_keep_tail(control,
                     &(struct log_tail){replica->group, *state, replica->machine.time.offset_ms});
}

static void leave_group(struct control *control, struct replica *replica, struct group_state state)
{
    const group_id group = replica->group;
    log_event(LOG_INFO, "replica_retired", "group=%u term=%llu last=%llu", group,
              (unsigned long long)state.hard.term, (unsigned long long)state.promised_index);
    cancel_leaving(control, replica);
    if (state.promised_index > 0 && log_tails_want(control->groups, group)) {
        keep_tail_of(control, replica, &state);
        lifecycle_remove_replica(control, replica);
    } else {
        lifecycle_remove_replica(control, replica);
        /* STATE comes first, so that a log cut off between the two records shows a retired
         * replica. */
        save_state(control, group, &state);
        (void)wal_append_reset(control->ctx->wal, group);
    }
    retire_remember(control, group, &state);
}

void replica_reset(struct control *control, struct replica *replica, raft_term term)
{
    const group_id group = replica->group;
    const struct raft_hard_state hard = replica->raft.hard;
    const struct raft_hard_state first = {.term = term};
    leave_group(control, replica,
                (struct group_state){.hard = hard.term >= term ? hard : first, .is_retired = true});
    find_retired(control, group)->is_wanted = true;
}

void retire_and_restart(struct control *control, struct replica *replica)
{
    const group_id group = replica->group;
    leave_group(control, replica, retire_state_left(replica));
    find_retired(control, group)->is_wanted = true;
}

void retire_leaderless_replica(struct control *control, struct leaderless_replica *replica)
{
    const group_id group = replica->group;
    log_event(LOG_INFO, "copy_retired", "shard=%u", group);
    leaderless_replica_free(replica);
    const struct leaderless_state state = {.is_retired = true};
    uint8_t bytes[LEADERLESS_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    leaderless_state_write(&w, &state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(control->ctx->wal, group, bytes_of(bytes, writer_size(&w)));
    (void)wal_append_reset(control->ctx->wal, group);
    retire_remember_leaderless(control, group);
}

void retire_remember_leaderless(struct control *control, group_id group)
{
    struct retired *retired = add_retired(control, group);
    struct writer w = writer_of(retired->mark, sizeof retired->mark);
    retired->is_leaderless = true;
    write_u64(&w, control->ctx->identity.incarnation);
    write_u64(&w, retired->ticket);
    Q_CHECK(!w.failed);
}

bool retire_is_busy(const struct control *control, group_id group)
{
    return find_retired(control, group) != NULL;
}

/* Half of the room for log tails is reserved for tails with entries. */
void retire_keep_empty_tail(struct control *control, group_id group)
{
    if (log_tails_want(control->groups, group) && log_tails_find(control->groups, group) == NULL &&
        log_tails_count(control->groups) < LOG_TAILS_MAX / 2) {
        retire_keep_tail(control, &(struct log_tail){.group = group, .state.is_retired = true});
    }
}

void retire_forget_group(struct control *control, group_id group)
{
    struct replica *replica = groups_replica(control->groups, group);
    struct leaderless_replica *leaderless = groups_leaderless(control->groups, group);
    const struct retired *retired = find_retired(control, group);
    if (replica == NULL && leaderless == NULL && retired == NULL) {
        return;
    }
    if (leaderless != NULL) {
        leaderless_replica_free(leaderless);
    }
    if (replica != NULL && log_tails_want(control->groups, group)) {
        struct group_state state = retire_state_left(replica);
        keep_tail_of(control, replica, &state);
    }
    if (replica != NULL) {
        cancel_leaving(control, replica);
        lifecycle_remove_replica(control, replica);
    } else if (retired != NULL && retired->state.is_retired && retired->state.promised_index == 0) {
        retire_keep_empty_tail(control, group);
    }
    log_event(LOG_INFO, "group_forgotten", "group=%u", group);
    if (log_tails_find(control->groups, group) == NULL) {
        (void)wal_append_forget(control->ctx->wal, group);
    }
    add_retired(control, group)->is_gone = true;
}

static uint64_t leave_at_ms(const struct replica *replica)
{
    return max_u64(replica->raft.leader_heard_at_ms, replica->leaving_since_ms) +
           (uint64_t)SILENCES * replica->ctx->options.election_max_ms;
}

/* A leader is not retired. A snapshot install must finish first, so that no restart finds the
 * snapshot without its replica. */
static bool may_leave(const struct replica *replica)
{
    /* A leader that has stepped down in this turn still has messages to send. */
    const bool leads = replica->raft.role == RAFT_LEADER || replica->role == RAFT_LEADER;
    return replica->is_leaving && !leads && !replica_is_installing(replica) &&
           replica->ctx->now_ms >= leave_at_ms(replica);
}

/* ---- starting ---- */

static int restart_replica(struct control *control, group_id group, struct retired *retired)
{
    char error[512] = "";
    const int err = startup_start_empty_replica(
        control, group, retired != NULL ? &retired->state : NULL, error, sizeof error);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "%s", error);
        return err;
    }
    log_event(LOG_INFO, "replica_started", "group=%u", group);
    if (retired != NULL) {
        drop_retired(control, retired);
    }
    return Q_OK;
}

int lifecycle_ensure_replica(struct control *control, group_id group)
{
    struct replica *replica = groups_replica(control->groups, group);
    if (replica != NULL) {
        cancel_leaving(control, replica);
        return Q_OK;
    }
    struct retired *retired = find_retired(control, group);
    if (retired != NULL && !retired->is_clean) {
        retired->is_wanted = true;
        return Q_OK;
    }
    return restart_replica(control, group, retired);
}

/* ---- deleting rows ---- */

/* Whether the group's metadata row is absent from the engine's persistent state. Otherwise a new
 * replica would take the old applied index for its own, and cut its log off there. */
static bool is_persistent(struct node_context *ctx, group_id group)
{
    struct storage_key key;
    storage_key_meta(&key, group);
    struct engine_value value;
    const int err = ctx->engine->ops->get_persisted(ctx->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        engine_value_release(ctx->engine, &value);
    } else if (err != Q_ENOTFOUND) {
        node_fail_storage(ctx, err, "reading what a retired replica left in db/ failed");
    }
    return err == Q_ENOTFOUND;
}

/* A new leaderless replica must not find any row of the old one. So a unique marker row is written
 * after the deletion. Once the marker is persistent, so is the deletion. */
static int mark_deleted(struct node_context *ctx, const struct retired *retired)
{
    struct storage_key key;
    storage_key_gone(&key, retired->group);
    const struct engine_operation operation = {
        .kind = ENGINE_PUT,
        .key = storage_key_bytes(&key),
        .value = bytes_of(retired->mark, sizeof retired->mark),
    };
    return ctx->engine->ops->write(ctx->engine, &operation, 1);
}

static bool is_mark_persistent(struct node_context *ctx, const struct retired *retired)
{
    struct storage_key key;
    struct engine_value value;
    storage_key_gone(&key, retired->group);
    const int err = ctx->engine->ops->get_persisted(ctx->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        if (err != Q_ENOTFOUND) {
            node_fail_storage(ctx, err, "reading what a retired replica left in db/ failed");
        }
        return false;
    }
    const bool is_its = bytes_equal(value.bytes, bytes_of(retired->mark, sizeof retired->mark));
    engine_value_release(ctx->engine, &value);
    return is_its;
}

static bool is_deletion_persistent(struct node_context *ctx, const struct retired *retired)
{
    return retired->is_leaderless ? is_mark_persistent(ctx, retired)
                                  : retired->is_gone || is_persistent(ctx, retired->group);
}

/* is_persistent detects the deletion by the absence of the persistent metadata row. A row that is
 * not flushed yet would look deleted at once, and then appear with the next flush. So the deletion
 * waits until that row is persistent. */
static bool may_delete(struct node_context *ctx, const struct retired *retired)
{
    if (retired->is_leaderless || retired->is_gone || !is_persistent(ctx, retired->group)) {
        return true;
    }
    struct storage_key key;
    storage_key_meta(&key, retired->group);
    struct engine_value value;
    const int err = engine_get(ctx->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        engine_value_release(ctx->engine, &value);
    }
    node_check_read(ctx, err);
    return err == Q_ENOTFOUND;
}

/* Advances the deletion. Returns true once it is persistent; otherwise it is retried soon. */
static bool delete_rows(struct control *control, struct retired *retired)
{
    if (snapshot_is_ingesting(control->groups, retired->group) ||
        disk_is_stalled(control->groups)) {
        return false;
    }
    int err = Q_OK;
    if (!retired->is_deleted && may_delete(control->ctx, retired)) {
        retired->flush_at_ms = 0;
        /* A staged snapshot whose removal is not durable would bring the rows back at startup. */
        err = snapshot_sync_names(control->ctx);
        err = err == Q_OK ? groups_delete_rows(control->ctx, retired->group) : err;
        err = err == Q_OK && retired->is_leaderless ? mark_deleted(control->ctx, retired) : err;
        retired->is_deleted = err == Q_OK;
    }
    if (retired->is_deleted && is_deletion_persistent(control->ctx, retired)) {
        return true;
    }
    if (err == Q_OK && control->ctx->failure == Q_OK &&
        control->ctx->now_ms >= retired->flush_at_ms) {
        retired->flush_at_ms = control->ctx->now_ms + FLUSH_AGAIN_MS;
        err = control->ctx->engine->ops->flush(control->ctx->engine, false);
    }
    if (err != Q_OK && err != Q_EBUSY) {
        node_fail_storage(control->ctx, err, "deleting a retired replica from db/ failed");
    }
    return false;
}

/* Call once the retirement is durable in the log. Deletes the rows, and then starts a new replica
 * if one is wanted. */
static void clean_retired(struct control *control, struct retired *retired)
{
    if (!delete_rows(control, retired)) {
        return;
    }
    retired->is_clean = true;
    control->lifecycle->unclean_count--;
    if (retired->is_leaderless) {
        (void)wal_append_forget(control->ctx->wal, retired->group);
    }
    if (retired->is_gone || retired->is_leaderless) {
        drop_retired(control, retired);
        lifecycle_start_leaderless(control);
    } else if (retired->is_wanted && groups_wants_replica(control->ctx, retired->group)) {
        (void)restart_replica(control, retired->group, retired);
    }
}

void retire_tick(struct control *control)
{
    for (size_t i = groups_replica_count(control->groups);
         i > 0 && control->lifecycle->leaving_count > 0; i--) {
        if (may_leave(groups_replica_at(control->groups, i - 1))) {
            leave_group(control, groups_replica_at(control->groups, i - 1),
                        retire_state_left(groups_replica_at(control->groups, i - 1)));
        }
    }
    const wal_lsn durable = wal_durable(control->ctx->wal);
    if (control->lifecycle->unclean_count == 0 ||
        control->ctx->now_ms < control->lifecycle->retire_at_ms) {
        return;
    }
    control->lifecycle->retire_at_ms = control->ctx->now_ms + DELETE_POLL_MS;
    for (size_t i = control->lifecycle->retired_count;
         i > 0 && control->lifecycle->unclean_count > 0; i--) {
        struct retired *retired = &control->lifecycle->retired[i - 1];
        if (control->ctx->failure == Q_OK && !retired->is_clean && durable >= retired->ticket) {
            clean_retired(control, retired);
        }
    }
}

uint64_t retire_deadline(const struct control *control)
{
    uint64_t at_ms =
        control->lifecycle->unclean_count > 0 ? control->lifecycle->retire_at_ms : UINT64_MAX;
    for (size_t i = 0;
         i < groups_replica_count(control->groups) && control->lifecycle->leaving_count > 0; i++) {
        const struct replica *replica = groups_replica_at(control->groups, i);
        if (replica->is_leaving && leave_at_ms(replica) < at_ms) {
            at_ms = leave_at_ms(replica);
        }
    }
    /* An overdue replica waits for an event that causes a turn anyway, or for its leadership to
     * end, so a slow poll is enough. */
    const uint64_t soon_ms = control->ctx->now_ms + control->ctx->options.heartbeat_ms;
    return at_ms < soon_ms ? soon_ms : at_ms;
}

/* ---- startup ---- */

/* Finds the first group from `from` on that has rows. Returns false if there is none, or on a read
 * error, which is in *out_err. */
static bool next_group(struct node_context *ctx, group_id from, group_id *out_group, int *out_err)
{
    const struct engine_ops *ops = ctx->engine->ops;
    struct storage_key key;
    storage_key_space(&key, from, SPACE_META);
    struct engine_iterator *iterator =
        ops->iterator_new(ctx->engine, NULL, storage_key_bytes(&key), bytes_of(NULL, 0));
    const bool found = ops->iterator_next(iterator);
    if (found) {
        const struct bytes at = ops->iterator_key(iterator);
        Q_CHECK(at.size >= 4);
        *out_group = (group_id)at.data[0] << 24 | (group_id)at.data[1] << 16 |
                     (group_id)at.data[2] << 8 | at.data[3];
    }
    *out_err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    return found && *out_err == Q_OK;
}

int retire_find_rows(struct control *control, char *error, size_t error_size)
{
    group_id group = 0;
    int err = Q_OK;
    while (next_group(control->ctx, group, &group, &err)) {
        const bool is_gone = cluster_map_is_gone(control->ctx->view.map, CLUSTER_GONE_SHARD, group);
        if (is_gone && find_retired(control, group) == NULL) {
            add_retired(control, group)->is_gone = true;
        }
        if (group == UINT32_MAX) {
            break;
        }
        group++;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the groups in db/ cannot be listed: %s (%s); " START_ADVICE, err_text(err),
                       control->ctx->engine->ops->error_text(control->ctx->engine));
    }
    return err;
}
