/* Messages to peers: the header, and which of them count as a sign of life. */
#include "base/check.h"
#include "base/os/buf.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/private.h"
#include "node/links/upgrade.h"

/* Whoever only asks whether it may take part, or answers that, or asks for the map or tells it, has
 * not taken part by that: when it is stopped as an old copy, the right directory must not be
 * refused for that start. A HELLO or JOIN may come from a nonmember. */
bool peer_message_is_sign_of_life(enum peer_message_type type)
{
    return type != PEER_CLOCK && type != PEER_HELLO && type != PEER_JOIN && type != PEER_RESUME &&
           type != PEER_RESUME_ANSWER && type != PEER_MAP_ASK && type != PEER_MAP &&
           type != PEER_CLAIM && type != PEER_PROBE && type != PEER_PROBE_ANSWER &&
           type != PEER_LINKS && type != PEER_BROADCAST && type != PEER_BROADCAST_ACK &&
           type != PEER_VERSION && type != PEER_LEADERS && type != PEER_ECHO &&
           type != PEER_CHANNELS && type != PEER_HEALTH && type != PEER_MEMORY &&
           type != PEER_DISK_TIME && type != PEER_TERMS && type != PEER_ARCHIVES &&
           type != PEER_SET_ASIDE;
}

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
    return links_send_begin_on(links, to, type, channel_of_type(type));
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
