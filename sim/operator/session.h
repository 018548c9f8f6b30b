/* The state and functions that the parts of the simulated operator share during one run. A `place`
 * is a machine's position in the testnet. */
#ifndef Q_SIM_OPERATOR_SESSION_H
#define Q_SIM_OPERATOR_SESSION_H

#include "node/offline/recover/proof.h"
#include "node/router/map/map_change.h"
#include "sim/operator/fleet.h"

/* ---- failures.c: what goes wrong while a command is carried out ---- */

#define FAILURES_MAX 2

struct failure {
    bool is_pending;
    uint64_t after_changes; /* The failure strikes when fleet.map_changes reaches this. */
    uint64_t latest_ms;     /* Otherwise it strikes at this time. */
};

static inline bool failure_is_due(const struct fleet *fleet, const struct failure *failure)
{
    return failure->is_pending && (fleet->map_changes >= failure->after_changes ||
                                   fleet->testnet.now_ms >= failure->latest_ms);
}

/* ---- outage.c: the loss of a zone ---- */

enum survivor_fault {
    SURVIVORS_SOUND,
    SURVIVORS_RESTART,
    SURVIVOR_IS_DOWN,
    SURVIVOR_IS_EMPTIED,
    SURVIVOR_IS_ROLLED_BACK,
    SURVIVOR_IS_DAMAGED
};

struct outage {
    char zone;
    bool loses_power; /* Otherwise the zone is only cut off. */
    enum survivor_fault fault;
    struct failure start;
    bool is_cut;
    uint64_t cut_at_ms[SIM_NODES_MAX + 1]; /* By place: when that survivor loses the zone. */
    uint64_t lost_at_ms;                   /* When the last one does; 0 = not known yet. */
    uint64_t ends_at_ms;                   /* When the zone returns; 0 = not planned. */
    node_id copied;                        /* The place that will be rolled back to `copy`. */
    struct testnet_storage copy;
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
    struct outage outage;
    uint64_t mend_at_ms[SIM_NODES_MAX + 1]; /* By place: when it is repaired; 0 = never. */
    node_id newest_place;                   /* The machine that was set up last. */
    struct probe_key keys[PROBE_KEYS_MAX];
    size_t key_count;
    uint64_t keys_checked_at; /* fleet.map_changes at the last probe_keys_excuse. */
    bool is_repairing;        /* The operator follows the runbook, and makes no mistakes. */
    bool spares_disks;        /* No failure costs a disk. */
    bool is_answered;         /* The current command has its answer. */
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
/* Injects one failure now. */
void failures_strike(struct session *session);
/* Carries out the failures and restarts that are due. */
void failures_step(struct session *session);
/* Ends all failures: afterwards every machine that has a disk runs and is connected. */
void failures_end(struct session *session);
/* Discards the machine's disk, unless no other member would have one, or disks are spared. Returns
 * whether the disk was discarded. */
bool failures_lose_disk(struct session *session, node_id place);

/* Draws the next outage, for a cluster that is whole. */
void outage_draw(struct session *session);
/* Lets the outage begin within a few changes of the map, or within a second. */
void outage_plan(struct session *session);
/* Carries out what is due. Does nothing without an outage. */
void outage_step(struct session *session);
/* Whether the machine is in the outage's zone. */
bool outage_covers(const struct session *session, node_id place);
/* Injects outage.fault. */
void outage_harm_survivors(struct session *session);
/* Cuts the power of a random survivor for a moment. */
void outage_restart_survivor(struct session *session);
/* Connects the zone again, and soon restarts its machines that have a disk. */
void outage_end(struct session *session);

/* Starts a write to each keyspace. */
void probe_keys_write(struct session *session);
/* Marks the keys that may have been lost with disks. Called after each disk loss and map change. */
void probe_keys_excuse(struct session *session);
/* Reads all keys back from a repaired cluster. */
void probe_keys_verify(struct session *session);

/* ---- commands.c: each waits for its answer, and returns true on success ---- */

/* Sends a command that was made for the map of the node at `via`. */
bool command_send(struct session *session, node_id via, struct cluster_command *command);
/* `member drain`, `member drain --undo` and `member remove`. */
bool command_set_state(struct session *session, node_id number, enum cluster_node_state state);
/* Sets up an empty machine, and runs `member add`, or `member replace` if `old` is a node. */
bool command_invite(struct session *session, node_id place, node_id old);
/* Sets up an empty machine with `--join`. Does not wait. */
void command_join(struct session *session, node_id place);
/* What a recovery says of acknowledged writes. */
struct recovery_claim {
    bool is_lossless;
    bool is_at_risk[TOLERANCE_IDS_MAX]; /* By keyspace. */
};

void command_read_claim(const struct recover_plan *plan,
                        const struct recover_proof *proof,
                        struct recovery_claim *out_claim);
/* Goes on with a recovered cluster, whose keyspaces must have lost nothing unless they are at risk.
 */
void command_adopt(struct session *session,
                   const struct cluster_map *map,
                   const struct recovery_claim *claim);
/* recover_survey_take for a machine that is stopped. */
int command_survey(struct fleet *fleet,
                   node_id place,
                   struct recover_survey *out_survey,
                   char *error,
                   size_t error_size);
/* Runs `recover` on the members' disks, except for that of the place `abandoned` (which may be
 * NODE_NONE). */
void command_recover(struct session *session, node_id abandoned);

/* ---- zone_commands.c: for a fleet with zones ---- */

/* The zone for a machine that is added, or that replaces node `old`. It is sometimes a wrong one.
 */
char zone_for_new_machine(struct session *session, node_id old);
/* Returns a keyspace with --span-zones for which the zones have too few nodes, or NULL. */
const struct cluster_keyspace *zone_find_cramped_keyspace(const struct cluster_map *map);
/* `keyspace alter --span-zones --rf` for a random Raft keyspace. */
void zone_alter_rule(struct session *session, bool is_required, uint8_t replication);
/* Alters the rule, changes a node's zone, or loses a zone and recovers. */
void zone_issue_command(struct session *session);

/* ---- failover.c: `recover zone`, and the way back ---- */

/* Runs the command in a cluster that is whole, which must refuse it. */
void failover_expect_refusal(struct session *session);
/* Runs the command for the outage's zone, through interruptions, until it has succeeded or the
 * operator gives up. Then the zone returns. `is_calm`: no other command or failure is under way. */
void failover_and_back(struct session *session, bool is_calm);

/* ---- runbook.c: repairs by the documented commands ---- */

/* Whether the cluster is whole: every member is live, and every group has the requested number of
 * replicas and is not moving. */
bool runbook_is_whole(const struct session *session);
/* Ends the failures, and repairs the cluster with the documented commands until it is whole.
 * Returns false if no member has its disk any more, or the run has failed. */
bool runbook_repair(struct session *session);

#endif
