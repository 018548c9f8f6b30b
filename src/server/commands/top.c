/* `quorate top`: its flags. The work is done in cli/top. */
#include "cli/top/top.h"

#include "server/commands/commands.h"

static const struct option_spec specs[] = {
    HTTP_CLUSTER_OPTIONS,
    {"view", OPTION_CHOICE, false, "nodes",
     "keys: the busiest, most contended and largest, and keyspace sizes; slow: the slow log; "
     "users: the load of each user",
     0, 0, "nodes|keys|slow|users"},
    {"once", OPTION_SWITCH, false, "false", "print one interval, and exit", 0, 0, NULL},
    {"every-ms", OPTION_NUMBER, false, "1000", "interval between updates", 100, 60000, NULL},
    {"output", OPTION_CHOICE, false, "table", "output format, also -o; json and plain imply --once",
     0, 0, "table|json|plain"},
    {"timeout-ms", OPTION_NUMBER, false, "1000", "how long to wait for a node", 1, 600000, NULL},
};

static const struct option_table top_options = {
    .command = "top",
    .purpose = "Shows a live view of the nodes, their latency and the busiest shards.",
    .examples = "  quorate top\n"
                "  quorate top --view keys\n"
                "  quorate top --http 10.0.0.2:7481 --once -o json\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static enum top_view view_named(const char *name)
{
    if (strcmp(name, "nodes") == 0) {
        return TOP_VIEW_NODES;
    }
    if (strcmp(name, "users") == 0) {
        return TOP_VIEW_USERS;
    }
    return strcmp(name, "keys") == 0 ? TOP_VIEW_KEYS : TOP_VIEW_SLOW;
}

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    const struct top_request request = {.client = *client,
                                        .view = view_named(options_text(options, "view")),
                                        .every_ms = options_number(options, "every-ms"),
                                        .once = options_switch(options, "once")};
    return top_run(&request);
}

const struct subcommand top_command = {"top", &top_options, .run = run};
