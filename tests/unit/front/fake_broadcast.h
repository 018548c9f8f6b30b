/* The fake node's broadcasts: part of fake_node.h, which includes it. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_BROADCAST_H
#define Q_TESTS_UNIT_FRONT_FAKE_BROADCAST_H

#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

void links_set_receiver(struct links *links, broadcast_receiver_fn receive, void *context)
{
    struct fake_node *node = fake_of(links);
    node->receive = receive;
    node->receiver = context;
}

bool links_broadcast_has_room(struct links *links, size_t size)
{
    struct fake_node *node = fake_of(links);
    (void)size;
    return node->broadcast == NULL;
}

void links_broadcast(struct links *links, struct broadcast *broadcast, struct bytes message)
{
    struct fake_node *node = fake_of(links);
    struct buf answer = {0};
    if (node->receive != NULL) {
        node->receive(node->receiver, message, BROADCAST_ANSWERS_MAX, &answer);
    }
    broadcast->answered(broadcast, buf_bytes(&answer));
    buf_deinit(&answer);
    if (node->has_slow_peer) {
        REQUIRE(node->broadcast == NULL);
        node->broadcast = broadcast;
    } else {
        broadcast->done(broadcast);
    }
}

void links_broadcast_cancel(struct links *links, struct broadcast *broadcast)
{
    struct fake_node *node = fake_of(links);
    REQUIRE(node->broadcast == broadcast);
    node->broadcast = NULL;
}

/* The slow peer answers. */
static inline void fake_end_broadcast(struct fake_node *node, struct bytes answer)
{
    struct broadcast *broadcast = node->broadcast;
    REQUIRE(broadcast != NULL);
    node->broadcast = NULL;
    broadcast->answered(broadcast, answer);
    broadcast->done(broadcast);
}

#endif
