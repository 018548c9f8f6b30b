#include "cli/backup/archive/read_ahead.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "cli/backup/archive/format/objects.h"

#define FETCHES_MAX 8
/* From this size on, a transfer takes longer than a request's latency. */
#define LARGE_SIZE        ((size_t)1024 * 1024)
#define LARGE_FETCHES_MAX 3
/* A segment ends with the entry that takes it to 4 MiB. */
#define FETCHED_SIZE_MAX ((size_t)5 * 1024 * 1024)

struct fetch {
    struct object_store *store; /* Owned; NULL until the first fetch. */
    pthread_t thread;
    bool has_thread; /* Until it is joined, the thread owns `store` and the fields below. */
    uint64_t number;
    struct buf stored;
    int result;
};

struct read_ahead {
    const struct object_store *store;
    struct fetch fetches[FETCHES_MAX]; /* Indexed by segment number modulo FETCHES_MAX. */
};

static void *run_fetch(void *context)
{
    struct fetch *fetch = context;
    char name[ARCHIVE_NAME_SIZE];
    (void)archive_object_name(ENVELOPE_SEGMENT, fetch->number, name);
    fetch->result = object_store_get(fetch->store, name, FETCHED_SIZE_MAX, &fetch->stored);
    return NULL;
}

static void join(struct fetch *fetch)
{
    if (fetch->has_thread) {
        Q_CHECK(pthread_join(fetch->thread, NULL) == 0);
        fetch->has_thread = false;
    }
}

struct read_ahead *read_ahead_new(const struct object_store *store)
{
    struct read_ahead *ahead = heap_alloc(sizeof *ahead);
    ahead->store = store;
    return ahead;
}

void read_ahead_free(struct read_ahead *ahead)
{
    for (size_t i = 0; ahead != NULL && i < FETCHES_MAX; i++) {
        join(&ahead->fetches[i]);
        object_store_close(ahead->fetches[i].store);
        buf_deinit(&ahead->fetches[i].stored);
    }
    heap_free(ahead);
}

void read_ahead_start(struct read_ahead *ahead, uint64_t first, uint64_t end, size_t expected_size)
{
    const uint64_t count = expected_size < LARGE_SIZE ? FETCHES_MAX : LARGE_FETCHES_MAX;
    for (uint64_t number = first; number < end && number - first < count; number++) {
        struct fetch *fetch = &ahead->fetches[number % FETCHES_MAX];
        if (fetch->has_thread && fetch->number == number) {
            continue;
        }
        join(fetch);
        buf_deinit(&fetch->stored);
        fetch->store = fetch->store != NULL ? fetch->store : object_store_at(ahead->store, "");
        fetch->number = number;
        fetch->has_thread = thread_start(&fetch->thread, run_fetch, fetch) == 0;
    }
}

bool read_ahead_take(struct read_ahead *ahead, uint64_t number, struct buf *out_stored)
{
    struct fetch *fetch = &ahead->fetches[number % FETCHES_MAX];
    if (!fetch->has_thread || fetch->number != number) {
        return false;
    }
    join(fetch);
    if (fetch->result != Q_OK) {
        return false;
    }
    buf_deinit(out_stored);
    *out_stored = fetch->stored;
    fetch->stored = (struct buf){0};
    return true;
}
