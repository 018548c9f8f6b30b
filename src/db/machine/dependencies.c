/* What the values of a shard rest on elsewhere: the tokens of those who wrote them, as one for the
 * whole shard (docs/decisions/0027). It may name more than a reader has seen, never less. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/machine_private.h"

int past_load(struct machine *machine)
{
    struct storage_key key;
    storage_key_past(&key, machine->group);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    struct reader r = reader_of(value.bytes);
    machine->past = heap_alloc(sizeof *machine->past);
    token_decode(&r, machine->past);
    engine_value_release(machine->engine, &value);
    return reader_is_done(&r) ? Q_OK : Q_ECORRUPT;
}

void past_keep(struct machine *machine, struct bytes encoded)
{
    struct reader r = reader_of(encoded);
    struct token token;
    token_decode(&r, &token);
    if (!reader_is_done(&r)) {
        return; /* Every replica decides alike. */
    }
    Q_MARK(PAST_KEPT);
    if (machine->past == NULL) {
        machine->past = heap_alloc(sizeof *machine->past);
    }
    token_merge(machine->past, &token);
    machine->past_has_grown = true;
}

void past_store(struct machine *machine)
{
    if (!machine->past_has_grown) {
        return;
    }
    struct storage_key key;
    storage_key_past(&key, machine->group);
    uint8_t encoded[TOKEN_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    token_encode(machine->past, &w);
    Q_CHECK(!w.failed);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(encoded, writer_size(&w)));
    machine->past_has_grown = false;
}
