#include "cli/admin/member.h"

#include "base/os/clock.h"
#include "cli/admin/archive_risk.h"
#include "cli/admin/quorum.h"
#include "cli/admin/status.h"
#include "cli/connect/locator.h"
#include "cli/table.h"
#include "cli/text/plural.h"

#include <poll.h>

#define OBJECTION_SIZE 1024
#define PATH_SIZE      64
#define SECOND_LOOK_MS 300
/* A new member may need this long before the queried node counts it as alive. */
#define FIRST_CONTACT_MS 5000

/* --- The list --------------------------------------------------------------------------------- */

static void append_cell(struct buf *out, const json_t *node, const char *field, bool is_plain)
{
    table_append_field(out, node, field);
    const int64_t old = cluster_number(node, "replaces");
    if (strcmp(field, "leads") == 0 && old > 0 && !is_plain) {
        buf_append_format(out, "  (replaces node %lld)", (long long)old);
    }
}

static void print_nodes(const struct cluster_client *client, const json_t *nodes)
{
    const int width = cluster_address_width(nodes, 28);
    const struct table_column columns[] = {{"number", "node", -6},
                                           {"state", "state", -9},
                                           {"address", "peer address", -width},
                                           {"alive", "alive", -6},
                                           {"replicas", "replicas", -9},
                                           {"leads", "leads", 0},
                                           {0}};
    table_print(&(struct table){columns, append_cell, NULL}, nodes, client->output, client->out);
}

/* Warns if some leaders are unknown. A node knows a shard's leader only if it has a replica of the
 * shard or has sent a request to it. */
static void print_unknown_leaders(const struct cluster_client *client, const json_t *cluster)
{
    const json_t *shards = json_object_get(cluster, "shards");
    size_t unknown = 0;
    for (size_t i = 0; i < json_array_size(shards); i++) {
        unknown += json_is_null(json_object_get(json_array_get(shards, i), "leader")) ? 1 : 0;
    }
    if (unknown > 0) {
        cluster_error(client,
                      "this node does not know who leads %zu of the shards, and counts only "
                      "those that it knows; --url names another node",
                      unknown);
    }
}

/* One line for each named zone, in the order of its first node. */
static void print_zones(const json_t *nodes, FILE *out)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *zone = json_object_get(json_array_get(nodes, i), "zone");
        size_t count = 0;
        for (size_t j = 0; j < json_array_size(nodes) && json_string_length(zone) > 0; j++) {
            const json_t *node = json_array_get(nodes, j);
            if (!json_equal(json_object_get(node, "zone"), zone)) {
                continue;
            }
            if (j < i) {
                break;
            }
            if (count++ == 0) {
                (void)fprintf(out, "nodes in zone %s:", json_string_value(zone));
            }
            (void)fprintf(out, " %lld", (long long)cluster_number(node, "number"));
        }
        (void)fputs(count > 0 ? "\n" : "", out);
    }
}

enum cli_exit member_list(const struct cluster_client *client)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    json_t *nodes = json_object_get(cluster, "nodes");
    switch (client->output) {
    case CLI_TABLE:
        print_nodes(client, nodes);
        print_zones(nodes, client->out);
        print_unknown_leaders(client, cluster);
        break;
    case CLI_PLAIN: print_nodes(client, nodes); break;
    case CLI_JSON: cluster_print_json(nodes, client->out); break;
    }
    json_decref(cluster);
    return CLI_OK;
}

/* --- Before a change -------------------------------------------------------------------------- */

/* Forecasts and prints the quorums before and after a change. Prints the reason and returns false
 * if the change must not be made. */
static bool check_quorum(const struct member_request *request,
                         const json_t *cluster,
                         enum quorum_change change,
                         struct quorum *out_quorum)
{
    const struct cluster_client *client = &request->client;
    char objection[OBJECTION_SIZE];
    quorum_forecast(cluster, change, request->node, out_quorum);
    switch (client->output) {
    case CLI_TABLE: quorum_print(out_quorum, client->out); break;
    case CLI_PLAIN: quorum_print_plain(out_quorum, client->out); break;
    case CLI_JSON: break; /* print_result includes the quorums. */
    }
    quorum_objection(cluster, out_quorum, change, request->node, objection, sizeof objection);
    if (objection[0] == '\0') {
        return true;
    }
    if (request->is_forced) {
        cluster_error(client, "forced although: %s", objection);
        return true;
    }
    cluster_error(client, "not done: %s; --force overrides this check", objection);
    quorum_deinit(out_quorum);
    return false;
}

/* Prints an error and returns false if the node is not a member, or if it is about to leave and is
 * the only node through which the client could follow the progress. */
static bool check_node(const struct member_request *request, const json_t *cluster, bool leaves)
{
    const struct cluster_client *client = &request->client;
    if (cluster_node(cluster, request->node) == NULL) {
        cluster_error(client, "there is no node %lld: see quorate member list",
                      (long long)request->node);
        return false;
    }
    if (leaves && request->waits && cluster_number(cluster, "self") == request->node &&
        !locator_fail_over(client->locator)) {
        cluster_error(client,
                      "%s is node %lld itself, which is to leave and would not see the end of "
                      "it: ask another one by --http or --url, or say --no-wait",
                      client->http, (long long)request->node);
        return false;
    }
    return true;
}

/* The member that is replacing node `number`, or NULL. */
static const json_t *replacement_of(const json_t *cluster, int64_t number)
{
    return cluster_find_number(json_object_get(cluster, "nodes"), "replaces", number);
}

/* Refuses a second replacement of one node. The cluster refuses it too, but only after it has
 * invited the new node, which then joins as an ordinary member and can no longer replace any. */
static bool check_no_other_replacement(const struct member_request *request, const json_t *cluster)
{
    const json_t *other = replacement_of(cluster, request->node);
    const char *address = cluster_string(other, "address");
    if (address == NULL || strcmp(address, request->address) == 0) {
        return true;
    }
    const long long number = cluster_number(other, "number");
    cluster_error(&request->client,
                  "node %lld is being replaced by node %lld already, at %s. To supersede that "
                  "node, run quorate member replace %lld %s",
                  (long long)request->node, number, address, number, request->address);
    return false;
}

/* --- Waiting ---------------------------------------------------------------------------------- */

enum wait_for {
    WAIT_NOTHING,
    WAIT_NORMAL, /* Until the node has joined and is alive. */
    WAIT_EMPTY,  /* Until the node holds no replicas. */
    WAIT_GONE    /* Until the node is no longer a member. */
};

static bool is_reached(const json_t *node, enum wait_for what)
{
    switch (what) {
    case WAIT_NOTHING: return true;
    case WAIT_NORMAL: return cluster_truth(node, "alive") && *cluster_text(node, "state") == 'n';
    case WAIT_EMPTY: return node == NULL || cluster_number(node, "load") == 0;
    case WAIT_GONE: return node == NULL;
    }
    return true;
}

/* Prints one progress line. The caller does so whenever the node's state or replica count
 * changes. */
static void print_progress(const struct cluster_client *client,
                           const json_t *node,
                           int64_t number,
                           uint64_t took_ms)
{
    if (node == NULL) {
        (void)fprintf(client->errors, "node %lld has left, %.1f s\n", (long long)number,
                      (double)took_ms / 1000);
        return;
    }
    (void)fprintf(
        client->errors, "node %lld is %s, holds replicas of %lld %s, %.1f s\n", (long long)number,
        cluster_text(node, "state"), (long long)cluster_number(node, "load"),
        plural((uint64_t)cluster_number(node, "load"), "group", "groups"), (double)took_ms / 1000);
}

/* Between two lines on the bytes that move. */
#define MOVES_EVERY_MS 5000

static void print_moves(const struct cluster_client *client)
{
    json_t *status = NULL;
    if (cluster_ask(client, "GET", "/status", NULL, &status) == 200) {
        status_print_moves(status, client->errors);
    }
    json_decref(status);
}

/* Warns, and returns true, if the replacement of node `old` does not answer. */
static bool warn_of_dead_replacement(const struct cluster_client *client,
                                     const json_t *cluster,
                                     int64_t old)
{
    const json_t *replacement = replacement_of(cluster, old);
    if (replacement == NULL || cluster_truth(replacement, "alive")) {
        return false;
    }
    const long long number = cluster_number(replacement, "number");
    cluster_error(client,
                  "the replacement, node %lld, does not answer: start it again, or supersede it "
                  "with quorate member replace %lld HOST:PORT",
                  number, number);
    return true;
}

/* Polls until node `number` meets the condition `what`. Prints an error and returns false on a
 * timeout. */
static bool wait_for(const struct member_request *request,
                     int64_t number,
                     enum wait_for what,
                     uint64_t version)
{
    const struct cluster_client *client = &request->client;
    const uint64_t began_ms = clock_monotonic_ms();
    int64_t load_seen = -1;
    char state_seen = '\0';
    bool has_warned = false;
    uint64_t moves_at_ms = MOVES_EVERY_MS;
    for (;;) {
        json_t *cluster = cluster_fetch(client, NULL);
        const uint64_t took_ms = clock_monotonic_ms() - began_ms;
        const json_t *node = cluster_node(cluster, number);
        bool is_done = false;
        if (cluster != NULL && (uint64_t)cluster_number(cluster, "version") >= version) {
            const int64_t load = node != NULL ? cluster_number(node, "load") : 0;
            const char *text = node != NULL ? cluster_text(node, "state") : "";
            const char state = text[0];
            if (load != load_seen || state != state_seen) {
                print_progress(client, node, number, took_ms);
            }
            load_seen = load;
            state_seen = state;
            is_done = is_reached(node, what);
        }
        if (!is_done && !has_warned &&
            (took_ms >= FIRST_CONTACT_MS || took_ms >= request->wait_ms)) {
            has_warned = warn_of_dead_replacement(client, cluster, number);
        }
        json_decref(cluster);
        if (is_done) {
            return true;
        }
        if (took_ms >= moves_at_ms) {
            print_moves(client);
            moves_at_ms = took_ms + MOVES_EVERY_MS;
        }
        if (took_ms >= request->wait_ms) {
            cluster_error(client,
                          "not finished after %.1f s; the change continues, and quorate member "
                          "list shows its progress",
                          (double)took_ms / 1000);
            return false;
        }
        (void)poll(NULL, 0, request->poll_ms);
    }
}

/* --- Changes ---------------------------------------------------------------------------------- */

/* A membership change, to be requested once the quorum forecast allows it. */
struct step {
    const char *verb; /* Last segment of the URL path; NULL when adding a node. */
    const char *done; /* Text for the result, such as "is draining". */
    enum quorum_change change;
    enum wait_for wait;
};

static void print_result(const struct member_request *request,
                         const struct step *step,
                         const struct quorum *quorum,
                         int64_t node,
                         uint64_t version)
{
    const struct cluster_client *client = &request->client;
    if (client->output == CLI_TABLE) {
        (void)fprintf(client->out, "node %lld %s (version %llu of the cluster map)\n",
                      (long long)node, step->done, (unsigned long long)version);
    } else if (client->output == CLI_PLAIN) {
        (void)fprintf(client->out, "node\t%lld\t%s\t%llu\n", (long long)node, step->done,
                      (unsigned long long)version);
    } else {
        cluster_print_json_new(json_pack("{sI ss sI so}", "node", (json_int_t)node, "result",
                                         step->done, "version", (json_int_t)version, "quorum",
                                         quorum_json(quorum)),
                               client->out);
    }
}

/* Requests the change, prints the result, and waits for completion if asked to. */
static enum cli_exit apply_step(const struct member_request *request,
                                const struct step *step,
                                const struct quorum *quorum)
{
    char path[PATH_SIZE];
    json_t *body = request->address != NULL
                       ? json_pack("{so*}", "address", json_string(request->address))
                       : NULL;
    (void)snprintf(path, sizeof path, "/v1/cluster/nodes");
    if (step->verb != NULL) {
        (void)snprintf(path, sizeof path, "/v1/cluster/nodes/%lld/%s", (long long)request->node,
                       step->verb);
    }
    cluster_learn_members(&request->client);
    (void)fflush(request->client.out); /* The forecast comes before the progress, also in a pipe. */
    uint64_t id = 0;
    uint64_t version = 0;
    const enum cli_exit result =
        cluster_change(&request->client, "POST", path, body, &id, &version);
    if (result != CLI_OK) {
        return result;
    }
    print_result(request, step, quorum, (int64_t)id, version);
    /* A replacement is complete when the old node has left. */
    const int64_t waited = step->wait == WAIT_GONE ? request->node : (int64_t)id;
    json_decref(cluster_fetch_version(&request->client, version));
    if (request->waits && step->wait != WAIT_NOTHING &&
        !wait_for(request, waited, step->wait, version)) {
        return CLI_ERROR;
    }
    return CLI_OK;
}

static bool all_alive(const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (!cluster_truth(json_array_get(nodes, i), "alive")) {
            return false;
        }
    }
    return true;
}

/* Fetches the cluster document, twice if some node seems dead: the first request makes the queried
 * node contact the silent nodes, and the second shows whether they replied. */
static json_t *fetch_fresh_status(const struct cluster_client *client)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    if (cluster == NULL || all_alive(cluster)) {
        return cluster;
    }
    json_decref(cluster);
    (void)poll(NULL, 0, SECOND_LOOK_MS);
    return cluster_fetch(client, client->errors);
}

/* Adding a member again changes nothing, so there is no quorum to forecast. */
static bool is_member_already(const struct member_request *request, const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (strcmp(cluster_text(node, "address"), request->address) == 0 &&
            !cluster_field_is(node, "state", "removing")) {
            return true;
        }
    }
    return false;
}

static enum cli_exit change_members(const struct member_request *request, const struct step *step)
{
    json_t *cluster = fetch_fresh_status(&request->client);
    if (cluster == NULL) {
        return CLI_ERROR;
    }
    struct quorum quorum = {0};
    const bool names_node = step->change != QUORUM_JOINS;
    enum cli_exit result = CLI_ERROR;
    const bool is_repeat = !names_node && is_member_already(request, cluster);
    if (is_repeat) {
        cluster_error(&request->client, "%s is a member already", request->address);
    }
    if ((!names_node || check_node(request, cluster, step->wait == WAIT_GONE)) &&
        (step->change != QUORUM_REPLACED || check_no_other_replacement(request, cluster)) &&
        (is_repeat || check_quorum(request, cluster, step->change, &quorum))) {
        if (names_node &&
            archive_risk_warn(&request->client, request->node, step->wait == WAIT_EMPTY) &&
            !request->is_forced) {
            cluster_error(&request->client,
                          "not done: let the archiver catch up; --force accepts the gap");
        } else {
            result = apply_step(request, step, &quorum);
        }
    }
    quorum_deinit(&quorum);
    json_decref(cluster);
    return result;
}

enum cli_exit member_add(const struct member_request *request)
{
    const struct step step = {NULL, "joins", QUORUM_JOINS, WAIT_NORMAL};
    return change_members(request, &step);
}

enum cli_exit member_remove(const struct member_request *request)
{
    const struct step step = {"remove", "is removing", QUORUM_LEAVES, WAIT_GONE};
    return change_members(request, &step);
}

enum cli_exit member_replace(const struct member_request *request)
{
    const struct step step = {"replace", "takes over", QUORUM_REPLACED, WAIT_GONE};
    return change_members(request, &step);
}

enum cli_exit member_drain(const struct member_request *request)
{
    const struct step drain = {"drain", "is draining", QUORUM_LEAVES, WAIT_EMPTY};
    if (!request->takes_back) {
        return change_members(request, &drain);
    }
    /* Cancelling a drain removes no voter, so no quorum check is needed. */
    const struct step resume = {"resume", "is normal again", QUORUM_LEAVES, WAIT_NOTHING};
    const struct quorum none = {0};
    return apply_step(request, &resume, &none);
}
