/* A thread that takes the socket writes of a busy turn off the event loop.
 *
 * The writes of one turn form a batch, which the thread sends while the loop continues. There is no
 * queue: while the thread is busy the loop writes by itself, so a reply never waits for a later
 * turn. All functions and callbacks run in the loop's thread.
 */
#ifndef Q_NET_SEND_THREAD_H
#define Q_NET_SEND_THREAD_H

#include "base/bytes.h"
#include "net/loop.h"

/* The loop makes this many writes of each turn itself, because waking the thread would cost
 * more. */
#define SEND_THREAD_INLINE_WRITES 4

struct send_thread;

struct send_job {
    int fd;             /* A non-blocking socket. It must stay open until `done`. */
    struct bytes bytes; /* Borrowed until `done`. */
    /* `sent` is the number of bytes that the socket accepted. It is 0 after an error, which the
     * next write will run into again. */
    void (*done)(void *context, size_t sent);
    void *context;
};

/* The caller frees the result with send_thread_close. */
struct send_thread *send_thread_new(struct loop *loop);
/* Finishes the current batch, runs its callbacks, and ends the thread. `thread` may be NULL. */
void send_thread_close(struct send_thread *thread);

/* Call once before each write. Returns true if the write may be passed to send_thread_add. */
bool send_thread_offer(struct send_thread *thread);
void send_thread_add(struct send_thread *thread, const struct send_job *job);

#endif
