/* Prefix rules of a keyspace that is placed by slots: a key without a hash tag that begins with a
 * listed prefix belongs to the shard of the prefix's slot. It is still stored, listed and moved by
 * its own slot (docs/decisions/0129). Since cluster version 4. Pure. */
#ifndef Q_CORE_CLUSTER_PREFIX_RULES_H
#define Q_CORE_CLUSTER_PREFIX_RULES_H

#include "base/cursor.h"

#define PREFIX_SIZE_MAX 63
/* Of all prefixes, with one more byte for each. Routing compares a key with all of them. */
#define PREFIX_RULES_SIZE_MAX 510

/* Zeroed = none. Invariant: the prefixes ascend, and none begins with another. */
struct prefix_rules {
    uint16_t size;
    uint8_t bytes[PREFIX_RULES_SIZE_MAX]; /* For each prefix its size u8 and its text. */
};

/* A prefix replaces the longer ones that begin with it. False, and nothing has changed, unless it
 * fits and is 1 to PREFIX_SIZE_MAX characters of printable ASCII without '{'. */
bool prefix_rules_add(struct prefix_rules *rules, struct bytes prefix);
/* Iterates from *at = 0. The prefix is borrowed from the rules. */
bool prefix_rules_next(const struct prefix_rules *rules, size_t *at, struct bytes *out_prefix);
/* The prefix that places the key; empty if none does. `rules` may be NULL. */
struct bytes prefix_rules_match(const struct prefix_rules *rules, struct bytes key);
bool prefix_rules_equal(const struct prefix_rules *a, const struct prefix_rules *b);

/* The encoding is the size u16 and the bytes. Reading fails `r` unless the invariant holds. */
void prefix_rules_write(struct writer *w, const struct prefix_rules *rules);
void prefix_rules_read(struct reader *r, struct prefix_rules *out_rules);

#endif
