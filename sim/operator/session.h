/* One run of the simulated operator: what its parts share. */
#ifndef Q_SIM_OPERATOR_SESSION_H
#define Q_SIM_OPERATOR_SESSION_H

#include "node/router/map_change.h"
#include "sim/operator/fleet.h"

/* ---- failures.c: what goes wrong while a command is carried out ---- */

#define FAILURES_MAX 2

struct failure {
    bool is_pending;
    uint64_t after_changes; /* It comes when the map has changed so often, ... */
    uint64_t latest_ms;     /* ... or at this time. */
};

/* ---- probe_keys.c: a light client load ---- */

#define PROBE_KEYS_MAX 96

struct probe_key {
    struct node_request request;
    keyspace_id keyspace;
    bool is_waiting;
    bool is_answered; /* Without an error. */
    bool is_found;
    bool may_be_lost; /* A quorum of disks that may have held it is gone. */
    bool is_stored;   /* Its write was acknowledged. */
};

struct session {
    struct fleet fleet;
    struct failure failures[FAILURES_MAX];
    uint64_t failure_count;
    uint64_t mend_at_ms[SIM_NODES_MAX + 1]; /* By place: it restarts or is reconnected; 0 = no. */
    node_id newest_place;                   /* Of the machine that was set up last. */
    struct probe_key keys[PROBE_KEYS_MAX];
    size_t key_count;
    uint64_t keys_checked_at; /* fleet.map_changes then. */
    bool is_answered;         /* The command under way. */
    struct map_change change;
    struct node_invitation invitation;
};

static inline bool session_is_over(const struct session *session)
{
    return session->fleet.violation->found;
}

/* Lets time pass, with the failures that are due. */
void session_wait(struct session *session, uint64_t ms);

/* Draws up to FAILURES_MAX failures for the next command. */
void failures_plan(struct session *session);
/* One failure, now. */
void failures_strike(struct session *session);
/* Carries out the failures and restarts that are due. */
void failures_step(struct session *session);
/* No more failures: every machine that has a disk runs and is connected. */
void failures_end(struct session *session);
/* The machine's disk is lost, unless it is the last one of a member. True when it is. */
bool failures_lose_disk(struct session *session, node_id place);

/* Starts a write to each keyspace. */
void probe_keys_write(struct session *session);
/* Notes which keys the lost disks may have taken along. Called after each loss and map change. */
void probe_keys_excuse(struct session *session);
/* Reads all keys back from a whole cluster. */
void probe_keys_verify(struct session *session);

/* ---- commands.c: each returns when it is answered, true if it was done ---- */

/* Sends a command that was made for the map of the node at `via`. */
bool command_send(struct session *session, node_id via, struct cluster_command *command);
/* `member drain`, `member drain --undo` and `member remove`. */
bool command_set_state(struct session *session, node_id number, enum cluster_node_state state);
/* Sets up an empty machine, and runs `member add`, or `member replace` if `old` is a node. */
bool command_invite(struct session *session, node_id place, node_id old);
/* Sets up an empty machine with `--join`. Does not wait. */
void command_join(struct session *session, node_id place);
/* `recover` on the disks of the members, without that of the place `abandoned` (or NODE_NONE). */
void command_recover(struct session *session, node_id abandoned);

/* ---- runbook.c: invariant 3 ---- */

/* Every group is at rest with as many live replicas as asked for, and every member is live. */
bool runbook_is_whole(const struct session *session);
/* Ends the failures, and repairs the cluster by the documented commands until it is whole. False
 * when no member has its disk any more, or the run has failed. */
bool runbook_repair(struct session *session);

#endif
