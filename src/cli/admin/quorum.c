#include "cli/admin/quorum.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "cli/admin/keyspace.h"
#include "cli/connect/cluster_client.h"
#include "core/cluster/map.h"

#include <string.h>

/* --- Forecast --------------------------------------------------------------------------------- */

/* The forecast follows the rules of core/cluster/planner; its unit test compares the two. */

static size_t voters_wanted(size_t nodes)
{
    if (nodes < 3) {
        return 1;
    }
    return nodes < 5 ? 3 : 5;
}

static bool is_live(const json_t *cluster, int64_t number)
{
    return cluster_truth(cluster_node(cluster, number), "alive");
}

static bool is_normal(const json_t *node)
{
    return cluster_field_is(node, "state", "normal");
}

/* Returns whether the node counts toward the cluster's size. A joining replacement does, so that
 * replacing a node leaves the size unchanged. */
static bool is_staying(const json_t *node)
{
    return is_normal(node) ||
           (cluster_field_is(node, "state", "joining") && cluster_number(node, "replaces") > 0);
}

static bool is_majority(size_t live, size_t voters)
{
    return live * 2 > voters;
}

static size_t count_live(const json_t *cluster, const json_t *members)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        count += is_live(cluster, json_integer_value(json_array_get(members, i))) ? 1 : 0;
    }
    return count;
}

/* The number of the first cell of a node's process. */
static int64_t process_of(const json_t *cluster, int64_t number)
{
    const json_t *first = json_object_get(cluster_node(cluster, number), "first_cell");
    return first != NULL ? json_integer_value(first) : number;
}

/* Returns whether one of `members`, other than `leaving`, runs in the same process as node
 * `number`. */
static bool have_process(const json_t *cluster,
                         const json_t *members,
                         int64_t leaving,
                         int64_t number)
{
    for (size_t i = 0; i < json_array_size(members); i++) {
        const int64_t member = json_integer_value(json_array_get(members, i));
        if (member != leaving && process_of(cluster, member) == process_of(cluster, number)) {
            return true;
        }
    }
    return false;
}

/* Counts the processes that have a node, other than `but`, for which `counts` is true. */
static size_t count_processes(const json_t *cluster, bool (*counts)(const json_t *), int64_t but)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    json_t *seen = json_array();
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const int64_t number = cluster_number(node, "number");
        if (number != but && counts(node) && !have_process(cluster, seen, 0, number)) {
            (void)json_array_append_new(seen, json_integer(number));
        }
    }
    const size_t count = json_array_size(seen);
    json_decref(seen);
    return count;
}

size_t quorum_normal_count(const json_t *cluster)
{
    return count_processes(cluster, is_normal, 0);
}

static size_t size_after(const json_t *cluster, enum quorum_change change, int64_t node)
{
    if (change == QUORUM_LEAVES) {
        return count_processes(cluster, is_staying, node);
    }
    const bool adds = change == QUORUM_JOINS || !is_staying(cluster_node(cluster, node));
    return count_processes(cluster, is_staying, 0) + (adds ? 1 : 0);
}

/* Returns the group member whose replica the change affects: `node` itself or, in a chain of
 * unfinished replacements, an earlier node that `node` was to replace. Returns 0 if the group has
 * no such member. */
static int64_t seat_of(const json_t *cluster,
                       const json_t *members,
                       enum quorum_change change,
                       int64_t node)
{
    const size_t node_count = json_array_size(json_object_get(cluster, "nodes"));
    for (size_t links = 0; links < node_count && node > 0; links++) {
        if (cluster_list_has(members, node)) {
            return node;
        }
        node =
            change == QUORUM_REPLACED ? cluster_number(cluster_node(cluster, node), "replaces") : 0;
    }
    return 0;
}

/* Counts of the nodes that may be given a replica of a group. */
struct spare {
    size_t all;
    size_t live;
};

static struct spare count_spare(const json_t *cluster, const json_t *members, int64_t leaving)
{
    struct spare spare = {0};
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const int64_t number = cluster_number(node, "number");
        if (is_normal(node) && number != leaving &&
            !have_process(cluster, members, leaving, number)) {
            spare.all++;
            spare.live += cluster_truth(node, "alive") ? 1 : 0;
        }
    }
    return spare;
}

/* Whether the keyspace has a replica on every node, and may lose one with a node: its rf is "all",
 * or it awaits nodes (core/cluster/replication.h). */
static bool follows_nodes(const json_t *keyspace)
{
    return cluster_field_is(keyspace, "rf", "all") ||
           (keyspace_awaits_nodes(keyspace) && !cluster_truth(keyspace, "span_zones") &&
            cluster_number(keyspace, "rf") != CLUSTER_RF_DEFAULT);
}

/* Returns the largest replication factor of the keyspaces that do not follow the nodes. */
static size_t nodes_needed(const json_t *cluster)
{
    const json_t *keyspaces = json_object_get(cluster, "keyspaces");
    json_int_t most = 0;
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *keyspace = json_array_get(keyspaces, i);
        const json_int_t replicas = follows_nodes(keyspace) ? 0 : cluster_number(keyspace, "rf");
        most = replicas > most ? replicas : most;
    }
    return (size_t)most;
}

/* Kinds of voters, in the order in which a shrinking group 0 drops them. */
enum voter_kind { DEAD_LEAVING, DEAD_STAYING, LIVE_LEAVING, LIVE_STAYING, VOTER_KINDS };

static enum voter_kind kind_of(const json_t *cluster, int64_t voter, int64_t leaving)
{
    const bool stays = voter != leaving && is_normal(cluster_node(cluster, voter));
    if (is_live(cluster, voter)) {
        return stays ? LIVE_STAYING : LIVE_LEAVING;
    }
    return stays ? DEAD_STAYING : DEAD_LEAVING;
}

/* Group 0 grows or shrinks with the cluster, and spare live nodes replace its dead or leaving
 * voters. */
static void forecast_map_group(const json_t *cluster,
                               enum quorum_change change,
                               int64_t node,
                               struct quorum_row *row)
{
    static const enum voter_kind REPLACED[] = {DEAD_LEAVING, LIVE_LEAVING, DEAD_STAYING};
    const json_t *members = json_object_get(json_object_get(cluster, "map_group"), "replicas");
    const size_t size = size_after(cluster, change, node);
    const size_t needed = nodes_needed(cluster);
    size_t spare = count_spare(cluster, members, node).live + (change != QUORUM_LEAVES ? 1 : 0);
    size_t voters[VOTER_KINDS] = {0};
    for (size_t i = 0; i < json_array_size(members); i++) {
        voters[kind_of(cluster, json_integer_value(json_array_get(members, i)), node)]++;
    }
    row->voters_after = row->voters;
    for (; row->voters_after < voters_wanted(size) && spare >= 2; spare -= 2) {
        row->voters_after += 2;
        voters[LIVE_STAYING] += 2;
    }
    const size_t kept = min_u64(row->voters_after, voters_wanted(size > needed ? size : needed));
    for (size_t kind = 0; kind < VOTER_KINDS; kind++) {
        const size_t dropped = min_u64(voters[kind], row->voters_after - kept);
        voters[kind] -= dropped;
        row->voters_after -= dropped;
    }
    for (size_t i = 0; i < sizeof REPLACED / sizeof REPLACED[0]; i++) {
        const size_t taken = min_u64(voters[REPLACED[i]], spare);
        voters[REPLACED[i]] -= taken;
        voters[LIVE_STAYING] += taken;
        spare -= taken;
    }
    row->live_after = voters[LIVE_LEAVING] + voters[LIVE_STAYING];
    /* If too few nodes remain for a keyspace, the cluster map refuses the change with its own
     * message. */
    row->has_taker = !cluster_list_has(members, node) || size < needed || size == 0 ||
                     voters[kind_of(cluster, node, node)] == 0;
}

static bool is_on_all(const json_t *cluster, const char *name)
{
    return follows_nodes(cluster_find_text(json_object_get(cluster, "keyspaces"), "name", name));
}

static void forecast_shard(const json_t *cluster,
                           enum quorum_change change,
                           const json_t *members,
                           int64_t node,
                           struct quorum_row *row)
{
    const struct spare spare = count_spare(cluster, members, node);
    const size_t live_others = row->live - (is_live(cluster, node) ? 1 : 0);
    row->voters_after = row->voters;
    row->live_after = row->live;
    row->has_taker = true;
    if (change == QUORUM_REPLACED || spare.live > 0) {
        row->live_after = live_others + 1;
    } else if (spare.all > 0) {
        row->has_taker = false;
    } else if (is_on_all(cluster, row->keyspace) && row->voters > 1) {
        /* The group shrinks, and drops a dead replica instead if it needs `node` for a majority.
         * For other keyspaces the cluster map refuses the change with its own message. */
        row->voters_after--;
        row->has_taker = live_others == row->live || is_majority(live_others, row->voters_after);
        row->live_after = row->has_taker ? live_others : row->live;
    }
}

static struct quorum_row begin_row(const json_t *cluster, const json_t *shard)
{
    const json_t *members = json_object_get(shard, "replicas");
    const char *keyspace = cluster_string(shard, "keyspace");
    return (struct quorum_row){.group = cluster_number(shard, "id"),
                               .keyspace = keyspace != NULL ? keyspace : "",
                               .voters = json_array_size(members),
                               .live = count_live(cluster, members)};
}

void quorum_forecast(const json_t *cluster,
                     enum quorum_change change,
                     int64_t node,
                     struct quorum *out_quorum)
{
    const json_t *shards = json_object_get(cluster, "shards");
    const json_t *root = json_object_get(cluster, "map_group");
    *out_quorum = (struct quorum){0};
    out_quorum->rows = heap_alloc((json_array_size(shards) + 1) * sizeof *out_quorum->rows);
    struct quorum_row first = begin_row(cluster, root);
    forecast_map_group(cluster, change, node, &first);
    if (change == QUORUM_JOINS || first.voters_after != first.voters ||
        seat_of(cluster, json_object_get(root, "replicas"), change, node) != 0) {
        out_quorum->rows[out_quorum->count++] = first;
    }
    for (size_t i = 0; i < json_array_size(shards) && change != QUORUM_JOINS; i++) {
        const json_t *shard = json_array_get(shards, i);
        const json_t *members = json_object_get(shard, "replicas");
        const int64_t seat = seat_of(cluster, members, change, node);
        if (seat != 0) {
            struct quorum_row row = begin_row(cluster, shard);
            forecast_shard(cluster, change, members, seat, &row);
            out_quorum->rows[out_quorum->count++] = row;
        }
    }
}

void quorum_deinit(struct quorum *quorum)
{
    heap_free(quorum->rows);
    *quorum = (struct quorum){0};
}

/* --- Printing --------------------------------------------------------------------------------- */

static bool is_like(const struct quorum_row *a, const struct quorum_row *b)
{
    return a->group > 0 && b->group > 0 && strcmp(a->keyspace, b->keyspace) == 0 &&
           a->voters == b->voters && a->live == b->live && a->voters_after == b->voters_after &&
           a->live_after == b->live_after;
}

void quorum_print(const struct quorum *quorum, FILE *out)
{
    for (size_t i = 0; i < quorum->count;) {
        const struct quorum_row *row = &quorum->rows[i];
        size_t end = i + 1;
        while (end < quorum->count && is_like(row, &quorum->rows[end])) {
            end++;
        }
        if (row->group == 0) {
            (void)fprintf(out, "the cluster map: ");
        } else if (end == i + 1) {
            (void)fprintf(out, "shard %lld of %s: ", (long long)row->group, row->keyspace);
        } else {
            (void)fprintf(out, "%zu shards of %s: ", end - i, row->keyspace);
        }
        (void)fprintf(out, "%zu of %zu voters live now, %zu of %zu after the change\n", row->live,
                      row->voters, row->live_after, row->voters_after);
        i = end;
    }
}

void quorum_print_plain(const struct quorum *quorum, FILE *out)
{
    for (size_t i = 0; i < quorum->count; i++) {
        const struct quorum_row *row = &quorum->rows[i];
        (void)fprintf(out, "group\t%lld\t%s\t%zu\t%zu\t%zu\t%zu\n", (long long)row->group,
                      row->group == 0 ? "-" : row->keyspace, row->voters, row->live,
                      row->voters_after, row->live_after);
    }
}

json_t *quorum_json(const struct quorum *quorum)
{
    json_t *json = json_array();
    for (size_t i = 0; i < quorum->count; i++) {
        const struct quorum_row *row = &quorum->rows[i];
        json_t *one =
            json_pack("{sI ss? sI sI sI sI}", "group", (json_int_t)row->group, "keyspace",
                      row->group == 0 ? NULL : row->keyspace, "voters", (json_int_t)row->voters,
                      "live", (json_int_t)row->live, "voters_after", (json_int_t)row->voters_after,
                      "live_after", (json_int_t)row->live_after);
        (void)json_array_append_new(json, one);
    }
    return json;
}

/* --- Objections ------------------------------------------------------------------------------- */

static void name_group(const struct quorum_row *row, char *out, size_t size)
{
    if (row->group == 0) {
        (void)snprintf(out, size, "the cluster map");
    } else {
        (void)snprintf(out, size, "shard %lld of keyspace %.63s", (long long)row->group,
                       row->keyspace);
    }
}

/* Lists all dead nodes other than `but`, as in "2 (10.0.0.2:7482), 3 (...)". `out` is empty if
 * there are none. */
static void name_dead(const json_t *cluster, int64_t but, char *out, size_t size)
{
    size_t used = 0;
    out[0] = '\0';
    const json_t *nodes = json_object_get(cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const int64_t number = cluster_number(node, "number");
        if (number != but && !cluster_truth(node, "alive") && used < size) {
            const int added = snprintf(out + used, size - used, "%s%lld (%s)", used > 0 ? ", " : "",
                                       (long long)number, cluster_text(node, "address"));
            used += added > 0 ? (size_t)added : 0;
        }
    }
}

void quorum_objection(const json_t *cluster,
                      const struct quorum *quorum,
                      enum quorum_change change,
                      int64_t node,
                      char *out,
                      size_t size)
{
    char group[128];
    char dead[600];
    char silent[640] = "";
    out[0] = '\0';
    name_dead(cluster, node, dead, sizeof dead);
    if (dead[0] != '\0') {
        (void)snprintf(silent, sizeof silent, "; bring back %s", dead);
    }
    const bool lives = change == QUORUM_LEAVES && is_live(cluster, node);
    for (size_t i = 0; i < quorum->count && out[0] == '\0'; i++) {
        const struct quorum_row *row = &quorum->rows[i];
        name_group(row, group, sizeof group);
        if (!is_majority(row->live, row->voters)) {
            (void)snprintf(out, size,
                           "%s has %zu of %zu voters live, which is no majority, so nothing of it "
                           "can be moved%s",
                           group, row->live, row->voters, silent);
        } else if (!row->has_taker) {
            (void)snprintf(out, size,
                           "no live node is free to take the place of node %lld in %s: add one "
                           "first (quorate member add HOST:PORT)%s",
                           (long long)node, group, silent);
        } else if (!is_majority(row->live_after, row->voters_after)) {
            (void)snprintf(out, size,
                           "afterwards %s would have %zu of %zu voters live, which is no majority: "
                           "replace the silent nodes first (quorate member replace N HOST:PORT)%s",
                           group, row->live_after, row->voters_after, silent);
        } else if (lives && dead[0] != '\0' && row->voters_after > 2 &&
                   !is_majority(row->live_after - 1, row->voters_after)) {
            (void)snprintf(out, size,
                           "node %lld is alive and others are not (%s): is it the right one? "
                           "Afterwards no further node of %s may fail. Bring the silent ones back "
                           "or replace them first (quorate member replace N HOST:PORT)",
                           (long long)node, dead, group);
        }
    }
}
