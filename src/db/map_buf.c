#include "db/map_buf.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"

#define ENCODED_SIZE_FIRST ((size_t)4096)

struct cluster_map *map_new(void)
{
    struct cluster_map *map = heap_alloc_raw(sizeof *map);
    memset(map, 0, offsetof(struct cluster_map, keyspaces));
    return map;
}

int map_merge(struct cluster_map *map, struct bytes delta)
{
    struct cluster_map *scratch = map_new();
    const int err = cluster_map_merge(map, delta, scratch);
    heap_free(scratch);
    return err;
}

void map_append(struct buf *out, const struct cluster_map *map, uint64_t since)
{
    /* Buffers keep their memory, so the room for the largest map is reserved only when needed. */
    for (size_t room = ENCODED_SIZE_FIRST;; room = min_u64(4 * room, CLUSTER_MAP_ENCODED_MAX)) {
        struct writer w = writer_of(buf_reserve(out, room), room);
        cluster_map_delta(map, since, &w);
        if (!w.failed) {
            buf_added(out, writer_size(&w));
            return;
        }
        Q_CHECK(room < CLUSTER_MAP_ENCODED_MAX);
    }
}
