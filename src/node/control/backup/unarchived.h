/* Lists which of the entries that archives still lack are on this node. Comparing the lists of all
 * nodes shows whether one of them can leave without causing a gap. */
#ifndef Q_NODE_CONTROL_BACKUP_UNARCHIVED_H
#define Q_NODE_CONTROL_BACKUP_UNARCHIVED_H

#include "core/raft/log.h"
#include "node/parts.h"

/* Consecutive committed entries of a group. */
struct unarchived_range {
    group_id group;
    raft_index archived; /* Every archive has the group's entries up to this one. */
    raft_index first;    /* Above `archived`. */
    raft_index last;     /* Committed. It is `first` - 1 if the node has none of the entries. */
};

typedef void (*unarchived_fn)(void *context, const struct unarchived_range *range);

/* Visits the ranges in the order of their groups. Those of one group may overlap. A group is left
 * out if this node knows of no entry of it that an archive lacks. */
void node_list_unarchived(const struct control *control, unarchived_fn visit, void *context);

#endif
