#include "front/session/fair_share.h"

#include "base/check.h"

/* One connection may take 1/SHARE of the remaining commands. */
#define SHARE 8

size_t fair_share_commands(const struct fair_share *share)
{
    const size_t left =
        FAIR_COMMANDS_MAX > share->commands ? FAIR_COMMANDS_MAX - share->commands : 0;
    return left / SHARE > FAIR_COMMANDS_MIN ? left / SHARE : FAIR_COMMANDS_MIN;
}

void fair_share_init(struct fair_share *share)
{
    share->writes_max = share->writes_max > 0 ? share->writes_max : FAIR_WRITES_MAX;
    list_init(&share->write_ones);
    list_init(&share->turn_ones);
    list_init(&share->memory_ones);
}

static bool is_waiting(const struct fair_place *place)
{
    return place->link.next != NULL && !list_is_empty(&place->link);
}

static bool is_short_of_memory(const struct fair_share *share)
{
    return share->memory != NULL && budget_is_short(share->memory);
}

/* Returns the queue in which a command with this large reply must wait, or NULL if it may be
 * submitted. */
static struct list *queue_for(struct fair_share *share,
                              const struct fair_place *place,
                              const struct expectation *reply)
{
    const bool needs_memory = reply->is_known && !place->is_reader;
    struct list *queue = needs_memory ? &share->memory_ones : &share->turn_ones;
    const bool is_next = place->is_called || list_is_empty(queue);
    const bool has_room =
        share->bulk == 0 || (is_next && share->bulk + reply->size <= FAIR_BULK_MAX);
    const bool has_memory = !needs_memory || !is_short_of_memory(share);
    return has_room && has_memory ? NULL : queue;
}

bool fair_share_admits(struct fair_share *share,
                       struct fair_place *place,
                       const struct expectation *reply)
{
    struct list *queue = reply->size < FAIR_BULK_MIN ? NULL : queue_for(share, place, reply);
    if (queue == NULL) {
        if (is_waiting(place)) {
            list_remove(&place->link);
        }
        return true;
    }
    if (!is_waiting(place)) {
        list_append(queue, &place->link);
    }
    return false;
}

size_t fair_share_begin(struct fair_share *share, size_t size)
{
    const size_t bulk = size < FAIR_BULK_MIN ? 0 : size;
    share->commands++;
    share->bulk += bulk;
    return bulk;
}

void fair_share_end(struct fair_share *share, size_t begun)
{
    Q_CHECK(share->commands > 0 && share->bulk >= begun);
    share->commands--;
    share->bulk -= begun;
}

bool fair_share_admits_write(struct fair_share *share, struct fair_place *place, size_t weight)
{
    const bool is_next = place->is_called || list_is_empty(&share->write_ones);
    if (weight == 0 || share->writes == 0 || (is_next && share->writes < share->writes_max)) {
        return true; /* fair_share_admits removes the connection from the queue. */
    }
    if (!is_waiting(place)) {
        list_append(&share->write_ones, &place->link);
    }
    return false;
}

void fair_share_end_write(struct fair_share *share, size_t weight)
{
    Q_CHECK(share->writes >= weight);
    share->writes -= weight;
}

/* Calls one connection at a time, because its needs are known only after it has retried. */
static void call(struct list *link, void (*wake)(struct fair_place *place))
{
    if (link != NULL) {
        struct fair_place *place = LIST_ITEM(link, struct fair_place, link);
        list_remove(link);
        place->is_called = true;
        wake(place);
    }
}

void fair_share_call(struct fair_share *share, void (*wake)(struct fair_place *place))
{
    if (share->writes < share->writes_max) {
        call(list_first(&share->write_ones), wake);
    }
    if (share->bulk >= FAIR_BULK_MAX) {
        return;
    }
    struct list *link = list_first(&share->turn_ones);
    if (link == NULL && !list_is_empty(&share->memory_ones) && !is_short_of_memory(share)) {
        link = list_first(&share->memory_ones);
    }
    call(link, wake);
}

void fair_share_served(struct fair_share *share,
                       struct fair_place *place,
                       void (*wake)(struct fair_place *place))
{
    if (place->is_called) {
        place->is_called = false;
        if (!is_waiting(place)) {
            fair_share_call(share, wake);
        }
    }
}

void fair_share_leave(struct fair_share *share,
                      struct fair_place *place,
                      void (*wake)(struct fair_place *place))
{
    if (is_waiting(place)) {
        list_remove(&place->link);
    }
    fair_share_served(share, place, wake);
}
