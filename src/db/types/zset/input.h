/* An input of ZUNION and its kind: a sorted set, or a set, whose members score 1.
 * Errors are sticky, and returned by zset_input_close. */
#ifndef Q_DB_TYPES_ZSET_INPUT_H
#define Q_DB_TYPES_ZSET_INPUT_H

#include "db/types/fields/fields.h"
#include "db/types/zset/zset.h"

struct zset_input {
    uint64_t count;
    /* Private. */
    const struct type *type; /* NULL: there is no such key. */
    int err;
    union {
        struct zset zset;
        struct fields set;
    };
};

/* False: the key holds another type. Close it in either case. */
bool zset_input_open(struct zset_input *input, struct machine *machine, struct bytes key);
int zset_input_close(struct zset_input *input);
/* In any order, until `visit` returns false. */
void zset_input_each(struct zset_input *input, zset_visit_fn visit, void *context);
/* False: it is no member. */
bool zset_input_score(struct zset_input *input, struct bytes name, double *out_score);

#endif
