/* PEER_RECOVERED: tells a node that `quorate recover zone` has recovered its cluster without it.
 *
 * The node then stores its removal (map/removal.h) and stops. Its owner sets its data aside and
 * starts it again, and it joins through the members that the notice names. A node that has itself
 * been recovered into another cluster learns of a split brain instead.
 *
 *   former cluster id u64, the receiver's nonce u64, lossless u8, member count u8, their peer
 *   addresses (u16 size + bytes), of which the first is the sender's
 */
#ifndef Q_NODE_CONTROL_DISASTER_REJOIN_NOTICE_H
#define Q_NODE_CONTROL_DISASTER_REJOIN_NOTICE_H

#include "base/cursor.h"
#include "node/control/map/removal.h"
#include "node/links/join_message.h"

struct rejoin_notice {
    uint64_t former_id;
    uint64_t nonce;
    bool is_lossless;     /* The recovery has lost no acknowledged write. */
    uint8_t member_count; /* At least 1. */
    struct cluster_address members[REMOVAL_MEMBERS_MAX];
};

#define REJOIN_NOTICE_SIZE_MAX (18 + (size_t)REMOVAL_MEMBERS_MAX * WHO_SIZE_MAX)

void rejoin_notice_write(struct writer *w, const struct rejoin_notice *notice);
/* Reads to the end. Sets r->failed on anything malformed. */
void rejoin_notice_read(struct reader *r, struct rejoin_notice *out_notice);

void rejoin_notice_send(struct control *control,
                        const struct cluster_address *to,
                        uint64_t former_id,
                        uint64_t nonce);
/* Handles a notice from the cluster `cluster_id`. Returns true, with the sender's address, if this
 * node belongs to a second cluster that was recovered from the same one. */
bool rejoin_notice_receive(struct control *control,
                           uint64_t cluster_id,
                           struct reader *r,
                           struct cluster_address *out_sender);

#endif
