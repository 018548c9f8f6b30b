/* Lists a small set of integers in ascending order, as Redis lists an intset. */
#ifndef Q_DB_TYPES_SET_SET_ORDER_H
#define Q_DB_TYPES_SET_SET_ORDER_H

#include "db/types/fields/fields.h"

/* Redis's default of set-max-intset-entries. */
#define ORDERED_INTEGERS_MAX 512

/* Visits the members in ascending order, until `visit` returns false. Returns false, with nothing
 * visited, if the set is not a small set of integers, or the request is from before cluster version
 * 3. */
bool set_walk_integers(struct fields *set, fields_visit_fn visit, void *context);

#endif
