/* The configuration of `quorate serve`: its settings, parsed and checked against each other. */
#ifndef Q_SERVER_CONFIG_CONFIG_H
#define Q_SERVER_CONFIG_CONFIG_H

#include "front/acl/password.h"
#include "front/session/session.h"
#include "net/address.h"
#include "node/control/membership/old_data/member_wait.h"
#include "node/node.h"
#include "server/config/http_hosts.h"
#include "server/config/listener_config.h"
#include "server/config/memory_budget.h"
#include "server/config/options.h"
#include "server/config/tls_config.h"

/* Exit codes (docs/reference/cli.md). Those of the tools are in enum cli_exit. */
enum exit_code { EXIT_OK = 0, EXIT_ERROR = 1, EXIT_USAGE = 2, EXIT_LOCKED = 3, EXIT_TRY_AGAIN = 7 };

extern const struct option_table serve_options;

/* One for the native interface and one for a profile. */
#define HTTP_LISTENERS_MAX 2

/* Each cell is a node of the cluster, so CLUSTER_NODES_MAX allows eight processes of this size. */
#define PROCESS_CELLS_MAX 16

/* A value of `disk_reserve`: the free space to keep is derived from the size of the data. */
#define DISK_RESERVE_AUTO UINT64_MAX

struct http_listener_config {
    const char *name; /* LISTENER_HTTP, or the name of the profile (dialect). */
    enum session_kind kind;
    const struct http_dialect *dialect; /* Only for SESSION_HTTP. */
    struct address listen;
    struct address advertise; /* Advertised unless it is a wildcard. */
    struct address published; /* For browsers outside the nodes' network; an empty host = none. */
};

struct config {
    const char *profile;                                  /* NULL = none. */
    char data_directory[512];                             /* Absolute. */
    struct listener_config listeners[RESP_LISTENERS_MAX]; /* The default one first. */
    bool has_default_shards;                              /* --shards was not given. */
    size_t listener_count;                                /* 0 = no Redis clients. */
    struct http_listener_config http[HTTP_LISTENERS_MAX];
    size_t http_count;
    char http_hosts[HTTP_HOSTS_SIZE]; /* For struct front. */
    struct address peer;
    struct tls_config tls;
    bool is_insecure;         /* --insecure was given. */
    struct node_options node; /* Complete except for the seed. */
    char probe_socket[64];    /* Empty = none. */
    size_t cell_count;
    uint32_t cell_port_step;
    uint32_t idle_timeout_ms;
    size_t connections_max;
    struct memory_budget memory;
    size_t table_memory;
    size_t client_memory_max;
    uint64_t disk_reserve; /* Or DISK_RESERVE_AUTO. */
    uint64_t slow_log_us;
    bool skips_auth;
    char admin_password[PASSWORD_SIZE_MAX + 1]; /* Empty = none, as always with skips_auth. */
    bool gives_up_cells;
    struct absent_members upgrade_without;
    bool heals_damage;
    uint32_t drain_ms;
    int log_level; /* An enum log_level. */
    bool log_json;
    bool has_send_thread;
    /* config_from_options failed on a host name or a file that a setting names, so the same
     * settings may work later. */
    bool failure_may_pass;
};

/* `options` must be loaded. A profile fills in its own values for settings that were not given.
 * After false, `error` says what is wrong, and only `failure_may_pass` is valid. */
bool config_from_options(struct options *options,
                         struct config *config,
                         char *error,
                         size_t error_size);

/* The default data directory: /var/lib/quorate for root, else one below the user's home. */
void config_default_data_directory(char *out, size_t size);

/* The level of a valid --log-level text. */
int config_log_level(const char *text);

#endif
