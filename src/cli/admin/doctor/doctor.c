#include "cli/admin/doctor/doctor.h"

#include "base/os/clock.h"
#include "cli/admin/doctor/backup.h"
#include "cli/admin/doctor/bootstrap.h"
#include "cli/admin/doctor/cluster_time.h"
#include "cli/admin/doctor/expiry.h"
#include "cli/admin/doctor/lagging_replicas.h"
#include "cli/admin/doctor/links.h"
#include "cli/admin/doctor/load.h"
#include "cli/admin/doctor/page.h"
#include "cli/admin/doctor/quota.h"
#include "cli/admin/status.h"
#include "cli/admin/upgrade.h"
#include "cli/admin/user.h"
#include "cli/connect/endpoints.h"
#include "cli/connect/member_addresses.h"

#include <math.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define FINDING_SIZE 400
/* A node's verdict can end with up to 1 KiB of text about what the node is waiting for. */
#define VERDICT_SIZE 2048
/* No healthy disk takes this long to write the log. A client waits for that on two nodes. */
#define SLOW_DISK_S 0.05
/* Leaderless keyspaces refuse the timestamps of a node whose clock offset is larger. */
#define CLOCK_OFF_S 0.5
/* The time for two attempts at a state transfer (node/leaderless/repair/transfer.c). */
#define STALLED_S   10
#define LAG_MAX     10000
#define FILES_SHARE 0.8
#define BUSY_SHARE  0.6
#define ROUND_S     0.1
/* The shorter timeout for a node that the cluster reports as unreachable, whose host may be off. */
#define UNHEARD_MS 2000
/* The same threshold as in packaging/alerts.yml. */
#define EXPIRY_DAYS 14

/* AT_RISK is a note that the verdict mentions: it may be intended, so the exit code stays 0. */
enum severity { FINE, WORTH_KNOWING, AT_RISK, WRONG };

struct doctor {
    const struct cluster_client *client; /* NULL inside a node, which sends no requests. */
    json_t *findings;                    /* Owned: objects {node, check, severity, text}. */
    json_t *held; /* Owned: keyspaces whose expiry an import has suspended. */
    struct doctor_backups backups;
    size_t wrong;
    size_t at_risk;
};

struct examined {
    struct doctor *doctor;
    int64_t node;
};

__attribute__((format(printf, 5, 6))) static void find(struct doctor *doctor,
                                                       int64_t node,
                                                       const char *check,
                                                       enum severity severity,
                                                       const char *format,
                                                       ...)
{
    static const char *const WORDS[] = {"fine", "note", "note", "wrong"};
    char text[FINDING_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    json_t *finding = json_object();
    (void)json_object_set_new(finding, "node", node != 0 ? json_integer(node) : json_null());
    (void)json_object_set_new(finding, "check", json_string(check));
    (void)json_object_set_new(finding, "result", json_string(WORDS[severity]));
    (void)json_object_set_new(finding, "text", json_string(text));
    (void)json_array_append_new(doctor->findings, finding);
    doctor->wrong += severity == WRONG ? 1 : 0;
    doctor->at_risk += severity == AT_RISK ? 1 : 0;
}

/* ---- a node's page ---- */

static const char *text_on(const struct doctor_page *page)
{
    return (const char *)buf_bytes(&page->text).data;
}

/* Returns the value of the metric `name`, which includes any labels, or -1 if the page lacks it. */
static double metric(const struct doctor_page *page, const char *name)
{
    char line[128]; /* The first line of a page is never a metric. */
    (void)snprintf(line, sizeof line, "\n%s ", name);
    const char *at = strstr(text_on(page), line);
    return at != NULL ? strtod(at + strlen(line), NULL) : -1;
}

/* ---- checks of one node ---- */

static void check_disk(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const struct doctor_load load = doctor_load_of(text_on(page));
    if (load.log_write_p99_s > SLOW_DISK_S) {
        find(doctor, node, "disk", WRONG,
             "%s one write to the log in a hundred took more than %g ms, and clients wait for it: "
             "use a local SSD, and nothing else on it",
             load.period, SLOW_DISK_S * 1000);
    } else if (load.log_write_p99_s > 0) {
        find(doctor, node, "disk", FINE, "99 of 100 writes to the log %s took at most %.2g ms",
             load.period, load.log_write_p99_s * 1000);
    } else {
        find(doctor, node, "disk", FINE, "no write to the log has ended %s", load.period);
    }
}

static void check_space(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double mib = 1024 * 1024;
    const double free = metric(page, "quorate_disk_free_bytes") / mib;
    const double reserve = metric(page, "quorate_disk_reserve_bytes") / mib;
    if (free < 0) {
        return; /* An earlier release lacks this metric. */
    }
    const double needed = metric(page, "quorate_disk_needed_bytes") / mib;
    if (needed > 0 || metric(page, "quorate_disk_low") > 0) {
        find(doctor, node, "space", WRONG,
             "it needs %.0f MiB more (%.0f MiB are free, the reserve is %.0f MiB): shards without "
             "a majority that has room refuse writes with NOSPACE; delete keys or enlarge the disk",
             (needed > 0 ? needed : reserve * 9 / 8 - free) + 0.51, free, reserve);
    } else {
        find(doctor, node, "space", free < 2 * reserve ? WORTH_KNOWING : FINE,
             "%.0f MiB are free, of which %.0f MiB are the reserve", free, reserve);
    }
}

static void found_of_quota(void *context, enum doctor_quota_finding kind, const char *text)
{
    static const enum severity SEVERITIES[] = {[DOCTOR_QUOTA_REACHED] = WRONG,
                                               [DOCTOR_QUEUE_AT_RISK] = AT_RISK,
                                               [DOCTOR_QUEUE_UNCERTAIN] = WORTH_KNOWING};
    const struct examined *examined = context;
    find(examined->doctor, examined->node, kind == DOCTOR_QUOTA_REACHED ? "quota" : "eviction",
         SEVERITIES[kind], "%s", text);
}

static void check_clock(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double ahead_s = metric(page, "quorate_wall_clock_seconds") - page->asked_at_s;
    const double unsure_s = page->took_s / 2 + 0.001;
    if (fabs(ahead_s) > CLOCK_OFF_S + unsure_s) {
        find(doctor, node, "clock", WRONG,
             "it is %.1f s %s of this machine's: have both follow NTP; if most nodes are wrong, "
             "keys expire at the wrong time",
             fabs(ahead_s), ahead_s > 0 ? "ahead" : "behind");
    } else {
        find(doctor, node, "clock", FINE, "within %.0f ms of this machine's",
             (fabs(ahead_s) + unsure_s) * 1000);
    }
}

static void check_time(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    struct doctor_time time;
    if (!doctor_time_check(text_on(page), &time)) {
        return;
    }
    for (size_t i = 0; i < time.count; i++) {
        const struct doctor_time_finding *finding = &time.findings[i];
        find(doctor, node, "time", finding->is_wrong ? WRONG : WORTH_KNOWING, "%s", finding->text);
    }
    if (time.count == 0) {
        find(doctor, node, "time", FINE, "its shards follow cluster time");
    }
}

static void check_loop(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    find(doctor, node, "answers", page->took_s > ROUND_S ? WORTH_KNOWING : FINE,
         "after %.1f ms, asked from here%s", page->took_s * 1000,
         page->took_s > ROUND_S ? ": the node is busy, or far away" : "");
}

static void check_load(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const struct doctor_load load = doctor_load_of(text_on(page));
    if (load.busy_share > BUSY_SHARE) {
        find(doctor, node, "sharding", WORTH_KNOWING,
             "its thread has been busy %.0f %% of the time %s: more shards (quorate "
             "reshard) would spread the load over the nodes",
             load.busy_share * 100, load.period);
    }
}

static void check_memory(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    struct doctor_cache cache;
    if (doctor_load_check_cache(text_on(page), &cache)) {
        find(doctor, node, "cache", cache.is_too_small ? WORTH_KNOWING : FINE, "%s", cache.text);
    }
    char text[FINDING_SIZE];
    if (doctor_load_check_limits(text_on(page), text, sizeof text)) {
        find(doctor, node, "memory", WORTH_KNOWING, "%s", text);
    }
    if (doctor_load_check_swap(text_on(page), text, sizeof text)) {
        find(doctor, node, "memory", WORTH_KNOWING, "%s", text);
    }
}

static void check_crossing(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double writes = metric(page, "quorate_cross_shard_transactions_total");
    const double reads = metric(page, "quorate_cross_shard_reads_total");
    const double waits = metric(page, "quorate_cross_shard_lock_waits_total");
    if (writes + reads > 0) {
        find(doctor, node, "crossing", waits > writes ? WORTH_KNOWING : FINE,
             "%.0f transactions and %.0f reads have crossed shards, with %.0f waits for locks%s",
             writes, reads, waits,
             waits > writes ? ": give the keys that are used together one {hash tag}" : "");
    }
}

static void check_files(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double open = metric(page, "process_open_fds");
    const double most = metric(page, "process_max_fds");
    if (most < 0) {
        return; /* Only the first cell of a process reports this. */
    }
    const bool is_close = open > most * FILES_SHARE;
    find(doctor, node, "files", is_close ? WRONG : FINE, "%.0f of %.0f possible are open%s", open,
         most,
         is_close ? ": raise the limit (ulimit -n, LimitNOFILE), or clients are refused" : "");
}

static void check_rocksdb(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    if (metric(page, "quorate_rocksdb_hooks_missing") > 0) {
        find(doctor, node, "rocksdb", WORTH_KNOWING,
             "its RocksDB library bypasses a needed fix: see rocksdb_hook_missing in its log");
    }
}

static void check_expiry(struct doctor *doctor, int64_t node, const char *what, double unix_s)
{
    const double days = floor((unix_s - (double)clock_wall_ms() / 1000) / 86400);
    find(doctor, node, "tls", days < EXPIRY_DAYS ? WRONG : FINE, "its %s expires in %.0f days%s",
         what, days, days < EXPIRY_DAYS ? ": replace the files, which needs no restart" : "");
}

static void check_tls(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double own = metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"node\"}");
    const double ca = metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"ca\"}");
    const double serving =
        metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"serving\"}");
    if (own >= 0) {
        check_expiry(doctor, node, own < ca ? "certificate" : "CA", fmin(own, ca));
    }
    if (serving >= 0) {
        check_expiry(doctor, node, "serving certificate", serving);
    }
    if (metric(page, "quorate_tls_reload_failing") > 0) {
        find(doctor, node, "tls", WRONG,
             "its changed TLS files cannot be used, and it would not start again: the log event "
             "tls_reload_failed says why");
    }
}

static void check_replicas(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double repaired =
        metric(page, "quorate_fences_total") + metric(page, "quorate_copy_repairs_total");
    const double differing = metric(page, "quorate_copy_differing");
    const double miscounted = metric(page, "quorate_key_count_mismatches_total");
    if (miscounted > metric(page, "quorate_fences_total")) {
        find(doctor, node, "replicas", WRONG,
             "%.0f backups or snapshots failed here, because a shard has another number of keys "
             "than it has counted: the log event key_count_mismatch names it. If no replica is "
             "sound, restore a backup, or keep the remaining keys with `quorate recover`",
             miscounted);
    }
    if (repaired > 0) {
        find(doctor, node, "replicas", WRONG,
             "%.0f times data on this node differed from the other replicas and was repaired: have "
             "this machine's memory and disk tested",
             repaired);
    }
    if (differing > 0) {
        find(doctor, node, "replicas", WRONG,
             "%.0f keys differ between replicas, and no majority agrees: `quorate inspect key` "
             "shows who holds what, and writing the key again resolves it",
             differing);
    }
    if (repaired <= 0 && differing <= 0 && miscounted <= 0) {
        find(doctor, node, "replicas", FINE, "no difference was found since the start");
    }
}

static void check_transfers(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double stalled_s = metric(page, "quorate_transfer_stalled_seconds");
    if (stalled_s > STALLED_S) {
        find(doctor, node, "transfer", WRONG,
             "the state transfer of a leaderless shard to it has made no progress for %.0f s: "
             "`transfer_begins` in its log names the shard and the source; check that node's log "
             "and the network between them",
             stalled_s);
    }
}

static void check_losses(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const struct doctor_links links = doctor_links_of(text_on(page));
    if (doctor_links_delay_writes(&links)) {
        find(doctor, node, "links", WRONG,
             "it leads over lossy links, so writes wait: %zu of %zu links retransmit, %.0f %% of "
             "the segments to node %lld. Check its network, and meanwhile run `quorate leader "
             "evict %lld`",
             links.lossy_count, links.count, 100 * links.worst_ratio, (long long)links.worst_peer,
             (long long)node);
    } else if (links.lossy_count > 0) {
        find(doctor, node, "links", WORTH_KNOWING,
             "it has lately retransmitted %.0f %% of its TCP segments to node %lld",
             100 * links.worst_ratio, (long long)links.worst_peer);
    }
}

/* Reports each node that lags far behind in a shard that node `leader` leads. */
static void check_lag(struct doctor *doctor,
                      const json_t *nodes,
                      int64_t leader,
                      const struct doctor_page *page)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const int64_t number = cluster_number(json_array_get(nodes, i), "number");
        char name[80];
        (void)snprintf(name, sizeof name, "quorate_peer_lag_entries{node=\"%lld\"}",
                       (long long)number);
        const double lag = metric(page, name);
        if (lag > LAG_MAX) {
            find(doctor, number, "lag", WRONG,
                 "it lacks %.0f log entries of a shard that node %lld leads: it is catching up, or "
                 "its disk or network cannot keep up",
                 lag, (long long)leader);
        }
    }
}

/* Fetches /status from the node at `address`, even of another cluster. The caller owns it. */
static json_t *status_at(const struct doctor *doctor, const char *address)
{
    char error[ENDPOINT_ERROR_SIZE];
    return endpoints_status(address, doctor->client->timeout_ms, error);
}

/* Returns the number of the node that answers at `address`: -1 if that node has no cluster, 0 if no
 * status could be fetched. */
static int64_t number_at(const struct doctor *doctor, const char *address)
{
    json_t *status = status_at(doctor, address);
    const bool has_cluster = cluster_number(status, "map_version") > 0;
    const bool is_status = json_is_integer(json_object_get(status, "map_version"));
    const int64_t number = has_cluster ? cluster_number(status, "self") : is_status ? -1 : 0;
    json_decref(status);
    return number;
}

/* Reports a finding and returns false if a different node answers at the address of node `number`.
 * This happens when a node was restarted on a new data directory. */
static bool check_identity(struct doctor *doctor, int64_t number, const char *address)
{
    const int64_t there = number_at(doctor, address);
    if (there < 0) {
        find(doctor, number, "answers", WRONG,
             "a node without a cluster answers at %.200s: this node's data directory was lost or "
             "replaced; /readyz there says what it waits for",
             address);
    } else if (there != 0 && there != number) {
        find(doctor, number, "answers", WRONG,
             "node %lld answers at %.200s in its place: stop no other node until this one's "
             "replicas have moved; if they have no majority, see quorate recover",
             (long long)there, address);
    }
    return there == 0 || there == number;
}

static void check_page(struct doctor *doctor,
                       const json_t *nodes,
                       int64_t number,
                       const struct doctor_page *page)
{
    check_load(doctor, number, page);
    check_memory(doctor, number, page);
    check_crossing(doctor, number, page);
    check_disk(doctor, number, page);
    check_space(doctor, number, page);
    doctor_quota_check_node(text_on(page), found_of_quota, &(struct examined){doctor, number});
    if (doctor->client != NULL) {
        check_clock(doctor, number, page);
    }
    check_time(doctor, number, page);
    check_files(doctor, number, page);
    check_rocksdb(doctor, number, page);
    check_tls(doctor, number, page);
    check_replicas(doctor, number, page);
    check_transfers(doctor, number, page);
    check_losses(doctor, number, page);
    check_lag(doctor, nodes, number, page);
    doctor_backup_collect(text_on(page), &doctor->backups);
    doctor_expiry_collect(text_on(page), doctor->held);
}

static void found_wrong(void *context, const char *check, const char *text)
{
    const struct examined *examined = context;
    find(examined->doctor, examined->node, check, WRONG, "%s", text);
}

static void check_founding(struct doctor *doctor, int64_t number, const char *address)
{
    json_t *status = status_at(doctor, address);
    doctor_bootstrap_check(status, found_wrong, &(struct examined){doctor, number});
    json_decref(status);
}

static void check_node(struct doctor *doctor, const json_t *nodes, const json_t *node)
{
    const int64_t number = cluster_number(node, "number");
    const char *address = member_address(node);
    char error[FINDING_SIZE] = "the others do not know its HTTP address";
    struct doctor_page page = {0};
    if (member_address_problem(node) != NULL) {
        find(doctor, number, "answers", WORTH_KNOWING,
             "not examined, and backups cannot read from it: %.300s", member_address_problem(node));
        return;
    }
    char scratch[24];
    const bool is_unheard = strcmp(cluster_field(node, "state", scratch), "unreachable") == 0;
    const int wait_ms = doctor->client->timeout_ms;
    if (address == NULL ||
        !doctor_page_fetch(is_unheard && wait_ms > UNHEARD_MS ? UNHEARD_MS : wait_ms, address,
                           &page, error, sizeof error)) {
        find(doctor, number, "answers", WRONG, "%.200s: start it, or look at its log and network",
             error);
        return;
    }
    if (doctor_bootstrap_is_suspect(text_on(&page))) {
        check_founding(doctor, number, address);
    }
    const bool is_leaving = strcmp(cluster_field(node, "member", scratch), "removing") == 0;
    if ((is_unheard || is_leaving) && !check_identity(doctor, number, address)) {
        buf_deinit(&page.text);
        return;
    }
    check_loop(doctor, number, &page);
    check_page(doctor, nodes, number, &page);
    buf_deinit(&page.text);
}

/* ---- checks of the whole cluster ---- */

static bool is_raft(const json_t *status, const json_t *shard)
{
    const char *name = json_string_value(json_object_get(shard, "keyspace"));
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    for (size_t i = 0; name != NULL && i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const char *engine = json_string_value(json_object_get(keyspace, "engine"));
        const char *its_name = json_string_value(json_object_get(keyspace, "name"));
        if (engine != NULL && its_name != NULL && strcmp(its_name, name) == 0) {
            return strcmp(engine, "raft") == 0;
        }
    }
    return false;
}

static bool holds(const json_t *node, const json_t *shard)
{
    const json_t *replicas = json_object_get(shard, "replicas");
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        if (json_equal(json_array_get(replicas, i), json_object_get(node, "number"))) {
            return true;
        }
    }
    return false;
}

static json_t *leader_in(const json_t *cluster, int64_t id)
{
    const json_t *shards = json_object_get(cluster, "shards");
    for (size_t i = 0; i < json_array_size(shards); i++) {
        if (cluster_number(json_array_get(shards, i), "id") == id) {
            return json_object_get(json_array_get(shards, i), "leader");
        }
    }
    return json_null();
}

/* The queried node may not know the leader of a shard of which it has no replica (its term is null
 * in `status`). Fills in such leaders by asking `node`, for the shards that `node` holds. */
static void learn_leaders(const struct doctor *doctor, json_t *status, const json_t *node)
{
    const struct cluster_client client = cluster_client_at(doctor->client, member_address(node));
    const json_t *shards = json_object_get(status, "shards");
    json_t *cluster = NULL;
    for (size_t i = 0; client.http != NULL && i < json_array_size(shards); i++) {
        json_t *shard = json_array_get(shards, i);
        if (!json_is_null(json_object_get(shard, "leader")) ||
            !json_is_null(json_object_get(shard, "term")) || !holds(node, shard) ||
            !is_raft(status, shard)) {
            continue;
        }
        cluster = cluster != NULL ? cluster : cluster_fetch(&client, NULL);
        if (cluster == NULL) {
            return; /* check_node reports the failure. */
        }
        (void)json_object_set(shard, "leader", leader_in(cluster, cluster_number(shard, "id")));
    }
    json_decref(cluster);
}

/* Adds one finding for each node that cannot reach `node`. Returns whether any broken link begins
 * or ends at `node`. */
static bool check_links(struct doctor *doctor, const json_t *status, const json_t *node)
{
    const json_t *links = json_object_get(status, "broken_links");
    const int64_t number = cluster_number(node, "number");
    bool has_any = false;
    for (size_t i = 0; i < json_array_size(links); i++) {
        const int64_t from = cluster_number(json_array_get(links, i), "from");
        const int64_t to = cluster_number(json_array_get(links, i), "to");
        char scratch[24];
        has_any = has_any || from == number || to == number;
        if (to == number) {
            find(doctor, number, "peers", WRONG,
                 "it runs, but node %lld cannot reach its peer address %.200s: check that address, "
                 "its name and the firewalls between them",
                 (long long)from,
                 cluster_field(json_object_get(node, "addresses"), "peer", scratch));
        }
    }
    return has_any;
}

static void found_refill(void *context, int64_t node, bool is_wrong, const char *text)
{
    find(context, node, "refill", is_wrong ? WRONG : WORTH_KNOWING, "%s", text);
}

/* Checks peer links, leaders and lagging replicas, as the queried node sees them. */
static void check_cluster(struct doctor *doctor, json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    const json_t *shards = json_object_get(status, "shards");
    size_t leaderless = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const char *state = json_string_value(json_object_get(node, "state"));
        const bool has_broken_links = check_links(doctor, status, node);
        if (state != NULL && strcmp(state, "unreachable") == 0 && !has_broken_links) {
            char scratch[24];
            find(
                doctor, cluster_number(node, "number"), "peers", WRONG,
                "the asked node does not hear it: it is down, or its peer address %.200s cannot be "
                "reached",
                cluster_field(json_object_get(node, "addresses"), "peer", scratch));
        } else if (doctor->client != NULL) {
            learn_leaders(doctor, status, node);
        }
    }
    for (size_t i = 0; i < json_array_size(shards); i++) {
        const json_t *shard = json_array_get(shards, i);
        const bool can_tell =
            doctor->client != NULL || !json_is_null(json_object_get(shard, "term"));
        leaderless +=
            can_tell && json_is_null(json_object_get(shard, "leader")) && is_raft(status, shard)
                ? 1
                : 0;
    }
    if (leaderless > 0) {
        find(doctor, 0, "leaders", WRONG,
             "%zu of %zu shards have no known leader: most of their replicas are away, or an "
             "election is under way",
             leaderless, json_array_size(shards));
    }
    doctor_check_lagging_replicas(status, found_refill, doctor);
}

static size_t count_processes(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        count += json_object_get(json_array_get(nodes, i), "first_cell") == NULL;
    }
    return count;
}

static void check_keyspaces(struct doctor *doctor, const json_t *status)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const size_t nodes = count_processes(status);
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        char scratch[24];
        const char *name = cluster_field(keyspace, "name", scratch);
        const size_t unavailable = status_unavailable_count(status, keyspace);
        if (unavailable > 0) {
            find(doctor, 0, "keyspace", WRONG,
                 "%zu of %lld shards of keyspace %.63s have too few running replicas, and requests "
                 "for their keys fail: start the nodes that hold them",
                 unavailable, (long long)cluster_number(keyspace, "shards"), name);
        }
        if (cluster_number(keyspace, "rf") == 1 && nodes > 1) {
            find(doctor, 0, "keyspace", AT_RISK,
                 "keyspace %.63s has one replica in a cluster of %zu nodes, so one lost disk loses "
                 "its data: quorate keyspace alter %.63s --rf %d",
                 name, nodes, name, nodes > 2 ? 3 : 2);
        }
    }
}

static int64_t count_staying_nodes(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    int64_t count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        char scratch[24];
        const char *state = cluster_field(json_array_get(nodes, i), "member", scratch);
        count += strcmp(state, "draining") != 0 && strcmp(state, "removing") != 0;
    }
    return count;
}

/* A Raft keyspace with one shard uses as many nodes as it has replicas, and one leader. */
static void check_sharding(struct doctor *doctor, const json_t *status)
{
    const json_t *keyspaces = json_object_get(status, "keyspaces");
    const int64_t nodes = count_staying_nodes(status);
    const json_t *first = json_array_get(keyspaces, 0);
    const int64_t replicas = cluster_number(first, "rf");
    char scratch[24];
    const bool keeps_slot_rule =
        json_object_get(first, "cross_shard") != NULL ||
        cluster_number(json_object_get(status, "upgrade"), "cluster_version") < 3;
    long long shards = 2;
    while (shards < nodes) {
        shards *= 2;
    }
    if (cluster_number(first, "shards") == 1 && replicas > 0 && replicas < nodes) {
        const char *name = cluster_field(first, "name", scratch);
        find(doctor, 0, "sharding", WORTH_KNOWING,
             "keyspace %.63s has one shard, so %lld of %lld nodes hold none of its data: "
             "quorate reshard %.63s --shards %lld would spread it%s",
             name, (long long)(nodes - replicas), (long long)nodes, name, shards,
             keeps_slot_rule && json_is_true(json_object_get(first, "cross_slot"))
                 ? ", but its cross-slot operations would then fail"
                 : "");
    }
}

static void check_evicted_leaders(struct doctor *doctor, const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const int64_t number = cluster_number(json_array_get(nodes, i), "number");
        if (cluster_truth(json_array_get(nodes, i), "evicted")) {
            find(doctor, number, "leaders", WORTH_KNOWING,
                 "leaders are evicted from it: after the maintenance run quorate leader evict %lld "
                 "--undo",
                 (long long)number);
        }
    }
}

static void check_upgrade(struct doctor *doctor, const json_t *status)
{
    char summary[UPGRADE_SUMMARY_SIZE];
    if (upgrade_summarize(json_object_get(status, "upgrade"), summary)) {
        find(doctor, 0, "upgrade", WORTH_KNOWING, "%s", summary);
    }
}

static void check_status(struct doctor *doctor, json_t *status)
{
    check_cluster(doctor, status);
    check_keyspaces(doctor, status);
    check_sharding(doctor, status);
    check_evicted_leaders(doctor, status);
    check_upgrade(doctor, status);
    char text[STATUS_SET_ASIDE_SIZE];
    for (size_t i = 0; status_describe_set_aside(status, i, text); i++) {
        find(doctor, 0, "set-aside", AT_RISK, "%s", text);
    }
}

static void check_access(struct doctor *doctor, bool is_open)
{
    if (is_open) {
        find(doctor, 0, "access", WORTH_KNOWING,
             "the cluster is open to all who can reach it: the user default needs no password; "
             "see docs/guide/users.md");
    }
}

static void found_hold(void *context, bool is_wrong, const char *text)
{
    find(context, 0, "expiry", is_wrong ? WRONG : WORTH_KNOWING, "%s", text);
}

/* ---- running and printing ---- */

static const char *text_of(const json_t *finding, const char *name)
{
    return json_string_value(json_object_get(finding, name));
}

static void print_findings(const struct doctor *doctor, const char *verdict)
{
    const struct cluster_client *client = doctor->client;
    if (client->output == CLI_JSON) {
        json_t *json = json_object();
        (void)json_object_set_new(json, "verdict", json_string(verdict));
        (void)json_object_set(json, "findings", doctor->findings);
        cluster_print_json(json, client->out);
        json_decref(json);
        return;
    }
    for (size_t i = 0; i < json_array_size(doctor->findings); i++) {
        const json_t *finding = json_array_get(doctor->findings, i);
        char number[24];
        const char *format =
            client->output == CLI_PLAIN ? "%s\t%s\t%s\t%s\n" : "%-5s %-6s %-9s %s\n";
        (void)fprintf(client->out, format, text_of(finding, "result"),
                      cluster_field(finding, "node", number), text_of(finding, "check"),
                      text_of(finding, "text"));
    }
    (void)fprintf(client->out, client->output == CLI_PLAIN ? "verdict\t%s\n" : "\n%s\n", verdict);
}

json_t *doctor_examine(json_t *status, const char *metrics, bool is_open)
{
    struct doctor doctor = {.findings = json_array(), .held = json_object()};
    struct doctor_page page = {0};
    buf_append(&page.text, bytes_of(metrics, strlen(metrics) + 1));
    check_status(&doctor, status);
    check_access(&doctor, is_open);
    doctor_bootstrap_check(status, found_wrong,
                           &(struct examined){&doctor, cluster_number(status, "self")});
    check_page(&doctor, json_object_get(status, "nodes"), cluster_number(status, "self"), &page);
    doctor_expiry_check(NULL, status, doctor.held, found_hold, &doctor);
    json_decref(doctor.held);
    buf_deinit(&page.text);
    return doctor.findings;
}

enum cli_exit doctor_run(const struct cluster_client *client)
{
    json_t *status = cluster_fetch_members(client, client->errors);
    if (status == NULL) {
        return CLI_ERROR;
    }
    struct doctor doctor = {.client = client, .findings = json_array(), .held = json_object()};
    const char *said = json_string_value(json_object_get(status, "verdict"));
    const json_t *nodes = json_object_get(status, "nodes");
    check_status(&doctor, status);
    check_access(&doctor, user_default_is_open(client));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        check_node(&doctor, nodes, json_array_get(nodes, i));
    }
    if (doctor_backup_problem(&doctor.backups) != NULL) {
        find(&doctor, 0, "backup", WRONG, "%s", doctor_backup_problem(&doctor.backups));
    }
    char archive[320];
    if (doctor_archive_problem(&doctor.backups, archive, sizeof archive)) {
        find(&doctor, 0, "archive", WRONG, "%s", archive);
    }
    doctor_quota_check_groups(client, status, found_of_quota, &(struct examined){&doctor, 0});
    doctor_expiry_check(client, status, doctor.held, found_hold, &doctor);
    json_decref(doctor.held);
    char verdict[VERDICT_SIZE];
    (void)snprintf(verdict, sizeof verdict, "%s: %s",
                   doctor.wrong > 0     ? "Something is wrong"
                   : doctor.at_risk > 0 ? "Data is at risk"
                                        : "Nothing is wrong",
                   said != NULL ? said : "the node gives no verdict of the cluster");
    print_findings(&doctor, verdict);
    const bool is_well = doctor.wrong == 0;
    json_decref(doctor.findings);
    json_decref(status);
    return is_well ? CLI_OK : CLI_ERROR;
}
