#include "cli/admin/upgrade.h"

#include "cli/admin/keyspace.h"
#include "cli/connect/member_addresses.h"
#include "cli/table.h"

#define UPGRADE_PATH "/v1/cluster/upgrade"

bool upgrade_summarize(const json_t *upgrade, char out_text[UPGRADE_SUMMARY_SIZE])
{
    out_text[0] = '\0';
    if (!json_is_object(upgrade)) {
        return false;
    }
    const long long current = cluster_number(upgrade, "cluster_version");
    if (cluster_truth(upgrade, "finalized")) {
        (void)snprintf(out_text, UPGRADE_SUMMARY_SIZE, "the cluster is finalized at version %lld",
                       current);
        return false;
    }
    const long long wanted = cluster_number(upgrade, "supported_version");
    const json_t *nodes = json_object_get(upgrade, "nodes");
    size_t ready = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        ready += cluster_number(json_array_get(nodes, i), "supported_version") >= wanted ? 1 : 0;
    }
    (void)snprintf(out_text, UPGRADE_SUMMARY_SIZE,
                   "the upgrade from cluster version %lld to %lld is not finalized; %zu of %zu "
                   "nodes support it: %srun `quorate upgrade finalize`",
                   current, wanted, ready, json_array_size(nodes),
                   ready < json_array_size(nodes) ? "upgrade the others, then " : "");
    return true;
}

static void print_rows(const struct cluster_client *client, const json_t *upgrade)
{
    char unused[24];
    char version[24];
    const json_t *nodes = json_object_get(upgrade, "nodes");
    const bool is_plain = client->output == CLI_PLAIN;
    if (is_plain) {
        (void)fprintf(client->out, "cluster\t%s\t%s\n",
                      cluster_field(upgrade, "cluster_version", version),
                      cluster_field(upgrade, "finalized", unused));
    } else {
        char summary[UPGRADE_SUMMARY_SIZE];
        (void)upgrade_summarize(upgrade, summary); /* Only the text is needed. */
        (void)fprintf(client->out, "%s\n\n", summary);
    }
    const struct table_column columns[] = {
        {"number", "NODE", -5},
        {"address", "ADDRESS", -cluster_address_width(nodes, 24)},
        {"supported_version", "SUPPORTS", -9},
        {is_plain ? NULL : "converting", "CONVERTING", 0},
        {0}};
    table_print(&(struct table){columns, NULL, "node"}, nodes, client->output, client->out);
}

/* Lists the keyspaces that finalizing gives more replicas. */
static void print_raised(const struct cluster_client *client, const json_t *upgrade)
{
    const json_t *raised = json_object_get(upgrade, "raises_rf");
    if (json_array_size(raised) == 0) {
        return;
    }
    if (client->output != CLI_PLAIN) {
        (void)fputs("\nfinalizing gives these keyspaces three replicas, as soon as there are nodes "
                    "for them; `quorate upgrade finalize --keep-rf NAME` leaves one as it is\n\n",
                    client->out);
    }
    static const struct table_column columns[] = {{"name", "KEYSPACE", -20}, {"rf", "RF", 0}, {0}};
    table_print(&(struct table){columns, NULL, "raises-rf"}, raised, client->output, client->out);
}

/* Adds each node's `converting` count to `upgrade`. Each node is queried separately, because it
 * knows only its own replicas. A node that does not answer gets no count. */
static void ask_converting(const struct cluster_client *client, json_t *upgrade)
{
    json_t *status = cluster_fetch_members(client, NULL);
    const json_t *nodes = json_object_get(upgrade, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        const json_t *member = cluster_node(status, cluster_number(node, "number"));
        struct cluster_client other = *client;
        const bool is_up = !cluster_field_is(member, "state", "unreachable");
        other.http = member != NULL && is_up ? member_address(member) : NULL;
        json_t *answer = NULL;
        if (other.http != NULL && cluster_ask(&other, "GET", UPGRADE_PATH, NULL, &answer) == 200) {
            (void)json_object_set(node, "converting", json_object_get(answer, "converting"));
        }
        json_decref(answer);
    }
    json_decref(status);
}

enum cli_exit upgrade_status(const struct cluster_client *client)
{
    json_t *upgrade = cluster_get(client, UPGRADE_PATH, "nodes");
    if (upgrade == NULL) {
        return CLI_ERROR;
    }
    ask_converting(client, upgrade);
    if (client->output == CLI_JSON) {
        cluster_print_json(upgrade, client->out);
    } else {
        print_rows(client, upgrade);
        print_raised(client, upgrade);
    }
    json_decref(upgrade);
    return CLI_OK;
}

enum cli_exit upgrade_finalize(const struct cluster_client *client, json_t *kept)
{
    json_t *before = cluster_fetch(client, client->errors); /* Finds a live node. */
    if (before == NULL) {
        return CLI_ERROR;
    }
    json_decref(before);
    /* Nodes before 0.8.0 refuse the field. */
    json_t *body = json_array_size(kept) > 0 ? json_pack("{sO}", "keep_rf", kept) : json_object();
    uint64_t cluster_version = 0;
    uint64_t map_version = 0;
    const enum cli_exit code = cluster_change(client, "POST", UPGRADE_PATH "/finalize", body,
                                              &cluster_version, &map_version);
    if (code != CLI_OK) {
        return code;
    }
    /* Wait for the new map, so that the next command to this node finds the new features
     * enabled. */
    json_t *cluster = cluster_fetch_version(client, map_version);
    if (client->output == CLI_JSON) {
        (void)fprintf(client->out, "{\"cluster_version\": %llu, \"version\": %llu}\n",
                      (unsigned long long)cluster_version, (unsigned long long)map_version);
    } else if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "the cluster is finalized at version %llu\n",
                      (unsigned long long)cluster_version);
        cluster_error(client, "upgrade the program of every backup job now: an older one fails "
                              "at the first key that its release cannot hold");
        keyspace_print_script_numbers(json_object_get(cluster, "keyspaces"), client->errors);
    }
    json_decref(cluster);
    return CLI_OK;
}
