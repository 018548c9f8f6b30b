/* The simulated world of one seed: machines, network, clients, faults, judges.
 *
 * DESIGN
 *
 * One thread, one event queue, one source of randomness: the same seed gives the same run, byte for
 * byte, which the step hash shows. The machines run the production node and the production front;
 * only what lies behind struct env, struct files and struct engine is simulated.
 *
 * A run has four phases: faults and load; healing, in which the cluster must converge within a
 * bound, though in half of the runs a minority of the nodes stays broken; closing reads of every
 * key; and a quiet time in which the leader must stay. Then the histories are judged. Safety
 * invariants are checked after every turn of a node.
 */
#ifndef Q_SIM_WORLD_WORLD_H
#define Q_SIM_WORLD_WORLD_H

#include "sim/audit/timekeeping.h"
#include "sim/check/checks.h"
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
#include "sim/workload/admin/expiry_hold.h"
#include "sim/workload/canary.h"
#include "sim/workload/client.h"
#include "sim/workload/commands/consumer.h"
#include "sim/workload/commands/functions.h"
#include "sim/workload/commands/large_commands.h"
#include "sim/workload/commands/model_client.h"
#include "sim/workload/commands/move_key.h"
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

/* A restart of all nodes under way. */
struct rolling {
    node_id next; /* NODE_NONE = there is none. */
    uint64_t since_us;
};

/* Links that are cut together, once or again and again. */
struct partition {
    uint64_t number;    /* 0 = free. */
    uint64_t until_us;  /* FOREVER = it stays when the others are healed. */
    uint64_t period_us; /* 0 = cut for all the time, else it flaps. */
    bool is_open;       /* It flaps, and its links are up. */
    bool resets;        /* Connections break with their link instead of standing silently. */
    bool blocks[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

struct local_read {
    char key[8];
    bool absent;
    uint8_t *data; /* Owned. */
    size_t size;
};

/* The leader of a group that must stay ... */
struct quiet {
    uint64_t map_version; /* As it was then: moves change leaders. */
    raft_term term;
    node_id leader; /* ... if it is in the core. */
};

/* The most that a leader's log of a group held uncommitted so far. */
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
    uint64_t cluster_id; /* Of the nodes; 0 = none has told it. */
    group_id group_end;  /* Ids of the groups are below it. */
    uint64_t phase_until_us;
    uint64_t faults_ended_us;
    uint64_t backlog_us;                  /* Added to the phases while a backlog shrinks. */
    uint64_t backlog;                     /* Its size when that was last done. */
    uint64_t work_done;                   /* At the last step of the phase (phase_time.c). */
    node_id founder_count;                /* They begin; the others join later, or never. */
    struct host hosts[SIM_NODES_MAX + 1]; /* By id, from 1. */
    struct client clients[CLIENTS_MAX];
    struct bank_client bank_clients[BANK_CLIENTS_MAX];
    struct causal_client causal_clients[CAUSAL_WORKLOAD_CLIENTS];
    struct causal_workload causal_workload;
    struct pipeliner pipeliners[PIPELINERS_MAX];
    struct bank bank;
    size_t bank_closed; /* Lines whose closing read is done. */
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
    struct move_key mover;
    struct swap_db swapper;
    struct expiry_hold expiry_hold;
    uint32_t operations_left;
    uint32_t operations_done;
    size_t request_size_max; /* Of what one client sent in one go so far. */
    struct uncommitted uncommitted[SIM_GROUPS_MAX];
    uint64_t log_retained; /* See struct footprint_load. */
    uint32_t closing_next; /* Key whose closing read comes next. */
    uint32_t closing_done;
    struct key_audit tally;
    struct history *history;
    struct timekeeping timekeeping;
    struct expiring expiring;
    struct buf closings[WORKLOAD_KEYS_MAX * WORKLOAD_CLASSES]; /* Results of closing reads. */
    struct local_read *local_reads;                            /* Owned. */
    size_t local_read_count;
    struct partition partitions[PARTITIONS_MAX];
    uint64_t partition_count;
    struct rolling rolling;
    bool has_damage[DAMAGE_KINDS]; /* Each comes once. */
    bool fault_missed;             /* The present one has found nothing to break. */
    bool selftest_done;
    bool has_handed_over;   /* Leaders from outside the core were asked to, ... */
    bool has_turned_off;    /* ... and were turned off when that did not help. */
    bool has_loaded_script; /* A teller's SCRIPT LOAD was acknowledged. */
    bool is_closed;         /* All workloads have made their closing reads: the tally may begin. */
    uint64_t calm_until_us; /* No fault begins before: sim/fault/damage. */
    struct partition_watch partition_watch;
    struct progress progress;
    struct silent_corruption silent;
    uint64_t writes_asked[SIM_GROUPS_MAX][SIM_NODES_MAX + 1]; /* By the node asked. */
    uint64_t fault_count;
    uint64_t faults_by_class[FAULT_CLASSES]; /* Those left out counted too. */
    uint64_t event_count;
    struct seed_coverage coverage;
    struct quiet quiet[SIM_GROUPS_MAX];
    uint64_t asked_to_hand_over_us;       /* When they were for the last time. */
    char group_names[SIM_GROUPS_MAX][24]; /* Behind "node 2" in traces; empty where there is one. */
    struct oracle oracles[SIM_GROUPS_MAX]; /* By group. */
    struct map_book maps;
    struct admin_client admin;
    struct backup_client backup;
    struct archiver *archiver; /* Owned; NULL = none. */
    struct mixed *mixed;       /* Owned; NULL = none. */
    struct watch_client watcher;
    struct benign benign;
    struct catch_up catch_up;
    struct canaries canaries;
    struct feed_cache cache;
    struct violation violation;
    uint64_t undecided; /* Keys whose linearizability took too long to judge. */
    uint64_t hash;      /* Of every step so far. */
    struct trace trace;
};

struct world_result {
    uint64_t seed;
    uint64_t simulated_us;
    uint64_t operations;
    uint64_t events;
    uint64_t faults;
    uint64_t faults_by_class[FAULT_CLASSES]; /* Those left out counted too. */
    uint64_t hash;
    uint64_t hash_again; /* Of a second run of the same; 0 = there was none. */
    uint64_t undecided;  /* Keys whose linearizability took too long to judge. */
    uint64_t heap_peak;  /* Bytes; not the same in every build. */
    bool has_ended;      /* False: the process died of it. */
    struct partition_figures partition;
    struct seed_coverage coverage;
    struct violation violation;
};

/* The world of a seed at time 0; the caller owns it. */
struct world *world_new(const struct sim_options *options);
/* Runs it to that time, to its end or to the first violation. */
void world_run_until(struct world *world, uint64_t until_us);
void world_free(struct world *world);
/* Runs one seed to its end or to the first violation. */
void world_run(const struct sim_options *options, struct world_result *out_result);

/* ---- for the parts of the world ---- */

/* True when the cluster has that group: the one of the map once somebody has told of it, those of
 * keys from the start. */
bool world_has_group(const struct world *world, group_id group);
/* Its keyspace is leaderless: no Raft group. */
bool world_is_leaderless(const struct world *world, group_id group);
/* The cluster was founded at version 2, or its upgrade is finalized. */
bool world_has_version_2(const struct world *world);
/* A map gives out ids of groups from there on: those below may be met. */
void world_meet_groups(struct world *world, group_id next);

/* Folds a step into the hash. */
void world_note(struct world *world, uint64_t a, uint64_t b);

/* solo_restart.c: */
/* Starts each node on its own disk alone and compares its state. Nothing may come after it. */
void solo_restart_check(struct world *world);

/* majority_loss.c: */
/* In some seeds: a part of the run again, after which a majority of the disks is lost for ever. */
void majority_loss_check(struct world *world);

/* progress_watch.c: */
/* A look at whether the cluster goes on as it should while there are faults. */
void watch_progress(struct world *world);
/* A message and its answer with a save in between, nearly always. */
uint64_t watch_round_trip_us(const struct sim_options *options);
/* The node has been given the operation. */
void watch_asked(struct world *world, node_id id, const struct operation *operation);

/* faults.c, fault/links.c: */
void faults_init(struct world *world);
void faults_happen(struct world *world, const struct event *event);
void faults_end(struct world *world, const struct event *event);
void faults_reconnect(struct world *world, const struct event *event);
/* Breaks the connections of two nodes and lets them come back. */
void faults_reset(struct world *world, node_id a, node_id b);
/* As faults_reset for the connection of `from` to `to` alone. */
void faults_break(struct world *world, node_id from, node_id to);
/* That connection is gone, and `from` notices seconds later. */
void faults_half_open(struct world *world, node_id from, node_id to);
/* restarts.c, for a process that may be in a crash loop: before its start; whether the start
 * failed because it died; after the start. */
void faults_starting(struct host *host);
bool faults_died_in_start(struct host *host);
void faults_started(struct host *host);
/* damage_repair comes after so long. */
void faults_repair_later(struct host *host, uint64_t after_us);
/* Ends all faults that are on, and starts what is down; others will begin. */
void faults_quell(struct world *world);
/* Ends all faults for good and starts what is down; only what is outside the core
 * (sim/fault/budget) breaks for ever. */
void faults_heal(struct world *world);

/* final_checks.c: */
/* How far the nodes' times for leaderless shards are apart. One that was alone when it started went
 * by its own clock, which may have been ahead, or the others are behind: nobody takes its writes
 * before his own time is there (docs/internals/leaderless.md, clocks; seeds 4240193, 4240736). */
uint64_t final_times_apart_us(const struct world *world);
/* True when all nodes of the core are up, agree on a leader of the group and have applied all of
 * its log. */
bool final_group_has_converged(struct world *world, group_id group);
/* All copies of the leaderless shard that have to be well are whole, and hold the same. */
bool final_copies_agree(const struct world *world, const struct cluster_shard *shard);
/* Every shard has come to rest where the map wants it. */
bool final_is_placed(const struct world *world);
/* True when they do so for every group, and each is where it should be. */
bool final_has_converged(struct world *world);
/* Expired keys are overdue in a run with `purge_max`, where a shard removes only 10 or 20 keys a
 * second (seed 12004653). */
bool final_has_purge_backlog(struct world *world);
/* The stored pages of the shards that are still deleting those of removed collections. */
uint64_t final_pages_in_sweep(const struct world *world);
/* The end: states equal, histories right. */
void final_check_run(struct world *world);

#endif
