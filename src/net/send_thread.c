#include "net/send_thread.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "net/worker.h"

#include <sys/socket.h>

#define BATCH_MAX 1024

struct send_thread {
    struct loop *loop;
    struct worker *worker;
    struct loop_work turn_end;
    size_t offer_count; /* In this turn. */
    bool is_sending;    /* The batch below belongs to the worker. */
    size_t job_count;
    struct send_job jobs[BATCH_MAX];
    size_t sent[BATCH_MAX];
};

/* Runs in the worker. */
static int send_batch(void *context)
{
    struct send_thread *thread = context;
    for (size_t i = 0; i < thread->job_count; i++) {
        const struct send_job *job = &thread->jobs[i];
        const ssize_t sent = send(job->fd, job->bytes.data, job->bytes.size, MSG_NOSIGNAL);
        thread->sent[i] = sent > 0 ? (size_t)sent : 0;
    }
    return Q_OK;
}

static void finish_batch(void *context, int result)
{
    (void)result;
    struct send_thread *thread = context;
    for (size_t i = 0; i < thread->job_count; i++) {
        thread->jobs[i].done(thread->jobs[i].context, thread->sent[i]);
    }
    thread->job_count = 0;
    thread->is_sending = false;
}

static void end_turn(struct loop_work *work)
{
    struct send_thread *thread = LIST_ITEM(work, struct send_thread, turn_end);
    thread->offer_count = 0;
    thread->is_sending = thread->job_count > 0;
}

struct send_thread *send_thread_new(struct loop *loop)
{
    struct send_thread *thread = heap_alloc(sizeof *thread);
    const struct worker_owner owner = {thread, send_batch, finish_batch};
    thread->loop = loop;
    thread->worker = worker_new(loop, "send", &owner);
    loop_work_init(&thread->turn_end, end_turn);
    return thread;
}

void send_thread_close(struct send_thread *thread)
{
    if (thread == NULL) {
        return;
    }
    int result = Q_OK;
    if (worker_close(thread->worker, &result)) {
        finish_batch(thread, result);
    }
    loop_unmark(&thread->turn_end);
    heap_free(thread);
}

bool send_thread_offer(struct send_thread *thread)
{
    loop_mark(thread->loop, LOOP_LAST, &thread->turn_end);
    return ++thread->offer_count > SEND_THREAD_INLINE_WRITES && !thread->is_sending &&
           thread->job_count < BATCH_MAX;
}

void send_thread_add(struct send_thread *thread, const struct send_job *job)
{
    Q_CHECK(!thread->is_sending && thread->job_count < BATCH_MAX);
    if (thread->job_count == 0) {
        worker_start(thread->worker, LOOP_LAST);
    }
    thread->jobs[thread->job_count++] = *job;
}
