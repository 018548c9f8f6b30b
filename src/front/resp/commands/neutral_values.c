#include "front/resp/commands/neutral_values.h"

#include <string.h>

static const struct {
    const char *section;
    const char *fields; /* Each field ends with a space. */
} NEUTRAL_FIELDS[] = {
    {"SERVER",
     "monotonic_clock:POSIX atomicvar_api:c11-builtin gcc_version:0.0.0 process_supervised:no "
     "hz:10 configured_hz:10 lru_clock:0 executable:quorate config_file: "},
    {"MEMORY",
     "used_memory_overhead:0 used_memory_startup:0 allocator_muzzy:0 allocator_rss_ratio:1.00 "
     "allocator_rss_bytes:0 rss_overhead_ratio:1.00 rss_overhead_bytes:0 "
     "mem_not_counted_for_evict:0 mem_replication_backlog:0 "
     "mem_clients_slaves:0 mem_aof_buffer:0 mem_allocator:jemalloc "
     "mem_overhead_db_hashtable_rehashing:0 active_defrag_running:0 lazyfree_pending_objects:0 "
     "lazyfreed_objects:0 "},
    {"PERSISTENCE",
     "current_cow_peak:0 current_cow_size:0 current_cow_size_age:0 current_fork_perc:0.00 "
     "current_save_keys_processed:0 current_save_keys_total:0 rdb_last_bgsave_time_sec:-1 "
     "rdb_current_bgsave_time_sec:-1 rdb_saves:0 rdb_last_cow_size:0 "
     "rdb_last_load_keys_expired:0 rdb_last_load_keys_loaded:0 aof_last_rewrite_time_sec:-1 "
     "aof_current_rewrite_time_sec:-1 aof_rewrites_consecutive_failures:0 "
     "aof_last_cow_size:0 module_fork_in_progress:0 module_fork_last_cow_size:0 "
     "aof_base_size:0 aof_pending_rewrite:0 aof_buffer_length:0 "
     "aof_pending_bio_fsync:0 aof_delayed_fsync:0 "},
    {"STATS",
     "expired_stale_perc:0.00 expired_time_cap_reached_count:0 expire_cycle_cpu_milliseconds:0 "
     "migrate_cached_sockets:0 slave_expires_tracked_keys:0 "
     "active_defrag_hits:0 active_defrag_misses:0 active_defrag_key_hits:0 "
     "active_defrag_key_misses:0 total_active_defrag_time:0 current_active_defrag_time:0 "
     "unexpected_error_replies:0 dump_payload_sanitizations:0 "
     "io_threaded_reads_processed:0 io_threaded_writes_processed:0 "
     "reply_buffer_shrinks:0 reply_buffer_expands:0 "},
    {"REPLICATION", "master_replid2:0000000000000000000000000000000000000000 second_repl_offset:-1 "
                    "repl_backlog_size:0 repl_backlog_first_byte_offset:0 repl_backlog_histlen:0 "},
    {"CPU", "used_cpu_sys_children:0.000000 used_cpu_user_children:0.000000 "},
};

const struct neutral_setting neutral_settings[] = {
    {"acl-pubsub-default", "resetchannels"},
    {"aclfile", ""},
    {"active-defrag-cycle-max", "25"},
    {"active-defrag-cycle-min", "1"},
    {"active-defrag-ignore-bytes", "104857600"},
    {"active-defrag-max-scan-fields", "1000"},
    {"active-defrag-threshold-lower", "10"},
    {"active-defrag-threshold-upper", "100"},
    {"active-expire-effort", "1"},
    {"activedefrag", "no"},
    {"always-show-logo", "no"},
    {"aof-load-truncated", "yes"},
    {"aof-rewrite-cpulist", ""},
    {"aof-rewrite-incremental-fsync", "yes"},
    {"aof-timestamp-enabled", "no"},
    {"aof-use-rdb-preamble", "yes"},
    {"aof_rewrite_cpulist", ""},
    {"appenddirname", "appendonlydir"},
    {"appendfilename", "appendonly.aof"},
    {"auto-aof-rewrite-min-size", "67108864"},
    {"auto-aof-rewrite-percentage", "100"},
    {"bgsave-cpulist", ""},
    {"bgsave_cpulist", ""},
    {"bind-source-addr", ""},
    {"bio-cpulist", ""},
    {"bio_cpulist", ""},
    {"client-output-buffer-limit",
     "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"},
    {"client-query-buffer-limit", "1073741824"},
    {"cluster-allow-pubsubshard-when-down", "yes"},
    {"cluster-allow-reads-when-down", "no"},
    {"cluster-allow-replica-migration", "yes"},
    {"cluster-announce-bus-port", "0"},
    {"cluster-announce-hostname", ""},
    {"cluster-announce-human-nodename", ""},
    {"cluster-announce-ip", ""},
    {"cluster-announce-port", "0"},
    {"cluster-announce-tls-port", "0"},
    {"cluster-config-file", "nodes.conf"},
    {"cluster-link-sendbuf-limit", "0"},
    {"cluster-migration-barrier", "1"},
    {"cluster-node-timeout", "15000"},
    {"cluster-port", "0"},
    {"cluster-preferred-endpoint-type", "ip"},
    {"cluster-replica-no-failover", "no"},
    {"cluster-replica-validity-factor", "10"},
    {"cluster-require-full-coverage", "yes"},
    {"cluster-slave-no-failover", "no"},
    {"cluster-slave-validity-factor", "10"},
    {"crash-log-enabled", "yes"},
    {"crash-memcheck-enabled", "yes"},
    {"daemonize", "no"},
    {"dbfilename", "dump.rdb"},
    {"disable-thp", "yes"},
    {"dynamic-hz", "yes"},
    {"enable-debug-command", "no"},
    {"enable-module-command", "no"},
    {"enable-protected-configs", "no"},
    {"hide-user-data-from-log", "no"},
    {"hz", "10"},
    {"ignore-warnings", ""},
    {"io-threads", "1"},
    {"io-threads-do-reads", "no"},
    {"jemalloc-bg-thread", "yes"},
    {"latency-tracking", "yes"},
    {"latency-tracking-info-percentiles", "50 99 99.9"},
    {"lfu-decay-time", "1"},
    {"lfu-log-factor", "10"},
    {"locale-collate", ""},
    {"logfile", ""},
    {"loglevel", "notice"},
    {"masterauth", ""},
    {"masteruser", ""},
    {"max-new-connections-per-cycle", "10"},
    {"max-new-tls-connections-per-cycle", "1"},
    {"maxmemory-clients", "0"},
    {"maxmemory-eviction-tenacity", "10"},
    {"maxmemory-samples", "5"},
    {"min-replicas-max-lag", "10"},
    {"min-slaves-max-lag", "10"},
    {"min-slaves-to-write", "0"},
    {"no-appendfsync-on-rewrite", "no"},
    {"oom-score-adj", "no"},
    {"oom-score-adj-values", "0 200 800"},
    {"pidfile", ""},
    {"proc-title-template", "{title} {listen-addr} {server-mode}"},
    {"propagation-error-behavior", "ignore"},
    {"protected-mode", "no"},
    {"rdb-del-sync-files", "no"},
    {"rdb-save-incremental-fsync", "yes"},
    {"rdbchecksum", "yes"},
    {"rdbcompression", "no"},
    {"repl-backlog-size", "1048576"},
    {"repl-backlog-ttl", "3600"},
    {"repl-disable-tcp-nodelay", "no"},
    {"repl-diskless-load", "disabled"},
    {"repl-diskless-sync", "yes"},
    {"repl-diskless-sync-delay", "5"},
    {"repl-diskless-sync-max-replicas", "0"},
    {"repl-ping-replica-period", "10"},
    {"repl-ping-slave-period", "10"},
    {"repl-timeout", "60"},
    {"replica-announce-ip", ""},
    {"replica-announce-port", "0"},
    {"replica-announced", "yes"},
    {"replica-ignore-disk-write-errors", "no"},
    {"replica-ignore-maxmemory", "yes"},
    {"replica-lazy-flush", "no"},
    {"replica-priority", "100"},
    {"replica-serve-stale-data", "yes"},
    {"replicaof", ""},
    {"requirepass", ""},
    {"sanitize-dump-payload", "yes"},
    {"server-cpulist", ""},
    {"server_cpulist", ""},
    {"set-proc-title", "yes"},
    {"shutdown-on-sigint", "default"},
    {"shutdown-on-sigterm", "default"},
    {"shutdown-timeout", "10"},
    {"slave-announce-ip", ""},
    {"slave-announce-port", "0"},
    {"slave-ignore-maxmemory", "yes"},
    {"slave-lazy-flush", "no"},
    {"slave-priority", "100"},
    {"slave-serve-stale-data", "yes"},
    {"slaveof", ""},
    {"socket-mark-id", "0"},
    {"stop-writes-on-bgsave-error", "yes"},
    {"supervised", "no"},
    {"syslog-enabled", "no"},
    {"syslog-facility", "local0"},
    {"syslog-ident", "redis"},
    {"tcp-backlog", "511"},
    {"tcp-keepalive", "300"},
    {"tls-auth-clients", "no"},
    {"tls-ca-cert-dir", ""},
    {"tls-ca-cert-file", ""},
    {"tls-cert-file", ""},
    {"tls-ciphers", ""},
    {"tls-ciphersuites", ""},
    {"tls-client-cert-file", ""},
    {"tls-client-key-file", ""},
    {"tls-client-key-file-pass", ""},
    {"tls-cluster", "no"},
    {"tls-dh-params-file", ""},
    {"tls-key-file", ""},
    {"tls-key-file-pass", ""},
    {"tls-port", "0"},
    {"tls-prefer-server-ciphers", "no"},
    {"tls-protocols", ""},
    {"tls-replication", "no"},
    {"tls-session-cache-size", "20480"},
    {"tls-session-cache-timeout", "300"},
    {"tls-session-caching", "yes"},
    {NULL, NULL},
};

void neutral_fields_print(const char *section, struct buf *out)
{
    for (size_t i = 0; i < sizeof NEUTRAL_FIELDS / sizeof NEUTRAL_FIELDS[0]; i++) {
        const char *at =
            strcmp(NEUTRAL_FIELDS[i].section, section) == 0 ? NEUTRAL_FIELDS[i].fields : "";
        for (const char *end = strchr(at, ' '); end != NULL; end = strchr(at, ' ')) {
            buf_append(out, bytes_of(at, (size_t)(end - at)));
            buf_append_text(out, "\r\n");
            at = end + 1;
        }
    }
}
