#include "front/stats/zone_report.h"

#include "front/http/json_build.h"
#include "front/stats/metrics.h"
#include "node/control/health/zone_loss.h"
#include "node/node.h"

/* A sentence names at most this many keyspaces. */
#define NAMED_MAX 2

static const char *const LOSSES[] = {[ZONE_LOSS_NOTHING] = "nothing",
                                     [ZONE_LOSS_STOPS_WRITES] = "stops_writes",
                                     [ZONE_LOSS_LOSES_WRITES] = "loses_writes"};

void zone_report_print_metrics(struct buf *out, const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    struct zone_forecasts forecasts;
    node_zone_forecasts(node->control, &forecasts);
    metrics_family(out, "quorate_zone_loss", "gauge",
                   "What the zone's loss would do: 0 nothing, 1 stop writes, 2 lose writes.");
    for (size_t i = 0; i < forecasts.zones.count; i++) {
        buf_append_format(out, "quorate_zone_loss{zone=\"%s\"} %u\n",
                          forecasts.zones.names[i]->text, forecasts.of_zone[i].worst);
    }
    metrics_family(out, "quorate_keyspace_spans_zones", "gauge",
                   "For a keyspace with --span-zones, 1 while that rule is in force.");
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->must_span_zones) {
            buf_append_format(out, "quorate_keyspace_spans_zones{keyspace=\"%s\"} %d\n",
                              keyspace->name.text, zones_rule_is_in_force(map, keyspace));
        }
    }
}

/* Appends the keyspaces and the cluster map, as far as they would suffer `loss`, between `before`
 * and `after`. Returns false, and appends nothing, if there are none. */
static bool print_affected(struct buf *out,
                           const struct cluster_map *map,
                           const struct zone_forecast *forecast,
                           enum zone_loss loss,
                           const char *before,
                           const char *after)
{
    size_t count = 0;
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (forecast->of_keyspace[i] == loss && count++ < NAMED_MAX) {
            buf_append_format(out, "%skeyspace %s", count == 1 ? before : ", ",
                              map->keyspaces[i].name.text);
        }
    }
    if (count > NAMED_MAX) {
        buf_append_format(out, ", %zu more", count - NAMED_MAX);
    }
    if (forecast->of_map == loss) {
        buf_append_format(out, "%sthe cluster map", count++ == 0 ? before : " and ");
    }
    buf_append_text(out, count > 0 ? after : "");
    return count > 0;
}

static json_t *make_sentence(const struct cluster_map *map,
                             const char *zone,
                             const struct zone_forecast *forecast)
{
    struct buf text = {0};
    buf_append_format(&text, "losing zone %s ", zone);
    const bool loses = print_affected(&text, map, forecast, ZONE_LOSS_LOSES_WRITES,
                                      "could lose acknowledged writes of ", "");
    const bool stops = print_affected(&text, map, forecast, ZONE_LOSS_STOPS_WRITES,
                                      loses ? "; it would stop writes to "
                                            : "would lose no write, but stop writes to ",
                                      " until an operator acts");
    buf_append_text(&text, loses || stops ? "" : "would neither lose nor stop writes");
    if (forecast->is_missed) {
        buf_append_format(&text,
                          ". None of its nodes answers: bring them back, or run quorate recover "
                          "zone %s, but never at both sides of a broken link",
                          zone);
    }
    json_t *json = json_stringn((const char *)buf_bytes(&text).data, buf_size(&text));
    buf_deinit(&text);
    return json;
}

static json_t *make_zone(const struct cluster_map *map,
                         const char *zone,
                         const struct zone_forecast *forecast)
{
    json_t *keyspaces = json_object();
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].succeeds == KEYSPACE_NONE) {
            http_json_set(keyspaces, map->keyspaces[i].name.text,
                          json_string(LOSSES[forecast->of_keyspace[i]]));
        }
    }
    return json_pack("{ss ss so ss so}", "name", zone, "loss", LOSSES[forecast->worst], "keyspaces",
                     keyspaces, "cluster_map", LOSSES[forecast->of_map], "text",
                     make_sentence(map, zone, forecast));
}

/* While a zone is missed, no node can be replaced, so the text does not advise that. */
static json_t *make_rule(const struct node *node,
                         const struct cluster_keyspace *keyspace,
                         bool misses_zone)
{
    const bool is_in_force = zones_rule_is_in_force(node_map(node->ctx), keyspace);
    char wait[SPAN_ZONES_WAIT_SIZE] = "";
    if (!misses_zone) {
        node_span_zones_wait(node->control, keyspace, wait);
    }
    const char *link = is_in_force ? "; repairs wait for " : "; it waits for ";
    const bool is_suspended = zones_rule_is_suspended(node_map(node->ctx), keyspace);
    json_t *text =
        json_sprintf("keyspace %s: --span-zones is %sin force%s%s%s", keyspace->name.text,
                     is_in_force ? "" : "not ", wait[0] != '\0' ? link : "", wait,
                     is_suspended ? " (suspended by a recovery)" : "");
    return json_pack("{ss sb sb so}", "keyspace", keyspace->name.text, "in_force", is_in_force,
                     "suspended", is_suspended, "text", text);
}

void zone_report_add_json(json_t *root, const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    struct zone_forecasts forecasts;
    node_zone_forecasts(node->control, &forecasts);
    json_t *zones = json_array();
    bool misses_zone = false;
    for (size_t i = 0; i < forecasts.zones.count; i++) {
        misses_zone |= forecasts.of_zone[i].is_missed;
        http_json_append(zones,
                         make_zone(map, forecasts.zones.names[i]->text, &forecasts.of_zone[i]));
    }
    json_t *rules = json_array();
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        if (map->keyspaces[i].must_span_zones) {
            http_json_append(rules, make_rule(node, &map->keyspaces[i], misses_zone));
        }
    }
    http_json_set(root, "zones", zones);
    http_json_set(root, "span_zones", rules);
}
