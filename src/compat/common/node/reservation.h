/* Makes an address a member before any node runs there.
 *
 * The member is joining, with a vacant nonce (core/cluster/genesis.h), and holds nothing. The first
 * node that asks to join from that address takes the seat as a late founder does, so this needs
 * cluster version 2. A node there that waits to be invited is invited.
 */
#ifndef Q_COMPAT_COMMON_NODE_RESERVATION_H
#define Q_COMPAT_COMMON_NODE_RESERVATION_H

#include "node/router/map_change.h"

/* The caller owns it, zeroed, and ends it with node_reserve_cancel. */
struct reservation {
    struct map_change change;
    bool is_asking;
    uint64_t nonce; /* That was asked for last. */
    uint64_t again_ms;
};

/* Takes the next step; call it until it returns the member at that peer address, which may also be
 * a node that has joined meanwhile. NODE_NONE: not yet, and change.result tells of the last try. */
node_id node_reserve(struct control *control, struct reservation *reservation, const char *address);
void node_reserve_cancel(struct control *control, struct reservation *reservation);

/* How long this node has known that member; 0 for itself, and for an id that is no member. */
uint64_t node_member_age_ms(const struct control *control, node_id id);

/* Once per turn: invites whoever may be waiting at the address of a member. */
void reservation_turn(struct control *control);

#endif
