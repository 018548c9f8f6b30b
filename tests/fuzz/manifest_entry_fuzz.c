/* Fuzz: a file's entry in a manifest of RocksDB. The hook changes at most one byte, to the type of
 * a range deletion, and a second pass changes nothing. */
#include "base/check.h"
#include "base/os/heap.h"
#include "store/rocks/rocks_key_type_hook.h"

#include <string.h>

#define RANGE_DELETION 0x0F

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    uint8_t *entry = heap_alloc_raw(size);
    memcpy(entry, data, size);
    rocks_key_type_hook_edit(entry, size);
    rocks_key_type_hook_edit(entry, size);
    size_t changes = 0;
    for (size_t i = 0; i < size; i++) {
        Q_CHECK(entry[i] == data[i] || entry[i] == RANGE_DELETION);
        changes += entry[i] != data[i] ? 1 : 0;
    }
    Q_CHECK(changes <= 1);
    heap_free(entry);
    return 0;
}
