#include "node/router/blocking/consumer_registration.h"

#include "base/os/heap.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/request/router_state.h"

/* The most by which the registration of a consumer delays the reply to a timed-out XREADGROUP. */
#define REGISTRATION_TIMEOUT_MS 1000
/* A consumer that gets an entry within this time is registered by that read. */
#define REGISTRATION_DELAY_MS 100
/* A flag in a timer's rank: the timer belongs to a registration. */
#define REGISTRATION_RANK (UINT64_C(1) << 63)

struct registration {
    struct node_request request;
    struct timer timer;                  /* When to send the request; unset once it is sent. */
    void (*done)(struct waiter *waiter); /* Called when the request is answered; may be NULL. */
    bool is_done;
};

static void on_registered(struct node_request *request, struct bytes reply)
{
    (void)reply;
    struct waiter *waiter = request->owner;
    waiter->registration->is_done = true;
    if (waiter->registration->done != NULL) {
        waiter->registration->done(waiter);
    }
}

size_t registration_memory(const struct waiter *waiter)
{
    return wait_is_for_group(waiter->blocking.condition.a) ? sizeof(struct registration) : 0;
}

void registration_schedule(struct waiter *waiter)
{
    if (!wait_is_for_group(waiter->blocking.condition.a) || waiter->registration != NULL) {
        return;
    }
    waiter->registration = heap_alloc(sizeof *waiter->registration);
    struct node_request *request = &waiter->registration->request;
    *request = (struct node_request){.request = waiter->blocking.command,
                                     .timeout_ms = REGISTRATION_TIMEOUT_MS,
                                     .done = on_registered,
                                     .owner = waiter};
    request->request.a = XREADGROUP_ONLY_REGISTERS;
    waiter->registration->timer.rank = REGISTRATION_RANK | waiter->id;
    timer_heap_set(&waits_of(waiter->router)->timers, &waiter->registration->timer,
                   waiter->began_ms + REGISTRATION_DELAY_MS);
}

bool registration_is_pending(const struct waiter *waiter)
{
    return waiter->registration != NULL && !waiter->registration->is_done;
}

bool registration_await(struct waiter *waiter, void (*done)(struct waiter *waiter))
{
    registration_schedule(waiter);
    struct registration *registration = waiter->registration;
    if (registration == NULL || registration->is_done) {
        return false;
    }
    registration->done = done;
    if (timer_is_set(&registration->timer)) {
        timer_heap_clear(&waits_of(waiter->router)->timers, &registration->timer);
        /* Last, because it also dispatches queued requests, whose replies may free the waiter. */
        dispatch_submit(waiter->router, &registration->request);
    }
    return true;
}

bool registration_take_timer(struct router *router, struct timer *timer)
{
    if ((timer->rank & REGISTRATION_RANK) == 0) {
        return false;
    }
    dispatch_submit(router, &LIST_ITEM(timer, struct registration, timer)->request);
    return true;
}

void registration_end(struct waiter *waiter)
{
    if (waiter->registration != NULL) {
        timer_heap_clear(&waits_of(waiter->router)->timers, &waiter->registration->timer);
        router_cancel(waiter->router, &waiter->registration->request);
        heap_free(waiter->registration);
        waiter->registration = NULL;
    }
}
