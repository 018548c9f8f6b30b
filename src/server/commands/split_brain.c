/* `quorate split-brain ...`: flags. The work is done in cli/admin/split_brain. */
#include "cli/admin/split_brain.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {SUBCOMMAND_OPTIONS};

static const struct option_table foreign_options = {
    .command = "split-brain status",
    .purpose = "Shows the cluster's id, and other clusters that have a node in common with it.",
    .examples = "  quorate split-brain status\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static const struct option_table keep_options = {
    .command = "split-brain keep",
    .purpose = "Tells a cluster which of two to keep. With its own id it takes writes again; with "
               "the other's, its nodes stop for good.",
    .examples = "  quorate split-brain keep 6f1c0a52d3b9e874 --url db1\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "CLUSTER-ID",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run_keep(const struct options *options, const struct cluster_client *client)
{
    return split_brain_keep(client, options->operands[0]);
}

static const struct subcommand subcommands[] = {
    {"status", &foreign_options, .show = split_brain_status},
    {"keep", &keep_options, .run = run_keep},
};

const struct subcommands split_brain_command = {
    .name = "split-brain",
    .purpose = "Finds two clusters that have the same nodes, and keeps one of them.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
