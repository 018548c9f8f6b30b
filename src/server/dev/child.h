/* Starts and tracks one node of `quorate dev`: a child process that runs `quorate serve`. */
#ifndef Q_SERVER_DEV_CHILD_H
#define Q_SERVER_DEV_CHILD_H

#include "base/limits.h"
#include "core/cluster/map.h"

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define DEV_PORTS_PER_NODE 10 /* Node i: RESP at base + 10 (i - 1), HTTP +1, peers +2. */
/* From a node's RESP port to its stand-alone port, and to its Redis Cluster port. */
#define DEV_STANDALONE_OFFSET    3U
#define DEV_REDIS_CLUSTER_OFFSET 4U
/* From the first node's RESP port to the lab's port, if that is to be published. */
#define DEV_LAB_OFFSET 5U

/* Leaves room for a profile's further nodes, and for their peer ports 10,000 higher. */
#define DEV_PROFILE_PORT_MAX 55000
/* How long `dev start` waits for a node to be ready: normally, and while other nodes are down. */
#define DEV_START_WAIT_MS  30000
#define DEV_START_ALONE_MS 5000
#define DEV_OPERANDS_MAX   (NODES_MAX + 1)
#define DEV_VARIABLES_MAX  3

/* An address, an operand or NAME=VALUE. */
typedef char dev_word[262];

/* The fault that the lab (lab.h), which injects faults, has applied to a node. */
enum dev_fault { DEV_FAULT_NONE, DEV_FAULT_PAUSED, DEV_FAULT_KILLED, DEV_FAULT_RESTARTING };

struct dev_child {
    unsigned number; /* From 1. */
    uint16_t port;   /* RESP. */
    char name[24];   /* In messages: "node 1", or "server 0" in a ring. */
    dev_word peer;
    struct cluster_name zone; /* Empty = none. */
    /* With a profile: the client address, and the older system's arguments and environment
     * variables. Unused entries are empty. */
    dev_word server;
    dev_word operands[DEV_OPERANDS_MAX];
    dev_word variables[DEV_VARIABLES_MAX];
    char directory[PATH_MAX];
    pid_t pid; /* 0: not running. */
    uint64_t started_at_ms;
    uint64_t restart_at_ms;
    uint64_t awaited_until_ms; /* `dev start` waits for readiness until this time. */
    uint32_t delay_ms;         /* Before the next restart; grows while the child exits early. */
    enum dev_fault fault;
    bool is_manager; /* The replica manager, which opens no native ports itself. */
    bool is_ready;   /* Result of the last readiness check. */
    bool is_idle;    /* Counts as ready, but waits to be added to the profile's view. */
    bool was_ready;
    bool has_failed;  /* Has exited by itself since the last `dev start`. */
    bool has_left;    /* Was removed from the cluster, and cannot return. */
    char reason[400]; /* Why the last readiness check failed; may be empty. */
};

/* How a child is started. */
struct dev_launch {
    const char *program; /* Path of this program. */
    const char *cluster; /* The list of peer addresses. */
    const char *profile; /* NULL = none. */
    const char *certs;   /* Directory of the certificates (tls.h); NULL = plain. */
    char *const *flags;  /* Passed on to serve. */
    size_t flag_count;
    size_t memory_split; /* Nodes that share the memory budget; 0 = `flags` say it. */
    size_t cell_count;
    bool has_standalone;    /* Each node opens a stand-alone port. */
    bool has_redis_cluster; /* Each node opens a port with mode=redis-cluster. */
    /* The ports for clients listen on all interfaces, so that a container can publish them. They
     * still advertise 127.0.0.1, and the peer ports stay there. */
    bool is_open;
};

/* The host on which the ports for clients listen. */
const char *dev_launch_host(const struct dev_launch *launch);
/* Whether any of the flags for serve contains `text`. */
bool dev_launch_has_flag(const struct dev_launch *launch, const char *text);

/* Makes the child's directories. False: `error` says why not. */
bool dev_child_prepare(struct dev_child *child, char *error, size_t error_size);
/* True if nothing listens on that port of 127.0.0.1. */
bool dev_port_is_free(uint16_t port);
/* Waits until the child's ports are free, at most until the monotonic time `until_ms`. Returns a
 * port that is still in use, or 0. The wait is needed because the nodes of a killed supervisor take
 * a while to stop. A new node that contacted one of them would wait forever to join their
 * cluster. */
uint16_t dev_child_await_ports(const struct dev_child *child, uint64_t until_ms);
/* Like dev_child_await_ports, for a profile's client and peer ports. */
uint16_t dev_child_await_profile_ports(const struct dev_child *child, uint64_t until_ms);
/* Replaces a file atomically, with one that only its owner can read. False: see errno. */
bool dev_replace_file(const char *path, const char *text, bool is_durable);
/* Deletes a directory with its contents, and stops at the first failure. False: see errno. */
bool dev_remove_tree(const char *path);
/* Starts the child process and writes DIR/pid. The child ends when this process does. */
bool dev_child_start(struct dev_child *child,
                     const struct dev_launch *launch,
                     char *error,
                     size_t error_size);
/* Returns true if the child has ended, and removes its pid file. `out_status` is as from
 * waitpid. */
bool dev_child_reap(struct dev_child *child, int *out_status);
/* Gets the last line of the child's log, truncated to fit; empty if there is none. */
void dev_child_last_words(const struct dev_child *child, char *out, size_t size);
/* Schedules the restart of a child that has ended. */
void dev_child_plan_restart(struct dev_child *child, uint64_t now_ms);

/* Call it after the child has ended. Returns true if its log says that it has left the cluster; its
 * readiness is then no longer awaited. */
bool dev_child_note_removal(struct dev_child *child);

#endif
