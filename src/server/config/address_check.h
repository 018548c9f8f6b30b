/* Finds addresses with which a node could start, but never form a cluster or be reached.
 *
 * A peer port that only this machine reaches may be meant: a proxy forwards to it, or all nodes run
 * here. So a configuration is refused only when another member is known to be elsewhere, the user
 * has not asked for loopback by number, and the node has no data yet. Otherwise it is a warning.
 * Names of other members are looked up only when there is such a suspicion, and for a second at
 * most.
 */
#ifndef Q_SERVER_CONFIG_ADDRESS_CHECK_H
#define Q_SERVER_CONFIG_ADDRESS_CHECK_H

#include "server/config/config.h"

/* Of a configuration whose addresses and data directory are read. False: `error` names the cause
 * and the remedy. Warnings go to `options`. */
bool address_check(struct options *options,
                   const struct config *config,
                   char *error,
                   size_t error_size);

#endif
