/* `quorate import redis --check`: reports which commands, settings and keys of a running Redis
 * server will not work in Quorate. It only reads, and needs no cluster: commands are looked up in
 * this program's own table. */
#include "base/err.h"
#include "cli/import/redis/connection.h"
#include "cli/import/redis/traits.h"
#include "cli/text/plural.h"
#include "db/command.h"

#include <stdarg.h>

/* What the importer misses while it restarts must fit into the backlog. */
#define BACKLOG_ADVISED ((int64_t)64 * 1024 * 1024)
/* Databases up to this number need no keyspace to be created first. */
#define DATABASE_AUTOMATIC_MAX 15

/* The first releases of Redis and Valkey whose command options this check does not know. */
#define REDIS_UNTESTED  80900
#define VALKEY_UNTESTED 90200

#define BLOCKER "blocker"
#define WARNING "warning"

struct assessment {
    json_t *findings;
    struct redis *redis;
    uint64_t keys;
    uint64_t bytes;
    struct buf key; /* The key that is being read. */
    bool is_key_noted;
    struct import_left bitmaps; /* Strings above VALUE_SIZE_MAX in the current database. */
    /* Properties of the current server. */
    int64_t redis_release;
    int64_t valkey_release;
    bool lets_scripts_write;
};

__attribute__((format(printf, 4, 5))) static void add_finding(
    struct assessment *assessment, const char *level, const char *area, const char *format, ...)
{
    char text[IMPORT_ERROR_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *c = text; *c != '\0'; c++) {
        *c = (char)(*c >= ' ' && *c <= '~' ? *c : '?');
    }
    (void)json_array_append_new(assessment->findings,
                                json_pack("{ss ss ss ss}", "level", level, "area", area, "server",
                                          assessment->redis->address, "text", text));
}

/* Sends a command. If the server refuses it, returns Q_OK with *out_is_answered false, and adds a
 * warning. */
static int query_server(struct assessment *assessment,
                        const char *area,
                        const char *line,
                        bool *out_is_answered)
{
    struct redis *redis = assessment->redis;
    const int result = redis_try(redis, line);
    *out_is_answered = result == Q_OK && redis_reply(redis)->type != RESP_TYPE_ERROR;
    /* An unknown command other than INFO needs no warning: the server then lacks the feature
     * too. */
    if (result == Q_OK && !*out_is_answered &&
        (bytes_starts_with(bytes_of_text(line), "INFO ") ||
         !resp_connection_failed(redis->connection, "ERR unknown"))) {
        add_finding(assessment, WARNING, area, "not checked, because the server refuses %s", line);
    }
    return result;
}

/* ---- the server ---- */

/* `name` has the form "get" or "client|list". */
static void assess_command(struct assessment *assessment, struct bytes name, int64_t calls)
{
    struct bytes subcommand = name;
    const struct bytes parent = resp_info_take(&subcommand, '|');
    const struct command *command = commands_find(parent);
    const bool exists =
        command != NULL && (subcommand.size == 0 || command->subcommand_count == 0 ||
                            commands_find_sub(command, subcommand) != NULL);
    if (exists || calls <= 0 || redis_is_among(parent, REDIS_REPLICATION_COMMANDS)) {
        return;
    }
    const bool is_administration = redis_is_among(parent, REDIS_ADMIN_COMMANDS);
    add_finding(assessment, is_administration ? WARNING : BLOCKER, "commands",
                "%.*s is not supported (%lld calls)", (int)name.size, (const char *)name.data,
                (long long)calls);
}

/* A server counts commands but not their options, so only its release tells which may be in use. */
static void assess_options(struct assessment *assessment, struct bytes commandstats)
{
    static const struct {
        const char *commands;
        const char *options;
        int64_t since;
    } NEWER[] = {
        {"xadd", "IDMP or IDMPAUTO", 80600},
        {"hexpire hpexpire hexpireat hpexpireat hsetex hgetex", "options after FIELDS", 80400},
    };
    for (size_t i = 0; i < sizeof NEWER / sizeof NEWER[0]; i++) {
        for (struct bytes rest = bytes_of_text(NEWER[i].commands);
             rest.size > 0 && assessment->redis_release >= NEWER[i].since;) {
            char name[IMPORT_EXAMPLE_SIZE];
            import_print_key(resp_info_take(&rest, ' '), name);
            if (redis_has_run(commandstats, name)) {
                add_finding(
                    assessment, WARNING, "commands",
                    "%s is not supported with %s. The server does not tell whether clients use "
                    "that; if so, change them before the cut-over",
                    name, NEWER[i].options);
            }
        }
    }
    if (assessment->redis_release >= REDIS_UNTESTED ||
        assessment->valkey_release >= VALKEY_UNTESTED) {
        add_finding(assessment, WARNING, "commands",
                    "the server is newer than this check, and may have options that stop --follow");
    }
}

static int assess_sentinels(struct assessment *assessment)
{
    enum redis_sentinels sentinels = REDIS_SENTINELS_NONE;
    const int result =
        assessment->redis->is_surveyed ? redis_find_sentinels(assessment->redis, &sentinels) : Q_OK;
    if (sentinels != REDIS_SENTINELS_NONE) {
        add_finding(
            assessment, WARNING, "cut-over",
            "Sentinel %s the server. The cut-over then needs +config|get +config|set, and writers "
            "get errors instead of waiting. --reopen undoes it, and CLIENT UNPAUSE does not",
            sentinels == REDIS_SENTINELS_FOUND ? "monitors" : "may monitor");
    }
    return result;
}

static int assess_commands(struct assessment *assessment)
{
    static const char prefix[] = "cmdstat_";
    bool is_answered = false;
    const int result = query_server(assessment, "commands", "INFO commandstats", &is_answered);
    struct bytes info = is_answered ? redis_reply(assessment->redis)->bytes : bytes_of_text("");
    assess_options(assessment, info);
    if (assessment->lets_scripts_write && redis_has_run_scripts(info)) {
        add_finding(assessment, WARNING, "cut-over",
                    "if the server cannot be paused: " REDIS_OLD_SCRIPTS_ADVICE);
    }
    while (info.size > 0) {
        struct bytes line = resp_info_take(&info, '\n');
        const struct bytes name = resp_info_take(&line, ':');
        const size_t skipped = sizeof prefix - 1;
        if (name.size > skipped && memcmp(name.data, prefix, skipped) == 0) {
            assess_command(assessment, bytes_of(name.data + skipped, name.size - skipped),
                           redis_statistic(line, "calls"));
        }
    }
    return result;
}

static int assess_settings(struct assessment *assessment)
{
    bool is_answered = false;
    const int result = query_server(assessment, "eviction", "INFO default", &is_answered);
    if (!is_answered) {
        return result;
    }
    const struct bytes info = redis_reply(assessment->redis)->bytes;
    const int64_t backlog = redis_info_number(info, "repl_backlog_size");
    assessment->redis_release = redis_release(info, "redis_version");
    assessment->valkey_release = redis_release(info, "valkey_version");
    assessment->lets_scripts_write = redis_scripts_ignore_min_replicas(info);
    char eviction[IMPORT_ERROR_SIZE];
    if (redis_describe_eviction(info, eviction)) {
        add_finding(assessment, WARNING, "eviction", "%s", eviction);
    }
    if (backlog > 0 && backlog < BACKLOG_ADVISED) {
        add_finding(
            assessment, WARNING, "follow",
            "repl-backlog-size is %lld KiB. An importer that misses more loads a new snapshot: "
            "CONFIG SET repl-backlog-size 256mb",
            (long long)backlog / 1024);
    }
    return Q_OK;
}

/* A real PSYNC would start a snapshot. One without arguments shows whether the command exists. */
static int assess_replication(struct assessment *assessment)
{
    struct redis *redis = assessment->redis;
    int result = redis_try(redis, "PSYNC");
    bool is_possible =
        result == Q_OK && resp_connection_failed(redis->connection, "ERR wrong number");
    result = result == Q_OK ? redis_try(redis, "REPLCONF") : result;
    is_possible = is_possible && result == Q_OK && redis_reply(redis)->type != RESP_TYPE_ERROR;
    if (result == Q_OK && !is_possible) {
        add_finding(
            assessment, WARNING, "follow",
            "PSYNC or REPLCONF is refused, so --follow may be, too. The one-pass import works");
    }
    return result;
}

/* Adds a finding for each value of the field `field` in the last reply. */
static void add_each(struct assessment *assessment,
                     const char *field,
                     const char *level,
                     const char *area,
                     const char *text)
{
    const struct resp_connection *reply = assessment->redis->connection;
    for (size_t i = 2; i < reply->item_count; i++) {
        if (reply->items[i - 2].type == RESP_TYPE_ARRAY &&
            resp_info_equals(reply->items[i - 1].bytes, field)) {
            const struct bytes name = reply->items[i].bytes;
            add_finding(assessment, level, area, "%.*s %s", (int)name.size, (const char *)name.data,
                        text);
        }
    }
}

static int assess_extensions(struct assessment *assessment)
{
    bool is_answered = false;
    int result = query_server(assessment, "modules", "MODULE LIST", &is_answered);
    if (is_answered) {
        add_each(assessment, "name", WARNING, "modules", "is loaded; Quorate has no modules");
    }
    result = result == Q_OK ? query_server(assessment, "functions", "FUNCTION LIST", &is_answered)
                            : result;
    if (result == Q_OK && is_answered) {
        add_each(assessment, "library_name", WARNING, "functions",
                 "is a library, which --follow copies and the one-pass import does not");
    }
    return result;
}

static int assess_users(struct assessment *assessment)
{
    bool is_answered = false;
    const int result = query_server(assessment, "users", "ACL LIST", &is_answered);
    const struct resp_connection *reply = assessment->redis->connection;
    for (size_t i = 1; is_answered && i < reply->item_count; i++) {
        struct bytes rules = reply->items[i].bytes;
        (void)resp_info_take(&rules, ' ');
        const struct bytes name = resp_info_take(&rules, ' ');
        bool is_open = false;
        while (rules.size > 0) {
            const struct bytes rule = resp_info_take(&rules, ' ');
            is_open = is_open || resp_info_equals(rule, "nopass");
        }
        if (!is_open || !resp_info_equals(name, "default")) {
            add_finding(assessment, WARNING, "users",
                        "%.*s is not copied with the keys: use `quorate import users`",
                        (int)name.size, (const char *)name.data);
        }
    }
    return result;
}

static int assess_server(struct assessment *assessment)
{
    int result = assess_settings(assessment);
    result = result == Q_OK ? assess_commands(assessment) : result;
    result = result == Q_OK ? assess_sentinels(assessment) : result;
    result = result == Q_OK ? assess_extensions(assessment) : result;
    result = result == Q_OK ? assess_users(assessment) : result;
    return result == Q_OK ? assess_replication(assessment) : result;
}

/* ---- the keys ---- */

static int take_record(void *context, const struct record *record)
{
    struct assessment *assessment = context;
    if (record->kind != RECORD_ELEMENT) {
        buf_clear(&assessment->key);
        buf_append(&assessment->key, record->key);
        assessment->is_key_noted = false;
    }
    const struct bytes key = buf_bytes(&assessment->key);
    if (record->kind == RECORD_BITMAP && assessment->bitmaps.count++ == 0) {
        import_print_key(key, assessment->bitmaps.example);
    }
    if (!assessment->is_key_noted &&
        (key.size > KEY_SIZE_MAX || record->value.size > VALUE_SIZE_MAX)) {
        const char *kind = key.size > KEY_SIZE_MAX ? "key name over 16 KiB" : "element over 16 MiB";
        import_source_leave(&assessment->redis->source, bytes_of_text(kind), key);
        assessment->is_key_noted = true;
    }
    return Q_OK;
}

static int assess_keys(struct assessment *assessment, const struct cluster_client *client)
{
    struct import_source *source = &assessment->redis->source;
    struct progress progress;
    const struct import_sink sink = {
        .context = assessment, .take = take_record, .progress = &progress};
    progress_begin(&progress, client->errors, "check");
    const int result = source->read(source, &sink);
    progress_end(&progress);
    assessment->keys += source->keys;
    assessment->bytes += source->bytes;
    for (const struct import_left *left = source->left; left < source->left + source->left_count;
         left++) {
        add_finding(assessment, BLOCKER, "keys",
                    "database %u has %llu that cannot be stored: %s (%s%s)", source->keyspace,
                    (unsigned long long)left->count, left->kind, left->example,
                    left->count > 1 ? ", ..." : "");
    }
    if (assessment->bitmaps.count > 0) {
        add_finding(
            assessment, WARNING, "keys",
            "database %u has %llu that only the bit commands can write: string over 16 MiB (%s%s)",
            source->keyspace, (unsigned long long)assessment->bitmaps.count,
            assessment->bitmaps.example, assessment->bitmaps.count > 1 ? ", ..." : "");
        assessment->bitmaps.count = 0;
    }
    if (source->keyspace > DATABASE_AUTOMATIC_MAX) {
        add_finding(
            assessment, WARNING, "keys",
            "database %u needs a keyspace: quorate keyspace create db%u --number %u --shards 1",
            source->keyspace, source->keyspace, source->keyspace);
    }
    if (json_array_size(source->not_imported) > 0 || source->lacks_slots) {
        add_finding(assessment, WARNING, "keys",
                    "other databases or masters have keys, too: add --all");
    }
    return result;
}

/* ---- the report ---- */

static enum cli_exit print_assessment(const struct assessment *assessment,
                                      const struct cluster_client *client)
{
    size_t blockers = 0;
    for (size_t i = 0; i < json_array_size(assessment->findings); i++) {
        const json_t *finding = json_array_get(assessment->findings, i);
        const char *level = cluster_text(finding, "level");
        blockers += strcmp(level, BLOCKER) == 0;
        if (client->output != CLI_JSON) {
            (void)fprintf(client->out,
                          client->output == CLI_PLAIN ? "%s\t%s\t%s\t%s\n" : "%s  %-9s  %s  %s\n",
                          level, cluster_text(finding, "area"), cluster_text(finding, "server"),
                          cluster_text(finding, "text"));
        }
    }
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{sI sI sO}", "keys", (json_int_t)assessment->keys,
                                         "bytes", (json_int_t)assessment->bytes, "findings",
                                         assessment->findings),
                               client->out);
    } else if (client->output == CLI_TABLE) {
        const size_t warnings = json_array_size(assessment->findings) - blockers;
        (void)fprintf(client->out, "checked %llu %s, %.1f MiB: %zu %s, %zu %s\n",
                      (unsigned long long)assessment->keys, plural(assessment->keys, "key", "keys"),
                      (double)assessment->bytes / 1024 / 1024, blockers,
                      plural(blockers, "blocker", "blockers"), warnings,
                      plural(warnings, "warning", "warnings"));
    }
    return blockers > 0 ? CLI_ERROR : CLI_OK;
}

enum cli_exit import_redis_assess(const struct cluster_client *client,
                                  const struct import_job *jobs,
                                  size_t count)
{
    struct assessment assessment = {.findings = json_array()};
    int result = Q_OK;
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        assessment.redis = (struct redis *)jobs[i].source;
        if (i == 0 || assessment.redis->options.database == 0) {
            result = assess_server(&assessment);
        }
        result = result == Q_OK ? assess_keys(&assessment, client) : result;
        if (result != Q_OK) {
            cluster_error(client, "%s", jobs[i].source->error);
        }
    }
    const enum cli_exit code = result == Q_OK ? print_assessment(&assessment, client) : CLI_ERROR;
    for (size_t i = 0; i < count; i++) {
        jobs[i].source->close(jobs[i].source);
    }
    json_decref(assessment.findings);
    buf_deinit(&assessment.key);
    return code;
}
