/* Schedules long scripts: gives them slices of time on fibers, and shares script-memory-max between
 * them. A *direct* run is a script's first try, in the request path. */
#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/fiber.h"
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/diagnosis.h"
#include "node/router/private.h"
#include "node/router/scripts/long_script_private.h"

#define DIRECT_MS 100
/* A slice is as long as the node's other work since the last one, within these bounds. */
#define SLICE_MS_MIN 2
#define SLICE_MS_MAX 20
/* At most FIBERS_MAX scripts run at once, and as many commands. All scripts but one hold at most
 * 1/MEMORY_SHARE of the memory limit. */
#define FIBERS_MAX   4
#define MEMORY_SHARE 16
/* After a command has run this long, the deadlines of waiting requests are extended. */
#define COMMAND_BUSY_MS 500
#define ARGS_SIZE       (REQUEST_ARGS_MAX * sizeof(struct bytes))

static uint64_t read_clock(const struct router *router)
{
    return router->ctx->env->monotonic_ms(router->ctx->env->context);
}

static uint64_t steps_in(const struct router *router, uint64_t ms)
{
    const uint32_t fixed = router->ctx->options.script_slice_steps;
    return fixed > 0 ? fixed : ms * SCRIPT_STEPS_PER_MS;
}

static size_t small_memory(const struct router *router)
{
    return min_u64(script_limits_of(router->ctx).memory / MEMORY_SHARE,
                   ledger_room(router->ctx->ledger, 0));
}

/* A script cannot free its memory to wait for more, so it claims the whole limit at once. */
static size_t large_memory(const struct router *router, ledger_claim_id claim)
{
    const struct node_context *ctx = router->ctx;
    const uint64_t granted = ledger_room(ctx->ledger, claim);
    return granted >= meter_whole_claim(&ctx->shared.memory) ? SIZE_MAX
                                                             : max_u64(granted, ctx->ledger->room);
}

/* ---- direct runs ---- */

static uint64_t name_of(const struct request *request)
{
    return request->op != OP_EXEC ? hash_bytes(request->args[SCRIPT_ARG_SHA]) : 0;
}

void long_scripts_remember(struct router *router, const struct request *request)
{
    router->long_scripts.last_name = name_of(request);
}

struct script_slice long_scripts_direct_slice(const struct router *router,
                                              const struct request *request,
                                              ledger_claim_id claim)
{
    const struct long_scripts *scripts = &router->long_scripts;
    const bool is_known_long = scripts->last_name != 0 && list_is_empty(&scripts->all) &&
                               scripts->last_name == name_of(request);
    return (struct script_slice){.until_ms = is_known_long ? 0 : DIRECT_MS,
                                 .until_steps = steps_in(router, DIRECT_MS),
                                 .memory = scripts->large != NULL ? small_memory(router)
                                                                  : large_memory(router, claim),
                                 .commands = &router->ctx->shared.first_slice};
}

/* ---- the fiber ---- */

static bool extend_slice(void *context, size_t memory)
{
    struct long_script *script = context;
    if (!script->must_stop) {
        Q_MARK(SCRIPT_SUSPENDED);
        script->wanted_memory = memory;
        if (script->evaluation.machine != NULL) {
            slice_restart(&script->evaluation.machine->slice);
        }
        fiber_yield(script->fiber);
    }
    return !script->must_stop;
}

static void run_fiber(void *context)
{
    struct long_script *script = context;
    script->kind->evaluate(script);
}

static void resume_script(struct long_script *script)
{
    struct router *router = script->router;
    struct long_scripts *scripts = &router->long_scripts;
    const bool has_sandbox = !script->is_command;
    if (script->fiber == NULL) {
        script->evaluation.sandbox = has_sandbox ? script_take_sandbox(router) : NULL;
        script->fiber = fiber_new(run_fiber, script);
    }
    script->has_returned = fiber_resume(script->fiber);
    if (!script->has_returned) {
        return;
    }
    if (script->workspace == NULL) {
        ledger_release(router->ctx->ledger, script->claim);
    }
    fiber_free(script->fiber);
    script->fiber = NULL;
    if (!has_sandbox) {
        return;
    }
    script_return_sandbox(router, script->evaluation.sandbox);
    script->evaluation.sandbox = NULL;
    scripts->large = scripts->large != script ? scripts->large : NULL;
    const struct script_usage *usage = &script->evaluation.usage;
    if (usage->ms < SCRIPT_FIRST_SLICE_MS && usage->steps < steps_in(router, DIRECT_MS)) {
        scripts->last_name = 0;
    }
}

/* Gives the script the full memory limit. Returns false if it has to wait for the memory ledger. */
static bool give_memory(struct long_script *script)
{
    struct router *router = script->router;
    struct node_context *ctx = router->ctx;
    if (script->wanted_memory > ledger_room(ctx->ledger, 0) &&
        !ledger_reserve(ctx->ledger, script->claim,
                        meter_held_claim(&ctx->shared.memory, script->wanted_memory), 0)) {
        return false;
    }
    script->wanted_memory = 0;
    script->slice.memory = large_memory(router, script->claim);
    router->long_scripts.large = script;
    return true;
}

static void run_slice(struct long_script *script, uint64_t ms)
{
    struct long_scripts *scripts = &script->router->long_scripts;
    if (script->wanted_memory > 0 && !script->must_stop && !give_memory(script)) {
        return;
    }
    script->slice.until_ms = script->evaluation.usage.ms + ms;
    script->slice.until_steps = script->evaluation.usage.steps + steps_in(script->router, ms);
    script->slice_number = ++scripts->slice_count;
    /* The host points into the cluster map, which may have been replaced. */
    script->host = script_host_of(&script->context, &script->request);
    script->plan.ms = (uint32_t)ms;
    const uint64_t began_ms = read_clock(script->router);
    resume_script(script);
    if (!list_is_empty(&script->waiter)) {
        request_at(script->waiter.next)->times.ms[TIME_EXECUTION] +=
            (uint32_t)(read_clock(script->router) - began_ms);
    }
}

/* ---- life cycle ---- */

static bool copy_text(void *context, const struct request *command)
{
    struct long_script *script = context;
    struct script_sha sha;
    struct bytes function;
    struct bytes text;
    if (!op_has(command->op, COMMAND_MAY_HAVE_SCRIPT) ||
        !request_script_name(command, &sha, &function)) {
        return true;
    }
    if (script->kill_kinds == 0) {
        script->name = function.size > 0 ? function : command->args[SCRIPT_ARG_SHA];
    }
    script->kill_kinds |= function.size > 0 ? KILL_FUNCTIONS : KILL_SCRIPTS;
    struct script_context cache = {.router = script->router};
    if ((command->a & SCRIPT_BY_HASH) != 0 && !script_find_text(&script->context, &sha, &text) &&
        script_find_text(&cache, &sha, &text)) {
        buf_append(&script->texts, script_sha_bytes(&sha));
        buf_append_sized(&script->texts, text);
    }
    return true;
}

struct long_script *long_script_new(struct router *router,
                                    const struct long_script_kind *kind,
                                    struct payload *payload,
                                    keyspace_id keyspace)
{
    struct long_script *script = heap_alloc(sizeof *script);
    script->router = router;
    script->kind = kind;
    script->group = GROUP_SEVERAL;
    script->payload = payload;
    script->args = pages_new(ARGS_SIZE);
    const int err = request_decode(payload_bytes(payload), &script->request, script->args);
    Q_CHECK(err == Q_OK);
    script->is_command = !request_has_script(&script->request);
    script->context =
        (struct script_context){.router = router, .keyspace = keyspace, .texts = &script->texts};
    script->slice = (struct script_slice){.memory = small_memory(router),
                                          .extend = extend_slice,
                                          .context = script,
                                          .commands = &router->ctx->shared.first_slice};
    script->plan = router->ctx->shared.first_slice;
    script->began_ms = router->ctx->now_ms;
    script->evaluation = (struct evaluation){.host = &script->host, .usage.slice = &script->slice};
    const size_t used = script->request.arg_count;
    (void)request_all_commands(&script->request, script->args + used, REQUEST_ARGS_MAX - used,
                               copy_text, script);
    list_init(&script->waiter);
    list_append(&router->long_scripts.all, &script->link);
    if (!script->is_command) {
        long_scripts_remember(router, &script->request);
    }
    return script;
}

void long_script_free(struct long_script *script)
{
    script->must_stop = true;
    if (script->fiber != NULL) {
        Q_MARK_IF(SCRIPT_DISCARDED, !script->is_command);
        resume_script(script);
        Q_CHECK(script->has_returned);
    }
    list_remove(&script->link);
    script->kind->release(script);
    long_script_settle_kills(script, KILL_IN_DOUBT);
    if (!list_is_empty(&script->waiter)) {
        request_retry(script->router, request_at(script->waiter.next));
    }
    evaluation_deinit(&script->evaluation);
    buf_deinit(&script->texts);
    pages_free(script->args, ARGS_SIZE);
    payload_unref(script->payload);
    heap_free(script);
}

void long_scripts_init(struct router *router)
{
    list_init(&router->long_scripts.all);
    list_init(&router->long_scripts.kills);
}

void long_scripts_deinit(struct router *router)
{
    while (!list_is_empty(&router->long_scripts.all)) {
        long_script_free(long_script_at(router->long_scripts.all.next));
    }
}

/* ---- turns ---- */

/* Scripts of one kind on the same data run one after the other, so that they leave fibers for other
 * shards. */
static bool may_start(const struct long_script *script,
                      struct long_script *const *active,
                      size_t count)
{
    size_t alike = 0;
    for (size_t i = 0; i < count; i++) {
        if (active[i]->is_command != script->is_command) {
            continue;
        }
        alike++;
        if (active[i]->kind == script->kind && active[i]->group == script->group &&
            (script->group != GROUP_SEVERAL ||
             active[i]->context.keyspace == script->context.keyspace)) {
            return false;
        }
    }
    return alike < FIBERS_MAX;
}

/* Whether the script can take a slice. Also renews the memory claim of a script that runs, or that
 * waits for nothing else. */
static bool may_continue(const struct long_scripts *scripts, const struct long_script *script)
{
    struct memory_ledger *ledger = script->router->ctx->ledger;
    if (script->wanted_memory == 0) {
        (void)ledger_renew(ledger, script->claim); /* It may have no claim. */
        return true;
    }
    return (scripts->large == NULL || scripts->large == script) &&
           !ledger_is_waiting(ledger, script->claim);
}

/* The oldest script that may start, or else the one that has waited longest for a slice. */
static struct long_script *choose_script(const struct long_scripts *scripts)
{
    struct long_script *active[2 * FIBERS_MAX];
    struct long_script *chosen = NULL;
    size_t count = 0;
    for (struct list *link = scripts->all.next; link != &scripts->all; link = link->next) {
        struct long_script *script = long_script_at(link);
        if (script->fiber == NULL) {
            continue;
        }
        Q_CHECK(count < (size_t)2 * FIBERS_MAX);
        active[count++] = script;
        if (may_continue(scripts, script) &&
            (chosen == NULL || script->slice_number < chosen->slice_number)) {
            chosen = script;
        }
    }
    for (struct list *link = scripts->all.next; link != &scripts->all; link = link->next) {
        struct long_script *script = long_script_at(link);
        if (script->fiber == NULL && !script->has_returned && may_start(script, active, count)) {
            return script;
        }
    }
    return chosen;
}

/* Gives the script a slice unless `ms` is 0, and frees it if it is over. */
static void advance_script(struct long_script *script, uint64_t ms)
{
    const bool is_valid = script->kind->is_valid(script);
    if (is_valid && !script->has_returned && (ms > 0 || script->must_stop)) {
        run_slice(script, script->must_stop ? 0 : ms);
    }
    if (!is_valid || (script->has_returned && script->kind->finish(script))) {
        long_script_free(script);
    }
}

static uint64_t slice_ms(const struct long_scripts *scripts, uint64_t now_ms)
{
    const uint64_t other_ms = now_ms - scripts->slice_ended_ms;
    if (other_ms < SLICE_MS_MIN) {
        return SLICE_MS_MIN;
    }
    return other_ms < SLICE_MS_MAX ? other_ms : SLICE_MS_MAX;
}

static void announce_if_busy(struct router *router)
{
    const struct list *all = &router->long_scripts.all;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct long_script *script = long_script_at(link);
        if (!script->is_command || router->ctx->now_ms >= script->began_ms + COMMAND_BUSY_MS) {
            stall_announce(router->groups);
            return;
        }
    }
}

void long_scripts_turn(struct router *router)
{
    struct long_scripts *scripts = &router->long_scripts;
    if (router->ctx->now_ms < long_scripts_deadline(router) || router->ctx->failure != Q_OK) {
        return;
    }
    const uint64_t now_ms = read_clock(router);
    announce_if_busy(router);
    const struct long_script *chosen = choose_script(scripts);
    /* Answering a request may append scripts, but removes none. */
    for (struct list *link = scripts->all.next; link != &scripts->all;) {
        struct long_script *script = long_script_at(link);
        const bool is_chosen = chosen != NULL && script == chosen;
        chosen = is_chosen ? NULL : chosen;
        link = link->next;
        advance_script(script, is_chosen ? slice_ms(scripts, now_ms) : 0);
    }
    scripts->slice_at_ms = now_ms + 1;
    scripts->slice_ended_ms = read_clock(router);
}

uint64_t long_scripts_deadline(const struct router *router)
{
    const struct long_scripts *scripts = &router->long_scripts;
    return list_is_empty(&scripts->all) ? UINT64_MAX : scripts->slice_at_ms;
}

size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room)
{
    const struct list *all = &router->long_scripts.all;
    size_t count = 0;
    for (struct list *link = all->next; link != all && count < room; link = link->next) {
        const struct long_script *script = long_script_at(link);
        if (script->is_command) {
            continue;
        }
        out[count++] = (struct running_script){.keyspace = script->context.keyspace,
                                               .is_function = script->kill_kinds == KILL_FUNCTIONS,
                                               .name = script->name,
                                               .key = request_first_key(&script->request),
                                               .ms = script->evaluation.usage.ms};
    }
    return count;
}
