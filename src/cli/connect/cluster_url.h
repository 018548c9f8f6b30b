/* Parses the text with which a user names a cluster: a comma-separated list of node URLs
 * (base/text/url.h).
 *
 * An entry without a scheme has that of the entry before it. The login, the keyspace and the use of
 * TLS belong to the whole list: one entry may give them, and entries must not contradict each
 * other.
 */
#ifndef Q_CLI_CONNECT_CLUSTER_URL_H
#define Q_CLI_CONNECT_CLUSTER_URL_H

#include "base/limits.h"
#include "base/text/url.h"

struct cluster_url_node {
    enum url_protocol protocol;
    struct address address; /* Port 0: the default of the protocol. */
};

struct cluster_url {
    struct cluster_url_node nodes[CLUSTER_NODES_MAX];
    size_t count;
    /* The login, database and TLS use of the whole list. Its protocol is URL_UNSPECIFIED if no
     * entry has a scheme. */
    struct url shared;
};

/* `protocol` applies to the entries before the first scheme. On failure returns false, with a
 * message in `error` that quotes nothing that could be a password. */
bool cluster_url_read(const char *text,
                      enum url_protocol protocol,
                      struct cluster_url *out_url,
                      char *error,
                      size_t error_size);

/* Merges the scheme, login and keyspace of `entry` into `shared`. Returns NULL, or a message if
 * they contradict it. */
const char *cluster_url_merge(struct url *shared, const struct url *entry);

#endif
