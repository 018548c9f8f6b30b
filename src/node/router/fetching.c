#include "node/router/fetching.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/groups.h"
#include "node/raft/replica.h"
#include "node/router/private.h"

/* Bytes of all fetches under way. Beyond it reads wait in the loop, which holds clients back. */
#define JOBS_SIZE_MAX ((size_t)1024 * 1024)
/* A read that has missed so often waits in the loop: it may need more than the cache holds. */
#define MISSES_MAX 32
/* One that has missed more rows than a search in a collection reads is taken to walk through it. */
#define SEARCH_MISSES 8
/* A walk fetches ahead, twice as far each time. */
#define AHEAD_MIN       ((size_t)8 * 1024)
#define AHEAD_DOUBLINGS 9

struct job {
    struct fetch fetch; /* First, so that a struct fetch is a struct job. */
    struct list link;   /* In `jobs`. */
    struct list reads;  /* That wait for it. One that ends meanwhile just leaves. */
    size_t size;
    uint8_t keys[];
};

/* ---- fetches ---- */

static bool has_room(const struct node *node)
{
    return node->env->fetcher != NULL && node->requests->fetching.size < JOBS_SIZE_MAX;
}

static bool is_worth_warming(const struct node *node)
{
    return has_room(node) && node->env->fetcher->is_slow(node->env->fetcher->context);
}

static struct bytes copy_key(uint8_t *to, struct bytes key)
{
    return bytes_of(key.size > 0 ? memcpy(to, key.data, key.size) : to, key.size);
}

static struct job *start_job(struct node *node, const struct engine_miss *miss, size_t ahead)
{
    struct fetching *fetching = &node->requests->fetching;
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
    node->env->fetcher->start(node->env->fetcher->context, &job->fetch);
    return job;
}

static void free_job(struct node *node, struct job *job)
{
    Q_CHECK(list_is_empty(&job->reads));
    node->requests->fetching.size -= job->size;
    list_remove(&job->link);
    heap_free(job);
}

/* ---- the keys that a request names ---- */

struct warming {
    struct node *node;
    group_id group;
    struct job *last; /* Started; NULL = none. */
};

static bool warm_key(void *context, struct bytes key)
{
    struct warming *warming = context;
    struct node *node = warming->node;
    const struct fetcher *fetcher = node->env->fetcher;
    if (key.size > KEY_SIZE_MAX || !has_room(node)) {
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
    if (engine_get(node->engine, storage_key_bytes(&row), &value) == Q_OK) {
        engine_value_release(node->engine, &value); /* An error is for the real read to report. */
    }
    struct engine_miss miss;
    if (fetcher->end_try(fetcher->context, &miss)) {
        warming->last = start_job(node, &miss, 0);
    }
    return true;
}

/* Starts fetching those that are not in memory. Returns the fetch that was started last. */
static struct job *warm_keys(struct warming warming, const struct request *request)
{
    (void)request_all_keys(request, warming.node->args + request->arg_count,
                           REQUEST_ARGS_MAX - request->arg_count, warm_key, &warming);
    return warming.last;
}

/* ---- waiting ---- */

static size_t ahead_of(const struct node_request *request, const struct engine_miss *miss)
{
    const unsigned search = miss->is_scan ? 0 : SEARCH_MISSES;
    if (request->attempt.misses < search) {
        return 0;
    }
    const unsigned doublings = request->attempt.misses - search;
    return AHEAD_MIN << (doublings < AHEAD_DOUBLINGS ? doublings : AHEAD_DOUBLINGS);
}

static void wait_before(struct list *place, struct node_request *request)
{
    request->attempt.was_confirmed = request->state != REQUEST_SUBMITTED;
    request_wait(request, REQUEST_FETCHING, place);
}

/* A confirmed read stays confirmed: any later state of a replica is as good for it. The others are
 * judged again, by their level. */
static void resume(struct node *node, struct node_request *request)
{
    struct replica *replica = node_replica(node, request->group);
    request_unlink_state(node, request);
    if (!request->attempt.was_confirmed) {
        request->index = 0;
        request_first_try(node, request);
    } else if (replica == NULL || replica->raft.applied_index < request->index) {
        request_route(node, request);
    } else {
        request->read_now_ms = 0; /* The shard's clock may have been rewound. */
        request_make_ready(replica, request, request->index);
        replica_touch(replica);
    }
}

/* ---- what others call ---- */

void fetching_init(struct node *node)
{
    list_init(&node->requests->fetching.jobs);
}

void fetching_deinit(struct node *node)
{
    struct list *jobs = &node->requests->fetching.jobs;
    while (!list_is_empty(jobs)) {
        free_job(node, LIST_ITEM(jobs->next, struct job, link));
    }
}

bool fetching_follows(struct replica *replica, struct node_request *request)
{
    struct node *node = replica->node;
    struct node_request *previous = request->order.previous;
    if (previous == NULL || previous->state != REQUEST_FETCHING ||
        request->state != REQUEST_READY) {
        return false;
    }
    Q_MARK(FETCH_FOLLOWED);
    if (request->attempt.misses == 0 && is_worth_warming(node)) {
        request->attempt.misses++;
        (void)warm_keys((struct warming){node, request->group, NULL}, &request->request);
    }
    request->index = replica->raft.applied_index;
    wait_before(previous->link.next, request);
    return true;
}

void fetching_begin_read(struct node *node, const struct node_request *request)
{
    struct fetching *fetching = &node->requests->fetching;
    fetching->is_trying = has_room(node) && request->attempt.misses < MISSES_MAX;
    if (fetching->is_trying) {
        node->env->fetcher->begin_try(node->env->fetcher->context);
    }
}

bool fetching_end_read(struct replica *replica, struct node_request *request)
{
    struct node *node = replica->node;
    const bool has_tried = node->requests->fetching.is_trying;
    node->requests->fetching.is_trying = false;
    struct engine_miss miss;
    if (!has_tried || !node->env->fetcher->end_try(node->env->fetcher->context, &miss)) {
        return false;
    }
    Q_MARK_IF(FETCH_FOR_SCAN, miss.is_scan);
    struct job *job = start_job(node, &miss, ahead_of(request, &miss));
    if (request->attempt.misses++ == 0) {
        job = warm_keys((struct warming){node, request->group, job}, &request->request);
    }
    request->index = replica->raft.applied_index;
    wait_before(&job->reads, request);
    return true;
}

bool fetching_awaits_key(struct node *node, struct node_request *request)
{
    if (request->attempt.misses > 0 || request->state != REQUEST_SUBMITTED ||
        request_is_write(request) || !is_worth_warming(node) ||
        node_copy(node, request->group) == NULL) {
        return false;
    }
    struct job *job = warm_keys((struct warming){node, request->group, NULL}, &request->request);
    if (job == NULL) {
        return false;
    }
    request->attempt.misses++;
    wait_before(&job->reads, request);
    return true;
}

void fetching_warm_entries(struct replica *replica, raft_index first, raft_index last)
{
    struct node *node = replica->node;
    for (raft_index i = first; i <= last && is_worth_warming(node); i++) {
        const struct raft_entry *entry = raft_log_at(&replica->raft.log, i);
        struct request write;
        if (entry->kind == RAFT_ENTRY_COMMAND &&
            request_decode(entry->payload, &write, node->args) == Q_OK) {
            (void)warm_keys((struct warming){node, replica->group, NULL}, &write);
        }
    }
}

void node_fetched(struct node *node, struct fetch *fetch)
{
    struct job *job = (struct job *)(void *)fetch;
    node->now_ms = node->env->monotonic_ms(node->env->context);
    while (!list_is_empty(&job->reads)) {
        struct node_request *request = LIST_ITEM(job->reads.next, struct node_request, link);
        if (fetch->has_failed) {
            request->attempt.misses = MISSES_MAX; /* It meets the error itself, and reports it. */
        }
        if (node->failure == Q_OK) {
            resume(node, request);
        } else {
            request_refuse(node, request, "CLUSTERDOWN", node->failure_text);
        }
    }
    free_job(node, job);
}

uint64_t node_fetches_total(const struct node *node)
{
    return node->requests->fetching.fetches_total;
}
