#include "front/resp/commands/info.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/redis_version.h"
#include "front/pubsub/channels.h"
#include "front/resp/cluster/isolation.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/neutral_values.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/handlers.h"
#include "front/resp/scripts/function_cache.h"
#include "front/resp/scripts/scripts.h"
#include "front/resp/session.h"
#include "front/resp/slow_commands.h"
#include "front/stats/metrics.h"
#include "front/tracking/tracking.h"
#include "node/background/preload.h"
#include "node/control/health/placement_view.h"
#include "node/raft/eviction/eviction_stats.h"
#include "node/router/request/keyspaces.h"

#include <inttypes.h>

/* Clients send INFO when they connect, so it waits only briefly for a remote shard, unless the
 * counts are all that it is asked for. */
#define COUNT_WAIT_MS 250
/* How long a count stands in for later ones that fail: two scrapes of a slow monitor. */
#define COUNT_KEEP_MS 120000

/* Extra bit in a set of sections: `keyspaces` was requested, which is the section `keyspace` with
 * each keyspace's settings, on any listener. */
#define WITH_SETTINGS (UINT32_C(1) << 31)

/* The key count of one keyspace. */
struct key_count {
    struct node_request request;
    int64_t keys; /* Unless is_known: an earlier count, or -1. */
    int64_t expiring;
    keyspace_id keyspace;
    bool is_open;
    bool is_known;
};

/* What the sections are printed from. */
struct report {
    const struct front *front;
    const struct session *session;
    const struct front_listener *listener;
    const struct key_count *counts;
    size_t count_count;
    const struct command_stats *stats;
    keyspace_id selected; /* When INFO arrived; a pipelined SELECT may have run since. */
    uint32_t sections;    /* A bit for each row of info_sections, and WITH_SETTINGS. */
    struct process_usage usage;
    struct client_traffic traffic;
    struct node_status status;
};

static const char *role_text(enum raft_role role)
{
    return role == RAFT_LEADER ? "leader" : role == RAFT_FOLLOWER ? "follower" : "candidate";
}

/* Listeners in cluster mode have their own output, which differs from Redis's in places. */
static bool is_as_redis(const struct report *report)
{
    return report->listener->mode != LISTENER_CLUSTER;
}

static void info_server(struct buf *out, const struct report *report)
{
    const struct front_listener *listener =
        is_as_redis(report) ? report->listener : &report->front->listeners[0];
    const uint64_t up = (front_now_ms(report->front) - report->front->started_at_ms) / 1000;
    buf_append_format(out, "# Server\r\nredis_version:%s\r\nredis_mode:%s\r\n", REDIS_VERSION_TEXT,
                      listener_mode_text(listener_mode_reported(report->listener->mode)));
    buf_append_format(out, "quorate_version:%s\r\nrun_id:%s\r\ntcp_port:%u\r\n", QUORATE_VERSION,
                      report->front->run_id, (unsigned)listener->port);
    buf_append_format(out, "process_id:%ld\r\nuptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
                      (long)report->front->process_id, (unsigned long long)up,
                      (unsigned long long)(up / 86400));
    buf_append_text(out, "arch_bits:64\r\nos:Linux\r\n");
    buf_append_text(out, "redis_git_sha1:00000000\r\nredis_git_dirty:0\r\nredis_build_id:0\r\n"
                         "multiplexing_api:epoll\r\nio_threads_active:0\r\n");
    buf_append_format(out, "server_time_usec:%" PRIu64 "\r\n", front_wall_ms(report->front) * 1000);
}

static void info_clients(struct buf *out, const struct report *report)
{
    buf_append_format(out, "# Clients\r\nconnected_clients:%zu\r\nblocked_clients:%zu\r\n",
                      report->front->session_count, report->front->blocked_clients);
    buf_append_format(out, "maxclients:%zu\r\nrequests_in_flight:%zu\r\n",
                      report->front->clients_max, report->status.waiting);
    size_t subscribers = 0;
    size_t watchers = 0;
    size_t watches = 0;
    size_t input_max = 0;
    size_t output_max = 0;
    const struct list *end = &report->front->sessions;
    for (struct list *at = end->next; at != end; at = at->next) {
        const struct session *session = LIST_ITEM(at, struct session, link);
        subscribers += session->resp != NULL && subscriptions_are_there(session->resp) ? 1 : 0;
        const size_t watched = session->resp != NULL ? session->resp->transaction.watch_count : 0;
        watchers += watched > 0 ? 1 : 0;
        watches += watched;
        input_max = session->input.capacity > input_max ? session->input.capacity : input_max;
        output_max =
            session->output->capacity > output_max ? session->output->capacity : output_max;
    }
    buf_append_format(out,
                      "pubsub_clients:%zu\r\nclient_recent_max_input_buffer:%zu\r\n"
                      "client_recent_max_output_buffer:%zu\r\n",
                      subscribers, input_max, output_max);
    buf_append_format(out, "tracking_clients:%zu\r\n", tracking_counts(report->front).clients);
    buf_append_format(out, "watching_clients:%zu\r\ntotal_watched_keys:%zu\r\n", watchers, watches);
    const struct node_status *status = &report->status;
    buf_append_format(out,
                      "clients_in_timeout_table:%zu\r\ntotal_blocking_keys:%zu\r\n"
                      "total_blocking_keys_on_nokey:%zu\r\n",
                      status->timed_waiters, status->awaited_keys, status->awaited_group_keys);
    size_t peers = 0;
    for (size_t i = 0; i < status->peer_count; i++) {
        peers += status->peers[i].connected && status->peers[i].id != status->self ? 1 : 0;
    }
    buf_append_format(out, "cluster_connections:%zu\r\n", peers);
}

static void print_size(struct buf *out, const char *name, uint64_t bytes)
{
    static const char UNITS[] = "KMGT";
    double scaled = (double)bytes / 1024;
    size_t unit = 0;
    while (scaled >= 1024 && unit < sizeof UNITS - 2) {
        scaled /= 1024;
        unit++;
    }
    buf_append_format(out, "%s:%" PRIu64 "\r\n%s_human:%.2f%c\r\n", name, bytes, name, scaled,
                      UNITS[unit]);
}

uint64_t info_client_memory(const struct front *front)
{
    uint64_t size = front->queued_bytes;
    for (struct list *at = front->sessions.next; at != &front->sessions; at = at->next) {
        size += session_memory(LIST_ITEM(at, struct session, link));
    }
    return size;
}

/* Dashboards divide `used_memory_dataset` by `maxmemory`, so for a cache these are its live bytes
 * and, unless the node has a limit, its quota. */
static void info_eviction(struct buf *out, const struct report *report)
{
    const struct node *node = report->front->node;
    const struct cluster_keyspace *keyspace = node_keyspace(node->ctx, report->selected);
    const enum eviction_policy policy = keyspace != NULL ? keyspace->eviction : EVICTION_NONE;
    const bool is_cache = policy != EVICTION_NONE;
    const struct eviction_stats stats =
        is_cache ? eviction_stats_of(node->groups, keyspace->id) : (struct eviction_stats){0};
    const uint64_t limit = report->front->settings.memory_max;
    buf_append_format(out, "used_memory_dataset:%" PRIu64 "\r\n", stats.live_bytes);
    const uint64_t allocated = report->usage.allocated_bytes;
    buf_append_format(out, "used_memory_dataset_perc:%.2f%%\r\n",
                      allocated > 0 ? 100 * (double)stats.live_bytes / (double)allocated : 0);
    print_size(out, "maxmemory", limit == 0 && is_cache ? keyspace->quota : limit);
    buf_append_format(out, "maxmemory_policy:%s\r\n", eviction_policy_name(policy));
    if (is_cache) {
        print_size(out, "keyspace_quota", keyspace->quota);
        print_size(out, "keyspace_live_bytes", stats.live_bytes);
        buf_append_format(out, "keyspace_evicted_keys:%" PRIu64 "\r\n", stats.evicted_keys);
    }
}

static void info_memory(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Memory\r\n");
    if (report->usage.resident_bytes > 0) {
        const struct process_usage *usage = &report->usage;
        print_size(out, "used_memory", usage->allocated_bytes);
        print_size(out, "used_memory_rss", usage->resident_bytes);
        /* Memory that is allocated need not be resident. */
        const uint64_t peak = usage->resident_peak_bytes > usage->allocated_bytes
                                  ? usage->resident_peak_bytes
                                  : usage->allocated_bytes;
        print_size(out, "used_memory_peak", peak);
        const double allocated = usage->allocated_bytes > 0 ? (double)usage->allocated_bytes : 1;
        buf_append_format(out, "mem_fragmentation_ratio:%.2f\r\n",
                          (double)usage->resident_bytes / allocated);
        buf_append_format(out, "mem_fragmentation_bytes:%" PRId64 "\r\n",
                          (int64_t)usage->resident_bytes - (int64_t)usage->allocated_bytes);
        buf_append_format(out, "used_memory_peak_perc:%.2f%%\r\n", 100 * allocated / (double)peak);
        buf_append_format(out,
                          "allocator_allocated:%" PRIu64 "\r\nallocator_resident:%" PRIu64 "\r\n",
                          usage->allocated_bytes, usage->resident_bytes);
        buf_append_format(out,
                          "allocator_active:%" PRIu64 "\r\nallocator_frag_ratio:%.2f\r\n"
                          "allocator_frag_bytes:%" PRIu64 "\r\n",
                          usage->active_bytes, (double)usage->active_bytes / allocated,
                          minus_u64(usage->active_bytes, usage->allocated_bytes));
        print_size(out, "total_system_memory", usage->machine_bytes);
    }
    const struct function_index *functions = &front_function_cache(report->session->front)->index;
    buf_append_format(out, "number_of_functions:%zu\r\nnumber_of_libraries:%zu\r\n",
                      functions->count, functions->library_count);
    buf_append_format(out, "mem_clients_normal:%" PRIu64 "\r\n", info_client_memory(report->front));
    buf_append_format(out, "number_of_cached_scripts:%zu\r\n", resp_scripts_cached(report->front));
    const size_t scripts_size = resp_scripts_cached_size(report->front);
    buf_append_format(out, "used_memory_scripts_eval:%zu\r\n", scripts_size);
    print_size(out, "used_memory_scripts", scripts_size);
    print_size(out, "used_memory_lua", report->status.lua_bytes);
    const struct preload_status preload = preload_status(report->front->node->ctx);
    /* Rounded down, so that 100 means all. */
    buf_append_format(out, "data_in_memory_perc:%.2f%%\r\npreloading:%d\r\n",
                      (unsigned)(10000 * residency_ratio(&preload.residency)) / 100.0,
                      preload.is_loading);
    print_size(out, "cache_needed", preload.residency.memory_needed);
    info_eviction(out, report);
}

/* The RDB fields are those of a Redis that has never saved, so that no monitor sees a backup. The
 * status of the log is constant: a node that cannot write it stops. */
static void info_persistence(struct buf *out, const struct report *report)
{
    const struct node_context *ctx = report->front->node->ctx;
    buf_append_format(out, "# Persistence\r\nloading:%d\r\n",
                      restore_mark_find(node_map(ctx), node_keyspace(ctx, report->selected)) !=
                          NULL);
    buf_append_format(out, "aof_current_size:%" PRIu64 "\r\n", report->status.wal.disk_bytes);
    buf_append_text(out, "aof_enabled:1\r\nasync_loading:0\r\n"
                         "rdb_bgsave_in_progress:0\r\naof_rewrite_in_progress:0\r\n");
    const struct command_counts *counts = report->stats->commands;
    uint64_t writes = 0;
    for (size_t id = 0; id < CMD_LIMIT; id++) {
        const bool is_write = (command_rows[id].flags & COMMAND_WRITE) != 0 && id != CMD_EXEC;
        writes += is_write ? counts[id].calls - counts[id].failed : 0;
    }
    const uint64_t saves = counts[CMD_SAVE].failed + counts[CMD_BGSAVE].failed;
    buf_append_format(out,
                      "rdb_changes_since_last_save:%" PRIu64 "\r\nrdb_last_save_time:%" PRIu64
                      "\r\nrdb_last_bgsave_status:%s\r\n",
                      writes, report->front->started_at_s, saves > 0 ? "err" : "ok");
    buf_append_text(out, "aof_rewrite_scheduled:0\r\n"
                         "aof_last_bgrewrite_status:ok\r\naof_last_write_status:ok\r\n");
}

static void print_traffic(struct buf *out, const struct report *report)
{
    const struct command_stats *stats = report->stats;
    const struct client_traffic *now = &report->traffic;
    const struct client_traffic *before = &stats->traffic_before;
    const uint64_t turns_per_second = stats->turn_rate.per_second;
    const struct {
        const char *name;
        uint64_t value;
    } fields[] = {
        {"total_net_input_bytes", now->input_bytes - before->input_bytes},
        {"total_net_output_bytes", now->output_bytes - before->output_bytes},
        {"total_reads_processed", now->reads - before->reads},
        {"total_writes_processed", now->writes - before->writes},
        {"rejected_connections", now->refused - before->refused},
        {"evicted_clients", now->evicted - before->evicted},
        {"client_output_buffer_limit_disconnections", now->slow_readers - before->slow_readers},
        {"client_query_buffer_limit_disconnections", now->overruns - before->overruns},
        {"eventloop_cycles", now->turns - before->turns},
        {"eventloop_duration_sum", now->turns_us - before->turns_us},
        {"eventloop_duration_cmd_sum", now->applies_us - before->applies_us},
        {"instantaneous_eventloop_cycles_per_sec", turns_per_second},
        {"instantaneous_eventloop_duration_usec",
         turns_per_second > 0 ? stats->turn_us_rate.per_second / turns_per_second : 0},
    };
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        buf_append_format(out, "%s:%" PRIu64 "\r\n", fields[i].name, fields[i].value);
    }
}

static void info_stats(struct buf *out, const struct report *report)
{
    buf_append_format(out,
                      "# Stats\r\ntotal_connections_received:%llu\r\n"
                      "total_commands_processed:%llu\r\nrequests_forwarded:%llu\r\n",
                      (unsigned long long)(report->front->next_session_id - 1 -
                                           report->stats->connections_before),
                      (unsigned long long)report->front->commands_processed,
                      (unsigned long long)report->status.forwarded);
    buf_append_format(out, "expired_keys:%" PRIu64 "\r\nevicted_keys:%" PRIu64 "\r\n",
                      report->status.expired_keys - report->stats->expired_before,
                      eviction_stats_total(report->front->node->groups).evicted_keys -
                          report->stats->evicted_before);
    buf_append_format(out, "expired_subkeys:%" PRIu64 "\r\n",
                      report->status.expired_fields - report->stats->expired_fields_before);
    buf_append_format(
        out, "pubsub_channels:%zu\r\npubsub_patterns:%zu\r\npubsubshard_channels:%zu\r\n",
        channels_count(report->front, TOPIC_CHANNEL), channels_count(report->front, TOPIC_PATTERN),
        channels_count(report->front, TOPIC_SHARD_CHANNEL));
    buf_append_format(out,
                      "pubsub_dropped_messages:%" PRIu64 "\r\ntotal_error_replies:%" PRIu64 "\r\n",
                      report->status.messages_dropped, report->stats->error_total);
    buf_append_format(out,
                      "instantaneous_ops_per_sec:%" PRIu64 "\r\nkeyspace_hits:%" PRIu64
                      "\r\nkeyspace_misses:%" PRIu64 "\r\n",
                      report->stats->rate.per_second, report->stats->hits, report->stats->misses);
    print_traffic(out, report);
    const struct tracking_counts tracked = tracking_counts(report->front);
    buf_append_format(out,
                      "tracking_total_keys:%zu\r\ntracking_total_items:%zu\r\n"
                      "tracking_total_prefixes:%zu\r\n",
                      tracked.keys, tracked.items, tracked.prefixes);
    const struct command_stats *stats = report->stats;
    buf_append_format(out, "instantaneous_input_kbps:%.2f\r\ninstantaneous_output_kbps:%.2f\r\n",
                      (double)stats->input_rate.per_second / 1024,
                      (double)stats->output_rate.per_second / 1024);
    buf_append_format(
        out,
        "acl_access_denied_auth:%" PRIu64 "\r\nacl_access_denied_cmd:%" PRIu64
        "\r\nacl_access_denied_key:%" PRIu64 "\r\nacl_access_denied_channel:%" PRIu64 "\r\n",
        stats->denied_logins, stats->denied_commands, stats->denied_keys, stats->denied_channels);
    buf_append_format(out, "sync_full:%" PRIu64 "\r\n",
                      report->status.snapshots_sent - stats->snapshots_before);
    buf_append_text(out, "sync_partial_ok:0\r\nsync_partial_err:0\r\n"
                         "latest_fork_usec:0\r\ntotal_forks:0\r\n");
}

static void info_cpu(struct buf *out, const struct report *report)
{
    buf_append_format(out, "# CPU\r\nused_cpu_sys:%.6f\r\nused_cpu_user:%.6f\r\n",
                      (double)report->usage.system_us / 1e6, (double)report->usage.user_us / 1e6);
    buf_append_format(out, "used_cpu_sys_main_thread:%.6f\r\nused_cpu_user_main_thread:%.6f\r\n",
                      (double)report->usage.thread_system_us / 1e6,
                      (double)report->usage.thread_user_us / 1e6);
}

static void info_modules(struct buf *out, const struct report *report)
{
    (void)report;
    buf_append_text(out, "# Modules\r\n");
}

static void info_latencystats(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Latencystats\r\n");
    latency_print_percentiles(report->front, out);
}

static void info_commandstats(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Commandstats\r\n");
    command_stats_print(report->stats, out);
}

static void info_errorstats(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Errorstats\r\n");
    command_stats_print_errors(report->stats, out);
}

/* Every node accepts every command, so each appears as a master without replicas. An isolated node
 * appears as a replica that has lost its master. With mode=redis-cluster the topology decides. */
static void info_replication(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Replication\r\n");
    struct client_address master = {.host = "?"};
    const bool is_isolated = isolation_affects(report->session->resp);
    if (is_isolated || topology_is_replica(report->session->resp, &master)) {
        buf_append_format(out,
                          "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n"
                          "master_link_status:%s\r\nmaster_sync_in_progress:0\r\n",
                          master.host, (unsigned)master.port, is_isolated ? "down" : "up");
    } else {
        buf_append_text(out, "role:master\r\n");
    }
    buf_append_format(out,
                      "connected_slaves:0\r\nmaster_replid:%s\r\nmaster_repl_offset:0\r\n"
                      "master_failover_state:no-failover\r\nrepl_backlog_active:0\r\n",
                      report->front->run_id);
}

static void info_sentinel(struct buf *out, const struct report *report)
{
    sentinel_print_info(report->session, out);
}

static void info_cluster(struct buf *out, const struct report *report)
{
    buf_append_format(out, "# Cluster\r\ncluster_enabled:%d\r\n",
                      listener_mode_reported(report->listener->mode) == LISTENER_CLUSTER ? 1 : 0);
}

static void print_description(struct buf *out,
                              const struct node *node,
                              const struct cluster_keyspace *keyspace)
{
    buf_append_format(
        out, "db%u:name=%s,engine=%s,placement=%s,shards=%u,", (unsigned)keyspace->number,
        keyspace->name.text, cluster_engine_text(keyspace->engine),
        placement_has_prefixes(keyspace) ? "prefixes" : cluster_placement_text(keyspace->placement),
        (unsigned)keyspace->shard_count);
    if (keyspace->replication == CLUSTER_RF_ALL) {
        buf_append_text(out, "replication=all");
    } else if (keyspace->replication == CLUSTER_RF_GIVEN) {
        buf_append_text(out, "replication=given");
    } else {
        buf_append_format(out, "replication=%u", (unsigned)keyspace->replication);
    }
    buf_append_format(out, ",level=%s,floor=%s,value_size_max=%u",
                      cluster_level_text(keyspace->level), cluster_level_text(keyspace->floor),
                      (unsigned)keyspace->value_size_max);
    if (keyspace->order != CLUSTER_ORDER_PARTIAL) {
        buf_append_format(out, ",order=%s", cluster_order_text(keyspace->order));
    }
    if (keyspace->eviction != EVICTION_NONE) {
        buf_append_format(out, ",eviction=%s,quota=%" PRIu64 ",live_bytes=%" PRIu64,
                          eviction_policy_name(keyspace->eviction), keyspace->quota,
                          eviction_stats_of(node->groups, keyspace->id).live_bytes);
    }
}

/* Returns NULL for a keyspace that keeps no count. */
static const struct key_count *count_of(const struct report *report, keyspace_id keyspace)
{
    for (size_t i = 0; i < report->count_count; i++) {
        if (report->counts[i].keyspace == keyspace) {
            return &report->counts[i];
        }
    }
    return NULL;
}

/* Lists the keyspaces that SELECT can reach. redis-cli and the Prometheus exporter only parse a
 * line with nothing but the counts, and they request several sections. When this section is
 * requested alone, a keyspace's first line is its description. */
static void info_keyspace(struct buf *out, const struct report *report)
{
    const uint32_t sections = report->sections & ~WITH_SETTINGS;
    const bool is_alone = (sections & (sections - 1)) == 0;
    buf_append_text(out, "# Keyspace\r\n");
    for (size_t i = 0; i < node_keyspace_count(report->front->node->ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(report->front->node->ctx, i);
        if (keyspace->number == CLUSTER_NUMBER_NONE) {
            continue;
        }
        const struct key_count *count = count_of(report, keyspace->id);
        if (is_as_redis(report) && (report->sections & WITH_SETTINGS) == 0) {
            if (count != NULL && count->keys != 0) {
                buf_append_format(out, "db%u:keys=%" PRId64 ",expires=%" PRId64 ",avg_ttl=0\r\n",
                                  (unsigned)keyspace->number, count->keys, count->expiring);
            }
            continue;
        }
        if (count != NULL && !is_alone) {
            buf_append_format(out, "db%u:keys=%" PRId64 ",expires=%" PRId64 "\r\n",
                              (unsigned)keyspace->number, count->keys, count->expiring);
        }
        print_description(out, report->front->node, keyspace);
        if (count != NULL && count->is_known) {
            buf_append_format(out, ",keys=%" PRId64 ",expires=%" PRId64, count->keys,
                              count->expiring);
        }
        buf_append_text(out, "\r\n");
    }
}

static void info_listeners(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Listeners\r\n");
    for (size_t i = 0; i < report->front->listener_count; i++) {
        const struct front_listener *listener = &report->front->listeners[i];
        buf_append_format(out,
                          "listener%zu:name=%s,port=%u,moved=%s,requests=%llu,forwarded=%llu,"
                          "moved_answers=%llu",
                          i, listener->name, (unsigned)listener->port,
                          moved_rule_text(listener->moved), (unsigned long long)listener->requests,
                          (unsigned long long)listener->forwarded,
                          (unsigned long long)listener->moved_answers);
        if (listener->shared_port != 0) {
            buf_append_format(out, ",shared_port=%u", (unsigned)listener->shared_port);
        }
        buf_append_text(out, "\r\n");
    }
}

/* Lets a tool that was given the RESP address find the HTTP one. */
static void info_http_address(struct buf *out, const struct front *front, node_id self)
{
    struct client_address addresses[LISTENERS_MAX];
    const size_t count =
        self != NODE_NONE ? node_client_addresses(front->node->control, self, addresses) : 0;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(addresses[i].name, "http") == 0) {
            const bool is_v6 = strchr(addresses[i].host, ':') != NULL;
            buf_append_format(out, "http_address:%s%s%s:%u\r\n", is_v6 ? "[" : "",
                              addresses[i].host, is_v6 ? "]" : "", (unsigned)addresses[i].port);
        }
    }
}

static void info_quorate(struct buf *out, const struct report *report)
{
    buf_append_format(out,
                      "# Quorate\r\nnode:%u\r\nnodes:%zu\r\nbooted:%d\r\ncluster_id:%016llx\r\n",
                      report->status.self, report->status.peer_count, report->status.booted ? 1 : 0,
                      (unsigned long long)report->status.cluster_id);
    buf_append_format(out, "raft_role:%s\r\nleader:%u\r\nterm:%llu\r\n",
                      role_text(report->status.role), report->status.leader,
                      (unsigned long long)report->status.term);
    buf_append_format(out, "commit_index:%llu\r\napplied_index:%llu\r\nelections:%llu\r\n",
                      (unsigned long long)report->status.commit_index,
                      (unsigned long long)report->status.applied_index,
                      (unsigned long long)report->status.elections);
    info_http_address(out, report->front, report->status.self);
}

static const struct info_section {
    const char *name; /* Upper case. */
    void (*print)(struct buf *out, const struct report *report);
} info_sections[] = {
    {"SERVER", info_server},
    {"CLIENTS", info_clients},
    {"MEMORY", info_memory},
    {"PERSISTENCE", info_persistence},
    {"STATS", info_stats},
    {"REPLICATION", info_replication},
    {"CPU", info_cpu},
    {"MODULES", info_modules},
    {"COMMANDSTATS", info_commandstats},
    {"ERRORSTATS", info_errorstats},
    {"LATENCYSTATS", info_latencystats},
    {"CLUSTER", info_cluster},
    {"SENTINEL", info_sentinel},
    {"KEYSPACE", info_keyspace},
    {"LISTENERS", info_listeners},
    {"QUORATE", info_quorate},
};

#define SECTION_COUNT (sizeof info_sections / sizeof info_sections[0])

static uint32_t sections_named(struct bytes word)
{
    const bool is_all = bytes_equal_word(word, "ALL") || bytes_equal_word(word, "EVERYTHING");
    const bool is_default = bytes_equal_word(word, "DEFAULT");
    const bool has_settings = bytes_equal_word(word, "KEYSPACES");
    uint32_t sections = has_settings ? WITH_SETTINGS : 0;
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        const bool is_named = is_all || (has_settings && info_sections[i].print == info_keyspace) ||
                              bytes_equal_word(word, info_sections[i].name) ||
                              (is_default && info_sections[i].print != info_commandstats &&
                               info_sections[i].print != info_latencystats);
        sections |= (uint32_t)is_named << i;
    }
    return sections;
}

static uint32_t sections_of(const struct call *call)
{
    uint32_t sections = call->arg_count == 1 ? sections_named(bytes_of_text("DEFAULT")) : 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        sections |= sections_named(call->args[i]);
    }
    if (call->resp->session->listener->mode != LISTENER_SENTINEL) {
        return sections & ~sections_named(bytes_of_text("SENTINEL"));
    }
    static const char *const OF_DATA[] = {"PERSISTENCE", "REPLICATION", "CLUSTER", "KEYSPACE"};
    for (size_t i = 0; i < sizeof OF_DATA / sizeof OF_DATA[0]; i++) {
        sections &= ~sections_named(bytes_of_text(OF_DATA[i]));
    }
    return sections;
}

/* The caller has set the report's sections and counts. */
static void print_report(const struct session *session,
                         struct report *report,
                         int protocol,
                         struct buf *out)
{
    static const struct command_stats NO_STATS = {0};
    const struct metrics *metrics = session->front->metrics;
    const uint32_t of_process =
        sections_named(bytes_of_text("MEMORY")) | sections_named(bytes_of_text("CPU"));
    report->front = session->front;
    report->session = session;
    report->listener = session->listener;
    report->stats = metrics != NULL ? &metrics->commands : &NO_STATS;
    if (metrics != NULL && metrics->process_usage != NULL && (report->sections & of_process) != 0) {
        report->usage = metrics->process_usage();
    }
    if (metrics != NULL && metrics->client_traffic != NULL) {
        report->traffic = metrics->client_traffic(metrics->context);
    }
    node_status(session->front->node, &report->status);
    struct buf text = {0};
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        if ((report->sections >> i & 1) != 0) {
            buf_append_text(&text, buf_size(&text) > 0 ? "\r\n" : "");
            info_sections[i].print(&text, report);
            neutral_fields_print(info_sections[i].name, &text);
        }
    }
    client_print_page(session->resp, protocol, out, buf_bytes(&text));
    buf_deinit(&text);
}

void answer_info(struct call *call)
{
    struct report report = {.selected = call->resp->keyspace, .sections = sections_of(call)};
    print_report(call->resp->session, &report, call->protocol, call->out);
}

/* ---- counting keys: local replicas answer at once, and no quorum is needed ---- */

struct census {
    struct resp_task base;
    struct session *session;
    keyspace_id selected;
    uint32_t sections;
    bool needs_all;    /* The reply has only counts, and a missing one would read as 0. */
    size_t open_count; /* Pending requests, plus one while they are being submitted. */
    size_t count;
    struct key_count counts[];
};

static void close_one(struct census *census)
{
    if (--census->open_count > 0) {
        return;
    }
    struct report report = {.selected = census->selected,
                            .sections = census->sections,
                            .counts = census->counts,
                            .count_count = census->count};
    struct buf out = {0};
    bool is_complete = true;
    for (size_t i = 0; i < census->count; i++) {
        is_complete &= census->counts[i].is_known;
    }
    if (is_complete || !census->needs_all) {
        print_report(census->session, &report, census->base.slot->protocol, &out);
    } else {
        resp_print_error_format(&out, "TRYAGAIN", "a shard has not given its count of keys");
    }
    resp_task_ended(&census->base, buf_bytes(&out));
    buf_deinit(&out);
    heap_free(census);
}

/* Monitors take a missing line for an empty database. So a count that has failed is replaced by a
 * recent one that had keys, or else by -1. */
static void on_count(struct node_request *request, struct bytes reply)
{
    struct key_count *count = LIST_ITEM(request, struct key_count, request);
    struct census *census = request->owner;
    struct front *front = census->session->front;
    struct recent_count *recent = &front->recent_counts[count - census->counts];
    const uint64_t now_ms = front_now_ms(front);
    struct reader r = reader_of(reply);
    struct reply_item items[3] = {0};
    const bool has_item = reply_read(&r, &items[0]);
    /* On a Redis Cluster port, a node without slots asks no shard and gets a plain 0. */
    const bool has_no_slots =
        request->slots != NULL && items[0].kind == REPLY_INTEGER && items[0].integer == 0;
    const bool may_be_swapped =
        swap_gate_is_closed(front, count->keyspace) && now_ms >= front->swapping.doubt_at_ms;
    count->is_known = has_item && !may_be_swapped &&
                      (has_no_slots || (items[0].kind == REPLY_ARRAY && reply_read(&r, &items[1]) &&
                                        reply_read(&r, &items[2])));
    count->keys = count->is_known ? items[1].integer : -1;
    count->expiring = items[2].integer;
    const bool is_whole = request->slots == NULL && !may_be_swapped;
    if (is_whole && count->is_known) {
        *recent = (struct recent_count){now_ms + COUNT_KEEP_MS, count->keys, count->expiring,
                                        count->keyspace};
    } else if (is_whole && recent->keyspace == count->keyspace && recent->keys > 0 &&
               now_ms < recent->until_ms) {
        count->keys = recent->keys;
        count->expiring = recent->expiring;
    }
    count->is_open = false;
    close_one(census);
}

static void run(struct resp_task *base)
{
    struct census *census = LIST_ITEM(base, struct census, base);
    census->open_count = census->count + 1;
    for (size_t i = 0; i < census->count; i++) {
        struct key_count *count = &census->counts[i];
        count->is_open = true;
        count->request = (struct node_request){.request = {.op = OP_DBSIZE,
                                                           .level = LEVEL_LOCAL,
                                                           .keyspace = count->keyspace,
                                                           .a = DBSIZE_AT_ONCE},
                                               .slots = topology_slots(census->session->resp),
                                               .timeout_ms = census->needs_all ? 0 : COUNT_WAIT_MS,
                                               .done = on_count,
                                               .owner = census};
        router_submit(census->session->front->node->router, &count->request);
    }
    close_one(census);
}

static void abandon(struct resp_task *base)
{
    struct census *census = LIST_ITEM(base, struct census, base);
    for (size_t i = 0; i < census->count; i++) {
        if (census->counts[i].is_open) {
            router_cancel(census->session->front->node->router, &census->counts[i].request);
        }
    }
    heap_free(census);
}

bool info_counts_keys(const struct call *call)
{
    return (sections_of(call) & sections_named(bytes_of_text("KEYSPACE"))) != 0 &&
           node_map(call->resp->session->front->node->ctx) != NULL;
}

struct resp_task *start_info(struct call *call)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    const size_t count = node_keyspace_count(ctx);
    struct census *census = heap_alloc(sizeof *census + count * sizeof census->counts[0]);
    census->base = (struct resp_task){.run = run, .abandon = abandon};
    census->session = call->resp->session;
    census->selected = call->resp->keyspace;
    census->sections = sections_of(call);
    census->needs_all = census->session->listener->mode != LISTENER_CLUSTER &&
                        census->sections == sections_named(bytes_of_text("KEYSPACE"));
    for (size_t i = 0; i < count; i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, i);
        if (keyspace->number != CLUSTER_NUMBER_NONE && keyspace->engine == CLUSTER_ENGINE_RAFT) {
            census->counts[census->count++].keyspace = keyspace->id;
        }
    }
    return &census->base;
}
