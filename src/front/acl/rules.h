/* The rules of ACL SETUSER: each changes the record of a user (docs/reference/acl.md). */
#ifndef Q_FRONT_ACL_RULES_H
#define Q_FRONT_ACL_RULES_H

#include "front/acl/password.h"

/* A user that is off and may do nothing. The name is valid. */
struct cluster_user rules_new_user(struct bytes name);
/* ">password", "<password", "#hash" or "!hash". */
bool rule_has_password(struct bytes rule);
/* The 64 hex digits of "#hash" or "!hash". False for any other rule. */
bool rule_read_hash(struct bytes rule, struct password_hash *out_hash);
/* `hash` is that of the rule's password, if it has one. NULL, or why the rule is refused: a static
 * text; the record is of no use then. */
const char *rule_apply(struct cluster_user *user,
                       struct bytes rule,
                       const struct password_hash *hash);
/* Takes the next rule off a text of them. False at its end. */
bool rules_take(const char **text, struct bytes *out_rule);
bool rules_have(const char *text, struct bytes rule);

/* The `keys` of a record has the patterns of keys, with the sign '~', those of channels, with '&',
 * and the names or numbers of keyspaces, with '='. No '&' or '=' means all; a lone one, none.
 * Patterns for reading or writing alone begin with "%R~" or "%W~". A selector is one word: '(' and
 * the words of its own `keys` and `commands`, each followed by a tab. */

/* Takes the next pattern with that sign off it, and the sign off the pattern. */
bool rules_take_pattern(const char **text, char sign, struct bytes *out_pattern);
/* False: it has all channels. A record that limits them needs cluster version 2. */
bool rules_limit_channels(const struct cluster_user *user);
/* The same for keyspaces. */
bool rules_limit_keyspaces(const struct cluster_user *user);
/* It has a selector, or a pattern for reading or writing alone. */
bool rules_need_version_3(const struct cluster_user *user);
/* The user has the rule `clustercommands`, which is stored as "!". */
bool rules_keep_cluster_commands(const struct cluster_user *user);
/* The user has that rule, or longer rules than cluster version 3 stores. */
bool rules_need_version_4(const struct cluster_user *user);
/* Takes the next selector off `text`, which begins as user->keys. The result is the user with the
 * selector's commands, keys and channels in place of its own. */
bool rules_take_selector(const struct cluster_user *user,
                         const char **text,
                         struct cluster_user *out_selector);
/* The rules with that sign, as ACL GETUSER shows them; '~' stands for all patterns of keys. */
void rules_print_patterns(const struct cluster_user *user, char sign, char out[USER_RULES_SIZE]);

#endif
