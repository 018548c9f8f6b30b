/* Detects address settings with which a node could start, but never form a cluster or be reached.
 *
 * A peer port on loopback may be intended: a proxy may forward to it, or all nodes may run on this
 * machine. So a configuration is refused only if another member is known to be on another host, the
 * user has not explicitly asked for loopback, and the node has no data yet. Otherwise the result is
 * a warning. The names of other members are looked up only if the peer port looks unreachable, and
 * for at most a second.
 */
#ifndef Q_SERVER_CONFIG_ADDRESS_CHECK_H
#define Q_SERVER_CONFIG_ADDRESS_CHECK_H

#include "server/config/config.h"

/* `config` must have its addresses and data directory filled in. After false, `error` names the
 * cause and the remedy. Warnings go to `options`. */
bool address_check(struct options *options,
                   const struct config *config,
                   char *error,
                   size_t error_size);

#endif
