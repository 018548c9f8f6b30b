/* The flusher of the table (store/table.h): a thread for each job, of which there are few. */
#ifndef Q_SERVER_FLUSH_THREAD_H
#define Q_SERVER_FLUSH_THREAD_H

#include "store/table.h"

#include <pthread.h>
#include <stdatomic.h>

struct flush_thread {
    pthread_t thread;
    bool has_thread;
    int (*job)(void *argument);
    void *argument;
    int result;
    atomic_bool is_done;
    atomic_bool is_urgent;  /* For the job to look at: it is not to take its time. */
    atomic_bool is_awaited; /* Likewise: the table's thread is blocked until the job ends. */
};

/* `thread` is the caller's memory, and outlives the table. */
struct flusher flush_thread_init(struct flush_thread *thread);

#endif
