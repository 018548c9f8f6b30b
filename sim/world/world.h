/* The simulated world of one seed: machines, network, clients, faults and checkers.
 *
 * With one thread, one event queue and seeded generators, a seed always gives the same run, which
 * `hash` verifies. The machines run the production node and front end; only what lies behind struct
 * env, struct files and struct engine is simulated. Safety invariants are checked after every
 * event-loop turn of a node, and the clients' histories at the end. The phases of a run:
 * - PHASE_FIRE: faults and client load.
 * - PHASE_CONVERGE: the cluster must converge in bounded time. In half of the runs a minority of
 *   the nodes stays broken; the healthy nodes are called the "core" (sim/fault/budget.h).
 * - PHASE_CLOSING: a final read of every key.
 * - PHASE_QUIET: an idle time in which the leaders must not change.
 */
#ifndef Q_SIM_WORLD_WORLD_H
#define Q_SIM_WORLD_WORLD_H

#include "sim/audit/timekeeping.h"
#include "sim/check/checks.h"
#include "sim/check/eviction.h"
#include "sim/check/history/history.h"
#include "sim/check/lock_entries.h"
#include "sim/check/maps.h"
#include "sim/check/progress.h"
#include "sim/fault/benign.h"
#include "sim/fault/catch_up.h"
#include "sim/fault/silent_corruption.h"
#include "sim/run/coverage.h"
#include "sim/run/options.h"
#include "sim/run/partitions.h"
#include "sim/run/trace.h"
#include "sim/workload/actor.h"
#include "sim/workload/admin/admin_client.h"
#include "sim/workload/admin/backup_client.h"
#include "sim/workload/admin/backup_moment.h"
#include "sim/workload/admin/cache_admin.h"
#include "sim/workload/admin/expiry_hold.h"
#include "sim/workload/canary.h"
#include "sim/workload/client.h"
#include "sim/workload/commands/cache_writer.h"
#include "sim/workload/commands/consumer.h"
#include "sim/workload/commands/functions.h"
#include "sim/workload/commands/large_commands.h"
#include "sim/workload/commands/model_client.h"
#include "sim/workload/commands/pipeliner.h"
#include "sim/workload/commands/pubsub.h"
#include "sim/workload/commands/script_kill.h"
#include "sim/workload/commands/swap_db.h"
#include "sim/workload/commands/tracking_client.h"
#include "sim/workload/commands/watch_client.h"
#include "sim/workload/expiring.h"
#include "sim/workload/leaderless/causal_client.h"
#include "sim/workload/leaderless/contender.h"
#include "sim/workload/leaderless/feed_cache.h"
#include "sim/workload/transactions/bank_client.h"
#include "sim/workload/transactions/cross_shard.h"
#include "sim/workload/transactions/group_commit.h"
#include "sim/workload/transactions/hot_keys.h"
#include "sim/workload/transactions/work_limit.h"
#include "sim/workload/workload.h"
#include "sim/world/events.h"
#include "sim/world/host/host.h"
#include "sim/world/network.h"

#define PARTITIONS_MAX    16
#define LOCAL_READS_MAX   4096
#define FAULT_SLOW_FACTOR 200
#define MILLISECOND       UINT64_C(1000)
#define SECOND            UINT64_C(1000000)

enum phase { PHASE_FIRE, PHASE_CONVERGE, PHASE_CLOSING, PHASE_QUIET, PHASE_OVER };

/* A rolling restart of all nodes. */
struct rolling {
    node_id next; /* NODE_NONE = no restart is in progress. */
    uint64_t since_us;
};

/* A network partition: links that are cut together, once or periodically. */
struct partition {
    uint64_t number;    /* 0 = unused slot. */
    uint64_t until_us;  /* FOREVER = stays when other faults are healed. */
    uint64_t period_us; /* Period of flapping; 0 = cut all the time. */
    bool is_open;       /* The partition flaps, and its links are currently up. */
    bool resets;        /* Connections break, instead of silently losing frames. */
    bool blocks[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

struct local_read {
    char key[8];
    bool absent;
    uint8_t *data; /* Owned. */
    size_t size;
};

/* A group's state at the start of PHASE_QUIET. */
struct quiet {
    uint64_t map_version; /* A new map excuses a change of leader. */
    raft_term term;
    node_id leader; /* Must stay leader if it is in the core. */
};

/* The largest uncommitted part of a group's log that any leader has had. */
struct uncommitted {
    uint64_t count;
    uint64_t bytes;
};

struct world {
    struct sim_options options;
    struct prng prng;
    struct events events;
    struct network network;
    uint64_t now_us;
    enum phase phase;
    uint64_t cluster_id; /* 0 = no node has reported one yet. */
    group_id group_end;  /* All group ids are below this. */
    uint64_t phase_until_us;
    uint64_t faults_ended_us;
    uint64_t backlog_us;                  /* Added to the phases while a backlog shrinks. */
    uint64_t backlog;                     /* The backlog's size at the last extension. */
    uint64_t work_done;                   /* Progress counter of phase_time.c. */
    node_id founder_count;                /* Initial nodes; the others may join later. */
    struct host hosts[SIM_NODES_MAX + 1]; /* By id, from 1. */
    struct client clients[CLIENTS_MAX];
    struct bank_client bank_clients[BANK_CLIENTS_MAX];
    struct causal_client causal_clients[CAUSAL_WORKLOAD_CLIENTS];
    struct causal_workload causal_workload;
    struct pipeliner pipeliners[PIPELINERS_MAX];
    struct bank bank;
    size_t bank_closed; /* Bank lines (key sets) whose final read is done. */
    struct workload workload;
    struct consumers consumers;
    struct actors actors;
    struct model_client model_clients[MODEL_CLIENTS_MAX];
    struct ticket_group crowd;
    struct cross_clients cross_clients;
    struct pubsub pubsub;
    struct contenders contenders;
    struct hot_key_clients hot_key_clients;
    struct lock_entries lock_entries;
    struct functions functions;
    struct kill_client killer;
    struct tracking_client cachers[CACHERS];
    struct large_commands large_commands;
    struct work_limit work_limit;
    struct swap_db swapper;
    struct expiry_hold expiry_hold;
    struct cache_admin cache_admin;
    struct cache_writers cache_writers;
    struct eviction_checker eviction_checker;
    uint32_t operations_left;
    uint32_t operations_done;
    size_t request_size_max; /* Largest batch that a client has sent, in bytes. */
    uint64_t model_row_max;  /* The largest model_step.row_size so far. */
    struct uncommitted uncommitted[SIM_GROUPS_MAX];
    uint64_t log_retained; /* See struct footprint_load. */
    uint32_t closing_next; /* The key whose final read comes next. */
    uint32_t closing_done;
    struct key_audit tally;
    struct history *history;
    struct timekeeping timekeeping;
    struct expiring expiring;
    struct buf closings[WORKLOAD_KEYS_MAX * WORKLOAD_CLASSES]; /* Results of final reads. */
    struct local_read *local_reads;                            /* Owned. */
    size_t local_read_count;
    struct partition partitions[PARTITIONS_MAX];
    uint64_t partition_count;
    struct rolling rolling;
    bool has_damage[DAMAGE_KINDS]; /* Each kind happens at most once. */
    bool fault_missed;             /* The current fault found nothing to break. */
    bool selftest_done;
    bool has_handed_over;   /* Leaders outside the core were asked to resign. */
    bool has_turned_off;    /* Leaders outside the core were then powered off. */
    bool has_loaded_script; /* A bank client's SCRIPT LOAD was acknowledged. */
    bool is_closed;         /* All final reads are done, so `tally` may begin. */
    uint64_t calm_until_us; /* No fault begins before this time (sim/fault/damage.h). */
    struct partition_watch partition_watch;
    struct progress progress;
    struct silent_corruption silent;
    uint64_t writes_asked[SIM_GROUPS_MAX][SIM_NODES_MAX + 1]; /* By group and receiving node. */
    uint64_t fault_count;
    uint64_t faults_by_class[FAULT_CLASSES]; /* Includes faults that were skipped. */
    uint64_t event_count;
    struct seed_coverage coverage;
    struct quiet quiet[SIM_GROUPS_MAX];
    uint64_t asked_to_hand_over_us;        /* When leaders were last asked to resign. */
    char group_names[SIM_GROUPS_MAX][24];  /* Trace suffix; empty for a sole shard. */
    struct oracle oracles[SIM_GROUPS_MAX]; /* By group. */
    struct map_book maps;
    struct admin_client admin;
    struct backup_client backup;
    struct backup_moment moment;
    struct archiver *archiver;     /* Owned; NULL = none. */
    struct mixed *mixed;           /* Owned; NULL = none. */
    struct sequencers *sequencers; /* Owned; NULL = none. */
    struct watch_client watcher;
    struct benign benign;
    struct catch_up catch_up;
    struct canaries canaries;
    struct feed_cache cache;
    struct violation violation;
    uint64_t undecided; /* Keys whose linearizability check took too long. */
    uint64_t hash;      /* Hash of all steps so far. */
    struct trace trace;
};

struct world_result {
    uint64_t seed;
    uint64_t simulated_us;
    uint64_t operations;
    uint64_t events;
    uint64_t faults;
    uint64_t faults_by_class[FAULT_CLASSES]; /* Includes faults that were skipped. */
    uint64_t hash;
    uint64_t hash_again; /* Hash of a second run of the seed; 0 = there was none. */
    uint64_t undecided;  /* Keys whose linearizability check took too long. */
    uint64_t heap_peak;  /* In bytes; differs between builds. */
    bool has_ended;      /* False: the run crashed the simulator's process. */
    struct partition_figures partition;
    struct seed_coverage coverage;
    struct violation violation;
};

/* Creates the world of a seed at time 0. The caller owns the result. */
struct world *world_new(const struct sim_options *options);
/* Runs the world until `until_us`, its end or the first violation. */
void world_run_until(struct world *world, uint64_t until_us);
void world_free(struct world *world);
/* Runs one seed to its end or to the first violation. */
void world_run(const struct sim_options *options, struct world_result *out_result);

/* ---- for the simulator's own modules ---- */

/* Whether that Raft group exists. Group 0 counts once its members are known. */
bool world_has_group(const struct world *world, group_id group);
/* Whether the group is a shard of a leaderless keyspace, and so has no Raft. */
bool world_is_leaderless(const struct world *world, group_id group);
/* Makes the group ids below `next`, a map's next unused id, known to the checkers. */
void world_meet_groups(struct world *world, group_id next);

/* Mixes a step into world->hash. */
void world_note(struct world *world, uint64_t a, uint64_t b);

/* Starts each node alone on its disk and compares its state. Must be the last use of the world. */
void solo_restart_check(struct world *world);

/* In some seeds, reruns a part of the run and then loses a majority of the disks for good. */
void majority_loss_check(struct world *world);

/* faults.c, fault/links.c: */
void faults_init(struct world *world);
void faults_happen(struct world *world, const struct event *event);
void faults_end(struct world *world, const struct event *event);
void faults_reconnect(struct world *world, const struct event *event);
/* Breaks the connections between two nodes, and schedules their reconnection. */
void faults_reset(struct world *world, node_id a, node_id b);
/* As faults_reset, but only for the connection of `from` to `to`. */
void faults_break(struct world *world, node_id from, node_id to);
/* Closes the connection of `from` to `to`; `from` notices only seconds later. */
void faults_half_open(struct world *world, node_id from, node_id to);
/* Crash loops (restarts.c). These are called before a start, after a failed start (true = an
 * injected crash caused the failure), and after a successful start. */
void faults_starting(struct host *host);
bool faults_died_in_start(struct host *host);
void faults_started(struct host *host);
/* Schedules damage_repair for the host. */
void faults_repair_later(struct host *host, uint64_t after_us);
/* Ends all active faults and starts the nodes that are down. New faults will follow. */
void faults_quell(struct world *world);
/* Ends the faults and starts the nodes that are down. Only nodes outside the core stay broken. */
void faults_heal(struct world *world);

/* final_checks.c: */
/* Returns the spread of the nodes' leaderless timestamps. Before cluster version 8, the others
 * accept the writes of a node that is ahead only once their time has caught up (seeds 4240193,
 * 4240736). From then on this returns 0. */
uint64_t final_times_apart_us(const struct world *world);
/* Whether all core nodes are up, agree on the group's leader and have applied its whole log. */
bool final_group_has_converged(struct world *world, group_id group);
/* Whether the leaderless shard's replicas that must be healthy are complete and equal. */
bool final_copies_agree(const struct world *world, const struct cluster_shard *shard);
/* Whether every shard has finished moving to the nodes that the map assigns. */
bool final_is_placed(const struct world *world);
/* Whether every group has converged and is on its assigned nodes. */
bool final_has_converged(struct world *world);
/* Whether expired keys are overdue in a run with `purge_max`, where a shard removes only 10 or 20
 * keys a second (seed 12004653). */
bool final_has_purge_backlog(struct world *world);
/* Counts the stored pages of shards that are still deleting pages of removed collections. */
uint64_t final_pages_in_sweep(const struct world *world);
/* Runs the final checks: the replicas' states must be equal and the histories valid. */
void final_check_run(struct world *world);

#endif
