/* The cluster that a command works on: its id, its nodes, and the node in use.
 *
 * Entries are tried in their order. The first node that is ready is taken; when none is, the first
 * that answers. An entry of the other protocol is asked for the address that the command needs
 * (cli/connect/endpoints.h). A single entry of the right protocol is used without asking anything.
 */
#ifndef Q_CLI_CONNECT_LOCATOR_H
#define Q_CLI_CONNECT_LOCATOR_H

#include "base/os/buf.h"
#include "cli/connect/cluster_url.h"
#include "cli/connect/endpoints.h"

#define LOCATOR_ERROR_SIZE 2000

/* A listed node that has said who it is. */
struct located_node {
    char id[48]; /* As in /status; empty: unknown. */
    char http[ENDPOINT_SIZE];
};

/* The caller fills the first three fields and zeroes the rest. It is large: keep it on the heap. */
struct locator {
    struct cluster_url url;
    enum url_protocol protocol;  /* What the command speaks. */
    int timeout_ms;              /* Of the command; a node gets a part of it to answer. */
    char address[ENDPOINT_SIZE]; /* HOST:PORT of the chosen node; changes on failover. */
    size_t chosen;               /* Its entry. */
    size_t learned_count;        /* Entries behind those of `url`, which the cluster has named. */
    uint64_t move_count;         /* Failovers so far. */
    char cluster_id[CLUSTER_ID_TEXT_SIZE]; /* Of the first node that told it; empty until then. */
    bool has_surveyed;
    struct located_node surveyed[CLUSTER_NODES_MAX];
};

/* Sets `address`. False: `error` says why each entry is of no use. */
bool locator_find(struct locator *locator, char error[LOCATOR_ERROR_SIZE]);

/* Instead of locator_find: uses that node of that cluster, whether it is listed or not. */
void locator_start_at(struct locator *locator, const char *address, const char *cluster_id);

/* Checks the id that the node in use reports, which is empty if it tells none. Q_EINVAL: the node
 * is of another cluster; Q_EUNAVAILABLE: it cannot show that it is of this one. */
int locator_check_cluster(struct locator *locator, const char *id, char *error, size_t error_size);

/* Returns the entry of that address, which is added unless the list is full. */
size_t locator_add(struct locator *locator, const struct address *address);
/* Adds the member that advertises `other`; the node in use advertises `own`. Behind a tunnel or a
 * port mapping such addresses may lead anywhere, so they are not added, and get no login. */
void locator_learn(struct locator *locator, const char *own, const char *other);
size_t locator_node_count(const struct locator *locator);

/* Moves `address` to another node. False: no other answers, and it stays. NULL is fine. */
bool locator_fail_over(struct locator *locator);

/* Appends the addresses of the listed nodes, with commas between and a terminator. Those that do
 * not answer are left out, unless `is_trusted` and their protocol is known to be the right one.
 * False as for locator_find. */
bool locator_find_all(struct locator *locator,
                      bool is_trusted,
                      struct buf *out,
                      char error[LOCATOR_ERROR_SIZE]);

/* The HTTP address under which the list names the node with that /status id; NULL when it does not.
 * The first call asks every entry. Borrowed. */
const char *locator_http_of(struct locator *locator, const char *id);

#endif
