/* `quorate import ...`: flags. The work is done in cli/import. */
#include "cli/import/import.h"

#include "base/os/heap.h"
#include "cli/follow/follow.h"
#include "cli/import/etcd.h"
#include "cli/import/redis/source.h"
#include "server/commands/commands.h"
#include "server/commands/redis_peer_options.h"

/* clang-format off */
#define IMPORT_OPTIONS                                                                             \
    RESP_CLUSTER_OPTIONS,                                                                          \
    KEYSPACE_OPTION,                                                                               \
    {"replace", OPTION_SWITCH, false, "false", "overwrite existing keys", 0, 0, NULL},             \
    {"skip", OPTION_SWITCH, false, "false", "keep existing keys", 0, 0, NULL},                     \
    {"verify-only", OPTION_SWITCH, false, "false", "compare, and write nothing", 0, 0, NULL},      \
    ANSWER_OPTIONS
/* clang-format on */

static const struct option_spec redis_specs[] = {
    IMPORT_OPTIONS,
    {"db", OPTION_NUMBER, false, "0", "database of the source", 0, 65535, NULL},
    {"all", OPTION_SWITCH, false, "false",
     "every database, into the keyspace of its number, and every master of a Redis Cluster", 0, 0,
     NULL},
    {"prune", OPTION_SWITCH, false, "false", "with --replace: delete keys that the source lacks", 0,
     0, NULL},
    {"check", OPTION_SWITCH, false, "false",
     "report what Quorate does not support, and write nothing", 0, 0, NULL},
    {"follow", OPTION_SWITCH, false, "false",
     "copy as a replica, and apply later changes until the cut-over", 0, 0, NULL},
    {"cut-over", OPTION_SWITCH, false, "false",
     "close the source to writes, and end --follow after the last one", 0, 0, NULL},
    {"reopen", OPTION_SWITCH, false, "false",
     "let a source that --cut-over has closed take writes again", 0, 0, NULL},
    {"skip-replicas", OPTION_SWITCH, false, "false",
     "with --cut-over or --reopen: leave the source's replicas as they are", 0, 0, NULL},
    {"skip-databases", OPTION_SWITCH, false, "false",
     "with --cut-over: close the source even if databases with keys were not imported", 0, 0, NULL},
    {"force", OPTION_SWITCH, false, "false",
     "with --cut-over: the source is gone; with --prune: delete even most of a keyspace", 0, 0,
     NULL},
    {"pause-ms", OPTION_NUMBER, false, "2000",
     "longest pause of the source's writes, for --cut-over; if given, also for --verify-only", 10,
     600000, NULL},
    REDIS_PEER_OPTIONS("source"),
};
static const struct option_spec etcd_specs[] = {
    IMPORT_OPTIONS,
    {"allow-empty-values", OPTION_SWITCH, false, "false",
     "accept a dump in which every value is empty, as in one made with --keys-only", 0, 0, NULL},
    {"leased", OPTION_CHOICE, false, "refuse",
     "whether keys with a lease stop the import, are left out, or become permanent", 0, 0,
     "refuse|skip|persist"},
};

static const struct option_table redis_options = {
    .command = "import redis",
    .purpose = "Copies the keys of a live Redis or Valkey server, and compares the two.",
    .examples = "  quorate import redis 10.0.0.9:6379\n"
                "  quorate import redis 10.0.0.9:6379 --all --follow\n"
                "  quorate import redis 10.0.0.9:6379 --cut-over\n"
                "  quorate import redis redis://10.0.0.9/2 --keyspace carts --replace\n",
    .specs = redis_specs,
    .count = sizeof redis_specs / sizeof redis_specs[0],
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
    .operands = "FILE|-",
    .operands_min = 1,
    .operands_max = 1,
};

static struct import_request request_of(const struct options *options,
                                        const struct cluster_client *client)
{
    return (struct import_request){
        .client = *client,
        .resp = client->locator->address,
        .keyspace_name = options_text(options, "keyspace"),
        .replaces = options_switch(options, "replace"),
        .skips = options_switch(options, "skip"),
        .verify_only = options_switch(options, "verify-only"),
    };
}

static bool find_keyspace(const struct import_request *request, uint16_t *out_number)
{
    return import_keyspace_number(&request->client, request->keyspace_name, out_number);
}

/* Imports from `source`. It is NULL if it could not be opened; `error` then says why. */
static enum cli_exit run(const struct import_request *request,
                         struct import_source *source,
                         const char *error)
{
    if (source == NULL) {
        cluster_error(&request->client, "%s", error);
        return CLI_ERROR;
    }
    struct import_job job = {.source = source};
    if (!find_keyspace(request, &job.keyspace)) {
        source->close(source);
        return CLI_ERROR;
    }
    return import_run(request, &job, 1);
}

static enum cli_exit run_all(const struct import_request *request)
{
    char error[IMPORT_ERROR_SIZE] = "";
    size_t count = 0;
    uint16_t keyspace = 0;
    if (!find_keyspace(request, &keyspace)) {
        return CLI_ERROR;
    }
    /* To replace or verify, also visit the databases that are empty at the source but have keys in
     * this cluster. */
    const bool looks_both_ways = request->replaces || request->verify_only;
    json_t *filled = looks_both_ways ? import_filled_keyspaces(&request->client) : json_array();
    if (filled == NULL) {
        return CLI_ERROR;
    }
    struct import_job *jobs =
        import_redis_open_all(request->server, keyspace, filled, &count, error);
    json_decref(filled);
    if (jobs == NULL) {
        cluster_error(&request->client, "%s", error);
        return CLI_ERROR;
    }
    const enum cli_exit code = import_run(request, jobs, count);
    heap_free(jobs);
    return code;
}

static enum cli_exit run_check(const struct cluster_client *client,
                               const struct import_redis_options *source,
                               bool is_all)
{
    char error[IMPORT_ERROR_SIZE] = "";
    size_t count = 1;
    struct import_job one = {.source = is_all ? NULL : import_redis_open(source, error)};
    struct import_job *all = is_all ? import_redis_open_all(source, 0, NULL, &count, error) : NULL;
    if (all == NULL && one.source == NULL) {
        cluster_error(client, "%s", error);
        return CLI_ERROR;
    }
    const enum cli_exit code =
        import_redis_assess(client, is_all ? all : &one, count, &import_preview);
    heap_free(all);
    return code;
}

static bool is_on(const struct options *options, const char *name)
{
    return cluster_options_has(options, name) && options_switch(options, name);
}

static bool is_sound(const struct options *options, const struct cluster_client *client)
{
    static const char *const modes[] = {"replace", "skip",     "verify-only", "check",
                                        "follow",  "cut-over", "reopen"};
    const char *chosen = NULL;
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        if (is_on(options, modes[i]) && chosen != NULL) {
            cluster_error(client, "give only one of --%s and --%s", chosen, modes[i]);
            return false;
        }
        chosen = is_on(options, modes[i]) ? modes[i] : chosen;
    }
    const char *problem = NULL;
    if (is_on(options, "prune") && !is_on(options, "replace")) {
        problem = "--prune needs --replace";
    } else if (is_on(options, "force") && !is_on(options, "cut-over") && !is_on(options, "prune")) {
        problem = "--force needs --cut-over or --prune";
    } else if (cluster_options_has(options, "pause-ms") && !is_on(options, "cut-over") &&
               !is_on(options, "verify-only")) {
        problem = "--pause-ms needs --cut-over or --verify-only";
    } else if (is_on(options, "skip-replicas") && !is_on(options, "cut-over") &&
               !is_on(options, "reopen")) {
        problem = "--skip-replicas needs --cut-over or --reopen";
    } else if (is_on(options, "skip-databases") && !is_on(options, "cut-over")) {
        problem = "--skip-databases needs --cut-over";
    }
    if (problem != NULL) {
        cluster_error(client, "%s", problem);
    }
    return problem == NULL;
}

/* Takes the database number from the URL's path or --db. Returns NULL, or what is wrong. */
static const char *read_database(const struct options *options,
                                 const struct url *url,
                                 int64_t *database)
{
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

static enum cli_exit refuse_source(const struct cluster_client *client, const char *problem)
{
    cluster_error(client, "the source (HOST[:PORT] or a redis:// URL) is refused: %s", problem);
    return CLI_USAGE;
}

static enum cli_exit run_mode(const struct options *options,
                              const struct cluster_client *client,
                              const struct import_redis_options *source)
{
    const bool is_all = options_switch(options, "all");
    const int pause_ms = (int)options_number(options, "pause-ms");
    if (is_all && source->database != 0) {
        cluster_error(client, "give only one of --all and --db");
        return CLI_USAGE;
    }
    const struct follow_request following = {
        .client = client,
        .source = source,
        .keyspace = options_text(options, "keyspace"),
        .is_all = is_all,
        .pause_ms = pause_ms,
        .skips_databases = options_switch(options, "skip-databases"),
        .is_forced = options_switch(options, "force"),
        .skips_replicas = options_switch(options, "skip-replicas")};
    if (options_switch(options, "reopen")) {
        return reopen_run(&following);
    }
    if (options_switch(options, "check")) {
        return run_check(client, source, is_all);
    }
    if (!cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    if (options_switch(options, "follow") || options_switch(options, "cut-over")) {
        return (options_switch(options, "follow") ? follow_run : cut_over_run)(&following);
    }
    char error[IMPORT_ERROR_SIZE] = "";
    struct import_request request = request_of(options, client);
    request.prunes = options_switch(options, "prune");
    request.is_forced = options_switch(options, "force");
    request.is_of_many = is_all;
    request.server = source;
    request.pause_ms = cluster_options_has(options, "pause-ms") ? pause_ms : 0;
    return is_all ? run_all(&request) : run(&request, import_redis_open(source, error), error);
}

static enum cli_exit run_redis(const struct options *options, const struct cluster_client *client)
{
    const char *suffix = strrchr(options->operands[0], '.');
    if (suffix != NULL && (strcmp(suffix, ".rdb") == 0 || strcmp(suffix, ".aof") == 0)) {
        return refuse_source(
            client,
            "it is a file; `quorate import rdb` reads an RDB file, and a redis-server an AOF");
    }
    struct redis_peer peer;
    if (!is_sound(options, client) || !redis_peer_options_read(options, client, "source", &peer)) {
        return CLI_USAGE;
    }
    int64_t database = 0;
    const char *problem = read_database(options, &peer.url, &database);
    peer.options.database = (unsigned)database;
    const enum cli_exit code =
        problem != NULL ? refuse_source(client, problem) : run_mode(options, client, &peer.options);
    transport_tls_free(peer.tls);
    return code;
}

static enum cli_exit run_etcd(const struct options *options, const struct cluster_client *client)
{
    char error[IMPORT_ERROR_SIZE] = "";
    if (!is_sound(options, client)) {
        return CLI_USAGE;
    }
    if (!cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    const struct import_request request = request_of(options, client);
    const bool allows_empty_values = options_switch(options, "allow-empty-values");
    const char *choice = options_text(options, "leased");
    const enum etcd_leased leased = strcmp(choice, "skip") == 0      ? ETCD_LEASED_SKIP
                                    : strcmp(choice, "persist") == 0 ? ETCD_LEASED_PERSIST
                                                                     : ETCD_LEASED_REFUSE;
    return run(&request, import_etcd_open(options->operands[0], allows_empty_values, leased, error),
               error);
}

static const struct subcommand subcommands[] = {
    /* `redis --check` needs no cluster. */
    {"redis", &redis_options, .run = run_redis, .is_unlocated = true},
    {"rdb", &import_rdb_options, .run = import_rdb_command, .is_unlocated = true},
    {"users", &import_users_options, .run = import_users_command, .is_unlocated = true},
    {"etcd", &etcd_options, .run = run_etcd, .is_unlocated = true},
};

const struct subcommands import_command = {
    .name = "import",
    .purpose = "Brings keys of another store into a keyspace, and compares the two.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
