/* Feeds the progress checker (sim/check/progress.h) with the state of a world. */
#ifndef Q_SIM_AUDIT_PROGRESS_WATCH_H
#define Q_SIM_AUDIT_PROGRESS_WATCH_H

#include "base/ids.h"

struct operation;
struct sim_options;
struct world;

/* Checks that a healthy majority keeps committing during the faults. */
void watch_progress(struct world *world);
/* Returns a time that nearly always covers a message, a log sync and the reply. */
uint64_t watch_round_trip_us(const struct sim_options *options);
/* Records in world->writes_asked that node `id` has been given the operation. */
void watch_asked(struct world *world, node_id id, const struct operation *operation);

#endif
