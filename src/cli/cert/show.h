/* Says what the certificates of a PEM file are: kind, subject, issuer, hosts and expiry. */
#ifndef Q_CLI_CERT_SHOW_H
#define Q_CLI_CERT_SHOW_H

#include "cli/connect/cluster_client.h"

/* In the client's form of output. CLI_ERROR after a message. */
enum cli_exit cert_show(const struct cluster_client *client, const char *path);

#endif
