#include "cli/admin/may_stop.h"

#include "base/err.h"
#include "base/os/clock.h"

#include <poll.h>

#define POLL_MS           250
#define PROGRESS_EVERY_MS 5000

/* A connection failure counts as temporary, because the queried node may itself be restarting. */
static bool is_temporary(int status)
{
    return status == 503 || status == Q_EUNAVAILABLE || status == Q_EUNKNOWN;
}

static void print_yes(const struct cluster_client *client, int64_t node, const json_t *answer)
{
    if (client->output == CLI_JSON) {
        cluster_print_json(answer, client->out);
        return;
    }
    (void)fprintf(client->out, client->output == CLI_PLAIN ? "%lld\tyes\n" : "node %lld may stop\n",
                  (long long)node);
}

static void print_no(const struct cluster_client *client, int64_t node, const json_t *answer)
{
    const char *reason = cluster_text(answer, "message");
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{s:I,s:b,s:s}", "node", (json_int_t)node, "may_stop",
                                         false, "reason", reason),
                               client->out);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "%lld\tno\t%s\n", (long long)node, reason);
    } else {
        (void)fprintf(client->out, "%s\n", reason);
    }
}

static enum cli_exit report(const struct cluster_client *client,
                            int64_t node,
                            int status,
                            const json_t *answer)
{
    if (status == 200 && cluster_truth(answer, "may_stop")) {
        print_yes(client, node, answer);
        return CLI_OK;
    }
    if (cluster_field_is(answer, "error", "node_needed") ||
        cluster_field_is(answer, "error", "no_spare_replica")) {
        print_no(client, node, answer);
    } else if (status < 0) {
        cluster_error(client, "%s", cluster_text(answer, "message"));
    } else {
        /* Only prints: its exit codes are meant for changes. */
        (void)cluster_error_of(client, status, answer);
    }
    return CLI_ERROR;
}

enum cli_exit may_stop_run(const struct cluster_client *client, int64_t node, uint64_t wait_ms)
{
    if (node == MAY_STOP_SELF) {
        json_t *cluster = cluster_fetch(client, client->errors);
        if (cluster == NULL) {
            return CLI_ERROR;
        }
        node = cluster_number(cluster, "self");
        json_decref(cluster);
    }
    char path[64];
    (void)snprintf(path, sizeof path, "/v1/cluster/nodes/%lld/may-stop", (long long)node);
    const uint64_t end_ms = clock_monotonic_ms() + wait_ms;
    uint64_t progress_at_ms = 0;
    json_t *answer = NULL;
    /* Learns the cluster's id and version. */
    int status = cluster_ask(client, "GET", "/v1/cluster", NULL, &answer);
    if (status != STATUS_OLD_CLUSTER) {
        json_decref(answer);
        status = cluster_ask(client, "GET", path, NULL, &answer);
    }
    while (is_temporary(status) && clock_monotonic_ms() < end_ms) {
        if (clock_monotonic_ms() >= progress_at_ms) {
            progress_at_ms = clock_monotonic_ms() + PROGRESS_EVERY_MS;
            cluster_error(client, "waiting: %s", cluster_text(answer, "message"));
        }
        json_decref(answer);
        (void)poll(NULL, 0, POLL_MS);
        status = cluster_ask(client, "GET", path, NULL, &answer);
    }
    const enum cli_exit code = report(client, node, status, answer);
    json_decref(answer);
    return code;
}
