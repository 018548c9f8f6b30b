#include "node/background/preload.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"

/* Between runs, the job looks at the cache at most this often. It wakes an idle node only if it has
 * work. */
#define CHECK_EVERY_MS 250
/* While rows are missing, the data files are measured this often. */
#define MEASURE_EVERY_MS 30000
/* A cache that evicts has no memory to spare, even if a flush has just freed some. */
#define CALM_MS 1000
/* Replacing evicted rows may take a pass over all data. So the job first rests for this multiple of
 * its last run, which bounds its cost under recurring memory pressure. */
#define REST_FACTOR 4
#define REST_MS_MAX 30000
/* Keys that could not be read are tried again after a pause, which doubles up to the maximum. */
#define RETRY_MS     60000
#define RETRY_MS_MAX (UINT64_C(64) * RETRY_MS)
/* The event loop inserts such a slice in about a millisecond. */
#define SLICE_SIZE  ((size_t)512 * 1024)
#define SLICE_COUNT 2048
/* A turn of the loop takes one slice, so long turns would slow loading down. The next slice is one
 * step larger for each such time that the last one took. */
#define SLICE_STEP_MS   8
#define SLICE_STEPS_MAX 4
/* Shorter runs are not logged. */
#define LOGGED_COUNT_MIN 10000

struct preload {
    struct node_context *ctx;
    struct cache_loader *loader; /* Borrowed; NULL = the engine has no cache. */
    struct bulk_scan *scan;      /* Owned. */
    uint64_t check_at_ms;
    uint64_t wake_at_ms; /* When a check is known to find work; UINT64_MAX = not known. */
    uint64_t measure_at_ms;
    uint64_t evicted_count; /* At the last check. */
    uint64_t calm_at_ms;    /* No run begins earlier. */
    uint64_t rested_at_ms;  /* No run begins earlier after an eviction. */
    uint64_t retry_at_ms;   /* 0 = no keys wait for a retry. */
    uint64_t retry_ms;      /* The last such pause; 0 = no read has failed since a complete pass. */
    /* Of the present run. */
    bool is_running;
    uint64_t began_ms;
    uint64_t loaded_before;
    uint64_t slice_began_ms;
};

static bool is_measurement_due(const struct preload *preload, const struct residency *residency)
{
    return !residency->is_known ||
           (residency->missing.size > 0 && preload->ctx->now_ms >= preload->measure_at_ms);
}

static bool can_load(const struct preload *preload, const struct residency *residency)
{
    return preload->ctx->options.preloads && residency->wants_pass && residency->has_room;
}

static void end_run(struct preload *preload, const struct residency *residency)
{
    const uint64_t now_ms = preload->ctx->now_ms;
    const uint64_t took_ms = now_ms - preload->began_ms;
    const uint64_t count = residency->loaded_count - preload->loaded_before;
    preload->is_running = false;
    preload->rested_at_ms = now_ms + min_u64(REST_FACTOR * took_ms, REST_MS_MAX);
    if (count >= LOGGED_COUNT_MIN) {
        log_event(LOG_INFO, "preloaded", "rows=%llu ms=%llu in_memory_percent=%u",
                  (unsigned long long)count, (unsigned long long)took_ms,
                  residency_percent(residency));
    }
}

static bool begin_slice(void *owner)
{
    struct preload *preload = owner;
    const uint64_t now_ms = preload->ctx->now_ms;
    const struct residency residency = cache_loader_residency(preload->loader);
    struct load_order order = {.measures = is_measurement_due(preload, &residency)};
    if (order.measures) {
        preload->measure_at_ms = now_ms + MEASURE_EVERY_MS;
    }
    /* A measurement has a slice to itself, so that damaged rows do not keep it from counting. */
    if (preload->is_running && !order.measures && residency.wants_pass) {
        const size_t steps =
            min_u64(1 + (now_ms - preload->slice_began_ms) / SLICE_STEP_MS, SLICE_STEPS_MAX);
        order.size_max = steps * SLICE_SIZE;
        order.count_max = steps * SLICE_COUNT;
    }
    preload->slice_began_ms = now_ms;
    bulk_scan_reserve(preload->scan, order.size_max);
    cache_loader_begin(preload->loader, order);
    return true;
}

static int read_slice(void *owner, struct engine *view)
{
    const struct preload *preload = owner;
    return cache_loader_read(preload->loader, view);
}

/* Logs only the first of a series of failures. */
static void note_failure(struct preload *preload)
{
    if (preload->retry_ms == 0) {
        log_event(LOG_WARN, "preload_failed", "reason=\"%s\"", bulk_scan_error_text(preload->scan));
    }
    if (preload->retry_at_ms == 0) {
        preload->retry_ms = min_u64(max_u64(2 * preload->retry_ms, RETRY_MS), RETRY_MS_MAX);
        preload->retry_at_ms = preload->ctx->now_ms + preload->retry_ms;
    }
}

static void end_slice(void *owner, int err)
{
    struct preload *preload = owner;
    const bool had_room = cache_loader_end(preload->loader, true);
    bulk_scan_reserve(preload->scan, 0);
    if (!preload->is_running) {
        return;
    }
    if (err != Q_OK) {
        note_failure(preload);
    }
    const struct residency residency = cache_loader_residency(preload->loader);
    if (!residency.wants_pass && !cache_loader_has_skipped(preload->loader)) {
        preload->retry_at_ms = 0;
        preload->retry_ms = 0;
    }
    if (had_room && residency.wants_pass && residency.evicted_count == preload->evicted_count) {
        bulk_scan_request(preload->scan, BULK_SCAN_PATIENT);
    } else {
        end_run(preload, &residency);
    }
}

struct preload *preload_new(struct node_context *ctx)
{
    static const struct bulk_scan_ops ops = {begin_slice, read_slice, end_slice};
    struct preload *preload = heap_alloc(sizeof *preload);
    preload->ctx = ctx;
    preload->loader = ctx->env->cache_loader;
    if (preload->loader == NULL) {
        preload->check_at_ms = UINT64_MAX;
    } else {
        preload->scan = bulk_scan_new(ctx, JOB_PRELOAD, &ops, preload);
    }
    return preload;
}

void preload_free(struct preload *preload)
{
    const bool has_slice = preload->scan != NULL && bulk_scan_is_running(preload->scan);
    bulk_scan_free(preload->scan);
    if (has_slice) {
        (void)cache_loader_end(preload->loader, false);
    }
    heap_free(preload);
}

void preload_turn(struct node_context *ctx)
{
    struct preload *preload = ctx->preload;
    if (ctx->now_ms < preload->check_at_ms || !bulk_scan_is_idle(preload->scan)) {
        return;
    }
    preload->check_at_ms = ctx->now_ms + CHECK_EVERY_MS;
    if (preload->retry_at_ms != 0 && ctx->now_ms >= preload->retry_at_ms) {
        preload->retry_at_ms = 0;
        cache_loader_retry(preload->loader);
    }
    const struct residency residency = cache_loader_residency(preload->loader);
    if (residency.evicted_count != preload->evicted_count) {
        preload->evicted_count = residency.evicted_count;
        preload->calm_at_ms =
            max_u64(preload->calm_at_ms, max_u64(ctx->now_ms + CALM_MS, preload->rested_at_ms));
    }
    if (ctx->now_ms >= preload->calm_at_ms && can_load(preload, &residency)) {
        preload->is_running = true;
        preload->began_ms = ctx->now_ms;
        preload->slice_began_ms = ctx->now_ms;
        preload->loaded_before = residency.loaded_count;
    }
    if (preload->is_running || is_measurement_due(preload, &residency)) {
        bulk_scan_request(preload->scan, BULK_SCAN_PATIENT);
    }
    if (can_load(preload, &residency) || !residency.is_known) {
        preload->wake_at_ms = max_u64(preload->check_at_ms, preload->calm_at_ms);
    } else {
        preload->wake_at_ms = preload->retry_at_ms != 0
                                  ? max_u64(preload->check_at_ms, preload->retry_at_ms)
                                  : UINT64_MAX;
    }
}

uint64_t preload_deadline(const struct node_context *ctx)
{
    const struct preload *preload = ctx->preload;
    const bool is_waiting = preload->loader != NULL && bulk_scan_is_idle(preload->scan);
    return is_waiting ? preload->wake_at_ms : UINT64_MAX;
}

struct preload_status preload_status(const struct node_context *ctx)
{
    const struct preload *preload = ctx->preload;
    if (preload->loader == NULL) {
        return (struct preload_status){.residency.is_known = true};
    }
    const struct residency residency = cache_loader_residency(preload->loader);
    return (struct preload_status){residency, preload->is_running || can_load(preload, &residency)};
}
