/* The HTTP and the RESP address of one cluster, when only one of them is known.
 *
 * An address that the user did not give is derived from the other one, never taken from a default
 * alone. Both are then asked for their cluster id, and nothing else is sent until the ids agree.
 *
 * Without TLS anybody may listen at an address that is only guessed, so it is asked without the
 * login. No guesses are: what the user gave, what the node advertises, and the defaults of 0.1.0.
 */
#ifndef Q_CLI_CONNECT_ENDPOINTS_H
#define Q_CLI_CONNECT_ENDPOINTS_H

#include "base/text/address.h"
#include "cli/connect/cluster_client.h"
#include "cli/connect/resp_info.h"

#define ENDPOINT_SIZE       300
#define ENDPOINT_ERROR_SIZE 900

/* What the user gave, besides client.http. */
struct endpoint_flags {
    bool has_http;    /* False: client.http is only the default. */
    const char *host; /* For RESP; NULL = not given. */
    uint16_t port;    /* For RESP; 0 = not given. */
    bool tries_local; /* The default port of this machine is a candidate too. */
};

struct endpoints {
    char http[ENDPOINT_SIZE];
    char resp[ENDPOINT_SIZE];
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    bool has_leader; /* The node at `resp` knows a leader. */
};

/* Port 0 when `text` is NULL or no address. */
struct address endpoints_split(const char *text);

/* Asks the node at `resp` about itself; `http` is what it advertises, unverified and maybe empty.
 * Q_OK; Q_EINVAL: it refuses the login or the question; Q_EUNAVAILABLE. */
int endpoints_identify(const char *resp,
                       int timeout_ms,
                       struct endpoints *out_endpoints,
                       char error[ENDPOINT_ERROR_SIZE]);
/* GET /status. NULL: `error` says why. The caller owns the result. */
json_t *endpoints_status(const char *http, int timeout_ms, char error[ENDPOINT_ERROR_SIZE]);
/* The cluster of that page, or NO_CLUSTER. */
void endpoints_cluster_id(const json_t *status, char out[CLUSTER_ID_TEXT_SIZE]);

/* False: `error` says why. */
bool endpoints_from_http(const char *http,
                         const struct endpoint_flags *flags,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE]);
bool endpoints_from_resp(const char *resp,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE]);

/* For a command that uses both, of a cluster that has formed. False after a message. */
bool endpoints_resolve(const struct cluster_client *client,
                       const struct endpoint_flags *flags,
                       struct endpoints *out_endpoints);

#endif
