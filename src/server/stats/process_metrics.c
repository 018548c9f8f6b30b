/* Metrics of the process, under the names that all exporters use. */
#include "front/stats/metrics.h"
#include "node/background/bulk_scan.h"
#include "node/background/preload.h"
#include "node/context/log_memory.h"
#include "node/router/read/async_read.h"
#include "server/memory/allocator.h"
#include "server/server_private.h"
#include "store/rocks/rocks_below_cache.h"

#include <dirent.h>
#include <inttypes.h>
#include <math.h>
#include <sys/resource.h>
#include <unistd.h>

#define LARGE_BUDGET_SIZE (1024.0 * 1024 * 1024)

static double open_files(void)
{
    DIR *directory = opendir("/proc/self/fd");
    double count = -3; /* Not counting ".", ".." and `directory` itself. */
    while (directory != NULL && readdir(directory) != NULL) {
        count++;
    }
    if (directory != NULL) {
        (void)closedir(directory);
    }
    return count > 0 ? count : 0;
}

/* Prints the counts of client connections that this node has refused or closed. */
static void print_closed(struct server *server, struct buf *out)
{
    struct listener_stats all = {.refused = server->front.overflow_refused +
                                            server->front.reserved_refused};
    const char *name = NULL;
    size_t place = 0;
    for (struct client_listener *listener = server_listener_at(server, place, &name);
         listener != NULL; listener = server_listener_at(server, ++place, &name)) {
        const struct listener_stats stats = listener->listener != NULL
                                                ? listener_stats(listener->listener)
                                                : (struct listener_stats){0};
        all.refused += stats.refused;
        all.slow_closed += stats.slow_closed;
        all.silent_closed += stats.silent_closed;
        all.evicted += stats.evicted;
    }
    metrics_family(out, "quorate_clients_closed_total", "counter",
                   "Connections of clients that this node closed: one too many, did not read its "
                   "replies, silent, or evicted for a new client.");
    buf_append_format(out,
                      "quorate_clients_closed_total{reason=\"limit\"} %" PRIu64 "\n"
                      "quorate_clients_closed_total{reason=\"slow\"} %" PRIu64 "\n"
                      "quorate_clients_closed_total{reason=\"silent\"} %" PRIu64 "\n"
                      "quorate_clients_closed_total{reason=\"evicted\"} %" PRIu64 "\n",
                      all.refused, all.slow_closed, all.silent_closed, all.evicted);
    metrics_number(out, "quorate_clients_available", "gauge",
                   "How many more Redis clients clients-max allows; 0: new ones are refused.",
                   (double)server_clients_available(server));
}

static void print_table(const struct server *server, struct buf *out)
{
    const struct write_cache_stats stats = write_cache_stats(server->write_cache);
    metrics_number(out, "quorate_table_bytes", "gauge", "Memory of the table.",
                   (double)stats.memory);
    metrics_number(out, "quorate_table_hits_total", "counter",
                   "Rows that were read from the table.", (double)stats.hits);
    metrics_number(out, "quorate_table_misses_total", "counter", "Rows that RocksDB was asked for.",
                   (double)stats.misses);
    const struct read_counts recent =
        recent_misses_of(&server->recent_misses, read_counts_of(stats));
    metrics_number(out, "quorate_recent_table_reads", "gauge",
                   "Rows that were asked of the table in the last five minutes.",
                   (double)recent.reads);
    metrics_number(out, "quorate_recent_table_capacity_misses", "gauge",
                   "Those that were found in RocksDB while the table was full.",
                   (double)recent.misses);
    metrics_number(out, "quorate_table_fetches_total", "counter",
                   "Misses that other threads read from a slow disk.",
                   (double)node_fetches_total(server->node->router));
    metrics_number(out, "quorate_table_flushes_total", "counter",
                   "Layers of the table that were flushed.", (double)stats.flushes);
    metrics_number(out, "quorate_table_stalls_total", "counter",
                   "Times that writes had to wait until a flush had made room.",
                   (double)stats.stalls);
    metrics_number(out, "quorate_storage_seeks_total", "counter", "Seeks of scans.",
                   (double)stats.seeks);
    metrics_number(out, "quorate_storage_scanned_rows_total", "counter",
                   "Rows that scans have returned, or that were read from a snapshot.",
                   (double)stats.rows);
    metrics_number(out, "quorate_storage_skipped_rows_total", "counter",
                   "Deleted rows that scans have stepped over.", (double)stats.skipped);
    const struct rocks_reads reads = rocks_reads_of_thread();
    metrics_number(out, "quorate_storage_loop_reads_total", "counter",
                   "Blocks that the event loop has read from data files.", (double)reads.blocks);
    metrics_number(out, "quorate_storage_loop_read_bytes_total", "counter",
                   "Bytes of those blocks.", (double)reads.bytes);
    const struct bulk_scan_totals scans = bulk_scans_totals(server->node->ctx);
    metrics_number(out, "quorate_storage_background_read_bytes_total", "counter",
                   "Bytes that background jobs have read from data files.",
                   (double)scans.file_bytes);
    metrics_number(out, "quorate_background_slices_total", "counter",
                   "Slices of background jobs that worker threads have run.", (double)scans.slices);
    metrics_number(out, "quorate_background_cpu_seconds_total", "counter",
                   "CPU time of those slices.", (double)scans.cpu_us / 1e6);
    metrics_number(out, "quorate_background_expired_holds_total", "counter",
                   "Times that a follower stopped waiting for the scan ahead of a reshard.",
                   (double)scans.expired_holds);
}

/* Estimates the --memory with which the write-back cache would hold all data. From
 * LARGE_BUDGET_SIZE up, the cache may take three quarters of a budget. Below that, its share grows
 * with the budget, so scaling the present budget in proportion is enough. */
static double budget_for_rows(const struct server *server, const struct residency *residency)
{
    const double cells = (double)server->config.cell_count;
    const double needed = (double)residency->memory_needed;
    const double allowed = fmax(1, (double)row_limit_by_budget(server));
    const double present = (double)server->config.memory.size;
    const double scaled = present * fmax(1, needed / allowed);
    /* Others may be using more than a quarter of the present budget. */
    const double raised =
        needed > allowed && present > 0 ? present + (needed - allowed) * cells : 0;
    const double large = fmax(LARGE_BUDGET_SIZE, fmax(needed * cells * 4 / 3, raised));
    return (present > 0 && scaled < LARGE_BUDGET_SIZE ? scaled : large) *
           (double)server->config.memory.split;
}

static void print_residency(const struct server *server, struct buf *out)
{
    const struct preload_status status = preload_status(server->node->ctx);
    const struct residency *residency = &status.residency;
    metrics_number(out, "quorate_data_in_memory_ratio", "gauge",
                   "Share of the node's keys and values that is in memory, by bytes.",
                   residency_ratio(residency));
    metrics_number(out, "quorate_table_max_bytes", "gauge", "Memory that the table may take now.",
                   (double)residency->memory_max);
    metrics_number(out, "quorate_table_budget_bytes", "gauge",
                   "Its limit without maxmemory, on a host with memory to spare.",
                   (double)row_limit_by_budget(server));
    const struct row_limit *limit = &server->row_limit;
    metrics_family(out, "quorate_table_allowed_bytes", "gauge",
                   "Its share of the tightest limit at which the kernel refuses memory.");
    if (limit->hard.name != NULL) {
        buf_append_format(out, "quorate_table_allowed_bytes{limit=\"%s\"} %" PRIu64 "\n",
                          limit->hard.name, limit->by_hard_limits);
    }
    metrics_number(out, "quorate_table_maxmemory_bytes", "gauge",
                   "What maxmemory leaves it; 0 without that limit.",
                   limit->by_maxmemory != UINT64_MAX ? (double)limit->by_maxmemory : 0);
    metrics_number(out, "quorate_table_needed_bytes", "gauge",
                   "Estimate of the memory that it needs to hold all data.",
                   (double)residency->memory_needed);
    metrics_number(out, "quorate_memory_budget_needed_bytes", "gauge",
                   "A value of --memory that would give it so much.",
                   budget_for_rows(server, residency));
    metrics_number(out, "quorate_preload_active", "gauge",
                   "1 while stored rows are being loaded into free memory.", status.is_loading);
    metrics_number(out, "quorate_preload_rows_total", "counter",
                   "Rows that were loaded in this way.", (double)residency->loaded_count);
}

static void print_memory(const struct server *server, struct buf *out)
{
    const struct memory_budget *budget = &server->config.memory;
    const struct log_memory_stats log = log_memory_stats(server->node->ctx);
    metrics_number(out, "quorate_log_memory_bytes", "gauge", "Memory of the logs of all shards.",
                   (double)log.size);
    metrics_number(out, "quorate_log_memory_max_bytes", "gauge",
                   "Their share of the memory budget; 0 without a budget.", (double)budget->log);
    metrics_number(out, "quorate_log_memory_stalls_total", "counter",
                   "Times that the node waited for a flush to keep them within it.",
                   (double)log.stalls);
    memory_host_print(server, out);
    if (server->place.cell == 0) {
        metrics_number(out, "quorate_memory_budget_bytes", "gauge",
                       "Memory budget of the process; 0 if it has none.", (double)budget->size);
        metrics_number(out, "quorate_memory_swapped_bytes", "gauge",
                       "Memory of the process that the kernel has moved to swap.",
                       (double)server->row_limit.pressure.swapped);
    }
    metrics_family(out, "quorate_memory_unreadable", "gauge",
                   "1 for a file about a limit on memory that the node cannot read.");
    if (server->row_limit.unreadable != NULL) {
        buf_append_format(out, "quorate_memory_unreadable{file=\"%s\"} 1\n",
                          server->row_limit.unreadable);
    }
}

void server_print_process(void *context, struct buf *out)
{
    print_memory(context, out);
    print_table(context, out);
    print_residency(context, out);
    storage_watch_print(context, out);
    print_closed(context, out);
    server_print_tls(context, out);
    server_print_links(context, out);
    const struct server *server = context;
    if (server->place.cell > 0) {
        return; /* Only the first cell reports the process, or sums would count it repeatedly. */
    }
    metrics_number(out, "quorate_rocksdb_hooks_missing", "gauge",
                   "Fixes for faults of RocksDB that the linked library bypasses.",
                   (double)rocks_missing_hooks().count);
    struct rusage used = {0};
    struct rlimit files = {0};
    (void)getrusage(RUSAGE_SELF, &used);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    metrics_number(out, "process_cpu_seconds_total", "counter", "CPU time of the process.",
                   (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                       (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6);
    metrics_number(out, "process_resident_memory_bytes", "gauge", "Memory that it has.",
                   (double)allocator_resident_size());
    metrics_number(out, "process_open_fds", "gauge", "Files and connections that it has open.",
                   open_files());
    metrics_number(out, "process_max_fds", "gauge", "How many it may have.",
                   (double)files.rlim_cur);
}
