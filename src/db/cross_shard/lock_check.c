/* Asserts the invariants of a shard's lock table. An *owner* is a transaction, and a *claim* is its
 * hold on, or wait for, one key. */
#include "base/check.h"
#include "db/cross_shard/lock_table.h"

/* Each claim is compared only with its predecessor in the queue, so that checking a whole table
 * takes linear time. */
static void check_claim(const struct lock_table *table, const struct key_claim *claim)
{
    const struct key_queue *queue = claim->queue;
    Q_CHECK(key_queue_find(table, claim_key(claim)) == queue && queue->marked == NULL);
    Q_CHECK(claim->is_held == (claim->owner->state == LOCK_HELD));
    Q_CHECK(claim->is_held || claim->shared_until_ms == CLAIM_EXCLUSIVE ||
            claim->shared_until_ms == CLAIM_SHARED);
    if (claim->link.previous == (claim->is_held ? &queue->holders : &queue->waiters)) {
        return;
    }
    const struct key_claim *before = claim_at(claim->link.previous);
    Q_CHECK(before->queue == queue && before->is_held == claim->is_held);
    Q_CHECK(lock_owner_is_older(before->owner, claim->owner));
    const bool both_share =
        before->shared_until_ms != CLAIM_EXCLUSIVE && claim->shared_until_ms != CLAIM_EXCLUSIVE;
    const bool both_reserve =
        before->owner->kind == OWNER_RESERVES && claim->owner->kind == OWNER_RESERVES;
    Q_CHECK(!claim->is_held || both_share || both_reserve);
}

/* Returns the number of key queues that begin with one of the owner's claims. */
static size_t check_owner(const struct machine *machine, const struct lock_owner *owner)
{
    const struct lock_table *table = machine->locks;
    Q_CHECK(lock_owner_find(machine, owner->head.id) == owner);
    Q_CHECK(lock_owner_is_wide(owner) == !list_is_empty(&owner->wide_link));
    Q_CHECK(owner->state == LOCK_COMMITTED ? owner->claims == NULL
                                           : buf_size(&owner->deliveries) == 0);
    if (owner->state == LOCK_HELD) {
        Q_CHECK(table->wide_holder == (lock_owner_is_wide(owner) ? owner : NULL));
        Q_CHECK(owner->stamp != 0 && owner->stamp <= machine->meta.shard_time + 1);
    }
    /* A waiter must really be blocked, or a grant was missed. Shard time can be set back, so treat
     * every shared lock's deadline as passed. */
    if (owner->state == LOCK_WAITING && owner->kind != OWNER_POLLS) {
        Q_CHECK(lock_owner_is_blocked(machine, owner, CLAIM_SHARED - 1));
    }
    size_t count = 0;
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        const struct key_queue *queue = claim->queue;
        Q_CHECK(claim->owner == owner && (claim->next != NULL || claim == owner->last_claim));
        check_claim(table, claim);
        count += claim->link.previous ==
                 (list_is_empty(&queue->holders) ? &queue->waiters : &queue->holders);
    }
    return count;
}

void locks_check(const struct machine *machine)
{
    const struct lock_table *table = machine->locks;
    const size_t row_count = machine->meta.layout.lock_rows;
    if (table == NULL) {
        Q_CHECK(row_count == 0 && !machine->has_locks);
        return;
    }
    size_t owner_count = 0;
    size_t locker_count = 0;
    size_t queue_count = 0;
    for (size_t row = 0; row < row_count; row++) {
        const struct lock_owner *owner = lock_owner_at(machine, row);
        Q_CHECK(owner != NULL ? owner->row == row
                              : row >= table->first_free && row + 1 < row_count);
        if (owner != NULL) {
            owner_count++;
            locker_count += lock_owner_stops_commands(owner);
            queue_count += check_owner(machine, owner);
        }
    }
    Q_CHECK(owner_count == table->by_id.count && queue_count == table->by_key.count);
    Q_CHECK(locker_count == table->locker_count && machine->has_locks == (locker_count > 0));
    Q_CHECK(list_is_empty(&table->candidates));
}
