#include "node/control/map/map_exchange.h"

#include "base/check.h"
#include "base/mark.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/private.h"
#include "node/control/map/root.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

/* Says what this node has; whoever has more answers. */
static bool ask(struct node *node, node_id to)
{
    struct buf *out = node_send_begin(node, to, PEER_MAP_ASK);
    if (out == NULL) {
        return false;
    }
    buf_append_uint(out, node->view.map->version, 8);
    node_send_end(node, to);
    return true;
}

void map_heard(struct node *node, node_id from, uint64_t version)
{
    struct map_exchange *exchange = &node->metadata->exchange;
    struct peer *peer = node_peer(node, from);
    if (peer != NULL && version > peer->map_version) {
        peer->map_version = version;
    }
    if (version > node->view.map->version && node->now_ms >= exchange->ask_at_ms &&
        ask(node, from)) {
        exchange->ask_at_ms = node->now_ms + MAP_ASK_EVERY_MS;
    }
}

static void send_map(struct node *node, node_id to, uint64_t since)
{
    struct buf *out = node_send_begin(node, to, PEER_MAP);
    if (out != NULL) {
        map_append(out, node->view.map, since);
        node_send_end(node, to);
    }
}

void map_asked(struct node *node, node_id from, struct reader *r)
{
    const uint64_t since = read_u64(r);
    const struct cluster_map *map = node->view.map;
    /* Also before this node takes part: two nodes that start may each wait for what the other
     * remembers of groups that it has never heard of, or has forgotten. A map that was committed is
     * not wrong, whoever has it. */
    if (reader_is_done(r) && since < map->version && node->booted) {
        send_map(node, from, since);
    }
}

void map_answered(struct node *node, struct reader *r)
{
    if (view_merge(&node->view, read_bytes(r, reader_left(r)))) {
        Q_MARK(MAP_PULLED);
        root_map_is_newer(node);
    }
}

void map_tell(struct node *node)
{
    for (size_t i = 0; i < node_peer_count(node); i++) {
        if (node_peer_at(node, i)->connected) {
            (void)ask(node, node_peer_at(node, i)->id);
        }
    }
}

/* The connected peer behind the one asked last, in order of id. */
static node_id next_to_probe(const struct node *node)
{
    node_id first = NODE_NONE;
    for (size_t i = 0; i < node_peer_count(node); i++) {
        const struct peer *peer = node_peer_at(node, i);
        if (peer->connected && peer->id > node->metadata->exchange.probed) {
            return peer->id;
        }
        first = peer->connected && first == NODE_NONE ? peer->id : first;
    }
    return first;
}

/* A peer that was away while this node joined ignores all its messages except a map. If the members
 * that it knows are gone, it has nobody else to learn from. */
static bool may_not_know_this_node(const struct node *node, node_id id)
{
    const struct cluster_node *self = cluster_map_node(node->view.map, node->self);
    const uint64_t shown = node_peer(node, id)->map_version;
    return self != NULL && self->changed > (shown > 1 ? shown : 1) &&
           node_silent_ms(node, id) >= MAP_PUSH_AFTER_MS;
}

void map_tick(struct node *node)
{
    struct map_exchange *exchange = &node->metadata->exchange;
    if (node->now_ms < exchange->probe_at_ms) {
        return;
    }
    /* Even when nobody is asked: a deadline that stays in the past would have no turn end. */
    exchange->probe_at_ms = node->now_ms + MAP_PROBE_EVERY_MS;
    if (!node->booted) {
        return;
    }
    const node_id id = next_to_probe(node);
    if (id == NODE_NONE) {
        return;
    }
    exchange->probed = id;
    if (may_not_know_this_node(node, id)) {
        send_map(node, id, 0);
    }
    if (node_takes_part(node)) {
        (void)ask(node, id);
    }
}

uint64_t map_deadline(const struct node *node)
{
    return node->metadata->exchange.probe_at_ms;
}
