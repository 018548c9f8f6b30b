/* Lets the front end notice that a peer may have missed its broadcasts. */
#ifndef Q_FRONT_PEER_HASH_H
#define Q_FRONT_PEER_HASH_H

#include "base/hash.h"
#include "front/session/session.h"
#include "node/links/peers.h"

/* Returns a number that changes when a peer is added, restarts, connects or disconnects. */
static inline uint64_t front_hash_peers(const struct front *front)
{
    const struct links *links = front->node->links;
    uint64_t hash = 1;
    for (size_t i = 0; i < links_peer_count(links); i++) {
        const struct peer *peer = links_peer_at(links, i);
        const uint64_t parts[] = {peer->id, peer->connected ? peer->incarnation : 0};
        hash = hash_bytes_seeded(bytes_of(parts, sizeof parts), hash);
    }
    return hash;
}

#endif
