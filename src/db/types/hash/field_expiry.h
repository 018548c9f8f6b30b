/* Stores the expiry times of a hash's fields, in two more trees of its collection
 * (docs/decisions/0059). A field is identified by its key in the first tree. */
#ifndef Q_DB_TYPES_HASH_FIELD_EXPIRY_H
#define Q_DB_TYPES_HASH_FIELD_EXPIRY_H

#include "db/collection/collection.h"

/* One of those trees. Key: the field's key. Value: its expiry time, u64. */
#define TIME_OF_FIELD 2

/* Returns the number of fields that have an expiry time. */
uint64_t field_expiry_count(const struct collection *hash);
/* Returns the number of fields whose expiry time is not after `ms`. */
uint64_t field_expiry_count_until(struct collection *hash, uint64_t ms);
/* 0 = never. */
uint64_t field_expiry_get(struct collection *hash, struct bytes field);
/* `field` must not be borrowed from the trees of times. */
void field_expiry_set(struct collection *hash, struct bytes field, uint64_t ms);
/* Returns the expiry time with this rank in the order of times, or 0. *out_field is borrowed until
 * the next call. */
uint64_t field_expiry_at(struct collection *hash, uint64_t rank, struct bytes *out_field);
/* Returns the rank in the first tree of the field that is number `index`, in some fixed order,
 * among those that do not expire by `ms`. Takes logarithmic time, however many have expired. */
uint64_t field_expiry_live_rank(struct collection *hash, uint64_t ms, uint64_t index);
/* Brings hash->field_times up to date, before the hash is saved. */
void field_expiry_summarize(struct collection *hash);

#endif
