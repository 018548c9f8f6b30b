/* Makes leaderless replicas' version vectors converge quickly after a peer reconnects
 * (node_options.replaces_stopped).
 *
 * Heartbeats advance version vectors but are not logged, so a restarted replica reports an older
 * vector than it did before. Without this option its peers accept the older vector only after
 * LEADERLESS_RESET_MS of reports, and an idle cluster sends none, so the vectors differ until the
 * next write. No data is missing then, but a supervisor that compares vectors cannot tell that the
 * node has caught up.
 */
#ifndef Q_NODE_LEADERLESS_TIME_REJOIN_H
#define Q_NODE_LEADERLESS_TIME_REJOIN_H

#include "base/ids.h"
#include "node/parts.h"

/* Called when the link to `peer` has come up. The peer's next report replaces its earlier ones, and
 * the local replicas exchange reports for some seconds. Does nothing without the option. */
void leaderless_shards_rejoin(struct leaderless_shards *shards, node_id peer);

#endif
