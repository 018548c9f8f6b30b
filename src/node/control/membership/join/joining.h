/* The joining node's side of membership: becoming a member, and keeping its map entry correct.
 *
 * Any message may be lost and any contact may be down, so the node drives the exchange. It sends
 * PEER_JOIN to its contacts in turn, every JOIN_ASK_EVERY_MS. A member adds it to the map
 * (join_handler.h), dials its address and invites it. The node stores the invitation, starts, and
 * reports that it is ready for replicas.
 *
 * A member sends the same message when the map has the wrong address or zone for it. It also sends
 * it to connected peers that have been silent for JOIN_SILENCE_MS: if it was removed while it was
 * away, they say so, and it stops. A peer that has been removed too refers it to a later member.
 *
 * A node that has moved also tells the addresses of its options, where the others may be now.
 * Whoever hears it dials it at once (peers_redirect), so that a majority can change the map.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOINING_H
#define Q_NODE_CONTROL_MEMBERSHIP_JOIN_JOINING_H

#include "base/cursor.h"
#include "node/links/join_message.h"
#include "node/router/map_change.h"

#define JOIN_ASK_EVERY_MS 500
#define JOIN_SILENCE_MS   3000
/* An answer is shown so long after it came last. */
#define JOIN_ANSWER_KEEP_MS   5000
#define JOIN_REFERRAL_KEEP_MS 3000

/* Of a node without a cluster that was told to join one. Q_OK; Q_EINVAL with a text. */
int joining_start(struct control *control, char *error, size_t error_size);
/* Of a node that was to form a cluster: that member knows its address by another data directory.
 * Where it is allowed to (node_options.rejoin) it joins as a new node. */
void joining_lost_disk(struct control *control, const struct cluster_address *member);
/* If the node wants to join, it asks that member once, besides its contacts. */
void joining_ask_member(struct control *control, const struct cluster_address *member);
/* Of a booted node. A member at that address whose map lacks this node answers with the map. */
void joining_ask_as_member(struct control *control, const struct cluster_address *address);
/* Undoes joining_lost_disk: that cluster no longer exists. */
void joining_cancel(struct control *control);
void joining_tick(struct control *control);
uint64_t joining_deadline(const struct control *control);
void joining_stop(struct control *control);
/* A message that is about joining, from whomever. */
void joining_invited(struct control *control, uint64_t cluster_id, struct reader *r);
void joining_answered(struct control *control, struct reader *r);
/* `cluster_id` is the sender's. With 0, the message is a referral and not an invitation. */
void joining_asked_who(struct control *control, uint64_t cluster_id, struct reader *r);
/* This node has started again empty after its removal from that cluster. */
bool joining_was_removed_from(const struct control *control, uint64_t cluster_id);
/* A node at `asker` takes this one for a member of `cluster_id`. If this node was removed from that
 * cluster, it names one member of its stored removal in a PEER_WHO. */
void joining_refer(struct control *control,
                   uint64_t cluster_id,
                   const struct cluster_address *asker);
/* Of a node that was removed: names every member of its stored removal. True if all have been sent,
 * so that they precede the next message to `asker`. */
bool joining_refer_to_all(struct control *control, const struct cluster_address *asker);
/* An address that a removed node has named within JOIN_REFERRAL_KEEP_MS, and that this node's map
 * lacked then. Borrowed; NULL = there is none. */
const struct cluster_address *joining_referral(const struct control *control);
/* True if the directory with `nonce` was removed here, and `sender` is not known to have been a
 * member then. A removal before cluster version 5 names no members. */
bool joining_is_former_member(const struct control *control,
                              uint64_t nonce,
                              const struct cluster_address *sender);
/* What it waits for, terminated; empty when it is not joining. */
void joining_text(const struct control *control, char *out, size_t size);
/* A cluster has formed that does not know this directory, and has not let it in so far. */
bool node_is_outside(const struct control *control);

#endif
