/* For tests of the front with a fake node: it has no peers. */
#ifndef Q_TESTS_HARNESS_FAKE_PEERS_H
#define Q_TESTS_HARNESS_FAKE_PEERS_H

#include "node/links/peers.h"

size_t node_peer_count(const struct node *node)
{
    (void)node;
    return 0;
}

struct peer *node_peer_at(const struct node *node, size_t place)
{
    (void)node, (void)place;
    return NULL;
}

struct peer *node_peer(const struct node *node, node_id id)
{
    (void)node, (void)id;
    return NULL;
}

#endif
