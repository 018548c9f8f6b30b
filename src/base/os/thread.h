/* Starts background threads with signals blocked, so that signals reach the threads that handle
 * them. A new thread inherits the mask of its creator. */
#ifndef Q_BASE_OS_THREAD_H
#define Q_BASE_OS_THREAD_H

#include "base/os/pages.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>

/* Room for a thread's stack, and for the allocator's arenas of the threads that are starting. */
#define THREAD_ROOM_SIZE ((size_t)24 * 1024 * 1024)

/* Returns the previous mask. Faults stay unblocked, so that sanitizers can report them. */
static inline sigset_t thread_block_signals(void)
{
    sigset_t blocked;
    sigset_t before;
    (void)sigfillset(&blocked); /* These calls fail only on invalid arguments. */
    (void)sigdelset(&blocked, SIGSEGV);
    (void)sigdelset(&blocked, SIGBUS);
    (void)sigdelset(&blocked, SIGFPE);
    (void)sigdelset(&blocked, SIGILL);
    (void)pthread_sigmask(SIG_BLOCK, &blocked, &before);
    return before;
}

static inline void thread_restore_signals(const sigset_t *before)
{
    (void)pthread_sigmask(SIG_SETMASK, before, NULL);
}

/* Returns 0 or an error number, as pthread_create does. It also fails if a limit such as
 * `ulimit -v` leaves little beside the stack: jemalloc would crash in the thread's first call. */
static inline int thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    void *room = pages_try_reserve(THREAD_ROOM_SIZE);
    if (room == NULL) {
        return EAGAIN;
    }
    pages_free(room, THREAD_ROOM_SIZE);
    const sigset_t before = thread_block_signals();
    const int result = pthread_create(thread, NULL, run, argument);
    thread_restore_signals(&before);
    return result;
}

#endif
