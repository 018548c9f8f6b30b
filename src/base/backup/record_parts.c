#include "base/backup/record_parts.h"

void record_shape_add(struct record_shape *shape, const struct record_part *part)
{
    if (part->kind == RECORD_STRING) {
        shape->strings++;
        shape->expiring_strings += part->expires_ms != 0;
        shape->newest_expires_ms = part->expires_ms;
    }
    shape->fields += part->kind == RECORD_HASH;
    shape->expiring_fields += part->kind == RECORD_HASH && part->expires_ms != 0;
    shape->members += part->kind == RECORD_SET;
}

/* True if one of the strings never expires. The fields and members that it hides can then never
 * become visible, because a write that removes a string removes them too. */
static bool hides_for_good(const struct record_shape *shape)
{
    return shape->strings > shape->expiring_strings;
}

bool record_shape_describe(const struct record_shape *shape, unsigned format, struct record *head)
{
    const uint64_t fields = hides_for_good(shape) ? 0 : shape->fields;
    const uint64_t members = hides_for_good(shape) ? 0 : shape->members;
    const int types = (shape->strings > 0) + (fields > 0) + (members > 0);
    const bool has_expiring_sibling = shape->strings > 1 && shape->expiring_strings > 0;
    head->expires_ms = 0;
    if (format >= RECORD_FORMAT_2 && (types > 1 || has_expiring_sibling)) {
        head->kind = RECORD_COMPOUND;
        head->count = 2 * shape->strings + 3 * fields + 2 * members;
    } else if (shape->strings > 0) {
        head->kind = shape->strings > 1 ? RECORD_SIBLINGS : RECORD_STRING;
        head->count = shape->strings;
        head->expires_ms = shape->newest_expires_ms;
    } else if (shape->expiring_fields > 0) {
        head->kind = RECORD_EXPIRING_HASH;
        head->count = 3 * fields;
    } else {
        head->kind = fields > 0 ? RECORD_HASH : RECORD_SET;
        head->count = fields > 0 ? 2 * fields : members;
    }
    return types > 0;
}

size_t record_part_elements(const struct record_shape *shape,
                            enum record_kind kind,
                            const struct record_part *part,
                            uint8_t descriptor[RECORD_DESCRIPTOR_SIZE],
                            struct bytes out_elements[RECORD_PART_ELEMENTS_MAX])
{
    size_t count = 0;
    if (kind == RECORD_COMPOUND && (part->kind == RECORD_STRING || !hides_for_good(shape))) {
        struct writer w = writer_of(descriptor, RECORD_DESCRIPTOR_SIZE);
        write_u8(&w, (uint8_t)part->kind);
        write_u64(&w, part->expires_ms);
        out_elements[count++] = bytes_of(descriptor, RECORD_DESCRIPTOR_SIZE);
    } else if (kind == RECORD_EXPIRING_HASH) {
        memcpy(descriptor, &part->expires_ms, RECORD_TIME_SIZE);
        out_elements[count++] = bytes_of(descriptor, RECORD_TIME_SIZE);
    } else if (part->kind != (kind == RECORD_SIBLINGS ? RECORD_STRING : kind)) {
        return 0;
    }
    if (part->kind == RECORD_HASH) {
        out_elements[count++] = part->name;
    }
    out_elements[count++] = part->value;
    return count;
}
