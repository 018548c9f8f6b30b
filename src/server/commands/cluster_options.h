/* The flags by which a command names its cluster, and their parsing.
 *
 * `--url` and the older flags (`--http`, `--host` and `--port`, `--nodes`, the operand of `shell`)
 * all produce one locator (cli/connect/locator.h). A flag overrides QUORATE_URL; the variable then
 * decides only whether addresses without a scheme use TLS.
 */
#ifndef Q_SERVER_COMMANDS_CLUSTER_OPTIONS_H
#define Q_SERVER_COMMANDS_CLUSTER_OPTIONS_H

#include "cli/connect/locator.h"
#include "server/config/options.h"

#define URL_VARIABLE "QUORATE_URL"

/* clang-format off */
#define CLUSTER_OPTIONS                                                                            \
    {"url", OPTION_URLS, false, "",                                                                \
     "nodes of the cluster, as redis[s]:// or http[s]:// URLs; default $QUORATE_URL", 0, 0, NULL}, \
    {"tls", OPTION_SWITCH, false, "false", "use TLS with addresses that have no scheme", 0, 0,     \
     NULL},                                                                                        \
    {"tls-ca", OPTION_PATH, false, "",                                                             \
     "CA of the nodes; implies --tls; default $QUORATE_TLS_CA, else the system's", 0, 0, NULL},    \
    {"tls-cert", OPTION_PATH, false, "", "client certificate; default $QUORATE_TLS_CERT", 0, 0,    \
     NULL},                                                                                        \
    {"tls-key", OPTION_PATH, false, "",                                                            \
     "private key of --tls-cert; default $QUORATE_TLS_KEY", 0, 0, NULL}

/* The flags of a command that uses HTTP. */
#define HTTP_CLUSTER_OPTIONS                                                                       \
    CLUSTER_OPTIONS,                                                                               \
    {"http", OPTION_URLS, false, "127.0.0.1:7481",                                                 \
     "HTTP address of any node, instead of --url", 0, 0, NULL}

/* The flags of a command that uses RESP. */
#define RESP_CLUSTER_OPTIONS                                                                       \
    CLUSTER_OPTIONS,                                                                               \
    {"host", OPTION_TEXT, false, "127.0.0.1",                                                      \
     "host of any node, instead of --url", 0, 0, NULL},                                            \
    {"port", OPTION_NUMBER, false, "7480", "Redis port of --host", 1, 65535, NULL}

#define KEYSPACE_OPTION                                                                            \
    {"keyspace", OPTION_TEXT, false, "0",                                                          \
     "name or number of the keyspace; wins over the path of the URL", 0, 0, NULL}
/* clang-format on */

/* Reads the flags and sets up this process's login and TLS, without contacting a node. The URL's
 * keyspace replaces the default of --keyspace, if that flag has a default. `operand` is a RESP
 * address given as an operand, or NULL. Returns NULL after printing a usage error, and sets
 * *out_may_pass, unless it is NULL, if that is about a password or TLS file. The caller frees the
 * result with heap_free. */
struct locator *cluster_options_read(struct options *options,
                                     const char *operand,
                                     bool *out_may_pass);

/* locator_find, with a message when it fails. */
bool cluster_options_locate(const struct options *options, struct locator *locator);

/* The command has that flag, and it was given. */
bool cluster_options_has(const struct options *options, const char *name);

#endif
