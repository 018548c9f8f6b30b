/* The timeouts of waiters, in a binary heap. They are kept apart from the deadlines of requests,
 * whose sorted list relies on nearly all of them being equally long. */
#include "base/os/heap.h"
#include "node/request/blocking/waits.h"

#define CAPACITY_FIRST 16

/* Places count from 1. */
static void put(struct waits *waits, size_t place, struct waiter *waiter)
{
    waits->timers[place - 1] = waiter;
    waiter->timer_place = place;
}

static uint64_t due_at(const struct waits *waits, size_t place)
{
    return waits->timers[place - 1]->due_ms;
}

/* Puts the waiter into the free place, or above or below it. */
static void sift(struct waits *waits, size_t place, struct waiter *waiter)
{
    while (place > 1 && due_at(waits, place / 2) > waiter->due_ms) {
        put(waits, place, waits->timers[place / 2 - 1]);
        place /= 2;
    }
    while (2 * place <= waits->timer_count) {
        size_t child = 2 * place;
        child += child < waits->timer_count && due_at(waits, child + 1) < due_at(waits, child);
        if (due_at(waits, child) >= waiter->due_ms) {
            break;
        }
        put(waits, place, waits->timers[child - 1]);
        place = child;
    }
    put(waits, place, waiter);
}

static void grow(struct waits *waits)
{
    waits->timer_capacity = waits->timer_capacity > 0 ? 2 * waits->timer_capacity : CAPACITY_FIRST;
    struct waiter **timers = heap_alloc(waits->timer_capacity * sizeof(struct waiter *));
    for (size_t i = 0; i < waits->timer_count; i++) {
        timers[i] = waits->timers[i];
    }
    heap_free(waits->timers);
    waits->timers = timers;
}

void wait_timer_set(struct waits *waits, struct waiter *waiter, uint64_t due_ms)
{
    wait_timer_clear(waits, waiter);
    if (waits->timer_count == waits->timer_capacity) {
        grow(waits);
    }
    waiter->due_ms = due_ms;
    sift(waits, ++waits->timer_count, waiter);
}

void wait_timer_clear(struct waits *waits, struct waiter *waiter)
{
    const size_t place = waiter->timer_place;
    if (place == 0) {
        return;
    }
    waiter->timer_place = 0;
    struct waiter *last = waits->timers[--waits->timer_count];
    if (last != waiter) {
        sift(waits, place, last);
    }
}
