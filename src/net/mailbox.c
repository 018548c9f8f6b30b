#include "net/mailbox.h"

/* A buffer that has grown beyond this in a burst is not reused. */
#define KEEP_SIZE ((size_t)256 * 1024)

void mailbox_deinit(struct mailbox *mailbox)
{
    buf_deinit(&mailbox->unpublished);
    for (size_t i = 0; i < MAILBOX_BATCHES; i++) {
        buf_deinit(&mailbox->batches[i]);
    }
}

struct buf *mailbox_begin(struct mailbox *mailbox)
{
    const size_t size = atomic_load(&mailbox->size) + buf_size(&mailbox->unpublished);
    return size < MAILBOX_SIZE_MAX ? &mailbox->unpublished : NULL;
}

bool mailbox_publish(struct mailbox *mailbox)
{
    const size_t next = atomic_load(&mailbox->published);
    if (buf_size(&mailbox->unpublished) == 0 ||
        next - atomic_load(&mailbox->consumed) == MAILBOX_BATCHES) {
        return false;
    }
    struct buf *batch = &mailbox->batches[next % MAILBOX_BATCHES];
    const struct buf empty = *batch;
    *batch = mailbox->unpublished;
    mailbox->unpublished = empty;
    atomic_fetch_add(&mailbox->size, buf_size(batch));
    atomic_store(&mailbox->published, next + 1);
    return true;
}

struct bytes mailbox_peek(struct mailbox *mailbox)
{
    const size_t oldest = atomic_load(&mailbox->consumed);
    return oldest == atomic_load(&mailbox->published)
               ? bytes_of_text("")
               : buf_bytes(&mailbox->batches[oldest % MAILBOX_BATCHES]);
}

bool mailbox_consume(struct mailbox *mailbox)
{
    const size_t oldest = atomic_load(&mailbox->consumed);
    struct buf *batch = &mailbox->batches[oldest % MAILBOX_BATCHES];
    atomic_fetch_sub(&mailbox->size, buf_size(batch));
    buf_recycle(batch, KEEP_SIZE);
    /* Store before the load: either the producer sees the free slot, or we see that the ring was
     * full. */
    atomic_store(&mailbox->consumed, oldest + 1);
    return atomic_load(&mailbox->published) - oldest >= MAILBOX_BATCHES;
}
