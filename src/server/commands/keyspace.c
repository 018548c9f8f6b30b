/* `quorate keyspace ...`: flags, and the request that they make. The work is done in
 * cli/admin/keyspace.
 */
#include "cli/admin/keyspace.h"

#include "base/bytes.h"
#include "server/commands/commands.h"

#include <string.h>

#define LEVELS "linearizable|local|one|causal|quorum|all"

/* The flags that `create` and `alter` have in common, besides --rf and --shards. */
/* clang-format off */
#define SETTING_OPTIONS                                                                            \
    {"number", OPTION_TEXT, false, "", "database number for SELECT: 0 to 9999, or none", 0, 0,     \
     NULL},                                                                                        \
    {"level", OPTION_CHOICE, false, "", "consistency level of requests that do not choose one", 0, \
     0, LEVELS},                                                                                   \
    {"floor", OPTION_CHOICE, false, "", "the weakest level that a request may ask for", 0, 0,      \
     LEVELS},                                                                                      \
    {"order", OPTION_CHOICE, false, "",                                                            \
     "partial keeps each connection's commands in order, unless it has chosen less; full does so " \
     "even then; shard keeps them in order only per shard (Raft) or per key (leaderless)",         \
     0, 0, "partial|full|shard"},                                                                  \
    {"cross-shard", OPTION_CHOICE, false, "",                                                      \
     "refuse: with several shards, keys that are used together must share a hash slot", 0, 0,      \
     "allow|refuse"},                                                                              \
    {"quota", OPTION_SIZE, false, "",                                                              \
     "stored size from which writes that add data are refused; with --eviction, the size of keys " \
     "and values to keep; 0: none", 0, UINT64_C(1) << 50, NULL},                                   \
    {"eviction", OPTION_CHOICE, false, "",                                                         \
     "which keys a raft keyspace deletes to stay within its quota", 0, 0,                          \
     "noeviction|allkeys-lru|allkeys-lfu|allkeys-random|volatile-lru|volatile-lfu|"                \
     "volatile-random|volatile-ttl"},                                                              \
    {"leader-zone", OPTION_TEXT, false, "", "the zone that its leaders should be in, or none", 0,  \
     0, NULL},                                                                                     \
    {"span-zones", OPTION_SWITCH, false, "false",                                                  \
     "require that every majority has replicas in two zones; =false undoes it", 0, 0, NULL},       \
    {"value-size-max", OPTION_SIZE, false, "", "largest value that the keyspace accepts", 1,       \
     16777216, NULL}
/* clang-format on */

static const struct option_spec list_specs[] = {SUBCOMMAND_OPTIONS};

static const struct option_spec create_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"engine", OPTION_CHOICE, false, "",
     "replication engine (default raft, or leaderless with --conflicts siblings)", 0, 0,
     "raft|leaderless"},
    {"conflicts", OPTION_CHOICE, false, "",
     "how a leaderless keyspace resolves concurrent writes: lww keeps the last, and siblings keeps "
     "all",
     0, 0, "lww|siblings"},
    {"rf", OPTION_TEXT, false, "", "replicas of each shard, 1 to 7, or all", 0, 0, NULL},
    {"shards", OPTION_NUMBER, false, "", "number of shards", 1, 4096, NULL},
    {"placement", OPTION_CHOICE, false, "", "how keys are assigned to shards", 0, 0,
     "slots|ring|mod|ranges|full|rendezvous"},
    {"virtual-nodes", OPTION_NUMBER, false, "",
     "tokens per shard, with --placement ring (default 64)", 1, 1024, NULL},
    SETTING_OPTIONS,
    {"split", OPTION_TEXTS, false, "",
     "with --placement ranges, a key at which a new shard begins; repeat in ascending order", 0, 0,
     NULL},
};
/* The flags of `keyspace create` that can be changed later. */
static const struct option_spec alter_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"rf", OPTION_TEXT, false, "", "replicas of each shard, 1 to 7, or all", 0, 0, NULL},
    {"shards", OPTION_NUMBER, false, "", "number of shards", 1, 4096, NULL},
    SETTING_OPTIONS,
    {"script-numbers", OPTION_CHOICE, false, "",
     "how scripts turn numbers into text; legacy makes 19.989999999999998 of 19.99", 0, 0,
     "shortest|legacy"},
    {"rename", OPTION_TEXT, false, "", "new name of the keyspace", 0, 0, NULL},
};
static const struct option_spec drop_specs[] = {
    SUBCOMMAND_OPTIONS,
    {"force", OPTION_SWITCH, false, "false", "drop the keyspace even if it has keys", 0, 0, NULL},
};

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

static const struct option_table list_options = {
    .command = "keyspace list",
    .purpose = "Lists the keyspaces.",
    .examples = "  quorate keyspace list\n",
    .specs = list_specs,
    .count = COUNT(list_specs),
};

static const struct option_table create_options = {
    .command = "keyspace create",
    .purpose =
        "Creates a keyspace, by default with 16 shards, placement by hash slots and 3 replicas.",
    .examples = "  quorate keyspace create carts --rf 3 --shards 4 --number 1\n"
                "  quorate keyspace create names --placement ranges --split h --split q\n"
                "  quorate keyspace create cache --number 2 --quota 1G --eviction allkeys-lru\n",
    .specs = create_specs,
    .count = COUNT(create_specs),
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table alter_options = {
    .command = "keyspace alter",
    .purpose = "Changes the given settings of a keyspace, and keeps the others.",
    .examples = "  quorate keyspace alter carts --rf all --floor linearizable\n",
    .specs = alter_specs,
    .count = COUNT(alter_specs),
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table drop_options = {
    .command = "keyspace drop",
    .purpose = "Deletes a keyspace.",
    .examples = "  quorate keyspace drop carts --force\n",
    .specs = drop_specs,
    .count = COUNT(drop_specs),
    .operands = "NAME",
    .operands_min = 1,
    .operands_max = 1,
};

/* --- Flags to JSON ---------------------------------------------------------------------------- */

static void set_text(json_t *body,
                     const char *field,
                     const struct options *options,
                     const char *name)
{
    if (options_is_set(options, name)) {
        (void)json_object_set_new(body, field, json_string(options_text(options, name)));
    }
}

static void set_number(json_t *body,
                       const char *field,
                       const struct options *options,
                       const char *name)
{
    if (options_is_set(options, name)) {
        (void)json_object_set_new(body, field,
                                  json_integer((json_int_t)options_number(options, name)));
    }
}

/* Sets the field `name` to the flag's number, or to `json` if the flag equals `word`. Takes
 * ownership of `json`. Returns false after printing an error if the flag is neither. */
static bool set_number_or(
    json_t *body, const char *name, const char *word, json_t *json, const struct options *options)
{
    const char *text = options_text(options, name);
    int64_t number = 0;
    if (text[0] == '\0') {
        json_decref(json);
        return true;
    }
    if (strcmp(text, word) == 0) {
        (void)json_object_set_new(body, name, json);
        return true;
    }
    json_decref(json);
    if (!bytes_to_int64(bytes_of_text(text), &number)) {
        (void)fprintf(stderr, "quorate %s: --%s: '%.100s' is neither a number nor '%s'\n",
                      options->table->command, name, text, word);
        return false;
    }
    (void)json_object_set_new(body, name, json_integer(number));
    return true;
}

/* Returns NULL after printing an error if the flags are invalid. */
static json_t *make_body(const struct options *options)
{
    json_t *body = json_object();
    if (!set_number_or(body, "rf", "all", json_string("all"), options) ||
        !set_number_or(body, "number", "none", json_null(), options)) {
        json_decref(body);
        return NULL;
    }
    set_number(body, "shards", options, "shards");
    set_text(body, "level", options, "level");
    set_text(body, "floor", options, "floor");
    set_text(body, "order", options, "order");
    set_text(body, "cross_shard", options, "cross-shard");
    set_number(body, "value_size_max", options, "value-size-max");
    set_number(body, "quota", options, "quota");
    set_text(body, "eviction", options, "eviction");
    if (options_is_given(options, "span-zones")) {
        (void)json_object_set_new(body, "span_zones",
                                  json_boolean(options_switch(options, "span-zones")));
    }
    if (options_is_set(options, "leader-zone")) {
        const char *zone = options_text(options, "leader-zone");
        /* Text that is not UTF-8 becomes a value that the node refuses. */
        json_t *value = strcmp(zone, "none") == 0 ? json_null() : json_string(zone);
        (void)json_object_set_new(body, "leader_zone", value != NULL ? value : json_false());
    }
    return body;
}

static void set_splits(json_t *body, const struct options *options)
{
    json_t *splits = subcommand_list_texts(options, "split");
    if (json_array_size(splits) > 0) {
        (void)json_object_set(body, "splits", splits);
    }
    json_decref(splits);
}

/* --- Running ---------------------------------------------------------------------------------- */

static enum cli_exit run_create(const struct options *options, const struct cluster_client *client)
{
    const struct keyspace_request request = {
        .client = *client, .name = options->operands[0], .body = make_body(options)};
    if (request.body == NULL) {
        return CLI_USAGE;
    }
    set_text(request.body, "placement", options, "placement");
    set_number(request.body, "virtual_nodes", options, "virtual-nodes");
    set_text(request.body, "engine", options, "engine");
    set_text(request.body, "conflicts", options, "conflicts");
    set_splits(request.body, options);
    return keyspace_create(&request);
}

static enum cli_exit run_alter(const struct options *options, const struct cluster_client *client)
{
    char name[KEYSPACE_NAME_SIZE];
    if (!cluster_keyspace_name(client, options->operands[0], name)) {
        return CLI_ERROR;
    }
    const struct keyspace_request request = {
        .client = *client, .name = name, .body = make_body(options)};
    if (request.body == NULL) {
        return CLI_USAGE;
    }
    set_text(request.body, "name", options, "rename");
    set_text(request.body, "script_numbers", options, "script-numbers");
    if (json_object_size(request.body) == 0) {
        cluster_error(client,
                      "give at least one setting to change: see quorate keyspace alter --help");
        json_decref(request.body);
        return CLI_USAGE;
    }
    return keyspace_alter(&request);
}

static enum cli_exit run_drop(const struct options *options, const struct cluster_client *client)
{
    char name[KEYSPACE_NAME_SIZE];
    const struct keyspace_request request = {
        .client = *client, .name = name, .is_forced = options_switch(options, "force")};
    return cluster_keyspace_name(client, options->operands[0], name) ? keyspace_drop(&request)
                                                                     : CLI_ERROR;
}

static const struct subcommand subcommands[] = {
    {"list", &list_options, .show = keyspace_list},
    {"create", &create_options, .run = run_create},
    {"alter", &alter_options, .run = run_alter},
    {"drop", &drop_options, .run = run_drop},
};

const struct subcommands keyspace_command = {
    .name = "keyspace",
    .purpose = "Keyspaces: each has its own keys, shards, replicas and levels.",
    .subcommands = subcommands,
    .count = COUNT(subcommands),
};
