/* ACL selectors: additional sets of commands, keys and channels for a user.
 *
 * Each selector is compiled into its own struct user, and they are linked in a list after the user.
 * A command is allowed if one set allows all of it; sets are never combined.
 */
#ifndef Q_FRONT_ACL_SELECTORS_H
#define Q_FRONT_ACL_SELECTORS_H

#include "db/keys/key_access.h"
#include "front/acl/user.h"

/* Limit per user. A compiled selector takes as much memory as a user. */
#define SELECTORS_MAX 64

size_t selectors_count(const struct cluster_user *record);
/* Compiles the user's selectors into `room`, and links them. */
void selectors_init(struct user *user, struct user *room);

/* These return true if the user or one of its selectors allows the access. `command` is a name such
 * as "get"; NULL = any. */
bool selectors_may_run(const struct user *user, const char *command);
bool selectors_allow_key(const struct user *user,
                         const char *command,
                         struct bytes key,
                         enum key_access access);
/* Checks read access to all keys with that prefix; the empty prefix means all keys. */
bool selectors_allow_prefix(const struct user *user, const char *command, struct bytes prefix);
/* Returns true only if `user` certainly has all permissions of `other`, counting the selectors of
 * both. */
bool selectors_include(const struct user *user, const struct user *other);

#endif
