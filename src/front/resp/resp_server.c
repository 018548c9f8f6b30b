/* Commands about the server: INFO, CONFIG, TIME. */
#include "base/glob.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_session.h"

#include <stdio.h>

/* --- INFO --- */

static uint64_t now_of(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

static const char *role_text(enum raft_role role)
{
    return role == RAFT_LEADER ? "leader" : role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static void info_server(struct buf *out,
                        const struct front *front,
                        const struct node_status *status)
{
    (void)status;
    const uint64_t up = (now_of(front) - front->started_at_ms) / 1000;
    buf_append_text(out, "# Server\r\nredis_version:7.2.0\r\nredis_mode:cluster\r\n");
    buf_append_format(out, "quorate_version:%s\r\nrun_id:%s\r\ntcp_port:%u\r\n", QUORATE_VERSION,
                      front->run_id, (unsigned)front->listeners[0].port);
    buf_append_format(out, "process_id:%ld\r\nuptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
                      (long)front->process_id, (unsigned long long)up,
                      (unsigned long long)(up / 86400));
    buf_append_text(out, "arch_bits:64\r\nos:Linux\r\n");
}

static void info_clients(struct buf *out,
                         const struct front *front,
                         const struct node_status *status)
{
    buf_append_format(out, "# Clients\r\nconnected_clients:%zu\r\nblocked_clients:0\r\n",
                      front->session_count);
    buf_append_format(out, "requests_in_flight:%zu\r\n", status->waiting);
}

static void info_memory(struct buf *out,
                        const struct front *front,
                        const struct node_status *status)
{
    (void)front;
    (void)status;
    buf_append_text(out, "# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n");
}

static void info_persistence(struct buf *out,
                             const struct front *front,
                             const struct node_status *status)
{
    (void)front;
    (void)status;
    buf_append_text(out, "# Persistence\r\nloading:0\r\naof_enabled:1\r\nasync_loading:0\r\n");
}

static void info_stats(struct buf *out, const struct front *front, const struct node_status *status)
{
    buf_append_format(out,
                      "# Stats\r\ntotal_connections_received:%llu\r\n"
                      "total_commands_processed:%llu\r\nrequests_forwarded:%llu\r\n",
                      (unsigned long long)(front->next_session_id - 1),
                      (unsigned long long)front->commands_processed,
                      (unsigned long long)status->forwarded);
}

/* Every node takes every command, so to a client each one is a master without replicas. */
static void info_replication(struct buf *out,
                             const struct front *front,
                             const struct node_status *status)
{
    (void)status;
    buf_append_format(out,
                      "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
                      "master_replid:%s\r\n",
                      front->run_id);
}

static void info_cluster(struct buf *out,
                         const struct front *front,
                         const struct node_status *status)
{
    (void)front;
    (void)status;
    buf_append_text(out, "# Cluster\r\ncluster_enabled:1\r\n");
}

/* Those that can be selected. Not how many keys they have: DBSIZE counts, and that takes time. */
static void info_keyspace(struct buf *out,
                          const struct front *front,
                          const struct node_status *status)
{
    (void)status;
    buf_append_text(out, "# Keyspace\r\n");
    for (size_t i = 0; i < node_keyspace_count(front->node); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(front->node, i);
        if (keyspace->number == CLUSTER_NUMBER_NONE) {
            continue;
        }
        buf_append_format(
            out, "db%u:name=%s,engine=%s,placement=%s,shards=%u,", (unsigned)keyspace->number,
            keyspace->name.text, cluster_engine_text(keyspace->engine),
            cluster_placement_text(keyspace->placement), (unsigned)keyspace->shard_count);
        if (keyspace->replication == CLUSTER_RF_ALL) {
            buf_append_text(out, "replication=all");
        } else if (keyspace->replication == CLUSTER_RF_GIVEN) {
            buf_append_text(out, "replication=given");
        } else {
            buf_append_format(out, "replication=%u", (unsigned)keyspace->replication);
        }
        buf_append_format(out, ",level=%s,floor=%s,value_size_max=%u%s\r\n",
                          cluster_level_text(keyspace->level), cluster_level_text(keyspace->floor),
                          (unsigned)keyspace->value_size_max,
                          keyspace->is_fully_ordered ? ",order=full" : "");
    }
}

static void info_listeners(struct buf *out,
                           const struct front *front,
                           const struct node_status *status)
{
    (void)status;
    buf_append_text(out, "# Listeners\r\n");
    for (size_t i = 0; i < front->listener_count; i++) {
        const struct front_listener *listener = &front->listeners[i];
        buf_append_format(out,
                          "listener%zu:name=%s,port=%u,moved=%s,requests=%llu,forwarded=%llu,"
                          "moved_answers=%llu\r\n",
                          i, listener->name, (unsigned)listener->port,
                          moved_rule_text(listener->moved), (unsigned long long)listener->requests,
                          (unsigned long long)listener->forwarded,
                          (unsigned long long)listener->moved_answers);
    }
}

/* Lets a tool that was given the RESP address find the HTTP one. */
static void info_http_address(struct buf *out, const struct front *front, node_id self)
{
    struct client_address addresses[LISTENERS_MAX];
    const size_t count =
        self != NODE_NONE ? node_client_addresses(front->node, self, addresses) : 0;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(addresses[i].name, "http") == 0) {
            const bool is_v6 = strchr(addresses[i].host, ':') != NULL;
            buf_append_format(out, "http_address:%s%s%s:%u\r\n", is_v6 ? "[" : "",
                              addresses[i].host, is_v6 ? "]" : "", (unsigned)addresses[i].port);
        }
    }
}

static void info_quorate(struct buf *out,
                         const struct front *front,
                         const struct node_status *status)
{
    buf_append_format(out,
                      "# Quorate\r\nnode:%u\r\nnodes:%zu\r\nbooted:%d\r\ncluster_id:%016llx\r\n",
                      status->self, status->peer_count, status->booted ? 1 : 0,
                      (unsigned long long)status->cluster_id);
    buf_append_format(out, "raft_role:%s\r\nleader:%u\r\nterm:%llu\r\n", role_text(status->role),
                      status->leader, (unsigned long long)status->term);
    buf_append_format(out, "commit_index:%llu\r\napplied_index:%llu\r\nelections:%llu\r\n",
                      (unsigned long long)status->commit_index,
                      (unsigned long long)status->applied_index,
                      (unsigned long long)status->elections);
    info_http_address(out, front, status->self);
}

static const struct info_section {
    const char *name; /* Upper case. */
    void (*print)(struct buf *out, const struct front *front, const struct node_status *status);
} info_sections[] = {
    {"SERVER", info_server},       {"CLIENTS", info_clients},
    {"MEMORY", info_memory},       {"PERSISTENCE", info_persistence},
    {"STATS", info_stats},         {"REPLICATION", info_replication},
    {"CLUSTER", info_cluster},     {"KEYSPACE", info_keyspace},
    {"LISTENERS", info_listeners}, {"QUORATE", info_quorate},
};

static bool is_section_wanted(const struct call *call, const char *name)
{
    if (call->arg_count == 1) {
        return true;
    }
    for (size_t i = 1; i < call->arg_count; i++) {
        const struct bytes word = call->args[i];
        if (bytes_equal_word(word, name) || bytes_equal_word(word, "ALL") ||
            bytes_equal_word(word, "DEFAULT") || bytes_equal_word(word, "EVERYTHING")) {
            return true;
        }
    }
    return false;
}

void answer_info(struct call *call)
{
    const struct front *front = call->resp->session->front;
    struct node_status status;
    node_status(front->node, &status);
    struct buf text = {0};
    for (size_t i = 0; i < sizeof info_sections / sizeof info_sections[0]; i++) {
        if (is_section_wanted(call, info_sections[i].name)) {
            buf_append_text(&text, buf_size(&text) > 0 ? "\r\n" : "");
            info_sections[i].print(&text, front, &status);
        }
    }
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
}

void answer_time(struct call *call)
{
    const struct env *env = call->resp->session->front->env;
    const uint64_t ms = env->wall_ms(env->context);
    char text[32];
    resp_print_array(call->out, 2);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms / 1000));
    resp_print_text(call->out, text);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms % 1000 * 1000));
    resp_print_text(call->out, text);
}

void answer_role(struct call *call)
{
    resp_print_array(call->out, 3);
    resp_print_text(call->out, "master");
    resp_print_integer(call->out, 0);
    resp_print_array(call->out, 0);
}

/* --- CONFIG --- */

/* What clients and benchmarks ask for, with what is true here under Redis' names. NULL values are
 * filled in from the front. */
static const struct config_row {
    const char *name;
    const char *value;
} config_rows[] = {
    {"appendfsync", "always"},
    {"appendonly", "yes"},
    {"databases", NULL},
    {"dir", NULL},
    {"maxclients", NULL},
    {"maxmemory", "0"},
    {"maxmemory-policy", "noeviction"},
    {"notify-keyspace-events", "AKE"},
    {"port", NULL},
    {"proto-max-bulk-len", NULL},
    {"save", ""},
    {"slave-read-only", "no"},
    {"slowlog-log-slower-than", NULL},
    {"timeout", NULL},
};

#define CONFIG_ROW_COUNT (sizeof config_rows / sizeof config_rows[0])

static bool is_row_wanted(const struct call *call, const char *name)
{
    for (size_t i = 2; i < call->arg_count; i++) {
        if (glob_matches(call->args[i], bytes_of_text(name), GLOB_IGNORE_CASE)) {
            return true;
        }
    }
    return false;
}

/* What SELECT takes is below it; not all of that need be there. */
static unsigned databases_of(const struct front *front)
{
    unsigned count = 0;
    for (size_t i = 0; i < node_keyspace_count(front->node); i++) {
        const uint16_t number = node_keyspace_at(front->node, i)->number;
        count = number != CLUSTER_NUMBER_NONE && number >= count ? number + 1U : count;
    }
    return count;
}

static void print_config_value(struct call *call, const struct config_row *row)
{
    const struct front *front = call->resp->session->front;
    const struct bytes name = bytes_of_text(row->name);
    if (row->value != NULL) {
        resp_print_text(call->out, row->value);
        return;
    }
    if (bytes_equal_word(name, "DIR")) {
        resp_print_text(call->out, front->data_directory == NULL ? "" : front->data_directory);
        return;
    }
    long long value = (long long)front->value_size_max;
    if (bytes_equal_word(name, "PORT")) {
        value = front->listeners[0].port;
    } else if (bytes_equal_word(name, "DATABASES")) {
        value = databases_of(front);
    } else if (bytes_equal_word(name, "MAXCLIENTS")) {
        value = (long long)front->clients_max;
    } else if (bytes_equal_word(name, "TIMEOUT")) {
        value = (long long)(front->idle_timeout_ms / 1000); /* Redis counts seconds. */
    } else if (bytes_equal_word(name, "SLOWLOG-LOG-SLOWER-THAN")) {
        value = front->slow_log.least_us > 0 ? (long long)front->slow_log.least_us : -1;
    }
    char text[32];
    (void)snprintf(text, sizeof text, "%lld", value);
    resp_print_text(call->out, text);
}

void answer_config_get(struct call *call)
{
    size_t wanted = 0;
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        wanted += is_row_wanted(call, config_rows[i].name) ? 1 : 0;
    }
    resp_print_map(call->out, call->protocol, wanted);
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        if (is_row_wanted(call, config_rows[i].name)) {
            resp_print_text(call->out, config_rows[i].name);
            print_config_value(call, &config_rows[i]);
        }
    }
}

/* Redis' classes of events, but for misses and new keys, of which nobody is told. */
static bool are_always_told(struct bytes classes)
{
    static const char TOLD[] = "AKEg$lshzxetd";
    for (size_t i = 0; i < classes.size; i++) {
        if (memchr(TOLD, classes.data[i], sizeof TOLD - 1) == NULL) {
            return false;
        }
    }
    return classes.size > 0;
}

/* Programs set what they rely on when they start: that is fine where it is so anyway. */
static bool is_so_already(struct bytes name, struct bytes value)
{
    if (bytes_equal_word(name, "NOTIFY-KEYSPACE-EVENTS")) {
        return are_always_told(value);
    }
    for (size_t i = 0; i < CONFIG_ROW_COUNT; i++) {
        const struct config_row *row = &config_rows[i];
        if (row->value != NULL && glob_matches(bytes_of_text(row->name), name, GLOB_IGNORE_CASE)) {
            return bytes_equal(value, bytes_of_text(row->value));
        }
    }
    return false;
}

/* All of them, or none. */
void answer_config_set(struct call *call)
{
    struct slow_log *slow_log = &call->resp->session->front->slow_log;
    uint64_t least_us = slow_log->least_us;
    if (call->arg_count % 2 == 1) {
        (void)call_syntax_error(call);
        return;
    }
    for (size_t i = 2; i < call->arg_count; i += 2) {
        if (bytes_equal_word(call->args[i], "SLOWLOG-LOG-SLOWER-THAN")) {
            int64_t us = 0;
            if (!call_integer(call, call->args[i + 1], &us)) {
                return;
            }
            least_us = us < 0 ? 0 : us == 0 ? 1 : (uint64_t)us; /* Redis: none, all. */
        } else if (!is_so_already(call->args[i], call->args[i + 1])) {
            resp_print_error_format(call->out, "ERR",
                                    "CONFIG SET changes slowlog-log-slower-than only: other "
                                    "settings are flags, environment or file of `quorate serve`");
            return;
        }
    }
    slow_log->least_us = least_us;
    resp_print_status(call->out, bytes_of_text("OK"));
}

void answer_config_resetstat(struct call *call)
{
    call->resp->session->front->commands_processed = 0;
    resp_print_status(call->out, bytes_of_text("OK"));
}
