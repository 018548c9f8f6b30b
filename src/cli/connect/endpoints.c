#include "cli/connect/endpoints.h"

#include "base/err.h"
#include "base/text/address.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/credentials.h"
#include "cli/connect/http_client.h"
#include "cli/connect/resp_connection.h"

#define LOCAL_HOST     "127.0.0.1"
#define CANDIDATES_MAX 12

enum source { SOURCE_GUESSED, SOURCE_KNOWN };

/* Addresses to try, the most likely one first. */
struct candidates {
    char addresses[CANDIDATES_MAX][ENDPOINT_SIZE];
    bool is_known[CANDIDATES_MAX];
    size_t count;
};

static void join(char out[ENDPOINT_SIZE], const char *host, uint16_t port)
{
    struct address address = {.port = port};
    (void)snprintf(address.host, sizeof address.host, "%.255s", host);
    address_format(&address, out);
}

struct address endpoints_split(const char *text)
{
    struct address address = {0};
    if (text != NULL) {
        (void)address_parse(text, &address);
    }
    return address;
}

/* Adds an address, unless its port is invalid or it is listed already. */
static void add_candidate(struct candidates *candidates,
                          const char *host,
                          int64_t port,
                          enum source source)
{
    if (port <= 0 || port > UINT16_MAX || candidates->count == CANDIDATES_MAX) {
        return;
    }
    char *address = candidates->addresses[candidates->count];
    join(address, host, (uint16_t)port);
    size_t place = 0;
    while (strcmp(candidates->addresses[place], address) != 0) {
        place++;
    }
    candidates->is_known[place] = candidates->is_known[place] || source == SOURCE_KNOWN;
    candidates->count += place == candidates->count ? 1 : 0;
}

/* Decides whether an advertised address counts as known. A loopback address means the node's
 * machine, which is this machine only if the node was reached at loopback, and at its own port
 * instead of through a tunnel. */
static enum source source_of_advertised(const struct address *advertised,
                                        const struct address *given,
                                        bool is_own_port)
{
    const bool is_local = address_names_loopback(given->host) && is_own_port;
    return is_local || !address_names_loopback(advertised->host) ? SOURCE_KNOWN : SOURCE_GUESSED;
}

static bool has_unprotected_login(void)
{
    struct bytes words[3];
    return credentials_command(words) && !cli_tls_is_on();
}

/* Suspends the login until end_visit if the candidate is a guess and there is no TLS. Returns
 * whether it did. */
static bool begin_visit(const struct candidates *candidates, size_t place)
{
    const bool withholds = !candidates->is_known[place] && has_unprotected_login();
    if (withholds) {
        credentials_suspend(true);
    }
    return withholds;
}

/* `failure` is NULL, or why the candidate gave no cluster id. If the candidate requires the login
 * that was withheld, `out_reason` is set to say so. */
static void end_visit(bool withheld,
                      const char *address,
                      const char *failure,
                      char out_reason[ENDPOINT_ERROR_SIZE])
{
    if (!withheld) {
        return;
    }
    credentials_suspend(false);
    if (failure != NULL && strstr(failure, CREDENTIALS_HINT) != NULL) {
        (void)snprintf(out_reason, ENDPOINT_ERROR_SIZE,
                       "%.280s wants a login, which was not sent: the address is a guess, and "
                       "there is no TLS",
                       address);
    }
}

static bool is_zero(struct bytes info, const char *field)
{
    return bytes_equal(resp_info_field(info, field), bytes_of_text("0"));
}

int endpoints_identify(const char *resp,
                       int timeout_ms,
                       struct endpoints *out_endpoints,
                       char error[ENDPOINT_ERROR_SIZE])
{
    struct resp_connection *connection = NULL;
    int result =
        resp_connection_open(resp, "0", timeout_ms, &connection, error, ENDPOINT_ERROR_SIZE);
    if (result != Q_OK) {
        return result;
    }
    const struct bytes words[] = {bytes_of_text("INFO"), bytes_of_text("quorate")};
    const bool is_answered = resp_connection_ask(connection, words, 2, timeout_ms) == Q_OK;
    const struct bytes info = is_answered ? connection->items[0].bytes : bytes_of_text("");
    if (resp_info_cluster_id(info, out_endpoints->cluster_id)) {
        const struct bytes http = resp_info_field(info, "http_address");
        bytes_to_text(http, out_endpoints->http, ENDPOINT_SIZE);
        (void)snprintf(out_endpoints->resp, ENDPOINT_SIZE, "%s", resp);
        /* A node without a replica of the first shard reports term 0, and forwards requests, so it
         * counts too. */
        out_endpoints->has_leader =
            !is_zero(info, "booted") && (!is_zero(info, "leader") || is_zero(info, "term"));
    } else if (is_answered && connection->items[0].type == RESP_TYPE_ERROR) {
        (void)snprintf(error, ENDPOINT_ERROR_SIZE, "%.100s refuses INFO: %.*s%s", resp,
                       (int)info.size, (const char *)info.data,
                       resp_connection_failed(connection, "NO") ? CREDENTIALS_HINT : "");
        result = Q_EINVAL;
    } else {
        (void)snprintf(error, ENDPOINT_ERROR_SIZE, "%.300s is no node of Quorate", resp);
        result = Q_EUNAVAILABLE;
    }
    resp_connection_free(connection);
    return result;
}

json_t *endpoints_status(const char *http, int timeout_ms, char error[ENDPOINT_ERROR_SIZE])
{
    struct http_answer answer;
    if (http_get(http, "/status", timeout_ms, &answer, error, ENDPOINT_ERROR_SIZE) != Q_OK) {
        return NULL;
    }
    const struct bytes body = buf_bytes(&answer.body);
    json_t *status = json_loadb((const char *)body.data, body.size, JSON_ALLOW_NUL, NULL);
    buf_deinit(&answer.body);
    if (answer.status == 200 && json_is_array(json_object_get(status, "nodes"))) {
        return status;
    }
    const char *message = cluster_string(status, "message");
    (void)snprintf(error, ENDPOINT_ERROR_SIZE, "%.300s answered %d to /status: %.200s%s", http,
                   answer.status, message != NULL ? message : "no status of a node",
                   credentials_hint(answer.status));
    json_decref(status);
    return NULL;
}

/* The id of a node begins with that of its cluster. */
void endpoints_cluster_id(const json_t *status, char out[CLUSTER_ID_TEXT_SIZE])
{
    const json_t *node = json_array_get(json_object_get(status, "nodes"), 0);
    const char *id = cluster_string(node, "id");
    (void)snprintf(out, CLUSTER_ID_TEXT_SIZE, "%.16s", id != NULL ? id : NO_CLUSTER);
}

/* ---- from HTTP to RESP ---- */

static void list_resp_candidates(const json_t *status,
                                 const char *http,
                                 const struct endpoint_flags *flags,
                                 struct candidates *out)
{
    const struct address given = endpoints_split(http);
    const char *host = flags->host != NULL ? flags->host : given.host;
    const json_t *listeners = json_object_get(status, "listeners");
    const json_t *node = cluster_node(status, cluster_number(status, "self"));
    const json_t *addresses = json_object_get(node, "addresses");
    const struct address own = endpoints_split(cluster_string(addresses, "http"));
    add_candidate(out, host, flags->port, SOURCE_KNOWN);
    for (size_t i = 0; i < json_array_size(listeners) && flags->port == 0; i++) {
        const json_t *listener = json_array_get(listeners, i);
        const struct address advertised =
            endpoints_split(cluster_string(addresses, cluster_text(listener, "name")));
        const bool is_elsewhere = flags->host != NULL && strcmp(host, advertised.host) != 0;
        add_candidate(out, host, cluster_number(listener, "port"), SOURCE_GUESSED);
        add_candidate(out, is_elsewhere ? host : advertised.host, advertised.port,
                      is_elsewhere
                          ? SOURCE_GUESSED
                          : source_of_advertised(&advertised, &given, own.port == given.port));
    }
    if (flags->tries_local) { /* The default, which is correct behind a tunnel. */
        add_candidate(out, flags->host != NULL ? host : LOCAL_HOST,
                      flags->port != 0 ? flags->port : PORT_RESP, SOURCE_KNOWN);
    }
}

bool endpoints_from_http(const char *http,
                         const struct endpoint_flags *flags,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE])
{
    json_t *status = endpoints_status(http, timeout_ms, error);
    if (status == NULL) {
        return false;
    }
    char id[CLUSTER_ID_TEXT_SIZE];
    struct candidates candidates = {0};
    endpoints_cluster_id(status, id);
    list_resp_candidates(status, http, flags, &candidates);
    json_decref(status);
    char first_reason[ENDPOINT_ERROR_SIZE] = "it does not serve Redis clients";
    for (size_t i = 0; i < candidates.count; i++) {
        char *reason = i == 0 ? first_reason : error;
        const bool withheld = begin_visit(&candidates, i);
        const int result =
            endpoints_identify(candidates.addresses[i], timeout_ms, out_endpoints, reason);
        end_visit(withheld, candidates.addresses[i], result != Q_OK ? reason : NULL, first_reason);
        if (result != Q_OK) {
            continue;
        }
        if (strcmp(out_endpoints->cluster_id, id) == 0) {
            (void)snprintf(out_endpoints->http, ENDPOINT_SIZE, "%s", http);
            return true;
        }
        (void)snprintf(reason, ENDPOINT_ERROR_SIZE, "%.300s belongs to a different cluster, %s",
                       candidates.addresses[i], out_endpoints->cluster_id);
    }
    (void)snprintf(error, ENDPOINT_ERROR_SIZE,
                   "%.300s is a node of cluster %s, but %.400s. Nothing was changed; --host and "
                   "--port name where that cluster serves Redis clients",
                   http, id, first_reason);
    return false;
}

/* ---- from RESP to HTTP ---- */

/* Returns whether the node at `resp` itself listens at that address's port, so that there is no
 * tunnel or port mapping in between. */
static bool is_own_resp_port(const char *resp, int timeout_ms)
{
    char error[ENDPOINT_ERROR_SIZE];
    struct resp_connection *connection = NULL;
    if (resp_connection_open(resp, "0", timeout_ms, &connection, error, sizeof error) != Q_OK) {
        return false;
    }
    char own[24];
    char shared[24];
    (void)snprintf(own, sizeof own, ",port=%u,", (unsigned)endpoints_split(resp).port);
    (void)snprintf(shared, sizeof shared, ",shared_port=%u\r",
                   (unsigned)endpoints_split(resp).port);
    const struct bytes words[] = {bytes_of_text("INFO"), bytes_of_text("listeners")};
    const bool is_answered = resp_connection_ask(connection, words, 2, timeout_ms) == Q_OK;
    const struct bytes info = is_answered ? connection->items[0].bytes : bytes_of_text("");
    const bool is_own =
        info.size > 0 && (memmem(info.data, info.size, own, strlen(own)) != NULL ||
                          memmem(info.data, info.size, shared, strlen(shared)) != NULL);
    resp_connection_free(connection);
    return is_own;
}

static void list_http_candidates(const struct endpoints *endpoints,
                                 bool tries_local,
                                 int timeout_ms,
                                 struct candidates *out)
{
    const struct address given = endpoints_split(endpoints->resp);
    const struct address advertised = endpoints_split(endpoints->http);
    const bool is_own_port = has_unprotected_login() && address_names_loopback(advertised.host) &&
                             is_own_resp_port(endpoints->resp, timeout_ms);
    add_candidate(out, given.host, advertised.port, SOURCE_GUESSED);
    add_candidate(out, advertised.host, advertised.port,
                  source_of_advertised(&advertised, &given, is_own_port));
    /* For port mappings: by default the HTTP port is the RESP port plus one. */
    add_candidate(out, given.host, given.port + 1, SOURCE_GUESSED);
    add_candidate(out, given.host, PORT_HTTP, SOURCE_GUESSED);
    add_candidate(out, LOCAL_HOST, tries_local ? PORT_HTTP : 0, SOURCE_KNOWN);
}

static bool find_http(const char *resp,
                      bool tries_local,
                      int timeout_ms,
                      struct endpoints *endpoints,
                      char error[ENDPOINT_ERROR_SIZE])
{
    if (endpoints_identify(resp, timeout_ms, endpoints, error) != Q_OK) {
        return false;
    }
    struct candidates candidates = {0};
    list_http_candidates(endpoints, tries_local, timeout_ms, &candidates);
    char first_reason[ENDPOINT_ERROR_SIZE] = "";
    for (size_t i = 0; i < candidates.count; i++) {
        char *reason = i == 0 ? first_reason : error;
        const bool withheld = begin_visit(&candidates, i);
        json_t *status = endpoints_status(candidates.addresses[i], timeout_ms, reason);
        end_visit(withheld, candidates.addresses[i], status == NULL ? reason : NULL, first_reason);
        if (status == NULL) {
            continue;
        }
        char id[CLUSTER_ID_TEXT_SIZE];
        endpoints_cluster_id(status, id);
        json_decref(status);
        if (strcmp(id, endpoints->cluster_id) == 0) {
            memcpy(endpoints->http, candidates.addresses[i], ENDPOINT_SIZE);
            return true;
        }
        (void)snprintf(reason, ENDPOINT_ERROR_SIZE, "%.300s belongs to a different cluster, %s",
                       candidates.addresses[i], id);
    }
    (void)snprintf(error, ENDPOINT_ERROR_SIZE,
                   "%.300s is a node of cluster %s, but its HTTP address was not found: %.400s. "
                   "Nothing was changed; --http names it",
                   resp, endpoints->cluster_id, first_reason);
    return false;
}

bool endpoints_from_resp(const char *resp,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE])
{
    return find_http(resp, false, timeout_ms, out_endpoints, error);
}

bool endpoints_resolve(const struct cluster_client *client,
                       const struct endpoint_flags *flags,
                       struct endpoints *out_endpoints)
{
    char error[ENDPOINT_ERROR_SIZE];
    char resp[ENDPOINT_SIZE];
    join(resp, flags->host != NULL ? flags->host : LOCAL_HOST,
         flags->port != 0 ? flags->port : PORT_RESP);
    const bool has_resp = flags->host != NULL || flags->port != 0;
    const bool is_found =
        has_resp && !flags->has_http
            ? find_http(resp, flags->tries_local, client->timeout_ms, out_endpoints, error)
            : endpoints_from_http(client->http, flags, client->timeout_ms, out_endpoints, error);
    if (!is_found) {
        cluster_error(client, "%s", error);
        return false;
    }
    if (strcmp(out_endpoints->cluster_id, NO_CLUSTER) == 0) {
        cluster_error(client,
                      "%s does not know its cluster yet; `quorate status` says what it waits for",
                      out_endpoints->http);
        return false;
    }
    return true;
}
