#include "server/threads/fetch_threads.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/os/cpu_clock.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "node/node.h"
#include "node/router/read/async_read.h"
#include "server/memory/allocator.h"
#include "store/cache/fetched_rows.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_fetch.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

/* Also the limit on concurrent disk reads. */
#define THREADS_MAX 16
/* The kernel lets a thread keep its core for milliseconds, while the event loop or the log thread
 * waits for one. So a slice of a scan works for about the time of a log sync, and then sleeps. With
 * the timer's slack, the work and the sleep take equally long. */
#define WORK_US 300
#define REST_US 250

struct fetch_threads {
    struct fetcher fetcher;
    struct engine *write_cache;
    struct engine *rocks;
    struct node *const *node;
    uv_async_t wakeup;
    pthread_t threads[THREADS_MAX];
    size_t thread_count;
    size_t fetch_count; /* Started, and not reported yet. */
    pthread_mutex_t mutex;
    pthread_cond_t has_work;
    pthread_cond_t has_result;
    /* Under the mutex. */
    struct list waiting;
    struct list done;
    struct fetched_rows rows;
    bool is_closing;
};

static long sleep_count(void)
{
    struct rusage used = {0};
    (void)getrusage(RUSAGE_THREAD, &used); /* Cannot fail. */
    return used.ru_nvcsw;
}

/* State of the slice that this thread is running. */
static _Thread_local uint64_t rest_at_us;
static _Thread_local long rest_count;

static void rest(struct fetch *fetch)
{
    const uint64_t began_us = clock_monotonic_us();
    if (began_us >= rest_at_us) {
        (void)usleep(REST_US); /* A signal only shortens the sleep. */
        const uint64_t now_us = clock_monotonic_us();
        fetch->rested_us += now_us - began_us;
        rest_at_us = now_us + WORK_US;
        rest_count++;
    }
}

/* Runs one slice of a scan, and measures its CPU and disk time. If the thread read no file or never
 * blocked, it has waited for a core and not for the disk. */
static void run_slice(struct fetch *fetch)
{
    const uint64_t bytes_before = rocks_reads_of_thread().bytes;
    const long sleeps_before = sleep_count();
    const uint64_t began_us = clock_monotonic_us();
    const uint64_t cpu_before_us = cpu_clock_us(pthread_self());
    fetch->rest = fetch->may_rest ? rest : NULL;
    rest_at_us = began_us + WORK_US;
    rest_count = 0;
    fetch->run(fetch);
    fetch->cpu_us = cpu_clock_us(pthread_self()) - cpu_before_us;
    const uint64_t took_us = clock_monotonic_us() - began_us - fetch->rested_us;
    fetch->file_bytes = rocks_reads_of_thread().bytes - bytes_before;
    if (fetch->file_bytes > 0 && took_us > fetch->cpu_us &&
        sleep_count() > sleeps_before + rest_count) {
        fetch->disk_us = took_us - fetch->cpu_us;
    }
}

/* Loads what a read has missed. False if another fetch would not help. */
static bool load(struct fetch_threads *threads, const struct fetch *fetch)
{
    const uint64_t version = write_cache_below_version(threads->write_cache);
    struct engine_value value;
    const bool is_read = rocks_fetch(threads->rocks, &fetch->miss, fetch->ahead, &value);
    bool is_offered = false;
    if (value.pin != NULL) {
        (void)pthread_mutex_lock(&threads->mutex);
        is_offered = fetched_rows_add(
            &threads->rows, (struct write_cache_offer){version, fetch->miss.key, value.bytes});
        (void)pthread_mutex_unlock(&threads->mutex);
    }
    engine_value_release(threads->rocks, &value);
    return is_read && (is_offered || rocks_has_cached(threads->rocks, &fetch->miss));
}

/* Called with the mutex held; releases it while the fetch runs. */
static void run_first(struct fetch_threads *threads)
{
    struct fetch *fetch = LIST_ITEM(threads->waiting.next, struct fetch, link);
    list_remove(&fetch->link);
    fetch->is_running = true;
    (void)pthread_mutex_unlock(&threads->mutex);
    if (fetch->run != NULL) {
        run_slice(fetch);
    } else {
        fetch->has_failed = !load(threads, fetch);
    }
    (void)pthread_mutex_lock(&threads->mutex);
    fetch->is_running = false;
    list_append(&threads->done, &fetch->link);
    (void)pthread_cond_signal(&threads->has_result);
    (void)uv_async_send(&threads->wakeup);
}

static void *run(void *context)
{
    struct fetch_threads *threads = context;
    (void)pthread_setname_np(pthread_self(), "fetch"); /* For top and perf. */
    allocator_disable_thread_cache();
    (void)pthread_mutex_lock(&threads->mutex);
    while (!threads->is_closing) {
        if (list_is_empty(&threads->waiting)) {
            (void)pthread_cond_wait(&threads->has_work, &threads->mutex);
        } else {
            run_first(threads);
        }
    }
    (void)pthread_mutex_unlock(&threads->mutex);
    return NULL;
}

/* Offers the fetched rows to the write-back cache, and returns the next finished fetch, or NULL. */
static struct fetch *take_done(struct fetch_threads *threads)
{
    (void)pthread_mutex_lock(&threads->mutex);
    struct list *link = list_first(&threads->done);
    if (link != NULL) {
        list_remove(link);
    }
    struct fetched_rows rows = threads->rows;
    threads->rows = (struct fetched_rows){0};
    (void)pthread_mutex_unlock(&threads->mutex);
    fetched_rows_deliver(&rows, threads->write_cache);
    return link != NULL ? LIST_ITEM(link, struct fetch, link) : NULL;
}

static void report_fetches(uv_async_t *wakeup)
{
    struct fetch_threads *threads = wakeup->data;
    for (struct fetch *fetch = take_done(threads); fetch != NULL; fetch = take_done(threads)) {
        threads->fetch_count--;
        router_fetched((*threads->node)->router, fetch);
    }
}

static bool is_slow(void *context)
{
    const struct fetch_threads *threads = context;
    return rocks_is_slow(threads->rocks);
}

static void begin_try(void *context)
{
    const struct fetch_threads *threads = context;
    rocks_begin_try(threads->rocks);
}

static bool end_try(void *context, struct engine_miss *out_miss)
{
    const struct fetch_threads *threads = context;
    return rocks_end_try(threads->rocks, out_miss);
}

static void start_fetch(void *context, struct fetch *fetch)
{
    struct fetch_threads *threads = context;
    if (threads->is_closing) {
        return;
    }
    threads->fetch_count++;
    if (threads->thread_count < threads->fetch_count && threads->thread_count < THREADS_MAX &&
        thread_start(&threads->threads[threads->thread_count], run, threads) == 0) {
        threads->thread_count++;
    }
    (void)pthread_mutex_lock(&threads->mutex);
    list_append(&threads->waiting, &fetch->link);
    if (threads->thread_count == 0) {
        run_first(threads); /* No thread could be started, so run it here. */
    }
    (void)pthread_mutex_unlock(&threads->mutex);
    (void)pthread_cond_signal(&threads->has_work);
}

static void cancel(void *context, struct fetch *fetch)
{
    struct fetch_threads *threads = context;
    (void)pthread_mutex_lock(&threads->mutex);
    while (fetch->is_running) {
        (void)pthread_cond_wait(&threads->has_result, &threads->mutex);
    }
    threads->fetch_count -= !list_is_empty(&fetch->link);
    list_remove(&fetch->link);
    (void)pthread_mutex_unlock(&threads->mutex);
}

static void on_closed(uv_handle_t *handle)
{
    struct fetch_threads *threads = handle->data;
    (void)pthread_cond_destroy(&threads->has_work);
    (void)pthread_cond_destroy(&threads->has_result);
    (void)pthread_mutex_destroy(&threads->mutex);
    fetched_rows_deinit(&threads->rows);
    heap_free(threads);
}

struct fetch_threads *fetch_threads_new(struct loop *loop,
                                        struct engine *write_cache,
                                        struct engine *rocks,
                                        struct node *const *node)
{
    struct fetch_threads *threads = heap_alloc(sizeof *threads);
    threads->fetcher = (struct fetcher){threads, is_slow, begin_try, end_try, start_fetch, cancel};
    threads->write_cache = write_cache;
    threads->rocks = rocks;
    threads->node = node;
    list_init(&threads->waiting);
    list_init(&threads->done);
    Q_CHECK(pthread_mutex_init(&threads->mutex, NULL) == 0);
    Q_CHECK(pthread_cond_init(&threads->has_work, NULL) == 0);
    Q_CHECK(pthread_cond_init(&threads->has_result, NULL) == 0);
    Q_CHECK(uv_async_init(loop_uv(loop), &threads->wakeup, report_fetches) == 0);
    threads->wakeup.data = threads;
    return threads;
}

const struct fetcher *fetch_threads_fetcher(const struct fetch_threads *threads)
{
    return &threads->fetcher;
}

void fetch_threads_close(struct fetch_threads *threads)
{
    if (threads == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&threads->mutex);
    threads->is_closing = true;
    (void)pthread_mutex_unlock(&threads->mutex);
    (void)pthread_cond_broadcast(&threads->has_work);
    for (size_t i = 0; i < threads->thread_count; i++) {
        Q_CHECK(pthread_join(threads->threads[i], NULL) == 0);
    }
    uv_close((uv_handle_t *)&threads->wakeup, on_closed);
}
