/* Asks a node that waits for it to become a member (node/control/membership/join/join_handler).
 * Part of node/node.h.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_JOIN_INVITE_H
#define Q_NODE_CONTROL_MEMBERSHIP_JOIN_INVITE_H

#include "base/ids.h"
#include "base/list.h"
#include "core/cluster/genesis.h"
#include "node/parts.h"

/* How long a node may take to answer an invitation. */
#define NODE_INVITE_MS 10000
/* A node that is to become a member. The caller owns it, zeroed, and keeps it until `done` or
 * node_invite_cancel. */
struct node_invitation {
    node_id replaces;  /* In: the member whose place it takes; NODE_NONE = it is one more. */
    bool needs_answer; /* In: a member that has the address already counts only if it answers. */
    void (*done)(struct node_invitation *invitation); /* In: called once, maybe from node_invite. */
    void *owner;                                      /* In: for the caller. */
    /* Out. Q_OK: it has its number, or had it already; Q_EINVAL: refused; Q_EUNAVAILABLE: it does
     * not answer, or the cluster cannot be changed now. */
    int result;
    node_id id;
    char text[1024]; /* A sentence that says what to do; empty with Q_OK. */

    /* Private. */
    struct control *control; /* Borrowed; NULL = it is not under way. */
    struct list link;
    char address[CLUSTER_ADDRESS_SIZE_MAX];
    bool has_asked_who;
    uint64_t ask_at_ms;
    uint64_t until_ms;
};
/* Asks whoever waits at that address (serve --await-invite, or --join) to be a member. */
void node_invite(struct control *control, struct node_invitation *invitation, const char *address);
/* The caller lost interest; the node may become a member all the same. Of an invitation that is not
 * under way, nothing happens. */
void node_invite_cancel(struct node_invitation *invitation);

#endif
