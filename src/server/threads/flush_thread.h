/* Runs the flush jobs of the write-back cache (store/cache/write_cache.h). Jobs are rare, so each
 * gets a new thread. */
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
    struct flush_urgency urgency; /* Read by the running job. */
};

/* `thread` is the caller's memory, and must outlive the cache. */
struct flusher flush_thread_init(struct flush_thread *thread);

#endif
