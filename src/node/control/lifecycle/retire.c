/* Replicas that are stopped for good, and replicas that are started at run time.
 *
 * A replica that goes leaves a STATE record behind, for the node may get the group again: its term,
 * its vote, and how far its log went. It must neither vote twice in a term nor grant a vote to
 * somebody who lacks what it acknowledged (raft_recover_promise). The order is:
 *
 *   STATE (retired) and RESET in the log -> durable -> the group's rows are deleted from the engine
 *
 * A crash before the first is durable leaves the replica as it was. After one behind it rows may be
 * there, or come back because their deletion was not persistent: a start finds the STATE and
 * deletes them again. Should the group have come back meanwhile, its new replica may find itself
 * with the rows of the old one. They are a state that was committed, as a snapshot is one, and what
 * was wrong about them is said by the fence, which stays in STATE.
 *
 * Of a group that is gone from the cluster nothing is kept.
 */
#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/private.h"
#include "node/leaderless/copies.h"
#include "node/raft/groups.h"
#include "node/raft/replica.h"

#include <stdio.h>

/* No leader has spoken for so many of the longest election timeouts: none counts on this replica.
 */
#define SILENCES 2
/* Between two looks at whether deleted rows are gone for good. */
#define DELETE_POLL_MS 20
/* A flush that was asked for when one was under way may have begun before the deletion. */
#define FLUSH_AGAIN_MS 500

struct retired {
    group_id group;
    struct group_state state;
    wal_ticket ticket;    /* Once it is durable the rows may go. */
    bool is_deleted;      /* They are, as long as nothing crashes ... */
    bool is_clean;        /* ... and for good. */
    uint64_t flush_at_ms; /* The engine is asked to make it so, again if need be. */
    bool is_gone;         /* And so is the group. */
    bool is_wanted;       /* It is to be started again when they are gone. */
    bool is_copy;         /* Of a leaderless shard: STATE says so until it is clean. */
    uint8_t mark[16];     /* COPY: written behind the deletion. */
};

/* ---- the table ---- */

static struct retired *find(const struct node *node, group_id group)
{
    for (size_t i = 0; i < node->lifecycle->retired_count; i++) {
        if (node->lifecycle->retired[i].group == group) {
            return &node->lifecycle->retired[i];
        }
    }
    return NULL;
}

static void drop(struct node *node, struct retired *retired)
{
    node->lifecycle->unclean_count -= !retired->is_clean;
    *retired = node->lifecycle->retired[--node->lifecycle->retired_count];
}

/* Its rows, if there are any, go when the log is durable up to here. */
static struct retired *add(struct node *node, group_id group)
{
    struct retired *known = find(node, group);
    if (known != NULL) {
        drop(node, known);
    }
    node->lifecycle->retired =
        heap_realloc(node->lifecycle->retired,
                     (node->lifecycle->retired_count + 1) * sizeof *node->lifecycle->retired);
    struct retired *retired = &node->lifecycle->retired[node->lifecycle->retired_count++];
    *retired = (struct retired){.group = group, .ticket = wal_appended(node->wal)};
    node->lifecycle->unclean_count++;
    return retired;
}

void retire_remember(struct node *node, group_id group, const struct group_state *state)
{
    add(node, group)->state = *state;
}

void retire_deinit(struct node *node)
{
    heap_free(node->lifecycle->retired);
    node->lifecycle->retired = NULL;
    node->lifecycle->retired_count = 0;
}

/* ---- going ---- */

static void stay(struct replica *replica)
{
    if (replica->is_leaving) {
        replica->is_leaving = false;
        replica->node->lifecycle->leaving_count--;
    }
}

void groups_retire(struct node *node, struct replica *replica)
{
    if (!replica->is_leaving) {
        replica->is_leaving = true;
        replica->leaving_since_ms = node->now_ms;
        node->lifecycle->leaving_count++;
    }
}

/* What a later replica of the group here is bound by. Term and index are looked at one by one: the
 * last entry of this log may be an older one than that of the log before, but a later one in
 * order. Whoever may be elected since this replica was removed is ahead of both, because the entry
 * that removed it was committed behind all it held. */
struct group_state retire_state_left(const struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const raft_term last_term = raft_log_last_term(&raft->log);
    const raft_index last_index = raft->log.last_index;
    struct group_state state = {
        .hard = raft->hard,
        .fenced_at = replica->fence.at,
        .promised_term = last_term > raft->promised_term ? last_term : raft->promised_term,
        .promised_index = last_index > raft->promised_index ? last_index : raft->promised_index,
        .is_retired = true,
    };
    return state;
}

static void leave(struct replica *replica, struct group_state state)
{
    struct node *node = replica->node;
    const group_id group = replica->group;
    log_event(LOG_INFO, "replica_retired", "group=%u term=%llu last=%llu", group,
              (unsigned long long)state.hard.term, (unsigned long long)state.promised_index);
    stay(replica);
    groups_remove(node, replica);
    uint8_t bytes[GROUP_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    group_state_write(&w, &state);
    Q_CHECK(!w.failed);
    /* In this order: a log that is cut off between the two is one of a retired replica. */
    (void)wal_append_state(node->wal, group, bytes_of(bytes, writer_size(&w)));
    (void)wal_append_reset(node->wal, group);
    retire_remember(node, group, &state);
}

void groups_begin_anew(struct replica *replica, raft_term term)
{
    struct node *node = replica->node;
    const group_id group = replica->group;
    const struct raft_hard_state hard = replica->raft.hard;
    const struct raft_hard_state first = {.term = term};
    leave(replica,
          (struct group_state){.hard = hard.term >= term ? hard : first, .is_retired = true});
    find(node, group)->is_wanted = true;
}

void groups_retire_copy(struct node *node, struct copy *copy)
{
    const group_id group = copy->group;
    log_event(LOG_INFO, "copy_retired", "shard=%u", group);
    copy_free(copy);
    const struct copy_state state = {.is_retired = true};
    uint8_t bytes[COPY_STATE_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    copy_state_write(&w, &state);
    Q_CHECK(!w.failed);
    (void)wal_append_state(node->wal, group, bytes_of(bytes, writer_size(&w)));
    (void)wal_append_reset(node->wal, group);
    retire_remember_copy(node, group);
}

void retire_remember_copy(struct node *node, group_id group)
{
    struct retired *retired = add(node, group);
    struct writer w = writer_of(retired->mark, sizeof retired->mark);
    retired->is_copy = true;
    write_u64(&w, node->identity.incarnation);
    write_u64(&w, retired->ticket);
    Q_CHECK(!w.failed);
}

bool retire_is_busy(const struct node *node, group_id group)
{
    return find(node, group) != NULL;
}

void groups_forget(struct node *node, group_id group)
{
    struct replica *replica = node_replica(node, group);
    struct copy *copy = node_copy(node, group);
    if (replica == NULL && copy == NULL && find(node, group) == NULL) {
        return;
    }
    if (copy != NULL) {
        copy_free(copy);
    }
    if (replica != NULL) {
        stay(replica);
        groups_remove(node, replica);
    }
    log_event(LOG_INFO, "group_forgotten", "group=%u", group);
    (void)wal_append_forget(node->wal, group);
    add(node, group)->is_gone = true;
}

static uint64_t leave_at_ms(const struct replica *replica)
{
    const uint64_t heard_at_ms = replica->raft.leader_heard_at_ms;
    const uint64_t since_ms = replica->leaving_since_ms;
    return (heard_at_ms > since_ms ? heard_at_ms : since_ms) +
           (uint64_t)SILENCES * replica->node->options.election_max_ms;
}

/* A leader is heard by itself; and a snapshot that is being installed comes to its end, so that no
 * start finds it without its replica. */
static bool may_leave(const struct replica *replica)
{
    /* One that has stepped down in this turn has its last words still to say. */
    const bool leads = replica->raft.role == RAFT_LEADER || replica->role == RAFT_LEADER;
    return replica->is_leaving && !leads && !snapshot_is_installing(replica) &&
           replica->node->now_ms >= leave_at_ms(replica);
}

/* ---- coming ---- */

static int start(struct node *node, group_id group, struct retired *retired)
{
    char error[512] = "";
    const int err = recovery_start_anew(node, group, retired != NULL ? &retired->state : NULL,
                                        error, sizeof error);
    if (err != Q_OK) {
        node_fail(node, err, "%s", error);
        return err;
    }
    log_event(LOG_INFO, "replica_started", "group=%u", group);
    if (retired != NULL) {
        drop(node, retired);
    }
    return Q_OK;
}

int groups_start_replica_now(struct node *node, group_id group)
{
    struct replica *replica = node_replica(node, group);
    if (replica != NULL) {
        stay(replica);
        return Q_OK;
    }
    struct retired *retired = find(node, group);
    if (retired != NULL && !retired->is_clean) {
        retired->is_wanted = true;
        return Q_OK;
    }
    return start(node, group, retired);
}

/* ---- a turn ---- */

/* What is persistent of the group says nothing of this life any more: a replica that is started
 * again would take the old applied index for its own, and cut its log off there (seed 871604). */
static bool is_persistent(struct node *node, group_id group)
{
    struct storage_key key;
    storage_key_meta(&key, group);
    struct engine_value value;
    const int err = node->engine->ops->get_persisted(node->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        engine_value_release(node->engine, &value);
    } else if (err != Q_ENOTFOUND) {
        node_fail_storage(node, err, "reading what a retired replica left in db/ failed");
    }
    return err == Q_ENOTFOUND;
}

/* A copy that is started again could not use any row of the old one: so one is written behind their
 * deletion, other than at any time before. When that is persistent, so is the deletion. */
static int mark_deleted(struct node *node, const struct retired *retired)
{
    struct storage_key key;
    storage_key_gone(&key, retired->group);
    const struct engine_operation operation = {
        .kind = ENGINE_PUT,
        .key = storage_key_bytes(&key),
        .value = bytes_of(retired->mark, sizeof retired->mark),
    };
    return node->engine->ops->write(node->engine, &operation, 1);
}

static bool is_mark_persistent(struct node *node, const struct retired *retired)
{
    struct storage_key key;
    struct engine_value value;
    storage_key_gone(&key, retired->group);
    const int err = node->engine->ops->get_persisted(node->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        if (err != Q_ENOTFOUND) {
            node_fail_storage(node, err, "reading what a retired replica left in db/ failed");
        }
        return false;
    }
    const bool is_its = bytes_equal(value.bytes, bytes_of(retired->mark, sizeof retired->mark));
    engine_value_release(node->engine, &value);
    return is_its;
}

static bool is_deletion_persistent(struct node *node, const struct retired *retired)
{
    return retired->is_copy ? is_mark_persistent(node, retired)
                            : retired->is_gone || is_persistent(node, retired->group);
}

/* is_persistent waits for the persistent applied index to go. One that has yet to become persistent
 * would seem gone at once, and come with the next flush: so the deletion waits for it. */
static bool may_delete(struct node *node, const struct retired *retired)
{
    if (retired->is_copy || retired->is_gone || !is_persistent(node, retired->group)) {
        return true;
    }
    struct storage_key key;
    storage_key_meta(&key, retired->group);
    struct engine_value value;
    const int err = engine_get(node->engine, storage_key_bytes(&key), &value);
    if (err == Q_OK) {
        engine_value_release(node->engine, &value);
    }
    node_judge_read(node, err);
    return err == Q_ENOTFOUND;
}

/* True when the rows are gone for good; else it is looked at again soon. */
static bool delete (struct node *node, struct retired *retired)
{
    int err = Q_OK;
    if (!retired->is_deleted && may_delete(node, retired)) {
        retired->flush_at_ms = 0;
        /* A staged snapshot whose removal is not durable would bring the rows back at a start. */
        err = snapshot_sync_names(node);
        err = err == Q_OK ? groups_delete_rows(node, retired->group) : err;
        err = err == Q_OK && retired->is_copy ? mark_deleted(node, retired) : err;
        retired->is_deleted = err == Q_OK;
    }
    if (retired->is_deleted && is_deletion_persistent(node, retired)) {
        return true;
    }
    if (err == Q_OK && node->failure == Q_OK && node->now_ms >= retired->flush_at_ms) {
        retired->flush_at_ms = node->now_ms + FLUSH_AGAIN_MS;
        err = node->engine->ops->flush(node->engine, false);
    }
    if (err != Q_OK && err != Q_EBUSY) {
        node_fail_storage(node, err, "deleting a retired replica from db/ failed");
    }
    return false;
}

/* The log says that the replica is gone: now its rows may go. */
static void clean(struct node *node, struct retired *retired)
{
    if (!delete (node, retired)) {
        return;
    }
    retired->is_clean = true;
    node->lifecycle->unclean_count--;
    if (retired->is_copy) {
        (void)wal_append_forget(node->wal, retired->group);
    }
    if (retired->is_gone || retired->is_copy) {
        drop(node, retired);
        groups_start_copies(node);
    } else if (retired->is_wanted && groups_wants_replica(node, retired->group)) {
        (void)start(node, retired->group, retired);
    }
}

void retire_tick(struct node *node)
{
    for (size_t i = node_replica_count(node); i > 0 && node->lifecycle->leaving_count > 0; i--) {
        if (may_leave(node_replica_at(node, i - 1))) {
            leave(node_replica_at(node, i - 1), retire_state_left(node_replica_at(node, i - 1)));
        }
    }
    const wal_ticket durable = wal_durable(node->wal);
    if (node->lifecycle->unclean_count == 0 || node->now_ms < node->lifecycle->retire_at_ms) {
        return;
    }
    node->lifecycle->retire_at_ms = node->now_ms + DELETE_POLL_MS;
    for (size_t i = node->lifecycle->retired_count; i > 0 && node->lifecycle->unclean_count > 0;
         i--) {
        struct retired *retired = &node->lifecycle->retired[i - 1];
        if (node->failure == Q_OK && !retired->is_clean && durable >= retired->ticket) {
            clean(node, retired);
        }
    }
}

uint64_t retire_deadline(const struct node *node)
{
    uint64_t at_ms =
        node->lifecycle->unclean_count > 0 ? node->lifecycle->retire_at_ms : UINT64_MAX;
    for (size_t i = 0; i < node_replica_count(node) && node->lifecycle->leaving_count > 0; i++) {
        const struct replica *replica = node_replica_at(node, i);
        if (replica->is_leaving && leave_at_ms(replica) < at_ms) {
            at_ms = leave_at_ms(replica);
        }
    }
    /* One that is late waits for something that makes a turn by itself, or for its leadership. */
    const uint64_t soon_ms = node->now_ms + node->options.heartbeat_ms;
    return at_ms < soon_ms ? soon_ms : at_ms;
}

/* ---- a start ---- */

/* The first group from `from` on that has rows; false when there is none, or, with *out_err, when
 * they cannot be read. */
static bool next_group(struct node *node, group_id from, group_id *out_group, int *out_err)
{
    const struct engine_ops *ops = node->engine->ops;
    struct storage_key key;
    storage_key_space(&key, from, SPACE_META);
    struct engine_iterator *iterator =
        ops->iterator_new(node->engine, NULL, storage_key_bytes(&key), bytes_of(NULL, 0));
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

int retire_find_rows(struct node *node, char *error, size_t error_size)
{
    group_id group = 0;
    int err = Q_OK;
    while (next_group(node, group, &group, &err)) {
        const bool is_gone = cluster_map_is_gone(node->view.map, CLUSTER_GONE_SHARD, group);
        if (is_gone && find(node, group) == NULL) {
            add(node, group)->is_gone = true;
        }
        if (group == UINT32_MAX) {
            break;
        }
        group++;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "the groups in db/ cannot be listed: %s (%s)",
                       err_text(err), node->engine->ops->error_text(node->engine));
    }
    return err;
}
