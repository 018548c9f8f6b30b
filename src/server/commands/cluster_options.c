#include "server/commands/cluster_options.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/credentials.h"
#include "cli/text/terminal.h"
#include "core/cluster/map.h"
#include "server/config/options_private.h"
#include "server/dev/control.h"

#include <stdlib.h>
#include <string.h>

#define ERROR_SIZE    600
#define DEV_LIST_SIZE (NODES_MAX * sizeof "127.0.0.1:65535,")

/* Where the addresses come from. */
struct source {
    const char *name; /* For messages. */
    const char *text;
    enum url_protocol protocol; /* For entries without a scheme. */
    bool is_host;               /* --host, which --port completes. */
};

bool cluster_options_has(const struct options *options, const char *name)
{
    const struct option_spec *spec = options_find(options->table, name);
    return spec != NULL && !options_is_default(options, spec);
}

static enum url_protocol protocol_of(const struct options *options)
{
    return options_find(options->table, "http") != NULL ? URL_HTTP : URL_RESP;
}

/* Returns the address given by --http, --nodes, --host, --port or the operand. `text` is NULL if
 * none was given. */
static struct source older_flag(const struct options *options, const char *operand)
{
    if (cluster_options_has(options, "http")) {
        return (struct source){"--http", options_text(options, "http"), URL_HTTP, false};
    }
    if (cluster_options_has(options, "nodes")) {
        return (struct source){"--nodes", options_text(options, "nodes"), URL_RESP, false};
    }
    if (cluster_options_has(options, "host")) {
        return (struct source){"--host", options_text(options, "host"), URL_RESP, true};
    }
    if (cluster_options_has(options, "port")) {
        return (struct source){"--port", "127.0.0.1", URL_RESP, true};
    }
    return (struct source){"the operand", operand, URL_RESP, false};
}

/* Lists the nodes of a running `quorate dev` cluster as the default addresses, if nothing listens
 * on the default port. A dev cluster that was started on other ports may not be the one that the
 * user means, so it is used only by commands that just report: status, doctor and top. */
static bool list_dev_nodes(const struct options *options, char out[DEV_LIST_SIZE])
{
    const char *command = options->table->command;
    const bool only_reports = strcmp(command, "status") == 0 || strcmp(command, "doctor") == 0 ||
                              strcmp(command, "top") == 0;
    const uint16_t offset = protocol_of(options) == URL_HTTP ? 1 : 0;
    uint16_t port = 0;
    const size_t count = dev_control_find_nodes(&port);
    if (count == 0 || (port != PORT_RESP && !only_reports) ||
        !dev_port_is_free((uint16_t)(PORT_RESP + offset))) {
        return false;
    }
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        used += (size_t)snprintf(out + used, DEV_LIST_SIZE - used, "%s127.0.0.1:%zu",
                                 i > 0 ? "," : "", DEV_PORTS_PER_NODE * i + port + offset);
    }
    return true;
}

static struct source choose_source(const struct options *options,
                                   const char *operand,
                                   char dev_nodes[DEV_LIST_SIZE])
{
    const struct source older = older_flag(options, operand);
    const char *variable = options_variable(options, URL_VARIABLE);
    if (older.text != NULL) {
        return older;
    }
    if (cluster_options_has(options, "url")) {
        return (struct source){"--url", options_text(options, "url"), URL_UNSPECIFIED, false};
    }
    if (variable == NULL && list_dev_nodes(options, dev_nodes)) {
        return (struct source){DEV_DIRECTORY_DEFAULT, dev_nodes, protocol_of(options), false};
    }
    return (struct source){URL_VARIABLE, variable != NULL ? variable : "127.0.0.1", URL_UNSPECIFIED,
                           false};
}

static bool read_host(const struct options *options,
                      const char *text,
                      struct cluster_url *url,
                      char error[ERROR_SIZE])
{
    /* --host takes an IPv6 address without brackets. */
    char bracketed[ADDRESS_SIZE_MAX];
    (void)snprintf(bracketed, sizeof bracketed, "[%.255s]", text);
    const bool is_ipv6 = strchr(text, ':') != strrchr(text, ':') && strpbrk(text, "[/,@") == NULL;
    if (!cluster_url_read(is_ipv6 ? bracketed : text, URL_RESP, url, error, ERROR_SIZE)) {
        return false;
    }
    for (size_t i = 0; i < url->count && cluster_options_has(options, "port"); i++) {
        struct address *address = &url->nodes[i].address;
        const uint16_t port = (uint16_t)options_number(options, "port");
        if (address->port != 0 && address->port != port) {
            (void)snprintf(error, ERROR_SIZE, "it has port %u, but --port is %u", address->port,
                           port);
            return false;
        }
        address->port = port;
    }
    return true;
}

static void use_login(const struct options *options, struct url *url)
{
    const char *user = options_variable(options, CREDENTIALS_USER);
    const char *password = getenv(CREDENTIALS_PASSWORD); /* May come from a password file. */
    if (password == NULL || password[0] == '\0') {
        url_take_user_as_password(url);
    }
    if (url->user[0] == '\0' && !url->has_password) {
        return;
    }
    credentials_replace(
        bytes_of_text(url->user[0] == '\0' && user != NULL ? user : url->user),
        bytes_of_text(!url->has_password && password != NULL ? password : url->password));
}

/* Makes the URL's keyspace the default of --keyspace, and validates the flag. Commands whose
 * --keyspace has no default work on all keyspaces, and ignore the URL's. */
static bool use_keyspace(struct options *options, const struct url *url, char error[ERROR_SIZE])
{
    const struct option_spec *spec = options_find(options->table, "keyspace");
    if (spec == NULL || spec->fallback[0] == '\0') {
        return true;
    }
    if (url->database[0] != '\0' && options_is_default(options, spec)) {
        options_set_default(options, "keyspace", url->database);
    }
    const struct bytes text = bytes_of_text(options_text(options, "keyspace"));
    struct cluster_name name;
    if (text.size > 0 && cluster_name_set(&name, text) == Q_OK) {
        return true;
    }
    (void)snprintf(error, ERROR_SIZE,
                   "'%.100s' is neither the number of a keyspace nor a name of 1 to 63 letters, "
                   "digits, '.', '_' or '-'",
                   (const char *)text.data);
    return false;
}

/* Whether QUORATE_URL names a TLS scheme. The text is searched, not parsed, so that a mistake
 * elsewhere in it does not turn TLS off. */
static bool variable_has_tls(const struct options *options)
{
    const char *text = options_variable(options, URL_VARIABLE);
    return text != NULL &&
           (strcasestr(text, "https://") != NULL || strcasestr(text, "rediss://") != NULL);
}

/* `restore` accepts --host together with --http. Both name one cluster, so their login and use of
 * TLS are merged. Returns NULL, or how they conflict. */
static const char *merge_host(const struct options *options, struct url *shared)
{
    struct url host;
    if (!cluster_options_has(options, "http") || !cluster_options_has(options, "host") ||
        url_read(bytes_of_text(options_text(options, "host")), &host) != NULL) {
        return NULL;
    }
    return cluster_url_merge(shared, &host);
}

/* Configures TLS. The URL's scheme overrides the environment variables, and a --tls flag must agree
 * with the scheme. */
static bool use_tls(const struct options *options,
                    const struct url *url,
                    bool *out_may_pass,
                    char error[ERROR_SIZE])
{
    struct cli_tls tls = {.use = CLI_TLS_AUTO,
                          .ca = options_text(options, "tls-ca"),
                          .cert = options_text(options, "tls-cert"),
                          .key = options_text(options, "tls-key")};
    if (cluster_options_has(options, "tls")) {
        tls.use = options_switch(options, "tls") ? CLI_TLS_ON : CLI_TLS_OFF;
    } else if (tls.ca[0] != '\0' || tls.cert[0] != '\0' || tls.key[0] != '\0') {
        tls.use = CLI_TLS_ON;
    }
    if (url->protocol != URL_UNSPECIFIED) {
        const enum cli_tls_use by_scheme = url->is_tls ? CLI_TLS_ON : CLI_TLS_OFF;
        if (tls.use != CLI_TLS_AUTO && tls.use != by_scheme) {
            (void)snprintf(error, ERROR_SIZE,
                           "the --tls flags contradict the URL: rediss:// and https:// use TLS, "
                           "redis:// and http:// do not");
            return false;
        }
        tls.use = by_scheme;
    } else if (tls.use == CLI_TLS_AUTO && variable_has_tls(options)) {
        tls.use = CLI_TLS_ON;
    }
    *out_may_pass = !cli_tls_configure(&tls, error, ERROR_SIZE);
    return !*out_may_pass;
}

static void print_error(const struct options *options, const char *about, const char *text)
{
    (void)fprintf(stderr, "quorate %s: %s%s", options->table->command, about,
                  about[0] != '\0' ? ": " : "");
    terminal_write(stderr, bytes_of_text(text), TERMINAL_MESSAGE);
    (void)fputc('\n', stderr);
}

static bool read_all(struct options *options,
                     const char *operand,
                     struct cluster_url *url,
                     bool *out_may_pass)
{
    char error[ERROR_SIZE];
    char dev_nodes[DEV_LIST_SIZE];
    const struct source source = choose_source(options, operand, dev_nodes);
    if (!credentials_load(error, sizeof error)) {
        print_error(options, CREDENTIALS_PASSWORD_FILE, error);
        *out_may_pass = true;
        return false;
    }
    if (cluster_options_has(options, "url") && older_flag(options, operand).text != NULL) {
        print_error(options, source.name, "--url names the cluster already; give one of the two");
        return false;
    }
    if (source.is_host ? !read_host(options, source.text, url, error)
                       : !cluster_url_read(source.text, source.protocol, url, error, ERROR_SIZE)) {
        print_error(options, source.name, error);
        return false;
    }
    const char *contradiction = merge_host(options, &url->shared);
    if (contradiction != NULL) {
        print_error(options, "--host contradicts --http", contradiction);
        return false;
    }
    if (!use_keyspace(options, &url->shared, error)) {
        print_error(options, cluster_options_has(options, "keyspace") ? "--keyspace" : source.name,
                    error);
        return false;
    }
    if (!use_tls(options, &url->shared, out_may_pass, error)) {
        print_error(options, "", error);
        return false;
    }
    use_login(options, &url->shared);
    return true;
}

struct locator *cluster_options_read(struct options *options,
                                     const char *operand,
                                     bool *out_may_pass)
{
    struct locator *locator = heap_alloc(sizeof *locator);
    locator->protocol = protocol_of(options);
    locator->timeout_ms = (int)options_number(options, "timeout-ms");
    bool unused = false;
    if (!read_all(options, operand, &locator->url, out_may_pass != NULL ? out_may_pass : &unused)) {
        heap_free(locator);
        return NULL;
    }
    return locator;
}

bool cluster_options_locate(const struct options *options, struct locator *locator)
{
    char error[LOCATOR_ERROR_SIZE];
    const bool is_found = locator_find(locator, error);
    if (!is_found) {
        print_error(options, "", error);
    }
    return is_found;
}
