#include "server/commands/archive_command.h"

#include "cli/backup/archive/archiver.h"
#include "cli/backup/archive/inspect.h"
#include "cli/backup/archive/writer.h"
#include "server/commands/commands.h"
#include "server/commands/storage_options.h"

#define HOUR_MS (UINT64_C(3600) * 1000)

static int mode_count(const struct options *options)
{
    return (int)options_switch(options, "rebuild-catalog") +
           (int)options_switch(options, "follow") + (int)options_switch(options, "list") +
           (int)options_switch(options, "retire");
}

/* False after a message. */
static bool check_flags(const struct options *options, const struct cluster_client *client)
{
    static const char *const settings[] = {"retain-s", "base-interval-s", "leaderless-interval-s"};
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (options_is_set(options, settings[i]) && !options_switch(options, "follow")) {
            cluster_complain(client, "--%s needs --follow", settings[i]);
            return false;
        }
    }
    if (mode_count(options) == 0) {
        return true;
    }
    if (mode_count(options) > 1 || options_switch(options, "verify") ||
        options_is_set(options, "keep") || options_is_set(options, "since")) {
        cluster_complain(client, "give only one of --follow, --list, --rebuild-catalog, --retire, "
                                 "--since, --keep and --verify");
        return false;
    }
    if (options_is_set(options, "keyspace") || options_switch(options, "no-users")) {
        cluster_complain(client,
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
        cluster_complain(client, "%s", error);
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
        cluster_complain(client, "%s", message);
        return is_sound ? CLI_OK : CLI_ERROR;
    }
    if (mode_count(options) == 0) {
        cluster_complain(client,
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
    const uint64_t retain_ms = duration_ms(options, "retain-s", HOUR_MS * 24 * 7);
    const struct archiver_options settings = {
        .retain_ms = retain_ms,
        .base_interval_ms = duration_ms(options, "base-interval-s", retain_ms),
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
    if (mode_count(options) == 0 && !options_switch(options, "verify") &&
        !options_is_set(options, "keep")) {
        return false; /* A single backup refuses any destination that is not empty. */
    }
    const struct backup_request request = {.client = *client,
                                           .storage = storage_options_read(options)};
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store =
        object_store_open(options->operands[0], &request.storage, error, sizeof error);
    const bool is_archive = mode_count(options) > 0 || (store != NULL && archive_exists(store));
    if (is_archive && store == NULL) {
        cluster_complain(client, "%s", error);
        *out_code = CLI_ERROR;
    } else if (is_archive) {
        *out_code = run_on_store(options, &request, store);
    }
    object_store_close(store);
    return is_archive;
}
