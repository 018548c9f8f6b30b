/* Sends and receives reports that list the addresses of a cluster's members. An empty node needs
 * those addresses to find out whether all members of its former cluster are empty too, so that it
 * may found a new one (core/cluster/boot/empty_check.h).
 *
 * A member may stop right after it has told an empty node that the cluster exists. If the node had
 * to ask for the addresses then, it could never learn them. So a report precedes every message that
 * tells of a cluster (a claim, a notice, or a hello with a map), on the same connection.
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
/* Asks some of the known members that are not in the bootstrap list for a report, because no hellos
 * are sent to them. */
void member_reports_ask_unlisted(struct control *control);
/* Handles a HELLO body. Returns false if it is not a report. */
bool member_reports_receive(struct control *control, struct bytes body);
/* Stores the known members if they have changed and the node knows of an existing cluster. A
 * failure stops the node. */
void member_reports_store(struct control *control);

#endif
