/* A thread that runs one job at a time for an event loop, such as a write and sync of the log.
 *
 * It reports the end of a job through an eventfd. The owner may start the next job from `done`.
 */
#ifndef Q_NET_WORKER_H
#define Q_NET_WORKER_H

#include "net/loop.h"

#include <stdbool.h>

struct worker;

struct worker_owner {
    void *context;
    /* Runs in the worker's thread, and may block. Its result is passed to `done`. */
    int (*work)(void *context);
    /* Runs in the loop's thread. */
    void (*done)(void *context, int result);
};

/* `name` appears in top and perf. The caller frees the result with worker_close. */
struct worker *worker_new(struct loop *loop, const char *name, const struct worker_owner *owner);
/* Runs `work` once, after the current contents of `queue` have been flushed. No other job may be
 * running. */
void worker_start(struct worker *thread, enum loop_queue queue);
/* How long the last call of `work` took, in microseconds. Call from `done`. */
uint64_t worker_took_us(const struct worker *thread);
bool worker_is_busy(const struct worker *thread);
/* Waits for the running job and ends the thread; `done` is not called any more. Returns true if a
 * job was running, and sets `out_result` to its result. The memory is freed in a later turn of the
 * loop. */
bool worker_close(struct worker *thread, int *out_result);

#endif
