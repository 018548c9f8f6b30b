/* `quorate backup` and `quorate restore`: flags. The work is done in cli/backup and
 * cli/backup/restore/restore. */
#include "base/err.h"
#include "cli/backup/archive/archive.h"
#include "cli/backup/restore/once.h"
#include "cli/backup/series.h"
#include "cli/connect/credentials.h"
#include "cli/text/rfc3339.h"
#include "core/cluster/map.h"
#include "server/commands/archive.h"
#include "server/commands/commands.h"
#include "server/commands/storage_options.h"
#include "server/restore_at/restore_at.h"
#include "server/restore_at/source_report.h"

static const struct option_spec backup_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"keyspace", OPTION_TEXT, false, "", "name or number of the only keyspace to copy", 0, 0, NULL},
    {"no-users", OPTION_SWITCH, false, "false",
     "leave out the users and the hashes of their passwords, as --keyspace does", 0, 0, NULL},
    {"since", OPTION_PATH, false, "", "reuse unchanged data from this earlier backup", 0, 0, NULL},
    {"keep", OPTION_NUMBER, false, "",
     "add a dated backup to DIR, verify it, and keep only this many of the newest", 1, 100000,
     NULL},
    {"verify", OPTION_SWITCH, false, "false",
     "only check the backup or archive in DIR, or all backups that --keep has put there", 0, 0,
     NULL},
    ARCHIVE_OPTIONS,
    STORAGE_OPTIONS,
};

static const struct option_spec restore_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"at", OPTION_TEXT, false, "latest",
     "time to restore from an archive, such as 2026-03-01T14:05:09Z", 0, 0, NULL},
    {"span", OPTION_NUMBER, false, "",
     "span of the archive to restore from, if several contain the time", 0, UINT32_MAX, NULL},
    {"allow-earlier", OPTION_SWITCH, false, "false",
     "if the time cannot be restored, restore the nearest earlier one", 0, 0, NULL},
    {"allow-uneven-end", OPTION_SWITCH, false, "false",
     "with --at latest, keep all writes, although the shards then end at different moments", 0, 0,
     NULL},
    {"shift-deadlines", OPTION_SWITCH, false, "false",
     "give expiring keys and fields the time to live that they had at the restored time", 0, 0,
     NULL},
    {"ignore-mismatch", OPTION_SWITCH, false, "false",
     "restore an archive although its replay differs from the source's checksums", 0, 0, NULL},
    {"allow-unfinished-import", OPTION_SWITCH, false, "false",
     "accept a keyspace whose import was not finished or cut over", 0, 0, NULL},
    {"remove-eviction", OPTION_SWITCH, false, "false",
     "remove keyspace 0's eviction policy and quota, if the backup has no policy", 0, 0, NULL},
    {"metrics-file", OPTION_PATH, false, "", "write the outcome to this file, for Prometheus", 0, 0,
     NULL},
    {"scratch-dir", OPTION_PATH, false, "",
     "where an archive is replayed (default: $TMPDIR, or /var/tmp)", 0, 0, NULL},
    {"host", OPTION_TEXT, false, "",
     "host at which a node serves Redis clients (default: found through --http)", 0, 0, NULL},
    {"port", OPTION_NUMBER, false, "",
     "that node's Redis port; with --host or --port, --http is optional", 1, 65535, NULL},
    {"shards", OPTION_NUMBER, false, "",
     "number of shards of each keyspace (default: as in the backup)", 1, 4096, NULL},
    {"rf", OPTION_TEXT, false, "",
     "replicas of each shard: 1 to 7, or all (default: as in the backup)", 0, 0, NULL},
    {"keyspace", OPTION_TEXT, false, "",
     "restore only this keyspace, by name or number, into a cluster that may be in use", 0, 0,
     NULL},
    {"as", OPTION_TEXT, false, "", "name for the restored keyspace (default: as in the backup)", 0,
     0, NULL},
    {"prefix", OPTION_TEXT, false, "", "with --as: restore only the keys that begin with this", 0,
     0, NULL},
    {"in-place", OPTION_SWITCH, false, "false",
     "let --keyspace fill keyspace 0, which cannot be hidden: its clients must be stopped", 0, 0,
     NULL},
    {"no-users", OPTION_SWITCH, false, "false", "do not add the users of the backup", 0, 0, NULL},
    {"users-only", OPTION_SWITCH, false, "false",
     "add the users of the backup that the cluster lacks, and no keys", 0, 0, NULL},
    {"once", OPTION_SWITCH, false, "false",
     "succeed without a change if the cluster was already restored with this DIR and --at", 0, 0,
     NULL},
    {"verify-only", OPTION_SWITCH, false, "false",
     "only check the backup's files, without contacting a cluster", 0, 0, NULL},
    STORAGE_OPTIONS,
};

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

static const struct option_table backup_options = {
    .command = "backup",
    .purpose = "Copies keyspaces into a new directory while the cluster serves.",
    .examples = "  quorate backup /backups/monday\n"
                "  quorate backup /backups/tuesday --since /backups/monday\n"
                "  quorate backup /backups/daily --keep 7\n"
                "  quorate backup /backups/archive --follow\n",
    .specs = backup_specs,
    .count = COUNT(backup_specs),
    .operands = "DIR",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table restore_options = {
    .command = "restore",
    .purpose = "Fills a new cluster, or one keyspace, from a backup, and compares the two.",
    .examples = "  quorate restore /backups/monday --url http://db1\n"
                "  quorate restore /backups/monday --keyspace shop --as shop-monday\n"
                "  quorate restore /archive --at 2026-03-01T14:05:09Z --keyspace 0 --as old\n"
                "  quorate restore /backups/monday --verify-only\n",
    .specs = restore_specs,
    .count = COUNT(restore_specs),
    .operands = "DIR",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run_backup(const struct options *options, const struct cluster_client *client)
{
    const bool keeps = options_is_set(options, "keep");
    const bool verifies = options_switch(options, "verify");
    if ((int)keeps + (int)verifies + (int)options_is_set(options, "since") > 1) {
        cluster_error(client, "give only one of --since, --keep and --verify");
        return CLI_USAGE;
    }
    enum cli_exit code = CLI_OK;
    if (archive_command_run(options, client, &code)) {
        return code;
    }
    if (keeps && (options_is_set(options, "keyspace") || options_switch(options, "no-users"))) {
        cluster_error(client,
                      "--keep takes whole backups only: a partial one must not replace them");
        return CLI_USAGE;
    }
    if (verifies) {
        const struct object_store_options storage = storage_options_read(options);
        return backup_series_verify(client, options->operands[0], &storage);
    }
    char name[KEYSPACE_NAME_SIZE];
    if (!cluster_options_locate(options, client->locator) ||
        !cluster_keyspace_name(client, options_text(options, "keyspace"), name)) {
        return CLI_ERROR;
    }
    const struct backup_request request = {.client = *client,
                                           .directory = options->operands[0],
                                           .storage = storage_options_read(options),
                                           .since = options_text_or_null(options, "since"),
                                           .skips_users = options_switch(options, "no-users"),
                                           .keyspace = name[0] != '\0' ? name : NULL};
    return keeps ? backup_series_add(&request, options_number(options, "keep"))
                 : backup_run(&request);
}

/* Tries to locate the cluster without logging in. Resolving a redis:// URL normally logs in, but a
 * new cluster does not know the backup's users yet. */
static bool locate_without_login(struct locator *locator)
{
    char error[LOCATOR_ERROR_SIZE];
    if (locator_find(locator, error) || strstr(error, CREDENTIALS_HINT) == NULL) {
        return false;
    }
    credentials_suspend(true);
    const bool is_found = locator_find(locator, error);
    credentials_suspend(false);
    return is_found;
}

/* Finds the HTTP and RESP addresses, since a restore uses both. `out_flags` borrows its host from
 * `out_resp`. Returns false after printing an error. */
static bool locate_both(const struct options *options,
                        struct locator *locator,
                        struct endpoint_flags *out_flags,
                        struct address *out_resp)
{
    const bool has_resp =
        cluster_options_has(options, "host") || cluster_options_has(options, "port");
    const bool has_http = cluster_options_has(options, "http");
    const bool has_url =
        cluster_options_has(options, "url") || options_variable(options, URL_VARIABLE) != NULL;
    *out_flags =
        (struct endpoint_flags){.has_http = has_http || !has_resp || locator->url.count > 1,
                                .tries_local = has_http || has_resp || !has_url};
    if (out_flags->has_http && !locate_without_login(locator) &&
        !cluster_options_locate(options, locator)) {
        return false;
    }
    const struct cluster_url_node *entry = &locator->url.nodes[locator->chosen];
    struct url host = {0};
    if (has_http && has_resp) {
        const char *text = options_text(options, "host");
        if (url_read(bytes_of_text(text), &host) != NULL) { /* Bare IPv6, or no host. */
            (void)snprintf(host.address.host, sizeof host.address.host, "%.255s", text);
        }
        if (options_is_set(options, "port")) {
            host.address.port = (uint16_t)options_number(options, "port");
        }
    } else if (entry->protocol == URL_RESP) {
        host.address = entry->address;
    }
    *out_resp = host.address;
    out_flags->host = out_resp->host[0] != '\0' ? out_resp->host : NULL;
    out_flags->port = out_resp->port;
    return true;
}

/* Returns a message if the flags conflict, else NULL. */
static const char *check_restore(const struct restore_request *request, bool is_once)
{
    struct cluster_name name;
    if (request->name != NULL && (cluster_name_set(&name, bytes_of_text(request->name)) != Q_OK ||
                                  strcmp(request->name, "cluster") == 0)) {
        return "--as: the name of a keyspace has 1 to 63 of A-Z a-z 0-9 . _ -, begins with neither "
               ". nor -, and is not `cluster`";
    }
    if (request->only_users && (request->keyspace != NULL || request->name != NULL ||
                                request->skips_users || request->verify_only)) {
        return "--users-only does not go with --keyspace, --as, --no-users or --verify-only";
    }
    if (is_once && (request->keyspace != NULL || request->name != NULL || request->only_users ||
                    request->verify_only)) {
        return "--once does not go with --keyspace, --as, --users-only or --verify-only";
    }
    if (request->is_in_place && request->keyspace == NULL && request->name == NULL) {
        return "--in-place needs --keyspace";
    }
    if (request->prefix != NULL && (request->name == NULL || request->verify_only)) {
        return "--prefix needs --as, and does not go with --verify-only";
    }
    return NULL;
}

static const char *scratch_parent(const struct options *options)
{
    const char *chosen = options_is_set(options, "scratch-dir")
                             ? options_text(options, "scratch-dir")
                             : options_variable(options, "TMPDIR");
    return chosen != NULL && chosen[0] != '\0' ? chosen : "/var/tmp"; /* /tmp may be in memory. */
}

/* Restores from an archive or a backup, whichever the directory holds. */
static enum cli_exit restore_any(const struct options *options,
                                 const struct restore_request *request,
                                 uint64_t at_ms,
                                 struct source_result *out_compared)
{
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store =
        object_store_open(request->directory, &request->storage, error, sizeof error);
    if (store == NULL) {
        cluster_error(&request->client, "%s", error);
        return CLI_ERROR;
    }
    const bool has_span = options_is_set(options, "span");
    const struct restore_at_options at = {
        .at_ms = at_ms,
        .span = has_span ? options_number(options, "span") : ARCHIVE_ANY_SPAN,
        .allows_earlier = options_switch(options, "allow-earlier"),
        .allows_uneven_end = options_switch(options, "allow-uneven-end"),
        .ignores_mismatch = options_switch(options, "ignore-mismatch"),
        .scratch_parent = scratch_parent(options),
        .out_compared = out_compared};
    bool is_base = false;
    enum cli_exit code = options_is_given(options, "at") || has_span || archive_exists(store)
                             ? restore_at(request, store, &at)
                             : restore_run(request, &is_base);
    code = is_base ? restore_at(request, NULL, &at) : code;
    object_store_close(store);
    return code;
}

/* Writes --metrics-file, if it is given, and returns the exit code. */
static enum cli_exit report_restore(const struct options *options,
                                    const struct cluster_client *client,
                                    enum cli_exit code,
                                    const struct source_result *compared)
{
    const char *metrics = options_text_or_null(options, "metrics-file");
    return metrics == NULL || source_report_metrics(client, metrics, code == CLI_OK, compared)
               ? code
               : CLI_ERROR;
}

static enum cli_exit run_restore(const struct options *options, const struct cluster_client *client)
{
    uint64_t at_ms = ARCHIVE_LATEST;
    const char *at = options_text(options, "at");
    const char *bad_time =
        strcmp(at, "latest") != 0 ? rfc3339_read(bytes_of_text(at), &at_ms) : NULL;
    if (bad_time != NULL) {
        cluster_error(client, "--at: %s", bad_time);
        return CLI_USAGE;
    }
    struct endpoint_flags flags = {0};
    struct address resp;
    struct source_result compared = {0};
    if (!options_switch(options, "verify-only") &&
        !locate_both(options, client->locator, &flags, &resp)) {
        return report_restore(options, client, CLI_ERROR, &compared);
    }
    struct restore_request request = {
        .client = *client,
        .flags = flags,
        .directory = options->operands[0],
        .storage = storage_options_read(options),
        .shards =
            options_is_set(options, "shards") ? (int64_t)options_number(options, "shards") : 0,
        .rf = options_text(options, "rf"),
        .keyspace = options_text_or_null(options, "keyspace"),
        .name = options_text_or_null(options, "as"),
        .prefix = options_text_or_null(options, "prefix"),
        .is_in_place = options_switch(options, "in-place"),
        .shifts_deadlines = options_switch(options, "shift-deadlines"),
        .allows_unfinished_import = options_switch(options, "allow-unfinished-import"),
        .removes_eviction = options_switch(options, "remove-eviction"),
        .skips_users = options_switch(options, "no-users"),
        .only_users = options_switch(options, "users-only"),
        .verify_only = options_switch(options, "verify-only")};
    const char *mistake = check_restore(&request, options_switch(options, "once"));
    if (mistake != NULL) {
        cluster_error(client, "%s", mistake);
        return CLI_USAGE;
    }
    enum cli_exit code = CLI_OK;
    if (!options_switch(options, "once") || restore_once_begin(&request, at, &code)) {
        code = restore_any(options, &request, at_ms, &compared);
    }
    return report_restore(options, client, code, &compared);
}

const struct subcommand backup_command = {"backup", &backup_options, .run = run_backup,
                                          .is_unlocated = true};
const struct subcommand restore_command = {"restore", &restore_options, .run = run_restore,
                                           .is_unlocated = true};
