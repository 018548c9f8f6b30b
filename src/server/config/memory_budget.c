#include "server/config/memory_budget.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/min_max.h"
#include "db/machine/memory/meter.h"
#include "net/peer/peer_link.h"
#include "node/groups/changes.h"
#include "node/router/blocking/stream_history.h"
#include "server/config/options_private.h"
#include "server/memory/cgroup.h"

#include <inttypes.h>
#include <unistd.h>

#define KIB ((uint64_t)1024)
#define MIB (1024 * KIB)

/* What a busy cell uses regardless of its budget: the program, cluster maps, and buffers for single
 * values. */
#define CELL_RESERVE (32 * MIB)
/* Per cell, if there is no budget. Hot rows are in the write-back cache, so RocksDB's block cache
 * mostly holds filters and indexes. */
#define BLOCK_CACHE_DEFAULT (48 * MIB)
/* Shares are 64ths of the budget minus the cells' reserves. They are upper bounds: when several
 * parts are full at once, the memory ledger shrinks the caches. TABLE is the write-back cache. */
#define SHARES            64
#define SHARE_TABLE       12
#define SHARE_LOG         12
#define SHARE_CLIENTS     8
#define SHARE_BLOCK_CACHE 4
#define SHARE_REQUESTS    4
#define SHARE_LOG_PENDING 4
#define SHARE_PEER_QUEUE  2
#define SHARE_PEER_WINDOW 1
#define SHARE_PEER_PIECES 12
#define SHARE_BULK        4
#define SHARE_CHANGES     1
#define SHARE_STREAMS     1
/* The write-back cache may take three quarters of a budget, but leaves at least this much for
 * everything else. */
#define BESIDE_ROWS_MIN (256 * MIB)
/* The log and the block cache fill up under any load, so with a large budget they get less than
 * their shares. Each is capped at 1/PART of the budget, or at its SMALL size if that is more. The
 * log needs no more than LOG_MAX. */
#define LOG_PART          16
#define LOG_SMALL         (96 * MIB)
#define LOG_MAX           (384 * MIB)
#define BLOCK_CACHE_PART  32
#define BLOCK_CACHE_SMALL (32 * MIB)
/* The largest value is 1/VALUE_PART of the budget, because a value is copied about ten times
 * between the client's socket and a compaction. */
#define VALUE_PART 32
/* The input rows of a compaction get 1/COMPACTION_PART of the budget. */
#define COMPACTION_PART 7
/* Lua may use 1/SCRIPT_PART of the budget, and at least SCRIPT_MIN if the limit of a command allows
 * that. */
#define SCRIPT_PART 8
#define SCRIPT_MIN  (64 * MIB)
/* The log's hard limit in multiples of log-keep-bytes. The log may grow this far during a
 * snapshot. */
#define LOG_PER_KEPT 4
/* Budget needed per allowed connection, and per allowed request in flight. A leaderless request
 * takes more than 4 KiB besides its arguments. */
#define BYTES_PER_CLIENT  (48 * KIB)
#define BYTES_PER_REQUEST (24 * KIB)

/* A budget lowers the default of a setting to `value`, and never raises it. */
struct setting_share {
    const char *name;
    uint64_t value;
};

static bool is_explicit(const struct options *options)
{
    return strcmp(options_text(options, "memory"), OPTION_AUTO) != 0;
}

/* The smallest budget of one process. */
static uint64_t least_size(const struct options *options)
{
    return MEMORY_MIN + (options_number(options, "cells") - 1) * MEMORY_CELL_MIN;
}

/* The host's memory, or the cgroup's limit if that is lower. */
static uint64_t usable_memory(uint64_t cgroup_limit)
{
    const long pages = sysconf(_SC_PHYS_PAGES);
    Q_CHECK(pages > 0); /* Never fails on Linux. */
    return min_u64((uint64_t)pages * (uint64_t)getpagesize(), cgroup_limit);
}

/* Returns this process's budget; 0 = none. The same percentage should work on hosts of any size, so
 * a small result is raised to the minimum if the memory allows it. */
static uint64_t budget_size(const struct options *options, uint64_t cgroup_limit)
{
    const uint64_t split = options_number(options, "memory-split");
    const uint64_t percent = options_percent(options, "memory");
    if (percent > 0) {
        const uint64_t usable = (usable_memory(cgroup_limit) + split - 1) / split;
        return min_u64(usable, max_u64(usable * percent / 100, least_size(options)));
    }
    if (is_explicit(options)) {
        return (options_number(options, "memory") + split - 1) / split;
    }
    return cgroup_limit != CGROUP_NO_LIMIT ? (cgroup_limit + split - 1) / split : 0;
}

static bool apply_share(struct options *options,
                        struct setting_share share,
                        struct option_error error)
{
    if (options_is_given(options, share.name)) {
        return true;
    }
    const uint64_t usual = options_number(options, share.name);
    const uint64_t value = min_u64(share.value, usual);
    char text[32];
    if (value % MIB == 0) {
        (void)snprintf(text, sizeof text, "%" PRIu64 "M", value / MIB);
    } else {
        (void)snprintf(text, sizeof text, "%" PRIu64, value);
    }
    return value == usual || options_offer(options, share.name, text, "memory budget", error);
}

/* Returns the memory of the write-back cache, including its flushed rows. `size` is the budget; 0 =
 * none. Call it after apply_share, which may lower the setting table-memory. */
static uint64_t plan_rows(const struct options *options, uint64_t size, bool is_table_set)
{
    const uint64_t table = options_number(options, "table-memory");
    const uint64_t of_host =
        usable_memory(CGROUP_NO_LIMIT) / 2 / options_number(options, "memory-split");
    const uint64_t of_budget = min_u64(size / 4 * 3, minus_u64(size, BESIDE_ROWS_MIN));
    const uint64_t rows = size == 0              ? of_host
                          : is_explicit(options) ? of_budget
                                                 : min_u64(of_budget, of_host);
    return is_table_set ? table : max_u64(rows, table);
}

bool memory_budget_check(const struct options *options,
                         uint64_t cgroup_limit,
                         char *error,
                         size_t error_size)
{
    const uint64_t size = budget_size(options, cgroup_limit);
    const uint64_t cells = options_number(options, "cells");
    const uint64_t split = options_number(options, "memory-split");
    const uint64_t least = least_size(options);
    if (size == 0 || size >= least) {
        return true;
    }
    char whom[80] = "a node";
    if (cells > 1 || split > 1) {
        (void)snprintf(whom, sizeof whom, "%" PRIu64 " node%s of %" PRIu64 " cell%s", split,
                       split > 1 ? "s" : "", cells, cells > 1 ? "s" : "");
    }
    if (options_percent(options, "memory") > 0) {
        (void)snprintf(error, error_size,
                       "memory: the host or the cgroup has %" PRIu64
                       "M, which is below the minimum of %" PRIu64 "M for %s",
                       usable_memory(cgroup_limit) / MIB, least * split / MIB, whom);
    } else if (is_explicit(options)) {
        (void)snprintf(error, error_size,
                       "memory: %.40s is below the minimum of %" PRIu64 "M for %s",
                       options_text(options, "memory"), least * split / MIB, whom);
    } else {
        (void)snprintf(error, error_size,
                       "memory: the cgroup's limit of %" PRIu64 "M is below the minimum of %" PRIu64
                       "M for %s; raise the limit, or ignore it with --memory 0",
                       cgroup_limit / MIB, least * split / MIB, whom);
    }
    return false;
}

bool memory_budget_plan(struct options *options,
                        uint64_t cgroup_limit,
                        struct memory_budget *out_budget,
                        char *error,
                        size_t error_size)
{
    const uint64_t size = budget_size(options, cgroup_limit);
    const uint64_t split = options_number(options, "memory-split");
    const uint64_t cells = options_number(options, "cells");
    const bool is_table_set = options_is_given(options, "table-memory");
    if (size == 0) {
        *out_budget = (struct memory_budget){.source = "none",
                                             .split = split,
                                             .rows = plan_rows(options, 0, is_table_set),
                                             .block_cache = cells * BLOCK_CACHE_DEFAULT};
        return true;
    }
    if (!memory_budget_check(options, cgroup_limit, error, error_size)) {
        return false;
    }
    const uint64_t unit = (size - cells * CELL_RESERVE) / SHARES / KIB * KIB;
    const uint64_t for_script = size / SCRIPT_PART > SCRIPT_MIN
                                    ? size / SCRIPT_PART
                                    : min_u64(SCRIPT_MIN, meter_limit_of_budget(size));
    const uint64_t for_log = min_u64(SHARE_LOG * unit, max_u64(size / LOG_PART, LOG_SMALL));
    const struct setting_share settings[] = {
        {"table-memory", SHARE_TABLE * unit},
        {"log-keep-bytes", for_log / LOG_PER_KEPT},
        {"client-memory-max", SHARE_CLIENTS * unit},
        {"value-size-max", size / VALUE_PART},
        {"script-memory-max", options_switch(options, "scripts") ? for_script : UINT64_MAX},
        {"clients-max", size / BYTES_PER_CLIENT},
        {"waiting-max", size / BYTES_PER_REQUEST},
    };
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        if (!apply_share(options, settings[i], (struct option_error){error, error_size})) {
            return false;
        }
    }
    const uint64_t for_kept = LOG_PER_KEPT * options_number(options, "log-keep-bytes");
    *out_budget = (struct memory_budget){
        .size = size,
        .split = split,
        .source = is_explicit(options) ? "setting" : "cgroup",
        .rows = plan_rows(options, size, is_table_set),
        .block_cache =
            min_u64(SHARE_BLOCK_CACHE * unit, max_u64(size / BLOCK_CACHE_PART, BLOCK_CACHE_SMALL)),
        .log = max_u64(for_kept, min_u64(for_log, LOG_MAX)),
        .command = meter_limit_of_budget(size),
        .requests = min_u64(SHARE_REQUESTS * unit, cells * WAITING_BYTES_MAX),
        .log_pending = min_u64(SHARE_LOG_PENDING * unit, cells * LOG_PENDING_MAX),
        .changes = min_u64(SHARE_CHANGES * unit, cells * CHANGES_BYTES_MAX),
        .stream_history = min_u64(max_u64(SHARE_STREAMS * unit, cells * STREAM_HISTORY_BYTES_MIN),
                                  cells * STREAM_HISTORY_BYTES_MAX),
        .peer_queue = min_u64(SHARE_PEER_QUEUE * unit, cells * PEER_QUEUE_SIZE_MAX),
        .peer_window = SHARE_PEER_WINDOW * unit,
        .peer_pieces = SHARE_PEER_PIECES * unit,
        .bulk = SHARE_BULK * unit,
        .compaction_rows = size / COMPACTION_PART,
    };
    return true;
}

void memory_budget_divide(struct memory_budget *budget, size_t cell_count)
{
    budget->block_cache /= cell_count;
    budget->rows /= cell_count;
    budget->log /= cell_count;
    budget->command /= cell_count;
    budget->requests /= cell_count;
    budget->log_pending /= cell_count;
    budget->changes /= cell_count;
    budget->stream_history /= cell_count;
    budget->peer_queue /= cell_count;
    budget->peer_window /= cell_count;
    budget->peer_pieces /= cell_count;
    budget->bulk /= cell_count;
}
