/* Fast convergence of version vectors after a peer reconnects (node_options.replaces_stopped).
 *
 * Beats are not logged, so a restarted replica reports an older vector than it did before. Without
 * this option its peers believe that only after LEADERLESS_RESET_MS of reports, and an idle cluster
 * sends none: the vectors differ until the next write. No data is missing then, but a supervisor
 * that compares vectors to see whether a node has caught up cannot tell.
 */
#ifndef Q_NODE_LEADERLESS_TIME_REJOIN_H
#define Q_NODE_LEADERLESS_TIME_REJOIN_H

#include "base/ids.h"
#include "node/parts.h"

/* The link to `peer` is up: its next report replaces the earlier ones, and the replicas here
 * exchange reports for some seconds. Does nothing without the option. */
void leaderless_shards_rejoin(struct leaderless_shards *shards, node_id peer);

#endif
