/* Applies committed entries to a replica's state machine, in batches of bounded time and size. */
#include "node/raft/apply/apply.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "db/machine/eviction.h"
#include "db/machine/memory/entry_undo.h"
#include "db/machine/memory/long_entry.h"
#include "db/machine/prefetch.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/apply/reply_cache.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/eviction/eviction.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/private.h"
#include "node/raft/stall_keepalive.h"

#define APPLY_LARGE  ((size_t)16 * 1024) /* From this size on, queued messages are sent first. */
#define APPLY_MS_MAX 10                  /* Time limit of a batch; the last entry may overrun it. */
#define BUSY_MS      500                 /* An entry that takes longer is announced as a stall. */
/* From this size on an entry gets no first try, which would go through all its arguments even after
 * an interruption. */
#define LONG_ENTRY_SIZE ((size_t)4 * 1024 * 1024)

static bool is_large(const struct replica *replica, raft_index first, raft_index last)
{
    size_t size = 0;
    for (raft_index i = first; i <= last && size < APPLY_LARGE; i++) {
        size += raft_entry_size(raft_log_at(&replica->raft.log, i));
    }
    return size >= APPLY_LARGE;
}

/* Returns the batch limit `usual`, lowered if the node has a memory budget. */
static uint64_t batch_max(const struct groups *groups, uint64_t usual)
{
    return min_nonzero(groups->ctx->shared.memory.limit / METER_BATCH_PART, usual);
}

/* Writes the entries applied up to `last` to the engine as one batch, and delivers their
 * replies. */
static bool finish_batch(struct replica *replica, raft_index last, uint64_t began_us)
{
    struct groups *groups = replica->groups;
    const uint64_t size = replica->machine.overlay.bytes;
    const int err = machine_commit(&replica->machine);
    if (err != Q_OK) {
        node_fail_storage(groups->ctx, err, "writing applied entries to db/ failed");
        return false;
    }
    apply_timer_end(&groups->ctx->apply_timer, began_us);
    raft_applied(&replica->raft, last);
    disk_space_charge(groups, size);
    groups->events.batch_committed(groups->events.owner, replica);
    if (groups->replies.capacity > batch_max(groups, APPLY_REPLIES_MAX)) {
        buf_deinit(&groups->replies); /* Such large batches are too rare to keep the buffer. */
    }
    buf_clear(&groups->replies);
    return true;
}

static void fail_undecodable(struct replica *replica, raft_index index, struct bytes payload)
{
    node_fail(replica->ctx, Q_EPROTO,
              "committed log entry %llu of shard %u (operation %u, %zu bytes) cannot be decoded by "
              "this program, which supports cluster versions up to %u; it was not applied: start "
              "this node with the release that the other nodes run",
              (unsigned long long)index, replica->group, payload.size > 0 ? payload.data[0] : 0U,
              payload.size, (unsigned)CLUSTER_VERSION_MAX);
}

static void prefetch_entries(const struct replica *replica,
                             raft_index first,
                             raft_index last,
                             struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && first + count <= last; count++) {
        const struct raft_entry *entry = raft_log_at(&replica->raft.log, first + count);
        keys[count] = (struct placed_key){.key = request_peek_key(entry->payload)};
    }
    machine_prefetch(&replica->machine, keys, count);
}

static ledger_claim_id claim_for(const struct replica *replica)
{
    return ledger_claim_of(CLAIM_ENTRY, replica->group);
}

/* Updates the replica's claim on the memory ledger after an entry, or a read before it, has
 * returned `err`. A suspended entry keeps its claim. */
static void update_memory_claim(struct replica *replica, int err)
{
    if (err == METER_WAITS) {
        replica->awaits_memory = true;
        replica->is_stalled = true;
    } else if (replica->ctx->ledger->claim_count > 0 && err != Q_EAGAIN) {
        ledger_release(replica->ctx->ledger, claim_for(replica));
    }
}

static bool still_awaits_memory(struct replica *replica)
{
    struct memory_ledger *ledger = replica->ctx->ledger;
    replica->awaits_memory = ledger->claim_count > 0 && !ledger_renew(ledger, claim_for(replica)) &&
                             replica->awaits_memory &&
                             ledger_is_waiting(ledger, claim_for(replica));
    return replica->awaits_memory;
}

/* Serves the reads that come before the entry. False when the batch has to end first. */
static bool serve_reads_before(struct replica *replica,
                               raft_index index,
                               const struct raft_entry *entry,
                               uint64_t until_ms)
{
    struct groups *groups = replica->groups;
    while (
        groups->events.entry_due(groups->events.owner, replica, index, entry, &groups->replies)) {
        if (buf_size(&groups->replies) > batch_max(groups, APPLY_REPLIES_MAX) ||
            groups->ctx->env->monotonic_ms(groups->ctx->env->context) > until_ms) {
            return false;
        }
    }
    replica->is_stalled |= replica->awaits_scan;
    return groups->ctx->failure == Q_OK && !replica->awaits_memory && !replica->awaits_scan;
}

/* Whether another shard's entry is suspended. A long entry would then have to wait for it. */
static bool is_fiber_taken(const struct replica *replica)
{
    const struct long_entry *run = replica->groups->long_entry;
    const struct machine *suspended = run != NULL ? long_entry_machine(run) : NULL;
    return suspended != NULL && suspended != &replica->machine;
}

bool replica_entry_is_long(const struct replica *replica,
                           raft_index index,
                           const struct raft_entry *entry)
{
    return index == replica->long_index ||
           (entry->payload.size >= LONG_ENTRY_SIZE && replica->group != CLUSTER_GROUP_ROOT &&
            !is_fiber_taken(replica));
}

static bool engine_is_stalled(void *context)
{
    return disk_is_stalled(context);
}

/* Lets a long entry wait for the suspended entry of `holder`. It keeps its memory claim, or it
 * might never have the grant and the fiber together. The claim yields to compactions, and ends if
 * the suspended entry waits for memory or for disk space. */
static int await_fiber(struct replica *replica, const struct replica *holder)
{
    struct memory_ledger *ledger = replica->ctx->ledger;
    if (long_entry_awaits_grant(replica->groups->long_entry) || holder->awaits_disk) {
        ledger_release(ledger, claim_for(replica));
    }
    return ledger_yield(ledger, claim_for(replica)) ? METER_WAITS : Q_EAGAIN;
}

/* Applies the next slice of a long entry, one that is large or whose first try was interrupted. A
 * node suspends one such entry at a time. Long entries of other shards wait for it, unless its
 * replica has stopped applying. */
static int apply_long(struct replica *replica, raft_index index, const struct raft_entry *entry)
{
    struct groups *groups = replica->groups;
    if (groups->long_entry == NULL) {
        groups->long_entry =
            long_entry_new(groups->ctx->shared.first_slice, engine_is_stalled, groups);
    }
    const struct machine *suspended = long_entry_machine(groups->long_entry);
    if (is_fiber_taken(replica)) {
        const struct replica *other = groups_replica(groups, suspended->group);
        if (other == NULL || !replica_is_running(other) || !other->is_stalled) {
            return machine_try_apply(&replica->machine, index, entry, NULL, &groups->replies);
        }
        return await_fiber(replica, other);
    }
    if (suspended == NULL) {
        groups->long_entry_began_ms = groups->ctx->now_ms;
        payload_unref(groups->long_entry_payload); /* That of a cancelled entry. */
        struct payload *payload = *replica_payload_slot(replica, index);
        groups->long_entry_payload = payload != NULL ? payload_ref(payload) : NULL;
    }
    const int err =
        long_entry_apply(groups->long_entry, &replica->machine, entry, &groups->replies);
    if (err != Q_EAGAIN) {
        payload_unref(groups->long_entry_payload);
        groups->long_entry_payload = NULL;
    }
    return err;
}

/* Applies one entry. The memory of transaction and reshard steps is not metered, so an entry first
 * reserves memory in proportion to its size. */
static int apply_entry(struct replica *replica,
                       raft_index index,
                       const struct raft_entry *entry,
                       bool is_long)
{
    struct machine *machine = &replica->machine;
    struct memory_ledger *ledger = replica->ctx->ledger;
    struct buf *replies = &replica->groups->replies;
    if (replica->group == CLUSTER_GROUP_ROOT) {
        return machine_apply(machine, index, entry, replies);
    }
    const uint64_t bytes = METER_APPLY_COPIES * (uint64_t)entry->payload.size;
    int err = METER_WAITS;
    if (ledger->capacity == 0 || bytes <= ledger->room || machine->meter.long_entry != NULL ||
        ledger_reserve(ledger, claim_for(replica), bytes, 0)) {
        err = is_long ? apply_long(replica, index, entry)
                      : machine_try_apply(machine, index, entry, &replica->ctx->shared.first_slice,
                                          replies);
    }
    update_memory_claim(replica, err);
    return err;
}

/* Ends applying at an entry that has returned `err`. False when the node has failed. */
static bool stop_at(struct replica *replica,
                    raft_index index,
                    const struct raft_entry *entry,
                    int err,
                    uint64_t began_us)
{
    struct groups *groups = replica->groups;
    if (err == SLICE_INTERRUPTED) {
        replica->long_index = index;
        /* As for a suspended entry, the turn goes on to other shards. */
        replica->is_stalled = true;
        groups->events.entry_suspended(groups->events.owner, replica, index);
    }
    if (err == SLICE_INTERRUPTED || err == METER_WAITS) {
        return finish_batch(replica, index - 1, began_us);
    }
    if (err == Q_EAGAIN && replica_entry_is_long(replica, index, entry)) {
        replica->is_stalled = true;
        groups->events.entry_suspended(groups->events.owner, replica, index);
        return true;
    }
    if (err == Q_EPROTO) {
        fail_undecodable(replica, index, entry->payload);
    } else if (err == Q_ENOMEM) {
        memory_limits_fail(groups->ctx, &replica->machine);
    } else {
        node_fail_storage(groups->ctx, err, "reading db/ to apply an entry failed");
    }
    return false;
}

/* What a shard's state was before an entry. */
struct state_before {
    hlc_time time;
    uint64_t live_bytes;
};

/* Passes an applied entry, whose reply begins at `reply_start`, to all that keep track of it. */
static void note_applied(struct replica *replica,
                         raft_index index,
                         const struct raft_entry *entry,
                         struct state_before before,
                         size_t reply_start)
{
    struct groups *groups = replica->groups;
    changes_note(replica, index);
    const struct bytes replies = buf_bytes(&groups->replies);
    const struct bytes reply = bytes_of(replies.data + reply_start, replies.size - reply_start);
    if (groups->observe_entry != NULL) {
        groups->observe_entry(groups->observer, replica, index, reply);
    }
    reply_cache_note(replica, index, entry, before.time, reply);
    recent_messages_note(replica, entry, reply);
    if (machine_eviction_policy(&replica->machine) != EVICTION_NONE) {
        eviction_count_entry(replica, entry, reply, before.live_bytes);
    }
    groups->events.entry_applied(groups->events.owner, replica, index, entry->term, reply_start);
}

/* Applies entries [first, last], stopping early when the time is up. Returns false if the node has
 * failed. */
static bool apply_entries(struct replica *replica, raft_index first, raft_index last)
{
    struct groups *groups = replica->groups;
    buf_clear(&groups->replies);
    const uint64_t until_ms =
        groups->ctx->env->monotonic_ms(groups->ctx->env->context) + APPLY_MS_MAX;
    uint64_t began_us = apply_timer_begin(&groups->ctx->apply_timer);
    const uint64_t writes_max =
        min_u64(batch_max(groups, APPLY_WRITES_MAX), disk_space_step(groups));
    recent_messages_follow_state(replica);
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    for (raft_index i = first; i <= last; i++) {
        if ((i - first) % PREFETCH_REQUESTS_MAX == 0) {
            prefetch_entries(replica, i, last, keys);
        }
        /* Copied, because a reply callback may propose more entries, which can reallocate the log's
         * ring. */
        const struct raft_entry entry = *raft_log_at(&replica->raft.log, i);
        if (!serve_reads_before(replica, i, &entry, until_ms)) {
            return groups->ctx->failure == Q_OK && finish_batch(replica, i - 1, began_us);
        }
        const bool is_long = replica_entry_is_long(replica, i, &entry);
        if (is_long && (i > first || buf_size(&groups->replies) > 0)) {
            if (!finish_batch(replica, i - 1, began_us)) {
                return false;
            }
            began_us = apply_timer_begin(&groups->ctx->apply_timer);
        }
        const size_t start = buf_size(&groups->replies);
        const struct state_before before = {replica->machine.meta.shard_time,
                                            machine_live_bytes(&replica->machine)};
        replica->machine.placed = keys[(i - first) % PREFETCH_REQUESTS_MAX];
        const int err = apply_entry(replica, i, &entry, is_long);
        replica->machine.placed = (struct placed_key){0};
        if (err != Q_OK) {
            return stop_at(replica, i, &entry, err, began_us);
        }
        note_applied(replica, i, &entry, before, start);
        if (is_long) {
            replica->machine.notifications = groups->change_memory.notifications;
        }
        const bool is_full = groups->replies.capacity > batch_max(groups, APPLY_REPLIES_MAX) ||
                             replica->machine.overlay.bytes > writes_max;
        const bool is_checksum = checksum_is_entry(&entry);
        last = i < last && groups->ctx->env->monotonic_ms(groups->ctx->env->context) > until_ms
                   ? i
                   : last;
        const bool ends_batch = is_full || is_checksum || i == last;
        if (ends_batch && !finish_batch(replica, i, began_us)) {
            return false;
        }
        if (is_checksum) {
            checksum_applied(replica, i, &entry);
        } else if (entry.kind == RAFT_ENTRY_COMMAND) {
            checksum_written(replica, i);
        }
        if (ends_batch && i < last) {
            last = disk_is_stalled(groups) ? i : disk_admission_applicable(replica, i + 1, last);
            began_us = apply_timer_begin(&groups->ctx->apply_timer);
        }
    }
    return true;
}

static int commit_for_read(struct replica *replica)
{
    const int err = machine_commit(&replica->machine);
    if (err != Q_OK) {
        node_fail_storage(replica->ctx, err, "writing applied entries to db/ failed");
    }
    return err;
}

/* With a `claim` of 0 the read cannot wait or be interrupted, and the shard's claim stays as it is.
 */
static int read_before(struct replica *replica,
                       ledger_claim_id claim,
                       const struct raft_entry *entry,
                       const struct request *read,
                       struct buf *reply)
{
    struct machine *machine = &replica->machine;
    const int err = machine->overlay.operation_count > 0 ? commit_for_read(replica) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    const size_t start = buf_size(reply);
    machine->meter.claim = claim;
    slice_begin(&machine->slice, claim != 0 ? &replica->ctx->shared.first_slice : NULL);
    const int read_err = machine_read_before(machine, entry, read, reply);
    const bool is_interrupted = slice_end(&machine->slice);
    machine->meter.claim = 0;
    if (claim != 0) {
        update_memory_claim(replica, read_err);
    }
    if (is_interrupted) {
        buf_chop_to(reply, start);
        /* The read continues on a snapshot, which must also have what entries without rows did. */
        const int commit_err = commit_for_read(replica);
        return commit_err != Q_OK ? commit_err : SLICE_INTERRUPTED;
    }
    node_check_read(replica->ctx, read_err);
    return read_err == METER_WAITS ? METER_WAITS : Q_OK;
}

int replica_read_before(struct replica *replica,
                        const struct raft_entry *entry,
                        const struct request *read,
                        struct buf *reply)
{
    return read_before(replica, claim_for(replica), entry, read, reply);
}

bool replica_capture_before(struct replica *replica,
                            const struct raft_entry *entry,
                            const struct request *read,
                            struct buf *reply)
{
    return read_before(replica, 0, entry, read, reply) == Q_OK;
}

/* Extends the deadlines of the requests that wait for a suspended entry, also while the engine
 * catches up with its writes. */
static void announce_long_entry(const struct replica *replica)
{
    struct groups *groups = replica->groups;
    if (replica->machine.meter.long_entry != NULL &&
        groups->ctx->now_ms >= groups->long_entry_began_ms + BUSY_MS) {
        stall_announce(groups);
    }
}

void replica_apply(struct replica *replica, raft_index first, raft_index last)
{
    struct groups *groups = replica->groups;
    if (!replica_is_usable(replica)) {
        return; /* The snapshot holds these entries' effects; raft_restore moves past them. */
    }
    last = disk_admission_applicable(replica, first, last);
    replica->awaits_scan = false;
    replica->awaits_disk = last < first;
    if (!replica->awaits_disk) {
        announce_long_entry(replica);
    }
    /* A shard that waits for disk space lets its memory claim lapse, since a compaction may need
     * that memory. */
    replica->is_stalled = replica->awaits_disk || still_awaits_memory(replica) ||
                          disk_is_stalled(groups) ||
                          (groups->ctx->log_awaits_flush && replica->group != CLUSTER_GROUP_ROOT);
    if (replica->is_stalled) {
        return; /* Blocking on the flush would delay heartbeats. */
    }
    if (is_large(replica, first, last)) {
        raft_batches_send(groups); /* Queued messages must not wait for a large batch. */
    }
    machine_borrow(&replica->machine, &groups->ctx->machine_scratch);
    replica->machine.notifications = groups->change_memory.notifications;
    const bool is_applied = apply_entries(replica, first, last);
    replica->machine.notifications = NULL;
    if (!is_applied) {
        return;
    }
    machine_give_back(&replica->machine, &groups->ctx->machine_scratch);
    if (replica->raft.applied_index >= replica->fresh_wanted &&
        replica->fresh_wanted_at_ms > replica->fresh_at_ms) {
        Q_MARK(REPLICA_FRESH_BY_APPLYING);
        replica->fresh_at_ms = replica->fresh_wanted_at_ms;
    }
    checksum_schedule(replica);
    victims_follow(replica);
    groups->events.state_advanced(groups->events.owner, replica);
}

void apply_observe(struct groups *groups, observe_entry_fn observe, void *context)
{
    groups->observe_entry = observe;
    groups->observer = context;
}
