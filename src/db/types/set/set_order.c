#include "db/types/set/set_order.h"

#include <stdlib.h>

struct integers {
    int64_t values[ORDERED_INTEGERS_MAX];
    size_t count;
    bool has_other; /* Some member is not an integer in canonical form. */
};

static bool add_integer(void *context, struct bytes member, struct bytes value)
{
    struct integers *integers = context;
    int64_t number = 0;
    uint8_t text[20];
    (void)value;
    integers->has_other |= integers->count == ORDERED_INTEGERS_MAX ||
                           !bytes_to_int64(member, &number) ||
                           !bytes_equal(member, bytes_of(text, bytes_from_int64(number, text)));
    if (!integers->has_other) {
        integers->values[integers->count++] = number;
    }
    return !integers->has_other;
}

static int compare_integers(const void *left, const void *right)
{
    const int64_t a = *(const int64_t *)left;
    const int64_t b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

bool set_walk_integers(struct fields *set, fields_visit_fn visit, void *context)
{
    if (set->type != &type_set || !set->machine->follows_version_3 ||
        fields_count(set) > ORDERED_INTEGERS_MAX) {
        return false;
    }
    struct integers integers;
    integers.count = 0;
    integers.has_other = false;
    (void)fields_walk(set, 0, add_integer, &integers);
    if (integers.has_other) {
        return false;
    }
    qsort(integers.values, integers.count, sizeof *integers.values, compare_integers);
    bool goes_on = true;
    for (size_t i = 0; i < integers.count && goes_on; i++) {
        uint8_t text[20];
        goes_on = visit(context, bytes_of(text, bytes_from_int64(integers.values[i], text)),
                        bytes_of_text(""));
    }
    return true;
}
