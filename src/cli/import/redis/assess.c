/* `quorate import redis --check`: reports which commands, settings and keys of a running Redis
 * server will not work in Quorate. It only reads, and needs no cluster: commands are looked up in
 * this program's own table. */
#include "base/err.h"
#include "cli/import/redis/connection.h"
#include "cli/import/redis/traits.h"
#include "cli/import/users.h"
#include "cli/stream_pairs.h"
#include "cli/text/plural.h"
#include "core/cluster/map.h"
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
    const struct import_preview *preview;
    json_t *findings;
    json_t *databases; /* The numbers of those that were read. */
    struct redis *redis;
    uint64_t keys;
    uint64_t bytes;
    struct buf key; /* The key that is being read. */
    bool is_key_noted;
    bool is_stream;
    bool has_pair_name; /* The stream's next element is the value of `pair_name`. */
    struct buf pair_name;
    struct import_left bitmaps; /* Strings above VALUE_SIZE_MAX in the current database. */
    /* Properties of the current server. */
    int64_t redis_release;
    int64_t valkey_release;
    bool lets_scripts_write;
};

/* Takes over `text`. A finding that several servers have is listed once. */
static void add_text(struct assessment *assessment,
                     const char *level,
                     const char *area,
                     struct buf *text)
{
    uint8_t *bytes = text->data + text->start;
    for (size_t i = 0; i < buf_size(text); i++) {
        bytes[i] = bytes[i] >= ' ' && bytes[i] <= '~' ? bytes[i] : '?';
    }
    buf_append_uint(text, 0, 1);
    const char *whole = (const char *)buf_bytes(text).data;
    const char *server = assessment->redis->address;
    const json_t *same = cluster_find_text(assessment->findings, "text", whole);
    if (same == NULL) {
        (void)json_array_append_new(assessment->findings,
                                    json_pack("{ss ss ss ss s[]}", "level", level, "area", area,
                                              "server", server, "text", whole, "other_servers"));
    } else if (!cluster_field_is(same, "server", server)) {
        (void)json_array_append_new(json_object_get(same, "other_servers"), json_string(server));
    }
    buf_deinit(text);
}

__attribute__((format(printf, 4, 5))) static void add_finding(
    struct assessment *assessment, const char *level, const char *area, const char *format, ...)
{
    char printed[IMPORT_ERROR_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(printed, sizeof printed, format, arguments);
    va_end(arguments);
    struct buf text = {0};
    buf_append_text(&text, printed);
    add_text(assessment, level, area, &text);
}

/* Adds one finding about all of `names`, if there are any. */
static void add_list(struct assessment *assessment,
                     const char *level,
                     const char *area,
                     const char *sentence,
                     const json_t *names)
{
    if (json_array_size(names) > 0) {
        struct buf text = {0};
        buf_append_format(&text, "%s: ", sentence);
        import_append_names(&text, names);
        add_text(assessment, level, area, &text);
    }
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

/* Returns the first field's value of each map in the last reply, if that field is `field`. The
 * caller owns the list. */
static json_t *list_names(const struct assessment *assessment, const char *field)
{
    const struct resp_connection *reply = assessment->redis->connection;
    json_t *names = json_array();
    for (size_t i = 2; i < reply->item_count; i++) {
        if (reply->items[i - 2].type == RESP_TYPE_ARRAY &&
            resp_info_equals(reply->items[i - 1].bytes, field)) {
            char name[IMPORT_EXAMPLE_SIZE];
            import_print_key(reply->items[i].bytes, name);
            (void)json_array_append_new(names, json_string(name));
        }
    }
    return names;
}

static int assess_modules(struct assessment *assessment)
{
    bool is_answered = false;
    const int result = query_server(assessment, "modules", "MODULE LIST", &is_answered);
    json_t *names = is_answered ? list_names(assessment, "name") : NULL;
    /* Every Redis 8 has this module. If it is in use, its commands and keys are blockers. */
    for (size_t i = json_array_size(names); i-- > 0;) {
        if (strcmp(json_string_value(json_array_get(names, i)), "vectorset") == 0) {
            (void)json_array_remove(names, i);
        }
    }
    add_list(assessment, WARNING, "modules", "Quorate has no modules, and these are loaded", names);
    json_decref(names);
    return result;
}

static int assess_functions(struct assessment *assessment)
{
    bool is_answered = false;
    const int result =
        query_server(assessment, "functions", "FUNCTION LIST WITHCODE", &is_answered);
    if (!is_answered) {
        return result;
    }
    const struct resp_connection *reply = assessment->redis->connection;
    const struct import_preview *preview = assessment->preview;
    size_t bytes = 0;
    for (size_t i = 1; i < reply->item_count; i++) {
        const bool is_code = resp_info_equals(reply->items[i - 1].bytes, "library_code");
        bytes += is_code ? reply->items[i].bytes.size : 0;
    }
    json_t *names = list_names(assessment, "library_name");
    if (json_array_size(names) > preview->libraries_max || bytes > preview->library_bytes_max) {
        add_finding(assessment, BLOCKER, "functions",
                    "%zu libraries have %zu bytes of code, and a cluster holds %zu with %zu bytes",
                    json_array_size(names), bytes, preview->libraries_max,
                    preview->library_bytes_max);
    }
    add_list(assessment, WARNING, "functions",
             "--follow copies these libraries, and the one-pass import does not", names);
    json_decref(names);
    return result;
}

/* Takes over `sentences` (struct users_forecast). */
static void add_users(struct assessment *assessment, const char *level, json_t *sentences)
{
    for (void *at = json_object_iter(sentences); at != NULL;
         at = json_object_iter_next(sentences, at)) {
        add_list(assessment, level, "users", json_object_iter_key(at), json_object_iter_value(at));
    }
    json_decref(sentences);
}

static int assess_users(struct assessment *assessment)
{
    bool is_answered = false;
    const int result = query_server(assessment, "users", "ACL LIST", &is_answered);
    const struct resp_connection *reply = assessment->redis->connection;
    struct users_forecast forecast = {.blockers = json_object(), .warnings = json_object()};
    for (size_t i = 1; is_answered && i < reply->item_count; i++) {
        import_users_forecast(&forecast, assessment->preview, reply->items[i].bytes);
    }
    if (forecast.count > CLUSTER_USERS_MAX || forecast.size > CLUSTER_USERS_SIZE_MAX) {
        add_finding(assessment, BLOCKER, "users",
                    "%zu users take %zu bytes, and a cluster holds %d with %zu bytes",
                    forecast.count, forecast.size, CLUSTER_USERS_MAX, CLUSTER_USERS_SIZE_MAX);
    } else if (forecast.count > CLUSTER_USERS_MAX_7) {
        add_finding(assessment, WARNING, "users",
                    "%zu users need a cluster whose upgrade is finalized; until then it holds %d",
                    forecast.count, CLUSTER_USERS_MAX_7);
    }
    add_users(assessment, BLOCKER, forecast.blockers);
    add_users(assessment, WARNING, forecast.warnings);
    return result;
}

static int assess_server(struct assessment *assessment)
{
    int result = assess_settings(assessment);
    result = result == Q_OK ? assess_commands(assessment) : result;
    result = result == Q_OK ? assess_sentinels(assessment) : result;
    result = result == Q_OK ? assess_modules(assessment) : result;
    result = result == Q_OK ? assess_functions(assessment) : result;
    result = result == Q_OK ? assess_users(assessment) : result;
    return result == Q_OK ? assess_replication(assessment) : result;
}

/* ---- the keys ---- */

/* Takes the next element of a stream, and returns whether it completes a group or a consumer whose
 * name is too long. */
static bool has_long_name(struct assessment *assessment, struct bytes element)
{
    assessment->has_pair_name = !assessment->has_pair_name;
    if (assessment->has_pair_name) {
        buf_clear(&assessment->pair_name);
        buf_append(&assessment->pair_name, element);
        return false;
    }
    struct stream_pair pair;
    const size_t most = assessment->preview->stream_name_max;
    return stream_pair_read(buf_bytes(&assessment->pair_name), element, &pair) &&
           ((pair.item.kind == RDB_ITEM_GROUP && pair.item.group.name.size > most) ||
            (pair.item.kind == RDB_ITEM_CONSUMER && pair.item.consumer.name.size > most));
}

/* Returns the kind of thing that a cluster cannot store, or NULL. */
static const char *find_excess(struct assessment *assessment, const struct record *record)
{
    if (buf_size(&assessment->key) > KEY_SIZE_MAX) {
        return "key name over 16 KiB";
    }
    if (record->value.size > VALUE_SIZE_MAX) {
        return "element over 16 MiB";
    }
    return assessment->is_stream && record->kind == RECORD_ELEMENT &&
                   has_long_name(assessment, record->value)
               ? "group or consumer name over 1 KiB"
               : NULL;
}

static int take_record(void *context, const struct record *record)
{
    struct assessment *assessment = context;
    if (record->kind != RECORD_ELEMENT) {
        buf_clear(&assessment->key);
        buf_append(&assessment->key, record->key);
        assessment->is_key_noted = false;
        assessment->is_stream = record->kind == RECORD_STREAM;
        assessment->has_pair_name = false;
    }
    const struct bytes key = buf_bytes(&assessment->key);
    if (record->kind == RECORD_BITMAP && assessment->bitmaps.count++ == 0) {
        import_print_key(key, assessment->bitmaps.example);
    }
    const char *kind = assessment->is_key_noted ? NULL : find_excess(assessment, record);
    if (kind != NULL) {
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
    if (!cluster_list_has(assessment->databases, source->keyspace)) {
        (void)json_array_append_new(assessment->databases, json_integer(source->keyspace));
    }
    if (json_array_size(source->not_imported) > 0 || source->lacks_slots) {
        add_finding(assessment, WARNING, "keys",
                    "other databases or masters have keys, too: add --all");
    }
    return result;
}

/* With --all, each database needs the keyspace of its number. */
static void assess_databases(struct assessment *assessment)
{
    const size_t count = json_array_size(assessment->databases);
    if (count > CLUSTER_KEYSPACES_MAX) {
        add_finding(assessment, BLOCKER, "keys",
                    "%zu databases need a keyspace each, and a cluster has at most %d", count,
                    CLUSTER_KEYSPACES_MAX);
    }
    json_t *beyond = json_array();
    json_t *missing = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *number = json_array_get(assessment->databases, i);
        if (json_integer_value(number) > CLUSTER_NUMBER_MAX) {
            (void)json_array_append(beyond, number);
        } else if (json_integer_value(number) > DATABASE_AUTOMATIC_MAX &&
                   count <= CLUSTER_KEYSPACES_MAX) {
            (void)json_array_append(missing, number);
        }
    }
    add_list(assessment, count > 1 ? BLOCKER : WARNING, "keys",
             "no keyspace can have the numbers of these databases, so import each with --db and "
             "--keyspace",
             beyond);
    add_list(assessment, WARNING, "keys",
             "these databases need `quorate keyspace create dbN --number N --shards 1` first",
             missing);
    json_decref(beyond);
    json_decref(missing);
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
            const size_t others = json_array_size(json_object_get(finding, "other_servers"));
            char more[40] = "";
            if (others > 0 && client->output == CLI_TABLE) {
                (void)snprintf(more, sizeof more, " and %zu more", others);
            }
            (void)fprintf(client->out,
                          client->output == CLI_PLAIN ? "%s\t%s\t%s%s\t%s\n"
                                                      : "%s  %-9s  %s%s  %s\n",
                          level, cluster_text(finding, "area"), cluster_text(finding, "server"),
                          more, cluster_text(finding, "text"));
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
                                  size_t count,
                                  const struct import_preview *preview)
{
    struct assessment assessment = {
        .preview = preview, .findings = json_array(), .databases = json_array()};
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
    assess_databases(&assessment);
    const enum cli_exit code = result == Q_OK ? print_assessment(&assessment, client) : CLI_ERROR;
    for (size_t i = 0; i < count; i++) {
        jobs[i].source->close(jobs[i].source);
    }
    json_decref(assessment.findings);
    json_decref(assessment.databases);
    buf_deinit(&assessment.key);
    buf_deinit(&assessment.pair_name);
    return code;
}
