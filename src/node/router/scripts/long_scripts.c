/* What all long scripts have in common: their sandbox, the texts that they need, and their share of
 * script-memory-max. A *direct* run is a script's first try, in the request path. */
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/key_stats/top_keys.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/long_script_private.h"
#include "node/router/scripts/running_scripts.h"

#define DIRECT_MS 100
/* All scripts but one hold at most 1/MEMORY_SHARE of the memory limit. */
#define MEMORY_SHARE 16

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
    router->long_scripts->last_name = name_of(request);
}

struct script_slice long_scripts_direct_slice(const struct router *router,
                                              const struct request *request,
                                              ledger_claim_id claim)
{
    const struct long_scripts *scripts = router->long_scripts;
    const bool is_known_long = scripts->last_name != 0 && list_is_empty(&router->long_runs->all) &&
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
    Q_MARK_IF(SCRIPT_SUSPENDED, !script->run.fiber.must_stop);
    script->wanted_memory = memory;
    if (script->evaluation.machine != NULL) {
        slice_restart(&script->evaluation.machine->slice);
    }
    return fiber_yield(&script->run.fiber);
}

/* Gives the script the full memory limit. Returns false if it has to wait for the memory ledger. */
static bool give_memory(struct long_script *script)
{
    struct router *router = script->run.router;
    struct node_context *ctx = router->ctx;
    if (script->wanted_memory > ledger_room(ctx->ledger, 0) &&
        !ledger_reserve(ctx->ledger, script->run.claim,
                        meter_held_claim(&ctx->shared.memory, script->wanted_memory), 0)) {
        return false;
    }
    script->wanted_memory = 0;
    script->slice.memory = large_memory(router, script->run.claim);
    router->long_scripts->large = script;
    return true;
}

bool long_script_may_continue(struct long_run *run)
{
    const struct long_script *script = long_script_of(run);
    const struct long_script *large = run->router->long_scripts->large;
    struct memory_ledger *ledger = run->router->ctx->ledger;
    if (script->wanted_memory == 0) {
        (void)ledger_renew(ledger, run->claim); /* It may have no claim. */
        return true;
    }
    return (large == NULL || large == script) && !ledger_is_waiting(ledger, run->claim);
}

bool long_script_begin_slice(struct long_run *run, uint64_t ms)
{
    struct long_script *script = long_script_of(run);
    if (script->wanted_memory > 0 && !run->fiber.must_stop && !give_memory(script)) {
        return false;
    }
    script->slice.until_ms = script->evaluation.usage.ms + ms;
    script->slice.until_steps = script->evaluation.usage.steps + steps_in(run->router, ms);
    /* The host points into the cluster map, which may have been replaced. */
    script->host = script_host_of(&script->context, &run->request);
    if (!run->fiber.is_under_way && run->has_script) {
        script->evaluation.sandbox = script_take_sandbox(run->router);
    }
    return true;
}

void long_script_end_evaluation(struct long_run *run)
{
    struct long_script *script = long_script_of(run);
    struct router *router = run->router;
    struct long_scripts *scripts = router->long_scripts;
    if (script->workspace == NULL) {
        ledger_release(router->ctx->ledger, run->claim);
    }
    if (!run->has_script) {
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
    struct script_context cache = {.router = script->run.router};
    if ((command->a & SCRIPT_BY_HASH) != 0 && !script_find_text(&script->context, &sha, &text) &&
        script_find_text(&cache, &sha, &text)) {
        buf_append(&script->texts, script_sha_bytes(&sha));
        buf_append_sized(&script->texts, text);
    }
    return true;
}

void long_script_init(struct long_script *script, keyspace_id keyspace)
{
    struct long_run *run = &script->run;
    struct router *router = run->router;
    long_run_decode(run);
    run->has_script = request_has_script(&run->request);
    script->context =
        (struct script_context){.router = router, .keyspace = keyspace, .texts = &script->texts};
    script->slice = (struct script_slice){.memory = small_memory(router),
                                          .extend = extend_slice,
                                          .context = script,
                                          .commands = &router->ctx->shared.first_slice};
    script->evaluation = (struct evaluation){.host = &script->host, .usage.slice = &script->slice};
    const size_t used = run->request.arg_count;
    (void)request_all_commands(&run->request, run->args + used, REQUEST_ARGS_MAX - used, copy_text,
                               script);
    if (run->has_script) {
        long_scripts_remember(router, &run->request);
    }
}

void long_script_deinit(struct long_script *script)
{
    long_script_settle_kills(script, KILL_IN_DOUBT);
    evaluation_deinit(&script->evaluation);
    buf_deinit(&script->texts);
}

void long_scripts_init(struct router *router)
{
    router->long_scripts = heap_alloc(sizeof *router->long_scripts);
    list_init(&router->long_scripts->kills);
}

void long_scripts_deinit(struct router *router)
{
    heap_free(router->long_scripts);
}

size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room)
{
    const struct list *all = &router->long_runs->all;
    size_t count = 0;
    for (struct list *link = all->next; link != all && count < room; link = link->next) {
        const struct long_script *script = long_script_at(link);
        if (script == NULL) {
            continue;
        }
        out[count++] = (struct running_script){.keyspace = script->context.keyspace,
                                               .is_function = script->kill_kinds == KILL_FUNCTIONS,
                                               .name = script->name,
                                               .key = request_first_key(&script->run.request),
                                               .ms = script->evaluation.usage.ms};
    }
    return count;
}
