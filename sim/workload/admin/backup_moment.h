/* Workload that checks that a backup is one moment across databases.
 *
 * A writer appends rising numbers to a key in two databases, one write at a time. Another actor
 * takes backups as `quorate backup` does: it pauses the writes of all keyspaces, takes a snapshot
 * of each shard of the two databases, ends the pause, and reads the snapshots. A backup must hold
 * every write that was acknowledged before it began, or before a write that it holds was sent.
 *
 * The databases are those of swap_db.h, so they are also swapped meanwhile.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_BACKUP_MOMENT_H
#define Q_SIM_WORKLOAD_ADMIN_BACKUP_MOMENT_H

#include "base/backup/record.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/router/cross_shard/pause.h"
#include "sim/workload/actor.h"
#include "sim/world/limits.h"

#define MOMENT_WRITES_MAX 400

enum moment_step { MOMENT_IDLE, MOMENT_PAUSE, MOMENT_CUT, MOMENT_RESUME, MOMENT_READ };

/* One backup. All zero = none is under way. */
struct moment_backup {
    enum moment_step step;
    uint64_t layout;      /* Changes whenever one of the two keyspaces does. */
    uint32_t begun_after; /* The writes with lower numbers had ended when it began. */
    struct host *pauser;  /* The host that maintains the pause. */
    struct host *host;    /* The host whose answer is awaited, or NULL. */
    uint64_t incarnation; /* That host's process. */
    bool has_lost_cut;
    struct moment_cut {
        group_id group;
        struct host *host;
        uint64_t id;
    } cuts[SIM_GROUPS_MAX];
    size_t cut_count;
    size_t place; /* The snapshot that is taken or read next. */
    struct write_pause pause;
    struct backup_opening opening;
    struct backup_page page;
    struct record_reader reader;
    bool holds[MOMENT_WRITES_MAX];
};

struct backup_moment {
    struct actor *writer;
    struct actor *copier;
    uint32_t sent_count;
    bool is_acknowledged[MOMENT_WRITES_MAX];
    struct moment_backup backup;
    struct buf bytes; /* Owned: the unparsed rest of the pages. */
};

void backup_moment_init(struct world *world);
void backup_moment_deinit(struct world *world);

#endif
