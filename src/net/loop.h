/* The event loop of a process: turns, deadlines and flushing, on top of libuv.
 *
 * DESIGN
 *
 * One turn consists of the timer and socket callbacks, then one call of the owner's `turn`
 * function, then a flush of all output that was marked during the turn, for peers before clients.
 * The last two steps run from uv_prepare, just before the loop sleeps. If they ran from uv_check,
 * just after the sleep, output that a timer queued would wait for the next socket event, up to 500
 * ms.
 *
 * Output is marked for flushing instead of being written at once, so all of a turn's replies to one
 * connection go out in one system call. A loop belongs to one thread; call every function from that
 * thread.
 */
#ifndef Q_NET_LOOP_H
#define Q_NET_LOOP_H

#include "base/list.h"

#include <stdint.h>
#include <uv.h>

struct loop;

#define LOOP_NO_DEADLINE UINT64_MAX

struct loop_owner {
    void *context;
    /* Called once per turn, after all its events. */
    void (*turn)(void *context);
    /* The time (clock_monotonic_ms) at which `turn` must be called even without events, or
     * LOOP_NO_DEADLINE. */
    uint64_t (*next_deadline)(void *context);
};

/* The queues are flushed in this order. Peers come first because their messages are on the critical
 * path of every write. LOOP_LAST is for work that the other flushes have collected. */
enum loop_queue { LOOP_PEERS, LOOP_CLIENTS, LOOP_LAST, LOOP_QUEUE_COUNT };

/* Embedded in whatever has output to flush. Initialise with loop_work_init. */
struct loop_work {
    struct list link;
    void (*flush)(struct loop_work *work);
};

/* `owner` is NULL for a loop that only serves its handles. The caller frees it with loop_free. */
struct loop *loop_new(const struct loop_owner *owner);
/* Runs the loop until all handles have finished closing, then frees it. Close your own handles
 * first. `loop` may be NULL. */
void loop_free(struct loop *loop);

/* Runs until loop_stop. */
void loop_run(struct loop *loop);
void loop_stop(struct loop *loop);
/* One turn that does not sleep longer than `wait_ms`, for tests. */
void loop_run_once(struct loop *loop, uint32_t wait_ms);

uv_loop_t *loop_uv(struct loop *loop);

void loop_work_init(struct loop_work *work, void (*flush)(struct loop_work *work));
/* Schedules one call of `flush` at the end of this turn, however often the work is marked. */
void loop_mark(struct loop *loop, enum loop_queue queue, struct loop_work *work);
/* Flushes `queue` now, before the end of the turn. Call only from the owner's `turn`. */
void loop_flush(struct loop *loop, enum loop_queue queue);
/* Cancels a pending flush. Call before freeing the object. */
void loop_unmark(struct loop_work *work);
/* Makes the next turn start without sleeping. Call when a flush has created new work for `turn`. */
void loop_again(struct loop *loop);
/* Yields the core to other threads after this turn's output is written, before the next poll. */
void loop_yield(struct loop *loop);

#endif
