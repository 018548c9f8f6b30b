/* Which messages count as overtaken. */
#include "front/pubsub/send_order.h"
#include "harness/test.h"

static bool delivers(struct send_order *order,
                     uint32_t process,
                     uint32_t connection,
                     uint32_t sequence)
{
    const struct message_sender sender = {
        .process = process, .connection = connection, .sequence = sequence};
    if (send_order_is_overtaken(order, &sender)) {
        return false;
    }
    send_order_note(order, &sender);
    return true;
}

TEST(only_its_own_connection_overtakes_a_message_even_after_it_is_forgotten)
{
    struct send_order order;
    send_order_init(&order);
    EXPECT(delivers(&order, 1, 1, 9) && delivers(&order, 1, 1, 9) && !delivers(&order, 1, 1, 8));
    EXPECT(delivers(&order, 1, 2, 3) && delivers(&order, 3, 1, 3));
    for (uint32_t i = 0; i < SEND_ORDER_CONNECTIONS_MAX; i++) {
        EXPECT(delivers(&order, 5, i, 100 + i));
    }
    EXPECT(order.by_connection.count == SEND_ORDER_CONNECTIONS_MAX);
    EXPECT(!delivers(&order, 1, 1, 8) && delivers(&order, 1, 1, 10) && delivers(&order, 3, 1, 4));
    send_order_deinit(&order);
}

TEST(a_message_without_a_sender_is_never_overtaken)
{
    struct send_order order;
    send_order_init(&order);
    EXPECT(delivers(&order, 1, 1, 1) && delivers(&order, 0, 0, 0));
    send_order_note(
        &order, &(struct message_sender){.process = 1, .sequence = 2, .follows_unconfirmed = 1});
    EXPECT(delivers(&order, 0, 0, 0));
    send_order_deinit(&order);
}
