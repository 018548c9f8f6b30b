#include "node/replica/agenda.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/replica/replica.h"

void agenda_deinit(struct agenda *agenda)
{
    heap_free(agenda->items);
    *agenda = (struct agenda){0};
}

/* Of two replicas with one time the smaller group goes first, so that the order depends on nothing
 * else. */
static bool is_before(const struct replica *a, const struct replica *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->group < b->group;
}

/* Places count from 1 in a replica, so that 0 can say that it is not there. */
static void put(struct agenda *agenda, size_t place, struct replica *replica)
{
    agenda->items[place] = replica;
    replica->agenda_place = place + 1;
}

static void sift(struct agenda *agenda, size_t place)
{
    struct replica *replica = agenda->items[place];
    while (place > 0 && is_before(replica, agenda->items[(place - 1) / 2])) {
        put(agenda, place, agenda->items[(place - 1) / 2]);
        place = (place - 1) / 2;
    }
    for (;;) {
        size_t child = 2 * place + 1;
        if (child + 1 < agenda->count &&
            is_before(agenda->items[child + 1], agenda->items[child])) {
            child++;
        }
        if (child >= agenda->count || !is_before(agenda->items[child], replica)) {
            break;
        }
        put(agenda, place, agenda->items[child]);
        place = child;
    }
    put(agenda, place, replica);
}

static void take_out(struct agenda *agenda, struct replica *replica)
{
    const size_t place = replica->agenda_place - 1;
    Q_CHECK(place < agenda->count && agenda->items[place] == replica);
    replica->agenda_place = 0;
    agenda->count--;
    if (place < agenda->count) {
        put(agenda, place, agenda->items[agenda->count]);
        sift(agenda, place);
    }
}

void agenda_set(struct agenda *agenda, struct replica *replica, uint64_t at_ms)
{
    if (at_ms == UINT64_MAX) {
        if (replica->agenda_place > 0) {
            take_out(agenda, replica);
        }
        return;
    }
    if (replica->agenda_place > 0 && replica->due_ms == at_ms) {
        return;
    }
    replica->due_ms = at_ms;
    if (replica->agenda_place == 0) {
        if (agenda->count == agenda->capacity) {
            agenda->capacity = agenda->capacity > 0 ? agenda->capacity * 2 : 4;
            agenda->items =
                heap_realloc(agenda->items, agenda->capacity * sizeof(struct replica *));
        }
        put(agenda, agenda->count++, replica);
    }
    sift(agenda, replica->agenda_place - 1);
}

uint64_t agenda_next(const struct agenda *agenda)
{
    return agenda->count > 0 ? agenda->items[0]->due_ms : UINT64_MAX;
}

struct replica *agenda_take(struct agenda *agenda, uint64_t now_ms)
{
    if (agenda_next(agenda) > now_ms) {
        return NULL;
    }
    struct replica *replica = agenda->items[0];
    take_out(agenda, replica);
    return replica;
}
