/* The TLS settings of `quorate serve`, and the rule for addresses that others can reach. */
#ifndef Q_SERVER_CONFIG_TLS_CONFIG_H
#define Q_SERVER_CONFIG_TLS_CONFIG_H

#include "net/address.h"
#include "server/config/options.h"
#include "tls/context.h"

#define TLS_PATH_SIZE 1024

struct tls_config {
    bool is_on;
    bool allows_plain; /* tls-mode optional. */
    bool checks_clients;
    char ca[TLS_PATH_SIZE];
    char cert[TLS_PATH_SIZE];
    char key[TLS_PATH_SIZE];
    char host[ADDRESS_HOST_SIZE_MAX]; /* Of the advertised peer address. */
    char peer_names[OPTION_VALUE_SIZE_MAX];
};

/* `self` is the advertised peer address. Reads the files too, so that --check-config finds what is
 * wrong with them. False: `error` says what. */
bool tls_config_read(const struct options *options,
                     const char *self,
                     struct tls_config *out_config,
                     char *error,
                     size_t error_size);
/* Borrows from the config. */
struct tls_settings tls_config_settings(const struct tls_config *config);

/* NULL when a port for clients, or the peer port, may be reachable without --insecure; else what is
 * missing, as the end of a sentence. */
const char *tls_config_exposure(const struct options *options, bool is_peer_port);

#endif
