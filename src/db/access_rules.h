/* Which keys and channels the rules of a user allow, for the fronts and for the calls of scripts.
 *
 * `rules` are words between spaces. Those with the sign '~' are patterns of keys, those with '&' of
 * channels, and others are ignored. The caller handles a user who has all keys or channels.
 */
#ifndef Q_DB_ACCESS_RULES_H
#define Q_DB_ACCESS_RULES_H

#include "db/command.h"

bool access_has_key(struct bytes rules, struct bytes key);
/* Has every key that begins so. Only patterns like `~text*` count for that. */
bool access_has_prefix(struct bytes rules, struct bytes prefix);
/* Has every key that a glob pattern can match: it is one of the rules, or begins with a prefix. */
bool access_has_matches(struct bytes rules, struct bytes pattern);
/* A pattern of PSUBSCRIBE must be one of the rules, as in Redis. */
bool access_has_channel(struct bytes rules, struct bytes name, bool is_pattern);
/* Has all keys that a command line names, or can reach without naming them. */
bool access_has_keys_of(struct bytes rules,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count);

/* Whether it reads or writes keys without naming any. */
bool command_is_about_all_keys(const struct command *command);

#endif
