#include "node/router/read/async_read.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/transaction.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/router/read/delete_prefetch.h"
#include "node/router/request/router_state.h"

/* Limit on the bytes of all fetches under way. Beyond it, reads block the loop, which holds clients
 * back. */
#define JOBS_SIZE_MAX ((size_t)1024 * 1024)
/* After this many misses a read blocks the loop: it may need more than the cache holds. */
#define MISSES_MAX 32
/* Marks a read that has claimed memory. It waits for no fetch, which would let its grant lapse. */
#define MISSES_OF_CLAIM (MISSES_MAX + 1)
/* A read with more misses than one lookup in a collection needs is treated as a scan. */
#define SEARCH_MISSES 8
/* A scan reads ahead, twice as far each time. */
#define AHEAD_MIN       ((size_t)8 * 1024)
#define AHEAD_DOUBLINGS 9

struct job {
    struct fetch fetch; /* First, so that a pointer to it can be cast to the job. */
    struct list link;   /* In `jobs`. */
    struct list reads;  /* The reads that wait for this fetch. */
    size_t size;
    uint8_t keys[];
};

/* ---- fetches ---- */

static bool has_room(const struct router *router)
{
    return router->ctx->env->fetcher != NULL && router->fetching->size < JOBS_SIZE_MAX;
}

static bool is_worth_warming(const struct router *router)
{
    return has_room(router) &&
           router->ctx->env->fetcher->is_slow(router->ctx->env->fetcher->context);
}

static struct bytes copy_key(uint8_t *to, struct bytes key)
{
    return bytes_of(key.size > 0 ? memcpy(to, key.data, key.size) : to, key.size);
}

Q_NOINLINE static struct job *start_job(struct router *router,
                                        const struct engine_miss *miss,
                                        size_t ahead)
{
    struct async_reads *fetching = router->fetching;
    const size_t size = sizeof(struct job) + miss->key.size + miss->to.size;
    struct job *job = heap_alloc(size);
    job->size = size;
    job->fetch.miss = (struct engine_miss){.key = copy_key(job->keys, miss->key),
                                           .to = copy_key(job->keys + miss->key.size, miss->to),
                                           .is_scan = miss->is_scan};
    job->fetch.ahead = ahead;
    list_init(&job->fetch.link);
    list_init(&job->link);
    list_init(&job->reads);
    list_append(&fetching->jobs, &job->link);
    fetching->size += size;
    fetching->fetches_total++;
    router->ctx->env->fetcher->start(router->ctx->env->fetcher->context, &job->fetch);
    return job;
}

static void free_job(struct router *router, struct job *job)
{
    Q_CHECK(list_is_empty(&job->reads));
    router->fetching->size -= job->size;
    list_remove(&job->link);
    list_remove(&job->fetch.link); /* A stopped fetcher may still have it in a list. */
    heap_free(job);
}

/* ---- the keys that a request names ---- */

struct warming {
    struct router *router;
    group_id group;
    struct job *last; /* The last fetch started; NULL = none. */
};

static bool warm_key(void *context, struct bytes key)
{
    struct warming *warming = context;
    struct router *router = warming->router;
    const struct fetcher *fetcher = router->ctx->env->fetcher;
    if (key.size > KEY_SIZE_MAX || !has_room(router)) {
        return false;
    }
    struct storage_key row;
    storage_key_of(&row, warming->group, key);
    if (warming->last != NULL &&
        bytes_equal(warming->last->fetch.miss.key, storage_key_bytes(&row))) {
        return true;
    }
    struct engine_value value;
    fetcher->begin_try(fetcher->context);
    if (engine_get(router->ctx->engine, storage_key_bytes(&row), &value) == Q_OK) {
        engine_value_release(router->ctx->engine, &value); /* The real read reports errors. */
    }
    struct engine_miss miss;
    if (fetcher->end_try(fetcher->context, &miss)) {
        warming->last = start_job(router, &miss, 0);
    }
    return true;
}

/* Starts fetching the request's keys that are not in memory. Returns the last fetch started. */
Q_NOINLINE static struct job *warm_keys(struct warming warming, const struct request *request)
{
    (void)request_all_keys(request, warming.router->ctx->args + request->arg_count,
                           REQUEST_ARGS_MAX - request->arg_count, warm_key, &warming);
    return warming.last;
}

/* ---- waiting ---- */

static size_t ahead_of(const struct node_request *request, const struct engine_miss *miss)
{
    const unsigned search = miss->is_scan ? 0 : SEARCH_MISSES;
    if (request->of_read.misses < search) {
        return 0;
    }
    const unsigned doublings = request->of_read.misses - search;
    return AHEAD_MIN << (doublings < AHEAD_DOUBLINGS ? doublings : AHEAD_DOUBLINGS);
}

static void wait_before(struct list *place, struct node_request *request)
{
    request->of_read.was_confirmed = request->state != REQUEST_SUBMITTED;
    request_wait(request, REQUEST_FETCHING, place);
}

/* A read whose leadership check has passed needs no new one: any later state of a replica is as
 * good for it. Other reads are routed again, by their level. */
static void resume_read(struct router *router, struct node_request *request)
{
    struct replica *replica = groups_replica(router->groups, request->group);
    request_unlink_state(router, request);
    if (!request->of_read.was_confirmed) {
        request->index = 0;
        request_hand_over(router, request, DISPATCH_START);
    } else if (replica == NULL || replica->raft.applied_index < request->index) {
        request_reroute(router, request);
    } else {
        request_make_ready(replica, request, request->index);
        replica_touch(replica);
    }
}

/* ---- public functions ---- */

void async_read_init(struct router *router)
{
    router->fetching = heap_alloc(sizeof *router->fetching);
    list_init(&router->fetching->jobs);
    list_init(&router->fetching->for_memory);
}

void async_read_deinit(struct router *router)
{
    struct list *jobs = &router->fetching->jobs;
    while (!list_is_empty(jobs)) {
        free_job(router, LIST_ITEM(jobs->next, struct job, link));
    }
    heap_free(router->fetching);
}

bool async_read_follows(struct router *router,
                        struct replica *replica,
                        struct node_request *request)
{
    struct node_request *previous = request->order.previous;
    if (previous == NULL || previous->state != REQUEST_FETCHING ||
        request->state != REQUEST_READY) {
        return false;
    }
    Q_MARK(FETCH_FOLLOWED);
    if (request->of_read.misses == 0 && is_worth_warming(router)) {
        request->of_read.misses++;
        (void)warm_keys((struct warming){router, request->group, NULL}, &request->request);
    }
    request->index = replica->raft.applied_index;
    wait_before(previous->link.next, request);
    return true;
}

void async_read_begin_read(struct router *router, const struct node_request *request)
{
    struct async_reads *fetching = router->fetching;
    fetching->is_trying = has_room(router) && request->of_read.misses < MISSES_MAX;
    if (fetching->is_trying) {
        router->ctx->env->fetcher->begin_try(router->ctx->env->fetcher->context);
    }
}

static bool has_missed(struct router *router, struct engine_miss *out_miss)
{
    const bool has_tried = router->fetching->is_trying;
    router->fetching->is_trying = false;
    return has_tried &&
           router->ctx->env->fetcher->end_try(router->ctx->env->fetcher->context, out_miss);
}

bool async_read_end_test(struct router *router)
{
    struct engine_miss miss;
    return has_missed(router, &miss);
}

bool async_read_end_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request)
{
    struct engine_miss miss;
    if (!has_missed(router, &miss)) {
        return false;
    }
    Q_MARK_IF(FETCH_FOR_SCAN, miss.is_scan);
    struct job *job = start_job(router, &miss, ahead_of(request, &miss));
    if (request->of_read.misses++ == 0) {
        job = warm_keys((struct warming){router, request->group, job}, &request->request);
    }
    request->index = replica->raft.applied_index;
    wait_before(&job->reads, request);
    return true;
}

Q_NOINLINE bool async_read_awaits_memory(struct router *router,
                                         struct replica *replica,
                                         struct node_request *request,
                                         int err)
{
    if (err != METER_WAITS) {
        ledger_release(router->ctx->ledger, ledger_claim_of(CLAIM_READ, request->id));
        return false;
    }
    request->of_read.misses = MISSES_OF_CLAIM;
    request->index = replica->raft.applied_index;
    wait_before(&router->fetching->for_memory, request);
    return true;
}

void async_read_poll_memory(struct router *router)
{
    struct memory_ledger *ledger = router->ctx->ledger;
    struct list *all = &router->fetching->for_memory;
    struct list due;
    list_init(&due);
    size_t vacancies = LEDGER_CLAIMS_MAX - ledger->claim_count;
    bool is_due = true;
    for (struct list *link = all->next; link != all;) {
        struct node_request *request = request_at(link);
        const ledger_claim_id claim = ledger_claim_of(CLAIM_READ, request->id);
        link = link->next;
        if (request->of_read.misses == MISSES_OF_CLAIM) {
            const bool is_granted = ledger_renew(ledger, claim);
            /* A read that found the ledger's queue full makes its claim again. */
            const bool asks_again =
                !is_granted && !ledger_is_waiting(ledger, claim) && vacancies > 0;
            vacancies -= asks_again;
            is_due = is_granted || asks_again;
        }
        if (is_due) {
            list_remove(&request->link);
            list_append(&due, &request->link);
        }
    }
    while (!list_is_empty(&due)) {
        resume_read(router, request_at(due.next));
    }
}

bool async_read_awaits_key(struct router *router, struct node_request *request)
{
    if (request->of_read.misses > 0 || request->state != REQUEST_SUBMITTED ||
        request_is_write(request) || !is_worth_warming(router) ||
        groups_leaderless(router->groups, request->group) == NULL) {
        return false;
    }
    struct job *job = warm_keys((struct warming){router, request->group, NULL}, &request->request);
    if (job == NULL) {
        return false;
    }
    request->of_read.misses++;
    wait_before(&job->reads, request);
    return true;
}

void async_read_warm_entries(struct router *router,
                             struct replica *replica,
                             raft_index first,
                             raft_index last)
{
    if (replica->machine.ownership.tables != NULL) {
        delete_prefetch_follow(replica);
    }
    for (raft_index i = first; i <= last && is_worth_warming(router); i++) {
        const struct raft_entry *entry = raft_log_at(&replica->raft.log, i);
        struct request write;
        if (entry->kind != RAFT_ENTRY_COMMAND ||
            request_decode(entry->payload, &write, router->ctx->args) != Q_OK) {
            continue;
        }
        (void)warm_keys((struct warming){router, replica->group, NULL}, &write);
    }
}

void router_fetched(struct router *router, struct fetch *fetch)
{
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    if (fetch->run != NULL) {
        bulk_scans_fetched(fetch);
        return;
    }
    struct job *job = (struct job *)(void *)fetch;
    while (!list_is_empty(&job->reads)) {
        struct node_request *request = LIST_ITEM(job->reads.next, struct node_request, link);
        if (fetch->has_failed) {
            request->of_read.misses = MISSES_MAX; /* Read directly, which reports any error. */
        }
        if (router->ctx->failure == Q_OK) {
            resume_read(router, request);
        } else {
            request_refuse(router, request, ERROR_CLUSTERDOWN, router->ctx->failure_text);
        }
    }
    free_job(router, job);
}

uint64_t node_fetches_total(const struct router *router)
{
    return router->fetching->fetches_total;
}
