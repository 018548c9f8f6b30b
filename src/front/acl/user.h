/* What a user may do: its record of the cluster map, compiled for being asked. */
#ifndef Q_FRONT_ACL_USER_H
#define Q_FRONT_ACL_USER_H

#include "front/acl/category.h"
#include "front/acl/password.h"

#define USER_DEFAULT "default"

struct user {
    struct cluster_user record;
    struct command_set commands;
    bool has_all_keys;
    bool has_all_channels;
    bool has_all_keyspaces;
    /* Without it, `commands` lacks those that reach beyond a keyspace, whatever the rules say. */
    bool has_cluster_commands;
    bool is_admin;    /* Has all commands of @admin. */
    bool may_back_up; /* Its keyspaces: by +@backup, or all commands of @admin. */
    /* Borrowed; NULL = none. The next further set of permissions (selectors.h). The functions
     * of this file look at one set only. */
    const struct user *selector;
};

void user_init(struct user *user, const struct cluster_user *record);

/* It is on, and that is the hash of one of its passwords, or it takes any. */
bool user_accepts(const struct user *user, const struct password_hash *hash);
/* A command of the table by its name: "get", "acl|setuser". */
bool user_may_run(const struct user *user, const char *name);
bool user_has_key(const struct user *user, struct bytes key);
/* Has every key that begins so. Only patterns like `~text*` count for that. */
bool user_has_prefix(const struct user *user, struct bytes prefix);
/* Has every key that a glob pattern can match: it is one of its own, or begins with its prefix. */
bool user_has_matches(const struct user *user, struct bytes pattern);
/* By its channel rules alone. A pattern of PSUBSCRIBE must be one of its own, as in Redis. */
bool user_has_channel(const struct user *user, struct bytes name, bool is_pattern);
/* By its name or its number. NULL, one that is not there, is only for who has all. */
bool user_has_keyspace(const struct user *user, const struct cluster_keyspace *keyspace);
/* `keyspace` has that number. NULL stands for the one that SELECT would create. */
bool user_has_database(const struct user *user,
                       uint16_t number,
                       const struct cluster_keyspace *keyspace);
/* May surely do all that `other` may. */
bool user_includes(const struct user *user, const struct user *other);

/* It can log in and run ACL SETUSER. */
bool user_can_change_users(const struct user *user);

#endif
