/* Checks ordinary requests against the locks that cross-shard transactions hold in a shard. */
#include "db/cross_shard/locks.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "db/cross_shard/lock_table.h"
#include "db/machine/contention.h"
#include "db/machine/machine_private.h"
#include "db/transaction.h"
#include "db/types/key/flush.h"

/* The claim of the oldest transaction that holds the key by name; NULL = none does. */
static const struct key_claim *first_holder(const struct machine *machine, struct bytes key)
{
    struct key_queue *queue = machine->has_locks ? key_queue_find(machine->locks, key) : NULL;
    struct list *link = queue != NULL ? list_first(&queue->holders) : NULL;
    return link != NULL && claim_at(link)->owner->kind != OWNER_RESERVES ? claim_at(link) : NULL;
}

const struct lock_owner *lock_holder_of(const struct machine *machine, struct bytes key)
{
    if (locks_hold_shard(machine)) {
        return machine->locks->wide_holder;
    }
    const struct key_claim *claim = first_holder(machine, key);
    const bool is_exclusive =
        claim != NULL && (claim->shared_until_ms <= machine_expiry_ms(machine) ||
                          claim->shared_until_ms <= machine->read_now_ms);
    return is_exclusive ? claim->owner : NULL;
}

bool locks_hold_key(const struct machine *machine, struct bytes key)
{
    return locks_hold_shard(machine) || first_holder(machine, key) != NULL;
}

bool locks_stop_all_writes(const struct machine *machine)
{
    return machine->has_locks && machine->locks->wide_holder != NULL;
}

hlc_time locks_paused_at(const struct machine *machine)
{
    const struct lock_owner *holder = machine->has_locks ? machine->locks->wide_holder : NULL;
    return holder != NULL && holder->head.scope == LOCK_WRITES ? holder->stamp : 0;
}

bool locks_may_hide_writes(const struct machine *machine)
{
    return machine->has_locks && locks_paused_at(machine) == 0;
}

bool locks_hold_shard(const struct machine *machine)
{
    const struct lock_owner *holder = machine->has_locks ? machine->locks->wide_holder : NULL;
    return holder != NULL && holder->head.scope == LOCK_SHARD;
}

bool locks_hold_frozen_keys(const struct machine *machine)
{
    for (size_t row = 0; row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *owner = lock_owner_at(machine, row);
        const bool holds =
            owner != NULL && owner->state == LOCK_HELD && owner->kind != OWNER_RESERVES;
        for (const struct key_claim *claim = holds ? owner->claims : NULL; claim != NULL;
             claim = claim->next) {
            if (!slot_ownership_may_change(machine, claim_key(claim))) {
                return true;
            }
        }
    }
    return locks_hold_shard(machine);
}

/* The context of the visitors below. */
struct visit {
    const struct machine *machine;
    bool is_paused;
    bool writes;
    struct bytes locked_key; /* Output: the key that was found locked. */
};

static bool all_keys(struct visit *visit, const struct request *request, key_visit_fn holds)
{
    return request_all_keys(request, visit->machine->args + request->arg_count,
                            REQUEST_ARGS_MAX - request->arg_count, holds, visit);
}

static bool is_unlocked(void *context, struct bytes key)
{
    struct visit *visit = context;
    const bool is_locked = visit->writes ? visit->is_paused || locks_hold_key(visit->machine, key)
                                         : lock_holder_of(visit->machine, key) != NULL;
    if (is_locked && visit->machine->locks->wide_holder == NULL) {
        machine_note_conflict(visit->machine, key);
        visit->locked_key = key;
    }
    return !is_locked;
}

bool locks_admit(const struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool writes = op_writes(request->op);
    struct visit visit = {
        .machine = machine, .is_paused = machine->locks->wide_holder != NULL, .writes = writes};
    const bool may_be_stale =
        !writes && (request->level == LEVEL_LOCAL || request->op == OP_INSPECT);
    const bool is_flush = request->op == flush_op(); /* It names no key, but changes all. */
    if (may_be_stale || (!is_flush && all_keys(&visit, request, is_unlocked))) {
        return true;
    }
    const bool is_wide_lock = is_flush || machine->locks->wide_holder != NULL;
    reply_redirect(
        reply, (struct reply_redirect){.cause = is_wide_lock ? REDIRECT_PAUSED : REDIRECT_LOCKED,
                                       .key = visit.locked_key});
    return false;
}

void locks_note_proposed(struct machine *machine, const struct request *lock, raft_index index)
{
    struct lock_table *table = lock_table_of(machine);
    if (table->proposed == NULL) {
        table->proposed = heap_alloc(PENDING_LOCK_BUCKETS * sizeof *table->proposed);
    }
    struct reader head = reader_of(lock->args[0]);
    if (op_has(lock->op, COMMAND_UNLOCKS)) {
        table->released[attempt_id_read(&head).number % PENDING_RELEASE_BUCKETS] = index;
        return;
    }
    if (lock_head_read(&head).scope != LOCK_KEYS) {
        table->proposed_wide = index;
    }
    for (struct reader r = reader_of(lock->args[lock->arg_count - 1]);
         !r.failed && reader_left(&r) > 0;) {
        table->proposed[hash_bytes(read_sized(&r)) % PENDING_LOCK_BUCKETS] = index;
    }
    machine->last_lock_index = index;
}

/* Whether a reservation (a lock that blocks only transactions) holds the key, and its release is
 * not in the log yet. */
static bool stays_reserved(const struct machine *machine, struct key_queue *queue)
{
    struct list *link = list_first(&queue->holders);
    const struct lock_owner *holder = link != NULL ? claim_at(link)->owner : NULL;
    return holder != NULL && holder->kind == OWNER_RESERVES &&
           machine->locks->released[holder->head.id.number % PENDING_RELEASE_BUCKETS] <=
               machine->meta.applied_index;
}

/* Whether the key is sure to be unlocked when a write proposed now is applied. Any entry that is
 * still to be applied may grant the key to its waiters. */
static bool stays_unlocked(void *context, struct bytes key)
{
    const struct visit *visit = context;
    const raft_index *proposed = visit->machine->locks->proposed;
    struct key_queue *queue = key_queue_find(visit->machine->locks, key);
    if (queue != NULL) {
        return stays_reserved(visit->machine, queue);
    }
    return !visit->is_paused &&
           (proposed == NULL ||
            proposed[hash_bytes(key) % PENDING_LOCK_BUCKETS] <= visit->machine->meta.applied_index);
}

bool locks_may_stop_write(const struct machine *machine, const struct request *write)
{
    const struct lock_table *table = machine->locks;
    struct visit visit = {.machine = machine,
                          .writes = true,
                          .is_paused = !list_is_empty(&table->wide) ||
                                       table->proposed_wide > machine->meta.applied_index};
    /* A script is logged as its effects, under its first key. */
    return write->op == OP_SCRIPT ? !stays_unlocked(&visit, request_first_key(write))
                                  : !all_keys(&visit, write, stays_unlocked);
}
