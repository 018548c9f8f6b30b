#include "net/worker.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/thread.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* A semaphore starts a job and an eventfd reports its end: one futex call and one write per job.
 * uv_async is avoided because it spins until its sender is done, and on a busy machine that sender
 * has often just been preempted. A mutex around uv_async_send would make the woken loop wait
 * too. */
struct worker {
    struct worker_owner owner;
    pthread_t thread;
    sem_t start; /* Posted once per job, and once to end. */
    int done_fd; /* Owned. Readable when a job is done. */
    uv_poll_t poll;
    struct loop *loop;     /* Borrowed. */
    struct loop_work wake; /* Marked while a job is started but the thread is not told yet. */
    /* `result` and `took_us` are set. Released by the thread, acquired by the loop. */
    atomic_bool is_done;
    atomic_bool ends;
    int result;
    uint64_t took_us;
    bool is_busy; /* Used only by the loop's thread. */
};

static void *run_thread(void *memory)
{
    struct worker *thread = memory;
    for (;;) {
        while (sem_wait(&thread->start) != 0) {
            Q_CHECK(errno == EINTR);
        }
        if (atomic_load(&thread->ends)) {
            return NULL;
        }
        const uint64_t began_us = clock_monotonic_us();
        thread->result = thread->owner.work(thread->owner.context);
        thread->took_us = clock_monotonic_us() - began_us;
        atomic_store(&thread->is_done, true);
        const uint64_t one = 1;
        /* Fails only when the counter is full, which one job at a time cannot do. */
        Q_CHECK(write(thread->done_fd, &one, sizeof one) == (ssize_t)sizeof one);
    }
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    struct worker *thread = poll->data;
    uint64_t count = 0;
    if (read(thread->done_fd, &count, sizeof count) != (ssize_t)sizeof count ||
        !atomic_exchange(&thread->is_done, false)) {
        return;
    }
    thread->is_busy = false;
    thread->owner.done(thread->owner.context, thread->result);
}

static void wake(struct loop_work *work)
{
    Q_CHECK(sem_post(&LIST_ITEM(work, struct worker, wake)->start) == 0);
}

struct worker *worker_new(struct loop *loop, const char *name, const struct worker_owner *owner)
{
    struct worker *thread = heap_alloc(sizeof *thread);
    thread->owner = *owner;
    thread->loop = loop;
    loop_work_init(&thread->wake, wake);
    thread->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    /* This runs at startup, and the process cannot work without the descriptor or the thread. */
    Q_CHECK(thread->done_fd >= 0);
    Q_CHECK(sem_init(&thread->start, 0, 0) == 0);
    Q_CHECK(uv_poll_init(loop_uv(loop), &thread->poll, thread->done_fd) == 0);
    thread->poll.data = thread;
    Q_CHECK(uv_poll_start(&thread->poll, UV_READABLE, on_readable) == 0);
    const int result = thread_start(&thread->thread, run_thread, thread);
    Q_CHECK(result == 0);
    (void)pthread_setname_np(thread->thread, name);
    return thread;
}

void worker_start(struct worker *thread, enum loop_queue queue)
{
    Q_CHECK(!thread->is_busy);
    thread->is_busy = true;
    loop_mark(thread->loop, queue, &thread->wake);
}

uint64_t worker_took_us(const struct worker *thread)
{
    return thread->took_us;
}

bool worker_is_busy(const struct worker *thread)
{
    return thread->is_busy;
}

static void poll_closed(uv_handle_t *handle)
{
    struct worker *thread = handle->data;
    (void)close(thread->done_fd);
    (void)sem_destroy(&thread->start);
    heap_free(thread);
}

bool worker_close(struct worker *thread, int *out_result)
{
    if (!list_is_empty(&thread->wake.link)) {
        loop_unmark(&thread->wake);
        wake(&thread->wake);
    }
    /* Wait for the running job first; the thread checks the semaphore only between jobs. */
    while (thread->is_busy && !atomic_load(&thread->is_done)) {
        (void)usleep(1000);
    }
    atomic_store(&thread->ends, true);
    Q_CHECK(sem_post(&thread->start) == 0);
    (void)pthread_join(thread->thread, NULL);
    const bool was_busy = thread->is_busy;
    if (was_busy) {
        *out_result = thread->result;
    }
    uv_close((uv_handle_t *)&thread->poll, poll_closed);
    return was_busy;
}
