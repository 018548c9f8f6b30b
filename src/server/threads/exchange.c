#include "server/threads/exchange.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "net/mailbox.h"

#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* The header of each message in a mailbox, in its in-memory layout. */
struct envelope {
    struct frame frame; /* Only the size of its body is valid. */
    size_t listener;
    int fd; /* A client socket of `listener`; -1 = a message for the node. */
};

struct endpoint {
    /* Shared with all threads. */
    struct mailbox *inboxes; /* Owned; by sender. */
    int wake_fd;             /* An eventfd: unlike a libuv handle, it outlives the cell's loop. */
    _Atomic enum cell_stage stage;
    /* Used only by the cell's own thread. */
    struct exchange *exchange;
    size_t cell;
    struct endpoint_owner owner;
    struct loop *loop;
    uv_poll_t poll;
    struct loop_work flush;
    size_t envelope_at; /* Offset of the unfinished message's envelope. */
};

struct exchange {
    size_t count;
    struct endpoint endpoints[];
};

static void wake_endpoint(const struct endpoint *endpoint)
{
    (void)eventfd_write(endpoint->wake_fd, 1); /* Fails only if it is already readable. */
}

static struct mailbox *outbox(const struct endpoint *endpoint, size_t to)
{
    return &endpoint->exchange->endpoints[to].inboxes[endpoint->cell];
}

/* Without an owner, messages are dropped and clients closed. */
static void deliver_batch(const struct endpoint_owner *owner, struct bytes batch)
{
    for (size_t at = 0; at < batch.size;) {
        struct envelope envelope;
        memcpy(&envelope, batch.data + at, sizeof envelope);
        envelope.frame.body.data = batch.data + at + sizeof envelope;
        at += sizeof envelope + envelope.frame.body.size;
        if (owner != NULL && envelope.fd < 0) {
            owner->receive(owner->context, &envelope.frame);
        } else if (owner != NULL) {
            owner->adopt(owner->context, envelope.listener, envelope.fd);
        } else if (envelope.fd >= 0) {
            (void)close(envelope.fd);
        }
    }
}

/* Delivers at most one ring of batches, or a busy sender could monopolize the loop. Batches that
 * are published meanwhile wake the loop again. */
static void empty(struct mailbox *mailbox,
                  const struct endpoint *sender,
                  const struct endpoint_owner *owner)
{
    for (size_t i = 0; i < MAILBOX_BATCHES && mailbox_peek(mailbox).size > 0; i++) {
        deliver_batch(owner, mailbox_peek(mailbox));
        if (mailbox_consume(mailbox)) {
            wake_endpoint(sender);
        }
    }
}

static void flush(struct loop_work *work)
{
    const struct endpoint *endpoint = LIST_ITEM(work, struct endpoint, flush);
    for (size_t to = 0; to < endpoint->exchange->count; to++) {
        if (mailbox_publish(outbox(endpoint, to))) {
            wake_endpoint(&endpoint->exchange->endpoints[to]);
        }
        if (exchange_stage(endpoint->exchange, to) == CELL_ENDED) {
            empty(outbox(endpoint, to), endpoint, NULL); /* The ended cell no longer consumes. */
        }
    }
}

static void on_wake(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    struct endpoint *endpoint = poll->data;
    eventfd_t count = 0;
    (void)eventfd_read(endpoint->wake_fd, &count); /* The mailboxes are checked anyway. */
    for (size_t from = 0; from < endpoint->exchange->count; from++) {
        empty(&endpoint->inboxes[from], &endpoint->exchange->endpoints[from], &endpoint->owner);
    }
    loop_mark(endpoint->loop, LOOP_PEERS, &endpoint->flush);
}

struct exchange *exchange_new(size_t cell_count)
{
    struct exchange *exchange =
        heap_alloc(sizeof *exchange + cell_count * sizeof exchange->endpoints[0]);
    exchange->count = cell_count;
    for (size_t i = 0; i < cell_count; i++) {
        struct endpoint *endpoint = &exchange->endpoints[i];
        endpoint->exchange = exchange;
        endpoint->cell = i;
        endpoint->inboxes = heap_alloc(cell_count * sizeof *endpoint->inboxes);
        endpoint->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        Q_CHECK(endpoint->wake_fd >= 0); /* A cell cannot run without it. */
    }
    return exchange;
}

void exchange_free(struct exchange *exchange)
{
    for (size_t i = 0; exchange != NULL && i < exchange->count; i++) {
        struct endpoint *endpoint = &exchange->endpoints[i];
        for (size_t from = 0; from < exchange->count; from++) {
            mailbox_deinit(&endpoint->inboxes[from]);
        }
        heap_free(endpoint->inboxes);
        (void)close(endpoint->wake_fd);
    }
    heap_free(exchange);
}

enum cell_stage exchange_stage(const struct exchange *exchange, size_t cell)
{
    return exchange->endpoints[cell].stage;
}

enum cell_stage exchange_least_stage(const struct exchange *exchange)
{
    enum cell_stage least = CELL_ENDED;
    for (size_t i = 0; i < exchange->count; i++) {
        const enum cell_stage stage = exchange_stage(exchange, i);
        least = stage < least ? stage : least;
    }
    return least;
}

struct endpoint *endpoint_open(struct exchange *exchange,
                               size_t cell,
                               struct loop *loop,
                               const struct endpoint_owner *owner)
{
    struct endpoint *endpoint = &exchange->endpoints[cell];
    endpoint->owner = *owner;
    endpoint->loop = loop;
    loop_work_init(&endpoint->flush, flush);
    Q_CHECK(uv_poll_init(loop_uv(loop), &endpoint->poll, endpoint->wake_fd) == 0);
    endpoint->poll.data = endpoint;
    Q_CHECK(uv_poll_start(&endpoint->poll, UV_READABLE, on_wake) == 0);
    return endpoint;
}

void endpoint_close(struct endpoint *endpoint)
{
    if (endpoint != NULL) {
        loop_unmark(&endpoint->flush);
        uv_close((uv_handle_t *)&endpoint->poll, NULL);
        endpoint_advance(endpoint, CELL_ENDED);
    }
}

void endpoint_advance(struct endpoint *endpoint, enum cell_stage stage)
{
    if (endpoint->stage >= stage) {
        return;
    }
    endpoint->stage = stage;
    for (size_t i = 0; i < endpoint->exchange->count; i++) {
        wake_endpoint(&endpoint->exchange->endpoints[i]);
    }
}

struct buf *endpoint_begin(struct endpoint *endpoint, size_t to)
{
    struct buf *out = mailbox_begin(outbox(endpoint, to));
    if (out != NULL) {
        endpoint->envelope_at = buf_size(out);
        (void)buf_reserve(out, sizeof(struct envelope));
        buf_added(out, sizeof(struct envelope));
    }
    return out;
}

static void seal(struct endpoint *endpoint, size_t to, struct envelope envelope)
{
    struct buf *out = &outbox(endpoint, to)->unpublished;
    envelope.frame.body.size = buf_size(out) - endpoint->envelope_at - sizeof envelope;
    memcpy(out->data + out->start + endpoint->envelope_at, &envelope, sizeof envelope);
    loop_mark(endpoint->loop, LOOP_PEERS, &endpoint->flush);
}

void endpoint_end(struct endpoint *endpoint, size_t to, const struct frame *frame)
{
    seal(endpoint, to, (struct envelope){.frame = *frame, .fd = -1});
}

bool endpoint_pass_client(struct endpoint *endpoint, size_t to, size_t listener, int fd)
{
    if (exchange_stage(endpoint->exchange, to) != CELL_SERVING ||
        endpoint_begin(endpoint, to) == NULL) {
        return false;
    }
    seal(endpoint, to, (struct envelope){.listener = listener, .fd = fd});
    return true;
}
