/* The fields of a hash or set in the layout of release 0.1.0, for fields.c. The functions behave
 * like their counterparts in fields.h. */
#ifndef Q_DB_OLD_DATA_FIELD_ROWS_H
#define Q_DB_OLD_DATA_FIELD_ROWS_H

#include "db/types/fields/fields.h"

/* `value` is absent, or has the tag of fields->type. */
void field_rows_open(struct fields *fields, const struct value *value);
bool field_rows_save(struct fields *fields, struct buf *reply);
bool field_rows_get(struct fields *fields, struct bytes name, struct bytes *out_value);
/* Puts a field, or removes it if `value` is NULL. Returns whether the field existed. */
bool field_rows_change(struct fields *fields, struct bytes name, const struct bytes *value);
uint64_t field_rows_walk(struct fields *fields,
                         uint64_t from,
                         fields_visit_fn visit,
                         void *context);

#endif
