/* A thread that takes the socket writes of a busy turn off the event loop.
 *
 * The writes of one turn form a batch, which the thread sends while the loop goes on. There is no
 * queue: while the thread is at work the loop writes for itself, so a reply never waits for a later
 * turn to start it. All functions and callbacks run in the loop's thread.
 */
#ifndef Q_NET_SEND_THREAD_H
#define Q_NET_SEND_THREAD_H

#include "base/bytes.h"
#include "net/loop.h"

/* The loop makes the first writes of a turn itself: so few are not worth waking the thread. */
#define SEND_THREAD_INLINE_WRITES 4

struct send_thread;

struct send_job {
    int fd;             /* A non-blocking socket. It must stay open until `done`. */
    struct bytes bytes; /* Borrowed until `done`. */
    /* `sent` is what the socket took at once; 0 after an error, which the next write meets too. */
    void (*done)(void *context, size_t sent);
    void *context;
};

/* The caller owns it: send_thread_close. */
struct send_thread *send_thread_new(struct loop *loop);
/* Finishes the batch under way, with its callbacks, and ends the thread. NULL is fine. */
void send_thread_close(struct send_thread *thread);

/* Call once before each write. True: send_thread_add may take this one. */
bool send_thread_offer(struct send_thread *thread);
void send_thread_add(struct send_thread *thread, const struct send_job *job);

#endif
