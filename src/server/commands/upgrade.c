/* `quorate upgrade ...`: flags. The work is done in cli/admin/upgrade. */
#include "cli/admin/upgrade.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {SUBCOMMAND_OPTIONS};

static const struct option_spec finalize_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"keep-rf", OPTION_TEXTS, false, "",
     "a keyspace that keeps its one or two replicas instead of getting three; may be repeated", 0,
     0, NULL},
};

static const struct option_table upgrade_status_options = {
    .command = "upgrade status",
    .purpose = "Shows the cluster version, and the version that each node supports.",
    .examples = "  quorate upgrade status\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static const struct option_table finalize_options = {
    .command = "upgrade finalize",
    .purpose = "Enables the new cluster version once all nodes support it; no rollback afterwards.",
    .examples = "  quorate upgrade finalize\n  quorate upgrade finalize --keep-rf cache\n",
    .specs = finalize_specs,
    .count = sizeof finalize_specs / sizeof finalize_specs[0],
};

/* These commands are the way out for a cluster that the other tools refuse. */
static struct cluster_client accept_old_cluster(const struct cluster_client *client)
{
    struct cluster_client lenient = *client;
    lenient.accepts_old_cluster = true;
    return lenient;
}

static enum cli_exit run_status(const struct options *options, const struct cluster_client *client)
{
    (void)options;
    const struct cluster_client lenient = accept_old_cluster(client);
    return upgrade_status(&lenient);
}

static enum cli_exit run_finalize(const struct options *options,
                                  const struct cluster_client *client)
{
    json_t *kept = subcommand_list_texts(options, "keep-rf");
    const struct cluster_client lenient = accept_old_cluster(client);
    const enum cli_exit code = upgrade_finalize(&lenient, kept);
    json_decref(kept);
    return code;
}

static const struct subcommand subcommands[] = {
    {"status", &upgrade_status_options, .run = run_status},
    {"finalize", &finalize_options, .run = run_finalize},
};

const struct subcommands upgrade_command = {
    .name = "upgrade",
    .purpose = "Rolling upgrades: restart each node with the new release, then finalize.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
