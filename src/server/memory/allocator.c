#include "server/memory/allocator.h"

#include "base/min_max.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "server/memory/kernel_file.h"

#include <jemalloc/jemalloc.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

/* Null in builds with a sanitizer, which brings its own allocator. */
#pragma weak mallctl

/* Free pages go back to the kernel within this time; jemalloc's default is 10 s. */
#define DECAY_MS      1000
#define LOOK_EVERY_MS 50
/* An empty buffer of the log or of a peer keeps at most 1/KEPT_BUFFER_PART of the budget. */
#define KEPT_BUFFER_PART 256
/* A process is near its budget when less than a margin is left. The margin is 1/NEAR_PART of the
 * budget or NEAR_MIN, whichever is more, but at most a quarter of the budget. It is small enough
 * that a full write-back cache alone does not count as near. */
#define NEAR_PART 16
#define NEAR_MIN  ((uint64_t)64 * 1024 * 1024)

/* Each range that is unmapped may split a mapping, and a process may have only about 65,000. */
#define UNMAPS_MAX 8192
/* Shorter ranges stay mapped, because unmapping one wastes a page. */
#define UNMAPPED_PAGES_MIN 16

/* jemalloc's default hooks for pages, except for `dalloc`. They belong to the process. */
static extent_hooks_t page_hooks;
static extent_dalloc_t *default_dalloc;
static atomic_int unmaps_left;
static bool has_huge_pages; /* Huge pages have been allowed at some time. */

struct allocator_trimmer {
    uv_check_t check;    /* Runs in every turn, and wakes no idle loop. */
    uint64_t trim_above; /* 0 = there is no budget. */
    unsigned arena;      /* The arena of the loop's thread. */
    uint64_t look_at_ms;
};

/* Ignores errors: the node works without any of these settings. */
static void control(const char *name, ssize_t *value)
{
    if (mallctl != NULL) {
        (void)mallctl(name, NULL, NULL, value, value != NULL ? sizeof *value : 0);
    }
}

static void control_arena(unsigned arena, const char *setting, ssize_t *value)
{
    char name[64];
    (void)snprintf(name, sizeof name, "arena.%u.%s", arena, setting);
    control(name, value);
}

/* Returns 0 if jemalloc does not answer. */
static unsigned ask_for_arena(const char *name)
{
    unsigned arena = 0;
    size_t size = sizeof arena;
    if (mallctl != NULL) {
        (void)mallctl(name, &arena, &size, NULL, 0);
    }
    return arena;
}

/* Unmaps free pages but the last, which is never used again. jemalloc takes the pages behind a gap
 * for a part of whatever it maps into that gap, even for another arena, and would merge the two. */
static bool unmap_pages(uint8_t *pages, size_t size)
{
    const size_t page_size = (size_t)sysconf(_SC_PAGESIZE);
    if (size < UNMAPPED_PAGES_MIN * page_size || munmap(pages, size - page_size) != 0) {
        return false;
    }
    /* If this fails, only one page is wasted. */
    (void)madvise(pages + size - page_size, page_size, MADV_DONTNEED);
    return true;
}

/* jemalloc calls this for free pages before it returns them to the kernel. Returns false if they
 * were unmapped. */
static bool return_pages(
    extent_hooks_t *hooks, void *pages, size_t size, bool is_committed, unsigned arena)
{
    if (atomic_load(&unmaps_left) > 0 && unmap_pages(pages, size)) {
        atomic_fetch_sub(&unmaps_left, 1);
        return false;
    }
    /* If only a part of a huge page is returned, the kernel keeps the whole until it runs short,
     * and counts it as used. MADV_FREE makes it split the page first. */
    if (has_huge_pages) {
        (void)madvise(pages, size, MADV_FREE); /* A failure only delays the split. */
    }
    return default_dalloc == NULL || default_dalloc(hooks, pages, size, is_committed, arena);
}

static void copy_default_hooks(void)
{
    extent_hooks_t *hooks = NULL;
    size_t size = sizeof(extent_hooks_t *);
    if (mallctl != NULL && mallctl("arena.0.extent_hooks", (void *)&hooks, &size, NULL, 0) == 0) {
        page_hooks = *hooks;
        default_dalloc = hooks->dalloc;
        has_huge_pages = prctl(PR_GET_THP_DISABLE, 0UL, 0UL, 0UL, 0UL) == 0;
        page_hooks.dalloc = return_pages;
    }
}

static void hook_own_arena(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, copy_default_hooks); /* Cannot fail. */
    if (mallctl != NULL && page_hooks.dalloc != NULL) {
        char name[64];
        extent_hooks_t *hooks = &page_hooks;
        (void)snprintf(name, sizeof name, "arena.%u.extent_hooks", ask_for_arena("thread.arena"));
        (void)mallctl(name, NULL, NULL, (void *)&hooks, sizeof(extent_hooks_t *));
    }
}

static void check_resident_size(uv_check_t *check)
{
    struct allocator_trimmer *trimmer = check->data;
    const uint64_t now_ms = uv_now(check->loop);
    if (now_ms < trimmer->look_at_ms) {
        return;
    }
    trimmer->look_at_ms = now_ms + LOOK_EVERY_MS;
    if (trimmer->trim_above == 0) {
        control_arena(trimmer->arena, "decay", NULL); /* Else only allocations advance the decay. */
    } else if (allocator_resident_size() > trimmer->trim_above) {
        control_arena(MALLCTL_ARENAS_ALL, "purge", NULL);
    }
}

static void on_closed(uv_handle_t *handle)
{
    heap_free(handle->data);
}

void allocator_take_own_arena(void)
{
    unsigned arena = ask_for_arena("arenas.create");
    ssize_t never = SSIZE_MAX;
    control_arena(arena, "oversize_threshold", &never);
    if (mallctl != NULL) {
        (void)mallctl("thread.arena", NULL, NULL, &arena, sizeof arena);
    }
    hook_own_arena();
}

void allocator_disable_thread_cache(void)
{
    bool is_enabled = false;
    if (mallctl != NULL) {
        (void)mallctl("thread.tcache.enabled", NULL, NULL, &is_enabled, sizeof is_enabled);
    }
}

void allocator_disable_huge_pages(void)
{
    (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
}

void allocator_configure(uint64_t budget)
{
    if (budget == 0) {
        allocator_take_own_arena();
        return;
    }
    buf_limit_kept(budget / KEPT_BUFFER_PART);
    ssize_t decay_ms = DECAY_MS;
    control("arena.0.dirty_decay_ms", &decay_ms);
    control("arenas.dirty_decay_ms", &decay_ms); /* For the arenas of later threads. */
    allocator_disable_huge_pages();
}

uint64_t allocator_near_size(uint64_t budget)
{
    return budget - min_u64(budget / 4, max_u64(budget / NEAR_PART, NEAR_MIN));
}

struct allocator_trimmer *allocator_trimmer_new(struct loop *loop, uint64_t budget)
{
    struct allocator_trimmer *trimmer = heap_alloc(sizeof *trimmer);
    trimmer->trim_above = allocator_near_size(budget);
    trimmer->arena = ask_for_arena("thread.arena");
    (void)uv_check_init(loop_uv(loop), &trimmer->check); /* Neither can fail. */
    trimmer->check.data = trimmer;
    (void)uv_check_start(&trimmer->check, check_resident_size);
    return trimmer;
}

void allocator_trimmer_free(struct allocator_trimmer *trimmer)
{
    if (trimmer != NULL) {
        uv_close((uv_handle_t *)&trimmer->check, on_closed);
    }
}

void allocator_release(void)
{
    control_arena(MALLCTL_ARENAS_ALL, "purge", NULL);
}

void allocator_unmap_freed(void)
{
    hook_own_arena();
    atomic_store(&unmaps_left, UNMAPS_MAX);
}

void allocator_set_short(bool is_short)
{
    ssize_t decay_ms = is_short ? 0 : DECAY_MS;
    control_arena(ask_for_arena("thread.arena"), "dirty_decay_ms", &decay_ms);
    allocator_release();
}

static uint64_t read_resident(bool counts_files)
{
    unsigned long long all = 0;
    unsigned long long resident = 0;
    unsigned long long files = 0;
    struct kernel_file file;
    (void)kernel_file_read(&file, "/proc/self", "statm"); /* An empty text gives 0. */
    const int found = sscanf(file.text, "%llu %llu %llu", &all, &resident, &files);
    resident -= counts_files ? 0 : files;
    return found == 3 ? resident * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

uint64_t allocator_resident_size(void)
{
    return read_resident(true);
}

uint64_t allocator_anonymous_size(void)
{
    return read_resident(false);
}

static uint64_t microseconds_of(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

struct process_usage allocator_process_usage(void)
{
    struct rusage used = {0};
    (void)getrusage(RUSAGE_SELF, &used); /* Cannot fail. */
    const uint64_t resident = allocator_resident_size();
    struct rusage thread = {0};
    (void)getrusage(RUSAGE_THREAD, &thread); /* Cannot fail. */
    const long pages = sysconf(_SC_PHYS_PAGES);
    const uint64_t peak = (uint64_t)used.ru_maxrss * 1024;
    ssize_t epoch = 1;
    control("epoch", &epoch); /* Refreshes the statistics. */
    size_t allocated = 0;
    size_t active = 0;
    size_t size = sizeof allocated;
    const bool is_known = mallctl != NULL &&
                          mallctl("stats.allocated", &allocated, &size, NULL, 0) == 0 &&
                          mallctl("stats.active", &active, &size, NULL, 0) == 0;
    return (struct process_usage){.allocated_bytes = is_known ? allocated : resident,
                                  .active_bytes = is_known ? active : resident,
                                  .resident_bytes = resident,
                                  .resident_peak_bytes = peak > resident ? peak : resident,
                                  .user_us = microseconds_of(used.ru_utime),
                                  .system_us = microseconds_of(used.ru_stime),
                                  .thread_user_us = microseconds_of(thread.ru_utime),
                                  .thread_system_us = microseconds_of(thread.ru_stime),
                                  .machine_bytes =
                                      pages > 0 ? (uint64_t)pages * (uint64_t)getpagesize() : 0};
}
