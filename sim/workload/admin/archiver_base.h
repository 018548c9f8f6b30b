/* Takes the simulated archiver's base backup: row-level backup snapshots ("cuts") of group 0 and,
 * while writes are paused, of the default keyspace's shards. */
#ifndef Q_SIM_WORKLOAD_ADMIN_ARCHIVER_BASE_H
#define Q_SIM_WORKLOAD_ADMIN_ARCHIVER_BASE_H

#include "node/control/backup/backup_snapshot.h"
#include "node/router/cross_shard/pause.h"
#include "sim/check/archive.h"

struct host;

enum base_step { BASE_NONE, BASE_PAUSE, BASE_CUT, BASE_RESUME, BASE_READ, BASE_DONE };

/* Initialize `world` and `prng`, and zero the rest. */
struct archiver_base {
    struct world *world;
    struct prng *prng;
    enum base_step step;
    uint64_t begin_at_us;
    struct archive_base taken;
    uint64_t keyspace_changed;
    struct base_cut {
        group_id group;
        struct host *host;
        uint64_t id;
    } cuts[SIM_GROUPS_MAX];
    size_t cut_count;
    size_t place;
    bool has_failed;
    struct host *pauser;
    struct host *host; /* The host whose answer is awaited, or NULL. */
    uint64_t incarnation;
    struct write_pause pause;
    struct backup_opening opening;
    struct backup_page page;
};

/* Whether the host can serve log reads. This includes a host with a damaged disk, which may still
 * lead a group. */
bool archiver_can_read_log(const struct host *host);
/* Like archiver_can_read_log, but excludes a damaged disk, which could falsify a base backup or
 * lose the archiver's reports. */
bool archiver_can_reach(const struct host *host);
/* Draws a host. Returns NULL if that host cannot be reached. */
struct host *archiver_pick_host(struct world *world, struct prng *prng);
/* Returns a host that believes that it leads the group, or NULL. */
struct host *archiver_find_leader(struct world *world, group_id group);

/* Advances the base backup. Returns whether it is under way. */
bool archiver_base_step(struct archiver_base *base);
void archiver_base_discard(struct archiver_base *base);

#endif
