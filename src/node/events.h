/* Connects the events of the lower parts of a node to the parts above them. */
#ifndef Q_NODE_EVENTS_H
#define Q_NODE_EVENTS_H

#include "node/groups/events.h"
#include "node/links/events.h"

struct links_events node_links_events(struct node *node);
struct groups_events node_groups_events(struct node *node);

#endif
