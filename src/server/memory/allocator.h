/* Tunes jemalloc: with a memory budget, so that it holds little more than is in use; without one,
 * for speed.
 *
 * By default jemalloc keeps freed pages for 10 s, and those of an idle thread's arena until that
 * thread allocates again. Meanwhile they count against the cgroup's limit, so with a budget they
 * are returned sooner.
 *
 * Allocations of 8 MiB or more have the opposite problem. jemalloc takes them from a separate
 * arena, and returns free ranges of that size to the kernel at once. The page faults of the next
 * large command then cost more than copying its data does. So without a budget each event loop has
 * one arena for all sizes, which keeps all free pages for 10 s.
 */
#ifndef Q_SERVER_MEMORY_ALLOCATOR_H
#define Q_SERVER_MEMORY_ALLOCATOR_H

#include "front/stats/metrics.h"
#include "net/loop.h"

struct allocator_trimmer;

/* Gives the calling thread its own arena. For each further event loop of a process without a
 * budget. */
void allocator_take_own_arena(void);
/* Turns off jemalloc's cache for the calling thread. Use it in a thread that is often idle: that
 * cache keeps freed objects of up to 32 KiB until the thread allocates again. */
void allocator_disable_thread_cache(void);
/* Turns off transparent huge pages, for a process that must shrink. With them, the kernel would
 * make the freed parts of huge pages resident again. */
void allocator_disable_huge_pages(void);
/* Call it in the thread of the first event loop, before any other thread starts. */
void allocator_configure(uint64_t budget);

/* The resident size from which a process with this budget keeps no free pages. */
uint64_t allocator_near_size(uint64_t budget);
/* Returns free pages to the kernel while the loop is busy and the process is near its budget. With
 * `budget` 0, only pages that have been free long enough are returned. The caller owns the
 * result. */
struct allocator_trimmer *allocator_trimmer_new(struct loop *loop, uint64_t budget);
/* Before loop_free. NULL is fine. */
void allocator_trimmer_free(struct allocator_trimmer *trimmer);

/* Returns all free pages to the kernel. */
void allocator_release(void);
/* Unmaps the next few thousand ranges of pages that the calling thread's arena returns. Otherwise
 * they stay mapped, and count against `ulimit -v` although no other arena can use them. */
void allocator_unmap_freed(void);
/* Like allocator_release. In addition, while `is_short` is set, the calling thread returns each
 * page as soon as it is freed. For a process with a budget. */
void allocator_set_short(bool is_short);

/* Resident bytes of the process; 0 if the kernel does not report them. */
uint64_t allocator_resident_size(void);
/* Resident bytes without file-backed pages, which the kernel can drop. */
uint64_t allocator_anonymous_size(void);
/* For INFO. */
struct process_usage allocator_process_usage(void);

#endif
