/* `quorate inspect key` and `quorate inspect --profile ring`: their flags. The work is done in
 * cli/admin/inspect and compat/ring/cli/ring_inspect. */
#include "cli/admin/inspect.h"

#include "compat/ring/cli/ring_shell.h"
#include "server/commands/commands.h"

#include <string.h>

static const struct option_spec key_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"keyspace", OPTION_TEXT, false, "default", "name or number of the keyspace that the key is in",
     0, 0, NULL},
};

static const struct option_table key_options = {
    .command = "inspect key",
    .purpose = "Shows what each replica holds of a key, and which version it is.",
    .examples = "  quorate inspect key cart:7\n"
                "  quorate inspect key cart:7 --keyspace carts -o json\n",
    .specs = key_specs,
    .count = sizeof key_specs / sizeof key_specs[0],
    .operands = "KEY",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run_key(const struct options *options, const struct cluster_client *client)
{
    char name[KEYSPACE_NAME_SIZE];
    if (!cluster_keyspace_name(client, options_text(options, "keyspace"), name)) {
        return CLI_ERROR;
    }
    const struct inspect_request request = {
        .client = *client, .keyspace = name, .key = options->operands[0]};
    return inspect_key(&request);
}

static const struct option_spec conflict_specs[] = {SUBCOMMAND_OPTIONS};

static const struct option_table conflict_options = {
    .command = "inspect conflicts",
    .purpose =
        "Shows leaderless writes that lost a conflict with a write of the node that you ask.",
    .examples = "  quorate inspect conflicts\n"
                "  quorate inspect conflicts --http 10.0.0.2:7481 -o json\n",
    .specs = conflict_specs,
    .count = sizeof conflict_specs / sizeof conflict_specs[0],
};

static const struct subcommand subcommands[] = {
    {"key", &key_options, .run = run_key},
    {"conflicts", &conflict_options, .show = inspect_conflicts},
};

const struct subcommands inspect_command = {
    .name = "inspect",
    .purpose = "Shows what replicas hold.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};

static const struct option_spec ring_specs[] = {
    {"profile", OPTION_CHOICE, false, "", "profile of the servers", 0, 0, "ring"},
    {"output", OPTION_CHOICE, false, "plain", "output format", 0, 0, "plain"},
    {"timeout-ms", OPTION_NUMBER, false, "5000", "how long to wait for each answer", 1, 600000,
     NULL},
};

const struct option_table inspect_ring_options = {
    .command = "inspect",
    .purpose = "Shows what each server of a ring holds, and warns where copies differ.",
    .examples = "  quorate inspect --profile ring\n"
                "  quorate inspect --profile ring other/nodes.txt\n",
    .specs = ring_specs,
    .count = sizeof ring_specs / sizeof ring_specs[0],
    .operands = "[" RING_NODES_FILE "]",
    .operands_max = 1,
};

static enum cli_exit run_ring(const struct options *options, const struct cluster_client *client)
{
    struct ring_servers servers;
    char error[500];
    const char *path = options->operand_count > 0 ? options->operands[0] : RING_NODES_FILE;
    if (!ring_servers_read(path, &servers, error, sizeof error)) {
        cluster_error(client, "%s", error);
        return CLI_USAGE;
    }
    return ring_inspect(&servers, client->timeout_ms, client->out, client->errors);
}

static const struct subcommand ring_command = {"", &inspect_ring_options, .run = run_ring};

int inspect_main(int argc, char *const *argv, char *const *environment)
{
    if (argc > 0 && strncmp(argv[0], "--profile", strlen("--profile")) == 0) {
        return subcommand_run_one(&ring_command, argc, argv, environment);
    }
    return subcommand_run(&inspect_command, argc, argv, environment);
}
