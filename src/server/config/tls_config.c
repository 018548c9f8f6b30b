#include "server/config/tls_config.h"

#include <string.h>

static bool allows_plain(const struct options *options)
{
    return strcmp(options_text(options, "tls-mode"), "optional") == 0;
}

static bool read_path(const struct options *options,
                      const char *name,
                      char out[TLS_PATH_SIZE],
                      char *error,
                      size_t error_size)
{
    if (!options_is_set(options, name)) {
        (void)snprintf(error, error_size,
                       "%s is missing: TLS needs tls-cert, tls-key and tls-ca; `quorate cert` "
                       "makes them",
                       name);
        return false;
    }
    if (snprintf(out, TLS_PATH_SIZE, "%s", options_text(options, name)) >= TLS_PATH_SIZE) {
        (void)snprintf(error, error_size, "%s: the path is too long", name);
        return false;
    }
    return true;
}

/* tls-ca alone does not count: QUORATE_TLS_CA is also how the other commands find the CA. */
static bool is_wanted(const struct options *options)
{
    return options_is_set(options, "tls-cert") || options_is_set(options, "tls-key") ||
           options_is_set(options, "tls-peer-names") ||
           options_switch(options, "tls-client-auth") ||
           strcmp(options_text(options, "tls-mode"), OPTION_AUTO) != 0 ||
           (options_is_set(options, "tls-ca") &&
            strcmp(options_origin(options, "tls-ca"), "QUORATE_TLS_CA") != 0);
}

bool tls_config_read(const struct options *options,
                     const char *self,
                     struct tls_config *out_config,
                     char *error,
                     size_t error_size)
{
    struct tls_config config = {.is_on = is_wanted(options),
                                .allows_plain = allows_plain(options),
                                .checks_clients = options_switch(options, "tls-client-auth")};
    if (!config.is_on) {
        *out_config = config;
        return true;
    }
    if (!read_path(options, "tls-cert", config.cert, error, error_size) ||
        !read_path(options, "tls-key", config.key, error, error_size) ||
        !read_path(options, "tls-ca", config.ca, error, error_size)) {
        return false;
    }
    struct address own = {0};
    (void)address_parse(self, &own); /* It was checked. */
    memcpy(config.host, own.host, sizeof config.host);
    (void)snprintf(config.peer_names, sizeof config.peer_names, "%s",
                   options_text(options, "tls-peer-names"));
    const struct tls_settings settings = tls_config_settings(&config);
    char reason[700];
    struct tls_context *context = tls_context_new(&settings, reason, sizeof reason);
    if (context == NULL) {
        (void)snprintf(error, error_size, "tls: %s", reason);
        return false;
    }
    tls_context_release(context);
    *out_config = config;
    return true;
}

struct tls_settings tls_config_settings(const struct tls_config *config)
{
    return (struct tls_settings){.ca = config->ca,
                                 .cert = config->cert,
                                 .key = config->key,
                                 .node_host = config->host,
                                 .peer_names = config->peer_names};
}

const char *tls_config_exposure(const struct options *options, bool is_peer_port)
{
    if (!options_is_set(options, "tls-cert")) {
        return is_peer_port ? "set up TLS (--tls-cert)"
                            : "set up TLS (--tls-cert) and --admin-password-file";
    }
    if (allows_plain(options)) {
        return "set --tls-mode required";
    }
    if (is_peer_port) {
        return NULL;
    }
    if (options_switch(options, "skip-auth")) {
        return "leave --skip-auth out";
    }
    return options_is_set(options, "admin-password-file") ? NULL : "give --admin-password-file";
}
