/* `quorate recover zone`: carries the reports and orders of node/offline/failover/coordinator.h
 * over HTTP, and prints the outcome. */
#ifndef Q_SERVER_RECOVER_ZONE_H
#define Q_SERVER_RECOVER_ZONE_H

#include "cli/connect/cluster_client.h"
#include "node/offline/failover/coordinator.h"

/* Returns when the survivors serve, or after printing why they do not. */
enum cli_exit recover_zone_run(const struct cluster_client *client,
                               const struct failover_options *options);

/* Defined in zone_text.c. All need the plan. `is_applied` is false if the plan was given up. */
void recover_zone_print_text(const struct zone_failover *failover, bool is_applied, FILE *out);
void recover_zone_print_json(const struct zone_failover *failover, bool is_applied, FILE *out);
/* Prints what the other nodes can still accept, if anything, and says to stop them. */
void recover_zone_print_still_accepted(const struct zone_failover *failover, FILE *out);

#endif
