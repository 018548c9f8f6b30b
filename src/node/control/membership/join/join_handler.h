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

/* Wishes under way or refused a moment ago; others have to wait. */
#define JOIN_HANDLER_WISHES_MAX 8
/* A refusal is repeated so long. */
#define JOIN_HANDLER_REFUSAL_MS 3000
/* Likewise, where it would have been heard at least every node_options.watch_ms. */
#define JOIN_HANDLER_WATCHED_MS 1000
/* So long is waited for a sign of life of one that was asked for it. */
#define JOIN_HANDLER_PROBE_MS UINT64_C(1000)
/* A change that waits for a group 0 that is being rebuilt is given up, and asked for again. */
#define JOIN_HANDLER_DISPLACE_MS 1000

struct join_handler;

/* PEER_JOIN, from whomever. */
void join_handler_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
void join_handler_init(struct control *control);
void join_handler_tick(struct control *control);
uint64_t join_handler_deadline(const struct control *control);
/* What is under way goes on without this node; invitations are answered. */
void join_handler_stop(struct control *control);

#endif
