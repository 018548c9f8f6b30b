/* `quorate recover ...`: flags, and who is asked whether it is really lost. */
#include "base/check.h"
#include "cli/http_client.h"
#include "cli/socket.h"
#include "core/cluster/processes.h"
#include "server/commands/commands.h"
#include "server/recover/recover.h"

#include <string.h>
#include <sys/stat.h>

#define DATA_DIR(help)                                                                             \
    {                                                                                              \
        "data-dir", OPTION_TEXTS, false, "", help, 0, 0, NULL                                      \
    }
#define FORCE                                                                                      \
    {                                                                                              \
        "force", OPTION_SWITCH, false, "false",                                                    \
            "continue even if a lost node's address answers; that node may keep serving the old "  \
            "cluster beside the new one",                                                          \
            0, 0, NULL                                                                             \
    }
#define TIMEOUT                                                                                    \
    {                                                                                              \
        "timeout-ms", OPTION_NUMBER, false, "1000", "how long to wait for each lost node", 1,      \
            600000, NULL                                                                           \
    }

static const struct option_spec plan_specs[] = {
    DATA_DIR("a surviving data directory; may be repeated"),
    {"output", OPTION_CHOICE, false, "table", "output format, also -o; `recover apply` reads json",
     0, 0, "table|json|plain"},
    TIMEOUT,
    FORCE,
};
static const struct option_spec apply_specs[] = {
    DATA_DIR("a data directory to change; may be repeated"),
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table"},
    TIMEOUT,
    FORCE,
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
    .flags_only = true,
    .operands = "[REPORT...]",
    .operands_max = OPTION_OPERANDS_MAX,
};

static const struct option_table apply_options = {
    .command = "recover apply",
    .purpose = "Turns the surviving data directories into a new cluster, following a plan.",
    .examples = "  quorate recover apply --data-dir /var/lib/quorate plan.json\n",
    .specs = apply_specs,
    .count = COUNT(apply_specs),
    .flags_only = true,
    .operands = "PLAN",
    .operands_min = 1,
    .operands_max = 1,
};

/* ---- who is really lost ---- */

/* Would they and the directories together be a majority of a group that is to be forced? */
static bool have_majority(const struct recover_case *all,
                          const struct rescue_group *group,
                          const node_id *answering,
                          size_t count)
{
    struct raft_tally there[CLUSTER_NODES_MAX];
    const struct rescue_row *row = NULL;
    size_t there_count = 0;
    for (size_t i = 0; i < all->count; i++) {
        there[there_count++] = (struct raft_tally){.id = all->surveys[i].self, .value = 1};
        if (all->surveys[i].self == group->source) {
            row = rescue_survey_row(&all->surveys[i], group->group);
        }
    }
    for (size_t i = 0; i < count; i++) {
        there[there_count++] = (struct raft_tally){.id = answering[i], .value = 1};
    }
    return group->fate == RESCUE_FORCED && row != NULL &&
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

/* Asks each node that is to be given up. CLI_OK when none answers, or it is to be so. */
static enum cli_exit expect_lost(const struct recover_case *all, bool is_forced)
{
    const struct cluster_map *map = all->plan.old_map;
    node_id answering[CLUSTER_NODES_MAX];
    char names[1024] = "";
    size_t used = 0;
    size_t count = 0;
    if (all->surveys[0].is_removed) {
        return CLI_OK; /* Its former cluster goes on, and is not affected. */
    }
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        if (cluster_map_node(all->plan.map, node->id) == NULL &&
            socket_reaches(node->peer.text, all->client->timeout_ms)) {
            answering[count++] = node->id;
            used += used < sizeof names
                        ? (size_t)snprintf(names + used, sizeof names - used, "%snode %u (%s)",
                                           used > 0 ? ", " : "", node->id, node->peer.text)
                        : 0;
        }
    }
    if (count == 0) {
        return CLI_OK;
    }
    if (is_forced) {
        cluster_complain(all->client,
                         "forced although there is an answer from %s: whoever it is must not serve "
                         "this cluster any more",
                         names);
        return CLI_OK;
    }
    if (any_has_majority(all, answering, count)) {
        cluster_complain(
            all->client,
            "refused: there is an answer from %s, and with these directories that is a "
            "majority: nothing is lost. Start the nodes that are stopped",
            names);
    } else {
        cluster_complain(
            all->client,
            "refused: there is an answer from %s, so it is not lost. Stop it, and give "
            "its directory, too: it may hold more than these. If somebody else has the "
            "address now, --force goes on without it",
            names);
    }
    return CLI_ERROR;
}

/* The cells of a process share a disk: one that is missing was forgotten rather than lost. */
static enum cli_exit expect_all_cells(const struct recover_case *all)
{
    const struct cluster_map *map = all->plan.old_map;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        for (size_t j = 0; j < all->count && cluster_map_node(all->plan.map, id) == NULL; j++) {
            if (cluster_same_process(map, id, all->surveys[j].self)) {
                cluster_complain(all->client,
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

/* The at-th directory of --data-dir; false at the end. */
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

static enum cli_exit collect(struct recover_case *all, const struct options *options)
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
        cluster_complain(all->client,
                         "nothing to look at: name the directories that are left with --data-dir, "
                         "or reports of them");
        result = CLI_USAGE;
    }
    return result;
}

static enum cli_exit run_plan(const struct options *options, const struct cluster_client *client)
{
    struct recover_case *all = recover_case_new(client);
    enum cli_exit result = collect(all, options);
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

/* The plan is one that this program would make, and worth it. */
static enum cli_exit check_plan(const struct recover_case *all, const char *path)
{
    if (all->plan.hash != all->named_plan) {
        cluster_complain(
            all->client,
            "%s says plan %016llx, but its surveys lead to %016llx: it was changed, or made by "
            "another version of this program. Create it again with this version",
            path, (unsigned long long)all->named_plan, (unsigned long long)all->plan.hash);
        return CLI_ERROR;
    }
    if (recover_is_needless(all)) {
        cluster_complain(all->client,
                         "refused: every group still has its majority on these disks. Start the "
                         "nodes as they are; quorate member replace gives the lost ones' places to "
                         "others");
        return CLI_ERROR;
    }
    return CLI_OK;
}

static enum cli_exit run_apply(const struct options *options, const struct cluster_client *client)
{
    char path[RECOVER_PATH_MAX];
    if (!next_directory(options, 0, path)) {
        cluster_complain(client, "--data-dir says which directory is to be changed");
        return CLI_USAGE;
    }
    struct recover_case *all = recover_case_new(client);
    enum cli_exit result = recover_add_report(all, options->operands[0]);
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

static const struct subcommand subcommands[] = {
    {"plan", &plan_options, run_plan},
    {"apply", &apply_options, run_apply},
};

const struct subcommands recover_command = {
    .name = "recover",
    .purpose = "Rebuilds a cluster that has permanently lost a majority of its disks.",
    .subcommands = subcommands,
    .count = COUNT(subcommands),
};

int recover_main(int argc, char *const *argv, char *const *environment)
{
    (void)umask(077); /* As serve does, for the files of RocksDB. */
    return subcommand_run(&recover_command, argc, argv, environment);
}
