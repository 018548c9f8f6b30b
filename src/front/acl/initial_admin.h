/* Creates the user `admin` from --admin-password-file in the cluster map, without ever leaving the
 * cluster open.
 *
 * DESIGN
 *
 * Until the map has users, the directory acts as if there were no map: anonymous access is refused,
 * and requests wait. Meanwhile every node that has the password proposes `default off`, and then
 * `admin`. Each proposal is conditional on the version of the users, so the first wins and none can
 * overwrite a later change. With this order, the map never has a user while it is still open. A map
 * without an administrator always means that the second step is still due, because the front end
 * refuses any other change that leaves none. A `default` without a password does not count as an
 * administrator, since this node refuses it; if it is the only one, the same two steps follow.
 *
 * A map that has users but has never stored `default` is as open as one without users, and is
 * treated the same way. In that case `admin` is proposed first: once such a map has `default`, it
 * counts as set up, and `admin` would never be created.
 */
#ifndef Q_FRONT_ACL_INITIAL_ADMIN_H
#define Q_FRONT_ACL_INITIAL_ADMIN_H

#include "front/acl/user.h"

#define USER_ADMIN "admin"

struct directory;
struct initial_admin;

/* Copies the password, which has 1 to PASSWORD_SIZE_MAX bytes. The caller owns the result. */
struct initial_admin *initial_admin_new(struct directory *directory, struct bytes password);
/* Call only when the node has stopped and no hasher job is left. `initial` may be NULL. */
void initial_admin_free(struct initial_admin *initial);

/* True when the map, which may be NULL, lacks `default` or an administrator. */
bool initial_admin_is_needed(const struct cluster_map *map);
/* Call once per turn while initial_admin_is_needed. */
void initial_admin_turn(struct initial_admin *initial, const struct cluster_map *map);
/* Call once per turn while the directory's `awaits_members` is set and the node has a map. Clears
 * it once all members are up, or the users close the cluster anyway. */
void initial_admin_await_members(struct initial_admin *initial);
/* Returns the provisional `admin`, who can read the node's status until the map has users. Valid as
 * long as `initial`. */
const struct user *initial_admin_user(const struct initial_admin *initial);
/* Valid as long as `initial`. */
struct bytes initial_admin_password(const struct initial_admin *initial);

#endif
