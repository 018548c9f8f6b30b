/* The profile `sharded`: each node reads its own address and the cluster's layout from the
 * environment.
 *
 *   SOCKET_ADDRESS=10.0.0.2:8090 VIEW=10.0.0.2:8090,10.0.0.3:8090,... SHARD_COUNT=2 quorate serve
 *
 * A node that is added later has no SHARD_COUNT, and joins the nodes in its VIEW.
 */
#include "compat/common/front/view.h"
#include "compat/common/server/profile.h"
#include "compat/sharded/front/sharded.h"
#include "server/config/options_private.h"

#include <stdio.h>
#include <string.h>

/* Interval of liveness probes. The start and the end of a network partition must be noticed within
 * half a second. */
#define WATCH_MS 100
/* Delay before a node accepts replicated writes from a peer that has reconnected. Clients expect a
 * replica that was cut off for a second to still be behind right afterwards. */
#define RESUME_DELAY_MS 2000

static const struct profile_setting settings[] = {
    {"bootstrap", "majority"},
    {"resume-alone", "true"}, /* A restarted replica serves although its partners are down. */
    {"shards", "1"},          /* For the default keyspace, which this profile does not use. */
    {"replication", "3"},
    {"dead-after-ms",
     "2000"}, /* After this silence, a removed or replaced node is not waited for. */
};

static bool is_meant(const struct options *options)
{
    return options_variable(options, "SOCKET_ADDRESS") != NULL &&
           options_variable(options, "VIEW") != NULL;
}

static void tune(struct node_options *node)
{
    node->joins_formed = true;
    node->starts_over = true;
    node->goes_on_alone = true;
    node->founds_anew = true;
    node->rebuilds_map = true;
    node->own_replica_ms = SHARDED_WAIT_MS;
    node->watch_ms = WATCH_MS;
    node->resume_delay_ms = RESUME_DELAY_MS;
}

struct sharded_view {
    size_t count;
    char peers[CLUSTER_NODES_MAX][NODE_ADDRESS_SIZE_MAX];
};

static bool has_address(const struct sharded_view *view, const char *peer)
{
    for (size_t i = 0; i < view->count; i++) {
        if (strcmp(view->peers[i], peer) == 0) {
            return true;
        }
    }
    return false;
}

/* Parses VIEW into peer addresses. A node that is added later (`is_late`) needs only some of them,
 * and puts itself first. Founding nodes need all of them, in the same order on every node. */
static bool read_view(const char *text,
                      const char *self,
                      bool is_late,
                      struct sharded_view *out_view,
                      struct option_error error)
{
    *out_view = (struct sharded_view){0};
    if (is_late) {
        memcpy(out_view->peers[out_view->count++], self, NODE_ADDRESS_SIZE_MAX);
    }
    for (const char *at = text; *at != '\0';) {
        const size_t length = strcspn(at, ",");
        char peer[NODE_ADDRESS_SIZE_MAX];
        if (!view_peer_address(bytes_of(at, length), peer)) {
            (void)snprintf(error.text, error.size,
                           "profile sharded: VIEW has '%.*s', which is no address IP:PORT",
                           (int)(length < 100 ? length : 100), at);
            return false;
        }
        if (!has_address(out_view, peer) && out_view->count < CLUSTER_NODES_MAX) {
            memcpy(out_view->peers[out_view->count++], peer, sizeof peer);
        } else if (!has_address(out_view, peer) && !is_late) {
            (void)snprintf(error.text, error.size, "profile sharded: VIEW has more than %d nodes",
                           CLUSTER_NODES_MAX);
            return false;
        }
        at += length + (at[length] == ',');
    }
    return true;
}

/* Parses SHARD_COUNT. Each shard needs two nodes, except that a single node may run alone. */
static bool read_shard_count(const char *text,
                             size_t node_count,
                             size_t *out_count,
                             struct option_error error)
{
    int64_t count = 1;
    if (text != NULL && (!bytes_to_int64(bytes_of_text(text), &count) || count < 1 ||
                         (count > 1 && (size_t)count > node_count / 2))) {
        (void)snprintf(error.text, error.size,
                       "profile sharded: SHARD_COUNT is '%.20s'; it is 1, or at most half the "
                       "number of nodes in VIEW (%zu)",
                       text, node_count);
        return false;
    }
    if (text != NULL && node_count > (size_t)count * CLUSTER_REPLICAS_MAX) {
        (void)snprintf(error.text, error.size,
                       "profile sharded: a shard has at most %d nodes, so the %zu of VIEW need a "
                       "SHARD_COUNT of %zu or more",
                       CLUSTER_REPLICAS_MAX, node_count,
                       (node_count - 1) / CLUSTER_REPLICAS_MAX + 1);
        return false;
    }
    *out_count = (size_t)count;
    return true;
}

static bool read_start(const struct options *options,
                       struct profile_start *out_start,
                       char *error,
                       size_t error_size)
{
    const char *own = options_variable(options, "SOCKET_ADDRESS");
    const char *view_text = options_variable(options, "VIEW");
    const char *count_text = options_variable(options, "SHARD_COUNT");
    *out_start = (struct profile_start){0};
    if (own == NULL || view_text == NULL || options->operand_count > 0 ||
        !view_peer_address(bytes_of_text(own), out_start->self)) {
        (void)snprintf(
            error, error_size,
            "profile sharded takes no arguments; set SOCKET_ADDRESS (its own IP:PORT), VIEW (the "
            "addresses of all nodes, separated by commas) and SHARD_COUNT in its environment");
        return false;
    }
    struct sharded_view view;
    size_t shard_count = 0;
    const struct option_error where = {error, error_size};
    if (!read_view(view_text, out_start->self, count_text == NULL, &view, where) ||
        !read_shard_count(count_text, view.count, &shard_count, where)) {
        return false;
    }
    for (size_t i = 0; i < view.count && !options_switch(options, "await-invite"); i++) {
        if (!profile_list_peer(out_start, view.peers[i], "sharded: VIEW", error, error_size)) {
            return false;
        }
    }
    /* Without SHARD_COUNT there is one shard, and nodes beyond its maximum size are in none. */
    const size_t seats = shard_count * CLUSTER_REPLICAS_MAX;
    sharded_describe(view.count < seats ? view.count : seats, shard_count,
                     &out_start->own_keyspace);
    return address_parse(own, &out_start->own);
}

const struct profile sharded_profile = {
    .name = "sharded",
    .kind = SESSION_HTTP,
    .dialect = &sharded_dialect,
    .settings = settings,
    .setting_count = sizeof settings / sizeof settings[0],
    .is_meant = is_meant,
    .read = read_start,
    .tune = tune,
};
