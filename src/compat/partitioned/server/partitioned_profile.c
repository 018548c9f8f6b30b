/* The profile `partitioned`: keys on partitions of K nodes each. It is started by its environment:
 *
 *   K=2 VIEW=10.0.0.1:8080,10.0.0.2:8080,10.0.0.3:8080 ip_port=10.0.0.1:8080 quorate serve
 *
 * A node that is added later has no VIEW.
 */
#include "compat/common/server/profile.h"
#include "compat/partitioned/front/partitioned.h"

#include <stdio.h>
#include <string.h>

/* A higher client port would map to the same peer port as another one (profile_peer_address). */
#define CLIENT_PORT_MAX 55535

static const struct profile_setting settings[] = {
    {"bootstrap", "majority"},
    {"resume-alone", "true"},       /* A restarted replica serves although its partners are down. */
    {"shards", "1"},                /* For the default keyspace, which this profile does not use. */
    {"request-timeout-ms", "1000"}, /* Clients wait no longer. */
    {"dead-after-ms", "3000"},      /* After this silence a node may be removed as dead. */
};

static const char *own_address(const struct options *options)
{
    const char *address = options_variable(options, "ip_port");
    return address != NULL ? address : options_variable(options, "IPPORT");
}

static bool is_meant(const struct options *options)
{
    return options_variable(options, "K") != NULL && own_address(options) != NULL;
}

static bool find_peer(const char *client, char out[NODE_ADDRESS_SIZE_MAX])
{
    struct address address;
    return profile_peer_address(client, out) && address_parse(client, &address) &&
           address.port <= CLIENT_PORT_MAX;
}

/* Appends the peer addresses of the nodes in VIEW to start->cluster. Returns their number, or 0
 * with a message in `error`. */
static size_t read_view(const char *view, struct profile_start *start, char *error, size_t size)
{
    size_t count = 0;
    const size_t most = (size_t)start->partition_size * PARTITIONS_MAX;
    for (const char *at = view; at != NULL; count++) {
        char client[NODE_ADDRESS_SIZE_MAX];
        char peer[NODE_ADDRESS_SIZE_MAX];
        const char *comma = strchr(at, ',');
        const size_t length = comma != NULL ? (size_t)(comma - at) : strlen(at);
        (void)snprintf(client, sizeof client, "%.*s", (int)length, at);
        if (length >= sizeof client || !find_peer(client, peer)) {
            (void)snprintf(error, size,
                           "profile partitioned: VIEW: '%.100s' is no address IP:PORT with a port "
                           "up to %d",
                           client, CLIENT_PORT_MAX);
            return 0;
        }
        if (count == CLUSTER_NODES_MAX || count == most) {
            (void)snprintf(error, size,
                           "profile partitioned: VIEW: more than %d nodes or %d partitions",
                           CLUSTER_NODES_MAX, PARTITIONS_MAX);
            return 0;
        }
        if (!profile_list_peer(start, peer, "partitioned: VIEW", error, size)) {
            return 0;
        }
        at = comma != NULL ? comma + 1 : NULL;
    }
    return count;
}

static bool read_start(const struct options *options,
                       struct profile_start *out_start,
                       char *error,
                       size_t error_size)
{
    const char *size_text = options_variable(options, "K");
    const char *own = own_address(options);
    const char *view = options_variable(options, "VIEW");
    int64_t size = 0;
    *out_start = (struct profile_start){0};
    if (size_text == NULL || !bytes_to_int64(bytes_of_text(size_text), &size) || size < 1 ||
        size > PARTITION_SIZE_MAX) {
        (void)snprintf(error, error_size,
                       "profile partitioned needs K in its environment, the replicas of a "
                       "partition: 1 to %d",
                       PARTITION_SIZE_MAX);
        return false;
    }
    if (own == NULL || !find_peer(own, out_start->self) || !address_parse(own, &out_start->own)) {
        (void)snprintf(error, error_size,
                       "profile partitioned needs its own IP:PORT in its environment, as ip_port "
                       "or IPPORT, with a port up to %d",
                       CLIENT_PORT_MAX);
        return false;
    }
    out_start->partition_size = (uint8_t)size;
    if (view == NULL) {
        return true;
    }
    const size_t count = read_view(view, out_start, error, error_size);
    partitioned_describe(&out_start->own_keyspace, count, (uint8_t)size);
    return count > 0;
}

/* Only requests change the membership: a removed node stays idle, even if VIEW lists it. */
static void tune(struct node_options *node)
{
    node->joins_formed = true;
    node->invited_only = true;
    node->starts_over = true;
    node->goes_on_alone = true;
    node->founds_anew = true;
    node->rebuilds_map = true;
}

const struct profile partitioned_profile = {
    .name = "partitioned",
    .kind = SESSION_HTTP,
    .dialect = &partitioned_dialect,
    .settings = settings,
    .setting_count = sizeof settings / sizeof settings[0],
    .is_meant = is_meant,
    .read = read_start,
    .tune = tune,
};
