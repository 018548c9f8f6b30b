/* The gate: decides who is a peer of a closed cluster
 * (docs/decisions/0212).
 *
 * A node is *closed* if its cluster has version 8, and a client needs a password to change users.
 * It then takes messages only from connections that have proved the cluster's secret
 * (net/peer/greeting.h). Any node has its own gate, also a cell.
 *
 * A closed node without a secret draws one. Members offer theirs to each other, and take the
 * smallest. They know each other by their addresses: a secret goes out only on a connection that
 * its owner has dialled, and counts only once it is proved on one that the receiver has dialled. It
 * is *settled* when all members have proved it, and is then neither offered nor replaced. Another
 * node gets it for the password of `admin` (peer_login.h), or because an administrator invites its
 * address. Without TLS, a cluster is closed only while all members are up (front/acl/closing.h).
 * While a secret is replaced, members seal the new one with the old, and take none that is not.
 *
 * The gate has no sockets, clock or randomness of its own, so the simulator runs it.
 */
#ifndef Q_SERVER_GATE_GATE_H
#define Q_SERVER_GATE_GATE_H

#include "net/peer/greeting.h"

/* The time that running members get to agree on a secret. A node that was open until then takes
 * their frames without a proof meanwhile, so that closing a cluster loses no message. */
#define GATE_AGREE_MS 3000

struct files;
struct front;
struct gate;
struct node_options;

/* One of the node's links (node_link_at). All is borrowed. */
struct gate_link {
    const char *address;             /* Empty if there is no such link. */
    const struct greeting *greeting; /* NULL = it has no connection. */
    bool is_local;                   /* It leads to a cell of this process. */
};

struct gate_host {
    void *context;
    struct front *front; /* Borrowed, like the next two. It has a node and users. */
    const struct node_options *options;
    struct files *files;
    bool demands_tls; /* No peer is dialled without TLS. */
    struct secret (*draw)(void *context);
    struct gate_link (*find_link)(void *context, node_id peer);
    /* Calls the guard's `greet` for that link. */
    void (*greet)(void *context, node_id peer);
    /* The guard has changed: greets on all links, and asks the diallers to greet. */
    void (*greet_all)(void *context);
    /* Sends the frame to gate_receive_local of the other cells. */
    void (*share)(void *context, const struct frame *frame);
};

/* Returns Q_OK, or an error with a message if the stored secret cannot be read. The caller owns the
 * gate. */
int gate_new(const struct gate_host *host, struct gate **out_gate, char *error, size_t error_size);
/* Call when no connection and no hasher job is left. `gate` may be NULL. */
void gate_free(struct gate *gate);
/* Call after each turn of the front end. */
void gate_turn(struct gate *gate, uint64_t now_ms);

/* Borrowed from the gate, like the next. */
const struct peer_guard *gate_guard(const struct gate *gate);
/* The secret that connections must prove, now or soon; NULL = none. */
const struct secret *gate_secret(const struct gate *gate);
/* Handles a frame with FRAME_GREETING from another cell of this process. */
void gate_receive_local(struct gate *gate, const struct frame *frame);

#endif
