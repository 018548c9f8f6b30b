/* `quorate cert ...`: flags. The work is done in cli/cert. */
#include "base/err.h"
#include "cli/cert/issue.h"
#include "cli/cert/show.h"
#include "server/commands/commands.h"

#include <limits.h>

#define DAYS_MAX 36500

#define OUTPUT_OPTION                                                                              \
    {                                                                                              \
        "output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json"      \
    }

static const struct option_spec ca_specs[] = {
    {"dir", OPTION_PATH, false, "certs", "where the files go", 0, 0, NULL},
    {"days", OPTION_NUMBER, false, "3650", "how long it is valid", 1, DAYS_MAX, NULL},
    {"force", OPTION_SWITCH, false, "false", "replace the CA that is there, whose key is then lost",
     0, 0, NULL},
    OUTPUT_OPTION,
};

static const struct option_spec leaf_specs[] = {
    {"dir", OPTION_PATH, false, "certs", "where ca.crt and ca.key are, and the files go", 0, 0,
     NULL},
    {"days", OPTION_NUMBER, false, "365", "how long it is valid, at most as long as the CA", 1,
     DAYS_MAX, NULL},
    {"force", OPTION_SWITCH, false, "false", "replace files of that name", 0, 0, NULL},
    OUTPUT_OPTION,
};

static const struct option_spec show_specs[] = {OUTPUT_OPTION};

static const struct option_table ca_options = {
    .command = "cert ca",
    .purpose = "Makes a certificate authority: ca.crt and ca.key.",
    .examples = "  quorate cert ca --dir certs\n",
    .specs = ca_specs,
    .count = sizeof ca_specs / sizeof ca_specs[0],
};

static const struct option_table node_options = {
    .command = "cert node",
    .purpose = "Makes NAME.crt and NAME.key, valid for NAME, each HOST and loopback.",
    .examples = "  quorate cert node db1 db1.example.com 10.0.0.1 --dir certs\n",
    .specs = leaf_specs,
    .count = sizeof leaf_specs / sizeof leaf_specs[0],
    .operands = "NAME [HOST...]",
    .operands_min = 1,
    .operands_max = OPTION_OPERANDS_MAX,
};

static const struct option_table client_options = {
    .command = "cert client",
    .purpose = "Makes NAME.crt and NAME.key for a client; they never pass as a node.",
    .examples = "  quorate cert client billing --dir certs\n",
    .specs = leaf_specs,
    .count = sizeof leaf_specs / sizeof leaf_specs[0],
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table show_options = {
    .command = "cert show",
    .purpose = "Shows the kind, names and expiry of each certificate in a file.",
    .examples = "  quorate cert show certs/db1.crt\n",
    .specs = show_specs,
    .count = sizeof show_specs / sizeof show_specs[0],
    .operands = "FILE",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit issue(const struct options *options,
                           const struct cluster_client *client,
                           enum cert_kind kind)
{
    const struct cert_request request = {
        .kind = kind,
        .directory = options_text(options, "dir"),
        .name = kind == CERT_CA ? CERT_CA_NAME : options->operands[0],
        .hosts = options->operands + 1,
        .host_count = kind == CERT_NODE ? options->operand_count - 1 : 0,
        .days = (uint32_t)options_number(options, "days"),
        .replaces = options_switch(options, "force"),
    };
    char error[700];
    const int result = cert_issue(&request, error, sizeof error);
    if (result != Q_OK) {
        cluster_error(client, "%s", error);
        return result == Q_EINVAL ? CLI_USAGE : CLI_ERROR;
    }
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%s.crt", request.directory, request.name);
    return cert_show(client, path);
}

static enum cli_exit run_ca(const struct options *options, const struct cluster_client *client)
{
    return issue(options, client, CERT_CA);
}

static enum cli_exit run_node(const struct options *options, const struct cluster_client *client)
{
    return issue(options, client, CERT_NODE);
}

static enum cli_exit run_client(const struct options *options, const struct cluster_client *client)
{
    return issue(options, client, CERT_CLIENT);
}

static enum cli_exit run_show(const struct options *options, const struct cluster_client *client)
{
    return cert_show(client, options->operands[0]);
}

static const struct subcommand subcommands[] = {
    {"ca", &ca_options, .run = run_ca},
    {"node", &node_options, .run = run_node},
    {"client", &client_options, .run = run_client},
    {"show", &show_options, .run = run_show},
};

const struct subcommands cert_command = {
    .name = "cert",
    .purpose = "Makes and shows the certificates for TLS.",
    .subcommands = subcommands,
    .count = sizeof subcommands / sizeof subcommands[0],
};
