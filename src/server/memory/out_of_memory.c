/* Lets a refused allocation succeed by giving up a reserve, or else explains why the process
 * stops. */
#include "server/memory/out_of_memory.h"

#include "base/min_max.h"
#include "base/os/heap_failure.h"
#include "base/os/pages.h"

#include <dlfcn.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIB ((uint64_t)1024 * 1024)

/* The reserve must last from a failure until the cache has shrunk, which begins in the same turn of
 * the event loop. It is mapped only while each limit has RESERVE_FACTOR times as much unused. */
#define RESERVE_SIZE   (32 * MIB)
#define RESERVE_FACTOR 4
/* A limit counts as met if it leaves less than this beside the refused size. A thread's stack
 * takes 8 MiB. */
#define MET_MARGIN (32 * MIB)

/* The mangled name of C++'s std::set_new_handler. */
#define SET_NEW_HANDLER "_ZSt15set_new_handlerPFvvE"

typedef void (*new_handler_fn)(void);
typedef new_handler_fn (*set_new_handler_fn)(new_handler_fn handler);

/* The allocator and the signal handlers belong to the process, so this state does too. */
static struct {
    pthread_mutex_t lock;
    void *reserve; /* Guarded by `lock`; NULL = there is none. */
    atomic_uint failures;
    _Atomic(const char *) last_limit;
    atomic_bool is_explained; /* The message of a fatal failure has named its cause. */
} state = {.lock = PTHREAD_MUTEX_INITIALIZER, .last_limit = "unknown"};

/* The failures that this thread knows of. Several threads may be refused at once, and all of them
 * try again after one has given up the reserve. */
static _Thread_local unsigned known_failures;

/* The limit that has refused `size` bytes, or NULL. */
static const struct hard_limit *find_met_limit(const struct hard_limits *limits, size_t size)
{
    const struct hard_limit *limit = hard_limits_tightest(limits);
    const bool is_met =
        limit != NULL && minus_u64(minus_u64(limit->size, limit->used), size) < MET_MARGIN;
    return is_met ? limit : NULL;
}

static void describe_limit(const struct hard_limit *limit, char *text, size_t text_size)
{
    (void)snprintf(text, text_size,
                   "%" PRIu64 " of %" PRIu64 " MiB are used of %s: raise %s, or lower --memory",
                   limit->used / MIB, limit->size / MIB, limit->meaning, limit->setting);
}

/* Returns true if the reserve was given up since this thread's last failure. */
static bool give_up_reserve(const struct hard_limit *met)
{
    (void)pthread_mutex_lock(&state.lock); /* Neither call fails on a default mutex. */
    if (state.reserve != NULL) {
        pages_free(state.reserve, RESERVE_SIZE);
        state.reserve = NULL;
        atomic_store(&state.last_limit, met != NULL ? met->name : "unknown");
        atomic_fetch_add(&state.failures, 1);
    }
    const unsigned known_before = known_failures;
    known_failures = atomic_load(&state.failures);
    (void)pthread_mutex_unlock(&state.lock);
    return known_failures != known_before;
}

/* `size` is SIZE_MAX if it is not known. */
static bool handle_failure(size_t size, char *cause, size_t cause_size)
{
    const struct hard_limits limits = hard_limits_read("");
    const struct hard_limit *met = find_met_limit(&limits, size);
    if (give_up_reserve(met)) {
        return true;
    }
    atomic_store(&state.is_explained, true);
    if (met != NULL) {
        describe_limit(met, cause, cause_size);
    } else {
        (void)snprintf(cause, cause_size,
                       "the kernel refused it, but not for a ulimit or a known commit limit: check "
                       "the host's memory and vm.max_map_count, or lower --memory");
    }
    return false;
}

/* C++ calls this when `new` fails, and then tries again. */
static void handle_failed_new(void)
{
    char cause[HEAP_CAUSE_SIZE];
    if (!handle_failure(SIZE_MAX, cause, sizeof cause)) {
        (void)fprintf(stderr, "quorate: out of memory (in RocksDB); %s; stopping\n", cause);
        abort();
    }
}

/* A library that gets no memory, or no stack for a thread, may abort or crash without saying so. */
static void explain_fatal_signal(int number)
{
    const struct hard_limits limits = hard_limits_read("");
    const struct hard_limit *met = find_met_limit(&limits, 0);
    if (met != NULL && !atomic_exchange(&state.is_explained, true)) {
        char cause[HEAP_CAUSE_SIZE];
        char line[HEAP_CAUSE_SIZE + 64];
        describe_limit(met, cause, sizeof cause);
        (void)snprintf(line, sizeof line, "quorate: probably out of memory; %s; stopping\n", cause);
        const ssize_t written = write(STDERR_FILENO, line, strlen(line));
        (void)written; /* There is nowhere else to report to. */
    }
    (void)raise(number); /* Its default action is back in place. */
}

void out_of_memory_install(void)
{
    heap_set_failure_handler(handle_failure);
    void *symbol = dlsym(RTLD_DEFAULT, SET_NEW_HANDLER);
    if (symbol != NULL) {
        set_new_handler_fn set_new_handler = NULL;
        memcpy((void *)&set_new_handler, (const void *)&symbol, sizeof symbol);
        (void)set_new_handler(handle_failed_new);
    }
    if (hard_limits_read("").count > 0) {
        const struct sigaction action = {.sa_handler = explain_fatal_signal,
                                         .sa_flags = (int)SA_RESETHAND};
        (void)sigaction(SIGABRT, &action, NULL); /* Both fail only for invalid arguments. */
        (void)sigaction(SIGSEGV, &action, NULL);
    }
}

void out_of_memory_keep_reserve(const struct hard_limits *limits)
{
    const struct hard_limit *limit = hard_limits_tightest(limits);
    if (limit != NULL && minus_u64(limit->size, limit->used) < RESERVE_FACTOR * RESERVE_SIZE) {
        return;
    }
    (void)pthread_mutex_lock(&state.lock); /* Neither call fails on a default mutex. */
    if (state.reserve == NULL) {
        state.reserve = pages_try_reserve(RESERVE_SIZE);
    }
    (void)pthread_mutex_unlock(&state.lock);
}

const atomic_uint *out_of_memory_failures(void)
{
    return &state.failures;
}

const char *out_of_memory_last_limit(void)
{
    return atomic_load(&state.last_limit);
}
