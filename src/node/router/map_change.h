/* Asks for a change of the cluster map, from any node.
 *
 * The command (core/cluster/change) goes to the leader of group 0 on the way of every request:
 * parked while there is no leader, forwarded to it, proposed there. Every command names what it was
 * made for, so that a second try of one that is in doubt cannot do it twice: one is made as long as
 * there is time, and only what is still in doubt then is said to be.
 *
 * A change that finds no majority is answered within MAP_CHANGE_MS_MAX.
 */
#ifndef Q_NODE_ROUTER_MAP_CHANGE_H
#define Q_NODE_ROUTER_MAP_CHANGE_H

#include "base/os/buf.h"
#include "core/cluster/change/change.h"
#include "node/router/router.h"

/* The longest a change may wait for a majority, and what it does without a time of its own. */
#define MAP_CHANGE_MS_MAX 4800

/* One change under way. The caller owns it, zeroed, and keeps it until `done` or
 * router_change_map_cancel; then it may be used again. */
struct map_change {
    /* In: called exactly once, maybe from within router_change_map. Whatever is below may be read
     * from it on. */
    void (*done)(struct map_change *change);
    void *owner; /* In: for the caller. */

    /* Out. Q_OK: it is so; Q_ESTALE: the item has changed since the command was made, nothing was
     * done; Q_EINVAL: refused, nothing was done and `text` says why; Q_EUNAVAILABLE: nobody could
     * do it in time, and nothing was done; Q_EUNKNOWN: it may or may not take effect, look at the
     * map. */
    int result;
    uint32_t id;      /* With Q_OK: of the node or keyspace (struct cluster_answer) ... */
    uint64_t version; /* ... and the map's version then: newer than the change, or its own. */
    /* A sentence that says what to do; empty with Q_OK. */
    char text[CLUSTER_ANSWER_TEXT_MAX];

    /* Private. */
    struct router *router;
    struct node_request request;
    struct list link; /* In node->requests->map_retries: waits for its next try. */
    struct buf command;
    uint64_t deadline_ms;
    uint32_t timeout_ms;
    bool in_doubt; /* An earlier try may take effect. */
};

/* `command` and what it borrows are needed during the call only. `timeout_ms` is at most
 * MAP_CHANGE_MS_MAX; 0 = that. */
void router_change_map(struct router *router,
                       struct map_change *change,
                       const struct cluster_command *command,
                       uint32_t timeout_ms);
/* The caller lost interest: `done` will not be called. The change may still be made. Of one that is
 * not under way, nothing happens. */
void router_change_map_cancel(struct router *router, struct map_change *change);

/* ---- the node's own ---- */

/* Tries again what waits for it. */
void map_change_turn(struct router *router);
uint64_t map_change_deadline(const struct router *router);
/* Answers what waits; after requests_stop. */
void map_change_stop(struct router *router);

#endif
