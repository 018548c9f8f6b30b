/* `quorate backup` and `quorate restore`: flags. The work is done in cli/backup and
 * cli/backup/restore. */
#include "cli/backup/backup.h"
#include "cli/backup/restore.h"
#include "server/commands/commands.h"

static const struct option_spec backup_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"keyspace", OPTION_TEXT, false, "", "this one alone", 0, 0, NULL},
    {"since", OPTION_PATH, false, "", "an earlier backup: what has not changed is taken from there",
     0, 0, NULL},
};

static const struct option_spec restore_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"host", OPTION_TEXT, false, "",
     "where a node serves Redis clients; found through --http if not said", 0, 0, NULL},
    {"port", OPTION_NUMBER, false, "", "its port there; with either flag --http may be left out", 1,
     65535, NULL},
    {"shards", OPTION_NUMBER, false, "", "of each keyspace; as they were if not said", 1, 4096,
     NULL},
    {"rf", OPTION_TEXT, false, "",
     "replicas of each shard, 1 to 7, or all; as they were if not said", 0, 0, NULL},
    {"verify-only", OPTION_SWITCH, false, "false", "look at the files of the backup, at no cluster",
     0, 0, NULL},
};

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

const struct option_table backup_options = {
    .command = "backup",
    .purpose = "Copies keyspaces into a new directory while the cluster serves.",
    .examples = "  quorate backup /backups/monday\n"
                "  quorate backup /backups/tuesday --since /backups/monday\n",
    .specs = backup_specs,
    .count = COUNT(backup_specs),
    .flags_only = true,
    .operands = "DIR",
    .operands_min = 1,
    .operands_max = 1,
};

const struct option_table restore_options = {
    .command = "restore",
    .purpose = "Fills a new cluster from a backup, and compares the two.",
    .examples = "  quorate restore /backups/monday --http 10.0.0.1:7481\n"
                "  quorate restore /backups/monday --verify-only\n",
    .specs = restore_specs,
    .count = COUNT(restore_specs),
    .flags_only = true,
    .operands = "DIR",
    .operands_min = 1,
    .operands_max = 1,
};

static const char *text_or_null(const struct options *options, const char *name)
{
    return options_is_set(options, name) ? options_text(options, name) : NULL;
}

static enum cli_exit run_backup(const struct options *options, const struct cluster_client *client)
{
    const struct backup_request request = {.client = *client,
                                           .directory = options->operands[0],
                                           .since = text_or_null(options, "since"),
                                           .keyspace = text_or_null(options, "keyspace")};
    return backup_run(&request);
}

static enum cli_exit run_restore(const struct options *options, const struct cluster_client *client)
{
    const struct restore_request request = {
        .client = *client,
        .flags = {.has_http = strcmp(options_origin(options, "http"), "default") != 0,
                  .host = text_or_null(options, "host"),
                  .port = options_is_set(options, "port")
                              ? (uint16_t)options_number(options, "port")
                              : 0},
        .directory = options->operands[0],
        .shards =
            options_is_set(options, "shards") ? (int64_t)options_number(options, "shards") : 0,
        .rf = options_text(options, "rf"),
        .verify_only = options_switch(options, "verify-only")};
    return restore_run(&request);
}

int backup_main(int argc, char *const *argv, char *const *environment)
{
    const struct subcommand command = {"backup", &backup_options, run_backup};
    return subcommand_run_one(&command, argc, argv, environment);
}

int restore_main(int argc, char *const *argv, char *const *environment)
{
    const struct subcommand command = {"restore", &restore_options, run_restore};
    return subcommand_run_one(&command, argc, argv, environment);
}
