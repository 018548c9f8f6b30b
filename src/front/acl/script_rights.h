/* A user's permissions as the three arguments that travel with each of its scripts
 * (db/script/evaluate.h). They are written at the user's first script, and kept until the users or
 * the cluster version change. */
#ifndef Q_FRONT_ACL_SCRIPT_RIGHTS_H
#define Q_FRONT_ACL_SCRIPT_RIGHTS_H

#include "front/acl/user.h"

#define SCRIPT_RIGHTS_PARTS 3

/* Zeroed at first. */
struct script_rights {
    struct buf text;
    struct bytes parts[SCRIPT_RIGHTS_PARTS]; /* Commands, key patterns and channel patterns. */
    bool is_written;
    bool may_list_denied;
};

/* Makes `parts` describe the user, which must be the same in each call. `may_list_denied`: the
 * cluster is at version 4, so commands may be given as a list of those that the user lacks. */
void script_rights_update(struct script_rights *rights,
                          const struct user *user,
                          bool may_list_denied);
void script_rights_deinit(struct script_rights *rights);

#endif
