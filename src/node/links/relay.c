#include "node/links/relay.h"

#include "base/mark.h"
#include "node/context/context.h"
#include "node/links/peers.h"

static struct buf *begin_envelope(struct node *node, node_id next, node_id sender, node_id receiver)
{
    struct buf *out = node_send_begin(node, next, PEER_RELAY);
    if (out != NULL) {
        buf_append_uint(out, sender, 4);
        buf_append_uint(out, receiver, 4);
    }
    return out;
}

struct buf *relay_send_begin(struct node *node,
                             node_id to,
                             node_id via,
                             enum peer_message_type type)
{
    if (via == NODE_NONE) {
        return node_send_begin(node, to, type);
    }
    const struct peer *peer = node_peer(node, to);
    struct buf *out = peer != NULL ? begin_envelope(node, via, node->self, to) : NULL;
    if (out != NULL) {
        node_write_header(node, out, type, peer->incarnation);
    }
    return out;
}

void relay_send_end(struct node *node, node_id to, node_id via)
{
    node_send_end(node, via != NODE_NONE ? via : to);
}

static bool may_be_relayed(enum peer_message_type type)
{
    return type == PEER_FORWARD || type == PEER_FORWARD_ORDERED || type == PEER_FORWARD_REPLY ||
           type == PEER_FORWARD_CHECK || type == PEER_WAIT || type == PEER_WAIT_REPLY;
}

static void pass_on(struct node *node, node_id sender, node_id receiver, struct bytes message)
{
    /* An envelope is a sign of life of this node, which it may give only once it takes part. */
    struct buf *out =
        node->hooks->takes_part(node) ? begin_envelope(node, receiver, sender, receiver) : NULL;
    if (out != NULL) {
        Q_MARK(MESSAGE_RELAYED);
        buf_append(out, message);
        node_send_end(node, receiver);
    }
}

bool relay_open(struct node *node,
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
        pass_on(node, sender, receiver, read_bytes(r, reader_left(r)));
        return false;
    }
    peer_header_read(r, out_header);
    out_header->via = from;
    *out_sender = sender;
    return !r->failed && receiver == node->self && node_peer(node, sender) != NULL &&
           may_be_relayed(out_header->type);
}
