/* Catch-up runs: simulations in which links, disks and memory are limited throughout, and writes
 * never stop.
 *
 * Clients first load far more data than the log keeps in memory, as fast as they can. Then they
 * write at a third of the capacity, while a replica (the "receiver") catches up, a shard is split,
 * or large values are set. The run's fault phase (PHASE_FIRE) ends only when that is done.
 * sim/audit/catch_up_audit.h has the checks.
 */
#ifndef Q_SIM_FAULT_CATCH_UP_H
#define Q_SIM_FAULT_CATCH_UP_H

#include "base/prng.h"
#include "node/router/map/map_change.h"
#include "sim/audit/catch_up_audit.h"
#include "sim/run/options.h"
#include "sim/workload/bulk.h"

/* The values of the option catch_up. */
enum catch_up_mode {
    CATCH_UP_OFF,
    CATCH_UP_RESTART, /* A follower is down while missed_percent of the data is overwritten. */
    CATCH_UP_REPLACE, /* A replica moves to a node that has none. */
    CATCH_UP_LARGE,   /* Single values occupy a link for longer than an election timeout. */
    CATCH_UP_RESHARD  /* The shard is split in two. */
};

/* The bits of the option `interruptions`, in the order in which they hit the receiver's
 * catch-up. */
enum catch_up_interruption {
    INTERRUPT_CUT = 1,     /* The receiver is isolated for over 10 s. */
    INTERRUPT_LEADER = 2,  /* The leader transfers its leadership. */
    INTERRUPT_RESTART = 4, /* The receiver is killed and restarted. */
    INTERRUPT_ALL = 7
};

enum catch_up_stage {
    CATCH_UP_FORMING,
    CATCH_UP_LOADING,
    CATCH_UP_SETTLING, /* All replicas catch up with the load. */
    CATCH_UP_ABSENT,
    CATCH_UP_REFILLING,
    CATCH_UP_SETTING_LARGE,
    CATCH_UP_RESHARDING,
    CATCH_UP_DRAINING /* The writers wait for their last replies. */
};

struct catch_up {
    struct bulk bulk;
    struct catch_up_audit audit;
    struct prng prng;
    enum catch_up_stage stage;
    uint64_t stage_began_us;
    uint64_t stage_began_bytes; /* The value of bulk.sent_bytes at that time. */
    group_id group;             /* The shard that the writers use. */
    node_id receiver;           /* The node that has to catch up. */
    uint32_t interruptions;     /* The interruptions still to come. */
    uint32_t step_count;        /* Interruptions or large values so far. */
    uint64_t next_step_us;      /* The earliest time of the next interruption or large value. */
    uint64_t next_stall_us;     /* The earliest time at which all disks stall again. */
    struct map_change change;
};

/* Whether a campaign makes this seed a catch-up run. */
bool catch_up_is_drawn(uint64_t seed);
/* Draws the options of a catch-up run into `out`, which holds the defaults. If `mode` is
 * CATCH_UP_OFF, the mode is drawn too. */
void catch_up_draw(struct sim_options *out, enum catch_up_mode mode);
/* Returns why the options of a catch-up run contradict each other, or NULL if they do not. */
const char *catch_up_misfit(const struct sim_options *options);
/* Returns the bytes per second that both a replica's link and its disk can take. */
uint64_t catch_up_capacity(const struct sim_options *options);
void catch_up_init(struct world *world);
/* Advances the run. Called every 50 ms during PHASE_FIRE, and decides when that phase ends. */
void catch_up_step(struct world *world);

#endif
