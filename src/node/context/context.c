#include "node/context/context.h"

#include "base/os/heap.h"
#include "base/os/pages.h"
#include "db/machine/caches.h"

#include <stdarg.h>
#include <stdio.h>

struct node_context *node_context_new(const struct node_options *options, const struct env *env)
{
    struct node_context *ctx = heap_alloc(sizeof *ctx);
    ctx->options = *options;
    if (ctx->options.shard_count == 0) {
        ctx->options.shard_count = 1;
    }
    if (ctx->options.version_max == 0) {
        ctx->options.version_max = CLUSTER_VERSION_MAX;
    }
    ctx->env = env;
    ctx->files = env->files;
    ctx->engine = env->engine;
    ctx->ledger = env->ledger != NULL ? env->ledger : &ctx->no_ledger;
    ctx->now_ms = env->monotonic_ms(env->context);
    prng_init(&ctx->prng, options->seed);
    ctx->args = pages_new(REQUEST_ARGS_MAX * sizeof *ctx->args);
    ctx->shared.args = ctx->args;
    ctx->shared.memory = (struct command_memory){.limit = options->command_memory_max,
                                                 .ceiling = options->entry_memory_max,
                                                 .ledger = ctx->ledger};
    ctx->shared.caches = machine_caches_new(options->command_memory_max);
    ctx->shared.first_slice = (struct slice_plan){.clock_ms = env->monotonic_ms,
                                                  .clock_context = env->context,
                                                  .ms = FIRST_SLICE_MS,
                                                  .fixed_steps = options->command_slice_steps};
    ctx->shared.work_max = options->work_max;
    list_init(&ctx->shared.tables);
    ctx->started_at_ms = ctx->now_ms;
    view_init(&ctx->view);
    return ctx;
}

void node_context_free(struct node_context *ctx)
{
    wal_close(ctx->wal);
    view_deinit(&ctx->view);
    machine_scratch_deinit(&ctx->machine_scratch);
    machine_caches_free(ctx->shared.caches);
    buf_deinit(&ctx->scratch);
    pages_free(ctx->args, REQUEST_ARGS_MAX * sizeof *ctx->args);
    heap_free(ctx);
}

void node_fail(struct node_context *ctx, int err, const char *format, ...)
{
    if (ctx->failure != Q_OK) {
        return;
    }
    char text[960];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    ctx->failure = err;
    /* These two codes only tell the node's owner what to do. Their texts would name no cause. */
    const bool is_cause = err != Q_EAGAIN && err != Q_EGONE;
    (void)snprintf(ctx->failure_text, sizeof ctx->failure_text, "%s%s%s", text,
                   is_cause ? ": " : "", is_cause ? err_text(err) : "");
}

static void fail_engine(struct node_context *ctx,
                        const struct engine *engine,
                        int err,
                        const char *what)
{
    const char *text = engine->ops->error_text(engine);
    node_fail(ctx, err, "%s (%s)%s", what, text[0] != '\0' ? text : "no details available",
              err == Q_ECORRUPT ? "; leave this node stopped and let the others go on" : "");
}

void node_fail_storage(struct node_context *ctx, int err, const char *what)
{
    fail_engine(ctx, ctx->engine, err, what);
}

void node_check_read(struct node_context *ctx, int err)
{
    node_check_read_of(ctx, ctx->engine, err);
}

void node_check_read_of(struct node_context *ctx, const struct engine *reader, int err)
{
    if (err == Q_ECORRUPT) {
        fail_engine(ctx, reader, err, "reading db/ failed");
    }
}

void node_set_apply_timer(struct node_context *ctx, struct apply_timer timer)
{
    ctx->apply_timer = timer;
}

struct wal *node_wal(struct node_context *ctx)
{
    return ctx->wal;
}

uint64_t node_cluster_id(const struct node_context *ctx)
{
    return ctx->booted ? ctx->identity.cluster_id : 0;
}

uint32_t node_request_timeout_ms(const struct node_context *ctx)
{
    return ctx->options.request_timeout_ms;
}

uint64_t node_command_memory(const struct node_context *ctx)
{
    return ctx->options.command_memory_max;
}

node_id node_self(const struct node_context *ctx)
{
    return ctx->self;
}

const struct cluster_map *node_map(const struct node_context *ctx)
{
    return ctx->booted ? ctx->view.map : NULL;
}

int node_health(const struct node_context *ctx, const char **out_error)
{
    *out_error = ctx->failure_text;
    return ctx->failure;
}
