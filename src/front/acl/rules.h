/* Parses the rules of ACL SETUSER and applies them to a user's record (docs/reference/acl.md). */
#ifndef Q_FRONT_ACL_RULES_H
#define Q_FRONT_ACL_RULES_H

#include "front/acl/password.h"

/* Returns a disabled user without commands, keys and channels. `name` must be valid. */
struct cluster_user rules_new_user(struct bytes name);
/* Returns whether the rule is ">password", "<password", "#hash" or "!hash". */
bool rule_has_password(struct bytes rule);
/* The 64 hex digits of "#hash" or "!hash". False for any other rule. */
bool rule_read_hash(struct bytes rule, struct password_hash *out_hash);
/* Applies one rule. `hash` is the hash of the rule's password, if it has one. Returns NULL, or a
 * static text that says why the rule is refused; the record must then be discarded. */
const char *rule_apply(struct cluster_user *user,
                       struct bytes rule,
                       const struct password_hash *hash);
/* Takes the next rule from a space-separated text. Returns false at the end. */
bool rules_take(const char **text, struct bytes *out_rule);
bool rules_have(const char *text, struct bytes rule);

/* The field `keys` of a record holds words that begin with a sign: '~' for key patterns, '&' for
 * channel patterns, and '=' for keyspace names or numbers. Having no '&' or no '=' word allows all
 * channels or keyspaces, and a lone sign allows none. Read-only and write-only patterns begin with
 * "%R~" and "%W~". A selector is one word: '(' and then the words of its own `keys` and `commands`,
 * each followed by a tab. */

/* Takes the next word with that sign from `text`, and returns it without the sign. */
bool rules_take_pattern(const char **text, char sign, struct bytes *out_pattern);
/* Takes the name of the next rule `cert=`, which is stored with the sign '@'. */
bool rules_take_certificate(const char **text, struct bytes *out_name);
bool rules_have_certificates(const struct cluster_user *user);
/* Returns false if the user may use all channels. */
bool rules_limit_channels(const struct cluster_user *user);
/* Returns false if the user may use all keyspaces. */
bool rules_limit_keyspaces(const struct cluster_user *user);
/* The user has the rule `clustercommands`, which is stored as "!". */
bool rules_keep_cluster_commands(const struct cluster_user *user);
/* The limits of a user on each node (usage.h). They are stored as ":N" and "/N". */
enum maximum { MAXIMUM_CONNECTIONS, MAXIMUM_RATE, MAXIMUM_COUNT };
#define USER_MAXIMUM_MAX 10000000
/* "maxconnections" or "maxrate". */
const char *rules_maximum_name(enum maximum which);
/* 0 = no limit. */
uint32_t rules_maximum(const struct cluster_user *user, enum maximum which);
bool rules_have_maximum(const struct cluster_user *user);
/* Takes the next selector off `text`, which begins as user->keys. The result is the user with the
 * selector's commands, keys and channels in place of its own. */
bool rules_take_selector(const struct cluster_user *user,
                         const char **text,
                         struct cluster_user *out_selector);
/* The rules with that sign, as ACL GETUSER shows them; '~' stands for all patterns of keys. */
void rules_print_patterns(const struct cluster_user *user, char sign, char out[USER_RULES_SIZE]);

#endif
