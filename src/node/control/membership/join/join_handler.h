/* The join handler: a member acts for nodes that join, return, change address or have left.
 *
 * Such a node cannot reach group 0 itself, because the map does not list it at its address. The
 * member proposes the change for it, and sends it an invitation or the reason for a refusal.
 *
 * The node repeats its PEER_JOIN, so the member stores nothing. It only remembers changes in
 * progress, and recent refusals so that it does not propose them again.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOIN_HANDLER_H
#define Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOIN_HANDLER_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

/* Most join requests that are in progress or recently refused; further ones must wait. */
#define JOIN_HANDLER_WISHES_MAX 8
/* A refusal is repeated for this long, without a new proposal. */
#define JOIN_HANDLER_REFUSAL_MS 3000
/* With node_options.watch_ms, a member that was heard within this time counts as alive. */
#define JOIN_HANDLER_WATCHED_MS 1000
/* How long to wait for a member's answer to a probe. */
#define JOIN_HANDLER_PROBE_MS UINT64_C(1000)
/* Timeout of a DISPLACE command, which gives a member's place to an empty node. It can expire while
 * group 0 is being rebuilt; the node then asks again. */
#define JOIN_HANDLER_DISPLACE_MS 1000

struct join_handler;

/* Handles a PEER_JOIN from any sender. */
void join_handler_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
void join_handler_init(struct control *control);
void join_handler_tick(struct control *control);
uint64_t join_handler_deadline(const struct control *control);
/* Fails pending invitations, and stops waiting for proposed changes, which may still be applied. */
void join_handler_stop(struct control *control);

#endif
