/* `quorate export ...`: flags. The work is done in cli/export. */
#include "cli/export/export.h"

#include "server/commands/commands.h"
#include "server/commands/redis_peer_options.h"
#include "server/commands/storage_options.h"

/* clang-format off */
#define EXPORT_OPTIONS                                                                             \
    SUBCOMMAND_OPTIONS,                                                                            \
    KEYSPACE_OPTION,                                                                               \
    {"db", OPTION_NUMBER, false, "", "database to fill (default: the keyspace's number, or 0)",    \
     0, 65535, NULL},                                                                              \
    {"all", OPTION_SWITCH, false, "false", "every keyspace, as the database of its number", 0, 0,  \
     NULL},                                                                                        \
    {"backup", OPTION_PATH, false, "", "read this backup instead of a cluster", 0, 0, NULL},       \
    STORAGE_OPTIONS,                                                                               \
    {"skip-functions", OPTION_SWITCH, false, "false", "leave out the function libraries", 0, 0,    \
     NULL},                                                                                        \
    {"allow-unfinished-import", OPTION_SWITCH, false, "false",                                     \
     "accept a keyspace whose import was not finished or cut over", 0, 0, NULL},                   \
    {"skip-siblings", OPTION_SWITCH, false, "false",                                               \
     "succeed although only one of a key's concurrent values is exported", 0, 0, NULL}
/* clang-format on */

static const struct option_spec rdb_specs[] = {
    EXPORT_OPTIONS,
    {"server", OPTION_TEXT, false, "",
     "server that will load the file, such as redis-6.2 or valkey-9.1 (default: Redis 7.0 or "
     "later)",
     0, 0, NULL},
    {"replace", OPTION_SWITCH, false, "false", "overwrite the file if it exists", 0, 0, NULL},
    {"force", OPTION_SWITCH, false, "false", "with --replace: even with an unfinished import", 0, 0,
     NULL},
};

static const struct option_spec redis_specs[] = {
    EXPORT_OPTIONS,
    REDIS_PEER_OPTIONS("target"),
    {"flush", OPTION_SWITCH, false, "false",
     "first delete the keys of the target's database; with --all, of all its databases", 0, 0,
     NULL},
    {"force", OPTION_SWITCH, false, "false",
     "with --flush: even after an unfinished import, or in a database outside the move", 0, 0,
     NULL},
};

static const struct option_table rdb_options = {
    .command = "export rdb",
    .purpose = "Writes an RDB file that Redis or Valkey loads.",
    .examples = "  quorate export rdb dump.rdb --all\n"
                "  quorate export rdb dump.rdb --all --backup /backups/monday --server redis-6.2\n",
    .specs = rdb_specs,
    .count = sizeof rdb_specs / sizeof rdb_specs[0],
    .operands = "FILE|-",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table redis_options = {
    .command = "export redis",
    .purpose = "Copies keys into a running Redis or Valkey server, or a Redis Cluster.",
    .examples = "  quorate export redis 10.0.0.9:6379 --all --flush\n"
                "  quorate export redis redis://10.0.0.9/2 --keyspace carts\n",
    .specs = redis_specs,
    .count = sizeof redis_specs / sizeof redis_specs[0],
    .operands = "URL",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit read_request(const struct options *options,
                                  const struct cluster_client *client,
                                  struct export_request *out_request)
{
    const bool is_all = options_switch(options, "all");
    const bool has_database = options_is_set(options, "db");
    const bool has_backup = options_is_set(options, "backup");
    if (is_all && (has_database || strcmp(options_text(options, "keyspace"), "0") != 0)) {
        cluster_error(client, "--all does not go with --keyspace or --db");
        return CLI_USAGE;
    }
    if (!has_backup && !cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    *out_request = (struct export_request){
        .client = *client,
        .backup = options_text_or_null(options, "backup"),
        .storage = storage_options_read(options),
        .keyspace = is_all ? NULL : options_text(options, "keyspace"),
        .database = has_database ? (int64_t)options_number(options, "db") : -1,
        .skips_siblings = options_switch(options, "skip-siblings"),
        .allows_unfinished_import = options_switch(options, "allow-unfinished-import"),
        .is_forced = options_switch(options, "force"),
        .skips_functions = options_switch(options, "skip-functions")};
    return CLI_OK;
}

static enum cli_exit run_rdb(const struct options *options, const struct cluster_client *client)
{
    struct export_server server = EXPORT_SERVER_ANY;
    if (options_is_set(options, "server") &&
        !export_server_read(options_text(options, "server"), &server)) {
        cluster_error(client, "--server takes redis-5 or later, or valkey-7 or later, such as "
                              "redis-7.4 or valkey-9.1");
        return CLI_USAGE;
    }
    struct export_request request;
    const enum cli_exit code = read_request(options, client, &request);
    return code != CLI_OK ? code
                          : export_rdb(&request, options->operands[0], &server,
                                       options_switch(options, "replace"));
}

/* The path of the URL may name the database instead of --db. */
static bool take_database(const struct url *url, struct export_request *request)
{
    int64_t number = -1;
    if (url->database[0] == '\0') {
        return true;
    }
    if (!bytes_to_int64(bytes_of_text(url->database), &number) || number < 0 ||
        (request->keyspace == NULL && number != 0) ||
        (request->database >= 0 && request->database != number)) {
        cluster_error(&request->client,
                      "the path of the target must be a database that agrees with --db or --all");
        return false;
    }
    request->database = number;
    return true;
}

static enum cli_exit run_redis(const struct options *options, const struct cluster_client *client)
{
    struct redis_peer peer;
    if (!redis_peer_options_read(options, client, "target", &peer)) {
        return CLI_USAGE;
    }
    struct export_request request;
    enum cli_exit code = read_request(options, client, &request);
    if (code == CLI_OK) {
        code = take_database(&peer.url, &request)
                   ? export_redis(&request, &peer.options, options_switch(options, "flush"))
                   : CLI_USAGE;
    }
    transport_tls_free(peer.tls);
    return code;
}

static const struct subcommand subcommands[] = {
    {"rdb", &rdb_options, .run = run_rdb, .is_unlocated = true},
    {"redis", &redis_options, .run = run_redis, .is_unlocated = true},
};

const struct subcommands export_command = {
    .name = "export",
    .purpose = "Writes keyspaces of a cluster or a backup for Redis or Valkey.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
