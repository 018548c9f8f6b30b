/* The checks of `quorate doctor` that examine one node, mostly by its /metrics. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/admin/doctor/checks.h"
#include "cli/admin/doctor/load.h"
#include "cli/connect/credentials.h"
#include "cli/connect/endpoints.h"
#include "cli/connect/http_client.h"
#include "cli/connect/member_addresses.h"
#include "cli/connect/metrics_page.h"

#include <math.h>
#include <string.h>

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

/* ---- a node's page ---- */

/* A node's /metrics page, and the timing of the request for it. */
struct doctor_page {
    struct buf text;   /* Owned; NUL-terminated. */
    double asked_at_s; /* This machine's time of day halfway through the request. */
    double took_s;
};

/* Fetches /metrics from the node at `address`. Returns false on failure, with the reason in
 * `error`. The caller owns the text. */
static bool fetch_page(
    int timeout_ms, const char *address, struct doctor_page *out, char *error, size_t error_size)
{
    struct http_answer answer;
    const uint64_t began_us = clock_monotonic_us();
    const uint64_t began_ms = clock_wall_ms();
    if (http_get(address, "/metrics", timeout_ms, &answer, error, error_size) != Q_OK) {
        return false;
    }
    if (answer.status != 200) {
        (void)snprintf(error, error_size, "%s has no metrics: it answered %d%s", address,
                       answer.status, credentials_hint(answer.status));
        buf_deinit(&answer.body);
        return false;
    }
    out->took_s = (double)(clock_monotonic_us() - began_us) / 1e6;
    out->asked_at_s = (double)began_ms / 1000 + out->took_s / 2;
    out->text = answer.body;
    buf_append(&out->text, bytes_of("", 1));
    return true;
}

static const char *text_on(const struct doctor_page *page)
{
    return (const char *)buf_bytes(&page->text).data;
}

/* Returns the value of the metric `name`, which includes any labels, or -1 if the page lacks it. */
static double metric(const struct doctor_page *page, const char *name)
{
    return metrics_value(text_on(page), name, -1);
}

/* ---- checks of one node ---- */

static void check_disk(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const struct doctor_load load = doctor_load_of(text_on(page));
    if (load.log_write_p99_s > SLOW_DISK_S) {
        doctor_find(
            doctor, node, "disk", DOCTOR_WRONG,
            "%s one write to the log in a hundred took more than %g ms, and clients wait for it: "
            "use a local SSD, and nothing else on it",
            DOCTOR_LOAD_PERIOD, SLOW_DISK_S * 1000);
    } else if (load.log_write_p99_s > 0) {
        doctor_find(doctor, node, "disk", DOCTOR_FINE,
                    "99 of 100 writes to the log %s took at most %.2g ms", DOCTOR_LOAD_PERIOD,
                    load.log_write_p99_s * 1000);
    } else {
        doctor_find(doctor, node, "disk", DOCTOR_FINE, "no write to the log has ended %s",
                    DOCTOR_LOAD_PERIOD);
    }
}

static void check_space(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double mib = 1024 * 1024;
    const double free = metric(page, "quorate_disk_free_bytes") / mib;
    const double reserve = metric(page, "quorate_disk_reserve_bytes") / mib;
    const double needed = metric(page, "quorate_disk_needed_bytes") / mib;
    if (needed > 0 || metric(page, "quorate_disk_low") > 0) {
        doctor_find(
            doctor, node, "space", DOCTOR_WRONG,
            "it needs %.0f MiB more (%.0f MiB are free, the reserve is %.0f MiB): shards without "
            "a majority that has room refuse writes with NOSPACE; delete keys or enlarge the disk",
            (needed > 0 ? needed : reserve * 9 / 8 - free) + 0.51, free, reserve);
    } else {
        doctor_find(doctor, node, "space", free < 2 * reserve ? DOCTOR_WORTH_KNOWING : DOCTOR_FINE,
                    "%.0f MiB are free, of which %.0f MiB are the reserve", free, reserve);
    }
}

static void check_clock(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double ahead_s = metric(page, "quorate_wall_clock_seconds") - page->asked_at_s;
    const double unsure_s = page->took_s / 2 + 0.001;
    if (fabs(ahead_s) > CLOCK_OFF_S + unsure_s) {
        doctor_find(
            doctor, node, "clock", DOCTOR_WRONG,
            "it is %.1f s %s this machine's: have both follow NTP; if most nodes are wrong, "
            "keys expire at the wrong time",
            fabs(ahead_s), ahead_s > 0 ? "ahead of" : "behind");
    } else {
        doctor_find(doctor, node, "clock", DOCTOR_FINE, "within %.0f ms of this machine's",
                    (fabs(ahead_s) + unsure_s) * 1000);
    }
}

static void check_loop(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    doctor_find(doctor, node, "answers",
                page->took_s > ROUND_S ? DOCTOR_WORTH_KNOWING : DOCTOR_FINE,
                "after %.1f ms, asked from here%s", page->took_s * 1000,
                page->took_s > ROUND_S ? ": the node is busy, or far away" : "");
}

static void check_load(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const struct doctor_load load = doctor_load_of(text_on(page));
    if (load.busy_share > BUSY_SHARE) {
        doctor_find(doctor, node, "sharding", DOCTOR_WORTH_KNOWING,
                    "its thread has been busy %.0f %% of the time %s: more shards (quorate "
                    "reshard) would spread the load over the nodes",
                    load.busy_share * 100, DOCTOR_LOAD_PERIOD);
    }
}

static void check_memory(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    struct doctor_cache cache;
    doctor_load_check_cache(text_on(page), &cache);
    doctor_find(doctor, node, "cache", cache.is_too_small ? DOCTOR_WORTH_KNOWING : DOCTOR_FINE,
                "%s", cache.text);
    if (metric(page, "quorate_maxmemory_refusing") > 0) {
        doctor_find(doctor, node, "maxmemory", DOCTOR_WRONG,
                    "its maxmemory is less than a node needs, so it refuses writes to all "
                    "databases with OOM. Send CONFIG SET maxmemory 0, and limit a cache with "
                    "`quorate keyspace alter NAME --quota SIZE --eviction POLICY`");
    }
    char text[DOCTOR_FINDING_SIZE];
    if (doctor_load_check_limits(text_on(page), text, sizeof text)) {
        doctor_find(doctor, node, "memory", DOCTOR_WORTH_KNOWING, "%s", text);
    }
    if (doctor_load_check_swap(text_on(page), text, sizeof text)) {
        doctor_find(doctor, node, "memory", DOCTOR_WORTH_KNOWING, "%s", text);
    }
}

static void check_crossing(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double writes = metric(page, "quorate_cross_shard_transactions_total");
    const double reads = metric(page, "quorate_cross_shard_reads_total");
    const double waits = metric(page, "quorate_cross_shard_lock_waits_total");
    if (writes + reads > 0) {
        doctor_find(
            doctor, node, "crossing", waits > writes ? DOCTOR_WORTH_KNOWING : DOCTOR_FINE,
            "%.0f transactions and %.0f reads have crossed shards, with %.0f waits for locks%s",
            writes, reads, waits,
            waits > writes ? ": give the keys that are used together one {hash tag}" : "");
    }
}

static void check_settings(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    static const char SAMPLE[] = "\nquorate_setting_changed{setting=\"";
    struct buf names = {0};
    for (const char *at = strstr(text_on(page), SAMPLE); at != NULL; at = strstr(at, SAMPLE)) {
        at += sizeof SAMPLE - 1;
        buf_append_format(&names, "%s%.*s", buf_size(&names) > 0 ? ", " : "",
                          (int)strcspn(at, "\"\n"), at);
    }
    if (buf_size(&names) > 0) {
        doctor_find(doctor, node, "settings", DOCTOR_WORTH_KNOWING,
                    "CONFIG SET has changed %.*s. It reaches only the node that gets it, and lasts "
                    "until that restarts: send it to every node, and again after a restart",
                    (int)buf_size(&names), (const char *)buf_bytes(&names).data);
    }
    buf_deinit(&names);
}

static void check_files(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double open = metric(page, "process_open_fds");
    const double most = metric(page, "process_max_fds");
    if (most < 0) {
        return; /* Only the first cell of a process reports its open files. */
    }
    const bool is_close = open > most * FILES_SHARE;
    doctor_find(doctor, node, "files", is_close ? DOCTOR_WRONG : DOCTOR_FINE,
                "%.0f of %.0f possible are open%s", open, most,
                is_close ? ": raise the limit (ulimit -n, LimitNOFILE), or clients are refused"
                         : "");
}

static void check_rocksdb(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    if (metric(page, "quorate_rocksdb_hooks_missing") > 0) {
        doctor_find(
            doctor, node, "rocksdb", DOCTOR_WORTH_KNOWING,
            "its RocksDB library bypasses a needed fix: see rocksdb_hook_missing in its log");
    }
}

static void check_expiry(struct doctor *doctor, int64_t node, const char *what, double unix_s)
{
    const double days = floor((unix_s - (double)clock_wall_ms() / 1000) / 86400);
    doctor_find(doctor, node, "tls", days < EXPIRY_DAYS ? DOCTOR_WRONG : DOCTOR_FINE,
                "its %s expires in %.0f days%s", what, days,
                days < EXPIRY_DAYS ? ": replace the files, which needs no restart" : "");
}

static void check_tls(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double own = metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"node\"}");
    const double ca = metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"ca\"}");
    const double serving =
        metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"serving\"}");
    const double serving_ca =
        metric(page, "quorate_tls_expiry_timestamp_seconds{certificate=\"serving_ca\"}");
    if (own >= 0) {
        check_expiry(doctor, node, own < ca ? "certificate" : "CA", fmin(own, ca));
    }
    if (serving_ca >= 0 && serving_ca < serving) {
        check_expiry(doctor, node, "serving chain's CA", serving_ca);
    }
    if (serving >= 0) {
        check_expiry(doctor, node, "serving certificate", serving);
    }
    if (metric(page, "quorate_tls_reload_failing") > 0) {
        doctor_find(
            doctor, node, "tls", DOCTOR_WRONG,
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
        doctor_find(
            doctor, node, "replicas", DOCTOR_WRONG,
            "%.0f backups or snapshots failed here, because a shard has another number of keys "
            "than it has counted: the log event key_count_mismatch names it. If no replica is "
            "sound, restore a backup, or keep the remaining keys with `quorate recover`",
            miscounted);
    }
    if (repaired > 0) {
        doctor_find(
            doctor, node, "replicas", DOCTOR_WRONG,
            "%.0f times data on this node differed from the other replicas and was repaired: have "
            "this machine's memory and disk tested",
            repaired);
    }
    if (differing > 0) {
        doctor_find(
            doctor, node, "replicas", DOCTOR_WRONG,
            "%.0f keys differ between replicas, and no majority agrees: `quorate inspect key` "
            "shows who holds what, and writing the key again resolves it",
            differing);
    }
    if (repaired <= 0 && differing <= 0 && miscounted <= 0) {
        doctor_find(doctor, node, "replicas", DOCTOR_FINE,
                    "no difference was found since the start");
    }
}

static void check_transfers(struct doctor *doctor, int64_t node, const struct doctor_page *page)
{
    const double stalled_s = metric(page, "quorate_transfer_stalled_seconds");
    if (stalled_s > STALLED_S) {
        doctor_find(
            doctor, node, "transfer", DOCTOR_WRONG,
            "the state transfer of a leaderless shard to it has made no progress for %.0f s: "
            "`transfer_begins` in its log names the shard and the source; check that node's log "
            "and the network between them",
            stalled_s);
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
            doctor_find(
                doctor, number, "lag", DOCTOR_WRONG,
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
        doctor_find(
            doctor, number, "answers", DOCTOR_WRONG,
            "a node without a cluster answers at %.200s: this node's data directory was lost or "
            "replaced; /readyz there says what it waits for",
            address);
    } else if (there != 0 && there != number) {
        doctor_find(doctor, number, "answers", DOCTOR_WRONG,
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
    check_settings(doctor, number, page);
    check_disk(doctor, number, page);
    check_space(doctor, number, page);
    doctor_quota_check_node(doctor, number, text_on(page));
    if (doctor->client != NULL) {
        check_clock(doctor, number, page);
    }
    doctor_time_check(doctor, number, text_on(page));
    doctor_clients_check(doctor, number, text_on(page));
    check_files(doctor, number, page);
    check_rocksdb(doctor, number, page);
    check_tls(doctor, number, page);
    check_replicas(doctor, number, page);
    check_transfers(doctor, number, page);
    doctor_links_check(doctor, number, text_on(page));
    check_lag(doctor, nodes, number, page);
    doctor_backup_collect(doctor, text_on(page));
    doctor_expiry_collect(text_on(page), doctor->held);
}

static void check_founding(struct doctor *doctor, int64_t number, const char *address)
{
    json_t *status = status_at(doctor, address);
    doctor_bootstrap_check(doctor, number, status);
    json_decref(status);
}

void doctor_check_node(struct doctor *doctor, const json_t *nodes, const json_t *node)
{
    const int64_t number = cluster_number(node, "number");
    const char *address = member_address(node);
    char error[DOCTOR_FINDING_SIZE] = "the others do not know its HTTP address";
    struct doctor_page page = {0};
    if (member_address_problem(node) != NULL) {
        doctor_find(doctor, number, "answers", DOCTOR_WORTH_KNOWING,
                    "not examined, and backups cannot read from it: %.300s",
                    member_address_problem(node));
        return;
    }
    const bool is_unheard = cluster_field_is(node, "state", "unreachable");
    const int wait_ms = doctor->client->timeout_ms;
    if (address == NULL || !fetch_page(is_unheard && wait_ms > UNHEARD_MS ? UNHEARD_MS : wait_ms,
                                       address, &page, error, sizeof error)) {
        doctor_find(doctor, number, "answers", DOCTOR_WRONG,
                    "%.200s: start it, or look at its log and network", error);
        return;
    }
    if (doctor_bootstrap_is_suspect(text_on(&page))) {
        check_founding(doctor, number, address);
    }
    const bool is_leaving = cluster_field_is(node, "member", "removing");
    if ((is_unheard || is_leaving) && !check_identity(doctor, number, address)) {
        buf_deinit(&page.text);
        return;
    }
    check_loop(doctor, number, &page);
    check_page(doctor, nodes, number, &page);
    buf_deinit(&page.text);
}

void doctor_check_own_node(struct doctor *doctor, const json_t *status, const char *metrics)
{
    const int64_t number = cluster_number(status, "self");
    struct doctor_page page = {0};
    buf_append(&page.text, bytes_of(metrics, strlen(metrics) + 1));
    doctor_bootstrap_check(doctor, number, status);
    check_page(doctor, json_object_get(status, "nodes"), number, &page);
    buf_deinit(&page.text);
}
