#include "server/dev/layout.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "compat/common/server/profile.h"
#include "compat/replicas/server/replicas_file.h"
#include "compat/ring/cli/ring_client.h"
#include "server/config/config.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PORTS_WAIT_MS    2000  /* Time for the nodes of an earlier run to end. */
#define PEER_PORT_OFFSET 10000 /* From a profile's client port. */
#define BASE_PORT_STEP   100
#define BASE_PORT_TRIES  6 /* Stays below the profiles' own default ports. */

static const struct dev_profile profiles[] = {
    {DEV_NATIVE, 1, NULL, "node", NULL, NULL, 3, 0},
    {DEV_RAFT_KEYS, 1, "raft-keys", "node", "default", NULL, 3, 8080},
    {DEV_RING, 0, "ring", "server", "ring", NULL, RING_CLIENT_SERVERS, 0},
    {DEV_PARTITIONED, 1, "partitioned", "node", "partitioned", "K", 4, 8081},
    {DEV_SHARDED, 1, "sharded", "node", "sharded", "SHARD_COUNT", 6, 8091},
    {DEV_REPLICAS, 0, "replicas", "node", "replicas", NULL, 3, 5000},
};

static const struct dev_profile *find_profile(const char *name)
{
    for (size_t i = 1; i < sizeof profiles / sizeof profiles[0]; i++) {
        if (strcmp(profiles[i].name, name) == 0) {
            return &profiles[i];
        }
    }
    return &profiles[0];
}

/* --- Sizes and ports: from the user, else from an earlier run, else the system's defaults --- */

/* Returns 0 for a flag that the user did not give. */
static unsigned given_number(const struct options *options, const char *name)
{
    const bool is_given = options_is_given(options, name);
    return is_given ? (unsigned)options_number(options, name) : 0;
}

static bool read_given(struct dev_layout *layout,
                       const struct options *options,
                       char *error,
                       size_t error_size)
{
    const struct dev_profile *profile = layout->profile;
    layout->founder_count = given_number(options, "nodes");
    layout->port = given_number(options, "port");
    const char *refusal = NULL;
    if (profile->system == DEV_NATIVE && layout->port != 0) {
        refusal = "--port needs a --profile; --base-port moves the native ports";
    } else if (profile->system == DEV_RING && (layout->founder_count != 0 || layout->port != 0)) {
        refusal =
            "with --profile ring, " RING_NODES_FILE " says how many nodes there are and where";
    } else if (profile->system == DEV_REPLICAS && given_number(options, "base-port") != 0) {
        refusal = "with --profile replicas, --port moves all ports; --base-port does not apply";
    } else if (profile->system == DEV_REPLICAS && options_text(options, "zones")[0] != '\0') {
        refusal = "with --profile replicas, the nodes have no zones";
    }
    if (refusal != NULL) {
        (void)snprintf(error, error_size, "%s", refusal);
        return false;
    }
    if (profile->system == DEV_REPLICAS && !replicas_file_read(layout->token, error, error_size)) {
        return false;
    }
    const char *text =
        profile->variable != NULL ? options_variable(options, profile->variable) : NULL;
    int64_t number = 0;
    if (text != NULL &&
        (!bytes_to_int64(bytes_of_text(text), &number) || number < 1 || number > NODES_MAX)) {
        (void)snprintf(error, error_size, "%s in the environment must be a number from 1 to %d",
                       profile->variable, NODES_MAX);
        return false;
    }
    layout->sharding = (unsigned)number;
    return true;
}

/* Sets `*value` to the saved value. Fails if the user has asked for a different one. */
static bool adopt(const char *name, unsigned *value, int saved, char *error, size_t error_size)
{
    if (*value != 0 && *value != (unsigned)saved) {
        (void)snprintf(error, error_size,
                       "this directory's cluster was created with %s=%d, not %u; for a new "
                       "cluster, use another --dir or --throw-away (with make run: ARGS=--dir=DIR "
                       "or ARGS=--throw-away)",
                       name, saved, *value);
        return false;
    }
    *value = (unsigned)saved;
    return true;
}

static bool read_saved(struct dev_layout *layout, char *error, size_t error_size)
{
    if (layout->path[0] == '\0' || access(layout->path, F_OK) != 0) {
        return true;
    }
    int founders = 0;
    int count = 0;
    int port = 0;
    int sharding = 0;
    json_t *saved = json_load_file(layout->path, 0, NULL);
    (void)json_unpack(saved, "{s:i,s:i,s:i,s:i}", "founders", &founders, "processes", &count,
                      "port", &port, "sharding", &sharding); /* A missing field stays 0. */
    json_decref(saved);
    if (founders < 1 || founders > NODES_MAX || count < 1 || count > NODES_MAX || port < 1 ||
        port > DEV_PROFILE_PORT_MAX || sharding < 1 || sharding > NODES_MAX) {
        (void)snprintf(error, error_size,
                       "%.500s is damaged; delete it, and give the flags of the first start",
                       layout->path);
        return false;
    }
    layout->count = (size_t)count;
    /* The replica manager adds nodes when it is started with more. */
    if (layout->profile->system == DEV_REPLICAS && layout->founder_count > (unsigned)founders) {
        founders = (int)layout->founder_count;
    }
    return adopt("--nodes", &layout->founder_count, founders, error, error_size) &&
           adopt("--port", &layout->port, port, error, error_size) &&
           adopt(layout->profile->variable, &layout->sharding, sharding, error, error_size);
}

static void apply_defaults(struct dev_layout *layout)
{
    const struct dev_profile *profile = layout->profile;
    if (layout->founder_count == 0) {
        layout->founder_count = profile->node_count;
    }
    if (layout->port == 0) {
        layout->port = profile->port;
    }
    if (layout->sharding == 0) {
        /* A shard of `sharded` needs two nodes. */
        layout->sharding = profile->system == DEV_SHARDED && layout->founder_count < 4 ? 1 : 2;
    }
    if (profile->system == DEV_REPLICAS) {
        layout->count = 1;
    } else if (layout->count < layout->founder_count) {
        layout->count = layout->founder_count;
    }
}

/* --- Each system's command line --- */

static void plan_raft_keys(struct dev_layout *layout)
{
    for (size_t i = 0; i < layout->count; i++) {
        dev_word *operands = layout->children[i].operands;
        (void)snprintf(operands[0], sizeof(dev_word), "%zu", layout->port + i);
        for (size_t j = 0; j < layout->count; j++) {
            memcpy(operands[1 + j], layout->children[(i + j) % layout->count].peer,
                   sizeof(dev_word));
        }
    }
}

static bool plan_ring(struct dev_layout *layout, char *error, size_t error_size)
{
    struct ring_servers servers;
    if (!ring_servers_read(RING_NODES_FILE, &servers, error, error_size)) {
        return false;
    }
    for (size_t i = 0; i < RING_CLIENT_SERVERS; i++) {
        struct dev_child *child = &layout->children[i];
        memcpy(child->server, servers.addresses[i], sizeof(dev_word));
        memcpy(child->operands[0], servers.addresses[i], sizeof(dev_word));
        (void)profile_peer_address(child->server, child->peer); /* `serve` reports a bad one. */
    }
    return true;
}

/* An added node of `partitioned` has no VIEW, and one of `sharded` has no SHARD_COUNT. */
static void plan_environments(struct dev_layout *layout)
{
    const bool is_sharded = layout->profile->system == DEV_SHARDED;
    for (size_t i = 0; i < NODES_MAX; i++) {
        const bool is_founder = i < layout->founder_count;
        dev_word *next = layout->children[i].variables;
        (void)snprintf(*next++, sizeof(dev_word), "%s=127.0.0.1:%zu",
                       is_sharded ? "SOCKET_ADDRESS" : "ip_port", layout->port + i);
        if (is_founder || !is_sharded) {
            (void)snprintf(*next++, sizeof(dev_word), "%s=%u", layout->profile->variable,
                           layout->sharding);
        }
        const size_t view_count = is_founder ? layout->founder_count : is_sharded ? i + 1 : 0;
        size_t used = 0;
        for (size_t j = 0; j < view_count; j++) {
            used += (size_t)snprintf(*next + used, sizeof(dev_word) - used, "%s127.0.0.1:%zu",
                                     j == 0 ? "VIEW=" : ",", layout->port + j);
        }
    }
}

static bool plan_manager(struct dev_layout *layout,
                         const struct options *options,
                         char *error,
                         size_t error_size)
{
    struct dev_child *manager = &layout->children[0];
    manager->is_manager = true;
    manager->port = (uint16_t)(layout->port + PEER_PORT_OFFSET); /* The port of its first node. */
    (void)snprintf(manager->name, sizeof manager->name, "the manager");
    (void)snprintf(manager->operands[0], sizeof(dev_word), "%u", layout->port);
    (void)snprintf(manager->operands[1], sizeof(dev_word), "%u", layout->founder_count);
    /* The token can come from a flag, the environment or a file. */
    struct options serve;
    options_init(&serve, &serve_options);
    if (layout->token[0] != '\0') {
        options_set_default(&serve, "token", layout->token); /* From the older system's file. */
    }
    const bool is_loaded =
        options_load(&serve, (int)options->rest_count, options->rest, environ, error, error_size);
    (void)snprintf(layout->token, sizeof layout->token, "%s", options_text(&serve, "token"));
    options_deinit(&serve);
    return is_loaded;
}

static void place_children(struct dev_layout *layout, const char *directory, uint64_t base_port)
{
    const struct dev_profile *profile = layout->profile;
    for (unsigned i = 0; i < NODES_MAX; i++) {
        struct dev_child *child = &layout->children[i];
        child->number = i + 1;
        child->port = (uint16_t)(base_port + (uint64_t)DEV_PORTS_PER_NODE * i);
        (void)snprintf(child->name, sizeof child->name, "%s %u", profile->noun,
                       profile->first_id + i);
        (void)snprintf(child->directory, sizeof child->directory, "%.*s/nodes/%u", PATH_MAX - 64,
                       directory, child->number);
        if (profile->system == DEV_NATIVE) {
            (void)snprintf(child->peer, sizeof child->peer, "127.0.0.1:%u", child->port + 2U);
        } else if (profile->system != DEV_RING) {
            (void)snprintf(child->server, sizeof child->server, "127.0.0.1:%u", layout->port + i);
            (void)snprintf(child->peer, sizeof child->peer, "127.0.0.1:%u",
                           layout->port + i + PEER_PORT_OFFSET);
        }
    }
}

/* Gives the zones of `list` to the nodes in turn, also to those that may be added later. */
static bool assign_zones(struct dev_layout *layout,
                         const char *list,
                         char *error,
                         size_t error_size)
{
    size_t name_count = 1;
    for (const char *at = list; *at != '\0'; at++) {
        name_count += *at == ',';
    }
    if (name_count > dev_layout_node_count(layout)) {
        (void)snprintf(error, error_size,
                       "--zones has more names than there are nodes (%zu); see --nodes",
                       dev_layout_node_count(layout));
        return false;
    }
    const char *next = list;
    for (size_t i = 0; i < NODES_MAX && list[0] != '\0'; i++) {
        const struct bytes name = bytes_of(next, strcspn(next, ","));
        if (name.size == 0 || cluster_name_set(&layout->children[i].zone, name) != Q_OK) {
            (void)snprintf(error, error_size,
                           "--zones: a zone's name has 1 to 63 letters, digits, '.', '_' or '-'");
            return false;
        }
        next = next[name.size] == '\0' ? list : next + name.size + 1;
    }
    return true;
}

bool dev_layout_init(struct dev_layout *layout,
                     const struct options *options,
                     const char *directory,
                     char *error,
                     size_t error_size)
{
    *layout = (struct dev_layout){.profile = find_profile(options_text(options, "profile"))};
    const enum dev_system system = layout->profile->system;
    if (system != DEV_NATIVE && system != DEV_RING) {
        (void)snprintf(layout->path, sizeof layout->path, "%.*s/nodes/%s.json", PATH_MAX - 64,
                       directory, layout->profile->name);
    }
    if (!read_given(layout, options, error, error_size) || !read_saved(layout, error, error_size)) {
        return false;
    }
    apply_defaults(layout);
    place_children(layout, directory, options_number(options, "base-port"));
    if (!assign_zones(layout, options_text(options, "zones"), error, error_size)) {
        return false;
    }
    static const char *const variables[] = {"K",       "SHARD_COUNT", "VIEW",
                                            "ip_port", "IPPORT",      "SOCKET_ADDRESS"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        (void)unsetenv(variables[i]);
    }
    switch (system) {
    case DEV_NATIVE: break;
    case DEV_RAFT_KEYS: plan_raft_keys(layout); break;
    case DEV_RING: return plan_ring(layout, error, error_size);
    case DEV_PARTITIONED:
    case DEV_SHARDED: plan_environments(layout); break;
    case DEV_REPLICAS: return plan_manager(layout, options, error, error_size);
    }
    return true;
}

/* --- Ports --- */

static uint16_t busy_native_port(const struct dev_layout *layout, uint64_t until_ms)
{
    uint16_t port = 0;
    for (size_t i = 0; i < layout->count && port == 0; i++) {
        port = dev_child_await_ports(&layout->children[i], until_ms);
    }
    return port;
}

static bool refuse_port(uint16_t port, const char *remedy, char *error, size_t error_size)
{
    (void)snprintf(error, error_size,
                   "port %u is in use; does another cluster run? %s chooses other ports", port,
                   remedy);
    return false;
}

bool dev_layout_claim_ports(struct dev_layout *layout,
                            bool is_base_fixed,
                            char *error,
                            size_t error_size)
{
    const enum dev_system system = layout->profile->system;
    const uint64_t until_ms = clock_monotonic_ms() + PORTS_WAIT_MS;
    for (size_t i = 0; i < layout->count && system != DEV_NATIVE; i++) {
        const uint16_t port = dev_child_await_profile_ports(&layout->children[i], until_ms);
        if (port != 0) {
            return refuse_port(port, system == DEV_RING ? RING_NODES_FILE : "--port", error,
                               error_size);
        }
    }
    const bool may_move = !is_base_fixed && system != DEV_NATIVE && system != DEV_REPLICAS;
    uint16_t port = busy_native_port(layout, may_move ? 0 : until_ms);
    for (size_t tries = 1; port != 0 && may_move && tries < BASE_PORT_TRIES; tries++) {
        for (size_t i = 0; i < NODES_MAX; i++) {
            layout->children[i].port += BASE_PORT_STEP;
        }
        port = busy_native_port(layout, 0);
    }
    return port == 0 ||
           refuse_port(port, system == DEV_REPLICAS ? "--port" : "--base-port", error, error_size);
}

/* --- Growth --- */

bool dev_layout_save(const struct dev_layout *layout, char *error, size_t error_size)
{
    if (layout->path[0] == '\0') {
        return true;
    }
    char text[128];
    (void)snprintf(text, sizeof text,
                   "{\"founders\": %u, \"processes\": %zu, \"port\": %u, \"sharding\": %u}\n",
                   layout->founder_count, layout->count, layout->port, layout->sharding);
    if (!dev_replace_file(layout->path, text, false)) {
        (void)snprintf(error, error_size, "cannot write %.300s: %s", layout->path, strerror(errno));
        return false;
    }
    return true;
}

size_t dev_layout_node_count(const struct dev_layout *layout)
{
    return layout->children[0].is_manager ? layout->founder_count : layout->count;
}

bool dev_layout_can_grow(const struct dev_layout *layout)
{
    const enum dev_system system = layout->profile->system;
    return (system == DEV_PARTITIONED || system == DEV_SHARDED) && layout->count < NODES_MAX;
}

bool dev_layout_grow(struct dev_layout *layout, char *error, size_t error_size)
{
    struct dev_child *child = &layout->children[layout->count];
    uint16_t port = dev_child_await_profile_ports(child, 0);
    if (port == 0) {
        port = dev_child_await_ports(child, 0);
    }
    if (port != 0) {
        (void)snprintf(error, error_size, "port %u, which %s needs, is in use", port, child->name);
        return false;
    }
    if (!dev_child_prepare(child, error, error_size)) {
        return false;
    }
    layout->count++;
    if (!dev_layout_save(layout, error, error_size)) {
        layout->count--;
        return false;
    }
    return true;
}
