/* Parses the arguments and settings of the profile `replicas`, and starts its replica manager
 * (compat/replicas/front/manager/manager.h).
 *
 *   quorate serve --profile replicas [PORT [NODES]]
 *
 * Node settings such as --heartbeat-ms are passed on to each node. Settings for addresses and
 * membership are refused, because the manager assigns those.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "compat/common/server/profile.h"
#include "compat/replicas/server/replicas_file.h"
#include "compat/replicas/server/replicas_server.h"
#include "front/acl/password.h"
#include "server/config/config.h"
#include "server/config/options_private.h"
#include "server/memory/cgroup.h"
#include "server/probe.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PORT_DEFAULT  5000
#define NODES_DEFAULT 3
#define FLAG_SIZE     (OPTION_VALUE_SIZE_MAX + 80)

static const struct profile_setting settings[] = {
    {"shards", "1"}, /* For the default keyspace, which is unused. */
    {"bootstrap", "majority"},
    {"request-timeout-ms", "1000"},
    /* The manager owns the nodes' directories, so none is rolled back to an old copy. */
    {"resume-alone", "true"},
    /* A killed node's keys are copied to the others at once, all shards together. */
    {"replace-stopped", "true"},
    {"moves-max", "64"},
    /* With a factor of one, the shards of a deleted directory restart empty after dead-after-ms. */
    {"give-up-lost", "true"},
    {"dead-after-ms", "3000"},
    {"rebuild-map", "true"}, /* The deleted directories may be those of most voters. */
};

/* Settings of the manager itself, which are not passed on to the nodes. */
static const char *const OWN[] = {"profile",     "bind",         "token",   "data-dir",
                                  "clients-max", "probe-socket", "insecure"};
/* Settings that the manager assigns to each node, and the user may not set. */
static const char *const PLACES[] = {"cluster",  "join", "await-invite", "listen",
                                     "listener", "http", "peer",         "advertise"};

static bool is_among(const char *name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Parses a number from 1 to `most`. Returns 0 with a message in `error` for anything else. */
static uint16_t read_number(const char *text,
                            uint16_t most,
                            const char *what,
                            struct option_error error)
{
    int64_t number = 0;
    if (bytes_to_int64(bytes_of_text(text), &number) && number >= 1 && number <= most) {
        return (uint16_t)number;
    }
    (void)snprintf(error.text, error.size, "profile replicas: '%.100s' is no %s from 1 to %u", text,
                   what, (unsigned)most);
    return 0;
}

static bool read_operands(const struct options *options,
                          struct replicas_config *config,
                          struct option_error error)
{
    config->listen.port = PORT_DEFAULT;
    config->node_count = NODES_DEFAULT;
    if (options->operand_count > 2) {
        (void)snprintf(error.text, error.size,
                       "profile replicas takes a port and a number of "
                       "nodes, and no more");
        return false;
    }
    if (options->operand_count > 0) {
        config->listen.port = read_number(options->operands[0], UINT16_MAX, "port", error);
    }
    if (options->operand_count > 1 && config->listen.port != 0) {
        config->node_count = read_number(options->operands[1], NODES_MAX, "number of nodes", error);
    }
    return config->listen.port != 0 && config->node_count != 0;
}

static bool read_file(struct options *options, struct option_error error)
{
    char token[OPTION_VALUE_SIZE_MAX];
    return replicas_file_read(token, error.text, error.size) &&
           (token[0] == '\0' || options_offer(options, "token", token, REPLICAS_FILE, error));
}

static bool check_token(const struct options *options,
                        const struct address *listen,
                        struct option_error error)
{
    const char *token = options_text(options, "token");
    const size_t size = strlen(token);
    /* An HTTP header can hold no line break, and loses the blanks at its end. */
    if (size == 0 || size > PASSWORD_SIZE_MAX || strpbrk(token, "\r\n") != NULL ||
        isblank((unsigned char)token[size - 1])) {
        (void)snprintf(
            error.text, error.size,
            "token (%s): it must have 1 to %d bytes, no line break, and no blank at its end",
            options_origin(options, "token"), PASSWORD_SIZE_MAX);
        return false;
    }
    struct sockaddr_storage where;
    if (strcmp(token, REPLICAS_TOKEN_DEFAULT) == 0 && !options_switch(options, "insecure") &&
        !(address_resolve(listen, &where) && address_is_loopback(&where))) {
        (void)snprintf(error.text, error.size,
                       "bind (%s): others may reach %.200s:%u, and everybody knows the default "
                       "token; set QUORATE_TOKEN to one of your own, or allow that with --insecure",
                       options_origin(options, "bind"), listen->host, (unsigned)listen->port);
        return false;
    }
    return true;
}

/* Returns whether the user has set this option. QUORATE_HTTP does not count, because the container
 * image always sets it for its health check. */
static bool says_place(const struct options *options, const char *name)
{
    const char *origin = options_origin(options, name);
    return strcmp(origin, "default") != 0 && strcmp(origin, "QUORATE_HTTP") != 0;
}

static bool offer_settings(struct options *options,
                           const struct replicas_config *config,
                           struct option_error error)
{
    static const char origin[] = "profile replicas";
    for (size_t i = 0; i < sizeof PLACES / sizeof PLACES[0]; i++) {
        if (says_place(options, PLACES[i])) {
            (void)snprintf(error.text, error.size,
                           "%s: profile replicas places its nodes on ports that it chooses; see "
                           "docs/reference/dialects.md",
                           PLACES[i]);
            return false;
        }
    }
    if (options_is_set(options, "admin-password-file")) {
        (void)snprintf(error.text, error.size,
                       "admin-password-file: profile replicas has no users; its clients send the "
                       "--token");
        return false;
    }
    char directory[2 * OPTION_VALUE_SIZE_MAX];
    (void)snprintf(directory, sizeof directory, "%s/replicas-%s:%u",
                   options_text(options, "data-dir"), config->listen.host,
                   (unsigned)config->listen.port);
    bool is_fine = options_offer(options, "data-dir", directory, origin, error);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0] && is_fine; i++) {
        is_fine = options_offer(options, settings[i].name, settings[i].text, origin, error);
    }
    if (is_fine && !options_switch(options, "rebuild-map")) {
        (void)snprintf(error.text, error.size,
                       "rebuild-map (%s): profile replicas needs it for its writes",
                       options_origin(options, "rebuild-map"));
        return false;
    }
    char count[24];
    (void)snprintf(count, sizeof count, "%zu", config->node_count);
    return is_fine && options_offer(options, "memory-split", count, origin, error) &&
           memory_budget_check(options, cgroup_memory_limit(""), error.text, error.size) &&
           probe_name_check(options_text(options, "probe-socket"), error.text, error.size);
}

/* Builds the nodes' flags from the user's and the profile's settings. The caller owns the
 * result. */
static char **make_flags(const struct options *options, size_t *out_count)
{
    const struct option_table *table = options->table;
    char **flags = heap_alloc((table->count + 1) * sizeof *flags);
    size_t count = 0;
    for (size_t i = 0; i < table->count; i++) {
        const char *name = table->specs[i].name;
        if (table->specs[i].not_in_file || !options_is_set(options, name) ||
            !options_is_given(options, name) || is_among(name, OWN, sizeof OWN / sizeof OWN[0]) ||
            is_among(name, PLACES, sizeof PLACES / sizeof PLACES[0])) {
            continue;
        }
        flags[count] = heap_alloc(FLAG_SIZE);
        (void)snprintf(flags[count++], FLAG_SIZE, "--%s=%s", name, options_text(options, name));
    }
    *out_count = count;
    return flags;
}

/* Removes the QUORATE_ variables. They are meant for the manager, and the nodes get all their
 * settings as flags. */
static void clear_environment(void)
{
    static const char prefix[] = "QUORATE_";
    for (size_t i = 0; environ[i] != NULL;) {
        const char *equals = strchr(environ[i], '=');
        char name[128];
        if (equals == NULL || strncmp(environ[i], prefix, sizeof prefix - 1) != 0 ||
            (size_t)(equals - environ[i]) >= sizeof name) {
            i++;
            continue;
        }
        (void)snprintf(name, sizeof name, "%.*s", (int)(equals - environ[i]), environ[i]);
        (void)unsetenv(name); /* The next variable moves to index i. */
    }
}

static int serve_manager(const struct options *options, struct replicas_config *config)
{
    char here[PATH_MAX] = "";
    char error[1024];
    const char *path = options_text(options, "data-dir");
    if (path[0] != '/' && getcwd(here, sizeof here) == NULL) {
        (void)fprintf(stderr, "quorate serve: data-dir: cannot determine the current directory\n");
        return EXIT_ERROR;
    }
    const int length = snprintf(config->directory, sizeof config->directory, "%s%s%s", here,
                                here[0] != '\0' ? "/" : "", path);
    if (length < 0 || (size_t)length >= sizeof config->directory - 64) {
        (void)fprintf(stderr, "quorate serve: data-dir: the path is too long\n");
        return EXIT_USAGE;
    }
    config->token = options_text(options, "token");
    config->probe_socket = options_text(options, "probe-socket");
    config->connections_max = options_number(options, "clients-max");
    char **flags = make_flags(options, &config->flag_count);
    config->flags = flags;
    if (strcmp(config->token, REPLICAS_TOKEN_DEFAULT) == 0) {
        (void)fprintf(stderr,
                      "quorate serve: warning: everybody knows the default --token: whoever "
                      "reaches %s:%u can read and change everything\n",
                      config->listen.host, (unsigned)config->listen.port);
    }
    clear_environment();
    log_configure((enum log_level)config_log_level(options_text(options, "log-level")),
                  options_text(options, "log-format")[0] == 'j');
    const int result = replicas_serve(config, error, sizeof error);
    if (result != Q_OK) {
        (void)fprintf(stderr, "quorate serve: %s\n", error);
    }
    for (size_t i = 0; i < config->flag_count; i++) {
        heap_free(flags[i]);
    }
    heap_free(flags);
    return result == Q_OK ? EXIT_OK : result == Q_ELOCKED ? EXIT_LOCKED : EXIT_ERROR;
}

static int run(struct options *options)
{
    struct replicas_config config = {0};
    char error[800];
    const struct option_error where = {error, sizeof error};
    (void)snprintf(config.listen.host, sizeof config.listen.host, "%s",
                   options_is_set(options, "bind") ? options_text(options, "bind") : "127.0.0.1");
    if (!read_file(options, where) || !read_operands(options, &config, where) ||
        !check_token(options, &config.listen, where) || !offer_settings(options, &config, where) ||
        !http_hosts_read(options, config.http_hosts, where)) {
        (void)fprintf(stderr, "quorate serve: %s\n", error);
        return EXIT_USAGE;
    }
    if (options_switch(options, "print-config")) {
        options_print(options, stdout);
        return EXIT_OK;
    }
    if (options_switch(options, "check-config")) {
        (void)puts("the configuration is sound");
        return EXIT_OK;
    }
    http_hosts_add(config.http_hosts, config.listen.host);
    return serve_manager(options, &config);
}

const struct profile replicas_profile = {
    .name = "replicas",
    .run = run,
    .settings = settings,
    .setting_count = sizeof settings / sizeof settings[0],
};
