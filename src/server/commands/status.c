/* `quorate status`: its flags. The work is done in cli/admin/status. */
#include "cli/admin/status.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    HTTP_CLUSTER_OPTIONS,
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json|plain"},
    {"timeout-ms", OPTION_NUMBER, false, "5000", "how long to wait for the answer", 1, 600000,
     NULL},
};

static const struct option_table status_options = {
    .command = "status",
    .purpose = "Shows the nodes, the leaders of shards, and the progress of replicas.",
    .examples = "  quorate status\n"
                "  quorate status --url http://db1,db2,db3 -o json\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

const struct subcommand status_command = {"status", &status_options, .show = status_run};
