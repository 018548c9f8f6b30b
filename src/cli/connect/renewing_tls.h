/* TLS settings of a command, whose CA, certificate and key may be replaced while it runs.
 *
 * Each new connection uses the files as they are then. While they cannot be loaded, as halfway
 * through a renewal, it uses the last ones that could. A pipe is read only once.
 */
#ifndef Q_CLI_CONNECT_RENEWING_TLS_H
#define Q_CLI_CONNECT_RENEWING_TLS_H

#include "client/transport.h"

/* As transport_tls_new, and freed by transport_tls_free. Any thread may connect with the result. */
struct transport_tls *renewing_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size);

/* As tls_context_chain_pem, of the current files. `tls` is from renewing_tls_new. */
char *renewing_tls_chain_pem(const struct transport_tls *tls);

#endif
