/* `quorate import ...`: flags. The work is done in cli/import. */
#include "base/os/heap.h"
#include "cli/import/import.h"
#include "cli/import/import_etcd.h"
#include "cli/import/import_redis.h"
#include "server/commands/commands.h"
#include "server/commands/import_rdb_command.h"

#define REDIS_PORT 6379

/* clang-format off */
#define IMPORT_OPTIONS                                                                             \
    RESP_CLUSTER_OPTIONS,                                                                          \
    KEYSPACE_OPTION,                                                                               \
    {"replace", OPTION_SWITCH, false, "false", "in place of keys that are there", 0, 0, NULL},     \
    {"skip", OPTION_SWITCH, false, "false", "leave keys that are there", 0, 0, NULL},              \
    {"verify-only", OPTION_SWITCH, false, "false", "compare, and write nothing", 0, 0, NULL},      \
    {"output", OPTION_CHOICE, false, "table", "form of the answer, also -o", 0, 0,                 \
     "table|json|plain"},                                                                          \
    {"timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1, 600000,   \
     NULL}
/* clang-format on */

static const struct option_spec redis_specs[] = {
    IMPORT_OPTIONS,
    {"db", OPTION_NUMBER, false, "0", "database of the source", 0, 65535, NULL},
    {"all", OPTION_SWITCH, false, "false",
     "every database, into the keyspace of its number, and every master of a Redis Cluster", 0, 0,
     NULL},
    {"user", OPTION_TEXT, false, "", "of the source", 0, 0, NULL},
    {"password", OPTION_TEXT, false, "",
     "of the source; REDISCLI_AUTH in the environment is not seen by others", 0, 0, NULL},
    {"source-tls-ca", OPTION_PATH, false, "", "CA of a rediss:// source; default the system's", 0,
     0, NULL},
    {"source-tls-cert", OPTION_PATH, false, "", "client certificate for the source", 0, 0, NULL},
    {"source-tls-key", OPTION_PATH, false, "", "its key", 0, 0, NULL},
};
static const struct option_spec etcd_specs[] = {
    IMPORT_OPTIONS,
    {"allow-empty-values", OPTION_SWITCH, false, "false",
     "accept a dump in which every value is empty, as in one made with --keys-only", 0, 0, NULL},
};

static const struct option_table redis_options = {
    .command = "import redis",
    .purpose = "Copies the keys of a live Redis or Valkey server, and compares the two.",
    .examples = "  quorate import redis 10.0.0.9:6379\n"
                "  quorate import redis 10.0.0.9:6379 --all\n"
                "  quorate import redis redis://10.0.0.9/2 --keyspace carts --replace\n",
    .specs = redis_specs,
    .count = sizeof redis_specs / sizeof redis_specs[0],
    .flags_only = true,
    .operands = "URL",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table etcd_options = {
    .command = "import etcd",
    .purpose = "Copies what `etcdctl get \"\" --prefix -w json` printed, and compares the two.",
    .examples = "  quorate import etcd keys.json\n"
                "  etcdctl get \"\" --prefix -w json | quorate import etcd -\n",
    .specs = etcd_specs,
    .count = sizeof etcd_specs / sizeof etcd_specs[0],
    .flags_only = true,
    .operands = "FILE|-",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run_jobs(const struct options *options,
                              const struct cluster_client *client,
                              const struct import_job *jobs,
                              size_t count,
                              bool is_of_many)
{
    const struct import_request request = {
        .client = *client,
        .resp = client->locator->address,
        .keyspace_name = options_text(options, "keyspace"),
        .replaces = options_switch(options, "replace"),
        .skips = options_switch(options, "skip"),
        .verify_only = options_switch(options, "verify-only"),
        .is_of_many = is_of_many,
    };
    return import_run(&request, jobs, count);
}

static bool find_keyspace(const struct options *options,
                          const struct cluster_client *client,
                          uint16_t *out_number)
{
    return import_keyspace_number(client, client->locator->address,
                                  options_text(options, "keyspace"), out_number);
}

/* `source` is NULL when it cannot be read; then `error` says why. */
static enum cli_exit run(const struct options *options,
                         const struct cluster_client *client,
                         struct import_source *source,
                         const char *error)
{
    if (source == NULL) {
        cluster_complain(client, "%s", error);
        return CLI_ERROR;
    }
    struct import_job job = {.source = source};
    if (!find_keyspace(options, client, &job.keyspace)) {
        source->close(source);
        return CLI_ERROR;
    }
    return run_jobs(options, client, &job, 1, false);
}

static enum cli_exit run_all(const struct options *options,
                             const struct cluster_client *client,
                             const struct import_redis_options *source)
{
    if (source->database != 0) {
        cluster_complain(client, "only one of --all and --db can be meant");
        return CLI_USAGE;
    }
    char error[IMPORT_ERROR_SIZE] = "";
    size_t count = 0;
    uint16_t keyspace = 0;
    if (!find_keyspace(options, client, &keyspace)) {
        return CLI_ERROR;
    }
    struct import_job *jobs = import_redis_open_all(source, keyspace, &count, error);
    if (jobs == NULL) {
        cluster_complain(client, "%s", error);
        return CLI_ERROR;
    }
    const enum cli_exit code = run_jobs(options, client, jobs, count, true);
    heap_free(jobs);
    return code;
}

static bool is_sound(const struct options *options, const struct cluster_client *client)
{
    const int count = (int)options_switch(options, "replace") +
                      (int)options_switch(options, "skip") +
                      (int)options_switch(options, "verify-only");
    if (count > 1) {
        cluster_complain(client, "only one of --replace, --skip and --verify-only can be meant");
    }
    return count <= 1;
}

/* NULL, or why the operand names no source. */
static const char *read_source(const struct options *options, struct url *url, int64_t *database)
{
    const char *text = options->operands[0];
    const char *suffix = strrchr(text, '.');
    if (suffix != NULL && (strcmp(suffix, ".rdb") == 0 || strcmp(suffix, ".aof") == 0)) {
        return "it is a file; `quorate import rdb` reads an RDB file, and a redis-server an AOF";
    }
    const char *problem = url_read(bytes_of_text(text), url);
    if (problem != NULL || url->protocol == URL_HTTP) {
        return problem != NULL ? problem : "its scheme is redis or rediss";
    }
    const bool has_tls_flag = options_is_set(options, "source-tls-ca") ||
                              options_is_set(options, "source-tls-cert") ||
                              options_is_set(options, "source-tls-key");
    if (has_tls_flag && url->protocol == URL_RESP && !url->is_tls) {
        return "the --source-tls flags need the scheme rediss";
    }
    url->is_tls = url->is_tls || has_tls_flag;
    url->address.port = url->address.port != 0 ? url->address.port : REDIS_PORT;
    const int64_t flag = (int64_t)options_number(options, "db");
    *database = flag;
    if (url->database[0] != '\0' && (!bytes_to_int64(bytes_of_text(url->database), database) ||
                                     *database < 0 || *database > UINT16_MAX)) {
        return "its path is not the number of a database";
    }
    return cluster_options_has(options, "db") && *database != flag
               ? "it names another database than --db"
               : NULL;
}

static const char *path_or_null(const struct options *options, const char *name)
{
    return options_is_set(options, name) ? options_text(options, name) : NULL;
}

static enum cli_exit run_redis(const struct options *options, const struct cluster_client *client)
{
    struct url url;
    int64_t database = 0;
    const char *problem = read_source(options, &url, &database);
    if (problem != NULL) {
        cluster_complain(client, "the source (HOST[:PORT] or a redis:// URL) is refused: %s",
                         problem);
        return CLI_USAGE;
    }
    const char *variable = options_variable(options, "REDISCLI_AUTH");
    const bool has_password = options_is_set(options, "password");
    if (!has_password && variable == NULL) {
        url_take_user_as_password(&url);
    }
    const char *user = options_is_set(options, "user") ? options_text(options, "user") : url.user;
    char address[ADDRESS_SIZE_MAX];
    address_format(&url.address, address);
    struct import_redis_options source = {
        .address = address,
        .user = user[0] != '\0' ? user : NULL,
        .password = has_password       ? options_text(options, "password")
                    : url.has_password ? url.password
                                       : variable,
        .database = (unsigned)database,
        .timeout_ms = client->timeout_ms,
    };
    char error[IMPORT_ERROR_SIZE] = "";
    if (!is_sound(options, client)) {
        return CLI_USAGE;
    }
    struct transport_tls *tls = NULL;
    if (url.is_tls) {
        tls = transport_tls_new(path_or_null(options, "source-tls-ca"),
                                path_or_null(options, "source-tls-cert"),
                                path_or_null(options, "source-tls-key"), error, sizeof error);
        if (tls == NULL) {
            cluster_complain(client, "%s", error);
            return CLI_USAGE;
        }
    }
    source.tls = tls;
    const enum cli_exit code = options_switch(options, "all")
                                   ? run_all(options, client, &source)
                                   : run(options, client, import_redis_open(&source, error), error);
    transport_tls_free(tls);
    return code;
}

static enum cli_exit run_etcd(const struct options *options, const struct cluster_client *client)
{
    char error[IMPORT_ERROR_SIZE] = "";
    if (!is_sound(options, client)) {
        return CLI_USAGE;
    }
    const bool allows_empty_values = options_switch(options, "allow-empty-values");
    return run(options, client, import_etcd_open(options->operands[0], allows_empty_values, error),
               error);
}

static const struct subcommand subcommands[] = {
    {"redis", &redis_options, run_redis},
    {"rdb", &import_rdb_options, import_rdb_command},
    {"etcd", &etcd_options, run_etcd},
};

const struct subcommands import_command = {
    .name = "import",
    .purpose = "Brings keys of another store into a keyspace, and compares the two.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};

int import_main(int argc, char *const *argv, char *const *environment)
{
    return subcommand_run(&import_command, argc, argv, environment);
}
