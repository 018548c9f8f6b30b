#include "net/lookup.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/thread.h"

#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

struct lookup {
    uv_async_t async;
    struct address address;
    lookup_done_fn done;
    void *context;
    /* Written before `async` is sent. */
    struct lookup_answer answer;
    int status; /* The result of getaddrinfo. */
    pthread_mutex_t mutex;
    bool is_closing;      /* Guarded by `mutex`. `async` must not be sent any more. */
    unsigned owner_count; /* Guarded by `mutex`. The owners are the loop and the thread. */
};

static void release_lookup(struct lookup *lookup)
{
    Q_CHECK(pthread_mutex_lock(&lookup->mutex) == 0);
    const bool is_last = --lookup->owner_count == 0;
    Q_CHECK(pthread_mutex_unlock(&lookup->mutex) == 0);
    if (is_last) {
        Q_CHECK(pthread_mutex_destroy(&lookup->mutex) == 0);
        heap_free(lookup);
    }
}

static void resolve_name(struct lookup *lookup, int flags)
{
    const struct addrinfo hints = {.ai_flags = flags, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char port[8];
    (void)snprintf(port, sizeof port, "%u", (unsigned)lookup->address.port);
    lookup->status = getaddrinfo(lookup->address.host, port, &hints, &found);
    if (lookup->status != 0) {
        return;
    }
    struct lookup_answer *answer = &lookup->answer;
    answer->is_literal = flags == AI_NUMERICHOST;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        if (answer->count < LOOKUP_ADDRESSES_MAX && at->ai_addrlen <= sizeof *answer->addresses) {
            memcpy(&answer->addresses[answer->count++], at->ai_addr, at->ai_addrlen);
        }
    }
    freeaddrinfo(found);
}

static void *run_thread(void *context)
{
    struct lookup *lookup = context;
    resolve_name(lookup, 0);
    Q_CHECK(pthread_mutex_lock(&lookup->mutex) == 0);
    if (!lookup->is_closing) {
        (void)uv_async_send(&lookup->async); /* Cannot fail. */
    }
    Q_CHECK(pthread_mutex_unlock(&lookup->mutex) == 0);
    release_lookup(lookup);
    return NULL;
}

/* The thread blocks all signals, because the event loops handle them. */
static bool start_thread(struct lookup *lookup)
{
    pthread_t thread;
    lookup->owner_count = 2;
    const bool is_started = thread_start(&thread, run_thread, lookup) == 0;
    if (!is_started) {
        lookup->owner_count = 1;
        lookup->status = EAI_MEMORY;
        return false;
    }
    Q_CHECK(pthread_detach(thread) == 0);
    return true;
}

static void on_closed(uv_handle_t *handle)
{
    release_lookup(handle->data);
}

static void on_resolved(uv_async_t *async)
{
    struct lookup *lookup = async->data;
    lookup_cancel(lookup); /* The memory stays valid until the handle is closed. */
    if (lookup->status == 0) {
        lookup->done(lookup->context, &lookup->answer, NULL);
    } else {
        lookup->done(lookup->context, NULL, gai_strerror(lookup->status));
    }
}

struct lookup *lookup_start(struct loop *loop,
                            const struct address *address,
                            lookup_done_fn done,
                            void *context)
{
    struct lookup *lookup = heap_alloc(sizeof *lookup);
    lookup->address = *address;
    lookup->done = done;
    lookup->context = context;
    lookup->owner_count = 1;
    Q_CHECK(pthread_mutex_init(&lookup->mutex, NULL) == 0);
    Q_CHECK(uv_async_init(loop_uv(loop), &lookup->async, on_resolved) == 0);
    lookup->async.data = lookup;
    resolve_name(lookup, AI_NUMERICHOST);
    if (lookup->status == 0 || !start_thread(lookup)) {
        (void)uv_async_send(&lookup->async); /* Cannot fail. */
    }
    return lookup;
}

void lookup_cancel(struct lookup *lookup)
{
    Q_CHECK(pthread_mutex_lock(&lookup->mutex) == 0);
    lookup->is_closing = true;
    Q_CHECK(pthread_mutex_unlock(&lookup->mutex) == 0);
    uv_close((uv_handle_t *)&lookup->async, on_closed);
}
