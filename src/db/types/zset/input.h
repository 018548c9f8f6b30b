/* An input of ZUNION, ZINTER, ZDIFF and their variants: a sorted set, or a set, whose members score
 * 1.
 *
 * Errors are sticky, and returned by zset_input_close.
 */
#ifndef Q_DB_TYPES_ZSET_INPUT_H
#define Q_DB_TYPES_ZSET_INPUT_H

#include "db/types/fields/fields.h"
#include "db/types/zset/zset.h"

struct zset_input {
    uint64_t count;
    /* Private. */
    const struct type *type; /* NULL if the key is missing. */
    int err;
    union {
        struct zset zset;
        struct fields set;
    };
};

/* Returns false if the key holds another type. Close the input in either case. */
bool zset_input_open(struct zset_input *input, struct machine *machine, struct bytes key);
int zset_input_close(struct zset_input *input);
/* Visits the members in no particular order, until `visit` returns false. */
void zset_input_each(struct zset_input *input, zset_visit_fn visit, void *context);
/* Looks up a member's score. Returns false if `name` is not a member. */
bool zset_input_score(struct zset_input *input, struct bytes name, double *out_score);

#endif
