/* `quorate leader ...`: flags. The work is done in cli/admin/leader. */
#include "cli/admin/leader.h"

#include "base/bytes.h"
#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    SUBCOMMAND_OPTIONS,
    {"undo", OPTION_SWITCH, false, "false", "let the cluster choose again", 0, 0, NULL},
    {"no-wait", OPTION_SWITCH, false, "false",
     "return once the change is recorded, before leaders have moved", 0, 0, NULL},
    {"wait-s", OPTION_NUMBER, false, "300", "how many seconds to wait for the leaders", 1, 604800,
     NULL},
};

static const struct option_table move_options = {
    .command = "leader move",
    .purpose = "Makes a replica the leader of a shard, and keeps it there.",
    .examples = "  quorate leader move 1 3   # shard 1 to node 3\n"
                "  quorate leader move 1 --undo\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "SHARD [NODE]",
    .operands_min = 1,
    .operands_max = 2,
};

static const struct option_table evict_options = {
    .command = "leader evict",
    .purpose = "Moves all leaders off a node, and keeps them off; its data stay.",
    .examples = "  quorate leader evict 3\n"
                "  quorate leader evict 3 --undo\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "NODE",
    .operands_min = 1,
    .operands_max = 1,
};

static struct leader_request make_request(const struct options *options,
                                          const struct cluster_client *client)
{
    const bool waits = !options_switch(options, "no-wait");
    return (struct leader_request){.client = *client,
                                   .is_undo = options_switch(options, "undo"),
                                   .wait_ms = waits ? options_number(options, "wait-s") * 1000 : 0};
}

/* Shard 0 is the cluster map; nodes begin at 1. */
static bool read_number(const struct cluster_client *client,
                        const char *text,
                        bool is_shard,
                        int64_t *out_number)
{
    if (bytes_to_int64(bytes_of_text(text), out_number) && *out_number >= (is_shard ? 0 : 1) &&
        *out_number <= UINT32_MAX) {
        return true;
    }
    cluster_error(client, "'%.100s' is not the number of a %s: see quorate status", text,
                  is_shard ? "shard" : "node");
    return false;
}

static enum cli_exit run_move(const struct options *options, const struct cluster_client *client)
{
    struct leader_request request = make_request(options, client);
    if (options->operand_count != (request.is_undo ? 1 : 2)) {
        cluster_error(client, "name a shard and a node, or a shard and --undo");
        return CLI_USAGE;
    }
    const bool is_read =
        read_number(client, options->operands[0], true, &request.shard) &&
        (request.is_undo || read_number(client, options->operands[1], false, &request.node));
    return is_read ? leader_move(&request) : CLI_USAGE;
}

static enum cli_exit run_evict(const struct options *options, const struct cluster_client *client)
{
    struct leader_request request = make_request(options, client);
    return read_number(client, options->operands[0], false, &request.node) ? leader_evict(&request)
                                                                           : CLI_USAGE;
}

static const struct subcommand subcommands[] = {
    {"move", &move_options, .run = run_move},
    {"evict", &evict_options, .run = run_evict},
};

const struct subcommands leader_command = {
    .name = "leader",
    .purpose = "Moves the leadership of Raft shards between nodes.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
