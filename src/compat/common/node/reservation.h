/* Reserves an address as a cluster member before any node runs there.
 *
 * The member is in the joining state, has a placeholder ("vacant") nonce (core/cluster/genesis.h),
 * and holds no data. The first node that asks to join from that address becomes this member, as a
 * founding node that starts late does. If a node at that address waits for an invitation, it is
 * invited.
 */
#ifndef Q_COMPAT_COMMON_NODE_RESERVATION_H
#define Q_COMPAT_COMMON_NODE_RESERVATION_H

#include "node/router/map/map_change.h"

/* The caller owns it, zeroed, and ends it with node_reserve_cancel. */
struct reservation {
    struct map_change change;
    bool is_asking;
    uint64_t nonce; /* The nonce in the last proposal. */
    uint64_t again_ms;
};

/* Takes the next step. Call it until it returns the id of the member at that peer address, which
 * may be a node that has joined meanwhile. Until then it returns NODE_NONE, and change.result is
 * the result of the last attempt. */
node_id node_reserve(struct control *control, struct reservation *reservation, const char *address);
void node_reserve_cancel(struct control *control, struct reservation *reservation);

/* Returns how long this node has known that member; 0 for itself and for a non-member. */
uint64_t node_member_age_ms(const struct control *control, node_id id);

/* Call once per turn. Sends invitations to member addresses at which an empty node may be
 * waiting. */
void reservation_turn(struct control *control);

#endif
