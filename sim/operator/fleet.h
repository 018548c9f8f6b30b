/* The machines that the simulated operator runs, and the cluster as seen from outside.
 *
 * A machine is a `place` (position) in a testnet, with a disk and the command line that it was
 * first started with. Node numbers are not places: a machine gets a new number with each empty
 * disk. Every step checks that there is only one cluster and that abandoned nodes stay stopped
 * (sim/check/one_cluster.h), that no change lowers fault tolerance (sim/check/tolerance.h), and
 * that no node stops without a reason.
 */
#ifndef Q_SIM_OPERATOR_FLEET_H
#define Q_SIM_OPERATOR_FLEET_H

#include "core/cluster/epoch.h"
#include "node/control/disaster/recover.h"
#include "sim/check/one_cluster.h"
#include "sim/check/spanned_zones.h"
#include "sim/check/tolerance.h"
#include "sim/operator/load.h"
#include "sim/world/testnet_storage.h"

#define FLEET_CHECKER "operator"

enum machine_command {
    MACHINE_UNUSED,
    MACHINE_LISTED, /* --cluster with the founders. */
    MACHINE_JOINS,  /* --join with `contact`. */
    MACHINE_AWAITS  /* --await-invite. */
};

struct fleet_machine {
    enum machine_command command;
    node_id contact; /* The place of the machine to join through. */
    char zone;       /* Its --zone, of one letter; 0 = none. */
    bool restarts;   /* It has exited, and is about to start again. */
    /* Its node may refuse the disk. It then starts every `retry_ms`, or with 0 loses the disk. */
    bool is_damaged;
    uint64_t retry_ms;
    /* If not 0, the power fails at this disk operation of its next start for a failover. */
    uint64_t dies_after;
    struct testnet_storage storage;
    /* The identity on its disk; 0 and NODE_NONE until it belongs to a cluster. */
    uint64_t cluster_id;
    node_id number;
    uint64_t started_at_ms;
};

struct fleet {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    bool is_verbose;
    size_t founder_count;
    struct node_options options; /* Shared by all machines; without addresses. */
    /* Owned. The newest map that any node has had of the intended cluster: the first one, or the
     * one that `recover` made. Version 0 before the founding. */
    struct cluster_map *map;
    uint64_t map_changes; /* How often `map` has changed. */
    struct tolerance tolerance;
    struct one_cluster one_cluster;
    struct spanned_zones *zones; /* Owned; NULL if the machines have no zones. */
    struct load *load;           /* Owned; NULL unless the run has failovers. */
    struct fleet_machine machines[SIM_NODES_MAX + 1]; /* By place, from 1. */
    struct testnet testnet;
};

/* Draws the founders and their profile, and starts them. */
void fleet_init(struct fleet *fleet, uint64_t seed, bool is_verbose, struct violation *violation);
/* Like fleet_init, with four to six founders that alternate between the zones a and b. */
void fleet_init_in_zones(struct fleet *fleet,
                         uint64_t seed,
                         bool is_verbose,
                         struct violation *violation);
/* Like fleet_init_in_zones, with front ends and their clients. */
void fleet_init_for_failovers(struct fleet *fleet,
                              uint64_t seed,
                              bool is_verbose,
                              struct violation *violation);
/* fleet_init in two steps. Between them the caller sets `founder_count` and `options`. */
void fleet_prepare(struct fleet *fleet,
                   uint64_t seed,
                   bool is_verbose,
                   struct violation *violation);
void fleet_found(struct fleet *fleet);
void fleet_deinit(struct fleet *fleet);
/* Advances the simulation by one millisecond, and runs the checks. */
void fleet_step(struct fleet *fleet);
/* Prints a line with the simulated time, if the run is verbose. */
void fleet_trace(const struct fleet *fleet, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends the map's nodes and groups in words. */
void fleet_describe(const struct fleet *fleet, struct buf *out);

/* Starts the machine with its original command, on an empty disk if it has none. Does nothing if
 * the machine is running. */
void fleet_start(struct fleet *fleet, node_id place);
/* The machine's disk and engine, as its node uses them. */
struct recover_disk fleet_disk(const struct fleet *fleet, node_id place);
/* Cuts the machine's power. */
void fleet_stop(struct fleet *fleet, node_id place);
/* Cuts the machine's power, and discards its disk. */
void fleet_wipe(struct fleet *fleet, node_id place);
/* Makes the cluster that `recover` has made the intended one. */
void fleet_adopt(struct fleet *fleet, const struct cluster_map *map);

/* Whether the machine's disk is that of a member. */
bool fleet_is_member(const struct fleet *fleet, node_id place);
/* Returns the place that has that member's disk, or NODE_NONE if the disk is lost. */
node_id fleet_place_of(const struct fleet *fleet, node_id number);
/* Returns the place at the member's address, whichever disk is there now. */
node_id fleet_address_of(const struct fleet *fleet, const struct cluster_node *member);
/* Whether the member runs and is not isolated. */
bool fleet_is_reachable(const struct fleet *fleet, node_id number);
/* A random place with a reachable member; NODE_NONE when there is none. */
node_id fleet_draw_reachable(struct fleet *fleet);
/* A place without a disk, whose address no member has; NODE_NONE when there is none. */
node_id fleet_free_place(const struct fleet *fleet);
/* How many of these members have lost their disks. */
size_t fleet_count_lost(const struct fleet *fleet, const struct cluster_members *members);

#endif
