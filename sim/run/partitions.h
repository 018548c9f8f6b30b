/* Enumerates network partitions: one run for every pattern of cut links and every initial leader.
 *
 * DESIGN
 *
 * Three nodes have 6 directed links, hence 64 patterns of links that are up or down. Five nodes
 * have 10 pairs, hence 1,024 undirected patterns, and a table adds some patterns with one-way
 * links. The partial partitions that have stopped real systems reproduce on five nodes (Alfatafta
 * et al., OSDI'20), so these sizes suffice. Each run is a production cluster without any other
 * fault: a chosen node is made leader, the links are cut, clients write at every node for a minute,
 * and the links come back.
 *
 * What a run must achieve depends only on its pattern. If a majority is mutually connected (every
 * link up, both ways), the cluster must make progress: a write sent after the cut is answered
 * within 10 election timeouts, no later pause is longer, the leader then changes at most once a
 * minute, and terms hardly grow. (A partial partition kept an etcd cluster at Cloudflare electing
 * leaders on 2020-11-02.) Otherwise only safety is required. Every run must converge within 10
 * election timeouts after the links come back.
 *
 * Further rounds add a failure of a node to each pattern (partition_failures.h). In every round, a
 * shard that Raft's rules allow to elect a leader must have one within 5 election timeouts.
 */
#ifndef Q_SIM_RUN_PARTITIONS_H
#define Q_SIM_RUN_PARTITIONS_H

#include "base/ids.h"
#include "sim/audit/readiness.h"
#include "sim/world/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sim_options;
struct world;

/* Which links are up; [from][to], the diagonal unused. */
struct link_map {
    bool up[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

/* The measurements of a run, from the cut on. */
struct partition_figures {
    bool is_owed; /* A majority is mutually connected, so progress is required. */
    bool wrote;
    uint64_t first_write_us;  /* From the cut to the answer. */
    uint64_t pause_max_us;    /* Longest time without an answered write. */
    uint64_t election_max_us; /* Longest time without a leader, while a node could win. */
    uint64_t leader_changes;  /* After the first 10 election timeouts. */
    uint64_t term_growth;
    uint64_t heal_us; /* From the end of the cut to one leader and equal logs. */
};

/* State of a run under way. */
struct partition_watch {
    struct partition_figures figures;
    struct readiness_audit readiness;
    uint64_t steady_us; /* Since when all follow the chosen leader; 0 = they do not. */
    uint64_t cut_at_us; /* 0 = not yet. */
    uint64_t healed_at_us;
    uint64_t last_write_us;
    uint64_t not_leaderless_at_us; /* When there last was a leader, or no node could win. */
    uint64_t cut_term;             /* The newest term at the cut. */
    uint64_t settled_term;         /* The newest term 10 election timeouts later; 0 = not yet. */
    bool has_leader_failed;
    bool is_whole; /* The cluster has converged after the cut. */
};

/* Sums over many runs. */
struct partition_summary {
    uint64_t owed_runs;
    uint64_t other_runs;
    uint64_t other_wrote;                 /* Runs that wrote without a connected majority. */
    struct partition_figures owed_worst;  /* Maxima of the runs with a connected majority. */
    struct partition_figures other_worst; /* Maxima of the other runs. */
};

/* ---- patterns ---- */

bool partitions_nodes_are_enumerated(uint32_t nodes);
/* 64 for 3 nodes; 1,024 for 5, and after them a few named forms with one-way links. */
uint32_t partitions_pattern_count(uint32_t nodes);
/* Patterns times leaders: run number = pattern * nodes + leader - 1. */
uint32_t partitions_run_count(uint32_t nodes);
/* Bit i of the pattern: the i-th link is up, in the order 1->2, 1->3, 2->1, 2->3, 3->1, 3->2 for
 * 3 nodes, and 1-2, 1-3, 1-4, 1-5, 2-3, .., 4-5 for 5. */
void partitions_links(uint32_t nodes, uint32_t pattern, struct link_map *out);
/* Returns the description of a named one-way pattern; "" for other patterns. */
const char *partitions_form(uint32_t nodes, uint32_t pattern);
/* True when more than half of the nodes are connected to each other, each pair both ways. */
bool partitions_majority_is_connected(uint32_t nodes, const struct link_map *links);

/* The arguments of quorate-sim that run `seed` again. */
void partitions_replay(uint32_t nodes, uint64_t seed, char *out, size_t size);

/* ---- runs ---- */

/* Sets the options of a run. seed % run count selects its pattern and leader. Higher seeds repeat
 * the same runs in rounds: in the second, cut links reset their connections, and each of the next
 * adds one failure of enum partition_failure. `out->partition_nodes` must be set. */
void partitions_options(struct sim_options *out, uint64_t seed);
/* Called periodically during the fault phase: installs the chosen leader, cuts the links, and
 * checks progress. */
void partitions_step(struct world *world);
/* Makes the checks at the end of the cut. The caller heals the links. */
void partitions_end(struct world *world);
/* Called periodically after the cut, until the run ends. */
void partitions_step_healed(struct world *world);
/* Records that a client's write, first sent at `asked_at_us`, has been answered. */
void partitions_wrote(struct world *world, uint64_t asked_at_us);

void partitions_add(struct partition_summary *summary, const struct partition_figures *figures);
void partitions_print(const struct partition_summary *summary);

#endif
