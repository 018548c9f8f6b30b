/* `quorate configure`: writes, for each host of a cluster, the files that go into its /etc/quorate.
 *
 * All is kept in one private directory:
 *
 *   certs/          the CA, and each host's certificate, as `quorate cert` makes them
 *   trusted.crt     the CAs that nodes and clients trust
 *   admin.password
 *   hosts/HOST/     quorate.conf, and copies of the above
 *
 * What exists of the first three is used and never replaced, so running it again is safe.
 */
#include "base/err.h"
#include "base/os/binary_text.h"
#include "cli/cert/issue.h"
#include "cli/text/text_file.h"
#include "server/commands/commands.h"
#include "server/config/tls_config.h"

#include <errno.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define PASSWORD_BYTES 24
#define FILE_SIZE_MAX  ((size_t)1 << 20)
#define PATH_SIZE      TLS_PATH_SIZE
/* Leaves room in a path for a host's name and that of a file. */
#define DIRECTORY_SIZE_MAX (PATH_SIZE - 300)

#define CERTS    "certs"
#define TRUSTED  "trusted.crt"
#define PASSWORD "admin.password"

static const struct option_spec specs[] = {
    {"dir", OPTION_PATH, false, ".", "the private directory with the cluster's keys and password",
     0, 0, NULL},
    {"add", OPTION_SWITCH, false, "false",
     "the hosts are for an existing cluster, and wait for `member add` or `member replace`", 0, 0,
     NULL},
    {"force", OPTION_SWITCH, false, "false",
     "replace the files in hosts/HOST; the CA, certificates and the password stay", 0, 0, NULL},
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json"},
};

static const struct option_table configure_options = {
    .command = "configure",
    .purpose = "Writes each host's settings, certificates and password into hosts/HOST.",
    .examples = "  quorate configure db1 db2 db3\n"
                "  quorate configure db4 --add\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "HOST...",
    .operands_min = 1,
    .operands_max = OPTION_OPERANDS_MAX,
};

struct setup {
    const struct options *options;
    const char *directory;
    json_t *written; /* Owned: the paths of what is new. */
    char error[PATH_SIZE + 700];
};

struct path {
    char text[PATH_SIZE];
};

/* Joins the parts without separators, below the private directory. */
static struct path path_of(const struct setup *setup, const char *a, const char *b, const char *c)
{
    struct path path;
    (void)snprintf(path.text, sizeof path.text, "%s/%s%s%s", setup->directory, a, b, c);
    return path;
}

static bool exists(struct path path)
{
    struct stat status;
    return lstat(path.text, &status) == 0;
}

static void note_written(struct setup *setup, struct path path)
{
    (void)json_array_append_new(setup->written, json_string(path.text)); /* Fails if not UTF-8. */
}

static bool fail_to_write(struct setup *setup, struct path path)
{
    (void)snprintf(setup->error, sizeof setup->error, "cannot write %s: %s", path.text,
                   strerrordesc_np(errno));
    return false;
}

static bool write_file(struct setup *setup, struct path path, struct bytes contents, mode_t mode)
{
    return cert_write_file(path.text, contents, mode) || fail_to_write(setup, path);
}

static bool copy_file(struct setup *setup, struct path from, struct path to, mode_t mode)
{
    struct buf text = {0};
    const bool is_copied =
        text_file_read(from.text, FILE_SIZE_MAX, &text, setup->error, sizeof setup->error) &&
        write_file(setup, to, buf_bytes(&text), mode);
    buf_deinit(&text);
    return is_copied;
}

static bool make_directory(struct setup *setup, struct path path)
{
    return mkdir(path.text, 0700) == 0 || errno == EEXIST || fail_to_write(setup, path);
}

/* ---- checks before anything is written ---- */

static bool check_hosts(struct setup *setup)
{
    const char *const *hosts = setup->options->operands;
    for (size_t i = 0; i < setup->options->operand_count; i++) {
        const char *problem = cert_can_name_host(hosts[i])
                                  ? NULL
                                  : "is not a DNS name or an IP address; give each host as a word "
                                    "of its own, without a port";
        for (size_t k = 0; k < i; k++) {
            problem = strcasecmp(hosts[k], hosts[i]) == 0 ? "is named twice" : problem;
        }
        if (problem != NULL) {
            (void)snprintf(setup->error, sizeof setup->error, "'%.240s' %s", hosts[i], problem);
            return false;
        }
    }
    return true;
}

/* A new CA or password would be of no use to an existing cluster. */
static bool check_directory(struct setup *setup)
{
    const struct options *options = setup->options;
    if (options_switch(options, "add") &&
        !(exists(path_of(setup, TRUSTED, "", "")) && exists(path_of(setup, PASSWORD, "", "")))) {
        (void)snprintf(setup->error, sizeof setup->error,
                       "--add needs the cluster's " TRUSTED " and " PASSWORD
                       " in %s; name their directory with --dir",
                       setup->directory);
        return false;
    }
    for (size_t i = 0; i < options->operand_count && !options_switch(options, "force"); i++) {
        const struct path path = path_of(setup, "hosts/", options->operands[i], "");
        if (exists(path)) {
            (void)snprintf(setup->error, sizeof setup->error, "%s exists; --force replaces it",
                           path.text);
            return false;
        }
    }
    /* Clients would accept a second cluster that has the same CA and password. */
    if (!options_switch(options, "add") && !options_switch(options, "force") &&
        exists(path_of(setup, "hosts", "", ""))) {
        (void)snprintf(setup->error, sizeof setup->error,
                       "%s/hosts has a cluster's hosts already: --add adds to that cluster, and "
                       "--force writes the files of a new one",
                       setup->directory);
        return false;
    }
    return true;
}

/* ---- what the hosts share ---- */

static bool issue(struct setup *setup, enum cert_kind kind, const char *name)
{
    const struct path path = path_of(setup, CERTS "/", name, ".crt");
    if (exists(path)) {
        return true;
    }
    const struct path directory = path_of(setup, CERTS, "", "");
    const struct cert_request request = {.kind = kind,
                                         .directory = directory.text,
                                         .name = name,
                                         .days = kind == CERT_CA ? CERT_CA_DAYS : CERT_DAYS};
    if (cert_issue(&request, setup->error, sizeof setup->error) != Q_OK) {
        return false;
    }
    note_written(setup, path);
    return true;
}

static bool provide_trust(struct setup *setup)
{
    const struct path path = path_of(setup, TRUSTED, "", "");
    if (exists(path)) {
        return true;
    }
    if (!issue(setup, CERT_CA, CERT_CA_NAME) ||
        !copy_file(setup, path_of(setup, CERTS "/", CERT_CA_NAME, ".crt"), path, 0644)) {
        return false;
    }
    note_written(setup, path);
    return true;
}

static bool provide_password(struct setup *setup)
{
    const struct path path = path_of(setup, PASSWORD, "", "");
    struct buf text = {0};
    uint8_t random[PASSWORD_BYTES];
    bool is_there = false;
    if (exists(path)) {
        is_there = text_file_read_secret(path.text, &text, setup->error, sizeof setup->error);
    } else if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random) {
        (void)snprintf(setup->error, sizeof setup->error, "the system has no random numbers");
    } else {
        base64_append(&text, bytes_of(random, sizeof random));
        buf_append_text(&text, "\n");
        is_there = write_file(setup, path, buf_bytes(&text), 0600);
        note_written(setup, path);
    }
    buf_deinit(&text);
    return is_there;
}

/* ---- one host ---- */

/* Loads the host's certificate as its node will, since an existing one may have expired, or be of
 * an earlier CA. */
static bool check_certificate(struct setup *setup, const char *host)
{
    struct tls_config config = {.is_on = true};
    memcpy(config.ca, path_of(setup, TRUSTED, "", "").text, PATH_SIZE);
    memcpy(config.cert, path_of(setup, CERTS "/", host, ".crt").text, PATH_SIZE);
    memcpy(config.key, path_of(setup, CERTS "/", host, ".key").text, PATH_SIZE);
    (void)snprintf(config.host, sizeof config.host, "%s", host);
    struct tls_context *for_peers = NULL;
    struct tls_context *for_clients = NULL;
    char reason[700];
    if (!tls_config_load(&config, &for_peers, &for_clients, reason, sizeof reason)) {
        (void)snprintf(setup->error, sizeof setup->error,
                       "%s; `quorate cert node %.240s --force` makes a new certificate", reason,
                       host);
        return false;
    }
    tls_context_release(for_peers);
    tls_context_release(for_clients);
    return true;
}

static void append_host(struct buf *out, const char *host)
{
    const bool is_v6 = strchr(host, ':') != NULL;
    buf_append_format(out, "%s%s%s", is_v6 ? "[" : "", host, is_v6 ? "]" : "");
}

static void append_settings(struct buf *out, const struct options *options, const char *host)
{
    buf_append_text(out, "# Settings of quorate.service. `man quorate` lists them all.\n");
    const bool is_added = options_switch(options, "add");
    buf_append_text(out, is_added ? "await-invite = true" : "cluster = ");
    for (size_t i = 0; i < options->operand_count && !is_added; i++) {
        buf_append_text(out, i > 0 ? "," : "");
        append_host(out, options->operands[i]);
    }
    buf_append_text(out, "\nadvertise = ");
    append_host(out, host);
    const char *any = strchr(host, ':') != NULL ? "[::]" : "0.0.0.0";
    buf_append_format(out, "\nlisten = %s\nhttp = %s\npeer = %s\n", any, any, any);
    buf_append_format(
        out,
        "listener = name=standalone,listen=%s:7483,mode=standalone,hello=redis\n"
        "listener = name=redis-cluster,listen=%s:7484,mode=redis-cluster,hello=redis\n",
        any, any);
    buf_append_text(out, "data-dir = /var/lib/quorate/data\n"
                         "memory = 50%\n"
                         "tls-ca = /etc/quorate/ca.crt\n"
                         "tls-cert = /etc/quorate/node.crt\n"
                         "tls-key = /etc/quorate/node.key\n"
                         "admin-password-file = /etc/quorate/" PASSWORD "\n");
}

static bool write_host(struct setup *setup, const char *host)
{
    const struct path directory = path_of(setup, "hosts/", host, "");
    struct buf settings = {0};
    append_settings(&settings, setup->options, host);
    const bool is_written = make_directory(setup, path_of(setup, "hosts", "", "")) &&
                            make_directory(setup, directory) &&
                            copy_file(setup, path_of(setup, TRUSTED, "", ""),
                                      path_of(setup, "hosts/", host, "/ca.crt"), 0644) &&
                            copy_file(setup, path_of(setup, CERTS "/", host, ".crt"),
                                      path_of(setup, "hosts/", host, "/node.crt"), 0644) &&
                            copy_file(setup, path_of(setup, CERTS "/", host, ".key"),
                                      path_of(setup, "hosts/", host, "/node.key"), 0600) &&
                            copy_file(setup, path_of(setup, PASSWORD, "", ""),
                                      path_of(setup, "hosts/", host, "/" PASSWORD), 0600) &&
                            write_file(setup, path_of(setup, "hosts/", host, "/quorate.conf"),
                                       buf_bytes(&settings), 0644);
    buf_deinit(&settings);
    if (is_written) {
        note_written(setup, directory);
    }
    return is_written;
}

/* Writes no host's directory before all certificates are known to be good. */
static bool write_all(struct setup *setup)
{
    const struct options *options = setup->options;
    bool is_well = check_directory(setup) && provide_trust(setup) && provide_password(setup);
    for (size_t i = 0; i < options->operand_count && is_well; i++) {
        is_well = issue(setup, CERT_NODE, options->operands[i]) &&
                  check_certificate(setup, options->operands[i]);
    }
    for (size_t i = 0; i < options->operand_count && is_well; i++) {
        is_well = write_host(setup, options->operands[i]);
    }
    return is_well;
}

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    struct setup setup = {.options = options, .directory = options_text(options, "dir")};
    if (setup.directory[0] == '\0' || strlen(setup.directory) > DIRECTORY_SIZE_MAX) {
        cluster_error(client, "the path of --dir is empty or too long");
        return CLI_USAGE;
    }
    if (!check_hosts(&setup)) {
        cluster_error(client, "%s", setup.error);
        return CLI_USAGE;
    }
    setup.written = json_array();
    const bool is_well = write_all(&setup);
    if (!is_well) {
        cluster_error(client, "%s", setup.error);
    } else if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{sO}", "written", setup.written), client->out);
    } else {
        for (size_t i = 0; i < json_array_size(setup.written); i++) {
            (void)fprintf(client->out, "wrote %s\n",
                          json_string_value(json_array_get(setup.written, i)));
        }
        (void)fputs("Install the files of hosts/HOST in that host's /etc/quorate, with group "
                    "quorate and mode 640.\n",
                    client->out);
    }
    json_decref(setup.written);
    return is_well ? CLI_OK : CLI_ERROR;
}

const struct subcommand configure_command = {"configure", &configure_options, .run = run};
