/* The flusher of the table (store/cache/write_cache.h): a thread for each job, of which there are
 * few. */
#ifndef Q_SERVER_THREADS_FLUSH_THREAD_H
#define Q_SERVER_THREADS_FLUSH_THREAD_H

#include "store/cache/write_cache.h"
#include "store/rocks/rocks_below_cache.h"

#include <pthread.h>
#include <stdatomic.h>

struct flush_thread {
    pthread_t thread;
    bool has_thread;
    int (*job)(void *argument);
    void *argument;
    int result;
    atomic_bool is_done;
    struct flush_urgency urgency; /* For the job to look at. */
};

/* `thread` is the caller's memory, and outlives the table. */
struct flusher flush_thread_init(struct flush_thread *thread);

#endif
