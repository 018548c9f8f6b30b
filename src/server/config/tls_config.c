#include "server/config/tls_config.h"

#include <string.h>

static bool allows_plain(const struct options *options)
{
    return strcmp(options_text(options, "tls-mode"), "optional") == 0;
}

/* `need` explains, in the error message, why the option is required. */
static bool read_path(const struct options *options,
                      const char *name,
                      const char *need,
                      char out[TLS_PATH_SIZE],
                      char *error,
                      size_t error_size)
{
    if (!options_is_set(options, name)) {
        (void)snprintf(error, error_size, "%s is missing: %s", name, need);
        return false;
    }
    if (snprintf(out, TLS_PATH_SIZE, "%s", options_text(options, name)) >= TLS_PATH_SIZE) {
        (void)snprintf(error, error_size, "%s: the path is too long", name);
        return false;
    }
    return true;
}

static bool has_node_options(const struct options *options)
{
    return options_is_set(options, "tls-cert") || options_is_set(options, "tls-key") ||
           options_is_set(options, "tls-peer-names");
}

static bool has_serving_options(const struct options *options)
{
    return options_is_set(options, "tls-serving-cert") ||
           options_is_set(options, "tls-serving-key");
}

/* QUORATE_TLS_CA does not count, because it is also how the other commands find the CA. */
static bool has_own_ca(const struct options *options)
{
    return options_is_set(options, "tls-ca") &&
           strcmp(options_origin(options, "tls-ca"), "QUORATE_TLS_CA") != 0;
}

static bool is_wanted(const struct options *options)
{
    return has_node_options(options) || has_serving_options(options) ||
           options_switch(options, "tls-client-auth") ||
           strcmp(options_text(options, "tls-mode"), OPTION_AUTO) != 0 || has_own_ca(options);
}

static bool read_paths(const struct options *options,
                       struct tls_config *config,
                       char *error,
                       size_t size)
{
    const char *pair = "tls-serving-cert and tls-serving-key go together";
    if (has_serving_options(options) &&
        (!read_path(options, "tls-serving-cert", pair, config->serving_cert, error, size) ||
         !read_path(options, "tls-serving-key", pair, config->serving_key, error, size))) {
        return false;
    }
    if (has_serving_options(options) && !has_node_options(options)) {
        return (!config->checks_clients && !has_own_ca(options)) ||
               read_path(options, "tls-ca", "tls-client-auth needs the CAs of the clients",
                         config->ca, error, size);
    }
    const char *all = "TLS needs tls-cert, tls-key and tls-ca; `quorate cert` makes them";
    return read_path(options, "tls-cert", all, config->cert, error, size) &&
           read_path(options, "tls-key", all, config->key, error, size) &&
           read_path(options, "tls-ca", all, config->ca, error, size);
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
    if (!read_paths(options, &config, error, error_size)) {
        return false;
    }
    struct address own = {0};
    (void)address_parse(self, &own); /* Validated earlier. */
    memcpy(config.host, own.host, sizeof config.host);
    (void)snprintf(config.peer_names, sizeof config.peer_names, "%s",
                   options_text(options, "tls-peer-names"));
    *out_config = config;
    return true;
}

bool tls_config_load(const struct tls_config *config,
                     struct tls_context **out_for_peers,
                     struct tls_context **out_for_clients,
                     char *error,
                     size_t error_size)
{
    const struct tls_settings node = {.ca = config->ca,
                                      .cert = config->cert,
                                      .key = config->key,
                                      .node_host = config->host,
                                      .peer_names = config->peer_names};
    const struct tls_settings serving = {.ca = config->ca,
                                         .cert = config->serving_cert,
                                         .key = config->serving_key,
                                         .is_serving = true};
    const bool has_node = config->cert[0] != '\0';
    struct tls_context *for_peers = has_node ? tls_context_new(&node, error, error_size) : NULL;
    if (has_node && for_peers == NULL) {
        return false;
    }
    struct tls_context *for_clients = config->serving_cert[0] != '\0'
                                          ? tls_context_new(&serving, error, error_size)
                                          : tls_context_share(for_peers);
    if (for_clients == NULL) {
        tls_context_release(for_peers);
        return false;
    }
    *out_for_peers = for_peers;
    *out_for_clients = for_clients;
    return true;
}

const char *tls_config_exposure(const struct options *options, bool is_peer_port)
{
    if (!options_is_set(options, "tls-cert") && (is_peer_port || !has_serving_options(options))) {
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
