/* The states of a request, and the one function that changes them.
 *
 * A request is idle (NEW, DONE), in flight, or carried out by other requests (BLOCKED, SCATTERED,
 * TRANSACTING). A request in flight is counted, owns its payload and is in the list of deadlines.
 * It begins as SUBMITTED and goes from there into a state in which it waits. Each waiting state
 * leads back to SUBMITTED (request_unlink_state), from where the request is routed again or ends.
 * docs/internals/request-path.md has the diagram.
 *
 *   state        waits for                          entered by            list
 *   HELD         earlier requests of its pipeline   pipeline_start.c      lanes.ready, if due
 *   ANSWERED     earlier reads; it has its reply    pipeline_reads.c      lanes.ready, if due
 *   ATTACHED     the next write to be applied       attached_reads_add    attached.all
 *   ROUTING      dispatch                           dispatch_queue.h      routing
 *   PARKED       a leader or room; nothing was done request_park          shard.parked
 *   UNSETTLED    its keys to move or be unlocked    request_retry_later   unsettled
 *   FORWARDED    the reply of `forwarded_to`        forward_send          shard.forwarded
 *   PROPOSED     its entry to be applied            request_append        replica.proposed
 *   RESOLVING    the outcome of a write in doubt    outcome_lookup_begin  the lookup's
 *   COMPLETING   the end of its apply batch         requests_applied      replica.completing
 *   READING      a ReadIndex round                  request_start_read    replica.reading
 *   READY        `index` to be applied              request_make_ready    replica.ready
 *   DUE          shard time, a change or followers  time_tick_wait, polls replica.due_reads
 *   FETCHING     the disk, or memory                async_read_end_read   the fetch's
 *   COUNTING     its count of keys to end           key_count_begin       counting
 *   RUNNING      its long run to end                long_runs.c           the run's
 *   COORDINATED  leaderless replicas                round_new             none
 *
 * "shard" and "replica" are struct router_shard and struct router_replica (state.h).
 *
 * A read keeps its state while it is served: READY and DUE mean that a leader has confirmed it,
 * SUBMITTED that the replica answers without confirmation. A write that changes nothing may go
 * through READING, READY and DUE too (engine/unlogged_write.h).
 */
#ifndef Q_NODE_ROUTER_REQUEST_REQUEST_STATE_H
#define Q_NODE_ROUTER_REQUEST_REQUEST_STATE_H

#include "base/list.h"
#include "node/parts.h"

struct node_request;

enum request_state {
    REQUEST_NEW,
    REQUEST_SUBMITTED,
    REQUEST_HELD,
    REQUEST_ANSWERED,
    REQUEST_ATTACHED,
    REQUEST_ROUTING,
    REQUEST_PARKED,
    REQUEST_UNSETTLED,
    REQUEST_FORWARDED,
    REQUEST_PROPOSED,
    REQUEST_RESOLVING,
    REQUEST_COMPLETING,
    REQUEST_READING,
    REQUEST_READY,
    REQUEST_DUE,
    REQUEST_FETCHING,
    REQUEST_COUNTING,
    REQUEST_RUNNING,
    REQUEST_COORDINATED,
    REQUEST_BLOCKED,     /* A blocking command: its waiter submits requests (blocking/waiters.c). */
    REQUEST_SCATTERED,   /* Split into requests to several shards (scatter.c, scan.c). */
    REQUEST_TRANSACTING, /* Runs as a transaction across shards (cross_shard/). */
    REQUEST_DONE
};

bool request_move_is_legal(enum request_state from, enum request_state to);
/* Changes the request's state. The move must be legal. */
void request_move(struct node_request *request, enum request_state to);
/* Like request_move, and also relinks the request before `place`. Pass a list's head to append. */
void request_wait(struct node_request *request, enum request_state to, struct list *place);
/* Ends a feature's work on a request, without a reply. */
typedef void (*request_stop_fn)(struct router *router, struct node_request *request);
/* Moves the request to BLOCKED, SCATTERED, TRANSACTING or COUNTING, in which a feature works on it
 * and keeps `state` for it. */
void request_begin_work(struct node_request *request,
                        enum request_state to,
                        void *state,
                        request_stop_fn stop);
/* Whether the request is a write that may be in a log or get there, and so must not be refused. */
bool request_may_be_logged(const struct node_request *request);
/* Asserts the invariants of all requests in flight. They hold between two turns. */
void request_states_check(const struct router *router);

#endif
