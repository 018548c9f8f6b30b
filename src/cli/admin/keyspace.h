/* `quorate keyspace`: creates, alters, drops and lists keyspaces. */
#ifndef Q_CLI_ADMIN_KEYSPACE_H
#define Q_CLI_ADMIN_KEYSPACE_H

#include "cli/connect/cluster_client.h"

struct keyspace_request {
    struct cluster_client client;
    const char *name;
    json_t *body;   /* For create and alter: the HTTP request body. The call takes ownership. */
    bool is_forced; /* For drop: --force was given. */
};

enum cli_exit keyspace_list(const struct cluster_client *client);
enum cli_exit keyspace_create(const struct keyspace_request *request);
enum cli_exit keyspace_alter(const struct keyspace_request *request);
enum cli_exit keyspace_drop(const struct keyspace_request *request);

/* Prints a line on the keyspace's eviction policy, if it has one. `statistics` has the fields of
 * the keyspace's entry in `keyspace_eviction`. */
void keyspace_print_eviction(const json_t *keyspace, const json_t *statistics, FILE *out);
/* Whether the keyspace has fewer replicas than wanted, because the cluster has too few nodes. */
bool keyspace_awaits_nodes(const json_t *keyspace);
/* Prints one line on the keyspaces that await nodes, if there are any. */
void keyspace_print_goals(const json_t *keyspaces, FILE *out);
/* Prints a line that names the Raft keyspaces, if any, whose scripts format numbers in the "legacy"
 * way, with 17 digits. */
void keyspace_print_script_numbers(const json_t *keyspaces, FILE *out);

#endif
