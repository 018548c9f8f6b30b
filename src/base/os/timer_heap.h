/* An intrusive binary heap of timers. Setting and clearing a timer take O(log n). */
#ifndef Q_BASE_OS_TIMER_HEAP_H
#define Q_BASE_OS_TIMER_HEAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Embedded in its owner. Zeroed = not set. */
struct timer {
    uint64_t due_ms;
    uint64_t rank; /* Set by the user while the timer is not set. Breaks ties: lowest first. */
    size_t place;  /* In the heap, from 1; 0 = not set. */
};

/* Zeroed = empty. */
struct timer_heap {
    struct timer **timers; /* Owned array; the timers are borrowed. */
    size_t count;
    size_t capacity;
};

void timer_heap_deinit(struct timer_heap *heap);
/* Sets or moves the timer. UINT64_MAX clears it. */
void timer_heap_set(struct timer_heap *heap, struct timer *timer, uint64_t due_ms);
/* The timer need not be set. */
void timer_heap_clear(struct timer_heap *heap, struct timer *timer);
/* When the first timer is due; UINT64_MAX = none is set. */
uint64_t timer_heap_next_ms(const struct timer_heap *heap);
/* Clears and returns the first timer if it is due; else NULL. */
struct timer *timer_heap_take(struct timer_heap *heap, uint64_t now_ms);

static inline bool timer_is_set(const struct timer *timer)
{
    return timer->place > 0;
}

#endif
