/* Turns on a run's optional clients and node features, and draws their options.
 *
 * Each function seeds a generator of its own, so adding one does not change what the others draw.
 */
#ifndef Q_SIM_RUN_FEATURES_H
#define Q_SIM_RUN_FEATURES_H

#include "sim/run/options.h"

/* Faults at clients, idle connections and tellers. */
void features_draw_clients(struct sim_options *out, uint64_t seed);
/* Clients of a leaderless keyspace. */
void features_draw_causal(struct sim_options *out, uint64_t seed);
/* Functions, MOVE, SWAPDB, client caches and sliced scripts. Needs `database`. */
void features_draw_functions_and_mover(struct sim_options *out, uint64_t seed);
/* Needs the numbers of nodes and replicas, and `steward_every_us`. */
void features_draw_pipeliners(struct sim_options *out, uint64_t seed);
/* What cluster version 2 has added to the Redis commands. Sets `database`. */
void features_draw_commands(struct sim_options *out, uint64_t seed);
/* Transactions across shards. Needs `shard_count` and `steward_every_us`. */
void features_draw_cross_shard(struct sim_options *out, uint64_t seed);
/* Backups and the archiver. */
void features_draw_backup(struct sim_options *out, uint64_t seed);
/* A client that watches keys. Some nodes remember few changes. */
void features_draw_watch(struct sim_options *out, uint64_t seed);
/* In most runs, idle groups go quiet sooner or later. */
void features_draw_quiet(struct sim_options *out, uint64_t seed);
/* As the server runs, with a table so small that it flushes and evicts all the time. */
void features_draw_hot_path(struct sim_options *out, uint64_t seed);
/* A memory budget so small that recovery compacts the log while it reads it. */
void features_draw_budget(struct sim_options *out, uint64_t seed);
/* Unequal limits for one command. The lowest has room for the copies of a filler. */
void features_draw_command_memory(struct sim_options *out, uint64_t seed);
/* Leases, mostly longer than an election: only then does a new leader have to wait. */
void features_draw_leases(struct sim_options *out, uint64_t seed);

#endif
