#include "node/router/scatter/gather_memory.h"

#include "base/os/heap.h"
#include "db/machine/memory/meter.h"
#include "node/context/context.h"
#include "node/router/request/router_state.h"

/* Any number of replies may grow to 1/SMALL_PART of the ledger's room for a command. */
#define SMALL_PART 64

struct assemblies {
    struct list all;
};

static struct gather_memory *assembly_at(struct list *link)
{
    return LIST_ITEM(link, struct gather_memory, link);
}

static void enlist_gather(struct router *router, struct gather_memory *assembly)
{
    if (assembly->claim == 0) {
        assembly->claim = ledger_claim_of(CLAIM_GATHERING, ++router->last_request_id);
        list_append(&router->assemblies->all, &assembly->link);
    }
}

/* Returns the one reply that may grow beyond the small size, or NULL. */
static const struct gather_memory *first_growing(const struct router *router)
{
    for (struct list *link = router->assemblies->all.next; link != &router->assemblies->all;
         link = link->next) {
        if (assembly_at(link)->is_growing) {
            return assembly_at(link);
        }
    }
    return NULL;
}

/* Returns the oldest reply whose wait is over, or NULL. */
static struct gather_memory *first_due(struct router *router)
{
    const struct gather_memory *growing = first_growing(router);
    for (struct list *link = router->assemblies->all.next; link != &router->assemblies->all;
         link = link->next) {
        struct gather_memory *assembly = assembly_at(link);
        if (assembly->is_waiting && (!assembly->is_growing || assembly == growing) &&
            !ledger_is_waiting(router->ctx->ledger, assembly->claim)) {
            return assembly;
        }
    }
    return NULL;
}

static void resume(struct gather_memory *assembly)
{
    assembly->is_waiting = false;
    assembly->resume(assembly);
}

bool gather_memory_reserve(struct router *router,
                           struct gather_memory *assembly,
                           uint64_t bytes,
                           uint64_t allocated)
{
    if (assembly->is_exempt) {
        return true;
    }
    enlist_gather(router, assembly);
    assembly->is_waiting = !ledger_reserve(router->ctx->ledger, assembly->claim, bytes, allocated);
    return !assembly->is_waiting;
}

enum gather_memory_verdict gather_memory_grow(struct router *router,
                                              struct gather_memory *assembly,
                                              uint64_t bytes,
                                              uint64_t bytes_max)
{
    const uint64_t room = ledger_room(router->ctx->ledger, 0);
    if (assembly->is_exempt || bytes <= room / SMALL_PART) {
        return GATHER_MEMORY_GOES_ON;
    }
    enlist_gather(router, assembly);
    assembly->is_growing = true;
    if (first_growing(router) != assembly) {
        assembly->is_waiting = true;
        return GATHER_MEMORY_QUEUED;
    }
    /* The reply keeps its parts while it waits, so it claims the most that it can need. */
    return bytes <= room ||
                   gather_memory_reserve(router, assembly, bytes_max, bytes / METER_REPLY_COPIES)
               ? GATHER_MEMORY_GOES_ON
               : GATHER_MEMORY_WAITS;
}

void gather_memory_end(struct router *router, struct gather_memory *assembly)
{
    if (assembly->claim != 0) {
        ledger_release(router->ctx->ledger, assembly->claim);
        list_remove(&assembly->link);
        assembly->claim = 0;
    }
}

void gather_memory_poll(struct router *router)
{
    /* A resumed reply may end other replies, so each search starts over. */
    for (struct gather_memory *due = first_due(router); due != NULL; due = first_due(router)) {
        resume(due);
    }
}

bool gather_memory_is_used(const struct router *router)
{
    return !list_is_empty(&router->assemblies->all);
}

void gather_memory_stop(struct router *router)
{
    while (!list_is_empty(&router->assemblies->all)) {
        struct gather_memory *assembly = assembly_at(router->assemblies->all.next);
        gather_memory_end(router, assembly);
        assembly->is_exempt = true;
        if (assembly->is_waiting) {
            resume(assembly);
        }
    }
}

void gather_memory_init(struct router *router)
{
    router->assemblies = heap_alloc(sizeof *router->assemblies);
    list_init(&router->assemblies->all);
}

void gather_memory_deinit(struct router *router)
{
    heap_free(router->assemblies);
}
