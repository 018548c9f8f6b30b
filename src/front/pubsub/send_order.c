#include "front/pubsub/send_order.h"

#include "base/os/heap.h"

struct last_delivery {
    struct hash_entry entry; /* The entry's hash is also its key. */
    struct list link;
    uint64_t sequence;
};

/* The low half selects the hash bucket. The process is mixed into it, because every process numbers
 * its connections from 1. */
static uint64_t connection_key(const struct message_sender *sender)
{
    return (uint64_t)sender->process << 32 | (sender->connection ^ sender->process);
}

static struct last_delivery *find(const struct hash_table *table, uint64_t key)
{
    struct hash_entry *at = hash_table_chain(table, key);
    while (at != NULL && at->hash != key) {
        at = at->next;
    }
    return at != NULL ? LIST_ITEM(at, struct last_delivery, entry) : NULL;
}

static void raise_to(struct hash_table *table, struct list *list, uint64_t key, uint64_t sequence)
{
    struct last_delivery *last = find(table, key);
    if (last == NULL) {
        last = heap_alloc(sizeof *last);
        hash_table_add(table, &last->entry, key);
    } else {
        list_remove(&last->link);
    }
    list_append(list, &last->link);
    last->sequence = sequence > last->sequence ? sequence : last->sequence;
}

static void free_all(struct hash_table *table, const struct list *list)
{
    hash_table_deinit(table);
    for (struct list *at = list->next, *next = at->next; at != list; at = next, next = at->next) {
        heap_free(LIST_ITEM(at, struct last_delivery, link));
    }
}

void send_order_init(struct send_order *order)
{
    *order = (struct send_order){0};
    list_init(&order->connections);
    list_init(&order->processes);
}

void send_order_deinit(struct send_order *order)
{
    free_all(&order->by_connection, &order->connections);
    free_all(&order->by_process, &order->processes);
}

bool send_order_is_overtaken(const struct send_order *order, const struct message_sender *sender)
{
    const struct last_delivery *last = find(&order->by_connection, connection_key(sender));
    last = last != NULL ? last : find(&order->by_process, sender->process);
    return last != NULL && sender->sequence < last->sequence;
}

void send_order_note(struct send_order *order, const struct message_sender *sender)
{
    raise_to(&order->by_connection, &order->connections, connection_key(sender), sender->sequence);
    if (order->by_connection.count > SEND_ORDER_CONNECTIONS_MAX) {
        struct last_delivery *oldest =
            LIST_ITEM(order->connections.next, struct last_delivery, link);
        raise_to(&order->by_process, &order->processes, oldest->entry.hash >> 32, oldest->sequence);
        hash_table_remove(&order->by_connection, &oldest->entry);
        list_remove(&oldest->link);
        heap_free(oldest);
    }
}
