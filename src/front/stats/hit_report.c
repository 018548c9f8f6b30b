#include "front/stats/hit_report.h"

#include "front/http/json_build.h"
#include "front/stats/metrics.h"
#include "node/node.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/request/keyspaces.h"

#include <inttypes.h>

static void print_family(struct buf *out, const struct node *node, bool of_hits)
{
    const char *name = of_hits ? "quorate_keyspace_hits_total" : "quorate_keyspace_misses_total";
    metrics_family(out, name, "counter",
                   of_hits ? "Reads by this node's clients that found their key."
                           : "Reads by this node's clients that did not.");
    for (size_t i = 0; i < node_keyspace_count(node->ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        const struct hit_count own = hit_counts_of(node->router, keyspace->id).own;
        buf_append_format(out, "%s{keyspace=\"%s\"} %" PRIu64 "\n", name, keyspace->name.text,
                          of_hits ? own.hits : own.misses);
    }
}

void hit_report_print_metrics(struct buf *out, const struct node *node)
{
    print_family(out, node, true);
    print_family(out, node, false);
}

json_t *hit_report_json(const struct node *node)
{
    json_t *json = json_object();
    for (size_t i = 0; i < node_keyspace_count(node->ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        const struct keyspace_hits counts = hit_counts_of(node->router, keyspace->id);
        const uint64_t hits = counts.own.hits + counts.others.hits;
        const uint64_t misses = counts.own.misses + counts.others.misses;
        if (hits + misses > 0) {
            http_json_set(
                json, keyspace->name.text,
                json_pack("{sI sI}", "hits", (json_int_t)hits, "misses", (json_int_t)misses));
        }
    }
    return json;
}
