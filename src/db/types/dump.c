#include "db/types/dump.h"

#include "db/types/fields/fields.h"
#include "db/types/hash/field_expiry.h"
#include "db/types/string/chunks.h"

struct dump dump_begin(struct collection *collection, const struct type *type, uint64_t alive_ms)
{
    if (type == &type_string && is_large_bitmap(chunks_size(collection))) {
        type = &type_large_bitmap;
    }
    struct dump dump = {
        .kind = type->record, .collection = collection, .type = type, .alive_ms = alive_ms};
    uint64_t elements =
        type->dump_count != NULL ? type->dump_count(collection) : tree_count(&collection->trees[0]);
    if (type == &type_hash) {
        const uint64_t left_out = field_expiry_count_until(collection, alive_ms);
        elements -= left_out;
        dump.kind = left_out < field_expiry_count(collection) ? RECORD_EXPIRING_HASH : RECORD_HASH;
    }
    dump.count = elements * (type->dump_width + (dump.kind == RECORD_EXPIRING_HASH));
    return dump;
}

bool dump_next(struct dump *dump, struct buf *scratch, struct bytes *out_value)
{
    const struct type *type = dump->type;
    struct tree_entry entry = {0};
    buf_clear(scratch);
    if (dump->keeps_order && type->dump_entry == fields_dump_entry) {
        fields_entry_by_age(dump->collection, dump->index, &entry);
    } else if (type->dump_at == NULL) {
        (void)tree_at(&dump->collection->trees[0], dump->index, &entry); /* An error is sticky. */
    }
    const bool has_times = dump->kind == RECORD_EXPIRING_HASH;
    const uint64_t expires_ms =
        type == &type_hash && dump->part == 0 ? field_expiry_get(dump->collection, entry.key) : 0;
    if (expires_ms != 0 && expires_ms <= dump->alive_ms) {
        dump->index++;
        return false;
    }
    if (has_times && dump->part == 0) {
        buf_append_uint(scratch, expires_ms, RECORD_TIME_SIZE);
        *out_value = buf_bytes(scratch);
    } else if (type->dump_at != NULL) {
        *out_value = type->dump_at(dump->collection, dump->index, dump->part, scratch);
    } else {
        *out_value = type->dump_entry(&entry, dump->part - has_times, scratch);
    }
    dump->part = (dump->part + 1) % (type->dump_width + has_times);
    dump->index += dump->part == 0;
    return true;
}
