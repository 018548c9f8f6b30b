/* Configures whether the CLI uses TLS to reach nodes, and with which files.
 *
 * The setting is process-wide, as the credentials are: RESP connections and http_call follow it.
 * Until cli_tls_configure is called, the environment alone decides.
 */
#ifndef Q_CLI_CONNECT_CLI_TLS_H
#define Q_CLI_CONNECT_CLI_TLS_H

#include "base/bytes.h"
#include "client/transport.h"

/* Appended to an error message about a server that requires TLS. */
#define CLI_TLS_HINT                                                                               \
    " (give --tls-ca or QUORATE_TLS_CA; a URL needs rediss:// or https://, not redis:// or "       \
    "http://)"

enum cli_tls_use {
    CLI_TLS_AUTO, /* On if a file is given, or QUORATE_TLS is true. */
    CLI_TLS_ON,
    CLI_TLS_OFF
};

/* A file that is NULL or "" is taken from QUORATE_TLS_CA, QUORATE_TLS_CERT or QUORATE_TLS_KEY. */
struct cli_tls {
    enum cli_tls_use use;
    const char *ca;
    const char *cert;
    const char *key;
};

/* Copies the settings and reads the files. Must not be called while connections are open or other
 * threads run. On failure returns false with a message in `error`, and later connections fail with
 * the same message. */
bool cli_tls_configure(const struct cli_tls *settings, char *error, size_t error_size);
/* Turns TLS off from now on, whatever the environment says, because QUORATE_TLS_CA may be meant for
 * another cluster. */
void cli_tls_turn_off(void);
bool cli_tls_is_on(void);
/* Returns whether `name` is QUORATE_TLS_CA, QUORATE_TLS_CERT or QUORATE_TLS_KEY. `quorate serve`
 * reads the same variables. */
bool cli_tls_is_file_variable(struct bytes name);

/* Gets the TLS state for a new connection: *out_tls is borrowed, or NULL without TLS. Fails like
 * cli_tls_configure. */
bool cli_tls_transport(const struct transport_tls **out_tls, char *error, size_t error_size);
/* Returns the files in use, for libcurl. The strings are borrowed, and NULL where no file is
 * set. */
struct cli_tls cli_tls_files(void);

#endif
