/* Messages to peers: the header, and which of them count as a sign of life. */
#include "base/check.h"
#include "base/os/buf.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"

/* Whoever only asks whether it may take part, or answers that, or asks for the map or tells it, has
 * not taken part by that: when it is stopped as an old copy, the right directory must not be
 * refused for that start. A HELLO or JOIN may come from a stranger. */
bool peer_message_is_sign_of_life(enum peer_message_type type)
{
    return type != PEER_CLOCK && type != PEER_HELLO && type != PEER_JOIN && type != PEER_RESUME &&
           type != PEER_RESUME_ANSWER && type != PEER_MAP_ASK && type != PEER_MAP &&
           type != PEER_CLAIM && type != PEER_PROBE && type != PEER_PROBE_ANSWER &&
           type != PEER_LINKS && type != PEER_BROADCAST && type != PEER_BROADCAST_ACK &&
           type != PEER_VERSION;
}

void node_write_header(const struct node *node,
                       struct buf *out,
                       enum peer_message_type type,
                       uint64_t to_incarnation)
{
    const struct peer_header header = {
        .type = type,
        .from_incarnation = node->identity.incarnation,
        .to_incarnation = to_incarnation,
        .map_version = node->booted ? node->view.map->version : 0,
        .cluster_version = upgrade_header_version(node, type),
    };
    struct writer w = writer_of(buf_reserve(out, PEER_HEADER_SIZE), PEER_HEADER_SIZE);
    peer_header_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

struct buf *node_send_begin(struct node *node, node_id to, enum peer_message_type type)
{
    struct peer *peer = node_peer(node, to);
    struct buf *out = peer != NULL ? node->env->peer_begin(node->env->context, to) : NULL;
    if (out == NULL) {
        return NULL;
    }
    node_write_header(node, out, type, peer->incarnation);
    if (peer_message_is_sign_of_life(type)) {
        peer->life.sent_at_ms = node->now_ms;
    }
    return out;
}

void node_send_end(struct node *node, node_id to)
{
    node->env->peer_end(node->env->context, to);
}
