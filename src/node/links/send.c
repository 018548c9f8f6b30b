/* Begins and ends messages to peers: writes their header, and chooses their channel. */
#include "base/check.h"
#include "base/os/buf.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/private.h"
#include "node/links/upgrade.h"

void links_write_header(const struct links *links,
                        struct buf *out,
                        enum peer_message_type type,
                        uint64_t to_incarnation)
{
    const struct peer_header header = {
        .type = type,
        .from_incarnation = links->ctx->identity.incarnation,
        .to_incarnation = to_incarnation,
        .map_version = links->ctx->booted ? links->ctx->view.map->version : 0,
        .cluster_version = upgrade_header_version(links, type),
    };
    struct writer w = writer_of(buf_reserve(out, PEER_HEADER_SIZE), PEER_HEADER_SIZE);
    peer_header_write(&w, &header);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}

struct buf *links_send_begin(struct links *links, node_id to, enum peer_message_type type)
{
    return links_send_begin_on(links, to, type, peer_message_channel(type));
}

struct buf *links_send_begin_on(struct links *links,
                                node_id to,
                                enum peer_message_type type,
                                enum channel channel)
{
    struct peer *peer = links_peer(links, to);
    if (peer == NULL) {
        return NULL;
    }
    const struct env *env = links->ctx->env;
    const bool has_control = link_channels_are_separate(links->ctx);
    struct buf *out = has_control && channel == CHANNEL_CONTROL
                          ? env->peer_begin_control(env->context, to)
                          : env->peer_begin(env->context, to);
    if (out == NULL) {
        return NULL;
    }
    links_write_header(links, out, type, peer->incarnation);
    if ((!has_control || channel == CHANNEL_CONTROL) && peer_message_is_sign_of_life(type)) {
        peer->sent_at_ms = links->ctx->now_ms;
    }
    return out;
}

void links_send_end(struct links *links, node_id to)
{
    links->ctx->env->peer_end(links->ctx->env->context, to);
}

void links_send(struct links *links, node_id to, enum peer_message_type type, struct bytes body)
{
    struct buf *out = links_send_begin(links, to, type);
    if (out != NULL) {
        buf_append(out, body);
        links_send_end(links, to);
    }
}

void links_send_to_all(struct links *links, enum peer_message_type type, struct bytes body)
{
    for (size_t i = 0; i < links->peer_count; i++) {
        links_send(links, links->peers[i]->id, type, body);
    }
}
