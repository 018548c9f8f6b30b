/* The expiry times of the fields of a hash: two more trees of its collection
 * (docs/decisions/0103-field-expiry.md). A field is named by its key in the first tree. */
#ifndef Q_DB_TYPES_HASH_FIELD_EXPIRY_H
#define Q_DB_TYPES_HASH_FIELD_EXPIRY_H

#include "db/collection/collection.h"

/* One of those trees. Key: that of the field. Value: its time, u64. */
#define TIME_OF_FIELD 2

/* The fields that have an expiry time. */
uint64_t field_expiry_count(const struct collection *hash);
/* Those of them whose time is not after `ms`. */
uint64_t field_expiry_count_until(struct collection *hash, uint64_t ms);
/* 0 = never. */
uint64_t field_expiry_get(struct collection *hash, struct bytes field);
/* `field` must not be borrowed from the trees of times. */
void field_expiry_set(struct collection *hash, struct bytes field, uint64_t ms);
/* The time of that rank in the order of times, or 0. *out_field is borrowed until the next call. */
uint64_t field_expiry_at(struct collection *hash, uint64_t rank, struct bytes *out_field);
/* The rank in the first tree of the field that is number `index` among those that do not expire by
 * `ms`, in some fixed order. Takes logarithmic time however many do. */
uint64_t field_expiry_live_rank(struct collection *hash, uint64_t ms, uint64_t index);
/* Brings hash->field_times up to date, before the hash is saved. */
void field_expiry_summarize(struct collection *hash);

#endif
