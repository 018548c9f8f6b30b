/* The joining node's side of membership: becoming a member, and keeping its map entry correct.
 *
 * Any message may be lost and any contact may be down, so the node drives the exchange. It sends
 * PEER_JOIN to its contacts in turn, every JOIN_ASK_EVERY_MS. A member adds it to the map
 * (join_handler.h), dials its address and invites it. The node stores the invitation, starts, and
 * reports that it is ready for replicas.
 *
 * A member sends the same message when the map has the wrong address or zone for it. It also sends
 * it to connected peers that have been silent for JOIN_SILENCE_MS: if it was removed while it was
 * away, they say so, and it stops. A peer that was itself removed refers it to a member that it
 * knows.
 *
 * A node that has moved also sends the message to the addresses in its options, where the others
 * may be now. A member that receives it dials the new address at once (peers_redirect), so that a
 * majority can change the map.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOINING_H
#define Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOINING_H

#include "base/cursor.h"
#include "node/links/join_message.h"
#include "node/router/map/map_change.h"

#define JOIN_ASK_EVERY_MS 500
#define JOIN_SILENCE_MS   3000
/* An answer is shown for this long after it last arrived. */
#define JOIN_ANSWER_KEEP_MS   5000
#define JOIN_REFERRAL_KEEP_MS 3000

/* For a node without a cluster that was told to join one. Returns Q_OK, or Q_EINVAL with a
 * message. */
int joining_start(struct control *control, char *error, size_t error_size);
/* For a node that was started to found a cluster. Call it when `member` lists this node's address
 * with another data directory, which means that this node has lost its disk. If node_options.rejoin
 * allows, the node joins as a new member. */
void joining_lost_disk(struct control *control, const struct cluster_address *member);
/* If the node wants to join, it asks that member once, besides its contacts. */
void joining_ask_member(struct control *control, const struct cluster_address *member);
/* Sends PEER_JOIN to `address`; this node must already be a member. If the map of the member there
 * lacks this node, it answers with that map. */
void joining_ask_as_member(struct control *control, const struct cluster_address *address);
/* Undoes joining_lost_disk: that cluster no longer exists. */
void joining_cancel(struct control *control);
void joining_tick(struct control *control);
uint64_t joining_deadline(const struct control *control);
void joining_stop(struct control *control);
/* Handle the messages about joining, from any sender. */
void joining_invited(struct control *control, uint64_t cluster_id, struct reader *r);
void joining_answered(struct control *control, struct reader *r);
/* Shows `text` for a while as the reason why the node is not let in. */
void joining_note_refusal(struct control *control, const char *text);
/* Whether this member's map has a zone for it, and it was started in another. */
bool joining_leaves_zone(const struct node_context *ctx);
/* Whether --span-zones forbids that zone, by this member's map. The member then takes no part in
 * Raft (epoch_fence.h), because its votes would count for a zone that it is not in. */
bool joining_has_forbidden_zone(const struct node_context *ctx);
/* Stops a member with a forbidden zone once a peer has refused it too. Its map may have been old.
 */
void joining_refused_as_member(struct control *control, struct reader r);
/* `cluster_id` is the sender's. With 0, the message is a referral and not an invitation. */
void joining_asked_who(struct control *control, uint64_t cluster_id, struct reader *r);
/* This node has started again empty after its removal from that cluster, or from one that went
 * on alone from it. */
bool joining_was_removed_from(const struct control *control, uint64_t cluster_id);
/* Call when the node at `asker` takes this node for a member of `cluster_id`. If this node was
 * removed from that cluster, it replies with a PEER_WHO that names a member from its stored
 * removal. */
void joining_refer(struct control *control,
                   uint64_t cluster_id,
                   const struct cluster_address *asker);
/* For a node that was removed: sends `asker` the address of every member in its stored removal.
 * Returns true if all have been sent, so that they precede the next message to `asker`. */
bool joining_refer_to_all(struct control *control, const struct cluster_address *asker);
/* An address that a removed node has named within JOIN_REFERRAL_KEEP_MS, and that this node's map
 * lacked then. Borrowed; NULL = there is none. */
const struct cluster_address *joining_referral(const struct control *control);
/* True if the directory with `nonce` was removed here, and `sender` is not known to have been a
 * member then. A removal that an early release stored names no members. */
bool joining_is_former_member(const struct control *control,
                              uint64_t nonce,
                              const struct cluster_address *sender);
/* Writes what the node is waiting for, as a terminated string; empty when it is not joining. */
void joining_text(const struct control *control, char *out, size_t size);
/* Whether a cluster exists that does not know this directory, and has not admitted it yet. */
bool node_is_outside(const struct control *control);
/* Whether this process has joined an existing cluster. */
bool joining_has_joined(const struct control *control);

#endif
