/* db/map_buf: encoding a cluster map into a growing buffer. */
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

TEST(a_map_of_any_size_is_appended_whole_and_takes_memory_in_proportion)
{
    struct cluster_map *map = heap_alloc(sizeof *map);
    for (uint16_t shards = 1; shards <= 4096; shards *= 4) {
        maps_init(map, 5, 0, shards, 3);
        const struct bytes expected = maps_delta(map, 0);
        struct buf out = {0};
        buf_append_text(&out, "head");
        map_append(&out, map, 0);
        const struct bytes all = buf_bytes(&out);
        EXPECT(bytes_starts_with(all, "head"));
        EXPECT(bytes_equal(bytes_of(all.data + 4, all.size - 4), expected));
        EXPECT(out.capacity <= 8 * expected.size + 8192);
        buf_deinit(&out);
        maps_delta_free(expected);
    }
    heap_free(map);
}
