#include "cli/admin/waive.h"

#include "cli/connect/member_addresses.h"
#include "cli/text/plural.h"

/* Adds the number of its waiting replicas to *count. */
static enum cli_exit tell_node(const struct cluster_client *client, int64_t lost, int64_t *count)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/v1/cluster/nodes/%lld/waive", (long long)lost);
    json_t *answer = NULL;
    const int status = cluster_ask(client, "POST", path, json_object(), &answer);
    const enum cli_exit code = status == 200 ? CLI_OK : cluster_error_of(client, status, answer);
    *count += cluster_number(answer, "groups");
    json_decref(answer);
    return code;
}

enum cli_exit waive_node(const struct cluster_client *client, int64_t lost)
{
    json_t *status = cluster_fetch_members(client, client->errors);
    int64_t count = 0;
    /* The asked node comes first: if it refuses, no other is told. */
    enum cli_exit code = status != NULL ? tell_node(client, lost, &count) : CLI_ERROR;
    const json_t *members = code == CLI_OK ? json_object_get(status, "nodes") : NULL;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const int64_t number = cluster_number(member, "number");
        if (number == cluster_number(status, "self") || number == lost ||
            cluster_field_is(member, "state", "unreachable")) {
            continue;
        }
        const struct cluster_client other = cluster_client_at(client, member_address(member));
        if (other.http == NULL || tell_node(&other, lost, &count) != CLI_OK) {
            cluster_error(client, "node %lld was not told: run the command there too",
                          (long long)number);
            code = CLI_ERROR;
        }
    }
    json_decref(status);
    if (code == CLI_OK && client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{s:I}", "replicas", (json_int_t)count), client->out);
    } else if (code == CLI_OK) {
        (void)fprintf(client->out, "%lld %s with a cut log will vote without node %lld\n",
                      (long long)count, plural((uint64_t)count, "replica", "replicas"),
                      (long long)lost);
    }
    return code;
}
