#include "server/memory/row_limit.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "node/context/log_memory.h"
#include "server/memory/allocator.h"
#include "server/memory/out_of_memory.h"
#include "server/memory/pressure.h"
#include "server/server_private.h"

#include <inttypes.h>

#define SAMPLE_EVERY_MS 100
#define STEP_EVERY_MS   2
/* A large cache shrinks by SHRINK_PER_MS bytes in a millisecond, and by at most STEP_SIZE_MAX in
 * one step. */
#define SHRINK_PER_MS ((uint64_t)512 * 1024)
#define STEP_SIZE_MAX ((uint64_t)2 * 1024 * 1024)
/* Between two samples, the cache may grow by only 1/HEADROOM_PART of the memory that the host can
 * spare, because other nodes on the host may be growing into the same memory. */
#define HEADROOM_PART 4
/* While no hard limit is set, the cell looks for a new one this often. */
#define HARD_SAMPLE_EVERY_MS 1000
/* After a refused allocation, the cache stays smaller for this long. */
#define FAILURE_MS 60000
/* 1/MAXMEMORY_PART of maxmemory is left for buffers, and the logs may keep as much in memory. */
#define MAXMEMORY_PART 16
/* However low maxmemory or a hard limit is, the rows and the logs keep this much each. */
#define SHRUNK_SIZE_MIN ((uint64_t)2 * 1024 * 1024)

static uint64_t rows_size(const struct server *server)
{
    return write_cache_stats(server->write_cache).memory;
}

/* Limits the cache by the memory that the host and the cgroups can spare. This limit is never below
 * the setting table-memory. So while the cache is under half of that, the sample is skipped, which
 * saves reading /proc and the cgroup files. */
static void sample_pressure(struct server *server, uint64_t size)
{
    struct row_limit *limit = &server->row_limit;
    const uint64_t floor = server->config.table_memory;
    const uint64_t cells = server->config.cell_count;
    limit->is_watching = server->config.memory.rows > floor && size > floor / 2;
    limit->by_pressure = UINT64_MAX;
    if (limit->is_watching) {
        const int64_t headroom = memory_headroom("", &limit->cgroups);
        const uint64_t allowed = headroom >= 0 ? size + (uint64_t)headroom / HEADROOM_PART / cells
                                               : minus_u64(size, (uint64_t)-headroom / cells);
        limit->by_pressure = max_u64(allowed, floor);
        if (headroom < 0) {
            allocator_disable_huge_pages();
        }
    }
}

/* Limits the cache to half of what everything else leaves of each hard limit. The other half is for
 * clients, commands and threads, which cannot wait for the cache to shrink. This limit may be below
 * the setting table-memory. */
static void sample_hard_limits(struct server *server, uint64_t size, uint64_t now_ms)
{
    struct row_limit *limit = &server->row_limit;
    if (now_ms < limit->hard_sample_at_ms) {
        return;
    }
    const struct hard_limits limits = hard_limits_read("");
    const uint64_t cells = server->config.cell_count;
    const char *name_before = limit->hard.name;
    out_of_memory_keep_reserve(&limits);
    limit->hard_sample_at_ms = limits.count > 0 ? 0 : now_ms + HARD_SAMPLE_EVERY_MS;
    limit->by_hard_limits = UINT64_MAX;
    limit->hard = (struct hard_limit){0};
    for (size_t i = 0; i < limits.count; i++) {
        const struct hard_limit *hard = &limits.limits[i];
        const uint64_t of_rows = (hard->counts_freed ? limit->peak_size : size) * cells;
        const uint64_t left = minus_u64(hard->size, minus_u64(hard->used, of_rows));
        const uint64_t allowed = max_u64(left / 2 / cells, SHRUNK_SIZE_MIN);
        if (allowed < limit->by_hard_limits) {
            limit->by_hard_limits = allowed;
            limit->hard = *hard;
        }
    }
    if (name_before == NULL && limit->by_hard_limits < server->config.memory.rows) {
        log_event(LOG_INFO, "memory_limited",
                  "limit=%s bytes=%" PRIu64 " table=%" PRIu64 " setting=\"%s\"", limit->hard.name,
                  limit->hard.size, limit->by_hard_limits, limit->hard.setting);
    }
}

/* Halves the cache if the kernel has refused an allocation since the last call. */
static void note_failure(struct row_limit *limit, uint64_t size, uint64_t now_ms)
{
    const unsigned failures = atomic_load(out_of_memory_failures());
    if (failures != limit->known_failures) {
        limit->known_failures = failures;
        limit->by_failure = max_u64(min_u64(size / 2, limit->by_failure), SHRUNK_SIZE_MIN);
        limit->failure_ends_ms = now_ms + FAILURE_MS;
        limit->hard_sample_at_ms = 0;
        allocator_unmap_freed();
        log_event(LOG_WARN, "allocation_failed", "limit=%s table=%" PRIu64 " reason=\"%s\"",
                  out_of_memory_last_limit(), limit->by_failure,
                  "the kernel refused memory, so less data is kept in memory; none is lost");
    } else if (now_ms >= limit->failure_ends_ms) {
        limit->by_failure = UINT64_MAX;
    } else {
        limit->peak_size = size; /* What the cache frees now is unmapped. */
    }
}

static void sample_maxmemory(struct server *server)
{
    struct row_limit *limit = &server->row_limit;
    struct process_memory *process = server->place.memory;
    struct node_context *ctx = server->node->ctx;
    atomic_store(&process->max[server->place.cell], server->front.settings.memory_max);
    uint64_t max = 0;
    for (size_t cell = 0; cell < server->config.cell_count; cell++) {
        max = min_nonzero(max, atomic_load(&process->max[cell]));
    }
    const uint64_t shrinkable = row_limit_shrinkable(server);
    if (max == 0) {
        limit->by_maxmemory = UINT64_MAX;
        log_memory_limit_keep(ctx, 0);
        return;
    }
    const uint64_t cells = server->config.cell_count;
    const uint64_t fixed = minus_u64(allocator_process_usage().allocated_bytes, shrinkable);
    const uint64_t own = minus_u64(max - max / MAXMEMORY_PART, fixed) / cells;
    limit->by_maxmemory = max_u64(minus_u64(own, log_memory_stats(ctx).size), SHRUNK_SIZE_MIN);
    log_memory_limit_keep(ctx, max_u64(max / MAXMEMORY_PART / cells, SHRUNK_SIZE_MIN));
}

void row_limit_init(struct server *server)
{
    struct row_limit *limit = &server->row_limit;
    limit->current = server->config.memory.rows;
    limit->by_pressure = UINT64_MAX;
    limit->by_maxmemory = UINT64_MAX;
    limit->by_failure = UINT64_MAX;
    limit->hard_sample_at_ms = 0;
    cgroup_find("", &limit->cgroups);
    sample_hard_limits(server, 0, 0);
    limit->current = min_u64(limit->current, limit->by_hard_limits);
    write_cache_resize(server->write_cache, limit->current);
}

uint64_t row_limit_by_budget(const struct server *server)
{
    return ledger_limit(&server->memory.ledger, LEDGER_WRITE_CACHE, server->config.memory.rows);
}

void row_limit_apply(struct server *server)
{
    struct row_limit *limit = &server->row_limit;
    const struct memory_ledger *ledger = &server->memory.ledger;
    const uint64_t planned = server->config.memory.rows;
    const uint64_t before = rows_size(server);
    const uint64_t now_ms = clock_monotonic_ms();
    limit->peak_size = max_u64(limit->peak_size, before);
    note_failure(limit, before, now_ms);
    const uint64_t by_kernel =
        min_u64(limit->by_pressure, min_u64(limit->by_hard_limits, limit->by_failure));
    const uint64_t goal =
        min_u64(row_limit_by_budget(server), min_u64(by_kernel, limit->by_maxmemory));
    /* A command that cannot wait gets its memory at once, and so does a node that is starting. */
    const bool takes_steps = planned >= ROW_LIMIT_LARGE && server->node != NULL;
    const uint64_t due = min_u64((now_ms - limit->applied_ms) * SHRINK_PER_MS, STEP_SIZE_MAX);
    const uint64_t step = takes_steps ? due + ledger->urgent + ledger->urgent / 4 : UINT64_MAX;
    limit->applied_ms = now_ms;
    limit->current = max_u64(goal, minus_u64(min_u64(limit->current, before), step));
    limit->is_shrinking = limit->current > goal;
    write_cache_resize(server->write_cache, limit->current);
    /* Freed pages that the allocator kept would look like memory that others use, and lower the
     * limit again. */
    if (before > limit->current && rows_size(server) + SHRINK_PER_MS / 2 <= before) {
        allocator_release();
    }
}

void row_limit_turn(struct server *server, uint64_t now_ms)
{
    struct row_limit *limit = &server->row_limit;
    const bool is_busy = limit->has_work || limit->is_shrinking ||
                         limit->known_failures != atomic_load(out_of_memory_failures());
    if (now_ms < (is_busy ? limit->step_at_ms : limit->sample_at_ms)) {
        return;
    }
    limit->step_at_ms = now_ms + STEP_EVERY_MS;
    limit->has_work = write_cache_maintain(server->write_cache);
    if (now_ms >= limit->sample_at_ms) {
        limit->sample_at_ms = now_ms + SAMPLE_EVERY_MS;
        sample_pressure(server, rows_size(server));
        sample_hard_limits(server, rows_size(server), now_ms);
        sample_maxmemory(server);
    }
    row_limit_apply(server);
}

uint64_t row_limit_deadline(const struct server *server)
{
    const struct row_limit *limit = &server->row_limit;
    if (limit->has_work || limit->is_shrinking) {
        return limit->step_at_ms;
    }
    return limit->is_watching || limit->hard.name != NULL ? limit->sample_at_ms : UINT64_MAX;
}

uint64_t row_limit_shrinkable(void *context)
{
    struct server *server = context;
    struct row_limit *limit = &server->row_limit;
    const uint64_t own =
        rows_size(server) + (server->node != NULL ? log_memory_stats(server->node->ctx).size : 0);
    const uint64_t change = own - limit->shrinkable; /* It wraps around for a decrease. */
    limit->shrinkable = own;
    return atomic_fetch_add(&server->place.memory->shrinkable, change) + change;
}
