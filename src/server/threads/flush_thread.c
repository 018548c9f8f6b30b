#include "server/threads/flush_thread.h"

#include "base/check.h"
#include "base/os/thread.h"

static void *run(void *context)
{
    struct flush_thread *thread = context;
    thread->result = thread->job(thread->argument);
    atomic_store(&thread->is_done, true);
    return NULL;
}

static void start(void *context, int (*job)(void *argument), void *argument)
{
    struct flush_thread *thread = context;
    thread->job = job;
    thread->argument = argument;
    atomic_store(&thread->is_done, false);
    atomic_store(&thread->urgency.is_urgent, false);
    atomic_store(&thread->urgency.is_awaited, false);
    thread->has_thread = thread_start(&thread->thread, run, thread) == 0;
    if (thread->has_thread) {
        (void)pthread_setname_np(thread->thread, "flush"); /* For top, perf and `make bench`. */
    } else {
        atomic_store(&thread->urgency.is_awaited, true);
        (void)run(thread); /* No thread could be started, so run the job here. */
    }
}

static bool finish(void *context, enum flusher_need need, int *out_result)
{
    struct flush_thread *thread = context;
    if (need != FLUSHER_ANY_TIME) {
        atomic_store(&thread->urgency.is_urgent, true);
    }
    if (need != FLUSHER_NOW && !atomic_load(&thread->is_done)) {
        return false;
    }
    if (thread->has_thread) {
        atomic_store(&thread->urgency.is_awaited, true);
        Q_CHECK(pthread_join(thread->thread, NULL) == 0);
    }
    *out_result = thread->result;
    return true;
}

struct flusher flush_thread_init(struct flush_thread *thread)
{
    *thread = (struct flush_thread){.has_thread = false};
    return (struct flusher){.context = thread, .start = start, .finish = finish};
}
