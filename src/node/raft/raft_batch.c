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

void raft_batch_add(struct groups *groups, node_id to, struct bytes message)
{
    struct peer *peer = links_peer(groups->links, to);
    if (peer == NULL) {
        return; /* It has left the cluster. */
    }
    if (peer->raft->batch_count == 0) {
        list_append(&groups->batches, &peer->raft->batch_link);
        peer->raft->batch_group = group_of(message);
        peer->raft->batch_is_mixed = false;
    }
    peer->raft->batch_is_mixed =
        peer->raft->batch_is_mixed || group_of(message) != peer->raft->batch_group;
    peer->raft->batch_count++;
    buf_append_uint(&peer->raft->batch, message.size, 4);
    buf_append(&peer->raft->batch, message);
}

static void send_mixed(struct groups *groups, node_id to, struct bytes batch)
{
    struct buf *out = links_send_begin(groups->links, to, PEER_RAFT_BATCH);
    if (out != NULL) {
        Q_MARK(RAFT_BATCH_SENT);
        buf_append(out, batch);
        links_send_end(groups->links, to);
    }
}

static void send_each(struct groups *groups, node_id to, struct bytes batch)
{
    struct reader r = reader_of(batch);
    while (reader_left(&r) > 0) {
        const struct bytes message = read_sized(&r);
        struct buf *out = links_send_begin(groups->links, to, PEER_RAFT);
        if (out != NULL) {
            buf_append(out, message);
            links_send_end(groups->links, to);
        }
    }
}

void raft_batches_send(struct groups *groups)
{
    struct list *link = list_first(&groups->batches);
    while (link != NULL) {
        struct peer *peer = LIST_ITEM(link, struct raft_peer, batch_link)->peer;
        const node_id to = peer->id;
        list_remove(link);
        if (peer->raft->batch_is_mixed) {
            send_mixed(groups, to, buf_bytes(&peer->raft->batch));
        } else {
            send_each(groups, to, buf_bytes(&peer->raft->batch));
        }
        buf_clear(&peer->raft->batch);
        peer->raft->batch_count = 0;
        link = list_first(&groups->batches);
    }
}
