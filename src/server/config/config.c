#include "server/config/config.h"

#include "base/err.h"
#include "base/limits.h"
#include "base/os/log.h"
#include "cli/text/text_file.h"
#include "compat/common/node/policy.h"
#include "compat/common/server/profile.h"
#include "core/cluster/map.h"
#include "server/config/address_check.h"
#include "server/config/cell_config.h"
#include "server/memory/cgroup.h"
#include "server/probe.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Before it founds a cluster, an empty node waits for members of an existing one to connect. On
 * loopback this shorter wait suffices, because members redial a loopback address every 50 ms, and
 * others every 500 ms (net/peer/peer_link.c). */
#define FOUNDING_WAIT_LOOPBACK_MS 250

#define PORT_APPLICATIONS    7483
#define APPLICATION_LISTENER "name=standalone,listen=127.0.0.1:7483,mode=standalone,hello=redis"

void config_default_data_directory(char *out, size_t size)
{
    const char *data = getenv("XDG_DATA_HOME");
    const char *home = getenv("HOME");
    if (geteuid() == 0) {
        (void)snprintf(out, size, "/var/lib/quorate");
    } else if (data != NULL && data[0] == '/') {
        (void)snprintf(out, size, "%s/quorate", data);
    } else {
        (void)snprintf(out, size, "%s/.local/share/quorate", home != NULL ? home : "");
    }
}

int config_log_level(const char *text)
{
    const char *names[] = {"debug", "info", "warn", "error"};
    const int levels[] = {LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(text, names[i]) == 0) {
            return levels[i];
        }
    }
    return LOG_OFF;
}

/* Does not use realpath, because the directory may not exist yet. */
static bool absolute_path(const char *path, char *out, size_t size)
{
    char here[PATH_MAX] = "";
    if (path[0] != '/' && getcwd(here, sizeof here) == NULL) {
        return false;
    }
    const int length =
        path[0] == '/' ? snprintf(out, size, "%s", path) : snprintf(out, size, "%s/%s", here, path);
    return length > 0 && (size_t)length < size;
}

/* Turns the addresses of --cluster into those of --join, so that the node joins instead of
 * founding. */
static void join_founders(struct node_options *node)
{
    for (size_t i = 0; i < node->address_count && i < NODES_MAX; i++) {
        memcpy(node->contacts[node->contact_count++], node->addresses[i], NODE_ADDRESS_SIZE_MAX);
    }
    memcpy(node->addresses[0], node->self, NODE_ADDRESS_SIZE_MAX);
    node->address_count = 1;
}

/* Splits the list and finds our own address in it. */
static bool read_cluster(const struct options *options,
                         struct node_options *node,
                         char *error,
                         size_t size)
{
    const char *peer = options_text(options, "peer");
    const char *given =
        options_is_set(options, "advertise") ? options_text(options, "advertise") : peer;
    struct address address = {0};
    (void)address_parse(peer, &address); /* Validated earlier. */
    const char *problem = address_read(bytes_of_text(given), address.port, &address);
    char self[ADDRESS_SIZE_MAX] = "";
    address_format(&address, self);
    if (problem != NULL || strlen(self) >= sizeof node->self) {
        (void)snprintf(error, size, "advertise: '%.100s' is not an address HOST:PORT: %s", given,
                       problem != NULL ? problem : "it is too long");
        return false;
    }
    memcpy(node->self, self, strlen(self) + 1);
    const char *list = options_text(options, "cluster");
    bool has_self = list[0] == '\0';
    for (const char *at = list[0] != '\0' ? list : self; at != NULL;) {
        const char *comma = strchr(at, ',');
        const size_t length = comma != NULL ? (size_t)(comma - at) : strlen(at);
        if (node->address_count == CLUSTER_NODES_MAX) {
            (void)snprintf(error, size, "cluster: more than %d addresses", CLUSTER_NODES_MAX);
            return false;
        }
        char *slot = node->addresses[node->address_count++];
        (void)snprintf(slot, NODE_ADDRESS_SIZE_MAX, "%.*s", (int)length, at);
        for (size_t i = 0; i + 1 < node->address_count; i++) {
            if (strcmp(node->addresses[i], slot) == 0) {
                (void)snprintf(error, size, "cluster: %s appears twice in the list", slot);
                return false;
            }
        }
        has_self = has_self || strcmp(slot, self) == 0;
        at = comma != NULL ? comma + 1 : NULL;
    }
    const bool auto_joins = list[0] != '\0' && options_switch(options, "auto-join");
    node->joins_formed = node->joins_formed || auto_joins;
    if (!has_self && auto_joins) {
        join_founders(node);
        return true;
    }
    if (!has_self) {
        (void)snprintf(error, size,
                       "cluster: this node's own peer address %s is not in the list; give it as "
                       "written there with --advertise, and listen with --peer 0.0.0.0 if the "
                       "others are on other hosts; a node that has data needs no list",
                       self);
    }
    return has_self;
}

/* Reads the settings of a node that joins a cluster (--join, --await-invite), and the zone. */
static bool read_contacts(const struct options *options,
                          struct node_options *node,
                          char *error,
                          size_t size)
{
    const char *list = options_text(options, "join");
    node->await_invite = options_switch(options, "await-invite");
    if (options_text(options, "cluster")[0] != '\0' && (list[0] != '\0' || node->await_invite)) {
        (void)snprintf(error, size,
                       "%s: a node either forms a new cluster (--cluster) or joins an existing "
                       "one; choose one",
                       list[0] != '\0' ? "join" : "await-invite");
        return false;
    }
    for (const char *at = list[0] != '\0' ? list : NULL; at != NULL;) {
        const char *comma = strchr(at, ',');
        const size_t length = comma != NULL ? (size_t)(comma - at) : strlen(at);
        if (node->contact_count == NODES_MAX) {
            (void)snprintf(error, size, "join: more than %d addresses", NODES_MAX);
            return false;
        }
        char *slot = node->contacts[node->contact_count++];
        (void)snprintf(slot, NODE_ADDRESS_SIZE_MAX, "%.*s", (int)length, at);
        if (strcmp(slot, node->self) == 0) {
            (void)snprintf(error, size,
                           "join: %s is this node's own peer address; name members of the cluster",
                           slot);
            return false;
        }
        at = comma != NULL ? comma + 1 : NULL;
    }
    const char *zone = options_text(options, "zone");
    struct cluster_name name;
    if (cluster_name_set(&name, bytes_of_text(zone)) != Q_OK) {
        (void)snprintf(error, size,
                       "zone: '%.80s' is not up to 63 letters, digits, '.', '_' and '-'", zone);
        return false;
    }
    (void)snprintf(node->zone, sizeof node->zone, "%s", zone);
    return true;
}

/* Any failure may pass: a resolver that has no network yet can also deny that a name exists. */
static bool resolve(struct config *config,
                    const char *name,
                    const struct address *address,
                    struct sockaddr_storage *out_where,
                    char *error,
                    size_t size)
{
    if (!address_resolve(address, out_where)) {
        config->failure_may_pass = true;
        (void)snprintf(error, size, "%s: no such host: %.200s", name, address->host);
        return false;
    }
    return true;
}

/* Refuses an address that other hosts can reach unless it is protected. Without TLS, anyone who can
 * intercept the traffic controls the data, even if passwords are set. */
static bool check_address(const struct options *options,
                          struct config *config,
                          const char *name,
                          const struct address *address,
                          char *error,
                          size_t size)
{
    struct sockaddr_storage where;
    if (!resolve(config, name, address, &where, error, size)) {
        return false;
    }
    const char *missing = tls_config_exposure(options, strcmp(name, "peer") == 0);
    if (!address_is_loopback(&where) && missing != NULL && !options_switch(options, "insecure")) {
        (void)snprintf(error, size,
                       "%s: others can reach %.200s:%u, and could read and change all "
                       "data; %s, or allow that with --insecure",
                       name, address->host, (unsigned)address->port, missing);
        return false;
    }
    return true;
}

static bool check_exposure(const struct options *options,
                           struct config *config,
                           const char *name,
                           struct address *out_address,
                           char *error,
                           size_t size)
{
    const char *text = options_text(options, name);
    if (!address_parse(text, out_address)) {
        (void)snprintf(error, size, "%s: not an address HOST:PORT: %.200s", name, text);
        return false;
    }
    return check_address(options, config, name, out_address, error, size);
}

static bool has_application_port(const char *text)
{
    struct address address;
    return address_parse(text, &address) && address.port == PORT_APPLICATIONS;
}

/* Whether the node opens the port for applications unasked. It leaves the port to its own other
 * listeners, to those of its cells, and to a listed node, which may be on this machine. */
static bool opens_application_port(const struct options *options, const struct node_options *node)
{
    bool is_needed = has_application_port(options_text(options, "http")) ||
                     has_application_port(options_text(options, "peer")) ||
                     (options_number(options, "cells") > 1 &&
                      options_number(options, "cell-port-step") <= PORT_APPLICATIONS - PORT_RESP);
    for (size_t i = 0; i < node->address_count; i++) {
        is_needed = is_needed || has_application_port(node->addresses[i]);
    }
    for (size_t i = 0; i < node->contact_count; i++) {
        is_needed = is_needed || has_application_port(node->contacts[i]);
    }
    return !is_needed && !options_is_given(options, "listen") &&
           !options_is_given(options, "listener");
}

static bool read_listeners(struct options *options, struct config *config, char *error, size_t size)
{
    if (!options_is_set(options, "listen")) {
        if (options_is_set(options, "listener")) {
            (void)snprintf(error, size, "listener: a profile needs --listen as well");
            return false;
        }
        return true; /* No Redis clients. */
    }
    struct address own = {0};
    struct address default_listen;
    struct http_addresses http = {0};
    (void)address_parse(config->node.self, &own); /* Validated by read_cluster. */
    config->has_default_shards = !options_is_given(options, "shards");
    const bool has_default_listener = opens_application_port(options, &config->node);
    if (has_default_listener) {
        options_set_default(options, "listener", APPLICATION_LISTENER);
    }
    if (!check_exposure(options, config, "listen", &default_listen, error, size) ||
        !listeners_from_options(options, own.host, config->listeners, &config->listener_count,
                                &http, (struct option_error){error, size})) {
        return false;
    }
    config->listeners[config->listener_count - 1].is_optional = has_default_listener;
    config->http[0].advertise = http.advertise;
    config->http[0].published = http.published;
    for (size_t i = 1; i < config->listener_count; i++) {
        char name[LISTENER_NAME_SIZE + 16];
        (void)snprintf(name, sizeof name, "listener '%s'", config->listeners[i].name);
        if (!check_address(options, config, name, &config->listeners[i].listen, error, size)) {
            return false;
        }
    }
    return true;
}

static bool read_native_http(const struct options *options,
                             struct config *config,
                             char *error,
                             size_t size)
{
    if (!options_is_set(options, "http")) {
        return true;
    }
    struct http_listener_config *listener = &config->http[config->http_count++];
    /* Keeps the addresses that --listener may have set. */
    *listener = (struct http_listener_config){.advertise = listener->advertise,
                                              .published = listener->published,
                                              .name = LISTENER_HTTP,
                                              .kind = SESSION_HTTP,
                                              .dialect = &http_native};
    if (!check_exposure(options, config, "http", &listener->listen, error, size)) {
        return false;
    }
    struct address own = {0};
    (void)address_parse(config->node.self, &own); /* Validated by read_cluster. */
    if (listener->advertise.host[0] == '\0') {
        listener->advertise = listener_default_advertise(&listener->listen, own.host);
    }
    return true;
}

/* Reads the profile's client port and the peer port. They need no --insecure; the node warns at
 * startup that they are open. */
static bool read_profile_ports(const struct options *options,
                               const struct profile *profile,
                               const struct profile_start *start,
                               struct config *config,
                               char *error,
                               size_t size)
{
    struct http_listener_config *listener = &config->http[config->http_count++];
    *listener = (struct http_listener_config){.name = profile->name,
                                              .kind = profile->kind,
                                              .dialect = profile->dialect,
                                              .listen = start->own,
                                              .advertise = start->own};
    if (options_is_set(options, "bind")) {
        (void)snprintf(listener->listen.host, sizeof listener->listen.host, "%s",
                       options_text(options, "bind"));
    }
    (void)address_parse(options_text(options, "peer"), &config->peer); /* Validated earlier. */
    config->profile = profile->name;
    config->node.policy = &DIALECT_POLICY;
    config->node.own = start->own_keyspace;
    config->node.partition_size = start->partition_size;
    config->node.linger_ms = 0; /* The older systems' clients expect replicas to follow at once. */
    if (profile->tune != NULL) {
        profile->tune(&config->node);
    }
    struct sockaddr_storage where;
    return resolve(config, profile->name, &listener->listen, &where, error, size) &&
           resolve(config, "peer", &config->peer, &where, error, size);
}

/* The longest leader lease (for --lease-reads) that does not delay an election. */
static uint32_t lease_ms_for(uint32_t election_min_ms)
{
    return election_min_ms < RAFT_LEASE_MS_MAX ? election_min_ms : RAFT_LEASE_MS_MAX;
}

static void read_numbers(const struct options *options, struct node_options *node)
{
    node->linger_ms = (uint32_t)options_number(options, "linger-ms");
    node->background_rate = options_number(options, "background-rate");
    node->heartbeat_ms = (uint32_t)options_number(options, "heartbeat-ms");
    node->election_min_ms = (uint32_t)options_number(options, "election-min-ms");
    node->election_max_ms = (uint32_t)options_number(options, "election-max-ms");
    node->quiet_after_ms = (uint32_t)options_number(options, "quiet-after-ms");
    node->lease_ms =
        options_switch(options, "lease-reads") ? lease_ms_for(node->election_min_ms) : 0;
    node->request_timeout_ms = (uint32_t)options_number(options, "request-timeout-ms");
    node->shard_count = (uint32_t)options_number(options, "shards");
    node->replication = (uint32_t)options_number(options, "replication");
    node->awaits_restore = options_switch(options, "await-restore");
    node->value_size_max = options_number(options, "value-size-max");
    node->bitmap_size_max = (uint32_t)options_number(options, "bitmap-size-max");
    node->scripts_off = !options_switch(options, "scripts");
    node->script_time_ms = (uint32_t)options_number(options, "script-time-ms");
    node->script_memory_max = (size_t)options_number(options, "script-memory-max");
    node->log_keep_bytes = options_number(options, "log-keep-bytes");
    node->wal_segment_size = options_number(options, "wal-segment-size");
    node->checksum_every_ms = (uint32_t)options_number(options, "checksum-every-ms");
    node->dead_after_ms = (uint32_t)options_number(options, "dead-after-ms");
    node->replace_after_ms = (uint32_t)options_number(options, "replace-after-ms");
    node->removed_wait_ms = (uint32_t)options_number(options, "removed-wait-ms");
    node->replaces_stopped = options_switch(options, "replace-stopped");
    node->gives_up_lost = options_switch(options, "give-up-lost");
    node->rebuilds_map = options_switch(options, "rebuild-map");
    node->policy = node->rebuilds_map ? &DIALECT_POLICY : NULL;
    node->moves_max = (uint32_t)options_number(options, "moves-max");
    node->prefer_after_ms = (uint32_t)options_number(options, "prefer-leader-ms");
    node->reshard_pace = (uint32_t)options_number(options, "reshard-pace");
    node->parked_max = options_number(options, "waiting-max");
    node->preloads = options_switch(options, "preload");
    node->rejoin = true;
    node->resume_alone = options_switch(options, "resume-alone");
    node->hint_bytes_max = options_number(options, "hint-bytes-max");
}

/* Call it after `node->self` is set. */
static void read_founding(const struct options *options, struct node_options *node)
{
    struct address self;
    const bool is_local = address_parse(node->self, &self) && address_names_loopback(self.host);
    const bool is_default = !options_is_given(options, "founding-wait-ms");
    node->founding_wait_ms = is_local && is_default
                                 ? FOUNDING_WAIT_LOOPBACK_MS
                                 : (uint32_t)options_number(options, "founding-wait-ms");
    node->boots_by_majority = strcmp(options_text(options, "bootstrap"), "majority") == 0;
    node->never_founds = strcmp(options_text(options, "bootstrap"), "never") == 0;
}

static bool check_times(const struct node_options *node, char *error, size_t error_size)
{
    if (node->election_min_ms < 2 * node->heartbeat_ms) {
        (void)snprintf(error, error_size,
                       "election-min-ms (%u) must be at least twice heartbeat-ms (%u): one lost "
                       "heartbeat must not start an election",
                       node->election_min_ms, node->heartbeat_ms);
        return false;
    }
    if (node->election_max_ms <= node->election_min_ms) {
        (void)snprintf(error, error_size,
                       "election-max-ms (%u) must be above election-min-ms (%u): equal time-outs "
                       "split every vote",
                       node->election_max_ms, node->election_min_ms);
        return false;
    }
    if (node->replace_after_ms > 0 && node->replace_after_ms < node->dead_after_ms) {
        (void)snprintf(error, error_size,
                       "replace-after-ms (%u) must not be below dead-after-ms (%u): a node is "
                       "replaced only when it counts as dead; 0 switches it off",
                       node->replace_after_ms, node->dead_after_ms);
        return false;
    }
    return true;
}

static void read_disk(const struct options *options, struct config *config)
{
    const bool is_auto = strcmp(options_text(options, "disk-reserve"), OPTION_AUTO) == 0;
    config->disk_reserve = is_auto ? DISK_RESERVE_AUTO : options_number(options, "disk-reserve");
    config->heals_damage = options_switch(options, "heal-damage");
}

/* Any failure may pass: a file may be late or half written, and the clock may not be set yet. */
static bool check_tls_files(struct config *config, char *error, size_t size)
{
    char reason[700];
    struct tls_context *for_peers = NULL;
    struct tls_context *for_clients = NULL;
    if (config->tls.is_on &&
        !tls_config_load(&config->tls, &for_peers, &for_clients, reason, sizeof reason)) {
        (void)snprintf(error, size, "tls: %s", reason);
        config->failure_may_pass = true;
        return false;
    }
    tls_context_release(for_peers);
    tls_context_release(for_clients);
    return true;
}

static bool read_admin_password(struct options *options,
                                struct config *config,
                                char *error,
                                size_t size)
{
    if (!options_is_set(options, "admin-password-file") || options_switch(options, "skip-auth")) {
        return true;
    }
    struct buf password = {0};
    char reason[600] = "a password has at most 512 bytes";
    const bool is_read = text_file_read_secret(options_text(options, "admin-password-file"),
                                               &password, reason, sizeof reason) &&
                         buf_size(&password) <= PASSWORD_SIZE_MAX;
    if (is_read) {
        memcpy(config->admin_password, buf_bytes(&password).data, buf_size(&password));
        config->node.joins_need_users = true;
        const char *doubt = text_secret_warning(buf_bytes(&password));
        if (doubt != NULL) {
            options_warn(options, "admin-password-file: %s", doubt);
        }
    } else {
        (void)snprintf(error, size, "admin-password-file: %s", reason);
        config->failure_may_pass = true;
    }
    buf_deinit(&password);
    return is_read;
}

static bool read_http_hosts(const struct options *options,
                            struct config *config,
                            char *error,
                            size_t size)
{
    if (!http_hosts_read(options, config->http_hosts, (struct option_error){error, size})) {
        return false;
    }
    struct address own = {0};
    (void)address_parse(config->node.self, &own); /* Validated by read_cluster. */
    http_hosts_add(config->http_hosts, own.host);
    for (size_t i = 0; i < config->http_count; i++) {
        http_hosts_add(config->http_hosts, config->http[i].listen.host);
        http_hosts_add(config->http_hosts, config->http[i].advertise.host);
        http_hosts_add(config->http_hosts, config->http[i].published.host);
    }
    return true;
}

static bool read_upgrade_without(const struct options *options,
                                 struct config *config,
                                 char *error,
                                 size_t error_size)
{
    const char *text = options_text(options, "upgrade-without");
    if (!absent_members_parse(bytes_of_text(text), &config->upgrade_without)) {
        (void)snprintf(error, error_size,
                       "upgrade-without: '%s' is neither node numbers, such as 2,5, nor all", text);
        return false;
    }
    return true;
}

bool config_from_options(struct options *options,
                         struct config *config,
                         char *error,
                         size_t error_size)
{
    *config = (struct config){0};
    const struct profile *profile = NULL;
    struct profile_start start;
    if (!profile_apply(options, &profile, &start, error, error_size)) {
        return false;
    }
    const bool is_log_limited = options_is_given(options, "log-keep-bytes");
    config->node.log_retain_min = is_log_limited ? 0 : LOG_RETAIN_MIN;
    if (!memory_budget_plan(options, cgroup_memory_limit(""), &config->memory, error, error_size)) {
        return false;
    }
    read_numbers(options, &config->node);
    if (!check_times(&config->node, error, error_size) ||
        !probe_name_check(options_text(options, "probe-socket"), error, error_size) ||
        !read_cluster(options, &config->node, error, error_size) ||
        !read_contacts(options, &config->node, error, error_size) ||
        !tls_config_read(options, config->node.self, &config->tls, error, error_size) ||
        !check_tls_files(config, error, error_size) ||
        !read_admin_password(options, config, error, error_size) ||
        !read_listeners(options, config, error, error_size) ||
        !read_native_http(options, config, error, error_size)) {
        return false;
    }
    if (profile != NULL
            ? !read_profile_ports(options, profile, &start, config, error, error_size)
            : !check_exposure(options, config, "peer", &config->peer, error, error_size)) {
        return false;
    }
    if (!absolute_path(options_text(options, "data-dir"), config->data_directory,
                       sizeof config->data_directory)) {
        (void)snprintf(error, error_size, "data-dir: the path is too long");
        return false;
    }
    config->connections_max = options_number(options, "clients-max");
    config->table_memory = options_number(options, "table-memory");
    read_disk(options, config);
    read_founding(options, &config->node);
    config->client_memory_max = options_number(options, "client-memory-max");
    config->idle_timeout_ms = (uint32_t)options_number(options, "idle-timeout-ms");
    config->slow_log_us = options_number(options, "slow-log-us");
    config->is_insecure = options_switch(options, "insecure");
    config->skips_auth = options_switch(options, "skip-auth");
    (void)snprintf(config->probe_socket, sizeof config->probe_socket, "%s",
                   options_text(options, "probe-socket"));
    config->drain_ms = (uint32_t)options_number(options, "drain-ms");
    config->log_level = config_log_level(options_text(options, "log-level"));
    config->log_json = strcmp(options_text(options, "log-format"), "json") == 0;
    config->cell_count = options_number(options, "cells");
    /* With a profile, a request may make the node restart right after its reply. So replies are
     * written at once, not by the send thread. */
    config->has_send_thread = profile == NULL && options_switch(options, "send-thread");
    config->gives_up_cells = options_switch(options, "give-up-cells");
    config->cell_port_step = (uint32_t)options_number(options, "cell-port-step");
    if (!read_http_hosts(options, config, error, error_size) ||
        !read_upgrade_without(options, config, error, error_size) ||
        !cell_config_check(config, error, error_size) ||
        !address_check(options, config, error, error_size)) {
        return false;
    }
    return true;
}
