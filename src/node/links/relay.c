#include "node/links/relay.h"

#include "base/mark.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/links/private.h"

static struct buf *begin_envelope(struct links *links,
                                  node_id next,
                                  node_id sender,
                                  node_id receiver)
{
    struct buf *out = links_send_begin(links, next, PEER_RELAY);
    if (out != NULL) {
        buf_append_uint(out, sender, 4);
        buf_append_uint(out, receiver, 4);
    }
    return out;
}

struct buf *relay_send_begin(struct links *links,
                             node_id to,
                             node_id via,
                             enum peer_message_type type)
{
    if (via == NODE_NONE) {
        return links_send_begin(links, to, type);
    }
    const struct peer *peer = links_peer(links, to);
    struct buf *out = peer != NULL ? begin_envelope(links, via, links->ctx->self, to) : NULL;
    if (out != NULL) {
        links_write_header(links, out, type, peer->incarnation);
    }
    return out;
}

void relay_send_end(struct links *links, node_id to, node_id via)
{
    links_send_end(links, via != NODE_NONE ? via : to);
}

static void forward_envelope(struct links *links,
                             node_id sender,
                             node_id receiver,
                             struct bytes message)
{
    /* A relayed message counts as a sign of life of this node, which it may give only after its
     * startup rollback check. */
    struct buf *out = links->events.takes_part(links->events.owner)
                          ? begin_envelope(links, receiver, sender, receiver)
                          : NULL;
    if (out != NULL) {
        Q_MARK(MESSAGE_RELAYED);
        buf_append(out, message);
        links_send_end(links, receiver);
    }
}

bool relay_open(struct links *links,
                node_id from,
                struct reader *r,
                node_id *out_sender,
                struct peer_header *out_header)
{
    const node_id sender = read_u32(r);
    const node_id receiver = read_u32(r);
    if (r->failed) {
        return false;
    }
    if (sender == from) {
        forward_envelope(links, sender, receiver, read_bytes(r, reader_left(r)));
        return false;
    }
    peer_header_read(r, out_header);
    out_header->via = from;
    *out_sender = sender;
    return !r->failed && receiver == links->ctx->self && links_peer(links, sender) != NULL &&
           peer_message_may_be_relayed(out_header->type);
}
