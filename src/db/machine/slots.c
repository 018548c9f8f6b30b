/* Lists the keys of a hash slot. Storage keys begin with the slot, so a slot is one key range. */
#include "base/check.h"
#include "base/err.h"
#include "core/cluster/slot.h"
#include "db/machine/machine_private.h"
#include "db/machine/row_scan.h"
#include "db/types/encodings.h"

/* The most keys visited. Expired keys cost time as well, and one turn of the event loop must stay
 * short. */
#define VISIT_MAX (2 * SCAN_COUNT_MAX)

void slot_range(group_id group,
                uint16_t slot,
                struct storage_key *out_from,
                struct storage_key *out_to)
{
    Q_CHECK(slot < SLOT_COUNT);
    storage_key_at_place(out_from, group, (uint64_t)slot << KEY_PLACE_HASH_BITS);
    if (slot == SLOT_COUNT - 1) {
        storage_key_space(out_to, group, SPACE_ELEMENT);
    } else {
        storage_key_at_place(out_to, group, (uint64_t)(slot + 1) << KEY_PLACE_HASH_BITS);
    }
}

int slot_keys(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct storage_key from;
    struct storage_key to;
    slot_range(machine->group, (uint16_t)request->a, &from, &to);
    const int64_t count = request->b > SCAN_COUNT_MAX ? SCAN_COUNT_MAX : request->b;
    struct row_scan scan;
    row_scan_begin(&scan, machine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    struct buf keys = {0};
    int64_t found = 0;
    for (int visited = 0; visited < VISIT_MAX && found < count && row_scan_next(&scan); visited++) {
        uint64_t place = 0;
        struct bytes key;
        if (storage_key_split(scan.key, &place, &key) &&
            !expiry_is_over(machine, value_of_row(scan.value).expires_ms)) {
            reply_bulk(&keys, key);
            found++;
        }
    }
    const int err = row_scan_end(&scan);
    reply_array(reply, (size_t)found);
    buf_append(reply, buf_bytes(&keys));
    buf_deinit(&keys);
    return err;
}

bool parse_slot(struct parse *parse)
{
    const struct request *request = parse->request;
    return (request->a >= 0 && request->a < SLOT_COUNT && request->b >= 0) ||
           parse_refuse(parse->error, request->op == OP_SLOT_COUNT
                                          ? "Invalid slot"
                                          : "Invalid slot or number of keys");
}
