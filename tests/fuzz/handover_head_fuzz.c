/* Fuzz: the head of a TAKE entry, with the ranges of evicted request ids. Whatever is read can be
 * added to a shard's ranges without losing any of it. */
#include "base/check.h"
#include "db/machine/migration/slot_ownership.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct migration_head head;
    if (!migration_head_read(bytes_of(data, size), &head)) {
        return 0;
    }
    Q_CHECK(size <= MIGRATION_HEAD_SIZE_MAX);
    struct id_ranges ranges = {.count = 1, .of = {{5000, 6000}}};
    for (size_t i = 0; i < head.evicted.count; i++) {
        id_ranges_add(&ranges, head.evicted.of[i], head.end);
    }
    Q_CHECK(ranges.count <= ID_RANGES_MAX && id_ranges_have(&ranges, 5500));
    for (size_t i = 0; i < head.evicted.count; i++) {
        Q_CHECK(id_ranges_have(&ranges, head.evicted.of[i].from_ms));
        Q_CHECK(id_ranges_have(&ranges, head.evicted.of[i].to_ms));
    }
    return 0;
}
