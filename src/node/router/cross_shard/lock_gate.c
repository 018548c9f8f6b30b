#include "node/router/cross_shard/lock_gate.h"

#include "base/inline.h"
#include "base/min_max.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/participant.h"
#include "node/router/request/router_state.h"

/* The key's slot if the key is behind the gate, and otherwise SLOT_COUNT. */
static uint16_t gated_slot(const struct replica *replica, struct bytes key)
{
    const struct lock_gate *gate = &replica->requests->lock_gate;
    const struct slot_ownership *ownership = &replica->machine.ownership;
    const uint16_t slot = slot_of_key(key);
    const bool is_gated =
        slot >= gate->from && slot < gate->end &&
        placement_index_of_key(&ownership->tables->before, key) == ownership->index &&
        placement_index_of_key(&ownership->tables->after, key) != ownership->index;
    return is_gated ? slot : SLOT_COUNT;
}

/* Returns the first gated slot among the owner's keys. A waiter counts as a holder, because any
 * entry may grant it its keys. `owner` may be NULL. */
static uint16_t first_slot_of(const struct replica *replica, const struct lock_owner *owner)
{
    uint16_t first = SLOT_COUNT;
    if (owner == NULL || owner->kind == OWNER_RESERVES) {
        return first;
    }
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        first = (uint16_t)min_u64(first, gated_slot(replica, claim_key(claim)));
    }
    return first;
}

static bool locks_gated_key(const struct replica *replica, const struct request *lock)
{
    struct reader flags = reader_of(lock->args[1]);
    if (lock->arg_count == 3 && (read_u8(&flags) & ACQUIRE_RESERVES) != 0) {
        return false;
    }
    for (struct reader r = reader_of(lock->args[lock->arg_count - 1]);
         !r.failed && reader_left(&r) > 0;) {
        const struct bytes key = read_sized(&r);
        if (!r.failed && gated_slot(replica, key) != SLOT_COUNT) {
            return true;
        }
    }
    return false;
}

void lock_gate_close(struct replica *replica, uint16_t from, uint16_t end)
{
    replica->requests->lock_gate =
        (struct lock_gate){.last_admitted = replica->raft.log.last_index, .from = from, .end = end};
}

void lock_gate_open(struct replica *replica)
{
    replica->requests->lock_gate = (struct lock_gate){0};
}

uint16_t lock_gate_first_locked(const struct replica *replica)
{
    const struct machine *machine = &replica->machine;
    uint16_t first = SLOT_COUNT;
    for (size_t row = 0; row < machine->meta.layout.lock_rows; row++) {
        first = (uint16_t)min_u64(first, first_slot_of(replica, lock_owner_at(machine, row)));
    }
    return first;
}

bool lock_gate_has_pending(const struct replica *replica)
{
    const raft_index last_lock =
        min_u64(replica->machine.last_lock_index, replica->raft.log.last_index);
    return replica->machine.meta.applied_index <
           min_u64(last_lock, replica->requests->lock_gate.last_admitted);
}

Q_NOINLINE bool lock_gate_admits(struct router *router,
                                 struct replica *replica,
                                 struct node_request *request)
{
    struct lock_gate *gate = &replica->requests->lock_gate;
    const struct request *entry = &request->request;
    if (entry->op == OP_HAND_OVER && request_is_remote(request)) {
        /* The sender has lost the leadership, and does not know of the locks taken since. */
        request_refuse(router, request, ERROR_TRYAGAIN, "the shard has another leader");
        return false;
    }
    if (gate->end == 0 || !op_has(entry->op, COMMAND_LOCKS) || !locks_gated_key(replica, entry)) {
        return true;
    }
    struct reader head = reader_of(entry->args[0]);
    const struct lock_owner *owner = lock_owner_find(&replica->machine, attempt_id_read(&head));
    if (first_slot_of(replica, owner) != SLOT_COUNT) {
        gate->last_admitted = replica->raft.log.last_index + 1;
        return true;
    }
    struct buf reply = {0};
    (void)answer_moved(&replica->machine, &reply); /* Cannot fail. */
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    return false;
}
