#include "net/listener/handshake_queue.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "net/listener/listener_private.h"

/* Within these bounds, a slice lasts as long as the other work of its turn, so that neither
 * handshakes nor requests starve. */
#define SLICE_US_MIN 1000
#define SLICE_US_MAX 20000
/* Enough for one step for each TCP segment of a long certificate chain. */
#define USUAL_STEPS_MAX 16

static struct connection *first_waiting(struct handshake_queue *queue)
{
    struct list *link = list_first(list_is_empty(&queue->begun) ? &queue->fresh : &queue->begun);
    return link != NULL ? LIST_ITEM(link, struct connection, step.link) : NULL;
}

static void run_step(struct connection *connection)
{
    struct handshake_step *step = &connection->step;
    list_remove(&step->link);
    if (step->count == 0 && connection_has_ended(connection)) {
        connection_close(connection); /* The client has given up. */
        return;
    }
    step->count++;
    connection->heard_ms = clock_monotonic_ms();
    connection->moved_ms = connection->heard_ms;
    connection->handshake_by_ms += connection->heard_ms - step->queued_ms;
    struct buf input = step->input;
    step->input = (struct buf){0};
    connection_tls_feed(connection, buf_bytes(&input));
    buf_deinit(&input);
}

static void run_slice(struct loop_work *work)
{
    struct listener *listener = LIST_ITEM(work, struct listener, steps.work);
    struct handshake_queue *queue = &listener->steps;
    const uint64_t began_us = clock_monotonic_us();
    const uint64_t slice_us =
        min_u64(max_u64(began_us - queue->paused_us, SLICE_US_MIN), SLICE_US_MAX);
    for (struct connection *next = first_waiting(queue); next != NULL;
         next = first_waiting(queue)) {
        run_step(next);
        queue->paused_us = clock_monotonic_us();
        if (queue->paused_us - began_us >= slice_us) {
            loop_mark(listener->loop, LOOP_LAST, work);
            return;
        }
    }
}

void handshake_queue_init(struct handshake_queue *queue)
{
    list_init(&queue->begun);
    list_init(&queue->fresh);
    loop_work_init(&queue->work, run_slice);
}

void handshake_queue_add(struct connection *connection, struct bytes input)
{
    struct handshake_queue *queue = &connection->listener->steps;
    struct handshake_step *step = &connection->step;
    connection_stop_reading(connection);
    buf_append(&step->input, input);
    step->queued_ms = clock_monotonic_ms();
    list_append(step->count > 0 ? &queue->begun : &queue->fresh, &step->link);
    loop_mark(connection->listener->loop, LOOP_LAST, &queue->work);
}

void handshake_queue_remove(struct connection *connection)
{
    if (handshake_is_queued(connection)) {
        list_remove(&connection->step.link);
        buf_deinit(&connection->step.input);
    }
}

bool handshake_is_queued(const struct connection *connection)
{
    return buf_size(&connection->step.input) > 0;
}

bool handshake_is_trickling(const struct connection *connection)
{
    return connection->step.count > USUAL_STEPS_MAX;
}
