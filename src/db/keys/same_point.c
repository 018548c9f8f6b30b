#include "db/keys/same_point.h"

#include "core/cluster/slot.h"

bool same_point_visit(void *context, struct bytes key)
{
    struct same_point *keys = context;
    const uint64_t before = keys->point;
    keys->point =
        keys->placement != NULL ? placement_point_of_key(keys->placement, key) : slot_of_key(key);
    return keys->key_count++ == 0 || keys->point == before;
}
