#include "cli/admin/doctor/doctor.h"

#include "cli/admin/doctor/checks.h"
#include "cli/admin/user.h"
#include "cli/table.h"

/* A node's verdict can end with up to 1 KiB of text about what the node is waiting for. */
#define VERDICT_SIZE 2048

static void check_access(struct doctor *doctor, bool is_open)
{
    if (is_open) {
        doctor_find(
            doctor, 0, "access", DOCTOR_WORTH_KNOWING,
            "the cluster is open to all who can reach it: the user default needs no password; "
            "see docs/guide/users.md");
    }
}

static void print_findings(const struct doctor *doctor, const char *verdict, bool shows_all)
{
    const struct cluster_client *client = doctor->client;
    if (client->output == CLI_JSON) {
        cluster_print_json_new(
            json_pack("{so* sO}", "verdict", json_string(verdict), "findings", doctor->findings),
            client->out);
        return;
    }
    static const struct table_column columns[] = {
        {"result", NULL, -5}, {"node", NULL, -6}, {"check", NULL, -9}, {"text", NULL, 0}, {0}};
    json_t *shown = json_array();
    for (size_t i = 0; i < json_array_size(doctor->findings); i++) {
        json_t *finding = json_array_get(doctor->findings, i);
        if (shows_all || client->output == CLI_PLAIN ||
            strcmp(cluster_text(finding, "result"), "fine") != 0) {
            (void)json_array_append(shown, finding);
        }
    }
    table_print(&(struct table){.columns = columns}, shown, client->output, client->out);
    const size_t hidden_count = json_array_size(doctor->findings) - json_array_size(shown);
    if (hidden_count > 0) {
        (void)fprintf(client->out, "%s%zu checks passed; --all shows them",
                      json_array_size(shown) > 0 ? "\n" : "", hidden_count);
    }
    (void)fprintf(client->out, client->output == CLI_PLAIN ? "verdict\t%s\n" : "\n%s\n", verdict);
    json_decref(shown);
}

json_t *doctor_examine(json_t *status, const char *metrics, bool is_open)
{
    struct doctor doctor = {.findings = json_array(), .held = json_object()};
    doctor_check_cluster(&doctor, status);
    check_access(&doctor, is_open);
    doctor_check_own_node(&doctor, status, metrics);
    doctor_expiry_check(&doctor, status);
    json_decref(doctor.held);
    return doctor.findings;
}

enum cli_exit doctor_run(const struct cluster_client *client, bool shows_all)
{
    json_t *status = cluster_fetch_members(client, client->errors);
    if (status == NULL) {
        return CLI_ERROR;
    }
    struct doctor doctor = {.client = client, .findings = json_array(), .held = json_object()};
    const char *said = cluster_string(status, "verdict");
    const json_t *nodes = json_object_get(status, "nodes");
    doctor_check_cluster(&doctor, status);
    check_access(&doctor, user_default_is_open(client));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        doctor_check_node(&doctor, nodes, json_array_get(nodes, i));
    }
    doctor_check_archive(&doctor);
    doctor_quota_check_groups(&doctor, status);
    doctor_expiry_check(&doctor, status);
    json_decref(doctor.held);
    char verdict[VERDICT_SIZE];
    (void)snprintf(verdict, sizeof verdict, "%s: %s",
                   doctor.wrong > 0     ? "Something is wrong"
                   : doctor.at_risk > 0 ? "Data is at risk"
                                        : "Nothing is wrong",
                   said != NULL ? said : "the node gives no verdict of the cluster");
    print_findings(&doctor, verdict, shows_all);
    const bool is_well = doctor.wrong == 0;
    json_decref(doctor.findings);
    json_decref(status);
    return is_well ? CLI_OK : CLI_ERROR;
}
