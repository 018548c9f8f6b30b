#include "base/os/timer_heap.h"

#include "base/check.h"
#include "base/os/heap_array.h"

#define CAPACITY_FIRST 4

static bool is_before(const struct timer *a, const struct timer *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->rank < b->rank;
}

static struct timer *timer_at(const struct timer_heap *heap, size_t place)
{
    return heap->timers[place - 1];
}

static void place_timer(struct timer_heap *heap, size_t place, struct timer *timer)
{
    heap->timers[place - 1] = timer;
    timer->place = place;
}

/* Puts the timer into the vacant position `place`, then moves it up or down until the heap is
 * ordered. */
static void sift_timer(struct timer_heap *heap, size_t place, struct timer *timer)
{
    while (place > 1 && is_before(timer, timer_at(heap, place / 2))) {
        place_timer(heap, place, timer_at(heap, place / 2));
        place /= 2;
    }
    while (2 * place <= heap->count) {
        size_t child = 2 * place;
        if (child < heap->count && is_before(timer_at(heap, child + 1), timer_at(heap, child))) {
            child++;
        }
        if (!is_before(timer_at(heap, child), timer)) {
            break;
        }
        place_timer(heap, place, timer_at(heap, child));
        place = child;
    }
    place_timer(heap, place, timer);
}

/* Returns a free place at the end. */
static size_t add_place(struct timer_heap *heap)
{
    ARRAY_RESERVE(heap->timers, heap->count, heap->capacity, CAPACITY_FIRST);
    return ++heap->count;
}

void timer_heap_deinit(struct timer_heap *heap)
{
    heap_free(heap->timers);
    *heap = (struct timer_heap){0};
}

void timer_heap_set(struct timer_heap *heap, struct timer *timer, uint64_t due_ms)
{
    if (due_ms == UINT64_MAX) {
        timer_heap_clear(heap, timer);
    } else if (!timer_is_set(timer) || timer->due_ms != due_ms) {
        timer->due_ms = due_ms;
        sift_timer(heap, timer_is_set(timer) ? timer->place : add_place(heap), timer);
    }
}

void timer_heap_clear(struct timer_heap *heap, struct timer *timer)
{
    const size_t place = timer->place;
    if (place == 0) {
        return;
    }
    Q_CHECK(place <= heap->count && timer_at(heap, place) == timer);
    timer->place = 0;
    struct timer *last = timer_at(heap, heap->count--);
    if (last != timer) {
        sift_timer(heap, place, last);
    }
}

uint64_t timer_heap_next_ms(const struct timer_heap *heap)
{
    return heap->count > 0 ? timer_at(heap, 1)->due_ms : UINT64_MAX;
}

struct timer *timer_heap_take(struct timer_heap *heap, uint64_t now_ms)
{
    if (heap->count == 0 || timer_heap_next_ms(heap) > now_ms) {
        return NULL;
    }
    struct timer *timer = timer_at(heap, 1);
    timer_heap_clear(heap, timer);
    return timer;
}
