/* Keeps a node's leaderships while one long piece of work stalls its event loop.
 *
 * The loop cannot send heartbeats during a stall. The server sends BUSY messages to the peers from
 * another thread instead (net/peer/keepalive.h), and the peers extend their timeouts
 * (core/raft/busy.h). Requests that wait for a stalled node are given more time, too.
 */
#ifndef Q_NODE_RAFT_STALL_KEEPALIVE_H
#define Q_NODE_RAFT_STALL_KEEPALIVE_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/os/buf.h"
#include "node/parts.h"

/* Appends a BUSY message for the peer; it may be sent any number of times. Returns false if none
 * may be sent yet. */
bool stall_write_keepalive(const struct groups *groups, node_id to, struct buf *out);
/* Records that this node has just finished a long piece of work. */
void stall_note_long_work(struct node_context *ctx);
/* Call it for each slice of a long script or entry: gives the waiting requests more time, on all
 * nodes. It sends at most twice a second. */
void stall_announce(struct groups *groups);
/* Call it before the first turn after BUSY was sent. */
void stall_extend_timeouts(struct groups *groups);
void stall_receive(struct groups *groups, node_id from, struct reader *r);
/* Whether a node with a replica of the Raft group is stalled, or was a moment ago. */
bool stall_holds_up_group(const struct groups *groups, group_id group);
/* Whether the group has a known leader, and that node is stalled. The group is then slow, not
 * down. */
bool stall_holds_up_leader(const struct groups *groups, group_id group);
bool stall_holds_up_any_node(const struct groups *groups);

#endif
