/* Counts or lists the keys of a Raft keyspace as of one moment, for DBSIZE and KEYS
 * (docs/decisions/0205).
 *
 * A *census* asks every shard for its mark (key_count.h), and then for its keys, provided that the
 * mark is still the same. So between the two rounds all shards were as they answer. If a mark has
 * changed, the census tries again under a pause of writes, which ends once each shard has taken
 * its snapshot. The pause only makes the marks stand still: nothing depends on its lasting.
 */
#ifndef Q_NODE_ROUTER_SCAN_CENSUS_H
#define Q_NODE_ROUTER_SCAN_CENSUS_H

#include "node/router/request/node_request.h"

/* Runs a linearizable DBSIZE, or a SCAN with `lists_all`, from cluster version 8 on. Returns false
 * for any other request. */
bool census_submit(struct router *router, struct node_request *whole);

void censuses_init(struct router *router);
void censuses_deinit(struct router *router);
void censuses_turn(struct router *router);
uint64_t censuses_deadline(const struct router *router);
/* Answers all censuses. */
void censuses_stop(struct router *router);

#endif
