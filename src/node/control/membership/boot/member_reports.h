/* Sends and receives the reports of member addresses with which core/cluster/boot/empty_check.h
 * decides whether a former cluster is empty.
 *
 * A member may stop right after it has told an empty node of its cluster. If the node had to ask
 * for the members then, it could never learn them. So a report precedes each claim, notice and
 * hello with a map, on the same connection.
 *
 * Without node_options.founds_anew, all of these functions do nothing.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_MEMBER_REPORTS_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_MEMBER_REPORTS_H

#include "core/cluster/genesis.h"
#include "node/parts.h"

/* Allocates membership->empty_check if the node has no cluster. Needs the identity. */
void member_reports_start(struct control *control);
/* Reports what this node knows. With `asks`, a node without a cluster wants an answer. */
void member_reports_send(struct control *control, const struct cluster_address *to, bool asks);
/* Asks some of the known members that are outside the list, and so get no hellos. */
void member_reports_ask_unlisted(struct control *control);
/* Handles a HELLO body. Returns false if it is not a report. */
bool member_reports_receive(struct control *control, struct bytes body);
/* Stores the known members if they have changed and the node knows of an existing cluster. A
 * failure stops the node. */
void member_reports_store(struct control *control);

#endif
