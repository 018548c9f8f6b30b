/* Batches the Raft messages without entries (heartbeats, replies, votes) to one peer into one
 * frame.
 *
 * With a thousand groups, each round of heartbeats would otherwise be a thousand frames. If all
 * queued messages belong to one group, they are sent separately: there is rarely more than one, and
 * separate frames are easier to read.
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

void raft_batch_add(struct groups *groups, node_id to, enum channel channel, struct bytes message)
{
    struct peer *peer = links_peer(groups->links, to);
    if (peer == NULL) {
        return; /* The peer has left the cluster. */
    }
    if (list_is_empty(&peer->raft->batch_link)) {
        list_append(&groups->batches, &peer->raft->batch_link);
    }
    struct raft_batch *batch = &peer->raft->batches[channel];
    if (buf_size(&batch->messages) == 0) {
        batch->group = group_of(message);
        batch->is_mixed = false;
    }
    batch->is_mixed = batch->is_mixed || group_of(message) != batch->group;
    buf_append_uint(&batch->messages, message.size, 4);
    buf_append(&batch->messages, message);
}

static void send_mixed(struct groups *groups, node_id to, enum channel channel, struct bytes batch)
{
    struct buf *out = links_send_begin_on(groups->links, to, PEER_RAFT_BATCH, channel);
    if (out != NULL) {
        Q_MARK(RAFT_BATCH_SENT);
        buf_append(out, batch);
        links_send_end(groups->links, to);
    }
}

static void send_each(struct groups *groups, node_id to, enum channel channel, struct bytes batch)
{
    struct reader r = reader_of(batch);
    while (reader_left(&r) > 0) {
        const struct bytes message = read_sized(&r);
        struct buf *out = links_send_begin_on(groups->links, to, PEER_RAFT, channel);
        if (out != NULL) {
            buf_append(out, message);
            links_send_end(groups->links, to);
        }
    }
}

static void send_batch(struct groups *groups, const struct peer *peer, enum channel channel)
{
    struct raft_batch *batch = &peer->raft->batches[channel];
    if (buf_size(&batch->messages) == 0) {
        return;
    }
    if (batch->is_mixed) {
        send_mixed(groups, peer->id, channel, buf_bytes(&batch->messages));
    } else {
        send_each(groups, peer->id, channel, buf_bytes(&batch->messages));
    }
    buf_clear(&batch->messages);
}

void raft_batches_send(struct groups *groups)
{
    struct list *link = list_first(&groups->batches);
    while (link != NULL) {
        const struct peer *peer = LIST_ITEM(link, struct raft_peer, batch_link)->peer;
        list_remove(link);
        send_batch(groups, peer, CHANNEL_CONTROL);
        send_batch(groups, peer, CHANNEL_DATA);
        link = list_first(&groups->batches);
    }
}
