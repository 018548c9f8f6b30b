/* SENTINEL: the part of Redis Sentinel's protocol that client libraries use to find a server.
 *
 * Libraries that take only one host all take a list of sentinels. So every node answers as a
 * sentinel, and names the leader of the first shard of keyspace 0 as the master.
 */
#include "front/resp/resp_cluster.h"
#include "front/resp/resp_handlers.h"
#include "node/health/sight.h"

#include <stdio.h>

/* What SENTINEL MASTERS lists. Commands that take a name accept any. */
#define MASTER_NAME "mymaster"

/* False when no live leader is known: the client then asks the next node. */
static bool find_master(const struct call *call, struct client_address *out_address)
{
    const struct session *session = call->resp->session;
    const struct node *node = session->front->node;
    struct node_shard_view view;
    return node_shard_view_of(node, KEYSPACE_NONE, 0, &view) && view.leader != NODE_NONE &&
           node_is_alive(node, view.leader) &&
           cluster_address(session->front, session->listener, view.leader, out_address);
}

static void print_number(struct buf *out, size_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%zu", number);
    resp_print_text(out, text);
}

static void print_instance(const struct call *call,
                           struct buf *out,
                           struct bytes name,
                           const struct client_address *address,
                           const char *flags)
{
    resp_print_map(out, call->protocol, 5);
    resp_print_text(out, "name");
    resp_print_bulk(out, name);
    resp_print_text(out, "ip");
    resp_print_text(out, address->host);
    resp_print_text(out, "port");
    print_number(out, address->port);
    resp_print_text(out, "flags");
    resp_print_text(out, flags);
    resp_print_text(out, "num-other-sentinels");
    print_number(out, node_map(call->resp->session->front->node)->node_count - 1);
}

void answer_sentinel_address(struct call *call)
{
    struct client_address address;
    if (!find_master(call, &address)) {
        resp_print_nil_array(call->out, call->protocol);
        return;
    }
    resp_print_array(call->out, 2);
    resp_print_text(call->out, address.host);
    print_number(call->out, address.port);
}

void answer_sentinel_master(struct call *call)
{
    struct client_address address;
    if (!find_master(call, &address)) {
        resp_print_error_format(call->out, "CLUSTERDOWN", "this node knows no leader");
        return;
    }
    print_instance(call, call->out, call->args[2], &address, "master");
}

void answer_sentinel_masters(struct call *call)
{
    struct client_address address;
    const bool is_known = find_master(call, &address);
    resp_print_array(call->out, is_known ? 1 : 0);
    if (is_known) {
        print_instance(call, call->out, bytes_of_text(MASTER_NAME), &address, "master");
    }
}

void answer_sentinel_replicas(struct call *call)
{
    resp_print_array(call->out, 0);
}

void answer_sentinel_sentinels(struct call *call)
{
    const struct session *session = call->resp->session;
    const struct node *node = session->front->node;
    const struct cluster_map *map = node_map(node);
    struct buf items = {0};
    size_t count = 0;
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        struct client_address address;
        if (id != node_self(node) && node_is_alive(node, id) &&
            cluster_address(session->front, session->listener, id, &address)) {
            char name[CLUSTER_NODE_ID_SIZE];
            cluster_node_id(map->cluster_id, id, name);
            print_instance(call, &items, bytes_of_text(name), &address, "sentinel");
            count++;
        }
    }
    resp_print_array(call->out, count);
    buf_append(call->out, buf_bytes(&items));
    buf_deinit(&items);
}
