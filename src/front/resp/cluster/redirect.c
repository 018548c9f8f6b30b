/* MOVED and CROSSSLOT. */
#include "base/inline.h"
#include "base/mark.h"
#include "db/keys/same_point.h"
#include "front/resp/cluster/cluster.h"
#include "front/resp/cluster/topology.h"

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

/* Those who sent a cluster command know MOVED; to anybody else it is an error. */
static bool understands_moved(const struct resp_session *resp)
{
    switch (resp->session->listener->moved) {
    case MOVED_ALWAYS: return true;
    case MOVED_NEVER: return false;
    case MOVED_AUTO: break;
    }
    return resp->knows_cluster;
}

/* The node that MOVED should name; NODE_NONE = this one is as good. A read that a client sends to a
 * replica on purpose is served there, or it would be redirected for ever. */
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
    if (keys.key_count == 0 || (slot >= CLUSTER_LENT_SLOT && cluster_lends_slot(call))) {
        return false;
    }
    const struct front *front = call->resp->session->front;
    if (keyspace_has_several_shards(call->keyspace) &&
        keyspace_crosses_shards(front->node->ctx, call->keyspace) &&
        (!is_one_slot || leaves_transaction_slot(call, slot))) {
        return false; /* No node is a better place than this one. */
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
    /* A client cannot learn where a prefix is, so such keys are forwarded. */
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
    /* Who computes slots where keys do not go by them would be sent the wrong way. */
    return understands_moved(call->resp) && call->keyspace->placement == CLUSTER_PLACEMENT_SLOTS &&
           (call->keyspace->engine != CLUSTER_ENGINE_LEADERLESS ||
            call->resp->session->listener->mode == LISTENER_REDIS_CLUSTER);
}
