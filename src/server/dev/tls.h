/* The certificates of `quorate dev --tls`, in DIR/certs. */
#ifndef Q_SERVER_DEV_TLS_H
#define Q_SERVER_DEV_TLS_H

#include <stdbool.h>
#include <stddef.h>

#define DEV_TLS_DIRECTORY "certs"

/* Keeps a CA that is there, so that clients go on trusting the cluster, and issues node.crt and
 * client.crt anew. From then on this process talks TLS to its nodes. False: `error` says why. */
bool dev_tls_prepare(const char *certs, char *error, size_t error_size);
/* Removes what dev_tls_prepare has made. */
void dev_tls_remove(const char *certs);

#endif
