/* Stores the causal dependencies of a shard's values: the causal tokens of their writers, merged
 * into one token for the whole shard (docs/decisions/0027). The token may name more writes than a
 * reader has seen, never fewer. */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/machine/machine_private.h"

int dependencies_load(struct machine *machine)
{
    struct storage_key key;
    storage_key_dependencies(&key, machine->group);
    struct engine_value value;
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_OK : err;
    }
    struct reader r = reader_of(value.bytes);
    machine->dependencies = heap_alloc(sizeof *machine->dependencies);
    token_decode(&r, machine->dependencies);
    engine_value_release(machine->engine, &value);
    return reader_is_done(&r) ? Q_OK : Q_ECORRUPT;
}

void dependencies_add(struct machine *machine, struct bytes encoded)
{
    struct reader r = reader_of(encoded);
    struct token token;
    token_decode(&r, &token);
    if (!reader_is_done(&r)) {
        return; /* Every replica ignores the same malformed token. */
    }
    Q_MARK(PAST_KEPT);
    if (machine->dependencies == NULL) {
        machine->dependencies = heap_alloc(sizeof *machine->dependencies);
    }
    token_merge(machine->dependencies, &token);
    machine->has_new_dependencies = true;
}

void dependencies_store(struct machine *machine)
{
    if (!machine->has_new_dependencies) {
        return;
    }
    struct storage_key key;
    storage_key_dependencies(&key, machine->group);
    uint8_t encoded[TOKEN_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    token_encode(machine->dependencies, &w);
    Q_CHECK(!w.failed);
    overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(encoded, writer_size(&w)));
    machine->has_new_dependencies = false;
}
