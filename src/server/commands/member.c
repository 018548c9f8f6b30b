/* `quorate member ...`: flags. The work is done in cli/admin/member. */
#include "cli/admin/member.h"

#include "base/bytes.h"
#include "cli/admin/may_stop.h"
#include "cli/admin/reconcile.h"
#include "server/commands/commands.h"

#include <string.h>

#define FORCE                                                                                      \
    {                                                                                              \
        "force", OPTION_SWITCH, false, "false",                                                    \
            "proceed even if a replica group would lose its majority, an archive would get a "     \
            "gap, or the change might not finish",                                                 \
            0, 0, NULL                                                                             \
    }
#define NO_WAIT                                                                                    \
    {                                                                                              \
        "no-wait", OPTION_SWITCH, false, "false", "return as soon as the change has begun", 0, 0,  \
            NULL                                                                                   \
    }
#define WAIT_S                                                                                     \
    {                                                                                              \
        "wait-s", OPTION_NUMBER, false, "3600", "seconds to wait for the change to finish", 1,     \
            604800, NULL                                                                           \
    }

static const struct option_spec list_specs[] = {SUBCOMMAND_OPTIONS};
static const struct option_spec change_specs[] = {SUBCOMMAND_OPTIONS, NO_WAIT, WAIT_S, FORCE};
static const struct option_spec drain_specs[] = {
    SUBCOMMAND_OPTIONS,
    NO_WAIT,
    WAIT_S,
    FORCE,
    {"undo", OPTION_SWITCH, false, "false", "let the node hold data again", 0, 0, NULL},
};
static const struct option_spec reconcile_specs[] = {
    SUBCOMMAND_OPTIONS,
    WAIT_S,
    {"drain-only", OPTION_SWITCH, false, "false",
     "return once the unlisted nodes hold nothing, and remove none", 0, 0, NULL},
    {"unreachable-s", OPTION_NUMBER, false, "0",
     "give up when no member has answered for this many seconds; 0 = only after --wait-s", 0,
     604800, NULL},
};
static const struct option_spec may_stop_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"wait-s", OPTION_NUMBER, false, "0", "seconds to wait until the node may stop", 0, 604800,
     NULL},
};

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

static const struct option_table list_options = {
    .command = "member list",
    .purpose = "Lists the nodes: number, state, address, what they hold.",
    .examples = "  quorate member list\n"
                "  quorate member list --http 127.0.0.1:7491 -o json\n",
    .specs = list_specs,
    .count = COUNT(list_specs),
};

static const struct option_table add_options = {
    .command = "member add",
    .purpose = "Invites the node that waits at a peer address to join.",
    .examples = "  quorate member add 10.0.0.4:7482   # there: quorate serve --await-invite ...\n",
    .specs = change_specs,
    .count = COUNT(change_specs),
    .operands = "HOST:PORT",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table remove_options = {
    .command = "member remove",
    .purpose = "Moves a node's replicas to the other nodes, and removes it permanently.",
    .examples = "  quorate member remove 3\n"
                "  quorate member remove 3 --no-wait\n",
    .specs = change_specs,
    .count = COUNT(change_specs),
    .operands = "N",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table replace_options = {
    .command = "member replace",
    .purpose = "Moves all replicas of a live or dead node to a new node.",
    .examples = "  quorate member replace 2 10.0.0.5:7482\n",
    .specs = change_specs,
    .count = COUNT(change_specs),
    .operands = "N HOST:PORT",
    .operands_min = 2,
    .operands_max = 2,
};

static const struct option_table drain_options = {
    .command = "member drain",
    .purpose = "Moves a node's replicas to the other nodes; it stays a member.",
    .examples = "  quorate member drain 3\n"
                "  quorate member drain 3 --undo\n",
    .specs = drain_specs,
    .count = COUNT(drain_specs),
    .operands = "N",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table reconcile_options = {
    .command = "member reconcile",
    .purpose = "Drains all unlisted nodes, and removes them once they have stopped.",
    .examples = "  quorate member reconcile db1 db2 db3 --drain-only\n"
                "  quorate member reconcile db1 db2 db3\n",
    .specs = reconcile_specs,
    .count = COUNT(reconcile_specs),
    .operands = "HOST:PORT...",
    .operands_min = 1,
    .operands_max = OPTION_OPERANDS_MAX,
};

static const struct option_table may_stop_options = {
    .command = "member may-stop",
    .purpose = "Exits 0 if every shard would still take writes without a node.",
    .examples = "  quorate member may-stop 3\n"
                "  quorate member may-stop self --wait-s 600   # the node that is asked\n",
    .specs = may_stop_specs,
    .count = COUNT(may_stop_specs),
    .operands = "N",
    .operands_min = 1,
    .operands_max = 1,
};

static struct member_request make_request(const struct options *options,
                                          const struct cluster_client *client)
{
    return (struct member_request){.client = *client,
                                   .is_forced = options_switch(options, "force"),
                                   .waits = !options_switch(options, "no-wait"),
                                   .wait_ms = options_number(options, "wait-s") * 1000,
                                   .poll_ms = 250};
}

/* Returns false after printing an error if `text` is not a node number. */
static bool read_node(const struct cluster_client *client, const char *text, int64_t *out_node)
{
    if (bytes_to_int64(bytes_of_text(text), out_node) && *out_node > 0 && *out_node <= UINT32_MAX) {
        return true;
    }
    cluster_error(client, "'%.100s' is not the number of a node: see quorate member list", text);
    return false;
}

/* Adds the default port to the operand. Returns false after printing an error if it is not an
 * address. */
static bool read_peer(const struct cluster_client *client,
                      const char *text,
                      char out_address[ADDRESS_SIZE_MAX])
{
    struct address address;
    const char *problem = address_read(bytes_of_text(text), PORT_PEER, &address);
    if (problem != NULL) {
        cluster_error(client, "'%.100s' is not a peer address HOST:PORT: %s", text, problem);
        return false;
    }
    address_format(&address, out_address);
    return true;
}

static enum cli_exit run_add(const struct options *options, const struct cluster_client *client)
{
    struct member_request request = make_request(options, client);
    char address[ADDRESS_SIZE_MAX];
    request.address = address;
    return read_peer(client, options->operands[0], address) ? member_add(&request) : CLI_USAGE;
}

static enum cli_exit run_remove(const struct options *options, const struct cluster_client *client)
{
    struct member_request request = make_request(options, client);
    return read_node(client, options->operands[0], &request.node) ? member_remove(&request)
                                                                  : CLI_USAGE;
}

static enum cli_exit run_replace(const struct options *options, const struct cluster_client *client)
{
    struct member_request request = make_request(options, client);
    char address[ADDRESS_SIZE_MAX];
    request.address = address;
    const bool is_read = read_node(client, options->operands[0], &request.node) &&
                         read_peer(client, options->operands[1], address);
    return is_read ? member_replace(&request) : CLI_USAGE;
}

static enum cli_exit run_drain(const struct options *options, const struct cluster_client *client)
{
    struct member_request request = make_request(options, client);
    request.takes_back = options_switch(options, "undo");
    return read_node(client, options->operands[0], &request.node) ? member_drain(&request)
                                                                  : CLI_USAGE;
}

static enum cli_exit run_reconcile(const struct options *options,
                                   const struct cluster_client *client)
{
    json_t *addresses = json_array();
    bool is_read = true;
    for (size_t i = 0; i < OPTION_OPERANDS_MAX && options->operands[i] != NULL && is_read; i++) {
        char address[ADDRESS_SIZE_MAX];
        is_read = read_peer(client, options->operands[i], address) &&
                  json_array_append_new(addresses, json_string(address)) == 0;
    }
    const struct reconcile_request request = {.client = client,
                                              .addresses = addresses,
                                              .only_drains = options_switch(options, "drain-only"),
                                              .wait_ms = options_number(options, "wait-s") * 1000,
                                              .unreachable_ms =
                                                  options_number(options, "unreachable-s") * 1000};
    const enum cli_exit result = is_read ? reconcile_run(&request) : CLI_USAGE;
    json_decref(addresses);
    return result;
}

static enum cli_exit run_may_stop(const struct options *options,
                                  const struct cluster_client *client)
{
    int64_t node = MAY_STOP_SELF;
    return strcmp(options->operands[0], "self") == 0 ||
                   read_node(client, options->operands[0], &node)
               ? may_stop_run(client, node, options_number(options, "wait-s") * 1000)
               : CLI_USAGE;
}

static const struct subcommand subcommands[] = {
    {"list", &list_options, .show = member_list},
    {"add", &add_options, .run = run_add},
    {"drain", &drain_options, .run = run_drain},
    {"replace", &replace_options, .run = run_replace},
    {"remove", &remove_options, .run = run_remove},
    {"may-stop", &may_stop_options, .run = run_may_stop},
    /* It locates the cluster itself, because it keeps trying until a node answers. */
    {"reconcile", &reconcile_options, .run = run_reconcile, .is_unlocated = true},
};

const struct subcommands member_command = {
    .name = "member",
    .purpose = "Adds, drains, replaces and removes the nodes of a cluster.",
    .subcommands = subcommands,
    .count = COUNT(subcommands),
};
