#include "front/stats/metrics.h"

#include "db/reply.h"
#include "front/memory_limit.h"
#include "front/session/session.h"
#include "front/stats/eviction_report.h"
#include "front/stats/history.h"
#include "front/stats/hit_report.h"
#include "front/stats/lagging_replicas.h"
#include "front/stats/metrics_time.h"
#include "front/stats/user_report.h"
#include "front/stats/zone_report.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/health/availability.h"
#include "node/control/health/local_status.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/links/upgrade.h"
#include "node/router/cross_shard/stats.h"

#include <inttypes.h>
#include <stdio.h>

#define US_PER_S 1e6

/* The error prefixes that are counted separately, because they say something about the cluster or
 * its use. The last entry stands for all others. */
static const char *const ERRORS[METRICS_ERRORS] = {
    "BUSY",       "TOOBIG", "CLUSTERDOWN", "TRYAGAIN",     "OUTCOMEUNKNOWN",
    "NOREPLICAS", "CAUSAL", "WRONGTYPE",   "REQIDEXPIRED", "CROSSSLOT",
    "REFUSED",    "HALTED", "other"};

void metrics_check(struct metrics *metrics, struct bytes reply)
{
    size_t place = 0;
    if (metrics == NULL || reply.size == 0 || reply.data[0] != REPLY_ERROR) {
        return;
    }
    while (place < METRICS_ERRORS - 1 && !reply_is_error(reply, ERRORS[place])) {
        place++;
    }
    metrics->errors[place]++;
}

uint64_t metrics_begin(const struct metrics *metrics)
{
    return metrics != NULL ? metrics->now_us() : 0;
}

uint64_t metrics_answered(struct metrics *metrics,
                          enum op op,
                          enum cluster_level level,
                          uint64_t began_us)
{
    if (metrics == NULL) {
        return 0;
    }
    const uint64_t took_us = metrics->now_us() - began_us;
    histogram_add(&metrics->requests[op][level], took_us);
    return took_us;
}

/* ---- the text form ---- */

void metrics_family(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_append_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void metrics_number(
    struct buf *out, const char *name, const char *type, const char *help, double value)
{
    metrics_family(out, name, type, help);
    buf_append_format(out, "%s %.15g\n", name, value);
}

/* `labels` has no braces, and may be empty. */
static void print_histogram(struct buf *out,
                            const char *name,
                            const char *labels,
                            const struct histogram *histogram)
{
    const char *comma = labels[0] != '\0' ? "," : "";
    uint64_t count = 0;
    for (size_t i = 0; i < HISTOGRAM_STEPS; i++) {
        count += histogram->counts[i];
        buf_append_format(out, "%s_bucket{%s%sle=\"%g\"} %" PRIu64 "\n", name, labels, comma,
                          (double)histogram_step_us(i) / US_PER_S, count);
    }
    count += histogram->counts[HISTOGRAM_STEPS];
    buf_append_format(out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, count);
    const char *open = labels[0] != '\0' ? "{" : "";
    const char *close = labels[0] != '\0' ? "}" : "";
    buf_append_format(out, "%s_sum%s%s%s %.15g\n%s_count%s%s%s %" PRIu64 "\n", name, open, labels,
                      close, (double)histogram->sum_us / US_PER_S, name, open, labels, close,
                      count);
}

/* ---- requests ---- */

/* Prints recent averages for readers that fetch the page once and so cannot compute rates, such as
 * `quorate doctor`. */
static void print_recent(struct buf *out, const struct metrics *metrics)
{
    if (metrics->history == NULL) {
        return;
    }
    const struct history_recent recent =
        front_history_recent(metrics->history, &metrics->log_writes, metrics->turns.sum_us);
    metrics_number(out, "quorate_recent_log_write_tail_seconds", "gauge",
                   "99th percentile of the log writes of the last five minutes.",
                   recent.sync_p99_us / US_PER_S);
    metrics_number(out, "quorate_recent_busy_ratio", "gauge",
                   "Share of the last five minutes in which the event loop worked.",
                   recent.busy_share);
}

static void print_requests(struct buf *out, const struct metrics *metrics)
{
    metrics_family(out, "quorate_request_seconds", "histogram",
                   "From handing a request to the node until its answer, by operation and level.");
    for (size_t op = 0; op < METRICS_OPS; op++) {
        for (size_t level = 0; level < METRICS_LEVELS; level++) {
            char labels[80];
            char name[24] = "";
            if (op_infos[op].name == NULL || histogram_count(&metrics->requests[op][level]) == 0) {
                continue;
            }
            for (size_t i = 0; op_infos[op].name[i] != '\0' && i + 1 < sizeof name; i++) {
                const char c = op_infos[op].name[i]; /* OP_GET is "get". */
                name[i] = (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
            }
            (void)snprintf(labels, sizeof labels, "op=\"%s\",level=\"%s\"", name,
                           cluster_level_text((enum cluster_level)level));
            print_histogram(out, "quorate_request_seconds", labels, &metrics->requests[op][level]);
        }
    }
    metrics_family(out, "quorate_log_write_seconds", "histogram",
                   "To write a batch of the log and have it on the disk (fdatasync).");
    print_histogram(out, "quorate_log_write_seconds", "", &metrics->log_writes);
    metrics_family(
        out, "quorate_turn_seconds", "histogram",
        "How long the node worked at a time, to apply writes, read and answer: all others "
        "wait meanwhile.");
    print_histogram(out, "quorate_turn_seconds", "", &metrics->turns);
    metrics_family(out, "quorate_apply_seconds", "histogram",
                   "To apply one batch of entries to the state of a shard, raft or leaderless.");
    print_histogram(out, "quorate_apply_seconds", "", &metrics->applies);
    metrics_family(out, "quorate_errors_total", "counter",
                   "Requests that the node answered with an error, by its first word.");
    for (size_t i = 0; i < METRICS_ERRORS; i++) {
        buf_append_format(out, "quorate_errors_total{error=\"%s\"} %" PRIu64 "\n", ERRORS[i],
                          metrics->errors[i]);
    }
}

/* A metric with one value and no labels. */
struct number {
    const char *name;
    const char *type;
    const char *help;
    double value;
};

static void print_numbers(struct buf *out, const struct number *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        metrics_number(out, numbers[i].name, numbers[i].type, numbers[i].help, numbers[i].value);
    }
}

static void print_cross_shard(struct buf *out, const struct front *front)
{
    const struct cross_shard_stats crossing = node_cross_shard_stats(front->node->router);
    const struct number numbers[] = {
        {"quorate_cross_shard_transactions_total", "counter",
         "Transactions across shards that this node coordinated and committed.",
         (double)crossing.committed},
        {"quorate_cross_shard_reads_total", "counter",
         "Reads across shards that this node served without locks.", (double)crossing.read},
        {"quorate_cross_shard_groups_total", "counter",
         "Groups of several transactions that this node completed as one.",
         (double)crossing.groups},
        {"quorate_cross_shard_grouped_total", "counter",
         "Transactions and pipelined commands in those groups.", (double)crossing.grouped},
        {"quorate_cross_shard_failures_total", "counter",
         "Requests across shards that were refused or left in doubt.", (double)crossing.failed},
        {"quorate_cross_shard_lock_waits_total", "counter",
         "Times that a transaction asked for a lock and had to wait.", (double)crossing.waits},
        {"quorate_cross_shard_restarts_total", "counter",
         "Attempts at a transaction that were given up for another.", (double)crossing.restarts},
        {"quorate_cross_shard_recoveries_total", "counter",
         "Locks and decisions of silent coordinators that this node acted on.",
         (double)crossing.recovered},
    };
    print_numbers(out, numbers, sizeof numbers / sizeof numbers[0]);
}

/* The requests that this node has answered as leader, without a log entry. */
static void print_confirmed(struct buf *out, const struct node_status *status)
{
    metrics_family(out, "quorate_leader_reads_total", "counter",
                   "Reads that this node has confirmed as leader: by lease or read_index.");
    buf_append_format(out, "quorate_leader_reads_total{by=\"lease\"} %llu\n",
                      (unsigned long long)status->lease_reads);
    buf_append_format(out, "quorate_leader_reads_total{by=\"read_index\"} %llu\n",
                      (unsigned long long)status->read_index_reads);
    metrics_family(out, "quorate_unlogged_writes_total", "counter",
                   "Writes that changed nothing, and that this node has answered like reads.");
    buf_append_format(out, "quorate_unlogged_writes_total %llu\n",
                      (unsigned long long)status->unlogged_writes);
}

static void print_node(struct buf *out, const struct front *front)
{
    struct node_status status;
    struct node_load load;
    node_status(front->node, &status);
    node_load(front->node, &load);
    const struct number numbers[] = {
        {"quorate_wall_clock_seconds", "gauge", "Since 1970, by this machine's clock.",
         (double)front_wall_ms(front) / 1000},
        {"quorate_uptime_seconds", "gauge", "Since the start.",
         (double)(front_now_ms(front) - front->started_at_ms) / 1000},
        {"quorate_backup_timestamp_seconds", "gauge",
         "When a backup of the cluster was last completed through this node; 0 = not since it "
         "started.",
         (double)node_last_backup_ms(front->node->control) / 1000},
        {"quorate_clients", "gauge", "Connections of clients.", (double)front->session_count},
        {"quorate_connections_total", "counter", "Connections of clients since the start.",
         (double)(front->next_session_id - 1)},
        {"quorate_client_memory_bytes", "gauge",
         "What clients keep in memory above their own share, of client-memory-max.",
         front->share.memory != NULL ? (double)front->share.memory->used : 0},
        {"quorate_clients_given_up_total", "counter",
         "Clients closed because client-memory-max was used up.",
         front->share.memory != NULL ? (double)front->share.memory->given_up : 0},
        {"quorate_commands_total", "counter",
         "Commands of Redis clients, and operations of HTTP batches.",
         (double)front->commands_processed},
        {"quorate_keys", "gauge", "Keys in the Raft replicas of this node.",
         (double)status.stored_keys},
        {"quorate_pubsub_dropped_total", "counter",
         "Published messages that another node did not get.", (double)status.messages_dropped},
        {"quorate_requests_in_flight", "gauge", "Requests that the node has not answered yet.",
         (double)status.waiting},
        {"quorate_requests_in_flight_bytes", "gauge", "What they hold.",
         (double)load.request_bytes},
        {"quorate_messages_waiting", "gauge",
         "Messages to other nodes that wait until what they promise is on the disk.",
         (double)load.gated_messages},
        {"quorate_requests_forwarded_total", "counter", "Requests sent on to another node.",
         (double)status.forwarded},
        {"quorate_elections_total", "counter", "Elections that this node stood for.",
         (double)status.elections},
        {"quorate_checksums_total", "counter", "Comparisons of replicas that this node has begun.",
         (double)status.checksums},
        {"quorate_checksums_pending", "gauge", "Comparisons that this node is hashing for.",
         (double)status.checksums_pending},
        {"quorate_divergences_total", "counter", "Replicas that were found to differ.",
         (double)status.divergences},
        {"quorate_fences_total", "counter", "Replicas of this node that were found to be wrong.",
         (double)status.fences},
        {"quorate_key_count_mismatches_total", "counter",
         "Backups and snapshots that read another number of keys than their shard has counted.",
         (double)status.key_count_mismatches},
        {"quorate_log_syncs_total", "counter", "Calls of fdatasync for the log.",
         (double)status.wal.syncs},
        {"quorate_log_written_bytes_total", "counter", "Written to the log.",
         (double)status.wal.batches_bytes},
        {"quorate_log_disk_bytes", "gauge", "The log's files.", (double)status.wal.disk_bytes},
        {"quorate_expiring_keys", "gauge", "Keys that have a time to live, in replicas here.",
         (double)load.expiring_keys},
    };
    print_numbers(out, numbers, sizeof numbers / sizeof numbers[0]);
    print_confirmed(out, &status);
    drops_print_metrics(front, out);
    settings_print_metrics(&front->settings, out);
}

/* ---- peers and shards ---- */

static void print_peers(struct buf *out, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    metrics_family(out, "quorate_peer_alive", "gauge",
                   "1: it is up, as in /status; 0: it is down, hangs, or is cut off.");
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        buf_append_format(out, "quorate_peer_alive{node=\"%u\"} %d\n", map->nodes[i].id,
                          (int)node_is_up(front->node->control, map->nodes[i].id));
    }
}

/* Finds the largest lag of `member` among the shards that this node leads. Returns false if
 * `member` replicates none of them. */
static bool find_lag(const struct node *node,
                     node_id member,
                     uint64_t *out_entries,
                     uint64_t *out_ms)
{
    bool has_any = false;
    *out_entries = 0;
    *out_ms = 0;
    for (size_t place = 0; place < node_group_count(node->groups); place++) {
        uint64_t entries = 0;
        if (node_group_lag(node->control, place, member, &entries)) {
            const uint64_t age_ms =
                entries > 0 ? node_group_lag_ms(node->control, place, member) : 0;
            has_any = true;
            *out_entries = entries > *out_entries ? entries : *out_entries;
            *out_ms = age_ms > *out_ms ? age_ms : *out_ms;
        }
    }
    return has_any;
}

static void print_lags(struct buf *out, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    struct buf seconds = {0};
    metrics_family(out, "quorate_peer_lag_entries", "gauge",
                   "Log entries that a node lacks of shards led here, at most.");
    metrics_family(&seconds, "quorate_peer_lag_seconds", "gauge", "Age of the oldest of them.");
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        uint64_t entries = 0;
        uint64_t ms = 0;
        if (find_lag(front->node, map->nodes[i].id, &entries, &ms)) {
            buf_append_format(out, "quorate_peer_lag_entries{node=\"%u\"} %" PRIu64 "\n",
                              map->nodes[i].id, entries);
            buf_append_format(&seconds, "quorate_peer_lag_seconds{node=\"%u\"} %g\n",
                              map->nodes[i].id, (double)ms / 1000);
        }
    }
    buf_append(out, buf_bytes(&seconds));
    buf_deinit(&seconds);
}

/* Prints the metrics of each Raft replica on this node, including group 0, which holds the cluster
 * map. */
static void print_shards(struct buf *out, const struct front *front)
{
    static const struct {
        const char *name;
        const char *type;
        const char *help;
    } FAMILIES[] = {
        {"quorate_shard_leader", "gauge", "Number of the node that leads the shard; 0: none."},
        {"quorate_shard_term", "gauge", "Its term."},
        {"quorate_shard_commit_index", "gauge", "Its last committed entry."},
        {"quorate_shard_applied_index", "gauge", "Its last entry that is in the state."},
    };
    for (size_t family = 0; family < sizeof FAMILIES / sizeof FAMILIES[0]; family++) {
        metrics_family(out, FAMILIES[family].name, FAMILIES[family].type, FAMILIES[family].help);
        for (size_t place = 0; place < node_group_count(front->node->groups); place++) {
            struct node_group_status group;
            node_group_status(front->node->groups, place, &group);
            const uint64_t values[] = {node_group_leader(front->node->control, group.group),
                                       group.term, group.commit_index, group.applied_index};
            buf_append_format(out, "%s{shard=\"%u\"} %" PRIu64 "\n", FAMILIES[family].name,
                              group.group, values[family]);
        }
    }
    size_t led_count = 0;
    for (size_t place = 0; place < node_group_count(front->node->groups); place++) {
        struct node_group_status group;
        node_group_status(front->node->groups, place, &group);
        led_count += group.role == RAFT_LEADER;
    }
    metrics_number(out, "quorate_shards_led", "gauge", "Raft groups that this node leads.",
                   (double)led_count);
}

static void print_availability(struct buf *out, const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    metrics_family(out, "quorate_keyspace_unavailable_shards", "gauge",
                   "Shards of the keyspace with too few running replicas for its default level.");
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->succeeds == KEYSPACE_NONE) {
            buf_append_format(out, "quorate_keyspace_unavailable_shards{keyspace=\"%s\"} %zu\n",
                              keyspace->name.text,
                              keyspace_unavailable_count(node->control, keyspace->id));
        }
    }
}

static void print_shard_requests(struct buf *out, const struct front *front)
{
    group_id shard = 0;
    uint64_t requests = 0;
    metrics_family(out, "quorate_shard_requests_total", "counter",
                   "Requests for keys of the shard that clients sent to this node.");
    for (size_t i = 0; node_shard_requests(front->node->control, i, &shard, &requests); i++) {
        buf_append_format(out, "quorate_shard_requests_total{shard=\"%u\"} %" PRIu64 "\n", shard,
                          requests);
    }
}

static void print_copies(struct buf *out, const struct front *front)
{
    struct leaderless_summary copies;
    node_leaderless_summary(front->node->leaderless, &copies);
    const struct number numbers[] = {
        {"quorate_copies", "gauge", "Replicas of leaderless shards that are here.",
         (double)copies.count},
        {"quorate_tombstones", "gauge",
         "Keys of theirs that are deleted or expire, and will be forgotten one day.",
         (double)copies.forgettable},
        {"quorate_value_tombstone_bytes", "gauge",
         "The most bytes of unstable tombstones in one set, hash or key with siblings.",
         (double)copies.tombstone_bytes},
        {"quorate_transfer_stalled_seconds", "gauge",
         "The longest that a state transfer to this node has made no progress.",
         (double)copies.stalled_ms / 1000},
        {"quorate_hints", "gauge", "Writes kept here for replicas that lack them, once for each.",
         (double)copies.hints},
        {"quorate_hint_bytes", "gauge", "Their size, which --hint-bytes-max limits.",
         (double)copies.hint_bytes},
        {"quorate_hints_delivered_total", "counter", "Hints that their replica has acknowledged.",
         (double)copies.hints_delivered},
        {"quorate_hints_dropped_total", "counter",
         "Hints given up: over the limit, or their replica left the shard.",
         (double)copies.hints_dropped},
        {"quorate_conflicts_total", "counter", "Writes that lost against another one.",
         (double)node_conflict_total(front->node->leaderless)},
        {"quorate_stranded_writes_sent_total", "counter", "Writes sent for a silent origin.",
         (double)copies.stranded_sent},
        {"quorate_stranded_keys_scanned_total", "counter", "Keys scanned to find such writes.",
         (double)copies.stranded_scanned},
        {"quorate_copy_comparisons_total", "counter", "Comparisons of a copy with the others.",
         (double)copies.comparisons},
        {"quorate_copy_repairs_total", "counter", "Keys that were wrong here, and are mended.",
         (double)copies.repairs},
        {"quorate_copy_differing", "gauge", "Keys that differ, and no majority agrees.",
         (double)copies.differing},
    };
    print_numbers(out, numbers, sizeof numbers / sizeof numbers[0]);
    metrics_family(out, "quorate_backlog_operations", "gauge",
                   "Writes to leaderless shards that the node has not got yet.");
    for (size_t i = 0; i < copies.peer_count; i++) {
        buf_append_format(out, "quorate_backlog_operations{node=\"%u\"} %" PRIu64 "\n",
                          copies.peers[i].node, copies.peers[i].operations);
    }
    metrics_family(out, "quorate_backlog_seconds", "gauge", "Age of the oldest of them.");
    for (size_t i = 0; i < copies.peer_count; i++) {
        buf_append_format(out, "quorate_backlog_seconds{node=\"%u\"} %g\n", copies.peers[i].node,
                          (double)copies.peers[i].age_ms / 1000);
    }
}

size_t metrics_converting_count(const struct groups *groups)
{
    size_t count = 0;
    for (size_t place = 0; place < node_group_count(groups); place++) {
        struct node_group_status group;
        node_group_status(groups, place, &group);
        count += group.is_converting;
    }
    return count;
}

static bool is_restoring(const struct cluster_map *map)
{
    return map != NULL && restore_mark_find(map, cluster_map_keyspace_by_number(map, 0)) != NULL;
}

void metrics_print(struct buf *out, const struct front *front)
{
    metrics_family(out, "quorate_info", "gauge", "1, and which version this is.");
    buf_append_text(out, "quorate_info{version=\"" QUORATE_VERSION "\"} 1\n");
    metrics_number(out, "quorate_cluster_version", "gauge",
                   "Cluster version at which the cluster is finalized; 0: not known yet.",
                   node_cluster_version(front->node->ctx));
    metrics_number(out, "quorate_supported_cluster_version", "gauge",
                   "Newest cluster version that this node supports.", CLUSTER_VERSION_MAX);
    metrics_number(out, "quorate_restore_unfinished", "gauge",
                   "1 while an unfinished restore closes keyspace 0.",
                   is_restoring(node_map(front->node->ctx)) ? 1 : 0);
    metrics_number(out, "quorate_converting_shards", "gauge",
                   "Replicas here that still convert keys of an older release after finalizing.",
                   (double)metrics_converting_count(front->node->groups));
    print_node(out, front);
    print_cross_shard(out, front);
    print_peers(out, front);
    print_lags(out, front);
    print_shards(out, front);
    print_availability(out, front->node);
    lagging_replicas_print_metrics(out, front->node);
    metrics_print_time(out, front->node);
    hit_report_print_metrics(out, front->node);
    eviction_report_print_metrics(out, front);
    metrics_number(out, "quorate_maxmemory_refusing", "gauge",
                   "1 while a maxmemory below 32 MiB makes the node refuse writes.",
                   memory_limit_is_reached_now(front));
    zone_report_print_metrics(out, front->node);
    user_report_print_metrics(out, front);
    print_shard_requests(out, front);
    print_copies(out, front);
    if (front->metrics != NULL) {
        print_requests(out, front->metrics);
        print_recent(out, front->metrics);
        front->metrics->print_process(front->metrics->context, out);
    }
}
