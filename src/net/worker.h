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
    /* In the worker's thread; may block. Its result goes to `done`. */
    int (*work)(void *context);
    /* In the loop's thread. */
    void (*done)(void *context, int result);
};

/* `name` shows in top and perf. The caller owns the result: worker_close. */
struct worker *worker_new(struct loop *loop, const char *name, const struct worker_owner *owner);
/* Has `work` run once, after what `queue` holds now is flushed. No other job may be under way. */
void worker_start(struct worker *thread, enum loop_queue queue);
/* How long `work` took the last time, in microseconds. For `done`. */
uint64_t worker_took_us(const struct worker *thread);
bool worker_is_busy(const struct worker *thread);
/* Waits for the job under way and ends the thread; `done` is not called any more. True: there was
 * such a job, and out_result is its result. Memory goes within the next turns of the loop. */
bool worker_close(struct worker *thread, int *out_result);

#endif
