/* All that the cells of a process share: a mailbox from each to each, and how far each one is.
 *
 * A cell has an endpoint on its own loop, and uses it from its own thread. Through it go the
 * messages of its node to the other cells, which would else take a TCP link, and the sockets of
 * clients that the first cell deals out. Cells are numbered from 0 here.
 */
#ifndef Q_SERVER_THREADS_EXCHANGE_H
#define Q_SERVER_THREADS_EXCHANGE_H

#include "base/os/buf.h"
#include "net/loop.h"
#include "wire/frame.h"

struct exchange;
struct endpoint;

/* In this order, and never back. */
enum cell_stage {
    CELL_STARTING,
    CELL_SERVING, /* It knows its cluster, and takes clients. */
    CELL_STOPPING,
    CELL_DRAINED, /* Its own clients are answered; it stays for those of the others. */
    CELL_ENDED
};

struct endpoint_owner {
    void *context;
    void (*receive)(void *context, const struct frame *frame);
    void (*adopt)(void *context, size_t listener, int fd); /* Owns `fd`. */
};

/* The caller owns it: exchange_free, after the loops of all cells. NULL is fine there. */
struct exchange *exchange_new(size_t cell_count);
void exchange_free(struct exchange *exchange);

enum cell_stage exchange_stage(const struct exchange *exchange, size_t cell);
/* The least of all cells. */
enum cell_stage exchange_least_stage(const struct exchange *exchange);

/* Once for each cell. The result is part of the exchange. */
struct endpoint *endpoint_open(struct exchange *exchange,
                               size_t cell,
                               struct loop *loop,
                               const struct endpoint_owner *owner);
/* The cell has ended: what is sent to it is lost. NULL is fine. */
void endpoint_close(struct endpoint *endpoint);
/* The cell is at least so far; if that is news, all cells have a turn. */
void endpoint_advance(struct endpoint *endpoint, enum cell_stage stage);

/* Append the message's body to the result, then call endpoint_end. NULL: it cannot be sent. */
struct buf *endpoint_begin(struct endpoint *endpoint, size_t to);
/* The body of `frame` is not looked at. */
void endpoint_end(struct endpoint *endpoint, size_t to, const struct frame *frame);
/* Gives a client to that cell. False: it takes none now, and `fd` is still the caller's. */
bool endpoint_pass_client(struct endpoint *endpoint, size_t to, size_t listener, int fd);

#endif
