/* Checks which keys and channels a user's ACL rules allow, for the front ends and for the calls of
 * scripts.
 *
 * `rules` is a list of words separated by spaces. A word that begins with "~" is a key pattern,
 * with "%R~" or "%W~" a pattern of keys that may only be read or written, and with "&" a channel
 * pattern. Other words are ignored. The caller handles a user who has all keys or channels.
 */
#ifndef Q_DB_KEYS_ACCESS_RULES_H
#define Q_DB_KEYS_ACCESS_RULES_H

#include "db/keys/key_access.h"

/* Returns false if the word is not a key pattern. */
bool access_parse_key_rule(struct bytes word,
                           enum key_access *out_access,
                           struct bytes *out_pattern);
/* A single pattern must grant all of `access`. */
bool access_allows_key(struct bytes rules, struct bytes key, enum key_access access);
bool access_allows_all_keys(struct bytes rules, enum key_access access);
/* Whether `rules` certainly allows all that the key patterns of `other` allow. */
bool access_includes_keys(struct bytes rules, struct bytes other);

/* The next three functions check read access. */
bool access_has_key(struct bytes rules, struct bytes key);
/* Whether every key with this prefix is allowed. Only patterns like `~text*` count. */
bool access_has_prefix(struct bytes rules, struct bytes prefix);
/* Whether every key that the glob `pattern` can match is allowed: the pattern equals one of the
 * rules, or begins with an allowed prefix. */
bool access_has_matches(struct bytes rules, struct bytes pattern);

/* A pattern of PSUBSCRIBE must equal one of the rules, as in Redis. */
bool access_has_channel(struct bytes rules, struct bytes name, bool is_pattern);
/* Finds the first key that a command line names and may not access as the command would. */
bool access_find_denied_key(struct bytes rules,
                            const struct command *command,
                            const struct bytes *args,
                            size_t arg_count,
                            struct bytes *out_key);
/* Whether the rules allow all keys that a command line names, or can reach without naming them. */
bool access_has_keys_of(struct bytes rules,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count);

/* Whether the command reads or writes keys without naming any. */
bool command_is_about_all_keys(const struct command *command);

#endif
