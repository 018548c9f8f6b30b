/* net/mailbox: order, bounds, and that nobody sleeps through what it waits for. */
#include "harness/test.h"
#include "net/mailbox.h"

#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#define BYTE_COUNT 200000
#define PATIENCE_S 60

static struct mailbox shared;
static sem_t has_room;
static sem_t has_batch;

static bool wait_for(sem_t *event)
{
    const struct timespec until = {.tv_sec = time(NULL) + PATIENCE_S};
    return sem_timedwait(event, &until) == 0;
}

static void *produce(void *context)
{
    for (size_t i = 1; i <= BYTE_COUNT; i++) {
        buf_append_uint(mailbox_begin(&shared), i % 251, 1);
        do {
            if (mailbox_publish(&shared)) {
                sem_post(&has_batch);
            }
        } while (i % 100 == 0 && buf_size(&shared.unpublished) > 0 && wait_for(&has_room));
    }
    return context;
}

TEST(all_comes_in_order_to_a_thread_that_sleeps_until_it_is_woken)
{
    pthread_t producer;
    REQUIRE(sem_init(&has_room, 0, 0) == 0 && sem_init(&has_batch, 0, 0) == 0);
    REQUIRE(pthread_create(&producer, NULL, produce, NULL) == 0);
    for (size_t count = 0; count < BYTE_COUNT;) {
        REQUIRE(wait_for(&has_batch));
        const struct bytes batch = mailbox_peek(&shared);
        for (size_t i = 0; i < batch.size; i++) {
            REQUIRE(batch.data[i] == ++count % 251);
        }
        if (mailbox_consume(&shared)) {
            sem_post(&has_room);
        }
    }
    REQUIRE(pthread_join(producer, NULL) == 0);
    EXPECT(mailbox_peek(&shared).size == 0);
    mailbox_deinit(&shared);
}

TEST(a_full_mailbox_refuses_until_a_batch_is_consumed)
{
    struct mailbox mailbox = {0};
    (void)buf_reserve(mailbox_begin(&mailbox), MAILBOX_SIZE_MAX - 1);
    buf_added(mailbox_begin(&mailbox), MAILBOX_SIZE_MAX - 1);
    REQUIRE(mailbox_publish(&mailbox) && mailbox_begin(&mailbox) != NULL);
    buf_append_text(mailbox_begin(&mailbox), "x");
    EXPECT(mailbox_begin(&mailbox) == NULL);
    EXPECT(!mailbox_consume(&mailbox));
    EXPECT(mailbox_begin(&mailbox) != NULL);
    mailbox_deinit(&mailbox);
}
