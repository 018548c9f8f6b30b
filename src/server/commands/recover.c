/* `quorate recover ...` (disaster recovery): its flags, and the check that the nodes to be given up
 * are really lost. */
#include "server/recover/recover.h"

#include "base/err.h"
#include "base/os/buf.h"
#include "cli/admin/waive.h"
#include "cli/connect/cli_tls.h"
#include "core/cluster/processes.h"
#include "server/commands/commands.h"
#include "server/recover/address_probe.h"
#include "server/recover/zone.h"

#include <sys/random.h>
#include <sys/stat.h>

#define DATA_DIR(help)                                                                             \
    {                                                                                              \
        "data-dir", OPTION_TEXTS, false, "", help, 0, 0, NULL                                      \
    }
#define FORCE                                                                                      \
    {                                                                                              \
        "force", OPTION_SWITCH, false, "false",                                                    \
            "continue even if a lost node may be running; that node may keep serving the old "     \
            "cluster beside the new one",                                                          \
            0, 0, NULL                                                                             \
    }
#define TIMEOUT                                                                                    \
    {                                                                                              \
        "timeout-ms", OPTION_NUMBER, false, "1000", "how long to wait for each lost node", 1,      \
            600000, NULL                                                                           \
    }
/* clang-format off */
#define TLS_FILES                                                                                  \
    {"tls-ca", OPTION_PATH, false, "", "CA of the nodes; default $QUORATE_TLS_CA", 0, 0, NULL},    \
    {"tls-cert", OPTION_PATH, false, "",                                                           \
     "a node's certificate, to ask who has a lost node's address; default $QUORATE_TLS_CERT", 0,   \
     0, NULL},                                                                                     \
    {"tls-key", OPTION_PATH, false, "",                                                            \
     "private key of that certificate; default $QUORATE_TLS_KEY", 0, 0, NULL}
/* clang-format on */

static const struct option_spec plan_specs[] = {
    DATA_DIR("a surviving data directory; may be repeated"),
    {"output", OPTION_CHOICE, false, "table", "output format, also -o; `recover apply` reads json",
     0, 0, "table|json|plain"},
    {"reshard", OPTION_CHOICE, false, "ask",
     "if both sets of shards of an interrupted reshard have keys: keep the old or the new ones", 0,
     0, "ask|cancel|finish"},
    TIMEOUT,
    TLS_FILES,
    FORCE,
};
static const struct option_spec apply_specs[] = {
    DATA_DIR("a data directory to change; may be repeated"),
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table"},
    TIMEOUT,
    TLS_FILES,
    FORCE,
};
static const struct option_spec zone_specs[] = {
    HTTP_CLUSTER_OPTIONS,
    {"allow-loss", OPTION_SWITCH, false, "false",
     "continue even if acknowledged writes may be lost; stop the other zone's nodes first", 0, 0,
     NULL},
    {"cancel", OPTION_SWITCH, false, "false",
     "let the nodes that an interrupted run has stopped take part in their cluster again", 0, 0,
     NULL},
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json"},
    {"timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1, 600000,
     NULL},
};
static const struct option_spec without_specs[] = {
    HTTP_CLUSTER_OPTIONS,
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json"},
    {"timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1, 600000,
     NULL},
};

#define COUNT(specs) (sizeof(specs) / sizeof(specs)[0])

static const struct option_table plan_options = {
    .command = "recover plan",
    .purpose =
        "Reports what the surviving data directories hold and what would be lost; changes nothing.",
    .examples = "  quorate recover plan --data-dir /var/lib/quorate\n"
                "  quorate recover plan --data-dir /var/lib/quorate -o json > a.json  # on each\n"
                "  quorate recover plan a.json b.json -o json > plan.json\n",
    .specs = plan_specs,
    .count = COUNT(plan_specs),
    .operands = "[REPORT...]",
    .operands_max = OPTION_OPERANDS_MAX,
};

static const struct option_table apply_options = {
    .command = "recover apply",
    .purpose = "Turns the surviving data directories into a new cluster, following a plan.",
    .examples = "  quorate recover apply --data-dir /var/lib/quorate plan.json\n",
    .specs = apply_specs,
    .count = COUNT(apply_specs),
    .operands = "PLAN",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table zone_options = {
    .command = "recover zone",
    .purpose = "Lets the running nodes go on without a lost zone, as a new cluster.",
    .examples = "  quorate recover zone west --url db1.east  # west is the zone that is lost\n",
    .specs = zone_specs,
    .count = COUNT(zone_specs),
    .operands = "LOST-ZONE",
    .operands_min = 1,
    .operands_max = 1,
};

static const struct option_table without_options = {
    .command = "recover without",
    .purpose = "Lets nodes whose log was cut short elect leaders without a node that is gone for "
               "good. That can lose the last acknowledged writes.",
    .examples = "  quorate recover without 3 --url db1  # only if quorate status says so\n",
    .specs = without_specs,
    .count = COUNT(without_specs),
    .operands = "LOST-NODE",
    .operands_min = 1,
    .operands_max = 1,
};

/* ---- checking that nodes are really lost ---- */

/* True if the plan would rebuild the group without a majority, although a majority still exists:
 * the surviving directories together with the `answering` nodes. */
static bool have_majority(const struct recover_case *all,
                          const struct recover_group *group,
                          const node_id *answering,
                          size_t count)
{
    struct raft_tally there[CLUSTER_NODES_MAX];
    const struct recover_row *row = NULL;
    size_t there_count = 0;
    for (size_t i = 0; i < all->count; i++) {
        there[there_count++] = (struct raft_tally){.id = all->surveys[i].self, .value = 1};
        if (all->surveys[i].self == group->source) {
            row = recover_survey_row(&all->surveys[i], group->group);
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (cluster_map_node(all->plan.map, answering[i]) == NULL) {
            there[there_count++] = (struct raft_tally){.id = answering[i], .value = 1};
        }
    }
    return group->fate == RECOVER_FORCED && row != NULL &&
           raft_configuration_agreed(&row->members, there, there_count) > 0;
}

static bool any_has_majority(const struct recover_case *all, const node_id *answering, size_t count)
{
    for (size_t i = 0; i < all->plan.group_count; i++) {
        if (have_majority(all, &all->plan.groups[i], answering, count)) {
            return true;
        }
    }
    return false;
}

/* The processes at the lost nodes' addresses that are, or may be, members of the old cluster or of
 * a cluster recovered from it earlier. */
struct obstacles {
    node_id members[CLUSTER_NODES_MAX];
    size_t member_count;
    size_t unknown_count;
    size_t foreign_count;
    struct buf names; /* Owned. */
};

static void ask_address(const struct recover_case *all,
                        const struct cluster_node *lost,
                        struct obstacles *obstacles)
{
    const struct address_probe occupant =
        address_probe_run(lost->peer.text, all->client->timeout_ms);
    const char *separator = buf_size(&obstacles->names) > 0 ? ", " : "";
    const char *other = NULL;
    switch (occupant.kind) {
    case ADDRESS_PROBE_NONE:
        cluster_error(all->client, "node %u counts as lost: %s", lost->id, occupant.reason);
        return;
    case ADDRESS_PROBE_UNKNOWN:
        obstacles->unknown_count++;
        buf_append_format(&obstacles->names, "%snode %u (%s) or whoever has its address (%s)",
                          separator, lost->id, lost->peer.text, occupant.reason);
        return;
    case ADDRESS_PROBE_OTHER_PROGRAM: other = "another program"; break;
    case ADDRESS_PROBE_EMPTY_NODE: other = "a node with an empty data directory"; break;
    case ADDRESS_PROBE_MEMBER:
        if (occupant.cluster_id == all->plan.map->cluster_id) {
            other = "a node of the recovered cluster";
        } else if (occupant.cluster_id != all->plan.former_id) {
            /* This may be the result of an earlier recovery, but a cluster id does not show
             * that. */
            obstacles->foreign_count++;
            buf_append_format(&obstacles->names, "%sa node of another cluster (%016llx) at %s",
                              separator, (unsigned long long)occupant.cluster_id, lost->peer.text);
            return;
        }
        break;
    }
    if (other != NULL) {
        cluster_error(all->client, "node %u counts as lost: %s answers at %s", lost->id, other,
                      lost->peer.text);
        return;
    }
    /* The member may be a replacement that the surviving directories do not know. */
    obstacles->members[obstacles->member_count++] = occupant.id;
    buf_append_format(&obstacles->names, "%snode %u (%s)", separator, occupant.id, lost->peer.text);
}

static const char *choose_advice(const struct recover_case *all, const struct obstacles *obstacles)
{
    if (any_has_majority(all, obstacles->members, obstacles->member_count)) {
        return ", and with these directories that is a majority: nothing is lost. Start the nodes "
               "that are stopped";
    }
    if (obstacles->foreign_count > 0) {
        return ", so this cluster may have been recovered already, and a second recovery would "
               "serve beside the first. If so, join that cluster with an empty directory. If it is "
               "unrelated, --force goes on";
    }
    if (obstacles->unknown_count == 0) {
        return ", so it is not lost. Stop it, and give its directory, too: it may hold more than "
               "these";
    }
    return ", so it may not be lost. With TLS, give a node's --tls-ca, --tls-cert and --tls-key. "
           "Otherwise stop it, and give its directory, too, if it has data. If somebody else has "
           "the address now, --force goes on without it";
}

/* Asks at the address of each node that is to be given up. CLI_OK when no member of the old cluster
 * can be there, or it is forced. */
static enum cli_exit expect_lost(const struct recover_case *all, bool is_forced)
{
    if (all->surveys[0].is_removed) {
        return CLI_OK; /* A removed node is in no running cluster. */
    }
    const struct cluster_map *map = all->plan.old_map;
    struct obstacles obstacles = {0};
    for (size_t i = 0; i < map->node_count; i++) {
        if (cluster_map_node(all->plan.map, map->nodes[i].id) == NULL) {
            ask_address(all, &map->nodes[i], &obstacles);
        }
    }
    const struct bytes names = buf_bytes(&obstacles.names);
    if (names.size > 0 && is_forced) {
        cluster_error(all->client,
                      "forced although there is an answer from %.*s: whoever it is must not "
                      "serve this cluster any more",
                      (int)names.size, (const char *)names.data);
    } else if (names.size > 0) {
        cluster_error(all->client, "refused: there is an answer from %.*s%s", (int)names.size,
                      (const char *)names.data, choose_advice(all, &obstacles));
    }
    buf_deinit(&obstacles.names);
    return names.size == 0 || is_forced ? CLI_OK : CLI_ERROR;
}

/* Applies the TLS flags. Without them the environment decides, and unreadable files matter only if
 * a node has to be contacted. */
static enum cli_exit configure_tls(const struct options *options,
                                   const struct cluster_client *client)
{
    const struct cli_tls tls = {.ca = options_text(options, "tls-ca"),
                                .cert = options_text(options, "tls-cert"),
                                .key = options_text(options, "tls-key")};
    const bool has_flag = tls.ca[0] != '\0' || tls.cert[0] != '\0' || tls.key[0] != '\0';
    char error[600];
    if (has_flag && !cli_tls_configure(&tls, error, sizeof error)) {
        cluster_error(client, "%s", error);
        return CLI_USAGE;
    }
    return CLI_OK;
}

/* Refuses a plan that lacks a cell of a surviving process. The cells share a disk, so a missing one
 * was probably forgotten, not lost. */
static enum cli_exit expect_all_cells(const struct recover_case *all)
{
    const struct cluster_map *map = all->plan.old_map;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        for (size_t j = 0; j < all->count && cluster_map_node(all->plan.map, id) == NULL; j++) {
            if (cluster_same_process(map, id, all->surveys[j].self)) {
                cluster_error(all->client,
                              "refused: node %u is a cell of the same process as node %u. Give "
                              "the directory of each cell (--data-dir DIR --data-dir DIR/cell-2 "
                              "...), or --force if it is lost",
                              id, all->surveys[j].self);
                return CLI_ERROR;
            }
        }
    }
    return CLI_OK;
}

/* ---- commands ---- */

/* Gets the --data-dir value with index `at`. Returns false past the last one. */
static bool next_directory(const struct options *options, size_t at, char out[RECOVER_PATH_MAX])
{
    const char *text = NULL;
    size_t size = 0;
    if (!options_is_set(options, "data-dir") ||
        !options_texts(options, "data-dir", at, &text, &size)) {
        return false;
    }
    (void)snprintf(out, RECOVER_PATH_MAX, "%.*s", (int)size, text);
    return true;
}

static enum cli_exit collect_directories(struct recover_case *all, const struct options *options)
{
    char path[RECOVER_PATH_MAX];
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; result == CLI_OK && next_directory(options, i, path); i++) {
        result = recover_add_directory(all, path);
    }
    for (size_t i = 0; result == CLI_OK && i < options->operand_count; i++) {
        result = recover_add_report(all, options->operands[i]);
    }
    if (result == CLI_OK && all->count == 0) {
        cluster_error(all->client,
                      "nothing to look at: name the directories that are left with --data-dir, "
                      "or reports of them");
        result = CLI_USAGE;
    }
    return result;
}

static enum cli_exit run_plan(const struct options *options, const struct cluster_client *client)
{
    struct recover_case *all = recover_case_new(client);
    const char *reshard = options_text(options, "reshard");
    all->reshard = strcmp(reshard, "ask") != 0 ? reshard : NULL;
    enum cli_exit result = configure_tls(options, client);
    if (result == CLI_OK) {
        result = collect_directories(all, options);
    }
    if (result == CLI_OK) {
        result = recover_decide(all);
    }
    if (result == CLI_OK && !options_switch(options, "force")) {
        result = expect_all_cells(all);
    }
    if (result == CLI_OK) {
        result = expect_lost(all, options_switch(options, "force"));
    }
    if (result == CLI_OK) {
        switch (client->output) {
        case CLI_TABLE: recover_print_table(all, client->out); break;
        case CLI_JSON: recover_print_json(all, client->out); break;
        case CLI_PLAIN: recover_print_plain(all, client->out); break;
        }
    }
    recover_case_free(all);
    return result;
}

/* Checks that this program computes the same plan as the file states, and that a recovery is
 * needed. */
static enum cli_exit check_plan(const struct recover_case *all, const char *path)
{
    if (all->plan.hash != all->named_plan) {
        cluster_error(
            all->client,
            "%s says plan %016llx, but its surveys lead to %016llx: it was changed, or made by "
            "another version of this program. Create it again with this version",
            path, (unsigned long long)all->named_plan, (unsigned long long)all->plan.hash);
        return CLI_ERROR;
    }
    if (recover_is_needless(all)) {
        cluster_error(all->client,
                      "refused: every group still has its majority on these disks. Start the "
                      "nodes as they are; quorate member replace gives the lost ones' places to "
                      "others");
        return CLI_ERROR;
    }
    if (all->plan.torn_keyspace != KEYSPACE_NONE) {
        cluster_error(all->client, "refused: %s was made without --reshard", path);
        return CLI_ERROR;
    }
    return CLI_OK;
}

static enum cli_exit run_apply(const struct options *options, const struct cluster_client *client)
{
    char path[RECOVER_PATH_MAX];
    if (!next_directory(options, 0, path)) {
        cluster_error(client, "--data-dir says which directory is to be changed");
        return CLI_USAGE;
    }
    struct recover_case *all = recover_case_new(client);
    enum cli_exit result = configure_tls(options, client);
    if (result == CLI_OK) {
        result = recover_add_report(all, options->operands[0]);
    }
    if (result == CLI_OK) {
        result = recover_decide(all);
    }
    if (result == CLI_OK) {
        result = check_plan(all, options->operands[0]);
    }
    if (result == CLI_OK) {
        result = expect_lost(all, options_switch(options, "force"));
    }
    for (size_t i = 0; result == CLI_OK && next_directory(options, i, path); i++) {
        result = recover_apply_to(all, path);
    }
    recover_case_free(all);
    return result;
}

static enum cli_exit run_zone(const struct options *options, const struct cluster_client *client)
{
    struct failover_options failover = {.allows_loss = options_switch(options, "allow-loss"),
                                        .cancels = options_switch(options, "cancel")};
    const struct bytes zone = bytes_of_text(options->operands[0]);
    if (zone.size == 0 || cluster_name_set(&failover.zone, zone) != Q_OK) {
        cluster_error(client, "a zone's name has 1 to 63 letters, digits, '.', '_' or '-'");
        return CLI_USAGE;
    }
    if (getrandom(&failover.attempt, sizeof failover.attempt, 0) !=
        (ssize_t)sizeof failover.attempt) {
        cluster_error(client, "the system has no random numbers");
        return CLI_ERROR;
    }
    return recover_zone_run(client, &failover);
}

static enum cli_exit run_without(const struct options *options, const struct cluster_client *client)
{
    int64_t lost = 0;
    if (!bytes_to_int64(bytes_of_text(options->operands[0]), &lost) || lost < 1) {
        cluster_error(client, "a node is named by its number: see quorate member list");
        return CLI_USAGE;
    }
    return waive_node(client, lost);
}

static const struct subcommand subcommands[] = {
    {"plan", &plan_options, .run = run_plan},
    {"apply", &apply_options, .run = run_apply},
    {"zone", &zone_options, .run = run_zone},
    {"without", &without_options, .run = run_without},
};

const struct subcommands recover_command = {
    .name = "recover",
    .purpose = "Rebuilds a cluster that has lost a zone, or a majority of its disks for good.",
    .subcommands = subcommands,
    .count = COUNT(subcommands),
};

int recover_main(int argc, char *const *argv, char *const *environment)
{
    (void)umask(077); /* Keeps RocksDB's files private, as `serve` does. */
    return subcommand_run(&recover_command, argc, argv, environment);
}
