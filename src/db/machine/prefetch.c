#include "db/machine/prefetch.h"

#include "base/check.h"
#include "db/machine/keys.h"

/* Longer storage keys are left out. */
#define ROW_KEY_SIZE_MAX 128

_Static_assert(PREFETCH_REQUESTS_MAX <= ENGINE_PREFETCH_MAX, "one call of the engine");

void machine_prefetch(const struct machine *machine, const struct bytes *keys, size_t count)
{
    Q_CHECK(count <= PREFETCH_REQUESTS_MAX);
    if (count < 2 || machine->engine->ops->prefetch == NULL) {
        return;
    }
    uint8_t memory[PREFETCH_REQUESTS_MAX][ROW_KEY_SIZE_MAX];
    struct bytes rows[PREFETCH_REQUESTS_MAX];
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        const struct bytes key = keys[i];
        if (key.size == 0 || key.size > ROW_KEY_SIZE_MAX) {
            continue;
        }
        struct storage_key row;
        storage_key_of(&row, machine->group, key);
        if (row.size <= ROW_KEY_SIZE_MAX) {
            rows[found] = bytes_of(memcpy(memory[found], row.data, row.size), row.size);
            found++;
        }
    }
    engine_prefetch(machine->engine, rows, found);
}
