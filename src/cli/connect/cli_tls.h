/* Whether this process uses TLS to reach nodes, and with which files.
 *
 * The setting is process-wide, as the credentials are: socket_dial and http_call follow it. Until
 * cli_tls_configure is called, the environment alone decides.
 */
#ifndef Q_CLI_CONNECT_CLI_TLS_H
#define Q_CLI_CONNECT_CLI_TLS_H

#include "base/bytes.h"
#include "client/transport.h"

/* Ends a sentence about a server that requires TLS. */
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

/* Copies the settings and reads the files. Not while connections are open or other threads run.
 * False: `error` says what is wrong, and connections fail with the same message. */
bool cli_tls_configure(const struct cli_tls *settings, char *error, size_t error_size);
/* Plain from now on, whatever the environment says: QUORATE_TLS_CA may be meant for another
 * cluster. */
void cli_tls_turn_off(void);
bool cli_tls_is_on(void);
/* QUORATE_TLS_CA, QUORATE_TLS_CERT or QUORATE_TLS_KEY: `serve` reads the same names. */
bool cli_tls_is_file_variable(struct bytes name);

/* For connections: *out_tls is NULL without TLS, else borrowed. False as cli_tls_configure. */
bool cli_tls_transport(const struct transport_tls **out_tls, char *error, size_t error_size);
/* The files in use, for libcurl; NULL where there is none. Borrowed. */
struct cli_tls cli_tls_files(void);

#endif
