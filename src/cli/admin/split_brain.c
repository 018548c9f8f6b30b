#include "cli/admin/split_brain.h"

#include <string.h>

void split_brain_explain(const json_t *status,
                         const json_t *foreign,
                         char out_text[SPLIT_BRAIN_TEXT_SIZE])
{
    const char *state = cluster_text(foreign, "state");
    const char *meaning = "has a peer address in common with";
    const char *advice = "the newer one refuses writes if the older one counts on its nodes; stop "
                         "one of them with `quorate split-brain keep`, or remove that member";
    if (strcmp(state, "older") == 0) {
        meaning = "is older, and counts as its member a node of";
        advice = "writes are refused until you choose with `quorate split-brain keep ID`";
    } else if (strcmp(state, "diverged") == 0) {
        meaning = "has another cluster map and other members than this side of";
        advice = "split brain, both sides take writes. Back up what you need from one side, stop "
                 "its nodes, and add them again with empty data directories";
    } else if (strcmp(state, "twin") == 0) {
        meaning = "was recovered from the same cluster as";
        advice = "split brain, both take writes. Back up what you need from one, and run `quorate "
                 "split-brain keep` there with the other's id";
    } else if (strcmp(state, "overruled") == 0) {
        meaning = "still runs, although you have kept";
        advice = "run the same `quorate split-brain keep` there, or remove that member from it";
    } else if (strcmp(state, "conceded") == 0) {
        meaning = "was given up for";
        advice = "its nodes are stopping";
    } else if (strcmp(state, "kept") == 0) {
        meaning = "was kept instead of";
        advice = "its nodes are stopping";
    }
    (void)snprintf(out_text, SPLIT_BRAIN_TEXT_SIZE, "cluster %.16s (%.100s) %s cluster %.16s: %s",
                   cluster_text(foreign, "cluster_id"),
                   cluster_string(foreign, "member") != NULL ? cluster_text(foreign, "member")
                                                             : "no member is known",
                   meaning, cluster_text(status, "cluster_id"), advice);
}

static void print_rows(const struct cluster_client *client, const json_t *status)
{
    const json_t *all = json_object_get(status, "foreign_clusters");
    const bool is_plain = client->output == CLI_PLAIN;
    (void)fprintf(client->out, is_plain ? "own\t%s\t%s\n" : "this is cluster %s, which %s writes\n",
                  cluster_text(status, "cluster_id"),
                  cluster_truth(status, "refuses_writes") ? "refuses" : "takes");
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *foreign = json_array_get(all, i);
        char text[SPLIT_BRAIN_TEXT_SIZE];
        split_brain_explain(status, foreign, text);
        if (is_plain) {
            (void)fprintf(client->out, "other\t%s\t%s\t%s\n", cluster_text(foreign, "cluster_id"),
                          cluster_text(foreign, "state"), cluster_text(foreign, "member"));
        } else {
            (void)fprintf(client->out, "%s\n", text);
        }
    }
    if (!is_plain && json_array_size(all) == 0) {
        (void)fprintf(client->out, "no other cluster is in contact with this node\n");
    }
}

enum cli_exit split_brain_status(const struct cluster_client *client)
{
    json_t *status = cluster_get(client, "/status", "nodes");
    if (status == NULL) {
        return CLI_ERROR;
    }
    json_t *id = json_object_get(status, "cluster_id");
    if (!json_is_string(id)) {
        cluster_error(client, "the node at %s has no cluster yet", client->http);
        json_decref(status);
        return CLI_ERROR;
    }
    if (client->output == CLI_JSON) {
        cluster_print_json_new(json_pack("{s:O,s:O?,s:O?}", "cluster_id", id, "refuses_writes",
                                         json_object_get(status, "refuses_writes"),
                                         "foreign_clusters",
                                         json_object_get(status, "foreign_clusters")),
                               client->out);
    } else {
        print_rows(client, status);
    }
    json_decref(status);
    return CLI_OK;
}

enum cli_exit split_brain_keep(const struct cluster_client *client, const char *cluster_id)
{
    json_t *body = json_pack("{so*}", "cluster_id", json_string(cluster_id));
    json_t *answer = NULL;
    const int status = cluster_ask(client, "POST", "/v1/cluster/split-brain/keep", body, &answer);
    const enum cli_exit code = status == 200 ? CLI_OK : cluster_error_of(client, status, answer);
    if (code == CLI_OK && client->output == CLI_JSON) {
        cluster_print_json(answer, client->out);
    } else if (code == CLI_OK && client->output == CLI_TABLE) {
        (void)fprintf(
            client->out, "the cluster at %s %s\n", client->http,
            cluster_truth(answer, "stops")
                ? "is given up: its nodes stop, and keep their data directories. Empty a node that "
                  "is down or cut off now before it runs again"
                : "takes writes; to stop the other cluster, run the same command there");
    }
    json_decref(answer);
    return code;
}
