/* Which processes `quorate dev` runs, with their ports, directories, arguments and environment.
 *
 * Without a profile, the flags decide everything. With one, each node gets the command line or the
 * environment of that older system, plus native ports for the console. Such a cluster can grow
 * while it runs, and its added nodes are started differently from its founders, so the layout is
 * saved beside the data. A later start reads it, and refuses flags that contradict it.
 */
#ifndef Q_SERVER_DEV_LAYOUT_H
#define Q_SERVER_DEV_LAYOUT_H

#include "server/config/options.h"
#include "server/dev/child.h"

enum dev_system { DEV_NATIVE, DEV_RAFT_KEYS, DEV_RING, DEV_PARTITIONED, DEV_SHARDED, DEV_REPLICAS };

/* The defaults and terms of one system. */
struct dev_profile {
    enum dev_system system;
    unsigned first_id;    /* The number that the system's users give its first node. */
    const char *name;     /* NULL for DEV_NATIVE. */
    const char *noun;     /* "node" or "server". */
    const char *keyspace; /* Holds the system's keys. */
    const char *variable; /* The environment variable that sets its sharding; NULL = none. */
    unsigned node_count;
    unsigned port; /* The first node's client port. */
};

struct dev_layout {
    const struct dev_profile *profile;
    /* The entries from `count` on are planned, but do not run. With DEV_REPLICAS, the only child
     * is the manager, which supervises the nodes itself. */
    struct dev_child children[NODES_MAX];
    size_t count;
    unsigned founder_count;
    unsigned port;
    unsigned sharding;                 /* The value of profile->variable. */
    char path[PATH_MAX];               /* Where the layout is saved. */
    char token[OPTION_VALUE_SIZE_MAX]; /* The replica manager's token. */
};

/* Plans the cluster in `directory` from the options of `dev`, and removes the profiles' variables
 * from this process's environment. False: `error` says what is wrong. */
bool dev_layout_init(struct dev_layout *layout,
                     const struct options *options,
                     const char *directory,
                     char *error,
                     size_t error_size);
/* Waits briefly for the ports to be free. A profile's native ports move up if they are taken and
 * `is_base_fixed` is false. False: `error` names a port that is in use. */
bool dev_layout_claim_ports(struct dev_layout *layout,
                            bool is_base_fixed,
                            char *error,
                            size_t error_size);
/* Saves a profile's layout for later starts. False: `error` says why not. */
bool dev_layout_save(const struct dev_layout *layout, char *error, size_t error_size);
/* Counts the nodes, including those that the replica manager supervises. */
size_t dev_layout_node_count(const struct dev_layout *layout);
/* Whether the system takes new nodes while it runs, and there is room for another. */
bool dev_layout_can_grow(const struct dev_layout *layout);
/* Adds the next planned node, without starting it. False: `error` says why not. */
bool dev_layout_grow(struct dev_layout *layout, char *error, size_t error_size);

#endif
