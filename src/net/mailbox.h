/* A lock-free, ordered byte queue from one producer thread to one consumer thread.
 *
 * The producer appends to a private buffer and publishes it once per turn, as a peer link writes
 * once per turn. Published batches wait in a small ring; buffers are swapped, never copied. The
 * queued bytes are bounded: above the bound a message is refused, as on a full peer link. The
 * caller is responsible for waking the other thread.
 */
#ifndef Q_NET_MAILBOX_H
#define Q_NET_MAILBOX_H

#include "base/os/buf.h"

#include <stdatomic.h>

/* The batches that may be published and not yet consumed. Beyond that, the unpublished batch grows
 * instead. */
#define MAILBOX_BATCHES 4
/* The bound on queued bytes, the same as for a peer link. One message may exceed it. */
#define MAILBOX_SIZE_MAX ((size_t)64 * 1024 * 1024)

/* All zero is an empty mailbox. */
struct mailbox {
    struct buf unpublished; /* Owned by the producer. */
    /* The consumer owns those from `consumed` to `published`. */
    struct buf batches[MAILBOX_BATCHES];
    atomic_size_t published;
    atomic_size_t consumed;
    atomic_size_t size; /* Bytes in `batches`. */
};

/* Call when neither thread uses the mailbox any more. */
void mailbox_deinit(struct mailbox *mailbox);

/* Producer: returns the buffer to append a message to, or NULL if the mailbox is full. */
struct buf *mailbox_begin(struct mailbox *mailbox);
/* Producer: returns true if a batch was published, in which case the consumer must be woken. */
bool mailbox_publish(struct mailbox *mailbox);

/* Consumer: the oldest batch, borrowed until mailbox_consume; empty when there is none. */
struct bytes mailbox_peek(struct mailbox *mailbox);
/* Consumer: releases the oldest batch. Returns true if the ring was full; the producer must then be
 * woken, because it may have more to publish. */
bool mailbox_consume(struct mailbox *mailbox);

#endif
