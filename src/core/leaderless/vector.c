#include "core/leaderless/vector.h"

int dot_compare(struct dot a, struct dot b)
{
    if (a.hlc != b.hlc) {
        return a.hlc < b.hlc ? -1 : 1;
    }
    return a.origin < b.origin ? -1 : a.origin > b.origin;
}

size_t vector_place(const struct vector *vector, origin_id origin)
{
    size_t i = 0;
    while (i < vector->count && vector->entries[i].origin != origin) {
        i++;
    }
    return i;
}

hlc_time vector_time(const struct vector *vector, origin_id origin)
{
    const size_t place = vector_place(vector, origin);
    return place < vector->count ? vector->entries[place].hlc : vector->floor;
}

bool vector_covers(const struct vector *vector, struct dot dot)
{
    return vector_time(vector, dot.origin) >= dot.hlc;
}

bool vector_add(struct vector *vector, struct dot dot)
{
    if (vector->count == VECTOR_MAX) {
        return false;
    }
    dot.hlc = dot.hlc > vector->floor ? dot.hlc : vector->floor;
    vector->entries[vector->count++] = dot;
    return true;
}

bool vector_raise(struct vector *vector, struct dot dot)
{
    const size_t place = vector_place(vector, dot.origin);
    if (place == vector->count) {
        return dot.hlc <= vector->floor || vector_add(vector, dot);
    }
    if (vector->entries[place].hlc < dot.hlc) {
        vector->entries[place].hlc = dot.hlc;
    }
    return true;
}

void vector_raise_floor(struct vector *vector, hlc_time floor)
{
    vector->floor = floor > vector->floor ? floor : vector->floor;
    for (size_t i = 0; i < vector->count; i++) {
        hlc_time *time = &vector->entries[i].hlc;
        *time = *time > vector->floor ? *time : vector->floor;
    }
}

void vector_compact(struct vector *vector)
{
    size_t kept = 0;
    for (size_t i = 0; i < vector->count; i++) {
        if (vector->entries[i].hlc > vector->floor) {
            vector->entries[kept++] = vector->entries[i];
        }
    }
    vector->count = kept;
}

bool vector_merge(struct vector *vector, const struct vector *other)
{
    bool fits = true;
    vector_raise_floor(vector, other->floor);
    for (size_t i = 0; i < other->count; i++) {
        if (!vector_raise(vector, other->entries[i])) {
            vector_compact(vector);
            fits = vector_raise(vector, other->entries[i]) && fits;
        }
    }
    return fits;
}

bool vector_includes(const struct vector *a, const struct vector *b)
{
    return a->floor >= b->floor && vector_dominates(a, b);
}

void vector_lower(struct vector *vector, const struct vector *other)
{
    vector->floor = other->floor < vector->floor ? other->floor : vector->floor;
    for (size_t i = 0; i < vector->count; i++) {
        struct dot *entry = &vector->entries[i];
        const hlc_time time = vector_time(other, entry->origin);
        entry->hlc = time < entry->hlc ? time : entry->hlc;
    }
}

bool vector_dominates(const struct vector *a, const struct vector *b)
{
    size_t covered = 0;
    for (size_t i = 0; i < b->count; i++) {
        covered += (size_t)vector_covers(a, b->entries[i]);
    }
    /* Origins in neither vector are ignored: they have left and both vectors have all their writes,
     * or they have not written yet. */
    bool reaches_floor = true;
    for (size_t i = 0; i < a->count; i++) {
        reaches_floor = reaches_floor && a->entries[i].hlc >= b->floor;
    }
    return covered == b->count && reaches_floor;
}
