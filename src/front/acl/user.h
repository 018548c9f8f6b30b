/* A user's permissions, compiled from its record in the cluster map for fast checks. */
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
    bool has_certificates; /* Is tied to names of certificates. */
    /* If false, `commands` omits the commands that reach beyond a keyspace, whatever the rules
     * say. */
    bool has_cluster_commands;
    bool is_admin;    /* Has all commands of @admin. */
    bool may_back_up; /* May back up its keyspaces: granted by +@backup, or all of @admin. */
    /* The user's next selector, an additional set of permissions (selectors.h). Borrowed; NULL =
     * none. The functions in this file check one set only. */
    const struct user *selector;
    /* The directory sets these for its users, but not for their selectors. */
    struct usage *usage; /* Owned by the directory; NULL for the initial administrator. */
    size_t index;        /* In directory->users. */
};

void user_init(struct user *user, const struct cluster_user *record);

/* Returns whether the user is enabled, and either accepts any password or has one with this
 * hash. */
bool user_accepts(const struct user *user, const struct password_hash *hash);
/* `name` is a command's name, such as "get" or "acl|setuser". */
bool user_may_run(const struct user *user, const char *name);
bool user_has_key(const struct user *user, struct bytes key);
/* Returns whether the user may access every key with this prefix. Only patterns like `~text*`
 * count. */
bool user_has_prefix(const struct user *user, struct bytes prefix);
/* Returns whether the user may access every key that the glob pattern can match: the pattern is one
 * of the user's, or begins with an allowed prefix. */
bool user_has_matches(const struct user *user, struct bytes pattern);
/* Checks only the channel rules. As in Redis, a PSUBSCRIBE pattern must equal one of the user's
 * patterns. */
bool user_has_channel(const struct user *user, struct bytes name, bool is_pattern);
/* Matches the keyspace by name or number. For NULL, a missing keyspace, only a user with all
 * keyspaces passes. */
bool user_has_keyspace(const struct user *user, const struct cluster_keyspace *keyspace);
/* `keyspace` is the keyspace with that number, or NULL for the one that SELECT would create. */
bool user_has_database(const struct user *user,
                       uint16_t number,
                       const struct cluster_keyspace *keyspace);
/* Returns true only if `user` certainly has all permissions of `other`. */
bool user_includes(const struct user *user, const struct user *other);

/* Returns whether this is the user `default`, enabled and without a password. Anybody can act as
 * that user, except on a closed node: one with --admin-password-file. */
bool user_is_anybody(const struct cluster_user *record);
/* Returns whether the user can run ACL SETUSER, and log in without a certificate. */
bool user_can_change_users(const struct user *user, bool is_node_closed);

#endif
