#include "cli/admin/doctor/load.h"

#include "cli/connect/metrics_page.h"

#include <math.h>
#include <stdio.h>

/* With less uptime, the work of starting would dominate the busy share. */
#define UPTIME_S_MIN 60
#define MIB          (1024.0 * 1024)
/* An advised size is rounded up to a multiple of so many MiB. */
#define ADVICE_STEP_MIB 16
/* Less than this in swap may be pages that the node never uses. */
#define SWAPPED_MIN (16 * MIB)

/* Returns the first sample of a metric. Its value is -1 if the page lacks it. */
static struct metrics_line line_of(struct bytes page, const char *name)
{
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        if (bytes_equal(line.name, bytes_of_text(name))) {
            return line;
        }
    }
    return (struct metrics_line){.value = -1};
}

static double value_of(struct bytes page, const char *name)
{
    return line_of(page, name).value;
}

/* The setting behind the label `limit` of quorate_table_allowed_bytes. */
static const char *setting_of(const struct metrics_line *allowed)
{
    const struct bytes limit = metrics_label(allowed, "limit");
    if (bytes_equal(limit, bytes_of_text("address_space"))) {
        return "ulimit -v";
    }
    return bytes_equal(limit, bytes_of_text("data_size")) ? "ulimit -d" : "the host's commit limit";
}

static double advised_mib(double size)
{
    return ceil(size / MIB / ADVICE_STEP_MIB) * ADVICE_STEP_MIB;
}

void doctor_load_check_cache(const char *metrics, struct doctor_cache *out_cache)
{
    const struct bytes page = bytes_of_text(metrics);
    const double ratio = value_of(page, "quorate_data_in_memory_ratio");
    const double max = value_of(page, "quorate_table_max_bytes");
    const double needed = value_of(page, "quorate_table_needed_bytes");
    const bool is_loading = value_of(page, "quorate_preload_active") > 0;
    out_cache->is_too_small = ratio < 1 && needed > max && !is_loading;
    const double budget = value_of(page, "quorate_table_budget_bytes");
    const struct metrics_line allowed = line_of(page, "quorate_table_allowed_bytes");
    const double by_maxmemory = value_of(page, "quorate_table_maxmemory_bytes");
    const double by_kernel = allowed.value >= 0 ? allowed.value : INFINITY;
    if (out_cache->is_too_small && by_maxmemory > 0 && by_maxmemory < fmin(budget, by_kernel) &&
        by_maxmemory < needed) {
        (void)snprintf(
            out_cache->text, sizeof out_cache->text,
            "%.0f %% of its data is in memory, and the rest is read from disk: maxmemory "
            "leaves it %.0f MiB for all databases, and evicts nothing. Send CONFIG SET "
            "maxmemory 0, and limit a cache with `quorate keyspace alter NAME --quota "
            "SIZE --eviction POLICY`",
            floor(ratio * 100), by_maxmemory / MIB);
    } else if (out_cache->is_too_small && by_kernel < fmin(needed, budget)) {
        (void)snprintf(out_cache->text, sizeof out_cache->text,
                       "%.0f %% of its data is in memory, and the rest is read from disk: %s "
                       "allows its cache %.0f MiB; raise that limit by %.0f MiB",
                       floor(ratio * 100), setting_of(&allowed), allowed.value / MIB,
                       advised_mib(2 * (needed - allowed.value)));
    } else if (out_cache->is_too_small && needed <= budget) {
        (void)snprintf(
            out_cache->text, sizeof out_cache->text,
            "%.0f %% of its data is in memory, and the rest is read from disk: its budget "
            "would hold it all, but the host's free memory keeps its cache at %.0f MiB",
            floor(ratio * 100), max / MIB);
    } else if (out_cache->is_too_small) {
        (void)snprintf(out_cache->text, sizeof out_cache->text,
                       "%.0f %% of its data fits into its cache of %.0f MiB, and the rest is read "
                       "from disk: if the host has memory to spare, "
                       "raise --memory to %.0fM, and leave --table-memory unset",
                       floor(ratio * 100), max / MIB,
                       advised_mib(value_of(page, "quorate_memory_budget_needed_bytes")));
    } else {
        (void)snprintf(out_cache->text, sizeof out_cache->text,
                       "%.0f %% of its data is in memory%s", floor(ratio * 100),
                       is_loading  ? ", and it is loading more"
                       : ratio < 1 ? ", and the rest would fit"
                                   : "");
    }
}

bool doctor_load_check_limits(const char *metrics, char *out_text, size_t text_size)
{
    const struct metrics_line line = line_of(bytes_of_text(metrics), "quorate_memory_unreadable");
    if (line.value <= 0) {
        return false;
    }
    const struct bytes file = metrics_label(&line, "file");
    (void)snprintf(out_text, text_size,
                   "it cannot read %.*s, so it will not shrink to meet that limit on its memory: "
                   "let it read the file (under systemd, remove ProcSubset=pid), or set --memory",
                   (int)file.size, (const char *)file.data);
    return true;
}

bool doctor_load_check_swap(const char *metrics, char *out_text, size_t text_size)
{
    const double swapped = value_of(bytes_of_text(metrics), "quorate_memory_swapped_bytes");
    if (swapped < SWAPPED_MIN) {
        return false;
    }
    (void)snprintf(out_text, text_size,
                   "%.0f MiB of its memory are in swap, and reading them stalls all its clients: "
                   "forbid swap for it (systemd's MemorySwapMax=0), and restart it",
                   swapped / MIB);
    return true;
}

struct doctor_load doctor_load_of(const char *metrics)
{
    const struct bytes page = bytes_of_text(metrics);
    const double up_s = value_of(page, "quorate_uptime_seconds");
    const double recent_s = value_of(page, "quorate_recent_log_write_tail_seconds");
    return (struct doctor_load){
        recent_s, up_s >= UPTIME_S_MIN ? value_of(page, "quorate_recent_busy_ratio") : 0};
}
