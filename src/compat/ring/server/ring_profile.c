/* The profile `ring`: four servers, listed in one file, that share the keys on a ring.
 *
 *   quorate serve --profile ring 9000 [nodes.txt]
 *
 * The first operand is the server's port, by which it finds its line in the file. If two lines have
 * that port, give the whole address.
 */
#include "compat/common/server/profile.h"
#include "compat/ring/cli/ring_client.h"
#include "compat/ring/front/ring.h"

#include <stdio.h>
#include <string.h>

_Static_assert(RING_SERVERS == RING_CLIENT_SERVERS, "one ring");

static const struct profile_setting settings[] = {
    {"bootstrap", "majority"},
    {"shards", "1"},                /* For the default keyspace, which this profile does not use. */
    {"request-timeout-ms", "2000"}, /* A call fails after this time. */
    {"resume-alone", "true"},
    {"hint-bytes-max", "64M"},
};

/* Returns the index of the server with this port or address; RING_SERVERS if none or several
 * match. */
static size_t find_own(const struct ring_servers *servers, const char *operand)
{
    size_t found = RING_SERVERS;
    for (size_t i = 0; i < RING_SERVERS; i++) {
        const char *address = servers->addresses[i];
        if (strcmp(address, operand) == 0) {
            return i;
        }
        if (strcmp(strrchr(address, ':') + 1, operand) == 0) {
            if (found < RING_SERVERS) {
                return RING_SERVERS;
            }
            found = i;
        }
    }
    return found;
}

static bool read_start(const struct options *options,
                       struct profile_start *out_start,
                       char *error,
                       size_t error_size)
{
    const char *path = options->operand_count > 1 ? options->operands[1] : RING_NODES_FILE;
    struct ring_servers servers;
    if (options->operand_count < 1 || options->operand_count > 2) {
        (void)snprintf(error, error_size,
                       "profile ring needs its own port, as listed in " RING_NODES_FILE
                       " or in the file that is named next: 9000");
        return false;
    }
    if (!ring_servers_read(path, &servers, error, error_size)) {
        return false;
    }
    const size_t own = find_own(&servers, options->operands[0]);
    if (own == RING_SERVERS) {
        (void)snprintf(error, error_size,
                       "profile ring: '%.100s' is not the port, or the address, of exactly one "
                       "server in %.200s (%s, %s, %s, %s)",
                       options->operands[0], path, servers.addresses[0], servers.addresses[1],
                       servers.addresses[2], servers.addresses[3]);
        return false;
    }
    *out_start = (struct profile_start){0};
    for (size_t i = 0; i < RING_SERVERS; i++) {
        char peer[NODE_ADDRESS_SIZE_MAX];
        if (!profile_peer_address(servers.addresses[i], peer)) {
            (void)snprintf(error, error_size, "profile ring: '%.100s' is no address HOST:PORT",
                           servers.addresses[i]);
            return false;
        }
        if (!profile_list_peer(out_start, peer, "ring", error, error_size)) {
            return false;
        }
        if (i == own) {
            memcpy(out_start->self, peer, sizeof peer);
        }
    }
    ring_describe(&out_start->own_keyspace);
    return address_parse(servers.addresses[own], &out_start->own);
}

/* Any two servers may be a majority of the cluster map's voters, and lose their disks together. */
static void tune(struct node_options *node)
{
    node->founds_anew = true;
    node->rebuilds_map = true;
}

const struct profile ring_profile = {
    .name = "ring",
    .kind = SESSION_RING,
    .settings = settings,
    .setting_count = sizeof settings / sizeof settings[0],
    .read = read_start,
    .tune = tune,
};
