/* Which keys and channels the rules of a user allow, for the fronts and for the calls of scripts.
 *
 * `rules` are words between spaces. Those that begin with "~" are patterns of keys, with "%R~" or
 * "%W~" of keys that may only be read or written, and with "&" of channels. Others are ignored.
 * The caller handles a user who has all keys or channels.
 */
#ifndef Q_DB_KEYS_ACCESS_RULES_H
#define Q_DB_KEYS_ACCESS_RULES_H

#include "db/keys/key_access.h"

/* False: the word is no pattern of keys. */
bool access_parse_key_rule(struct bytes word,
                           enum key_access *out_access,
                           struct bytes *out_pattern);
/* One pattern must give all of `access`. */
bool access_allows_key(struct bytes rules, struct bytes key, enum key_access access);
bool access_allows_all_keys(struct bytes rules, enum key_access access);
/* Surely allows all that the key patterns of `other` do. */
bool access_includes_keys(struct bytes rules, struct bytes other);

/* These three are about reading. */
bool access_has_key(struct bytes rules, struct bytes key);
/* Has every key that begins so. Only patterns like `~text*` count for that. */
bool access_has_prefix(struct bytes rules, struct bytes prefix);
/* Has every key that a glob pattern can match: it is one of the rules, or begins with a prefix. */
bool access_has_matches(struct bytes rules, struct bytes pattern);

/* A pattern of PSUBSCRIBE must be one of the rules, as in Redis. */
bool access_has_channel(struct bytes rules, struct bytes name, bool is_pattern);
/* Finds the first key that a command line names and may not use in its way. */
bool access_find_denied_key(struct bytes rules,
                            const struct command *command,
                            const struct bytes *args,
                            size_t arg_count,
                            struct bytes *out_key);
/* Has all keys that a command line names, or can reach without naming them. */
bool access_has_keys_of(struct bytes rules,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count);

/* Whether it reads or writes keys without naming any. */
bool command_is_about_all_keys(const struct command *command);

#endif
