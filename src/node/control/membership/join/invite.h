/* Invites a waiting node to become a member. Implemented in join_handler.c. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_JOIN_INVITE_H
#define Q_NODE_CONTROL_MEMBERSHIP_JOIN_INVITE_H

#include "base/ids.h"
#include "base/list.h"
#include "core/cluster/genesis.h"
#include "node/parts.h"

/* How long a node may take to answer an invitation. */
#define NODE_INVITE_MS 10000
/* An invitation. The caller owns it, zeroed, and keeps it until `done` or node_invite_cancel. */
struct node_invitation {
    node_id replaces;  /* In: the member that the node replaces; NODE_NONE = it is an addition. */
    bool needs_answer; /* In: if a member already has the address, succeed only if it answers. */
    void (*done)(struct node_invitation *invitation); /* In: called once, maybe from node_invite. */
    void *owner;                                      /* In: for the caller. */
    /* Out. Q_OK: the node is a member, possibly from before. Q_EINVAL: refused. Q_EUNAVAILABLE: the
     * node does not answer, or the cluster cannot be changed now. */
    int result;
    node_id id;
    char text[1024]; /* A sentence that says what to do; empty with Q_OK. */

    /* Private. */
    struct control *control; /* Borrowed; NULL = the invitation is not in progress. */
    struct list link;
    char address[CLUSTER_ADDRESS_SIZE_MAX];
    bool has_asked_who;
    uint64_t ask_at_ms;
    uint64_t until_ms;
};
/* Invites the node that waits at `address` (serve --await-invite, or --join). */
void node_invite(struct control *control, struct node_invitation *invitation, const char *address);
/* Whether an invitation of that address is in progress. */
bool node_is_inviting(const struct control *control, const char *address);
/* Stops waiting for the invitation; the node may still become a member. Does nothing if the
 * invitation is not in progress. */
void node_invite_cancel(struct node_invitation *invitation);

#endif
