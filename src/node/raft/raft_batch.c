/* Messages of Raft without entries (heartbeats, replies, votes) to one peer leave in one frame.
 *
 * With a thousand groups each heartbeat would else be a thousand frames. Messages of one group are
 * not put together: they are rarely more than one, and a frame of their own keeps them readable.
 */
#include "base/mark.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/private.h"

static group_id group_of(struct bytes message)
{
    struct reader r = reader_of(message);
    return read_u32(&r);
}

void raft_batch_add(struct node *node, node_id to, struct bytes message)
{
    struct peer *peer = node_peer(node, to);
    if (peer == NULL) {
        return; /* It has left the cluster. */
    }
    if (peer->batch_count == 0) {
        list_append(&node->groups->batches, &peer->batch_link);
        peer->batch_group = group_of(message);
        peer->batch_is_mixed = false;
    }
    peer->batch_is_mixed = peer->batch_is_mixed || group_of(message) != peer->batch_group;
    peer->batch_count++;
    buf_append_uint(&peer->batch, message.size, 4);
    buf_append(&peer->batch, message);
}

static void send_mixed(struct node *node, node_id to, struct bytes batch)
{
    struct buf *out = node_send_begin(node, to, PEER_RAFT_BATCH);
    if (out != NULL) {
        Q_MARK(RAFT_BATCH_SENT);
        buf_append(out, batch);
        node_send_end(node, to);
    }
}

static void send_each(struct node *node, node_id to, struct bytes batch)
{
    struct reader r = reader_of(batch);
    while (reader_left(&r) > 0) {
        const struct bytes message = read_sized(&r);
        struct buf *out = node_send_begin(node, to, PEER_RAFT);
        if (out != NULL) {
            buf_append(out, message);
            node_send_end(node, to);
        }
    }
}

void raft_batches_send(struct node *node)
{
    struct list *link = list_first(&node->groups->batches);
    while (link != NULL) {
        struct peer *peer = LIST_ITEM(link, struct peer, batch_link);
        const node_id to = peer->id;
        list_remove(link);
        if (peer->batch_is_mixed) {
            send_mixed(node, to, buf_bytes(&peer->batch));
        } else {
            send_each(node, to, buf_bytes(&peer->batch));
        }
        buf_clear(&peer->batch);
        peer->batch_count = 0;
        link = list_first(&node->groups->batches);
    }
}
