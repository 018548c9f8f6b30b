/* `quorate reshard`: its flags. The work is done in cli/admin/reshard. */
#include "cli/admin/reshard.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    SUBCOMMAND_OPTIONS,
    {"shards", OPTION_NUMBER, false, "", "new number of shards", 1, 4096, NULL},
    {"split", OPTION_TEXTS, false, "",
     "in a keyspace placed by ranges, a key at which a new shard begins; repeat in ascending order",
     0, 0, NULL},
    {"prefix", OPTION_TEXTS, false, "",
     "keep all keys that begin with this text in one shard; may be repeated", 0, 0, NULL},
    {"drop-prefix", OPTION_TEXTS, false, "",
     "spread the keys of this prefix again; may be repeated", 0, 0, NULL},
    {"dry-run", OPTION_SWITCH, false, "false",
     "only say which requests would cross shards, and propose prefixes", 0, 0, NULL},
    {"cancel", OPTION_SWITCH, false, "false",
     "cancel the reshard; possible until the first key has moved", 0, 0, NULL},
    {"force", OPTION_SWITCH, false, "false",
     "split a keyspace that refuses operations across shards, although clients use them", 0, 0,
     NULL},
    {"no-wait", OPTION_SWITCH, false, "false", "do not wait until it is done", 0, 0, NULL},
    {"detach", OPTION_SWITCH, false, "false", "the same as --no-wait", 0, 0, NULL},
};

static const struct option_table reshard_options = {
    .command = "reshard",
    .purpose = "Changes the number of shards of a keyspace while it is in use.",
    .examples = "  quorate reshard default --shards 32\n"
                "  quorate reshard default --shards 8 --prefix bull:mail: --dry-run\n"
                "  quorate reshard names --split m --split t\n"
                "  quorate reshard default --cancel\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "KEYSPACE",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    char name[KEYSPACE_NAME_SIZE];
    if (!cluster_keyspace_name(client, options->operands[0], name)) {
        return CLI_ERROR;
    }
    struct reshard_request request = {
        .client = *client,
        .keyspace = name,
        .splits = subcommand_list_texts(options, "split"),
        .prefixes = subcommand_list_texts(options, "prefix"),
        .dropped_prefixes = subcommand_list_texts(options, "drop-prefix"),
        .has_forecast = !options_switch(options, "cancel"),
        .is_dry = options_switch(options, "dry-run"),
        .is_cancelled = options_switch(options, "cancel"),
        .is_forced = options_switch(options, "force"),
        .is_detached = options_switch(options, "detach") || options_switch(options, "no-wait")};
    if (options_is_set(options, "shards")) {
        request.shards = (int64_t)options_number(options, "shards");
    }
    const enum cli_exit result = reshard_run(&request);
    json_decref(request.splits);
    json_decref(request.prefixes);
    json_decref(request.dropped_prefixes);
    return result;
}

const struct subcommand reshard_command = {"reshard", &reshard_options, .run = run};
