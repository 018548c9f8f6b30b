#include "node/control/map/map_exchange.h"

#include "base/mark.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/map/map_group.h"
#include "node/control/map/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

/* Sends this node's map version. The peer answers if it has a newer map. */
static bool request_map(struct control *control, node_id to)
{
    struct buf *out = links_send_begin(control->links, to, PEER_MAP_ASK);
    if (out == NULL) {
        return false;
    }
    buf_append_uint(out, control->ctx->view.map->version, 8);
    links_send_end(control->links, to);
    return true;
}

void map_note_peer_version(struct control *control, node_id from, uint64_t version)
{
    struct map_exchange *exchange = &control->metadata->exchange;
    struct peer *peer = links_peer(control->links, from);
    if (peer != NULL && version > peer->map_version) {
        peer->map_version = version;
    }
    if (version > control->ctx->view.map->version && control->ctx->now_ms >= exchange->ask_at_ms &&
        request_map(control, from)) {
        exchange->ask_at_ms = control->ctx->now_ms + MAP_ASK_EVERY_MS;
    }
}

static void send_map(struct control *control, node_id to, uint64_t since)
{
    struct buf *out = links_send_begin(control->links, to, PEER_MAP);
    if (out != NULL) {
        map_append(out, control->ctx->view.map, since);
        links_send_end(control->links, to);
    }
}

void map_receive_request(struct control *control, node_id from, struct reader *r)
{
    const uint64_t since = read_u64(r);
    const struct cluster_map *map = control->ctx->view.map;
    /* Answer even before this node is active: two starting nodes may each wait for the other's
     * rollback check of groups that it does not know. Any committed map is safe to pass on. */
    if (reader_is_done(r) && since < map->version && control->ctx->booted) {
        send_map(control, from, since);
    }
}

void map_receive_answer(struct control *control, struct reader *r)
{
    if (view_merge(&control->ctx->view, read_bytes(r, reader_left(r)))) {
        Q_MARK(MAP_PULLED);
        map_group_has_newer_map(control);
    }
}

void map_announce(struct control *control)
{
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        if (links_peer_at(control->links, i)->connected) {
            (void)request_map(control, links_peer_at(control->links, i)->id);
        }
    }
}

/* Returns the next connected peer after the one polled last, in id order. */
static node_id next_to_probe(const struct control *control)
{
    node_id first = NODE_NONE;
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if (peer->connected && peer->id > control->metadata->exchange.probed) {
            return peer->id;
        }
        first = peer->connected && first == NODE_NONE ? peer->id : first;
    }
    return first;
}

/* A peer that was away while this node joined ignores all this node's messages except a map. If the
 * members that the peer knows are gone, it has no other source. */
static bool may_not_know_this_node(const struct control *control, node_id id)
{
    const struct cluster_node *self = cluster_map_node(control->ctx->view.map, control->ctx->self);
    const uint64_t shown = links_peer(control->links, id)->map_version;
    return self != NULL && self->changed > (shown > 1 ? shown : 1) &&
           links_silent_ms(control->links, id) >= MAP_PUSH_AFTER_MS;
}

void map_tick(struct control *control)
{
    struct map_exchange *exchange = &control->metadata->exchange;
    if (control->ctx->now_ms < exchange->probe_at_ms) {
        return;
    }
    /* Set even if no peer is polled: a deadline in the past would keep the loop spinning. */
    exchange->probe_at_ms = control->ctx->now_ms + MAP_PROBE_EVERY_MS;
    if (!control->ctx->booted) {
        return;
    }
    const node_id id = next_to_probe(control);
    if (id == NODE_NONE) {
        return;
    }
    exchange->probed = id;
    if (may_not_know_this_node(control, id)) {
        send_map(control, id, 0);
    }
    if (node_is_active(control->groups)) {
        (void)request_map(control, id);
    }
}

uint64_t map_deadline(const struct control *control)
{
    return control->metadata->exchange.probe_at_ms;
}
