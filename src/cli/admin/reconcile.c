#include "cli/admin/reconcile.h"

#include "base/os/clock.h"
#include "cli/admin/member.h"
#include "cli/connect/locator.h"
#include "cli/text/terminal.h"

#include <poll.h>
#include <string.h>

#define POLL_MS     250
#define REASON_SIZE 400

struct reconciler {
    const struct reconcile_request *request;
    uint64_t end_ms;
    json_t *cluster;          /* Owned: the last map that was fetched. */
    char reason[REASON_SIZE]; /* Why the last condition did not hold. */
};

static const json_t *nodes_of(const struct reconciler *reconciler)
{
    return json_object_get(reconciler->cluster, "nodes");
}

static bool has_state(const json_t *node, const char *state)
{
    return cluster_field_is(node, "state", state);
}

static bool is_listed(const struct reconciler *reconciler, const json_t *node)
{
    const json_t *first = cluster_node(reconciler->cluster, cluster_number(node, "first_cell"));
    const json_t *address = json_object_get(first != NULL ? first : node, "address");
    const json_t *addresses = reconciler->request->addresses;
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        if (json_equal(json_array_get(addresses, i), address)) {
            return true;
        }
    }
    return false;
}

/* --- Conditions ------------------------------------------------------------------------------- */

enum condition { MAP_KNOWN, LISTED_JOINED, OTHERS_EMPTY, OTHERS_STOPPED, OTHERS_GONE };

static bool has_joined(const json_t *nodes, const json_t *address)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (json_equal(json_object_get(node, "address"), address) &&
            (has_state(node, "normal") || has_state(node, "draining"))) {
            return true;
        }
    }
    return false;
}

/* Returns why an unlisted node does not meet the condition, or NULL if it does. */
static const char *obstacle_of(const json_t *node, enum condition condition)
{
    switch (condition) {
    case OTHERS_EMPTY: return cluster_number(node, "load") > 0 ? "still holds replicas" : NULL;
    case OTHERS_STOPPED: return cluster_truth(node, "alive") ? "is drained, but still runs" : NULL;
    case OTHERS_GONE: return "is still a member";
    case MAP_KNOWN:
    case LISTED_JOINED: break;
    }
    return NULL;
}

static bool holds(struct reconciler *reconciler, enum condition condition)
{
    const json_t *nodes = nodes_of(reconciler);
    if (json_array_size(nodes) == 0) {
        (void)snprintf(reconciler->reason, REASON_SIZE, "no node has sent the cluster map");
        return false;
    }
    const json_t *addresses = reconciler->request->addresses;
    for (size_t i = 0; i < json_array_size(addresses) && condition == LISTED_JOINED; i++) {
        const json_t *address = json_array_get(addresses, i);
        if (!has_joined(nodes, address)) {
            (void)snprintf(reconciler->reason, REASON_SIZE, "%s has not joined",
                           json_string_value(address));
            return false;
        }
    }
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const char *obstacle = is_listed(reconciler, node) ? NULL : obstacle_of(node, condition);
        if (obstacle != NULL) {
            (void)snprintf(reconciler->reason, REASON_SIZE, "node %lld at %s %s",
                           (long long)cluster_number(node, "number"), cluster_text(node, "address"),
                           obstacle);
            return false;
        }
    }
    return true;
}

/* Like cluster_fetch, but first finds a node if none has answered yet. */
static json_t *fetch_map(const struct cluster_client *client, FILE *errors)
{
    char error[LOCATOR_ERROR_SIZE];
    if (client->locator == NULL || client->locator->address[0] != '\0' ||
        locator_find(client->locator, error)) {
        return cluster_fetch(client, errors);
    }
    if (errors != NULL) {
        (void)fprintf(errors, "quorate %s: ", client->command);
        terminal_write(errors, bytes_of_text(error), TERMINAL_MESSAGE);
        (void)fputc('\n', errors);
    }
    return NULL;
}

/* Polls until the condition holds, printing each new reason for waiting. Returns false on a
 * timeout. */
static bool wait_until(struct reconciler *reconciler, enum condition condition)
{
    const struct cluster_client *client = reconciler->request->client;
    const uint64_t unreachable_ms = reconciler->request->unreachable_ms;
    char printed[REASON_SIZE] = "";
    uint64_t answered_at_ms = clock_monotonic_ms();
    for (;;) {
        const bool tells_failure = printed[0] == '\0' || reconciler->cluster != NULL;
        json_decref(reconciler->cluster);
        reconciler->cluster = fetch_map(client, tells_failure ? client->errors : NULL);
        if (holds(reconciler, condition)) {
            return true;
        }
        const uint64_t now_ms = clock_monotonic_ms();
        if (json_array_size(nodes_of(reconciler)) > 0) {
            answered_at_ms = now_ms;
        } else if (unreachable_ms > 0 && now_ms - answered_at_ms >= unreachable_ms) {
            cluster_error(client, "no member has answered within --unreachable-s: start the "
                                  "cluster's nodes, or check --url and the login");
            return false;
        }
        if (now_ms >= reconciler->end_ms) {
            cluster_error(client, "not finished within --wait-s: %s", reconciler->reason);
            return false;
        }
        if (strcmp(printed, reconciler->reason) != 0) {
            memcpy(printed, reconciler->reason, sizeof printed);
            cluster_error(client, "waiting: %s", printed);
        }
        (void)poll(NULL, 0, POLL_MS);
    }
}

/* --- Changes ---------------------------------------------------------------------------------- */

enum action { RESUME_LISTED, DRAIN_OTHERS, UNDO_DRAINS, REMOVE_OTHERS };

static bool applies(enum action action, const json_t *node, bool listed)
{
    switch (action) {
    case RESUME_LISTED: return listed && has_state(node, "draining");
    case DRAIN_OTHERS:
    /* The undo sees the map from before the drains. */
    case UNDO_DRAINS: return !listed && has_state(node, "normal");
    case REMOVE_OTHERS: return !listed && !has_state(node, "removing");
    }
    return false;
}

/* Goes from the newest node to the oldest, since a first cell must be the last of its process to
 * leave. */
static enum cli_exit apply(const struct reconciler *reconciler, enum action action)
{
    const json_t *nodes = nodes_of(reconciler);
    struct member_request change = {.client = *reconciler->request->client,
                                    .takes_back = action == RESUME_LISTED || action == UNDO_DRAINS};
    change.client.output = CLI_TABLE;
    change.client.out = change.client.errors; /* Print each change as progress, not as a result. */
    enum cli_exit result = CLI_OK;
    for (size_t i = json_array_size(nodes); i > 0 && result == CLI_OK; i--) {
        const json_t *node = json_array_get(nodes, i - 1);
        if (applies(action, node, is_listed(reconciler, node))) {
            change.node = cluster_number(node, "number");
            result = action == REMOVE_OTHERS ? member_remove(&change) : member_drain(&change);
        }
    }
    return result;
}

static enum cli_exit drain_others(struct reconciler *reconciler)
{
    enum cli_exit result = apply(reconciler, RESUME_LISTED);
    if (result != CLI_OK) {
        return result;
    }
    /* All drains begin at once, so that replicas do not move to a node that is next. */
    result = apply(reconciler, DRAIN_OTHERS);
    if (result != CLI_OK) {
        (void)apply(reconciler, UNDO_DRAINS); /* Prints its own errors. */
        return result;
    }
    return wait_until(reconciler, OTHERS_EMPTY) ? CLI_OK : CLI_ERROR;
}

static enum cli_exit remove_others(struct reconciler *reconciler)
{
    if (!wait_until(reconciler, OTHERS_STOPPED)) {
        return CLI_ERROR;
    }
    const enum cli_exit result = apply(reconciler, REMOVE_OTHERS);
    if (result != CLI_OK) {
        return result;
    }
    return wait_until(reconciler, OTHERS_GONE) ? CLI_OK : CLI_ERROR;
}

enum cli_exit reconcile_run(const struct reconcile_request *request)
{
    struct reconciler reconciler = {.request = request,
                                    .end_ms = clock_monotonic_ms() + request->wait_ms};
    enum cli_exit result = CLI_ERROR;
    if (wait_until(&reconciler, request->only_drains ? MAP_KNOWN : LISTED_JOINED)) {
        result = drain_others(&reconciler);
    }
    if (result == CLI_OK && !request->only_drains) {
        result = remove_others(&reconciler);
    }
    json_decref(reconciler.cluster);
    return result == CLI_OK ? member_list(request->client) : result;
}
