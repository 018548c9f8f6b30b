/* The administrator of --admin-password-file, and how it gets into the cluster map.
 *
 * DESIGN
 *
 * Until the map has users, the directory acts as if there were no map: nobody is anonymous, and
 * requests wait. Meanwhile every node that has the password proposes `default off` and then
 * `admin`. Each proposal is made for one version of the users, so the first wins and none can
 * overwrite a later change. In this order the map is never open with a user in it, and the state
 * between the two steps cannot be reached otherwise: the front refuses a change that leaves no
 * administrator.
 *
 * A map that has users, but has never stored `default`, is as open as one without users, and is
 * treated alike. There `admin` comes first, because storing `default` ends the waiting.
 */
#ifndef Q_FRONT_ACL_INITIAL_ADMIN_H
#define Q_FRONT_ACL_INITIAL_ADMIN_H

#include "front/acl/user.h"

#define USER_ADMIN "admin"

struct directory;
struct initial_admin;

/* Copies the password, which has 1 to PASSWORD_SIZE_MAX bytes. The caller owns the result. */
struct initial_admin *initial_admin_new(struct directory *directory, struct bytes password);
/* When the node has stopped and no job of the hasher is left. NULL is fine. */
void initial_admin_free(struct initial_admin *initial);

/* True when the map, which may be NULL, lacks `default` or has only `default off`. */
bool initial_admin_is_needed(const struct cluster_map *map);
/* Once in a turn, while it is needed. */
void initial_admin_turn(struct initial_admin *initial, const struct cluster_map *map);
/* Who can read the node's status meanwhile. Borrowed as long as `initial` lives. */
const struct user *initial_admin_user(const struct initial_admin *initial);

#endif
