#include "server/memory/row_limit.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "node/context/log_memory.h"
#include "server/memory/allocator.h"
#include "server/memory/out_of_memory.h"
#include "server/memory/program_pages.h"
#include "server/server_private.h"
#include "store/cache/cache_loader.h"

#include <inttypes.h>

#define SAMPLE_EVERY_MS 100
#define STEP_EVERY_MS   2
/* A large cache shrinks by SHRINK_PER_MS bytes in a millisecond, and by at most STEP_SIZE_MAX in
 * one step. */
#define SHRINK_PER_MS ((uint64_t)512 * 1024)
#define STEP_SIZE_MAX ((uint64_t)2 * 1024 * 1024)
/* Above a cgroup's memory.high, the kernel may delay each turn by seconds. So a step then takes all
 * of the excess, up to this size. */
#define EXCESS_STEP_SIZE_MAX ((uint64_t)256 * 1024 * 1024)
/* Between two samples, the cache may grow by only 1/HEADROOM_PART of the memory that the host can
 * spare, because other nodes on the host may be growing into the same memory. */
#define HEADROOM_PART 4
/* While the kernel's limits cannot bind, they are sampled only this often, and wake no idle cell.
 */
#define RARE_SAMPLE_EVERY_MS 1000
/* After a refused allocation, the cache stays smaller for this long. */
#define FAILURE_MS 60000
/* 1/MAXMEMORY_PART of maxmemory is left for buffers. */
#define MAXMEMORY_PART 16
/* However low maxmemory or a hard limit is, the rows and the logs keep this much each. */
#define SHRUNK_SIZE_MIN ((uint64_t)2 * 1024 * 1024)

static uint64_t rows_size(const struct server *server)
{
    return write_cache_stats(server->write_cache).memory;
}

/* The size of a cache that would hold all rows. The loader's estimate leaves a margin, so the
 * memory that the present rows take may give a better one. */
static uint64_t rows_needed(const struct server *server, uint64_t size)
{
    const struct residency residency = cache_loader_residency(server->env.cache_loader);
    const double per_byte = (double)size / (double)max_u64(residency.resident.size, 1);
    const double scaled = (double)size + per_byte * (double)residency.missing.size;
    return scaled < (double)residency.memory_needed ? (uint64_t)scaled : residency.memory_needed;
}

/* Limits the cache by the memory that the host and the cgroups can spare, and by the room that the
 * data files need there. This limit is never below the setting table-memory. */
static uint64_t limit_by_pressure(struct server *server, uint64_t size)
{
    struct row_limit *limit = &server->row_limit;
    const uint64_t floor = server->config.table_memory;
    const int64_t cells = (int64_t)server->config.cell_count;
    const int64_t headroom = limit->pressure.headroom / cells;
    const int64_t available = limit->pressure.available / cells;
    const uint64_t spare = headroom > 0 ? (uint64_t)headroom : 0;
    const uint64_t kept = minus_u64(size, headroom < 0 ? (uint64_t)-headroom : 0);
    const uint64_t by_others =
        min_u64(row_limit_by_budget(server), min_u64(limit->by_hard_limits, limit->by_maxmemory));
    const struct read_counts counts = read_counts_of(write_cache_stats(server->write_cache));
    const uint64_t by_files = file_room_update(
        &limit->file_room,
        (struct file_room_sample){.files = server->storage.rocks.size,
                                  .shared = size + (available > 0 ? (uint64_t)available : 0),
                                  .rows_min = floor,
                                  .rows_max = min_u64(by_others, kept + spare),
                                  .rows_needed = rows_needed(server, size),
                                  .reads = counts.reads,
                                  .misses = counts.misses,
                                  .now_ms = limit->kernel_sampled_ms});
    return max_u64(min_u64(kept + spare / HEADROOM_PART, by_files), floor);
}

/* Limits the cache to half of what everything else leaves of each hard limit. The other half is for
 * clients, commands and threads, which cannot wait for the cache to shrink. This limit may be below
 * the setting table-memory. */
static void sample_hard_limits(struct server *server,
                               const struct hard_limits *limits,
                               uint64_t size)
{
    struct row_limit *limit = &server->row_limit;
    const uint64_t cells = server->config.cell_count;
    const char *name_before = limit->hard.name;
    out_of_memory_keep_reserve(limits);
    limit->by_hard_limits = UINT64_MAX;
    limit->hard = (struct hard_limit){0};
    for (size_t i = 0; i < limits->count; i++) {
        const struct hard_limit *hard = &limits->limits[i];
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

/* The share of the cached rows that must be in swap, because the process has too little in RAM. */
static double swapped_share(const struct memory_pressure *pressure, uint64_t rows)
{
    const uint64_t swapped = min_u64(pressure->swapped, minus_u64(rows, pressure->resident));
    return swapped > 0 ? (double)swapped / (double)rows : 0;
}

static void note_unreadable(struct server *server, const char *file)
{
    if (file != NULL && server->row_limit.unreadable == NULL && server->place.cell == 0) {
        log_event(LOG_WARN, "memory_unreadable", "file=%s reason=\"%s\"", file,
                  "the node cannot see this limit on its memory, so it will not shrink to meet it; "
                  "let it read the file, or set --memory");
    }
    server->row_limit.unreadable = file;
}

/* Reads what the kernel says about memory, and sets the limits that follow from it. */
static void sample_kernel(struct server *server, uint64_t now_ms)
{
    struct row_limit *limit = &server->row_limit;
    const uint64_t size = rows_size(server);
    const uint64_t floor = server->config.table_memory;
    const bool can_shrink = server->config.memory.rows > floor && size > floor / 2;
    if (!can_shrink && !limit->is_watching && limit->kernel_sampled_ms != 0 &&
        now_ms < limit->kernel_sampled_ms + RARE_SAMPLE_EVERY_MS) {
        return;
    }
    const struct hard_limits hard_limits = hard_limits_read("");
    limit->kernel_sampled_ms = now_ms;
    limit->is_watching = can_shrink || hard_limits.count > 0;
    limit->pressure = memory_pressure_read("", &limit->cgroups);
    note_unreadable(server, limit->pressure.unreadable != NULL ? limit->pressure.unreadable
                                                               : hard_limits.unreadable);
    sample_hard_limits(server, &hard_limits, size);
    limit->by_pressure =
        can_shrink && server->node != NULL ? limit_by_pressure(server, size) : UINT64_MAX;
    if (server->node != NULL) {
        cache_loader_note_swap(server->env.cache_loader,
                               swapped_share(&limit->pressure, size * server->config.cell_count));
    }
    if (can_shrink && limit->pressure.headroom < 0) {
        allocator_disable_huge_pages();
    }
    if (can_shrink && !limit->has_locked_program && limit->cgroups.v2.directory[0] != '\0') {
        limit->has_locked_program = true;
        program_pages_lock();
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
        limit->kernel_sampled_ms = 0;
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
        node_set_maxmemory(server->node, 0);
        return;
    }
    const uint64_t cells = server->config.cell_count;
    node_set_maxmemory(server->node, max / cells);
    const uint64_t fixed = minus_u64(allocator_process_usage().allocated_bytes, shrinkable);
    const uint64_t own = minus_u64(max - max / MAXMEMORY_PART, fixed) / cells;
    limit->by_maxmemory = max_u64(minus_u64(own, log_memory_stats(ctx).size), SHRUNK_SIZE_MIN);
}

void row_limit_init(struct server *server)
{
    struct row_limit *limit = &server->row_limit;
    limit->current = server->config.memory.rows;
    limit->by_maxmemory = UINT64_MAX;
    limit->by_failure = UINT64_MAX;
    limit->file_room = (struct file_room){0};
    limit->kernel_sampled_ms = 0;
    cgroup_find("", &limit->cgroups);
    sample_kernel(server, 0);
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
    const bool is_over_limit = limit->pressure.available < -(int64_t)limit->pressure.swapped;
    const uint64_t least = is_over_limit ? EXCESS_STEP_SIZE_MAX : due;
    const uint64_t step = takes_steps ? least + ledger->urgent + ledger->urgent / 4 : UINT64_MAX;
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
        sample_maxmemory(server);
        sample_kernel(server, now_ms);
    }
    row_limit_apply(server);
}

uint64_t row_limit_deadline(const struct server *server)
{
    const struct row_limit *limit = &server->row_limit;
    if (limit->has_work || limit->is_shrinking) {
        return limit->step_at_ms;
    }
    return limit->is_watching ? limit->sample_at_ms : UINT64_MAX;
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
