/* Chooses the node that a CLI command talks to, from the entries that the user has listed, and
 * fails over to others. Also remembers the cluster's id.
 *
 * Entries are tried in their order. The first node that is ready is taken or, if none is, the first
 * that answers. An entry of the other protocol (HTTP or RESP) is asked for the address that the
 * command needs (cli/connect/endpoints.h). A single entry of the right protocol is used without
 * probing.
 */
#ifndef Q_CLI_CONNECT_LOCATOR_H
#define Q_CLI_CONNECT_LOCATOR_H

#include "base/os/buf.h"
#include "cli/connect/cluster_url.h"
#include "cli/connect/endpoints.h"

#define LOCATOR_ERROR_SIZE 2000

/* A listed node that has reported its id. */
struct located_node {
    char id[48]; /* As in /status; empty: unknown. */
    char http[ENDPOINT_SIZE];
};

/* The caller fills the first three fields and zeroes the rest. The struct is large, so keep it on
 * the heap. */
struct locator {
    struct cluster_url url;
    enum url_protocol protocol;  /* The protocol that the command uses. */
    int timeout_ms;              /* The command's timeout. A probe of one node gets a part of it. */
    char address[ENDPOINT_SIZE]; /* HOST:PORT of the chosen node; changes on failover. */
    size_t chosen;               /* The index of that node's entry. */
    size_t learned_count;        /* Entries after those of `url`, learned from the cluster. */
    uint64_t move_count;         /* Failovers so far. */
    char cluster_id[CLUSTER_ID_TEXT_SIZE]; /* As first reported by a node; empty until then. */
    bool has_surveyed;
    struct located_node surveyed[CLUSTER_NODES_MAX];
};

/* Chooses a node, and sets `address`. Returns false if none is usable, with the reason for each
 * entry in `error`. */
bool locator_find(struct locator *locator, char error[LOCATOR_ERROR_SIZE]);

/* Replaces locator_find: uses the given node and cluster id, whether the node is listed or not. */
void locator_start_at(struct locator *locator, const char *address, const char *cluster_id);

/* Checks the cluster id that the node in use reports, which is empty if it reports none. Returns
 * Q_EINVAL if the node belongs to another cluster, and Q_EUNAVAILABLE if it cannot show that it
 * belongs to this one. */
int locator_check_cluster(struct locator *locator, const char *id, char *error, size_t error_size);

/* Returns the index of the entry for `address`, adding one if needed. If the list is full, returns
 * the entry in use. */
size_t locator_add(struct locator *locator, const struct address *address);
/* Adds the member that advertises the address `other`. `own` is the address that the node in use
 * advertises. If comparing them with the address in use suggests a tunnel or a port mapping,
 * `other` may lead to an unrelated host from here. It is then not added, and so never receives the
 * login. */
void locator_learn(struct locator *locator, const char *own, const char *other);
size_t locator_node_count(const struct locator *locator);

/* Moves `address` to another node. Returns false, leaving it unchanged, if no other node answers.
 * Accepts NULL. */
bool locator_fail_over(struct locator *locator);

/* Appends the addresses of the listed nodes to `out`, separated by commas and NUL-terminated. Nodes
 * that do not answer are left out, unless `is_trusted` is set and their protocol is known to be the
 * right one. Fails like locator_find. */
bool locator_find_all(struct locator *locator,
                      bool is_trusted,
                      struct buf *out,
                      char error[LOCATOR_ERROR_SIZE]);

/* Returns the listed HTTP address of the node with that id in /status, borrowed, or NULL if the
 * node is not listed. The first call queries every entry. */
const char *locator_http_of(struct locator *locator, const char *id);

#endif
