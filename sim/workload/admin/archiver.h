/* Follows all Raft logs with the production tracker, as `quorate backup --follow` does. It crashes,
 * stays away, and loses answers. sim/check/archive.h judges what it gets. */
#ifndef Q_SIM_WORKLOAD_ADMIN_ARCHIVER_H
#define Q_SIM_WORKLOAD_ADMIN_ARCHIVER_H

#include <stdbool.h>
#include <stdint.h>

struct archiver;
struct world;

/* NULL if the run has none, which the other functions accept. */
struct archiver *archiver_new(struct world *world);
void archiver_free(struct archiver *archiver);
void archiver_wake(struct archiver *archiver);
/* It has caught up with the healed cluster, or has a reason not to. */
bool archiver_is_done(const struct archiver *archiver);
/* 0 once it has stopped. */
uint64_t archiver_entries_read(const struct archiver *archiver);
/* At the end of a run. */
void archiver_check(struct archiver *archiver);

#endif
