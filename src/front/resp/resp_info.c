/* INFO. */
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_session.h"

/* What the sections are printed from. */
struct report {
    const struct front *front;
    const struct front_listener *listener;
    struct node_status status;
};

static uint64_t now_of(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

static const char *role_text(enum raft_role role)
{
    return role == RAFT_LEADER ? "leader" : role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static void info_server(struct buf *out, const struct report *report)
{
    const uint64_t up = (now_of(report->front) - report->front->started_at_ms) / 1000;
    buf_append_format(out, "# Server\r\nredis_version:7.2.0\r\nredis_mode:%s\r\n",
                      report->listener->is_standalone ? "standalone" : "cluster");
    buf_append_format(out, "quorate_version:%s\r\nrun_id:%s\r\ntcp_port:%u\r\n", QUORATE_VERSION,
                      report->front->run_id, (unsigned)report->front->listeners[0].port);
    buf_append_format(out, "process_id:%ld\r\nuptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
                      (long)report->front->process_id, (unsigned long long)up,
                      (unsigned long long)(up / 86400));
    buf_append_text(out, "arch_bits:64\r\nos:Linux\r\n");
}

static void info_clients(struct buf *out, const struct report *report)
{
    buf_append_format(out, "# Clients\r\nconnected_clients:%zu\r\nblocked_clients:%zu\r\n",
                      report->front->session_count, report->front->blocked_clients);
    buf_append_format(out, "requests_in_flight:%zu\r\n", report->status.waiting);
}

static void info_memory(struct buf *out, const struct report *report)
{
    (void)report;
    buf_append_text(out, "# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n");
}

static void info_persistence(struct buf *out, const struct report *report)
{
    (void)report;
    buf_append_text(out, "# Persistence\r\nloading:0\r\naof_enabled:1\r\nasync_loading:0\r\n");
}

static void info_stats(struct buf *out, const struct report *report)
{
    buf_append_format(out,
                      "# Stats\r\ntotal_connections_received:%llu\r\n"
                      "total_commands_processed:%llu\r\nrequests_forwarded:%llu\r\n",
                      (unsigned long long)(report->front->next_session_id - 1),
                      (unsigned long long)report->front->commands_processed,
                      (unsigned long long)report->status.forwarded);
}

/* Every node takes every command, so to a client each one is a master without replicas. */
static void info_replication(struct buf *out, const struct report *report)
{
    buf_append_format(out,
                      "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n"
                      "master_replid:%s\r\n",
                      report->front->run_id);
}

static void info_cluster(struct buf *out, const struct report *report)
{
    buf_append_format(out, "# Cluster\r\ncluster_enabled:%d\r\n",
                      report->listener->is_standalone ? 0 : 1);
}

/* Those that can be selected. Not how many keys they have: DBSIZE counts, and that takes time. */
static void info_keyspace(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Keyspace\r\n");
    for (size_t i = 0; i < node_keyspace_count(report->front->node); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(report->front->node, i);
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

static void info_listeners(struct buf *out, const struct report *report)
{
    buf_append_text(out, "# Listeners\r\n");
    for (size_t i = 0; i < report->front->listener_count; i++) {
        const struct front_listener *listener = &report->front->listeners[i];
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
    struct report report = {.front = front, .listener = call->resp->session->listener};
    node_status(front->node, &report.status);
    struct buf text = {0};
    for (size_t i = 0; i < sizeof info_sections / sizeof info_sections[0]; i++) {
        if (is_section_wanted(call, info_sections[i].name)) {
            buf_append_text(&text, buf_size(&text) > 0 ? "\r\n" : "");
            info_sections[i].print(&text, &report);
        }
    }
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
}
