/* `quorate import rdb`: flags. The work is done in cli/rdb. */
#include "cli/connect/resp_info.h"
#include "cli/rdb/import.h"
#include "core/cluster/slot.h"
#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    RESP_CLUSTER_OPTIONS,
    KEYSPACE_OPTION,
    {"db", OPTION_NUMBER, false, "0", "database of the file", 0, 65535, NULL},
    {"all", OPTION_SWITCH, false, "false", "every database, into the keyspace of its number", 0, 0,
     NULL},
    {"replace", OPTION_SWITCH, false, "false", "overwrite existing keys", 0, 0, NULL},
    {"prune", OPTION_SWITCH, false, "false", "with --replace: delete keys that the file lacks", 0,
     0, NULL},
    {"force", OPTION_SWITCH, false, "false", "with --prune: delete even most of a keyspace", 0, 0,
     NULL},
    {"slots", OPTION_TEXT, false, "",
     "with --prune: the slots of the file's server, as 0-5460,6000", 0, 0, NULL},
    {"skip-modules", OPTION_SWITCH, false, "false", "leave out keys that hold a module's value", 0,
     0, NULL},
    {"skip-functions", OPTION_SWITCH, false, "false", "leave out the function libraries", 0, 0,
     NULL},
    ANSWER_OPTIONS,
};

const struct option_table import_rdb_options = {
    .command = "import rdb",
    .purpose = "Loads an RDB file of Redis or Valkey.",
    .examples = "  quorate import rdb /var/lib/redis/dump.rdb --all\n"
                "  gzip -dc dump.rdb.gz | quorate import rdb - --db 2 --keyspace carts\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "FILE|-",
    .operands_min = 1,
    .operands_max = 1,
};

static bool parse_slots(struct bytes text, bool out[SLOT_COUNT])
{
    do {
        const struct bytes range = resp_info_take(&text, ',');
        struct bytes end = range;
        const struct bytes start = resp_info_take(&end, '-');
        int64_t first = 0;
        int64_t last = 0;
        if (!bytes_to_int64(start, &first) ||
            !bytes_to_int64(start.size == range.size ? start : end, &last) || first > last ||
            last >= SLOT_COUNT) {
            return false;
        }
        memset(out + first, true, (size_t)(last - first + 1));
    } while (text.size > 0);
    return true;
}

enum cli_exit import_rdb_command(const struct options *options, const struct cluster_client *client)
{
    if (!cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    bool slots[SLOT_COUNT] = {0};
    const struct rdb_import_request request = {
        .client = *client,
        .resp = client->locator->address,
        .path = options->operands[0],
        .database = options_number(options, "db"),
        .keyspace = options_text(options, "keyspace"),
        .is_all = options_switch(options, "all"),
        .replaces = options_switch(options, "replace"),
        .prunes = options_switch(options, "prune"),
        .is_forced = options_switch(options, "force"),
        .slots = options_is_set(options, "slots") ? slots : NULL,
        .skips_modules = options_switch(options, "skip-modules"),
        .skips_functions = options_switch(options, "skip-functions")};
    if (request.is_all && request.database != 0) {
        cluster_error(client, "--all does not go with --db");
        return CLI_USAGE;
    }
    if ((request.prunes && !request.replaces) || (request.is_forced && !request.prunes)) {
        cluster_error(client, request.prunes ? "--prune needs --replace" : "--force needs --prune");
        return CLI_USAGE;
    }
    if (request.slots != NULL &&
        (!request.prunes || !parse_slots(bytes_of_text(options_text(options, "slots")), slots))) {
        cluster_error(client,
                      request.prunes
                          ? "--slots takes numbers and ranges from 0 to 16383, such as 0-5460,6000"
                          : "--slots needs --prune");
        return CLI_USAGE;
    }
    return rdb_import_run(&request);
}
