#include "db/machine/message_stamp.h"

#include "base/err.h"
#include "db/machine/machine_private.h"

hlc_time message_stamp_bound(const struct machine *machine)
{
    if (machine->message_stamp.is_stored) {
        return machine->message_stamp.last;
    }
    /* A shard switches to the tree layout no later than its first write that can have a message
     * record. */
    return machine_has_trees(machine) ? machine->meta.shard_time : 0;
}

int message_stamp_load(struct machine *machine)
{
    struct storage_key key;
    storage_key_message_stamp(&key, machine->group);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    struct reader r = reader_of(value.bytes);
    machine->message_stamp = (struct message_stamp){.last = read_u64(&r), .is_stored = true};
    const bool is_sound = reader_is_done(&r);
    engine_value_release(machine->engine, &value);
    return is_sound ? Q_OK : Q_ECORRUPT;
}

void message_stamp_store(struct machine *machine, hlc_time stamp)
{
    machine->message_stamp = (struct message_stamp){.last = stamp, .is_stored = true};
    uint8_t row[8];
    struct writer w = writer_of(row, sizeof row);
    write_u64(&w, stamp);
    struct storage_key key;
    storage_key_message_stamp(&key, machine->group);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(row, sizeof row));
}
