/* Proposes a change of the cluster map, from any node.
 *
 * The command (core/cluster/change) is routed to the leader of group 0 like any request. It names
 * the version that it was made for, so it cannot take effect twice. An attempt whose outcome is
 * unknown is therefore repeated until the deadline, and only then reported as unknown.
 *
 * A change that finds no majority is answered within MAP_CHANGE_MS_MAX.
 */
#ifndef Q_NODE_ROUTER_MAP_MAP_CHANGE_H
#define Q_NODE_ROUTER_MAP_MAP_CHANGE_H

#include "base/os/buf.h"
#include "core/cluster/change/change.h"
#include "core/cluster/replication.h"
#include "node/router/request/node_request.h"

/* The default and the maximum timeout of a change. */
#define MAP_CHANGE_MS_MAX 4800

/* One change under way. The caller owns it, zeroed, and keeps it until `done` is called or it calls
 * router_change_map_cancel; then the struct may be used again. */
struct map_change {
    /* In: called exactly once, possibly from within router_change_map. The output fields are valid
     * from then on. */
    void (*done)(struct map_change *change);
    void *owner; /* In: for the caller. */

    /* Out. Q_OK: the change is in effect. Q_ESTALE: the item has changed since the command was
     * made, and nothing was done. Q_EINVAL: refused, nothing was done, and `text` says why.
     * Q_EUNAVAILABLE: no leader took it in time, and nothing was done. Q_EUNKNOWN: it may or may
     * not take effect; check the map. */
    int result;
    uint32_t id;      /* With Q_OK: the id of the node or keyspace (struct cluster_answer). */
    uint64_t version; /* With Q_OK: a map version that includes the change. */
    /* A sentence that says what to do; empty with Q_OK. */
    char text[CLUSTER_ANSWER_TEXT_MAX];

    /* Private. */
    struct router *router;
    struct node_request request;
    struct list link; /* In the list of retries, between attempts. */
    struct buf command;
    uint64_t deadline_ms;
    uint32_t timeout_ms;
    bool in_doubt; /* An earlier attempt may take effect. */
};

/* `command` and what it borrows are needed during the call only. `timeout_ms` is at most
 * MAP_CHANGE_MS_MAX, which is also the default for 0. */
void router_change_map(struct router *router,
                       struct map_change *change,
                       const struct cluster_command *command,
                       uint32_t timeout_ms);
/* `done` will not be called, but the change may still take effect. Does nothing to an idle
 * change. */
void router_change_map_cancel(struct router *router, struct map_change *change);

/* ---- called by the node ---- */

void map_changes_init(struct router *router);
void map_changes_deinit(struct router *router);
/* Retries the changes that are due. */
void map_change_turn(struct router *router);
uint64_t map_change_deadline(const struct router *router);
/* Fails the changes that wait for a retry. Call it after requests_stop. */
void map_change_stop(struct router *router);

#endif
