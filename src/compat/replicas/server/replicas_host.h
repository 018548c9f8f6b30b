/* The replica manager on a real machine: its nodes are child processes on loopback ports. */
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

/* Sets up the zeroed manager with at least `count` nodes; with more if its cluster has more.
 * False: `error` says why. */
bool replicas_host_init(struct replicas_host *host,
                        struct replicas *replicas,
                        size_t count,
                        uint16_t base_port,
                        char *error,
                        size_t error_size);
/* Ends all nodes, gracefully if they can. */
void replicas_host_deinit(struct replicas_host *host);

#endif
