#include "db/types/type.h"

#include "base/text/glob.h"

const struct type *const types[] = {&type_string, &type_list,   &type_hash, &type_set,
                                    &type_zset,   &type_stream, NULL};

const struct type *type_of(uint8_t tag)
{
    for (size_t i = 0; types[i] != NULL && tag != 0; i++) {
        if (types[i]->tag == tag || types[i]->tree_tag == tag || types[i]->leaderless_tag == tag) {
            return types[i];
        }
    }
    return &type_string;
}

const struct type *type_named(struct bytes name)
{
    size_t i = 0;
    while (types[i] != NULL &&
           !glob_matches(bytes_of_text(types[i]->name), name, GLOB_IGNORE_CASE)) {
        i++;
    }
    return types[i];
}

const struct type *type_of_record(enum record_kind kind)
{
    if (kind == RECORD_BITMAP) {
        return &type_large_bitmap;
    }
    /* Sets of leaderless keyspaces have their own records, and the same commands. */
    const enum record_kind wanted = kind == RECORD_SET ? RECORD_FIELDS : kind;
    size_t i = 0;
    while (types[i] != NULL && types[i]->record != wanted) {
        i++;
    }
    return types[i];
}

bool value_has_elements(uint8_t tag)
{
    const struct type *type = type_of(tag);
    return type->tag == tag && type->size != NULL;
}

struct extent value_extent(uint8_t tag, struct bytes contents)
{
    struct extent extent = {0};
    return type_of(tag)->size(contents, &extent) ? extent : (struct extent){0};
}
