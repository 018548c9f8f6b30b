/* Fuzz: the key ranges that a node is asked for. Those that are accepted ascend, and survive being
 * written and read again. */
#include "base/backup/place_ranges.h"
#include "base/check.h"

#define COUNT_MAX 64

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct place_range ranges[COUNT_MAX];
    struct place_range again[COUNT_MAX];
    uint8_t bytes[COUNT_MAX * PLACE_RANGE_SIZE_MAX];
    const size_t count = place_ranges_read(bytes_of(data, size), COUNT_MAX, ranges);
    struct writer w = writer_of(bytes, sizeof bytes);
    place_ranges_write(&w, ranges, count); /* It checks the order. */
    Q_CHECK(place_ranges_read(bytes_of(bytes, writer_size(&w)), COUNT_MAX, again) == count);
    Q_CHECK(memcmp(ranges, again, count * sizeof *ranges) == 0);
    return 0;
}
