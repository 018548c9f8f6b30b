/* The simulated archiver follows all Raft logs with the production tracker, as `quorate backup
 * --follow` does. It crashes, stays away, and loses replies. sim/check/archive.h checks what it
 * receives. */
#ifndef Q_SIM_WORKLOAD_ADMIN_ARCHIVER_H
#define Q_SIM_WORKLOAD_ADMIN_ARCHIVER_H

#include <stdbool.h>
#include <stdint.h>

struct archiver;
struct world;

/* Returns NULL if the run has no archiver. The other functions, except archiver_wake, accept
 * NULL. */
struct archiver *archiver_new(struct world *world);
void archiver_free(struct archiver *archiver);
void archiver_wake(struct archiver *archiver);
/* Whether the archiver has caught up with the healed cluster, or has a reason not to. */
bool archiver_is_done(const struct archiver *archiver);
/* Returns the entries received so far; 0 once the archiver has stopped. */
uint64_t archiver_entries_read(const struct archiver *archiver);
/* Counts the committed entries that it has yet to read, also those of removed shards. */
uint64_t archiver_backlog(const struct archiver *archiver);
/* Stops the archiver and checks its restores, at the end of a run. */
void archiver_check(struct archiver *archiver);

#endif
