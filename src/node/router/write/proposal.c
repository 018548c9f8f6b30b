/* Appends a write to the log of a shard that this node leads, and records which request waits for
 * the entry. */
#include "node/router/write/proposal.h"

#include "base/inline.h"
#include "base/mark.h"
#include "db/cross_shard/locks.h"
#include "db/machine/request_ids/id_window.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/results.h"
#include "node/router/request/router_state.h"

/* Inserts a request into the list of proposed writes, which is sorted by index. The right place is
 * nearly always the end. */
static void insert_proposed(struct replica *replica, struct node_request *request)
{
    struct list *before = &replica->requests->proposed;
    while (before->previous != &replica->requests->proposed &&
           request_at(before->previous)->index > request->index) {
        before = before->previous;
    }
    request_wait(request, REQUEST_PROPOSED, before);
}

/* Whether applying the write's entry may refuse it although a later attempt would succeed. The next
 * write of its pipeline must then wait for the answer. */
static bool may_be_refused(const struct replica *replica,
                           const struct request *write,
                           hlc_time stamp)
{
    const struct machine *machine = &replica->machine;
    return !request_keys_stay(replica) || locks_may_stop(machine, write) ||
           (write->request_id.size > 0 && id_is_untimely_at(machine, write->request_id, stamp));
}

/* Records a proposed entry that moves, locks or unlocks keys. */
Q_NOINLINE static void note_key_entry(struct replica *replica, const struct node_request *request)
{
    if (op_has(request->request.op, COMMAND_MOVES_KEYS)) {
        replica->requests->migration_index = request->index;
    } else {
        locks_note_proposed(&replica->machine, &request->request, request->index);
    }
}

static void note_proposed(struct router *router,
                          struct replica *replica,
                          struct node_request *request,
                          hlc_time stamp)
{
    if (op_has(request->request.op, COMMAND_MOVES_KEYS | COMMAND_LOCKS | COMMAND_UNLOCKS)) {
        note_key_entry(replica, request);
    }
    request->order.term = request->term;
    request->order.is_chainable = !may_be_refused(replica, &request->request, stamp);
    (void)attached_reads_add(router, request);
    /* A long script's forward may be older than the window of ids remembered for its node. */
    if (request->order.is_chainable && request_is_remote(request) && !replica->is_log_held) {
        forward_note_chainable(router, request);
    }
}

void request_turn_down(struct router *router,
                       const struct replica *replica,
                       struct node_request *request,
                       int err)
{
    if (err == Q_EBUSY && replica->raft.transfer_target != NODE_NONE) {
        Q_MARK(REQUEST_PARKED_IN_TRANSFER);
        request_delay(router, request);
        return;
    }
    request_refuse(router, request, ERROR_BUSY, "too many writes are waiting to be committed");
}

bool request_append(struct router *router,
                    struct replica *replica,
                    struct node_request *request,
                    struct payload *entry,
                    hlc_time hlc)
{
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_index index = 0;
    const int err = raft_propose(&replica->raft, hlc, payload_bytes(entry), &index);
    if (err != Q_OK) {
        payload_unref(entry);
        if (request != NULL) {
            request_turn_down(router, replica, request, err);
        }
        return false;
    }
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, entry);
    if (request == NULL) {
        return true;
    }
    if (entry != request->payload) {
        result_charge(router, request, entry->size);
    }
    request->index = index;
    request->term = replica->raft.hard.term;
    insert_proposed(replica, request);
    note_proposed(router, replica, request, hlc);
    return true;
}
