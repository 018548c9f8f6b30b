/* The HTTP and the RESP address of one cluster, for a command that uses both.
 *
 * An address that the user did not give is derived from the other one, never taken from a default
 * alone. Both are then asked for their cluster id, and nothing else is sent until the ids agree.
 */
#ifndef Q_CLI_ENDPOINTS_H
#define Q_CLI_ENDPOINTS_H

#include "cli/cluster_client.h"
#include "cli/resp_info.h"

#define ENDPOINT_SIZE 300

/* What the user gave, besides client.http. */
struct endpoint_flags {
    bool has_http;    /* False: client.http is only the default. */
    const char *host; /* For RESP; NULL = not given. */
    uint16_t port;    /* For RESP; 0 = not given. */
};

struct endpoints {
    char http[ENDPOINT_SIZE];
    char resp[ENDPOINT_SIZE];
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    bool has_option_prefix; /* The node at `resp` knows Q.WITH. */
};

/* False after a message; nothing was changed. */
bool endpoints_resolve(const struct cluster_client *client,
                       const struct endpoint_flags *flags,
                       struct endpoints *out_endpoints);

#endif
