#include "server/commands/redis_peer_options.h"

#include "cli/connect/renewing_tls.h"

#define REDIS_PORT 6379

/* NULL if the flag is not given. */
static const char *tls_path(const struct options *options, const char *role, const char *part)
{
    char name[40];
    (void)snprintf(name, sizeof name, "%s-tls-%s", role, part);
    return options_text_or_null(options, name);
}

/* Sets the user and password. A flag overrides the URL, and the URL overrides the environment.
 * Returns false if either is too long. */
static bool read_login(const struct options *options, struct url *url)
{
    const char *variable = options_variable(options, "REDISCLI_AUTH");
    const bool has_flag = options_is_set(options, "password");
    const char *password = has_flag            ? options_text(options, "password")
                           : url->has_password ? NULL
                                               : variable;
    if (password == NULL) {
        url_take_user_as_password(url);
    } else if (strlen(password) >= sizeof url->password) {
        return false;
    } else {
        (void)snprintf(url->password, sizeof url->password, "%s", password);
        url->has_password = true;
    }
    return !options_is_set(options, "user") ||
           (size_t)snprintf(url->user, sizeof url->user, "%s", options_text(options, "user")) <
               sizeof url->user;
}

bool redis_peer_options_read(const struct options *options,
                             const struct cluster_client *client,
                             const char *role,
                             struct redis_peer *out_peer)
{
    struct redis_peer peer = {0};
    struct url *url = &peer.url;
    const char *ca = tls_path(options, role, "ca");
    const char *cert = tls_path(options, role, "cert");
    const char *key = tls_path(options, role, "key");
    const bool has_tls_flag = ca != NULL || cert != NULL || key != NULL;
    const char *problem = url_read(bytes_of_text(options->operands[0]), url);
    if (problem == NULL && url->protocol == URL_HTTP) {
        problem = "its scheme must be redis or rediss";
    } else if (problem == NULL && has_tls_flag && url->protocol == URL_RESP && !url->is_tls) {
        problem = "its TLS flags need the scheme rediss";
    } else if (problem == NULL && !read_login(options, url)) {
        problem = "the user or the password is too long";
    }
    if (problem != NULL) {
        cluster_error(client, "the %s (HOST[:PORT] or a redis:// URL) is refused: %s", role,
                      problem);
        return false;
    }
    url->address.port = url->address.port != 0 ? url->address.port : REDIS_PORT;
    if (url->is_tls || has_tls_flag) {
        char error[IMPORT_ERROR_SIZE];
        peer.tls = renewing_tls_new(ca, cert, key, error, sizeof error);
        if (peer.tls == NULL) {
            cluster_error(client, "%s", error);
            return false;
        }
    }
    *out_peer = peer;
    address_format(&url->address, out_peer->address);
    out_peer->options = (struct import_redis_options){
        .address = out_peer->address,
        .user = url->user[0] != '\0' ? out_peer->url.user : NULL,
        .password = url->has_password ? out_peer->url.password : NULL,
        .tls = peer.tls,
        .timeout_ms = client->timeout_ms,
    };
    return true;
}
