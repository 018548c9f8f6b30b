/* Finds both the HTTP and the RESP address of a cluster when only one of them is known.
 *
 * An address that the user did not give is derived from the other one, never taken from a default
 * alone. Both addresses are then asked for their cluster id, and nothing else is sent until the ids
 * agree.
 *
 * Without TLS, anyone may be listening at an address that is only guessed, so such an address is
 * queried without the login. These do not count as guesses: what the user gave, what the node
 * advertises, and this machine's default addresses.
 */
#ifndef Q_CLI_CONNECT_ENDPOINTS_H
#define Q_CLI_CONNECT_ENDPOINTS_H

#include "base/text/address.h"
#include "cli/connect/cluster_client.h"
#include "cli/connect/resp_info.h"

#define ENDPOINT_SIZE       300
#define ENDPOINT_ERROR_SIZE 900

/* The address flags that the user gave, besides client.http. */
struct endpoint_flags {
    bool has_http;    /* If false, client.http is only the default. */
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

/* Parses HOST:PORT. The result has port 0 if `text` is NULL or not an address. */
struct address endpoints_split(const char *text);

/* Asks the node at `resp` about itself. out_endpoints->http is the address that it advertises,
 * unverified and possibly empty. Returns Q_OK; Q_EINVAL if the node refuses the login or the query;
 * or Q_EUNAVAILABLE. */
int endpoints_identify(const char *resp,
                       int timeout_ms,
                       struct endpoints *out_endpoints,
                       char error[ENDPOINT_ERROR_SIZE]);
/* Sends GET /status. The caller owns the result. Returns NULL on failure, with a message in
 * `error`. */
json_t *endpoints_status(const char *http, int timeout_ms, char error[ENDPOINT_ERROR_SIZE]);
/* Extracts the cluster id from a /status document, or writes NO_CLUSTER. */
void endpoints_cluster_id(const json_t *status, char out[CLUSTER_ID_TEXT_SIZE]);

/* These two functions find the other address from the given one. They return false on failure, with
 * a message in `error`. */
bool endpoints_from_http(const char *http,
                         const struct endpoint_flags *flags,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE]);
bool endpoints_from_resp(const char *resp,
                         int timeout_ms,
                         struct endpoints *out_endpoints,
                         char error[ENDPOINT_ERROR_SIZE]);

/* Finds both addresses for a command that uses both, and requires that the cluster has formed.
 * Prints an error and returns false on failure. */
bool endpoints_resolve(const struct cluster_client *client,
                       const struct endpoint_flags *flags,
                       struct endpoints *out_endpoints);

#endif
