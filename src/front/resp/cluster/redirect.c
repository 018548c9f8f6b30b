/* Decides when a cluster-aware client gets MOVED or CROSSSLOT instead of having its command
 * forwarded. */
#include "base/inline.h"
#include "base/mark.h"
#include "db/keys/same_point.h"
#include "front/resp/cluster/cluster.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/select.h"

static bool is_same_text(const char *a, const char *b)
{
    return bytes_equal(bytes_of_text(a), bytes_of_text(b));
}

bool cluster_address(const struct front *front,
                     const struct front_listener *listener,
                     node_id id,
                     struct client_address *out_address)
{
    struct client_address addresses[LISTENERS_MAX];
    const size_t count = node_client_addresses(front->node->control, id, addresses);
    const struct client_address *found = NULL;
    for (size_t i = 0; i < count; i++) {
        if (addresses[i].protocol != CLIENT_RESP) {
            continue;
        }
        if (is_same_text(addresses[i].name, listener->name)) {
            found = &addresses[i];
            break;
        }
        if (is_same_text(addresses[i].name, LISTENER_DEFAULT)) {
            found = &addresses[i];
        }
    }
    if (found == NULL) {
        return false;
    }
    *out_address = *found;
    return true;
}

bool cluster_lends_slot(const struct call *call)
{
    const struct session *session = call->resp->session;
    const struct cluster_keyspace *keyspace =
        node_keyspace(session->front->node->ctx, call->resp->keyspace);
    return session->listener->shows_two_masters && keyspace != NULL &&
           keyspace->placement == CLUSTER_PLACEMENT_SLOTS &&
           keyspace->engine == CLUSTER_ENGINE_RAFT && !keyspace_has_several_shards(keyspace);
}

/* By default, only clients that have sent a cluster command get MOVED. Others would take it for an
 * error. */
static bool understands_moved(const struct resp_session *resp)
{
    switch (resp->session->listener->moved) {
    case MOVED_ALWAYS: return true;
    case MOVED_NEVER: return false;
    case MOVED_AUTO: break;
    }
    return resp->knows_cluster;
}

/* Returns the node that MOVED should name, or NODE_NONE to serve the command here. A read that a
 * client deliberately sends to a replica is served there, or it would be redirected forever. */
static node_id redirect_target(const struct call *call, uint16_t slot)
{
    const struct session *session = call->resp->session;
    const bool reads_here =
        call->request.level == LEVEL_LOCAL ||
        (call->request.level == LEVEL_CAUSAL && !op_writes(call->command->op)) ||
        (call->resp->reads_here && (call->command->flags & COMMAND_READONLY) != 0);
    if (session->listener->mode == LISTENER_REDIS_CLUSTER) {
        return topology_redirect(call->resp, slot, reads_here);
    }
    const struct node *node = session->front->node;
    const node_id self = node_self(node->ctx);
    struct node_shard_view view;
    if (!node_shard_view_of(node->control, call->keyspace->id, slot, &view) ||
        view.leader == self || (reads_here && node_shard_view_has(&view, self))) {
        return NODE_NONE;
    }
    return view.leader;
}

static bool leaves_transaction_slot(const struct call *call, uint16_t slot)
{
    const struct transaction *transaction = &call->resp->transaction;
    return transaction->has_key &&
           (transaction->is_spread || slot_of_key(buf_bytes(&transaction->key)) != slot);
}

static bool is_placed_by_slot(void *context, struct bytes key)
{
    const struct cluster_keyspace *keyspace = ((const struct call *)context)->keyspace;
    return prefix_rules_match(&keyspace->prefixes, key).size == 0 &&
           prefix_rules_match(&keyspace->next_prefixes, key).size == 0;
}

Q_NOINLINE bool call_redirects(struct call *call)
{
    struct same_point keys = {0};
    const bool is_one_slot =
        command_each_key(call->command, call->args, call->arg_count, same_point_visit, &keys);
    const uint16_t slot = (uint16_t)keys.point;
    int64_t database = 0;
    if (keys.key_count == 0 || call_names_database(call, &database) ||
        (slot >= CLUSTER_LENT_SLOT && cluster_lends_slot(call))) {
        return false;
    }
    const struct front *front = call->resp->session->front;
    if (keyspace_has_several_shards(call->keyspace) && keyspace_crosses_shards(call->keyspace) &&
        (!is_one_slot || leaves_transaction_slot(call, slot))) {
        return false; /* The keys span shards, so no other node is a better choice. */
    }
    if (!is_one_slot && keyspace_has_several_shards(call->keyspace)) {
        resp_print_error_format(call->out, "CROSSSLOT",
                                "Keys in request don't hash to the same slot");
        return true;
    }
    struct front_listener *listener = call->resp->session->listener;
    const node_id target = redirect_target(call, slot);
    struct client_address address;
    if (target == NODE_NONE || !cluster_address(front, listener, target, &address)) {
        return false;
    }
    /* Clients cannot compute the shard of a key that a prefix rule places, so such keys are
     * forwarded. */
    if (!command_each_key(call->command, call->args, call->arg_count, is_placed_by_slot, call)) {
        return false;
    }
    listener->moved_answers++;
    resp_print_error_format(call->out, "MOVED", "%u %s:%u", (unsigned)slot, address.host,
                            (unsigned)address.port);
    return true;
}

bool call_may_redirect(const struct call *call)
{
    /* Clients route by hash slot, which would be wrong in a keyspace with another placement. */
    return understands_moved(call->resp) && call->keyspace->placement == CLUSTER_PLACEMENT_SLOTS &&
           (call->keyspace->engine != CLUSTER_ENGINE_LEADERLESS ||
            call->resp->session->listener->mode == LISTENER_REDIS_CLUSTER);
}
