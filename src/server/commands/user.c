/* `quorate user ...`: flags. The work is done in cli/admin/user. */
#include "cli/admin/user.h"

#include "core/cluster/user.h"
#include "server/commands/commands.h"

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

static const struct option_spec plain_specs[] = {SUBCOMMAND_OPTIONS};
static const struct option_spec set_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"password-stdin", OPTION_SWITCH, false, "false",
     "replace the user's passwords with the lines of standard input; on a terminal, prompt for one",
     0, 0, NULL},
};

static const struct option_table list_options = {
    .command = "user list",
    .purpose = "Lists the users and what they may do.",
    .examples = "  quorate user list\n",
    .specs = plain_specs,
    .count = COUNT(plain_specs),
};

static const struct option_table set_options = {
    .command = "user set",
    .purpose = "Makes or changes a user, by rules of ACL SETUSER.",
    .examples = "  quorate user set shop 'on ~shop:* &shop:* +@all -@admin' --password-stdin\n"
                "  quorate user set shop keyspace=shop\n"
                "  quorate user set shop -- -keys\n"
                "  quorate user set default off\n",
    .specs = set_specs,
    .count = COUNT(set_specs),
    .operands = "NAME [RULES...]",
    .operands_min = 1,
    .operands_max = OPTION_OPERANDS_MAX,
};

static const struct option_table user_delete_options = {
    .command = "user delete",
    .purpose = "Deletes a user and closes its connections.",
    .examples = "  quorate user delete shop\n",
    .specs = plain_specs,
    .count = COUNT(plain_specs),
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
};

/* Returns false after printing an error if `name` is not a valid user name. */
static bool check_name(const struct cluster_client *client, const char *name)
{
    if (cluster_user_name_is_valid(bytes_of_text(name))) {
        return true;
    }
    cluster_error(client, USER_NAME_RULE);
    return false;
}

static enum cli_exit run_set(const struct options *options, const struct cluster_client *client)
{
    if (!check_name(client, options->operands[0])) {
        return CLI_USAGE;
    }
    return user_set(client, options->operands[0], options->operands + 1, options->operand_count - 1,
                    options_switch(options, "password-stdin") ? stdin : NULL);
}

static enum cli_exit run_delete(const struct options *options, const struct cluster_client *client)
{
    const char *name = options->operands[0];
    return check_name(client, name) ? user_delete(client, name) : CLI_USAGE;
}

static const struct subcommand subcommands[] = {
    {"list", &list_options, .show = user_list},
    {"set", &set_options, .run = run_set},
    {"delete", &user_delete_options, .run = run_delete},
};

const struct subcommands user_command = {
    .name = "user",
    .purpose = "Manages users. Every command logs in with QUORATE_USER and QUORATE_PASSWORD, or "
               "by --tls-cert.",
    .subcommands = subcommands,
    .count = COUNT(subcommands),
};
