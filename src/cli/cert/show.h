/* `quorate cert show`: prints the kind, subject, issuer, hosts and expiry of each certificate in a
 * PEM file. */
#ifndef Q_CLI_CERT_SHOW_H
#define Q_CLI_CERT_SHOW_H

#include "cli/connect/cluster_client.h"

/* Prints in the client's output format. Returns CLI_ERROR after printing an error. */
enum cli_exit cert_show(const struct cluster_client *client, const char *path);

#endif
