#include "compat/common/front/view.h"

#include "base/check.h"
#include "compat/common/node/eviction_check.h"
#include "compat/common/node/map_rebuild.h"
#include "node/control/health/local_status.h"
#include "node/control/health/routing_hints.h"
#include "node/control/membership/split_brain.h"
#include "node/node_status.h"

#include <stdio.h>

/* Parses the port. Returns the colon before it, or NULL if there is no valid port. */
static const char *port_of(const char *address, uint32_t *out_port)
{
    const char *colon = strrchr(address, ':');
    int64_t port = 0;
    if (colon == NULL || colon == address || !bytes_to_int64(bytes_of_text(colon + 1), &port) ||
        port < 1 || port > UINT16_MAX) {
        return NULL;
    }
    *out_port = (uint32_t)port;
    return colon;
}

bool view_peer_address(struct bytes client, char out[NODE_ADDRESS_SIZE_MAX])
{
    char text[NODE_ADDRESS_SIZE_MAX - 1];
    uint32_t port = 0;
    if (client.size >= sizeof text || memchr(client.data, '\0', client.size) != NULL) {
        return false;
    }
    (void)snprintf(text, sizeof text, "%.*s", (int)client.size, (const char *)client.data);
    const char *colon = port_of(text, &port);
    if (colon == NULL || strpbrk(text, "/, \t\r\n") != NULL) {
        return false;
    }
    const uint32_t peer =
        port + VIEW_PORT_OFFSET <= UINT16_MAX ? port + VIEW_PORT_OFFSET : port - VIEW_PORT_OFFSET;
    (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "%.*s:%u", (int)(colon - text), text, peer);
    return true;
}

void view_client_address(const struct control *control,
                         const struct cluster_node *member,
                         char out[NODE_ADDRESS_SIZE_MAX])
{
    struct client_address told[LISTENERS_MAX];
    char back[NODE_ADDRESS_SIZE_MAX];
    uint32_t peer = 0;
    const size_t count = node_client_addresses(control, member->id, told);
    for (size_t i = 0; i < count; i++) {
        const bool is_v6 = strchr(told[i].host, ':') != NULL;
        (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "%s%s%s:%u", is_v6 ? "[" : "", told[i].host,
                       is_v6 ? "]" : "", told[i].port);
        /* The member may also advertise ports for other protocols. */
        if (view_peer_address(bytes_of_text(out), back) && strcmp(back, member->peer.text) == 0) {
            return;
        }
    }
    const char *colon = port_of(member->peer.text, &peer);
    Q_CHECK(colon != NULL); /* Peer addresses in the map always have a port. */
    (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "%.*s:%u", (int)(colon - member->peer.text),
                   member->peer.text,
                   peer > VIEW_PORT_OFFSET ? peer - VIEW_PORT_OFFSET : peer + VIEW_PORT_OFFSET);
}

bool view_has(const struct cluster_node *member)
{
    return member->state == CLUSTER_NODE_JOINING || member->state == CLUSTER_NODE_NORMAL;
}

const struct cluster_node *view_find(const struct node_context *ctx, struct bytes client)
{
    const struct cluster_map *map = node_map(ctx);
    char peer[NODE_ADDRESS_SIZE_MAX];
    if (map == NULL || !view_peer_address(client, peer)) {
        return NULL;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (view_has(&map->nodes[i]) && strcmp(map->nodes[i].peer.text, peer) == 0) {
            return &map->nodes[i];
        }
    }
    return NULL;
}

void view_name_silent(const struct node *node, const char *text, char out[VIEW_REASON_SIZE_MAX])
{
    const struct cluster_map *map = node_map(node->ctx);
    const char *joint = "; no answer from ";
    size_t used = (size_t)snprintf(out, VIEW_REASON_SIZE_MAX, "%s", text);
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        const struct cluster_node *member = &map->nodes[i];
        char address[NODE_ADDRESS_SIZE_MAX];
        if (node_is_alive(node->control, member->id) ||
            !(view_has(member) ||
              eviction_awaited_at(node->ctx, member->peer.text) == member->id)) {
            continue;
        }
        view_client_address(node->control, member, address);
        if (used + strlen(joint) + strlen(address) < VIEW_REASON_SIZE_MAX) {
            used +=
                (size_t)snprintf(out + used, VIEW_REASON_SIZE_MAX - used, "%s%s", joint, address);
            joint = ", ";
        }
    }
}

bool view_explain_wait(const struct node *node, char out[VIEW_REASON_SIZE_MAX])
{
    struct node_status status;
    node_status(node, &status);
    const char *rebuild = strstr(status.waiting_for, MAP_REBUILD_WAITS);
    const char *other = node_refuses_writes(node->ctx) ? VIEW_SPLIT_BRAIN
                        : status.booted                ? ""
                                                       : status.waiting_for;
    (void)snprintf(out, VIEW_REASON_SIZE_MAX, "%s", rebuild != NULL ? rebuild : other);
    return rebuild != NULL;
}
