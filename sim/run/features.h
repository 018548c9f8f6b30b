/* Turns on a run's optional clients and node features, and draws their options.
 *
 * Each function seeds a generator of its own, so adding one does not change what the others draw.
 */
#ifndef Q_SIM_RUN_FEATURES_H
#define Q_SIM_RUN_FEATURES_H

#include "base/prng.h"
#include "sim/run/options.h"

/* Client-side faults, idle connections and bank clients. */
void features_draw_clients(struct sim_options *out, uint64_t seed);
/* Clients of a leaderless keyspace. */
void features_draw_causal(struct sim_options *out, uint64_t seed);
/* Functions, sequencers, SWAPDB, client caches and scripts that are suspended between time slices.
 * `shard_count` and `database` must be drawn already. */
void features_draw_extra_clients(struct sim_options *out, uint64_t seed);
/* Clients whose pipelines are checked for order, and requests that often change nothing. The
 * numbers of nodes and replicas, and `steward_every_us`, must be drawn already. */
void features_draw_pipeliners(struct sim_options *out, uint64_t seed);
/* Returns `sequence_uses`, with each bit set in three draws of four. */
uint32_t features_draw_sequence_uses(struct prng *prng);
/* Workloads for Redis commands beyond strings. Sets `database`. */
void features_draw_commands(struct sim_options *out, uint64_t seed);
/* Transactions across shards. `shard_count` and `steward_every_us` must be drawn already. */
void features_draw_cross_shard(struct sim_options *out, uint64_t seed);
/* Backups and the archiver. */
void features_draw_backup(struct sim_options *out, uint64_t seed);
/* A client that watches keys. Some nodes remember few changes. */
void features_draw_watch(struct sim_options *out, uint64_t seed);
/* In most runs, idle groups quiesce after a drawn time. */
void features_draw_quiet(struct sim_options *out, uint64_t seed);
/* The server's performance features, such as batching and a write-back cache so small that it
 * flushes and evicts all the time. */
void features_draw_hot_path(struct sim_options *out, uint64_t seed);
/* A log memory budget so small that startup compacts the log while reading it. */
void features_draw_budget(struct sim_options *out, uint64_t seed);
/* Memory limits for one command that differ between nodes. Even the lowest limit has room for a
 * request that writes one of the workload's large values. Some other runs get a low work limit,
 * which would hide the memory limits. Slices and clients must be drawn already. */
void features_draw_command_memory(struct sim_options *out, uint64_t seed);
/* A keyspace with eviction policies, and the admin client that it needs. */
void features_draw_eviction(struct sim_options *out, uint64_t seed);
/* Read leases. Most last longer than an election, because only then must a new leader wait for its
 * predecessor's lease to end. */
void features_draw_leases(struct sim_options *out, uint64_t seed);

/* Whether a run can have `work_max`. The model clients' commands would exceed it, and a short queue
 * of requests has no room for the feeds of the subscribers that come with it. */
bool features_may_lower_work_limit(const struct sim_options *options);

#endif
