/* The TLS settings of `quorate serve`, and the rule for addresses that others can reach. */
#ifndef Q_SERVER_CONFIG_TLS_CONFIG_H
#define Q_SERVER_CONFIG_TLS_CONFIG_H

#include "net/address.h"
#include "server/config/options.h"
#include "tls/context.h"

#define TLS_PATH_SIZE 1024

/* A path that is not set is empty. */
struct tls_config {
    bool is_on;        /* TLS on the client ports, and on the peer port if `cert` is set. */
    bool allows_plain; /* tls-mode optional. */
    bool checks_clients;
    char ca[TLS_PATH_SIZE];
    char cert[TLS_PATH_SIZE];
    char key[TLS_PATH_SIZE];
    char serving_cert[TLS_PATH_SIZE];
    char serving_key[TLS_PATH_SIZE];
    char host[ADDRESS_HOST_SIZE_MAX]; /* Host of the advertised peer address. */
    char peer_names[OPTION_VALUE_SIZE_MAX];
};

/* `self` is the advertised peer address. Opens no file. False: `error` says what is wrong. */
bool tls_config_read(const struct options *options,
                     const char *self,
                     struct tls_config *out_config,
                     char *error,
                     size_t error_size);
/* Loads the files of a config with `is_on`. The caller owns a reference to each context; the one
 * for peers is NULL without a node certificate. After false, `error` says what is wrong. */
bool tls_config_load(const struct tls_config *config,
                     struct tls_context **out_for_peers,
                     struct tls_context **out_for_clients,
                     char *error,
                     size_t error_size);

/* Returns NULL if a client port, or the peer port, is protected well enough to be reachable without
 * --insecure. Otherwise returns the remedy, as part of an error message. */
const char *tls_config_exposure(const struct options *options, bool is_peer_port);

#endif
