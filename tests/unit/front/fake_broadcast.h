/* The fake node's broadcasts: part of fake_node.h, which includes it. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_BROADCAST_H
#define Q_TESTS_UNIT_FRONT_FAKE_BROADCAST_H

#include "unit/front/fake_node.h" /* First, if somebody includes this one alone. */

void node_set_receiver(struct node *node, broadcast_receiver_fn receive, void *context)
{
    node->receive = receive;
    node->receiver = context;
}

bool node_broadcast_has_room(struct node *node, size_t size)
{
    (void)size;
    return node->broadcast == NULL;
}

void node_broadcast(struct node *node, struct broadcast *broadcast, struct bytes message)
{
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

void node_broadcast_cancel(struct node *node, struct broadcast *broadcast)
{
    REQUIRE(node->broadcast == broadcast);
    node->broadcast = NULL;
}

/* The slow peer answers. */
static inline void fake_end_broadcast(struct node *node, struct bytes answer)
{
    struct broadcast *broadcast = node->broadcast;
    REQUIRE(broadcast != NULL);
    node->broadcast = NULL;
    broadcast->answered(broadcast, answer);
    broadcast->done(broadcast);
}

#endif
