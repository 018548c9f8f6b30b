/* Prefix rules keep related keys in one shard of a keyspace that is placed by hash slots.
 *
 * A key that has no hash tag and begins with a listed prefix belongs to the shard that owns the
 * hash slot of the prefix itself. The rule changes only the key's shard. The key's own slot,
 * computed from the whole key, still determines its storage key, its position in a SCAN, and the
 * batch in which a reshard migrates it to another shard (docs/decisions/0025).
 *
 * The functions are pure.
 */
#ifndef Q_CORE_CLUSTER_PREFIX_RULES_H
#define Q_CORE_CLUSTER_PREFIX_RULES_H

#include "base/cursor.h"

#define PREFIX_SIZE_MAX 63
/* Total size of all prefixes, plus one byte for each. Routing compares a key with all of them. */
#define PREFIX_RULES_SIZE_MAX 510

/* Zeroed = none. Invariant: the prefixes ascend, and none begins with another. */
struct prefix_rules {
    uint16_t size;
    uint8_t bytes[PREFIX_RULES_SIZE_MAX]; /* For each prefix its size u8 and its text. */
};

/* Adds a prefix, replacing any longer prefixes that begin with it. Returns false, without a change,
 * if there is no room or the prefix is not 1 to PREFIX_SIZE_MAX printable ASCII characters without
 * '{'. */
bool prefix_rules_add(struct prefix_rules *rules, struct bytes prefix);
/* Iterates from *at = 0. The prefix is borrowed from the rules. */
bool prefix_rules_next(const struct prefix_rules *rules, size_t *at, struct bytes *out_prefix);
/* Returns the listed prefix that `key` begins with. Returns empty bytes if there is none, or if the
 * key has a hash tag. `rules` may be NULL. */
struct bytes prefix_rules_match(const struct prefix_rules *rules, struct bytes key);
bool prefix_rules_equal(const struct prefix_rules *a, const struct prefix_rules *b);

/* The encoding is the size u16 and the bytes. Reading fails `r` unless the invariant holds. */
void prefix_rules_write(struct writer *w, const struct prefix_rules *rules);
void prefix_rules_read(struct reader *r, struct prefix_rules *out_rules);

#endif
