/* `quorate import ...`: flags. The work is done in cli/import. */
#include "base/os/heap.h"
#include "cli/import/import.h"
#include "cli/import/import_etcd.h"
#include "cli/import/import_redis.h"
#include "server/commands/commands.h"

#define IMPORT_OPTIONS                                                                             \
    {"host", OPTION_TEXT, false, "127.0.0.1", "of any node", 0, 0, NULL},                          \
        {"port", OPTION_NUMBER, false, "7480", "its port for Redis clients", 1, 65535, NULL},      \
        {"keyspace", OPTION_NUMBER, false, "0", "its number", 0, 65534, NULL},                     \
        {"replace", OPTION_SWITCH, false, "false", "in place of keys that are there", 0, 0, NULL}, \
        {"skip", OPTION_SWITCH, false, "false", "leave keys that are there", 0, 0, NULL},          \
        {"verify-only", OPTION_SWITCH, false, "false", "compare, and write nothing", 0, 0, NULL},  \
        {"output", OPTION_CHOICE,     false, "table", "form of the answer, also -o", 0,            \
         0,        "table|json|plain"},                                                            \
    {                                                                                              \
        "timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1,        \
            600000, NULL                                                                           \
    }

static const struct option_spec redis_specs[] = {
    IMPORT_OPTIONS,
    {"db", OPTION_NUMBER, false, "0", "database of the source", 0, 65535, NULL},
    {"all", OPTION_SWITCH, false, "false",
     "every database, into the keyspace of its number, and every master of a Redis Cluster", 0, 0,
     NULL},
    {"user", OPTION_TEXT, false, "", "of the source", 0, 0, NULL},
    {"password", OPTION_TEXT, false, "",
     "of the source; REDISCLI_AUTH in the environment is not seen by others", 0, 0, NULL},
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
                "  quorate import redis 10.0.0.9:6379 --db 2 --keyspace 1 --replace\n",
    .specs = redis_specs,
    .count = sizeof redis_specs / sizeof redis_specs[0],
    .flags_only = true,
    .operands = "HOST:PORT",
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
    char resp[300];
    (void)snprintf(resp, sizeof resp, "%.250s:%u", options_text(options, "host"),
                   (unsigned)options_number(options, "port"));
    const struct import_request request = {
        .client = *client,
        .resp = resp,
        .replaces = options_switch(options, "replace"),
        .skips = options_switch(options, "skip"),
        .verify_only = options_switch(options, "verify-only"),
        .is_of_many = is_of_many,
    };
    return import_run(&request, jobs, count);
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
    const struct import_job job = {source, (uint16_t)options_number(options, "keyspace")};
    return run_jobs(options, client, &job, 1, false);
}

static enum cli_exit run_all(const struct options *options,
                             const struct cluster_client *client,
                             const struct import_redis_options *source)
{
    if (options_number(options, "db") != 0) {
        cluster_complain(client, "only one of --all and --db can be meant");
        return CLI_USAGE;
    }
    char error[IMPORT_ERROR_SIZE] = "";
    size_t count = 0;
    struct import_job *jobs =
        import_redis_open_all(source, (uint16_t)options_number(options, "keyspace"), &count, error);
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

static enum cli_exit run_redis(const struct options *options, const struct cluster_client *client)
{
    const char *user = options_text(options, "user");
    const char *password = options_is_set(options, "password")
                               ? options_text(options, "password")
                               : options_variable(options, "REDISCLI_AUTH");
    const struct import_redis_options source = {
        .address = options->operands[0],
        .user = user[0] != '\0' ? user : NULL,
        .password = password,
        .database = (unsigned)options_number(options, "db"),
        .timeout_ms = client->timeout_ms,
    };
    char error[IMPORT_ERROR_SIZE] = "";
    if (!is_sound(options, client)) {
        return CLI_USAGE;
    }
    if (options_switch(options, "all")) {
        return run_all(options, client, &source);
    }
    return run(options, client, import_redis_open(&source, error), error);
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
