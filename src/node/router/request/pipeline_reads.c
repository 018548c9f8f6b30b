/* Keeps reads of several Raft shards in order, although they are in flight together.
 *
 * Each read names a time that its shard had committed when the read started. If its keys have not
 * changed since, the reply was true at that start, and the reads started in order. A read whose
 * keys have changed is *late*: it holds from when it was served. The reads behind it may have been
 * served earlier, so they run again, except those that have followed it into the same shard.
 */
#include "base/inline.h"
#include "base/mark.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/router/request/pipeline_private.h"
#include "node/router/request/results.h"

/* How many reads start together after a late one. A round costs about as much as these. */
#define WINDOW_AFTER_LATE 16

bool overlap_admits(const struct router *router, const struct node_request *request)
{
    const struct request *asked = &request->request;
    if (request_is_write(request) || request->order.lane != LANE_FULL_ORDER) {
        return false;
    }
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, asked->keyspace);
    return keyspace != NULL && keyspace->shard_count > 1 && keyspace->next_count == 0 &&
           keyspace->engine == CLUSTER_ENGINE_RAFT && request->group != GROUP_SEVERAL &&
           (asked->level == LEVEL_DEFAULT || asked->level == LEVEL_LINEARIZABLE) &&
           key_spec_has_keys(&op_infos[asked->op].keys) &&
           !op_has(asked->op, COMMAND_MAY_HAVE_SCRIPT | COMMAND_POLLS) &&
           node_has_version(router->ctx, CLUSTER_VERSION_8);
}

Q_NOINLINE void overlap_begin(const struct router *router, struct node_request *read)
{
    const struct route *route = groups_route(router->groups, read->group);
    read->order.overlaps = true;
    read->order.unchanged_since = route != NULL ? route_committed_time(route) : 0;
}

struct key_check {
    struct replica *replica;
    hlc_time since;
};

static bool is_unchanged(void *context, struct bytes key)
{
    const struct key_check *check = context;
    return changes_last_time(check->replica, key) <= check->since;
}

Q_NOINLINE void overlap_check_keys(struct router *router, struct node_request *read)
{
    if (read->state == REQUEST_FORWARDED || read->state == REQUEST_ANSWERED) {
        return; /* It was checked where it was served. */
    }
    struct key_check check = {groups_replica(router->groups, read->group),
                              read->order.unchanged_since};
    if (check.replica == NULL || !replica_is_usable(check.replica) ||
        !request_all_keys(&read->request, NULL, 0, is_unchanged, &check)) {
        read->order.unchanged_since = 0;
    }
}

Q_NOINLINE bool overlap_keep_reply(struct router *router,
                                   struct node_request *read,
                                   struct bytes reply)
{
    if (pipeline_halts(read->pipeline, &read->order) || !results_have_room(router) ||
        lanes_is_leaderless(router->ctx, read)) {
        return false;
    }
    /* A read that has overtaken its predecessor in one shard has not followed it. */
    read->order.is_stale |= lanes_predecessor(read) != NULL;
    struct payload *copy = payload_copy_of(reply);
    request_unlink_state(router, read);
    request_move(read, REQUEST_ANSWERED);
    read->early_reply = copy;
    result_charge(router, read, reply.size);
    if (read->order.previous == NULL) {
        lanes_wake(router, read);
    }
    return true;
}

Q_NOINLINE void overlap_pass_on(const struct node_request *read)
{
    struct node_request *next = read->order.next;
    if (next == NULL || next->state == REQUEST_HELD || next->state == REQUEST_COORDINATED) {
        return;
    }
    const bool has_failed_early = read->order.previous != NULL || read->order.is_stale;
    if (read->order.unchanged_since == 0 || has_failed_early) {
        next->order.is_stale |= next->group != read->group || has_failed_early;
        next->order.unchanged_since = 0;
    }
}

static bool may_deliver(const struct node_request *head)
{
    return !head->order.is_stale && !pipeline_halts(head->pipeline, &head->order);
}

bool overlap_lacks_value(const struct node_request *head)
{
    const struct bytes kept = payload_bytes(head->early_reply);
    return kept.size > 0 && kept.data[0] == OVERLAP_NOTE && may_deliver(head);
}

Q_NOINLINE bool overlap_deliver(struct router *router, struct node_request *head)
{
    if (may_deliver(head)) {
        Q_MARK(READ_OVERLAPPED);
        struct payload *reply = payload_ref(head->early_reply);
        request_finish(router, head, payload_bytes(reply));
        payload_unref(reply);
        return true;
    }
    Q_MARK(READ_BEHIND_LATE_ONE);
    for (struct node_request *read = head; read != NULL && read->state != REQUEST_HELD;
         read = read->order.next) {
        read->order.is_stale = !lanes_is_in_flight(read);
        if (!read->order.is_stale) {
            request_unlink_state(router, read);
            request_move(read, REQUEST_HELD);
            read->order.overlaps = false;
            read->order.unchanged_since = 0;
        }
    }
    head->pipeline->window = WINDOW_AFTER_LATE;
    return false;
}
