/* `quorate get`, `put`, `append`, `delete` and `scan`: their flags. The work is done in
 * cli/admin/key_commands.
 */
#include "cli/admin/key_commands.h"

#include "base/os/buf.h"
#include "server/commands/commands.h"

#include <string.h>
#include <unistd.h>

#define READ_SIZE 65536

/* clang-format off */
#define VERB_OPTIONS                                                                               \
    RESP_CLUSTER_OPTIONS,                                                                          \
    KEYSPACE_OPTION,                                                                               \
    {"level", OPTION_TEXT, false, "", "consistency level (default: the keyspace's)", 0, 0,         \
     NULL},                                                                                        \
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0,                      \
     "table|json|plain"},                                                                          \
    {"timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for an answer", 1, 600000, NULL}
/* clang-format on */

static const struct option_spec verb_specs[] = {VERB_OPTIONS};

static struct key_command verb_of(const struct options *options,
                                  const struct cluster_client *client)
{
    return (struct key_command){client, options_text(options, "level"),
                                options_text(options, "keyspace")};
}

/* Gets the value from the second operand or, if that is "-", from stdin into the caller's `memory`.
 * Returns false after printing an error. */
static bool take_value(const struct options *options,
                       const struct cluster_client *client,
                       struct buf *memory,
                       struct bytes *out_value)
{
    *out_value = bytes_of_text(options->operands[1]);
    if (strcmp(options->operands[1], "-") != 0) {
        return true;
    }
    size_t size = 1;
    while (size > 0) {
        size = fread(buf_reserve(memory, READ_SIZE), 1, READ_SIZE, stdin);
        buf_added(memory, size);
    }
    *out_value = buf_bytes(memory);
    if (ferror(stdin) != 0) {
        cluster_error(client, "the value cannot be read from stdin; nothing was done");
        return false;
    }
    return true;
}

/* ---- get ---- */

static const struct option_table get_options = {
    .command = "get",
    .purpose = "Prints the value of a key. Exits 4 if the key does not exist.",
    .examples = "  quorate get cart:7\n"
                "  quorate get picture -o plain > picture.png\n",
    .specs = verb_specs,
    .count = sizeof verb_specs / sizeof verb_specs[0],
    .operands = "KEY",
    .operands_min = 1,
    .operands_max = 1,
};

static enum cli_exit run_get(const struct options *options, const struct cluster_client *client)
{
    const struct key_command verb = verb_of(options, client);
    return key_command_get(&verb, bytes_of_text(options->operands[0]));
}

/* ---- put ---- */

#define EXPIRES_MS_MAX (UINT64_C(36500) * 24 * 3600 * 1000) /* A hundred years. */

static const struct option_spec put_specs[] = {
    VERB_OPTIONS,
    {"if-new", OPTION_SWITCH, false, "false", "write only if the key does not exist", 0, 0, NULL},
    {"if-there", OPTION_SWITCH, false, "false", "write only if the key exists", 0, 0, NULL},
    {"if-value", OPTION_TEXT, false, "", "write only if the key has this value", 0, 0, NULL},
    {"expires-ms", OPTION_NUMBER, false, "0", "time until the key expires; 0 means never", 0,
     EXPIRES_MS_MAX, NULL},
};

static const struct option_table put_options = {
    .command = "put",
    .purpose = "Sets a key. Exits 6, with nothing written, if a condition does not hold.",
    .examples = "  quorate put cart:7 '3 apples'\n"
                "  quorate put picture - < picture.png\n"
                "  quorate put degrees -- -5\n"
                "  quorate put lock:7 me --if-new --expires-ms 30000\n",
    .specs = put_specs,
    .count = sizeof put_specs / sizeof put_specs[0],
    .operands = "KEY VALUE|-",
    .operands_min = 2,
    .operands_max = 2,
};

static enum cli_exit run_put(const struct options *options, const struct cluster_client *client)
{
    struct buf in = {0};
    const struct key_command verb = verb_of(options, client);
    /* An empty --if-value counts as given. */
    const bool has_expected = options_is_given(options, "if-value");
    const struct key_command_terms terms = {
        .only_new = options_switch(options, "if-new"),
        .only_there = options_switch(options, "if-there"),
        .expected = has_expected ? options_text(options, "if-value") : NULL,
        .expires_ms = options_number(options, "expires-ms")};
    struct bytes value;
    const enum cli_exit code =
        take_value(options, client, &in, &value)
            ? key_command_put(&verb, bytes_of_text(options->operands[0]), value, &terms)
            : CLI_ERROR;
    buf_deinit(&in);
    return code;
}

/* ---- append ---- */

static const struct option_table append_options = {
    .command = "append",
    .purpose = "Appends to the value of a key, and prints its new length.",
    .examples = "  quorate append log 'one more line'\n"
                "  date | quorate append log -\n",
    .specs = verb_specs,
    .count = sizeof verb_specs / sizeof verb_specs[0],
    .operands = "KEY VALUE|-",
    .operands_min = 2,
    .operands_max = 2,
};

static enum cli_exit run_append(const struct options *options, const struct cluster_client *client)
{
    struct buf in = {0};
    const struct key_command verb = verb_of(options, client);
    struct bytes value;
    const enum cli_exit code =
        take_value(options, client, &in, &value)
            ? key_command_append(&verb, bytes_of_text(options->operands[0]), value)
            : CLI_ERROR;
    buf_deinit(&in);
    return code;
}

/* ---- delete ---- */

static const struct option_table delete_options = {
    .command = "delete",
    .purpose = "Deletes keys, and prints how many existed. Exits 4 if none did.",
    .examples = "  quorate delete cart:7 cart:8\n",
    .specs = verb_specs,
    .count = sizeof verb_specs / sizeof verb_specs[0],
    .operands = "KEY...",
    .operands_min = 1,
    .operands_max = OPTION_OPERANDS_MAX,
};

static enum cli_exit run_delete(const struct options *options, const struct cluster_client *client)
{
    const struct key_command verb = verb_of(options, client);
    return key_command_delete(&verb, options->operands, options->operand_count);
}

/* ---- scan ---- */

static const struct option_table scan_options = {
    .command = "scan",
    .purpose = "Prints the keys that begin with PREFIX, or all, in no order.",
    .examples = "  quorate scan cart:\n"
                "  quorate scan | wc -l\n",
    .specs = verb_specs,
    .count = sizeof verb_specs / sizeof verb_specs[0],
    .operands = "[PREFIX]",
    .operands_max = 1,
};

static enum cli_exit run_scan(const struct options *options, const struct cluster_client *client)
{
    const struct key_command verb = verb_of(options, client);
    return key_command_scan(&verb,
                            bytes_of_text(options->operand_count > 0 ? options->operands[0] : ""));
}

/* ---- the commands ---- */

const struct subcommand get_command = {"get", &get_options, .run = run_get};
const struct subcommand put_command = {"put", &put_options, .run = run_put};
const struct subcommand append_command = {"append", &append_options, .run = run_append};
const struct subcommand delete_command = {"delete", &delete_options, .run = run_delete};
const struct subcommand scan_command = {"scan", &scan_options, .run = run_scan};
