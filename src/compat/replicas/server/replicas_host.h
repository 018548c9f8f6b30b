/* Implements struct replicas_env on a real machine: the replica manager's nodes are child processes
 * on loopback ports. */
#ifndef Q_COMPAT_REPLICAS_SERVER_REPLICAS_HOST_H
#define Q_COMPAT_REPLICAS_SERVER_REPLICAS_HOST_H

#include "compat/replicas/front/manager/manager.h"
#include "server/dev/child.h"

#include <pthread.h>

struct replicas_host {
    char directory[PATH_MAX]; /* The caller sets this, and the flags of `launch`. */
    struct dev_launch launch;
    struct replicas *replicas; /* Borrowed. */
    char program[PATH_MAX];
    char cluster[NODES_MAX * 24];
    struct dev_child children[NODES_MAX];
    pthread_mutex_t locks[REPLICAS_LOCKS];
};

/* Sets up the zeroed manager with `count` nodes, or more if its stored cluster has more. Returns
 * false with a message in `error`. */
bool replicas_host_init(struct replicas_host *host,
                        struct replicas *replicas,
                        size_t count,
                        uint16_t base_port,
                        char *error,
                        size_t error_size);
/* Stops all nodes with SIGTERM, and with SIGKILL after a timeout. */
void replicas_host_deinit(struct replicas_host *host);

#endif
