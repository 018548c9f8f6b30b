/* The state that the cells of a process share: a mailbox for each pair of cells, and each cell's
 * lifecycle stage.
 *
 * Each cell has an endpoint on its own loop, and uses it only from its own thread. Endpoints carry
 * the messages between the cells' nodes, in place of TCP links, and the client sockets that the
 * first cell distributes. Cells are numbered from 0 here.
 */
#ifndef Q_SERVER_THREADS_EXCHANGE_H
#define Q_SERVER_THREADS_EXCHANGE_H

#include "base/os/buf.h"
#include "net/loop.h"
#include "wire/frame.h"

struct exchange;
struct endpoint;

/* A cell passes through these in order, and never goes back. */
enum cell_stage {
    CELL_STARTING,
    CELL_SERVING, /* The cell knows its cluster, and takes clients. */
    CELL_STOPPING,
    CELL_DRAINED, /* Its own clients are answered; it stays for other cells' clients. */
    CELL_ENDED
};

struct endpoint_owner {
    void *context;
    void (*receive)(void *context, const struct frame *frame);
    void (*adopt)(void *context, size_t listener, int fd); /* Owns `fd`. */
};

/* The caller frees the result with exchange_free, after the loops of all cells have ended.
 * exchange_free accepts NULL. */
struct exchange *exchange_new(size_t cell_count);
void exchange_free(struct exchange *exchange);

enum cell_stage exchange_stage(const struct exchange *exchange, size_t cell);
/* The earliest stage that any cell is in. */
enum cell_stage exchange_least_stage(const struct exchange *exchange);

/* Call it once for each cell. The exchange owns the result. */
struct endpoint *endpoint_open(struct exchange *exchange,
                               size_t cell,
                               struct loop *loop,
                               const struct endpoint_owner *owner);
/* Marks the cell as ended; messages sent to it are then lost. NULL is fine. */
void endpoint_close(struct endpoint *endpoint);
/* Raises the cell's stage to at least `stage`. A change wakes all cells. */
void endpoint_advance(struct endpoint *endpoint, enum cell_stage stage);

/* Append the message's body to the result, then call endpoint_end. NULL: it cannot be sent. */
struct buf *endpoint_begin(struct endpoint *endpoint, size_t to);
/* Sends the message with the header fields of `frame`, whose body is ignored. */
void endpoint_end(struct endpoint *endpoint, size_t to, const struct frame *frame);
/* Passes a client socket to cell `to`. After false that cell takes no clients at present, and the
 * caller still owns `fd`. */
bool endpoint_pass_client(struct endpoint *endpoint, size_t to, size_t listener, int fd);

#endif
