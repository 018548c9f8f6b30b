/* The flags of `quorate get`, `put`, `append`, `delete`, `scan`, `watch` and `lock`. The work is
 * done in cli/keys. */
#include "cli/keys/key_commands.h"

#include "base/os/buf.h"
#include "cli/keys/key_lists.h"
#include "cli/keys/key_lock.h"
#include "server/commands/commands.h"
#include "server/program.h"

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

/* ---- scan and watch ---- */

static const struct option_spec scan_specs[] = {
    VERB_OPTIONS,
    {"values", OPTION_SWITCH, false, "false", "also print the values of strings", 0, 0, NULL},
};

static const struct option_table scan_options = {
    .command = "scan",
    .purpose = "Prints the keys that begin with PREFIX, or all, in no order.",
    .examples = "  quorate scan cart: --values\n"
                "  quorate scan | wc -l\n",
    .specs = scan_specs,
    .count = sizeof scan_specs / sizeof scan_specs[0],
    .operands = "[PREFIX]",
    .operands_max = 1,
};

static struct key_list_terms list_terms_of(const struct options *options)
{
    return (struct key_list_terms){.prefix = options->operand_count > 0 ? options->operands[0] : "",
                                   .has_values = options_switch(options, "values")};
}

static enum cli_exit run_scan(const struct options *options, const struct cluster_client *client)
{
    const struct key_command verb = verb_of(options, client);
    const struct key_list_terms terms = list_terms_of(options);
    return key_list_scan(&verb, &terms);
}

static const struct option_spec watch_specs[] = {
    VERB_OPTIONS,
    {"values", OPTION_SWITCH, false, "false", "also print the current value of a changed string", 0,
     0, NULL},
    {"exact", OPTION_SWITCH, false, "false", "watch only the key that equals PREFIX", 0, 0, NULL},
    {"existing", OPTION_SWITCH, false, "false", "first print the keys that exist", 0, 0, NULL},
    {"count", OPTION_NUMBER, false, "0", "exit after this many lines; 0 means never", 0, UINT32_MAX,
     NULL},
};

static const struct option_table watch_options = {
    .command = "watch",
    .purpose = "Prints each change to the keys that begin with PREFIX, also across failovers. "
               "Exits 1 if changes were missed.",
    .examples = "  quorate watch config/ --existing --values\n"
                "  quorate watch leader --exact --count 1\n",
    .specs = watch_specs,
    .count = sizeof watch_specs / sizeof watch_specs[0],
    .operands = "[PREFIX]",
    .operands_max = 1,
};

static enum cli_exit run_watch(const struct options *options, const struct cluster_client *client)
{
    const struct key_command verb = verb_of(options, client);
    struct key_list_terms terms = list_terms_of(options);
    terms.is_exact = options_switch(options, "exact");
    terms.has_existing = options_switch(options, "existing");
    terms.count_max = options_number(options, "count");
    return key_list_watch(&verb, &terms);
}

/* ---- lock ---- */

/* A twelfth of it, the last margin before the lock expires, covers the 250 ms by which the clocks
 * of two leaders may differ. */
#define LOCK_MS_MIN 3000
#define LOCK_MS_MAX (UINT64_C(24) * 3600 * 1000)

static const struct option_spec lock_specs[] = {
    RESP_CLUSTER_OPTIONS,
    KEYSPACE_OPTION,
    {"expires-ms", OPTION_NUMBER, false, "30000", "how long the lock lasts without a renewal",
     LOCK_MS_MIN, LOCK_MS_MAX, NULL},
    {"wait-s", OPTION_NUMBER, false, "", "how long to wait for the lock (default: no limit)", 0,
     UINT32_MAX, NULL},
    {"holder", OPTION_TEXT, false, "", "start of the lock's value (default: the host's name)", 0, 0,
     NULL},
    {"timeout-ms", OPTION_NUMBER, false, "15000",
     "how long to wait for an answer; at most a sixth of --expires-ms", 1, 600000, NULL},
};

static const struct option_table lock_options = {
    .command = "lock",
    .purpose =
        "Runs COMMAND while holding the lock NAME, and exits as it does. Exits 6 if the lock "
        "stays taken, and 5 if it is lost, which stops the command. Only the token in "
        "$" KEY_LOCK_TOKEN_VARIABLE " protects against pauses and clock steps.",
    .examples = "  quorate lock migration -- ./migrate.sh\n"
                "  quorate lock nightly --wait-s 0 -- sh -c './report $FENCING_TOKEN'\n",
    .specs = lock_specs,
    .count = sizeof lock_specs / sizeof lock_specs[0],
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
    .rest = "-- COMMAND [ARGUMENT...]",
};

static enum cli_exit run_lock(const struct options *options, const struct cluster_client *client)
{
    if (options->rest_count == 0 || options->operands[0][0] == '\0') {
        cluster_error(client, "say NAME -- COMMAND; see quorate lock --help");
        return CLI_USAGE;
    }
    const struct key_lock_terms terms = {.name = options->operands[0],
                                         .holder = options_text_or_null(options, "holder"),
                                         .expires_ms = options_number(options, "expires-ms"),
                                         .wait_ms = options_is_set(options, "wait-s")
                                                        ? options_number(options, "wait-s") * 1000
                                                        : UINT64_MAX,
                                         .argv = options->rest,
                                         .environment = program_start_environment()};
    return (enum cli_exit)key_lock_run(client, options_text(options, "keyspace"), &terms);
}

/* ---- the commands ---- */

const struct subcommand get_command = {"get", &get_options, .run = run_get};
const struct subcommand put_command = {"put", &put_options, .run = run_put};
const struct subcommand append_command = {"append", &append_options, .run = run_append};
const struct subcommand delete_command = {"delete", &delete_options, .run = run_delete};
const struct subcommand scan_command = {"scan", &scan_options, .run = run_scan};
const struct subcommand watch_command = {"watch", &watch_options, .run = run_watch};
const struct subcommand lock_command = {"lock", &lock_options, .run = run_lock};
