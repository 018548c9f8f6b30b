#include "db/machine/prefetch.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/short_bytes.h"
#include "db/eviction/accesses.h"
#include "db/machine/machine_private.h"

/* Longer storage keys are not prefetched. */
#define ROW_KEY_SIZE_MAX 128

_Static_assert(PREFETCH_REQUESTS_MAX <= ENGINE_PREFETCH_MAX, "one call of the engine");

Q_FLATTEN void machine_prefetch(const struct machine *machine,
                                struct placed_key *keys,
                                size_t count)
{
    Q_CHECK(count <= PREFETCH_REQUESTS_MAX);
    uint8_t memory[PREFETCH_REQUESTS_MAX][ROW_KEY_SIZE_MAX];
    struct bytes rows[PREFETCH_REQUESTS_MAX];
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        const struct bytes key = keys[i].key;
        if (key.size == 0 || key.size > ROW_KEY_SIZE_MAX - STORAGE_KEY_PREFIX_SIZE) {
            continue;
        }
        if (i > 0 && short_bytes_equal(key, keys[i - 1].key)) {
            keys[i].place = keys[i - 1].place;
            continue;
        }
        keys[i].place = key_place(key);
        rows[found] = storage_key_into(memory[found], machine->group, keys[i].place, key);
        found++;
    }
    if (found > 1 && machine->engine->ops->prefetch != NULL) {
        overlay_prefetch(&machine->overlay, rows, found);
        engine_prefetch(machine->engine, rows, found);
        if (machine->accesses != NULL) {
            accesses_prefetch(machine->accesses, keys, count);
        }
    }
}

void machine_prefetch_keys(const struct machine *machine,
                           const struct bytes *names,
                           size_t left,
                           struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    const size_t count = left < PREFETCH_REQUESTS_MAX ? left : PREFETCH_REQUESTS_MAX;
    for (size_t i = 0; i < count; i++) {
        keys[i] = (struct placed_key){.key = names[i]};
    }
    machine_prefetch(machine, keys, count);
}

int machine_operate_placed(struct machine *machine,
                           const struct request *request,
                           struct placed_key key,
                           struct buf *reply)
{
    const struct placed_key outer = machine->placed;
    machine->placed = key.place != 0 ? key : outer;
    const int err = machine_operate(machine, request, reply);
    machine->placed = outer;
    return err;
}
