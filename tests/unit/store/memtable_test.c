/* One layer of the write-back cache. */
#include "harness/test.h"
#include "store/memtable.h"

TEST(a_row_that_grows_step_by_step_takes_memory_by_its_size)
{
    static const uint8_t value[1000];
    struct memtable *memtable = memtable_new(16, 1);
    struct engine_operation put = {.kind = ENGINE_PUT, .key = bytes_of_text("page")};
    for (size_t size = 10; size <= sizeof value; size += 10) {
        put.value = bytes_of(value, size);
        memtable_write(memtable, &put, 1);
    }
    const struct row *row = NULL;
    EXPECT(memtable_get(memtable, memtable_hash(memtable, put.key), put.key, &row) &&
           row->value_size == sizeof value);
    EXPECT(memtable_size(memtable) < 16 * sizeof value); /* All its versions have 50 kB. */
    memtable_release(memtable);
}

TEST_MAIN(CASE(a_row_that_grows_step_by_step_takes_memory_by_its_size))
