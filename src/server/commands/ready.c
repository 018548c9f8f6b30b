/* `quorate ready`: waits until every listed node answers /readyz with 200. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/http_client.h"
#include "server/commands/commands.h"

#include <poll.h>

#define POLL_MS           250
#define PROGRESS_EVERY_MS 5000

static const struct option_spec specs[] = {
    {"wait-s", OPTION_NUMBER, false, "600", "how long to wait for all nodes; 0 asks each once", 0,
     604800, NULL},
    SUBCOMMAND_OPTIONS,
};

static const struct option_table ready_options = {
    .command = "ready",
    .purpose = "Waits until each node of --url serves and has caught up. Exits 1 if one does not.",
    .examples = "  quorate ready --url https://db1,https://db2,https://db3\n"
                "  quorate ready --wait-s 0\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

/* After false, `reason` says why the node is not ready. */
static bool is_ready(const struct cluster_client *client,
                     const struct cluster_url_node *node,
                     char reason[ENDPOINT_ERROR_SIZE])
{
    const bool is_resp = node->protocol == URL_RESP;
    struct address address = node->address;
    address.port = address.port != 0 ? address.port : is_resp ? PORT_RESP : PORT_HTTP;
    char listed[ENDPOINT_SIZE];
    address_format(&address, listed);
    struct endpoints endpoints;
    if (is_resp && !endpoints_from_resp(listed, client->timeout_ms, &endpoints, reason)) {
        return false;
    }
    struct http_answer answer;
    if (http_get(is_resp ? endpoints.http : listed, "/readyz", client->timeout_ms, &answer, reason,
                 ENDPOINT_ERROR_SIZE) != Q_OK) {
        return false;
    }
    const struct bytes body = buf_bytes(&answer.body);
    json_t *json = json_loadb((const char *)body.data, body.size, 0, NULL);
    const bool is_said = answer.status == 200 && cluster_truth(json, "ready");
    (void)snprintf(reason, ENDPOINT_ERROR_SIZE, "%s is not ready (%d): %.200s: %.300s", listed,
                   answer.status, cluster_text(json, "message"), cluster_text(json, "detail"));
    json_decref(json);
    buf_deinit(&answer.body);
    return is_said;
}

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    const struct cluster_url *url = &client->locator->url;
    const uint64_t end_ms = clock_monotonic_ms() + 1000 * options_number(options, "wait-s");
    uint64_t progress_at_ms = clock_monotonic_ms() + PROGRESS_EVERY_MS;
    char reason[ENDPOINT_ERROR_SIZE];
    for (size_t i = 0; i < url->count;) {
        if (is_ready(client, &url->nodes[i], reason)) {
            i++;
            continue;
        }
        const uint64_t now_ms = clock_monotonic_ms();
        if (now_ms >= end_ms) {
            cluster_error(client, "%s", reason);
            return CLI_ERROR;
        }
        if (now_ms >= progress_at_ms) {
            cluster_error(client, "waiting: %s", reason);
            progress_at_ms = now_ms + PROGRESS_EVERY_MS;
        }
        (void)poll(NULL, 0, POLL_MS);
    }
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{sI}", "ready", (json_int_t)url->count), client->out);
    } else {
        (void)fprintf(client->out, "%zu %s ready\n", url->count,
                      url->count == 1 ? "node is" : "nodes are");
    }
    return CLI_OK;
}

const struct subcommand ready_command = {"ready", &ready_options, .run = run, .is_unlocated = true};
