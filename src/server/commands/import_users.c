/* `quorate import users`: flags. The work is done in cli/import. */
#include "cli/import/users.h"
#include "server/commands/commands.h"
#include "server/commands/redis_peer_options.h"

static const struct option_spec specs[] = {
    SUBCOMMAND_OPTIONS,
    REDIS_PEER_OPTIONS("source"),
    {"replace", OPTION_SWITCH, false, "false", "overwrite existing users", 0, 0, NULL},
};

const struct option_table import_users_options = {
    .command = "import users",
    .purpose = "Copies the users of a Redis ACL file or of a running server, with their passwords.",
    .examples = "  quorate import users /etc/redis/users.acl\n"
                "  quorate import users redis://10.0.0.9\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "FILE|URL",
    .operands_min = 1,
    .operands_max = 1,
};

enum cli_exit import_users_command(const struct options *options,
                                   const struct cluster_client *client)
{
    if (!cluster_options_locate(options, client->locator)) {
        return CLI_ERROR;
    }
    const bool replaces = options_switch(options, "replace");
    if (strstr(options->operands[0], "://") == NULL) {
        return import_users_of_file(client, options->operands[0], &import_preview, replaces);
    }
    struct redis_peer peer;
    if (!redis_peer_options_read(options, client, "source", &peer)) {
        return CLI_USAGE;
    }
    const enum cli_exit code =
        import_users_of_server(client, &peer.options, &import_preview, replaces);
    transport_tls_free(peer.tls);
    return code;
}
