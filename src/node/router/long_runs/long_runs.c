#include "node/router/long_runs/long_runs.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "db/script/evaluate.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/read_order.h"
#include "node/router/request/request_body.h"
#include "node/router/request/router_state.h"

/* A slice is as long as the node's other work since the last one, within these bounds. */
#define SLICE_MS_MIN 2
#define SLICE_MS_MAX 20
/* At most this many runs with a script have a fiber at once, and as many without one. */
#define FIBERS_MAX 4
/* After a command has run this long, the deadlines of waiting requests are extended. */
#define COMMAND_BUSY_MS 500
#define ARGS_SIZE       (REQUEST_ARGS_MAX * sizeof(struct bytes))

static uint64_t read_clock(const struct router *router)
{
    return router->ctx->env->monotonic_ms(router->ctx->env->context);
}

static void run_fiber(void *context)
{
    struct long_run *run = context;
    run->kind->evaluate(run);
}

static void end_evaluation(struct long_run *run)
{
    run->has_returned = true;
    fiber_deinit(&run->fiber);
    run->kind->end_evaluation(run);
}

static void run_slice(struct long_run *run, uint64_t ms)
{
    if (!run->kind->begin_slice(run, ms)) {
        return;
    }
    run->slice_number = ++run->router->long_runs->slice_count;
    const uint64_t began_ms = read_clock(run->router);
    if (fiber_resume(&run->fiber, run_fiber, run)) {
        end_evaluation(run);
    }
    struct node_request *request = long_run_waiter(run);
    if (request != NULL) {
        request->times.ms[TIME_EXECUTION] += (uint32_t)(read_clock(run->router) - began_ms);
    }
}

/* ---- life cycle ---- */

void long_run_add(struct router *router,
                  struct long_run *run,
                  const struct long_run_kind *kind,
                  struct payload *payload)
{
    run->router = router;
    run->kind = kind;
    run->group = GROUP_SEVERAL;
    run->payload = payload;
    run->began_ms = router->ctx->now_ms;
    list_init(&run->waiter);
    list_append(&router->long_runs->all, &run->link);
    router->long_run_count++;
}

void long_run_add_request(struct router *router,
                          struct long_run *run,
                          const struct long_run_kind *kind,
                          const struct replica *replica,
                          struct node_request *request)
{
    long_run_add(router, run, kind, payload_ref(request_body_payload(request)));
    run->group = replica->group;
    run->claim = ledger_claim_of(CLAIM_SCRIPT, request->id);
    request_wait(request, REQUEST_RUNNING, &run->waiter);
}

void long_run_decode(struct long_run *run)
{
    run->args = pages_new(ARGS_SIZE);
    const int err = request_decode(payload_bytes(run->payload), &run->request, run->args);
    Q_CHECK(err == Q_OK);
}

void long_run_charge(const struct long_run *run, size_t size)
{
    struct node_request *request = long_run_waiter(run);
    run->router->request_bytes -= request->body_size;
    request->body_size = request_body_size(request) + size;
    run->router->request_bytes += request->body_size;
}

void long_run_free(struct long_run *run)
{
    if (run->fiber.is_under_way) {
        Q_MARK_IF(SCRIPT_DISCARDED, run->has_script);
        fiber_cancel(&run->fiber);
        end_evaluation(run);
    }
    list_remove(&run->link);
    run->router->long_run_count--;
    run->kind->release(run);
    struct node_request *request = long_run_waiter(run);
    if (request != NULL) {
        request_retry(run->router, request);
    }
    pages_free(run->args, ARGS_SIZE);
    payload_unref(run->payload);
    heap_free(run);
}

struct node_request *long_run_waiter(const struct long_run *run)
{
    return list_is_empty(&run->waiter) ? NULL : request_at(run->waiter.next);
}

struct replica *long_run_replica(const struct long_run *run)
{
    return groups_replica(run->router->groups, run->group);
}

bool long_run_has_sound_replica(const struct long_run *run)
{
    const struct replica *replica = long_run_replica(run);
    return replica != NULL && replica_is_usable(replica);
}

void long_runs_init(struct router *router)
{
    router->long_runs = heap_alloc(sizeof *router->long_runs);
    list_init(&router->long_runs->all);
}

void long_runs_deinit(struct router *router)
{
    heap_free(router->long_runs);
}

void long_runs_stop(struct router *router)
{
    while (!list_is_empty(&router->long_runs->all)) {
        long_run_free(long_run_at(router->long_runs->all.next));
    }
}

/* ---- turns ---- */

/* While snapshots fill the memory, the reads that can wait run one at a time. */
static bool may_take_snapshot(const struct long_run *run,
                              struct long_run *const *active,
                              size_t count)
{
    bool has_other = false;
    for (size_t i = 0; i < count; i++) {
        has_other |= active[i]->can_wait;
    }
    const struct node_request *read = long_run_waiter(run);
    return read != NULL && !read_order_follows_read(run->router, read) &&
           !(has_other && engine_is_full_of_snapshots(run->router->ctx->engine));
}

/* Runs of one kind on the same data run one after the other, so that they leave fibers for other
 * shards. */
static bool may_start(const struct long_run *run, struct long_run *const *active, size_t count)
{
    size_t alike = 0;
    for (size_t i = 0; i < count; i++) {
        if (active[i]->has_script != run->has_script) {
            continue;
        }
        alike++;
        if (active[i]->kind == run->kind && active[i]->group == run->group &&
            (run->group != GROUP_SEVERAL || active[i]->keyspace == run->keyspace)) {
            return false;
        }
    }
    return alike < FIBERS_MAX && (!run->can_wait || may_take_snapshot(run, active, count));
}

/* The oldest run that may start, or else the one that has waited longest for a slice. */
static struct long_run *choose_run(const struct long_runs *runs)
{
    struct long_run *active[2 * FIBERS_MAX];
    struct long_run *chosen = NULL;
    size_t count = 0;
    for (struct list *link = runs->all.next; link != &runs->all; link = link->next) {
        struct long_run *run = long_run_at(link);
        if (!run->fiber.is_under_way) {
            continue;
        }
        Q_CHECK(count < (size_t)2 * FIBERS_MAX);
        active[count++] = run;
        if (run->kind->may_continue(run) &&
            (chosen == NULL || run->slice_number < chosen->slice_number)) {
            chosen = run;
        }
    }
    for (struct list *link = runs->all.next; link != &runs->all; link = link->next) {
        struct long_run *run = long_run_at(link);
        if (!run->fiber.is_under_way && !run->has_returned && may_start(run, active, count)) {
            return run;
        }
    }
    return chosen;
}

/* Gives the run a slice unless `ms` is 0, and frees it if it is over. */
static void advance_run(struct long_run *run, uint64_t ms)
{
    const bool is_valid = run->kind->is_valid(run);
    if (is_valid && !run->has_returned && (ms > 0 || run->fiber.must_stop)) {
        run_slice(run, run->fiber.must_stop ? 0 : ms);
    }
    if (!is_valid || (run->has_returned && run->kind->finish(run))) {
        long_run_free(run);
    }
}

static uint64_t slice_ms(const struct long_runs *runs, uint64_t now_ms)
{
    const uint64_t other_ms = now_ms - runs->slice_ended_ms;
    if (other_ms < SLICE_MS_MIN) {
        return SLICE_MS_MIN;
    }
    return other_ms < SLICE_MS_MAX ? other_ms : SLICE_MS_MAX;
}

static void announce_if_busy(struct router *router)
{
    const struct list *all = &router->long_runs->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct long_run *run = long_run_at(link);
        if (run->has_script || router->ctx->now_ms >= run->began_ms + COMMAND_BUSY_MS) {
            stall_announce(router->groups);
            return;
        }
    }
}

void long_runs_turn(struct router *router)
{
    struct long_runs *runs = router->long_runs;
    if (router->ctx->now_ms < long_runs_deadline(router) || router->ctx->failure != Q_OK) {
        return;
    }
    const uint64_t now_ms = read_clock(router);
    announce_if_busy(router);
    const struct long_run *chosen = choose_run(runs);
    /* Answering a request may append runs, but removes none. */
    for (struct list *link = runs->all.next; link != &runs->all;) {
        struct long_run *run = long_run_at(link);
        const bool is_chosen = chosen != NULL && run == chosen;
        chosen = is_chosen ? NULL : chosen;
        link = link->next;
        advance_run(run, is_chosen ? slice_ms(runs, now_ms) : 0);
    }
    runs->slice_at_ms = now_ms + 1;
    runs->slice_ended_ms = read_clock(router);
}

uint64_t long_runs_deadline(const struct router *router)
{
    const struct long_runs *runs = router->long_runs;
    return list_is_empty(&runs->all) ? UINT64_MAX : runs->slice_at_ms;
}
