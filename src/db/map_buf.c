#include "db/map_buf.h"

#include "base/check.h"

void map_append(struct buf *out, const struct cluster_map *map, uint64_t since)
{
    struct writer w = writer_of(buf_reserve(out, CLUSTER_MAP_ENCODED_MAX), CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(map, since, &w);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
}
