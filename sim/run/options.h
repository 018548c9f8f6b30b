/* The options of a simulated run, all of which are drawn from its seed (swarm testing).
 *
 * Each fault class is on in about half of the seeds and has its own rate, so that some runs meet
 * one fault in isolation and others all of them at once. Option names call the admin client
 * "steward", bank clients "tellers", causal clients "rovers", cross-shard clients "crossers", the
 * backup client "copier", the watch client "onlooker" and tracking clients "cachers".
 */
#ifndef Q_SIM_RUN_OPTIONS_H
#define Q_SIM_RUN_OPTIONS_H

#include "base/ids.h"
#include "sim/run/fault_classes.h"
#include "sim/world/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLIENTS_MAX         16
#define PIPELINE_MAX        8
#define PIPELINERS_MAX      4
#define PIPELINER_DEPTH_MAX 32
#define CONSUMERS_MAX       8
#define CONTENDERS_MAX      4
#define CROSSERS_MAX        5
#define MODEL_CLIENTS_MAX   4
#define MIXED_CLIENTS_MAX   4
#define SEQUENCERS_MAX      6
#define PUBLISHERS_MAX      2
#define IDLE_MAX            20
#define FAULTS_NAMED_MAX    1024 /* Faults of one class that can be left out by number. */

/* The columns are type, field, name, minimum, maximum, plain value and description. A new row
 * declares an option that is printed, parsed and shrunk; sim_options_draw must draw it. The plain
 * value is the simplest one: the shrinker tries it, and it is the default when nothing is drawn
 * (draw=0). */
#define OPTION_MAP(X)                                                                              \
    X(uint32_t, node_count, "nodes", 1, SIM_NODES_MAX, 1, "")                                      \
    X(uint32_t, shard_count, "shards", 1, SIM_SHARDS_MAX, 1, "groups of keys")                     \
    X(uint32_t, replication, "replication", 0, SIM_NODES_MAX, 0, "0: each node holds every group") \
    X(uint32_t, dead_after_ms, "dead_after_ms", 1, 1000000000, 1000000000,                         \
      "silence after which a node gets no replica and loses its vote on the map")                  \
    X(uint32_t, replace_after_ms, "replace_after_ms", 0, 1000000000, 0,                            \
      "... and after which what it holds is made anew elsewhere")                                  \
    X(bool, replaces_stopped, "replace_stopped", 0, 1, 0, "... at once when its process is down")  \
    X(uint32_t, removed_wait_ms, "removed_wait_ms", 0, 1000000000, 0,                              \
      "how long the leaderless writes of a removed node are awaited")                              \
    X(uint32_t, prefer_after_ms, "prefer_after_ms", 0, 3600000, 0,                                 \
      "a leader hands over to the preferred one")                                                  \
    X(uint32_t, zone_count, "zones", 0, 3, 0, "nodes are in so many, and keyspaces prefer one")    \
    X(uint32_t, joiner_count, "joiners", 0, 2, 0, "nodes that may join, if there is a steward")    \
    X(bool, has_cells, "cells", 0, 1, 0, "those that join are cells of the founders' processes")   \
    X(uint64_t, steward_every_us, "steward_every_us", 0, 3600000000, 0,                            \
      "between changes of the cluster that an operator asks for; 0 = none")                        \
    X(uint32_t, user_percent, "user_percent", 0, 100, 0, "of those changes are about users")       \
    X(bool, upgrades, "upgrades", 0, 1, 0, "it starts as the previous release, and upgrades")      \
    X(uint64_t, copier_every_us, "copier_every_us", 0, 3600000000, 0,                              \
      "between cuts that somebody takes to copy a shard; 0 = none")                                \
    X(uint64_t, archiver_every_us, "archiver_every_us", 0, 3600000000, 0,                          \
      "between the rounds of an archiver; 0 = none")                                               \
    X(uint64_t, onlooker_every_us, "onlooker_every_us", 0, 3600000000, 0,                          \
      "between looks at what has changed; 0 = nobody watches keys")                                \
    X(uint64_t, cache_every_us, "cache_every_us", 0, 3600000000, 0,                                \
      "the same in the rovers' keyspace")                                                          \
    X(uint32_t, changes_size, "changes_size", 0, 1073741824, 0,                                    \
      "bytes of changes that a node remembers; 0 = as the product")                                \
    X(uint32_t, client_count, "clients", 1, CLIENTS_MAX, 1, "")                                    \
    X(uint32_t, operation_count, "operations", 1, 1000000, 1, "")                                  \
    X(uint64_t, duration_us, "duration_us", 1000, 86400000000, 1000, "of the phase with faults")   \
    X(uint32_t, pipeline_max, "pipeline", 1, PIPELINE_MAX, 1, "operations a client has under way") \
    X(uint64_t, patience_us, "patience_us", 1000, 60000000, 2000000,                               \
      "a client leaves a silent node")                                                             \
    X(uint32_t, switch_percent, "switch_percent", 0, 100, 0,                                       \
      "how often it leaves one that answers")                                                      \
    X(uint32_t, heartbeat_ms, "heartbeat_ms", 1, 1000, 50, "")                                     \
    X(uint32_t, election_min_ms, "election_min_ms", 2, 5000, 300, "")                              \
    X(uint32_t, election_max_ms, "election_max_ms", 2, 5000, 600, "")                              \
    X(uint32_t, quiet_after_ms, "quiet_after_ms", 0, 5000, 0, "0: groups are never quiet")         \
    X(uint32_t, lease_ms, "lease_ms", 0, 2000, 0, "0: no reads by lease")                          \
    X(uint32_t, request_timeout_ms, "request_timeout_ms", 1, 60000, 1000, "")                      \
    X(uint64_t, wal_segment_size, "wal_segment_size", 4096, 1073741824, 65536, "")                 \
    X(uint64_t, log_retain_min, "log_retain_min", 0, 1073741824, 0, "log for absent members")      \
    X(uint64_t, log_keep_bytes, "log_keep_bytes", 1024, 1073741824, 65536, "")                     \
    X(uint64_t, log_memory_max, "log_memory_max", 0, 1073741824, 0, "hard limit; 0 = none")        \
    X(uint32_t, append_size_max, "append_size", 0, 1048576, 0, "of entries in one message")        \
    X(uint32_t, inflight_max, "inflight", 0, 256, 0, "appends under way to one follower")          \
    X(uint32_t, apply_size_max, "apply_size", 0, 1048576, 0, "of entries applied in one go")       \
    X(uint32_t, parked_max, "parked_max", 1, 1000000, 1000, "requests that may wait in a node")    \
    X(uint32_t, value_padding_max, "value_padding", 0, 4000, 0, "")                                \
    X(uint32_t, filler_size, "filler", 0, 1000000, 0, "large values, so that snapshots are long")  \
    X(uint32_t, many_percent, "many_percent", 0, 100, 0, "commands on several keys")               \
    X(uint32_t, id_percent, "id_percent", 0, 100, 0, "writes with a request id; 0 = drawn")        \
    X(uint32_t, odd_percent, "odd_percent", 0, 100, 0, "requests that no history holds")           \
    X(bool, no_ops, "no_ops", 0, 1, 0, "many writes, scripts and transactions change nothing")     \
    X(uint32_t, teller_count, "tellers", 0, 4, 0, "clients that run transactions")                 \
    X(uint32_t, rover_count, "rovers", 0, 4, 0, "clients of a leaderless keyspace")                \
    X(uint32_t, contender_count, "contenders", 0, CONTENDERS_MAX, 0,                               \
      "clients that overwrite the same keys in the rovers' keyspace")                              \
    X(uint32_t, script_slice_steps, "script_slice", 0, 100000, 0,                                  \
      "steps after which a script is suspended; adds clients that kill long ones")                 \
    X(uint32_t, command_slice_steps, "command_slice", 0, 100000, 0,                                \
      "steps after which a command is interrupted or suspended, on two nodes in three")            \
    X(uint32_t, work_max, "work_max", 0, 100000, 0,                                                \
      "a low work limit, with its workload; not for model_clients or a low parked_max")            \
    X(bool, functions, "functions", 0, 1, 0, "clients that load and call a function")              \
    X(bool, expiry_hold, "expiry_hold", 0, 1, 0, "a client that holds and resumes expiry")         \
    X(uint64_t, memory_room, "memory_room", 0, 1073741824, 0, "larger commands reserve")           \
    X(uint64_t, command_memory, "command_memory", 0, 1073741824, 0, "lowest limit; 0 = none")      \
    X(bool, evicts, "evicts", 0, 1, 0, "the steward runs a keyspace with eviction policies")       \
    X(bool, cachers, "cachers", 0, 1, 0, "clients that cache keys under CLIENT TRACKING")          \
    X(bool, swapper, "swapper", 0, 1, 0, "clients that swap databases 14 and 15, and read one")    \
    X(uint32_t, rover_replication, "rover_replication", 0, 5, 0, "of their keyspace; 0 = drawn")   \
    X(bool, rover_strings, "rover_strings", 0, 1, 0, "they write no value that merges")            \
    X(bool, rover_hash, "rover_hash", 0, 1, 0, "they have a hash in the place of their set")       \
    X(uint32_t, page_keys, "page_keys", 0, 1024, 0, "in a leaderless page; 0 = as the product")    \
    X(bool, hints, "hints", 0, 1, 0, "hinted handoff of forwarded leaderless writes")              \
    X(uint32_t, pipeliner_count, "pipeliners", 0, PIPELINERS_MAX, 0,                               \
      "clients whose pipelines are checked for order")                                             \
    X(uint32_t, pipeliner_depth, "pipeliner_depth", 1, PIPELINER_DEPTH_MAX, 24,                    \
      "commands that each has in flight")                                                          \
    X(uint32_t, consumer_count, "consumers", 0, CONSUMERS_MAX, 0,                                  \
      "clients of a job queue that block")                                                         \
    X(uint32_t, queue_type, "queue_type", 0, 2, 0, "0: lists, 1: sorted sets, 2: streams")         \
    X(uint32_t, model_client_count, "model_clients", 0, MODEL_CLIENTS_MAX, 0,                      \
      "clients of a sorted set, stream, bitmap or HyperLogLog")                                    \
    X(uint32_t, crosser_count, "crossers", 0, CROSSERS_MAX, 0,                                     \
      "clients of transactions across shards")                                                     \
    X(uint32_t, database, "database", 0, 15, 0, "that they SELECT")                                \
    X(uint32_t, publisher_count, "publishers", 0, PUBLISHERS_MAX, 0, "with two subscribers")       \
    X(bool, key_channel, "key_channel", 0, 1, 0, "they also publish on a `__key` channel")         \
    X(uint32_t, mixed_client_count, "mixed_clients", 0, MIXED_CLIENTS_MAX, 0,                      \
      "clients that mix features on one connection; nodes check access")                           \
    X(uint32_t, mixed_bursts, "mixed_bursts", 1, 1000, 20, "pipelines that each of them sends")    \
    X(bool, mixed_focus, "mixed_focus", 0, 1, 0, "draws a short run for them, without scenarios")  \
    X(uint32_t, sequencer_count, "sequencers", 0, SEQUENCERS_MAX, 0,                               \
      "clients whose commands must form one sequence")                                             \
    X(uint32_t, sequence_uses, "sequence_uses", 0, 2047, 0, "their commands: enum sequence_use")   \
    X(bool, sequence_focus, "sequence_focus", 0, 1, 0, "draws a short run with no other client")   \
    X(uint32_t, keys_per_class, "keys", 1, 8, 1, "of each class of the workload")                  \
    X(uint64_t, turn_delay_us, "turn_delay_us", 0, 1000000, 0, "gathers events before a turn")     \
    X(uint32_t, engine_flush_ppm, "engine_flush_ppm", 0, 1000000, 10000,                           \
      "writes that persist all")                                                                   \
    X(uint32_t, linger_ms, "linger_ms", 0, 20, 0, "wait of appends and streams for company")       \
    X(uint32_t, snapshot_chunk, "snapshot_chunk", 0, 65536, 0, "bytes of rows; 0 = the usual")     \
    X(bool, staged_rot, "staged_rot", 0, 1, 0, "bits flip in snapshots that are being received")   \
    X(uint32_t, background_rate, "background_rate", 0, 1073741824, 0, "bytes a second; 0 = any")   \
    X(uint32_t, cold_read_ppm, "cold_read_ppm", 0, 1000000, 0, "reads that may miss the cache")    \
    X(uint32_t, table_memory, "table_memory", 0, 1073741824, 0, "of the table; 0 = there is none") \
    X(bool, preload, "preload", 0, 1, 0, "rows are loaded into the table, which is emptied often") \
    X(uint32_t, engine_flush_polls, "engine_flush_polls", 0, 10000, 0,                             \
      "looks at a flush until it is done")                                                         \
    X(uint32_t, id_age_ms, "id_age_ms", 0, 600000, 0, "of a request id when it is first used")     \
    X(uint32_t, checksum_every_ms, "checksum_every_ms", 0, 3600000, 0,                             \
      "0: replicas are not compared")                                                              \
    X(uint32_t, checksum_step, "checksum_step", 0, 1000000000, 0, "bytes compared at a time")      \
    X(uint64_t, sync_mean_us, "sync_mean_us", 0, 10000000, 500, "")                                \
    X(uint32_t, drift_ppm_max, "drift_ppm", 0, 100000, 0, "of monotonic clocks")                   \
    X(uint32_t, wall_offset_ms_max, "wall_offset_ms", 0, 3600000, 0, "")                           \
    X(uint32_t, client_cut_ppm, "client_cut_ppm", 0, 1000000, 0,                                   \
      "requests and replies within which the client goes")                                         \
    X(uint32_t, client_slow_ppm, "client_slow_ppm", 0, 1000000, 0, "replies that wait to be read") \
    X(uint32_t, client_bytes_ppm, "client_bytes_ppm", 0, 1000000, 0, "requests byte by byte")      \
    X(uint32_t, idle_connections, "idle_connections", 0, IDLE_MAX, 0, "of clients to each node")   \
    X(uint32_t, variation, "variation", 0, 1000000, 0, "another run of the same (not drawn)")      \
    X(uint32_t, ttl_max_ms, "ttl_max_ms", 0, 3600000, 0, "of keys that expire; 0 = none do")       \
    X(uint32_t, purge_max, "purge_max", 0, 1000, 0, "keys removed at their time by one entry")     \
    X(bool, fading, "fading", 0, 1, 0, "mostly reads, of keys that expire")                        \
    X(bool, log_keep_differs, "log_keep_differs", 0, 1, 0, "some nodes keep more")                 \
    X(bool, lease_differs, "lease_differs", 0, 1, 0, "some starts have half of it, or none")       \
    X(bool, odd_more, "odd_more", 0, 1, 0, "... and those that came later")                        \
    X(bool, watch_deletes, "watch_deletes", 0, 1, 0, "tellers delete keys that they watch")        \
    X(bool, watch_absent, "watch_absent", 0, 1, 0, "... also keys that they create after WATCH")   \
    X(bool, scripts, "scripts", 0, 1, 0, "tellers run Lua scripts")                                \
    X(bool, ids_lag, "ids_lag", 0, 1, 0, "some request ids are of clocks that are wrong")          \
    X(uint32_t, benign, "benign", 0, 2, 0, "errors are violations: 1 link faults, 2 changes")      \
    X(uint64_t, disk_rate, "disk_rate", 0, 10000000000, 0, "bytes a second; 0 = any")              \
    X(uint64_t, disk_size, "disk_size", 0, 1000000000000, 0, "for files and state; 0 = any")       \
    X(uint32_t, dialect, "dialect", 0, 6, 0,                                                       \
      "1 sharded, 2 partitioned, 3 ring, 4 raft-keys, 5 replicas, 6 native HTTP")                  \
    X(bool, failovers, "failovers", 0, 1, 0, "runs only the operator's failovers between zones")   \
    X(uint32_t, catch_up, "catch_up", 0, 4, 0,                                                     \
      "under writes: 1 restart, 2 replacement, 3 large values, 4 reshard")                         \
    X(uint64_t, data_size, "data_size", 0, 1073741824, 0, "bytes that are loaded before")          \
    X(bool, bulk_leaderless, "bulk_leaderless", 0, 1, 0, "... into a leaderless keyspace")         \
    X(uint32_t, missed_percent, "missed_percent", 0, 400, 0, "of them change before the restart")  \
    X(uint32_t, interruptions, "interruptions", 0, 7, 0, "sum of 1 cut, 2 handover, 4 restart")    \
    X(uint32_t, disks_stall_ms, "disks_stall_ms", 0, 10000, 0, "all at once, in load and reshard") \
    X(uint32_t, catch_up_skips, "catch_up_skips", 0, 63, 0, "checks left out (not drawn)")         \
    X(bool, permanent, "permanent", 0, 1, 0, "a minority stays broken after the faults")           \
    X(bool, strands, "strands", 0, 1, 0, "... namely an origin with undelivered writes")           \
    X(bool, firewalls, "firewalls", 0, 1, 0, "one-way cuts also block new connections")            \
    X(bool, selftest, "selftest", 0, 1, 0, "drop one acknowledged write (not drawn)")              \
    X(uint32_t, partition_nodes, "partition_nodes", 0, 5, 0, "enumerated partition (not drawn)")   \
    X(uint32_t, partition_pattern, "partition_pattern", 0, 100000, 0, "its links")                 \
    X(node_id, partition_leader, "partition_leader", 0, 5, 0, "who leads when links are cut")      \
    X(uint32_t, partition_failure, "partition_failure", 0, 5, 0, "how nodes fail meanwhile")       \
    X(bool, partition_resets, "partition_resets", 0, 1, 0, "connections break, not silently")

/* Options of the network between nodes, with the columns of OPTION_MAP. */
#define NETWORK_OPTION_MAP(X)                                                                      \
    X(uint64_t, delay_min_us, "delay_min_us", 0, 10000000, 100, "")                                \
    X(uint64_t, delay_mean_us, "delay_mean_us", 0, 10000000, 500,                                  \
      "exponential, above the minimum")                                                            \
    X(uint64_t, link_rate, "link_rate", 0, 10000000000, 0, "bytes a second each way; 0 = any")     \
    X(uint32_t, tail_ppm, "tail_ppm", 0, 1000000, 0, "frames that take up to tail_max_us")         \
    X(uint64_t, tail_max_us, "tail_max_us", 0, 60000000, 0, "")                                    \
    X(uint32_t, loss_ppm, "loss_ppm", 0, 1000000, 0, "")                                           \
    X(uint32_t, duplicate_ppm, "duplicate_ppm", 0, 1000000, 0, "")                                 \
    X(uint32_t, replay_ppm, "replay_ppm", 0, 1000000, 0, "frames that come again seconds later")   \
    X(uint32_t, flip_ppm, "flip_ppm", 0, 1000000, 0, "frames with one flipped bit")                \
    X(bool, reorder, "reorder", 0, 1, 0, "else a link delivers in order, as TCP does")

struct network_options {
#define X(type, field, ...) type field;
    NETWORK_OPTION_MAP(X)
#undef X
};

/* Which faults of a run happen: the n-th of a class (from 1) is bit n - 1 of its row. */
struct fault_set {
    bool is_limited; /* If false, all faults happen. */
    uint64_t bits[FAULT_CLASSES][FAULTS_NAMED_MAX / 64];
};

/* Together with the seed these determine a run. Rows stand in the order that a reader wants.
 * NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding) */
struct sim_options {
    uint64_t seed;
#define X(type, field, ...) type field;
    OPTION_MAP(X)
#undef X
    struct network_options network;
    uint64_t fault_interval_us[FAULT_CLASSES]; /* Mean; 0 = off. */
    struct fault_set only_faults;
    bool verbose;         /* Changes nothing in the run. */
    bool skips_scenarios; /* Skips the scenarios that follow the main run. */
};

const char *fault_name(enum fault_class class);
/* Whether the class damages a disk. Each such class strikes at most once per run. */
bool fault_is_damage(enum fault_class class);
/* Sets all options to their plain values: a calm run of one node. Keeps `verbose`. */
void sim_options_plain(struct sim_options *out, uint64_t seed);
/* Draws everything from `seed`. Keeps `verbose`. */
void sim_options_draw(struct sim_options *out, uint64_t seed);
/* Whether the options agree with each other, which their bounds do not ensure; else says why. */
bool sim_options_fit(const struct sim_options *options, const char **out_error);

/* True when the n-th fault of that class, from 1, is to happen. */
bool fault_set_has(const struct fault_set *set, enum fault_class class, uint64_t number);
/* Adds a fault, and limits the set to the added faults. Requires number <= FAULTS_NAMED_MAX. */
void fault_set_add(struct fault_set *set, enum fault_class class, uint64_t number);

#endif
