#include "cli/endpoints.h"

#include "base/err.h"
#include "cli/resp_connection.h"

#define DEFAULT_HOST      "127.0.0.1"
#define DEFAULT_RESP_PORT 7480u
#define DEFAULT_HTTP_PORT 7481u
#define CANDIDATES_MAX    4
#define REASON_SIZE       400

/* Addresses to try, the most likely one first. */
struct candidates {
    char addresses[CANDIDATES_MAX][ENDPOINT_SIZE];
    size_t count;
};

/* What a node reports over RESP. */
struct resp_identity {
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    char http[ENDPOINT_SIZE]; /* As advertised; empty on 0.1.0 and for a wildcard address. */
    bool has_option_prefix;
};

static void join(char out[ENDPOINT_SIZE], const char *host, unsigned port)
{
    (void)snprintf(out, ENDPOINT_SIZE, "%.280s:%u", host, port);
}

/* Returns the port; 0 when `address` has none. */
static unsigned split(const char *address, char out_host[ENDPOINT_SIZE])
{
    const char *colon = strrchr(address, ':');
    (void)snprintf(out_host, ENDPOINT_SIZE, "%.*s", colon != NULL ? (int)(colon - address) : 0,
                   address);
    int64_t port = 0;
    const bool has_port = colon != NULL && bytes_to_int64(bytes_of_text(colon + 1), &port);
    return has_port && port > 0 && port <= UINT16_MAX ? (unsigned)port : 0;
}

/* Unless the port is none, or the address is there already. */
static void add_candidate(struct candidates *candidates, const char *host, unsigned port)
{
    if (port == 0 || port > UINT16_MAX || candidates->count == CANDIDATES_MAX) {
        return;
    }
    char *address = candidates->addresses[candidates->count];
    join(address, host, port);
    for (size_t i = 0; i < candidates->count; i++) {
        if (strcmp(candidates->addresses[i], address) == 0) {
            return;
        }
    }
    candidates->count++;
}

static bool identify(const char *address,
                     int timeout_ms,
                     struct resp_identity *out_identity,
                     char reason[REASON_SIZE])
{
    struct resp_connection *connection = NULL;
    if (resp_connection_open(address, 0, timeout_ms, &connection, reason, REASON_SIZE) != Q_OK) {
        return false;
    }
    const struct bytes words[] = {bytes_of_text("INFO"), bytes_of_text("quorate")};
    const bool is_answered = resp_connection_negotiate_options(connection, timeout_ms) == Q_OK &&
                             resp_connection_ask(connection, words, 2, timeout_ms) == Q_OK;
    const struct bytes info = is_answered ? connection->items[0].bytes : bytes_of_text("");
    const bool is_node = resp_info_cluster_id(info, out_identity->cluster_id);
    if (is_node) {
        const struct bytes http = resp_info_field(info, "http_address");
        (void)snprintf(out_identity->http, ENDPOINT_SIZE, "%.*s", (int)http.size,
                       (const char *)http.data);
        out_identity->has_option_prefix = connection->has_option_prefix;
    } else if (is_answered && connection->items[0].type == RESP_TYPE_ERROR) {
        (void)snprintf(reason, REASON_SIZE, "%.100s refuses INFO: %.*s", address, (int)info.size,
                       (const char *)info.data);
    } else {
        (void)snprintf(reason, REASON_SIZE, "%.300s is no node of Quorate", address);
    }
    resp_connection_free(connection);
    return is_node;
}

/* ---- from HTTP to RESP ---- */

static void list_resp_candidates(const json_t *status,
                                 const char *http,
                                 const struct endpoint_flags *flags,
                                 struct candidates *out)
{
    char http_host[ENDPOINT_SIZE];
    char advertised_host[ENDPOINT_SIZE];
    char name[24];
    char address[24];
    const json_t *listener = json_array_get(json_object_get(status, "listeners"), 0);
    const json_t *node = cluster_node(status, cluster_number(status, "self"));
    const unsigned advertised_port =
        split(cluster_field(json_object_get(node, "addresses"),
                            cluster_field(listener, "name", name), address),
              advertised_host);
    (void)split(http, http_host);
    const char *host = flags->host != NULL ? flags->host : http_host;
    if (flags->port != 0) {
        add_candidate(out, host, flags->port);
    } else {
        add_candidate(out, host, (unsigned)cluster_number(listener, "port"));
        add_candidate(out, flags->host != NULL ? host : advertised_host, advertised_port);
    }
    /* What 0.1.0 used, which is still right behind a tunnel to the default port. */
    add_candidate(out, flags->host != NULL ? host : DEFAULT_HOST,
                  flags->port != 0 ? flags->port : DEFAULT_RESP_PORT);
}

static bool find_resp(const struct cluster_client *client,
                      const struct candidates *candidates,
                      struct endpoints *endpoints)
{
    char reasons[CANDIDATES_MAX][REASON_SIZE] = {""};
    for (size_t i = 0; i < candidates->count; i++) {
        const char *address = candidates->addresses[i];
        struct resp_identity identity;
        if (!identify(address, client->timeout_ms, &identity, reasons[i])) {
            continue;
        }
        if (strcmp(identity.cluster_id, endpoints->cluster_id) == 0) {
            memcpy(endpoints->resp, address, ENDPOINT_SIZE);
            endpoints->has_option_prefix = identity.has_option_prefix;
            return true;
        }
        (void)snprintf(reasons[i], REASON_SIZE, "%.300s belongs to a different cluster, %s",
                       address, identity.cluster_id);
    }
    cluster_complain(client,
                     "%s is a node of cluster %s, but %s. Nothing was changed; --host and --port "
                     "name where that cluster serves Redis clients",
                     endpoints->http, endpoints->cluster_id, reasons[0]);
    return false;
}

static bool resolve_from_http(const struct cluster_client *client,
                              const struct endpoint_flags *flags,
                              struct endpoints *endpoints)
{
    json_t *cluster = cluster_fetch(client, client->errors);
    json_t *status = cluster != NULL ? cluster_get(client, "/status", "nodes") : NULL;
    bool is_found = false;
    if (status != NULL) {
        struct candidates candidates = {0};
        char scratch[24];
        (void)snprintf(endpoints->http, ENDPOINT_SIZE, "%s", client->http);
        (void)snprintf(endpoints->cluster_id, CLUSTER_ID_TEXT_SIZE, "%.16s",
                       cluster_field(cluster, "cluster", scratch));
        list_resp_candidates(status, client->http, flags, &candidates);
        is_found = find_resp(client, &candidates, endpoints);
    }
    json_decref(status);
    json_decref(cluster);
    return is_found;
}

/* ---- from RESP to HTTP ---- */

static bool serves_cluster(const struct cluster_client *client, const char *http, const char *id)
{
    struct cluster_client there = *client;
    char scratch[24];
    there.http = http;
    json_t *cluster = cluster_fetch(&there, NULL);
    const bool is_same = strcmp(cluster_field(cluster, "cluster", scratch), id) == 0;
    json_decref(cluster);
    return is_same;
}

static bool resolve_from_resp(const struct cluster_client *client,
                              const struct endpoint_flags *flags,
                              struct endpoints *endpoints)
{
    const char *host = flags->host != NULL ? flags->host : DEFAULT_HOST;
    const unsigned port = flags->port != 0 ? flags->port : DEFAULT_RESP_PORT;
    struct resp_identity identity;
    char reason[REASON_SIZE];
    join(endpoints->resp, host, port);
    if (!identify(endpoints->resp, client->timeout_ms, &identity, reason)) {
        cluster_complain(client, "%s; --host and --port name another node", reason);
        return false;
    }
    memcpy(endpoints->cluster_id, identity.cluster_id, CLUSTER_ID_TEXT_SIZE);
    endpoints->has_option_prefix = identity.has_option_prefix;
    struct candidates candidates = {0};
    char advertised_host[ENDPOINT_SIZE];
    const unsigned advertised_port = split(identity.http, advertised_host);
    /* By default, and in `quorate dev`, the HTTP port follows the RESP port. */
    add_candidate(&candidates, host, advertised_port != 0 ? advertised_port : port + 1);
    add_candidate(&candidates, advertised_host, advertised_port);
    add_candidate(&candidates, host, DEFAULT_HTTP_PORT);
    add_candidate(&candidates, DEFAULT_HOST, DEFAULT_HTTP_PORT); /* What 0.1.0 used. */
    for (size_t i = 0; i < candidates.count; i++) {
        if (serves_cluster(client, candidates.addresses[i], endpoints->cluster_id)) {
            memcpy(endpoints->http, candidates.addresses[i], ENDPOINT_SIZE);
            return true;
        }
    }
    cluster_complain(client,
                     "%s is a node of cluster %s, but that cluster does not serve HTTP at %s. "
                     "Nothing was changed; --http names its HTTP address",
                     endpoints->resp, endpoints->cluster_id, candidates.addresses[0]);
    return false;
}

bool endpoints_resolve(const struct cluster_client *client,
                       const struct endpoint_flags *flags,
                       struct endpoints *out_endpoints)
{
    const bool has_resp = flags->host != NULL || flags->port != 0;
    return has_resp && !flags->has_http ? resolve_from_resp(client, flags, out_endpoints)
                                        : resolve_from_http(client, flags, out_endpoints);
}
