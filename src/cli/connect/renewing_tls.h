/* TLS settings for a long-running command, whose CA, certificate and key files may be replaced
 * while it runs.
 *
 * Each new connection uses the current files. While they cannot be loaded, for example halfway
 * through a renewal, it uses the last ones that could. A file that is a pipe is read only once.
 */
#ifndef Q_CLI_CONNECT_RENEWING_TLS_H
#define Q_CLI_CONNECT_RENEWING_TLS_H

#include "client/transport.h"

/* Like transport_tls_new, and freed by transport_tls_free. Any thread may connect with the
 * result. */
struct transport_tls *renewing_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size);

/* Like tls_context_chain_pem, for the current files. `tls` must be from renewing_tls_new. */
char *renewing_tls_chain_pem(const struct transport_tls *tls);

#endif
