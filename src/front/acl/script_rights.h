/* A user's permissions as the three arguments that travel with each of its scripts
 * (db/script/evaluate.h). They are written at the user's first script, and kept until the cluster
 * map changes. */
#ifndef Q_FRONT_ACL_SCRIPT_RIGHTS_H
#define Q_FRONT_ACL_SCRIPT_RIGHTS_H

#include "front/acl/user.h"

#define SCRIPT_RIGHTS_PARTS 3

/* Zeroed at first. */
struct script_rights {
    struct buf text;
    struct bytes parts[SCRIPT_RIGHTS_PARTS]; /* Commands, key patterns and channel patterns. */
    bool is_written;
    uint64_t map_version;
};

/* Makes `parts` describe the user, which must be the same in each call. */
void script_rights_update(struct script_rights *rights,
                          const struct user *user,
                          const struct cluster_map *map);
void script_rights_deinit(struct script_rights *rights);

#endif
