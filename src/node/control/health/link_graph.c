#include "node/control/health/link_graph.h"

bool link_graph_is_broken(const struct link_graph *graph, size_t from, size_t to)
{
    return (graph->faults[from][to] & LINK_NO_CONNECTION) != 0 ||
           (graph->faults[to][from] & LINK_SILENT) != 0;
}

/* Scores a member for exclusion: first by broken links, then by failed connections to it, and last
 * by its silence. Silence counts least, because a member that others cannot connect to reports them
 * as silent although they are not at fault. */
static uint32_t blame_score(const struct link_graph *graph, const bool *is_excluded, size_t member)
{
    uint32_t links = 0;
    uint32_t unconnected = 0;
    uint32_t silent = 0;
    for (size_t other = 0; other < graph->count; other++) {
        const uint8_t said = graph->faults[other][member];
        if (!is_excluded[other]) {
            links += (said | graph->faults[member][other]) != 0;
            unconnected += (said & LINK_NO_CONNECTION) != 0;
            silent += (said & LINK_SILENT) != 0;
        }
    }
    return (links * CLUSTER_NODES_MAX + unconnected) * CLUSTER_NODES_MAX + silent;
}

void link_graph_exclude(const struct link_graph *graph, bool *out_is_excluded)
{
    for (size_t i = 0; i < graph->count; i++) {
        out_is_excluded[i] = false;
    }
    for (size_t round = 0; round < graph->count; round++) {
        uint32_t most = 0;
        size_t worst = 0;
        for (size_t i = 0; i < graph->count; i++) {
            const uint32_t own = out_is_excluded[i] ? 0 : blame_score(graph, out_is_excluded, i);
            worst = own >= most ? i : worst;
            most = own >= most ? own : most;
        }
        if (most == 0) {
            return;
        }
        out_is_excluded[worst] = true;
    }
}
