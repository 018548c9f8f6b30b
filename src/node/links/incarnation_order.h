/* Orders the incarnations (process runs) of a peer, for messages that the peer sends before it has
 * passed its rollback check, the startup test for an outdated data directory. */
#ifndef Q_NODE_LINKS_INCARNATION_ORDER_H
#define Q_NODE_LINKS_INCARNATION_ORDER_H

#include "core/cluster/boot/high_water_mark.h"
#include "node/links/peers.h"

/* Whether incarnation `a` ran before `b`. An incarnation id contains a count of starts, so the
 * smaller id is normally the earlier. But a start that fails the rollback check is not counted, so
 * the next start can have the same count and a smaller id. If the counts are equal, the incarnation
 * that has passed the check is therefore the later. `peer` may be NULL. */
static inline bool incarnation_precedes(const struct peer *peer, uint64_t a, uint64_t b)
{
    const uint64_t passed = peer != NULL ? peer->incarnation : 0;
    const bool is_tie = incarnation_count(a) == incarnation_count(b);
    return is_tie && passed != 0 && (a == passed || b == passed) ? a != passed : a < b;
}

#endif
