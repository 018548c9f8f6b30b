/* Orders the processes of a peer, for messages that it sends before its rollback check has passed.
 */
#ifndef Q_NODE_LINKS_INCARNATION_ORDER_H
#define Q_NODE_LINKS_INCARNATION_ORDER_H

#include "core/cluster/boot/high_water_mark.h"
#include "node/links/peers.h"

/* Whether the process `a` ran before `b`. A start that fails the check is not counted, so the next
 * one can have the same count and a smaller number. Of those two, the one that has passed is the
 * later. `peer` may be NULL. */
static inline bool incarnation_precedes(const struct peer *peer, uint64_t a, uint64_t b)
{
    const uint64_t passed = peer != NULL ? peer->incarnation : 0;
    const bool is_tie = incarnation_count(a) == incarnation_count(b);
    return is_tie && passed != 0 && (a == passed || b == passed) ? a != passed : a < b;
}

#endif
