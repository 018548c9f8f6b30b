/* For tests of the front with a fake node: it has no peers. */
#ifndef Q_TESTS_HARNESS_FAKE_PEERS_H
#define Q_TESTS_HARNESS_FAKE_PEERS_H

#include "node/links/peer_health.h"
#include "node/links/peers.h"

size_t links_peer_count(const struct links *links)
{
    (void)links;
    return 0;
}

struct peer *links_peer_at(const struct links *links, size_t place)
{
    (void)links, (void)place;
    return NULL;
}

struct peer *links_peer(const struct links *links, node_id id)
{
    (void)links, (void)id;
    return NULL;
}

bool peer_is_stopping(const struct links *links, node_id id)
{
    (void)links, (void)id;
    return false;
}

#endif
