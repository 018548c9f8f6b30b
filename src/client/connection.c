#include "client/connection.h"

#include "base/err.h"
#include "base/os/heap_try.h"

#include <errno.h>
#include <stdio.h>

#define READ_SIZE ((size_t)64 * 1024)
/* Maximum consecutive reads from one connection, so that others are not starved. */
#define READS_MAX 16

struct node_connection *connection_new(struct place *place,
                                       enum route route,
                                       const struct transport_tls *tls,
                                       char *error,
                                       size_t size)
{
    struct node_connection *connection = heap_try_alloc(sizeof *connection);
    struct ticket *tickets = heap_try_alloc(TICKETS_MAX * sizeof *tickets);
    if (connection == NULL || tickets == NULL) {
        heap_try_free(connection);
        heap_try_free(tickets);
        (void)snprintf(error, size, "out of memory");
        return NULL;
    }
    connection->place = place;
    connection->route = route;
    connection->tickets = tickets;
    list_init(&connection->link);
    list_init(&connection->held);
    if (transport_open(&connection->transport, place->address, tls, error, size) != Q_OK) {
        connection_free(connection);
        return NULL;
    }
    return connection;
}

void connection_free(struct node_connection *connection)
{
    transport_close(&connection->transport);
    byte_queue_deinit(&connection->in);
    byte_queue_deinit(&connection->out);
    quorate_reply_free(connection->refusal);
    heap_try_free(connection->tickets);
    heap_try_free(connection);
}

/* ---- tickets ---- */

bool connection_has_room(const struct node_connection *connection, size_t count)
{
    return connection->next_ticket - connection->first_ticket + count <= TICKETS_MAX &&
           byte_queue_bytes(&connection->out).size < OUTPUT_MAX;
}

void connection_expect(struct node_connection *connection,
                       enum ticket_kind kind,
                       struct client_request *request)
{
    connection->written = connection->sent + byte_queue_bytes(&connection->out).size;
    connection->tickets[connection->next_ticket++ % TICKETS_MAX] =
        (struct ticket){.kind = kind, .request = request, .ends_at = connection->written};
}

void connection_ask(struct node_connection *connection,
                    enum ticket_kind kind,
                    const char *const *words)
{
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    byte_queue_command(&connection->out, count);
    for (size_t i = 0; i < count; i++) {
        byte_queue_word_text(&connection->out, words[i]);
    }
    connection_expect(connection, kind, NULL);
}

struct ticket *connection_ticket(struct node_connection *connection, uint64_t number)
{
    return &connection->tickets[number % TICKETS_MAX];
}

bool connection_is_idle(const struct node_connection *connection)
{
    return connection->first_ticket == connection->next_ticket;
}

/* ---- input and output ---- */

bool connection_send(struct node_connection *connection)
{
    for (;;) {
        const ssize_t size =
            transport_write(&connection->transport, byte_queue_bytes(&connection->out));
        if (size <= 0) {
            return size == 0;
        }
        connection->sent += (uint64_t)size;
        byte_queue_consume(&connection->out, (size_t)size);
    }
}

bool connection_receive(struct node_connection *connection)
{
    for (int i = 0; i < READS_MAX; i++) {
        uint8_t *room = byte_queue_reserve(&connection->in, READ_SIZE);
        if (room == NULL) {
            errno = ENOMEM;
            return false;
        }
        const ssize_t size = transport_read(&connection->transport, room, READ_SIZE);
        if (size < 0) {
            return false;
        }
        byte_queue_added(&connection->in, (size_t)size);
        if ((size_t)size < READ_SIZE) {
            return true;
        }
    }
    return true;
}
