#include "db/map_buf.h"

#include "base/check.h"
#include "base/os/heap.h"

#define ENCODED_SIZE_USUAL ((size_t)4096)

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
    struct writer w = writer_of(buf_reserve(out, ENCODED_SIZE_USUAL), ENCODED_SIZE_USUAL);
    cluster_map_delta(map, since, &w);
    if (!w.failed) {
        buf_added(out, writer_size(&w));
        return;
    }
    /* Encode into scratch memory: a buf never shrinks, so `out` must not grow to the size of the
     * largest possible map. */
    uint8_t *scratch = heap_alloc_raw(CLUSTER_MAP_ENCODED_MAX);
    w = writer_of(scratch, CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(map, since, &w);
    Q_CHECK(!w.failed);
    buf_append(out, bytes_of(scratch, writer_size(&w)));
    heap_free(scratch);
}
