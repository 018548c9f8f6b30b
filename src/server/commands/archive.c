#include "server/commands/archive.h"

#include "cli/backup/archive/archiver/archiver.h"
#include "cli/backup/archive/archiver/health.h"
#include "cli/backup/archive/inspect.h"
#include "cli/backup/archive/writer.h"
#include "server/commands/cluster_options.h"
#include "server/commands/storage_options.h"

#define MINUTE_MS   (UINT64_C(60) * 1000)
#define HOUR_MS     (60 * MINUTE_MS)
#define REREAD_RATE (UINT64_C(4) * 1024 * 1024)

static int mode_count(const struct options *options)
{
    return (int)options_switch(options, "rebuild-catalog") +
           (int)options_switch(options, "follow") + (int)options_switch(options, "list") +
           (int)options_switch(options, "retire") + (int)options_switch(options, "health");
}

/* Returns a message if a flag lacks another flag that it needs, else NULL. */
static const char *missing_flag(const struct options *options)
{
    const bool checks_health = options_switch(options, "health");
    const bool has_health_file = options_is_set(options, "health-file");
    if (options_switch(options, "confirm-retention") && !options_is_set(options, "retain-s")) {
        return "--confirm-retention needs the --retain-s that it confirms";
    }
    if (checks_health && !has_health_file) {
        return "--health needs the --health-file that --follow was given";
    }
    if (has_health_file && !checks_health && !options_switch(options, "follow")) {
        return "--health-file needs --follow or --health";
    }
    if (options_switch(options, "liveness") && !checks_health) {
        return "--liveness needs --health";
    }
    return options_is_set(options, "health-limit-s") && !checks_health
               ? "--health-limit-s needs --health"
               : NULL;
}

/* Returns false after printing an error. */
static bool check_flags(const struct options *options, const struct cluster_client *client)
{
    static const char *const settings[] = {"retain-s",          "base-interval-s",
                                           "base-replay-s",     "leaderless-interval-s",
                                           "reread-interval-s", "reread-rate"};
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (options_is_set(options, settings[i]) && !options_switch(options, "follow")) {
            cluster_error(client, "--%s needs --follow", settings[i]);
            return false;
        }
    }
    const char *problem = missing_flag(options);
    if (problem != NULL) {
        cluster_error(client, "%s", problem);
        return false;
    }
    if (mode_count(options) == 0) {
        return true;
    }
    if (mode_count(options) > 1 || options_switch(options, "verify") ||
        options_is_set(options, "keep") || options_is_set(options, "since")) {
        cluster_error(client, "give only one of --follow, --health, --list, --rebuild-catalog, "
                              "--retire, --since, --keep and --verify");
        return false;
    }
    if (options_is_set(options, "keyspace") || options_switch(options, "no-users")) {
        cluster_error(client,
                      "an archive holds the whole cluster: leave out --keyspace and --no-users");
        return false;
    }
    return true;
}

static enum cli_exit inspect(const struct options *options,
                             const struct cluster_client *client,
                             struct object_store *store)
{
    char error[ARCHIVE_ERROR_SIZE];
    struct archive *archive = archive_open(store, error);
    if (archive == NULL) {
        cluster_error(client, "%s", error);
        return CLI_ERROR;
    }
    const enum cli_exit code = options_switch(options, "list") ? archive_list(client, archive)
                                                               : archive_verify(client, archive);
    archive_close(archive);
    return code;
}

static uint64_t duration_ms(const struct options *options, const char *name, uint64_t default_ms)
{
    return options_is_set(options, name) ? options_number(options, name) * 1000 : default_ms;
}

static enum cli_exit run_on_store(const struct options *options,
                                  const struct backup_request *request,
                                  struct object_store *store)
{
    const struct cluster_client *client = &request->client;
    if (options_switch(options, "list") || options_switch(options, "verify")) {
        return inspect(options, client, store);
    }
    if (options_switch(options, "rebuild-catalog")) {
        char message[ARCHIVE_ERROR_SIZE];
        const bool is_sound = archive_rebuild_catalog(store, message);
        cluster_error(client, "%s", message);
        return is_sound ? CLI_OK : CLI_ERROR;
    }
    if (mode_count(options) == 0) {
        cluster_error(client,
                      "%s is an archive: continue it with --follow, or name another destination",
                      object_store_location(store));
        return CLI_ERROR;
    }
    if (!cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    if (options_switch(options, "retire")) {
        return archiver_retire(request, store);
    }
    const struct archiver_options settings = {
        .retain_ms = duration_ms(options, "retain-s", 0),
        .confirms_retention = options_switch(options, "confirm-retention"),
        .base_interval_ms = duration_ms(options, "base-interval-s", 0),
        .base_replay_ms = duration_ms(options, "base-replay-s", MINUTE_MS),
        .reread_interval_ms = duration_ms(options, "reread-interval-s", 24 * HOUR_MS),
        .reread_rate = options_is_set(options, "reread-rate")
                           ? options_number(options, "reread-rate")
                           : REREAD_RATE,
        .health_file = options_text_or_null(options, "health-file"),
        .leaderless_interval_ms = duration_ms(options, "leaderless-interval-s", HOUR_MS)};
    return archiver_run(request, store, &settings);
}

bool archive_command_run(const struct options *options,
                         const struct cluster_client *client,
                         enum cli_exit *out_code)
{
    if (!check_flags(options, client)) {
        *out_code = CLI_USAGE;
        return true;
    }
    if (options_switch(options, "health")) {
        *out_code = archive_health_check(client, options_text(options, "health-file"),
                                         options_switch(options, "liveness"),
                                         duration_ms(options, "health-limit-s", MINUTE_MS));
        return true;
    }
    if (mode_count(options) == 0 && !options_switch(options, "verify") &&
        !options_is_set(options, "keep")) {
        return false; /* Not an archive: a plain backup checks its destination itself. */
    }
    const struct backup_request request = {.client = *client,
                                           .storage = storage_options_read(options)};
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store =
        object_store_open(options->operands[0], &request.storage, error, sizeof error);
    const bool is_archive = mode_count(options) > 0 || (store != NULL && archive_exists(store));
    if (is_archive && store == NULL) {
        cluster_error(client, "%s", error);
        *out_code = CLI_ERROR;
    } else if (is_archive) {
        *out_code = run_on_store(options, &request, store);
    }
    object_store_close(store);
    return is_archive;
}
