/* Prints the outcome of `quorate recover zone`: what is proven, what is at risk, and what the
 * operator must do next. */
#include "base/check.h"
#include "base/os/heap.h"
#include "cli/table.h"
#include "core/cluster/zones.h"
#include "server/recover/zone.h"

/* The proof is about the old cluster. Its nodes cannot know of a new one that the lost zone has
 * made. The argument is the zone's name. */
#define CONDITION                                                                                  \
    "zone %s has already taken over from these nodes, by `quorate recover` there. They cannot "    \
    "know that, and would lack every write since"

/* The groups of one keyspace, or group 0, that are at risk. */
struct risk_summary {
    size_t unsurveyed;
    size_t damaged;
    size_t empty; /* Of the unsurveyed: no survivor has a replica. */
    size_t total;
};

/* `keyspace` is KEYSPACE_NONE for the cluster map. */
static struct risk_summary summarize(const struct zone_failover *failover, keyspace_id keyspace)
{
    struct risk_summary summary = {0};
    for (size_t i = 0; i < failover->plan.group_count; i++) {
        const struct recover_group *group = &failover->plan.groups[i];
        const enum recover_risk risk = failover->proof.risks[i];
        if (cluster_map_shard(failover->plan.old_map, group->group)->keyspace == keyspace) {
            summary.total++;
            summary.unsurveyed += risk == RECOVER_RISK_UNSURVEYED;
            summary.damaged += risk == RECOVER_RISK_DAMAGED;
            summary.empty += risk == RECOVER_RISK_UNSURVEYED && group->fate == RECOVER_EMPTY;
        }
    }
    return summary;
}

static bool is_lost(const struct zone_failover *failover, const struct cluster_node *node)
{
    return cluster_map_node(failover->plan.map, node->id) == NULL;
}

/* ---- text ---- */

static void print_nodes(const struct zone_failover *failover, FILE *out)
{
    const struct cluster_map *map = failover->plan.old_map;
    const struct failover_order *order = &failover->attempt;
    static const struct table_column columns[] = {
        {"", "node", -6}, {"", "zone", -12}, {"", "peer address", -28}, {"", "state", 0}, {0}};
    table_print_titles(columns, out);
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *node = &map->nodes[i];
        const char *state = "surveyed";
        if (is_lost(failover, node) && strcmp(node->zone.text, order->zone.text) == 0) {
            state = "lost";
        } else if (is_lost(failover, node)) {
            state = node->state == CLUSTER_NODE_JOINING ? "was joining, and will start over"
                                                        : "does not answer";
        } else if (order->survivors[failover_order_find(order, node->id)].is_unchecked) {
            state = "not counted: it has restarted, and no survivor has confirmed that its data is "
                    "current";
        }
        table_print_line(columns, out, "%u\t%s\t%s\t%s", node->id,
                         node->zone.text[0] != '\0' ? node->zone.text : "-", node->peer.text,
                         state);
    }
}

static void print_keyspace_risk(const struct cluster_keyspace *keyspace,
                                const struct risk_summary *summary,
                                FILE *out)
{
    if (summary->unsurveyed > 0) {
        (void)fprintf(
            out, "  keyspace %s, %zu of %zu shards: %s\n", keyspace->name.text, summary->unsurveyed,
            summary->total,
            keyspace->engine == CLUSTER_ENGINE_RAFT
                ? "the unsurveyed voters are a majority, and may have committed writes"
                : "it is leaderless, and unsurveyed replicas may have acknowledged writes");
    }
    if (summary->empty > 0) {
        (void)fprintf(
            out, "  keyspace %s, %zu of %zu shards: no replica is left, so ALL keys are lost\n",
            keyspace->name.text, summary->empty, summary->total);
    }
    if (summary->damaged > 0) {
        (void)fprintf(
            out, "  keyspace %s, %zu of %zu shards: the best replica that is left is damaged\n",
            keyspace->name.text, summary->damaged, summary->total);
    }
}

static void print_risks(const struct zone_failover *failover, FILE *out)
{
    const struct cluster_map *map = failover->plan.old_map;
    (void)fputs("\nAcknowledged writes are at risk:\n", out);
    if (failover->proof.risks[0] != RECOVER_SAFE) {
        (void)fputs(
            "  the cluster map: the last changes of users, functions, members and keyspaces, "
            "with the keys of new shards\n",
            out);
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct risk_summary summary = summarize(failover, map->keyspaces[i].id);
        print_keyspace_risk(&map->keyspaces[i], &summary, out);
    }
}

void recover_zone_print_still_accepted(const struct zone_failover *failover, FILE *out)
{
    const struct cluster_map *map = failover->plan.old_map;
    const char *heading = "If the other nodes are only cut off, stop them first. Until they meet "
                          "the survivors, they can still accept:\n";
    if (failover->proof.risks[0] == RECOVER_RISK_UNSURVEYED) {
        (void)fprintf(out, "%s  changes of the cluster map, and writes to keyspaces they create\n",
                      heading);
        heading = "";
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (summarize(failover, keyspace->id).unsurveyed > 0) {
            (void)fprintf(out, "%s  %s to keyspace %s\n", heading,
                          keyspace->engine == CLUSTER_ENGINE_RAFT ? "writes" : "leaderless writes",
                          keyspace->name.text);
            heading = "";
        }
    }
}

static void print_consequences(const struct zone_failover *failover, FILE *out)
{
    const struct recover_plan *plan = &failover->plan;
    const char *zone = failover->attempt.zone.text;
    (void)fprintf(out, "\nThe survivors are now cluster %016llx, in place of %016llx.\n",
                  (unsigned long long)plan->map->cluster_id, (unsigned long long)plan->former_id);
    if (zones_rule_is_required(plan->map, &plan->map->root)) {
        (void)fputs("- --span-zones is suspended until a second zone has enough nodes.\n", out);
    }
    (void)fprintf(
        out,
        "- Archives: each archiver follows by itself, with a gap until its next base.\n"
        "- Tokens: those of the old cluster are refused. Clients must drop their causal tokens.\n"
        "- When the nodes of zone %s return, they set their data aside and rejoin empty.\n"
        "- Never recover from zone %s too: that makes two clusters (split brain).\n",
        zone, zone);
}

void recover_zone_print_text(const struct zone_failover *failover, bool is_applied, FILE *out)
{
    print_nodes(failover, out);
    if (failover->proof.is_lossless) {
        (void)fprintf(out,
                      "\nIn no shard, nor in the cluster map, can the other nodes commit alone, so "
                      "no acknowledged write is lost,\nunless " CONDITION ".\n",
                      failover->attempt.zone.text);
    } else {
        print_risks(failover, out);
        (void)fprintf(out, "Other writes are safe, unless " CONDITION ".\n",
                      failover->attempt.zone.text);
        recover_zone_print_still_accepted(failover, out);
    }
    if (is_applied) {
        print_consequences(failover, out);
    }
}

/* ---- JSON ---- */

static json_t *risks_json(const struct zone_failover *failover)
{
    const struct cluster_map *map = failover->plan.old_map;
    json_t *risks = json_array();
    for (size_t i = 0; i < failover->plan.group_count; i++) {
        const struct recover_group *group = &failover->plan.groups[i];
        const enum recover_risk risk = failover->proof.risks[i];
        if (risk == RECOVER_SAFE) {
            continue;
        }
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace(map, cluster_map_shard(map, group->group)->keyspace);
        const char *reason = group->fate == RECOVER_EMPTY ? "empty" : "unsurveyed";
        (void)json_array_append_new(
            risks, json_pack("{s:I,s:s?,s:b,s:s}", "group", (json_int_t)group->group, "keyspace",
                             keyspace != NULL ? keyspace->name.text : NULL, "leaderless",
                             group->is_leaderless, "reason",
                             risk == RECOVER_RISK_DAMAGED ? "damaged" : reason));
    }
    return risks;
}

/* Returns what the text tells the operator after the risks. */
static json_t *advice_json(const struct zone_failover *failover, bool is_applied)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    Q_CHECK(out != NULL);
    recover_zone_print_still_accepted(failover, out);
    if (is_applied) {
        print_consequences(failover, out);
    }
    (void)fclose(out); /* It writes to memory. */
    json_t *json = json_string(text + strspn(text, "\n"));
    heap_free(text);
    return json;
}

void recover_zone_print_json(const struct zone_failover *failover, bool is_applied, FILE *out)
{
    const struct recover_plan *plan = &failover->plan;
    json_t *lost = json_array();
    json_t *survivors = json_array();
    for (size_t i = 0; i < plan->old_map->node_count; i++) {
        const struct cluster_node *node = &plan->old_map->nodes[i];
        (void)json_array_append_new(
            is_lost(failover, node) ? lost : survivors,
            json_pack("{s:I,s:s}", "node", (json_int_t)node->id, "address", node->peer.text));
    }
    json_t *json = json_pack(
        "{s:s,s:b,s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "zone", failover->attempt.zone.text, "lossless",
        failover->proof.is_lossless, "unless", json_sprintf(CONDITION, failover->attempt.zone.text),
        "cluster", json_sprintf("%016llx", (unsigned long long)plan->former_id), "new_cluster",
        is_applied ? json_sprintf("%016llx", (unsigned long long)plan->map->cluster_id)
                   : json_null(),
        "at_risk", risks_json(failover), "lost", lost, "survivors", survivors, "advice",
        advice_json(failover, is_applied));
    cluster_print_json(json, out);
    json_decref(json);
}
