#include "core/leaderless/stable_time.h"

#include "base/check.h"

void stable_set_nodes(struct stable *stable, uint64_t since, const node_id *nodes, size_t count)
{
    Q_CHECK(count <= CLUSTER_NODES_MAX);
    const struct stable old = *stable;
    stable->since = since;
    stable->count = count;
    for (size_t i = 0; i < count; i++) {
        stable->reports[i] = (struct stable_report){.node = nodes[i]};
        for (size_t k = 0; k < old.count; k++) {
            if (old.reports[k].node == nodes[i]) {
                stable->reports[i] = old.reports[k];
            }
        }
    }
}

void stable_reported(struct stable *stable, const struct stable_report *report)
{
    hlc_time low = UINT64_MAX;
    for (size_t i = 0; i < stable->count; i++) {
        struct stable_report *known = &stable->reports[i];
        if (known->node == report->node && known->map_version <= report->map_version) {
            *known = *report;
        }
        const bool counts = known->map_version >= stable->since;
        const hlc_time its = counts ? known->low : 0;
        low = its < low ? its : low;
    }
    if (stable->count > 0) {
        stable_adopt(stable, low);
    }
}

void stable_adopt(struct stable *stable, hlc_time time)
{
    stable->time = time > stable->time ? time : stable->time;
}
