/* Selectors: further sets of commands, keys and channels of a user.
 *
 * Each is compiled into a struct user of its own, and they form a list behind their user. A command
 * is allowed if one set allows all of it; sets never add up.
 */
#ifndef Q_FRONT_ACL_SELECTORS_H
#define Q_FRONT_ACL_SELECTORS_H

#include "db/keys/key_access.h"
#include "front/acl/user.h"

/* Of one user. A compiled selector takes as much memory as a user. */
#define SELECTORS_MAX 64

size_t selectors_count(const struct cluster_user *record);
/* Compiles the user's selectors into `room`, and links them. Returns their count. */
size_t selectors_init(struct user *user, struct user *room);

/* These ask the user and each of its selectors. `command` is as for user_may_run; NULL = any. */
bool selectors_may_run(const struct user *user, const char *command);
bool selectors_allow_key(const struct user *user,
                         const char *command,
                         struct bytes key,
                         enum key_access access);
/* As user_has_prefix; the empty prefix asks for reading all keys. */
bool selectors_allow_prefix(const struct user *user, const char *command, struct bytes prefix);
/* May surely do all that `other` and its selectors may. */
bool selectors_include(const struct user *user, const struct user *other);

#endif
