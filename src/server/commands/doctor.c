/* `quorate doctor`: its flags. The work is done in cli/admin/doctor/doctor. */
#include "cli/admin/doctor/doctor.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    {"all", OPTION_SWITCH, true, "false", "also show the checks that passed", 0, 0, NULL},
    SUBCOMMAND_OPTIONS,
};

static const struct option_table doctor_options = {
    .command = "doctor",
    .purpose =
        "Checks every node's disk, clock, files and replicas. Exits 1 if it finds a problem.",
    .examples = "  quorate doctor\n"
                "  quorate doctor --http 10.0.0.2:7481 -o json\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    return doctor_run(client, options_switch(options, "all"));
}

const struct subcommand doctor_command = {"doctor", &doctor_options, .run = run};
